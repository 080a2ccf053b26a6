//! The LZ4 frames that Kafka's clients write: exactly one per batch, without a dictionary.
//!
//! lz4_flex's frame decoder clears a whole block for each batch, which is 4 MiB with some clients. A
//! stored batch has its own CRC, so its blocks can be decompressed directly, and their checksums
//! ignored.

use std::cell::RefCell;

use lz4_flex::block::{decompress_into, decompress_into_with_dict};

const MAGIC: [u8; 4] = [0x04, 0x22, 0x4D, 0x18];

/// Bits of the frame descriptor's first byte.
const VERSION_AND_DICTIONARY: u8 = 0b1100_0001;
const VERSION_1: u8 = 0b0100_0000;
const INDEPENDENT_BLOCKS: u8 = 0b0010_0000;
const BLOCK_CHECKSUMS: u8 = 0b0001_0000;
const CONTENT_SIZE: u8 = 0b0000_1000;
const CONTENT_CHECKSUM: u8 = 0b0000_0100;

/// Marks the length of a block that is stored as it is.
const UNCOMPRESSED: u32 = 1 << 31;

/// The largest content that [`Frame::with_content`] handles.
const SCRATCH_BYTES: usize = 2 << 20;

thread_local! {
    static SCRATCH: RefCell<Vec<u8>> = RefCell::new(vec![0; SCRATCH_BYTES]);
}

/// A frame whose structure was checked.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Frame<'a> {
    flags: u8,
    /// The most bytes that a block decompresses to.
    pub(super) block_bytes: usize,
    blocks: &'a [u8],
}

impl<'a> Frame<'a> {
    /// `None` unless `data` is exactly one such frame.
    pub(crate) fn parse(data: &'a [u8]) -> Option<Self> {
        let (&[flags, sizes], rest) = data.strip_prefix(&MAGIC)?.split_first_chunk()?;
        let size_code = sizes >> 4;
        if flags & VERSION_AND_DICTIONARY != VERSION_1 || !(4..=7).contains(&size_code) {
            return None;
        }
        // The descriptor ends with one byte of checksum.
        let blocks = rest.get(if flags & CONTENT_SIZE == 0 { 1 } else { 9 }..)?;
        let frame = Self { flags, block_bytes: 1 << (8 + 2 * size_code), blocks };
        let end = frame.for_each_block(|_, _| Some(()))?;
        (end.len() == if flags & CONTENT_CHECKSUM == 0 { 0 } else { 4 }).then_some(frame)
    }

    /// Gives the content to `read`. `None` if it is large or does not decompress.
    pub(crate) fn with_content<T>(self, read: impl FnOnce(&[u8]) -> T) -> Option<T> {
        SCRATCH.with_borrow_mut(|scratch| {
            let mut len = 0;
            self.for_each_block(|block, is_compressed| {
                let (before, room) = scratch.split_at_mut(len);
                len += if !is_compressed {
                    room.get_mut(..block.len())?.copy_from_slice(block);
                    block.len()
                } else if len == 0 || self.flags & INDEPENDENT_BLOCKS != 0 {
                    decompress_into(block, room).ok()?
                } else {
                    decompress_into_with_dict(block, room, before).ok()?
                };
                Some(())
            })?;
            Some(read(&scratch[..len]))
        })
    }

    /// Returns what follows the last block.
    fn for_each_block(self, mut each: impl FnMut(&[u8], bool) -> Option<()>) -> Option<&'a [u8]> {
        let checksum_len = if self.flags & BLOCK_CHECKSUMS == 0 { 0 } else { 4 };
        let mut rest = self.blocks;
        loop {
            let (word, after) = rest.split_first_chunk()?;
            let word = u32::from_le_bytes(*word);
            if word == 0 {
                return Some(after);
            }
            let (block, after) = after.split_at_checked((word & !UNCOMPRESSED) as usize)?;
            each(block, word & UNCOMPRESSED == 0)?;
            rest = after.get(checksum_len..)?;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};
    use proptest::prelude::*;

    use super::*;

    fn encode(content: &[u8], [is_linked, is_large, has_size, checks]: [bool; 4]) -> Vec<u8> {
        let info = FrameInfo::new()
            .block_mode(if is_linked { BlockMode::Linked } else { BlockMode::Independent })
            .block_size(if is_large { BlockSize::Max4MB } else { BlockSize::Max64KB })
            .content_size(has_size.then_some(content.len() as u64))
            .block_checksums(checks)
            .content_checksum(checks != has_size);
        let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
        encoder.write_all(content).unwrap();
        encoder.finish().unwrap()
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(strandline_seeds::amount(16, 256)))]

        #[test]
        fn every_kind_of_frame_gives_its_content(
            piece in prop::collection::vec(any::<u8>(), 1..3_000),
            repeats in 1_usize..100,
            kind: [bool; 4],
        ) {
            let content = piece.repeat(repeats);
            let encoded = encode(&content, kind);
            let frame = Frame::parse(&encoded).unwrap();
            prop_assert_eq!(frame.block_bytes, if kind[1] { 4 << 20 } else { 64 << 10 });
            prop_assert_eq!(frame.with_content(|found| found == content), Some(true));
            prop_assert!(Frame::parse(&encoded[..encoded.len() - 1]).is_none());
            prop_assert!(Frame::parse(&encoded.repeat(2)).is_none());
        }
    }

    #[test]
    fn a_large_content_is_left_to_the_frame_decoder() {
        let encoded = encode(&vec![0; SCRATCH_BYTES + 1], [false; 4]);
        assert_eq!(Frame::parse(&encoded).unwrap().with_content(<[u8]>::len), None);
    }
}
