//! CRC-32C, the checksum of everything the tier writes.

pub(crate) use strandline_checksum::{Crc32c, crc32c};

/// Checksums of consecutive blocks of a stream.
pub(crate) struct BlockChecksums {
    block_bytes: usize,
    current: Crc32c,
    filled: usize,
    done: Vec<u32>,
}

impl BlockChecksums {
    pub(crate) fn new(block_bytes: usize) -> Self {
        Self { block_bytes, current: Crc32c::default(), filled: 0, done: Vec::new() }
    }

    pub(crate) fn update(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let take = bytes.len().min(self.block_bytes - self.filled);
            self.current.update(&bytes[..take]);
            self.filled += take;
            bytes = &bytes[take..];
            if self.filled == self.block_bytes {
                self.close_block();
            }
        }
    }

    pub(crate) fn finish(mut self) -> Vec<u32> {
        if self.filled > 0 {
            self.close_block();
        }
        self.done
    }

    fn close_block(&mut self) {
        self.done.push(self.current.finish());
        self.current = Crc32c::default();
        self.filled = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn block_checksums_do_not_depend_on_pieces() {
        let data: Vec<u8> = (0..10_000u32).map(|i| (i * 31) as u8).collect();
        let mut whole = BlockChecksums::new(1024);
        whole.update(&data);
        let mut pieces = BlockChecksums::new(1024);
        for piece in data.chunks(97) {
            pieces.update(piece);
        }
        let expected: Vec<u32> = data.chunks(1024).map(crc32c).collect();
        assert_eq!(whole.finish(), expected);
        assert_eq!(pieces.finish(), expected);
    }
}
