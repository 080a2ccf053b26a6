//! Objects without a manifest: for tools, tests and fuzzing. Needs nothing but the store.

use std::ops::Range;

use bytes::Bytes;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};

use crate::checksum::crc32c;
use crate::error::TierError;
use crate::format::{
    self, ManifestPage, OwnerRecord, PageRef, SegmentEntry, SegmentFooter, TrashList,
};
use crate::object::{Blocks, Footer, TAIL_BYTES, verify_stored};
use crate::store::classify::classify;
use crate::store::get_exact;

/// Minimum size of one read of batches.
const READ_BYTES: i64 = 8 << 20;

/// Reads the footer of a segment object: the last 64 KiB in one GET, and the rest of the footer in
/// a second one if it is longer.
///
/// # Errors
/// `Corrupt` if it is not a whole segment object, `Store` if the store fails.
pub async fn read_footer(store: &dyn ObjectStore, key: &Path) -> Result<SegmentFooter, TierError> {
    read_end(store, key).await.map(|(footer, ..)| footer)
}

/// The entry that a manifest has for a segment object.
///
/// # Errors
/// As [`read_footer`].
pub async fn read_entry(store: &dyn ObjectStore, key: &Path) -> Result<SegmentEntry, TierError> {
    let (footer, object_bytes, stored) = read_end(store, key).await?;
    let object_bytes = i64::try_from(object_bytes).unwrap_or(i64::MAX);
    Ok(SegmentEntry {
        object_bytes,
        footer_position: object_bytes - stored.len() as i64,
        footer_checksum: crc32c(&stored),
        ..SegmentEntry::describing(&footer)
    })
}

/// Reads a whole segment object, and compares it with the checksums in its footer.
///
/// # Errors
/// As [`read_footer`].
pub async fn verify(store: &dyn ObjectStore, key: &Path) -> Result<(), TierError> {
    verify_stored(store, key, &read_entry(store, key).await?).await
}

/// The footer, the length of the object, and its bytes from the footer on.
async fn read_end(
    store: &dyn ObjectStore,
    key: &Path,
) -> Result<(SegmentFooter, u64, Bytes), TierError> {
    let object_bytes = store.head(key).await.map_err(|error| classify("head", key, error))?.size;
    let mut tail_bytes = object_bytes.min(TAIL_BYTES);
    loop {
        let range = object_bytes - tail_bytes..object_bytes;
        let tail = get_exact(store, key, range, usize::MAX).await?.pop().unwrap_or_default();
        let needed = Footer::tail_bytes(key, object_bytes, &tail)?;
        if needed <= tail_bytes {
            let footer = Footer::from_tail(key, object_bytes, &tail)?.into_record();
            let before = usize::try_from(tail_bytes - needed).unwrap_or(0);
            return Ok((footer, object_bytes, tail.slice(before..)));
        }
        tail_bytes = needed;
    }
}

/// Reads a few megabytes of whole batches from a segment object, starting at or before the batch
/// that contains `offset`.
///
/// # Errors
/// `Store` if the store fails, `Corrupt` if a block does not decompress. The batches are not
/// compared with their checksums.
pub async fn read_batches(
    store: &dyn ObjectStore,
    key: &Path,
    footer: &SegmentFooter,
    offset: i64,
) -> Result<Bytes, TierError> {
    // Every entry of the index is the start of a batch.
    let at = footer.index.partition_point(|entry| entry.offset <= offset).saturating_sub(1);
    let start = footer.index.get(at).map_or(0, |entry| entry.position);
    let end = footer.index.iter().skip(at).find(|entry| entry.position >= start + READ_BYTES);
    let end = end.map_or(footer.data_bytes, |entry| entry.position);
    let range = start.unsigned_abs()..end.unsigned_abs();
    let blocks = Blocks::of(footer).map_err(|why| TierError::corrupt("footer", key, why))?;
    let stored = blocks.stored(&blocks.covering(&range));
    let stored = get_exact(store, key, stored, usize::MAX).await?.pop().unwrap_or_default();
    decode_blocks(key, &blocks, &range, &stored)
}

/// The original batches of a whole segment object, not compared with their checksums.
///
/// # Errors
/// `Corrupt` or `FormatFromTheFuture`.
pub fn decode_object(object: &Bytes) -> Result<Bytes, TierError> {
    let key = Path::from("object");
    let footer = Footer::from_tail(&key, object.len() as u64, object)?;
    decode_blocks(&key, footer.blocks(), &(0..footer.data_bytes()), object)
}

/// The original bytes at `positions`, from the stored blocks that cover them.
fn decode_blocks(
    key: &Path,
    blocks: &Blocks,
    positions: &Range<u64>,
    stored: &[u8],
) -> Result<Bytes, TierError> {
    let (covering, mut original) = (blocks.covering(positions), Vec::new());
    let from = blocks.position(covering.start);
    // Block by block, so that a footer cannot make it reserve more than the blocks yield.
    let start = blocks.stored(&covering).start;
    for block in covering.map(|block| block..block + 1) {
        let stored = stored.get((blocks.stored(&block).start - start) as usize..);
        blocks.decode(key, block, stored.unwrap_or_default(), &mut original)?;
    }
    let wanted = (positions.start - from) as usize..(positions.end - from) as usize;
    Ok(Bytes::from(original).slice(wanted))
}

/// Decodes a footer from the end of an object of `object_bytes`.
///
/// # Errors
/// `Corrupt` or `FormatFromTheFuture`.
pub fn decode_footer(object_bytes: u64, tail: &Bytes) -> Result<SegmentFooter, TierError> {
    Footer::from_tail(&Path::from("tail"), object_bytes, tail).map(Footer::into_record)
}

/// Decodes a manifest page.
///
/// # Errors
/// `Corrupt` or `FormatFromTheFuture`.
pub fn decode_page(stored: &Bytes) -> Result<ManifestPage, TierError> {
    format::decode_page(&Path::from("page"), stored)
}

/// Decodes a trash list.
///
/// # Errors
/// `Corrupt` or `FormatFromTheFuture`.
pub fn decode_trash(stored: &Bytes) -> Result<TrashList, TierError> {
    format::decode_trash(&Path::from("trash"), stored)
}

/// Decodes the owner object.
///
/// # Errors
/// `Corrupt` or `FormatFromTheFuture`.
pub fn decode_owner(stored: Bytes) -> Result<OwnerRecord, TierError> {
    format::decode_owner(&Path::from("owner"), stored)
}

/// Decodes an entry as the metadata holds it.
///
/// # Errors
/// `Corrupt` or `FormatFromTheFuture`.
pub fn decode_entry(bytes: &Bytes) -> Result<SegmentEntry, TierError> {
    format::decode_versioned(bytes)
}

/// Decodes a reference to a page as the metadata holds it.
///
/// # Errors
/// `Corrupt` or `FormatFromTheFuture`.
pub fn decode_page_ref(bytes: &Bytes) -> Result<PageRef, TierError> {
    format::decode_versioned(bytes)
}
