//! Reads stored objects back and compares every byte with its checksum.

use std::ops::Range;
use std::sync::Arc;

use futures::StreamExt;
use object_store::path::Path;
use object_store::{GetOptions, ObjectStore};

use super::Blocks;
use super::builder::BuiltObject;
use super::requests::{RequestLimits, Requests};
use crate::checksum::Crc32c;
use crate::error::TierError;
use crate::format::SegmentEntry;
use crate::options::Verify;
use crate::read::load_footer;
use crate::store::classify::classify;

/// Most bytes of one request when an object is read back.
const VERIFY_RANGE_BYTES: u64 = 16 * 1024 * 1024;

/// Reads the object of an entry: footer, batches and producer snapshot.
///
/// # Errors
/// `Corrupt` with the place of the first damage, `Store` if the store fails.
pub(crate) async fn verify_stored(
    store: &dyn ObjectStore,
    key: &Path,
    entry: &SegmentEntry,
) -> Result<(), TierError> {
    let footer = load_footer(store, key, entry).await?;
    let (snapshot, snapshot_checksum) = footer.producer_snapshot();
    let object_bytes = u64::try_from(entry.object_bytes).unwrap_or(0);
    let (blocks, end) =
        checksums(store, key, footer.blocks(), 0, snapshot.end, object_bytes).await?;
    check_blocks(key, &blocks, footer.block_checksums())?;
    if end != snapshot_checksum {
        return Err(TierError::corrupt("producer snapshot", key, "it is damaged"));
    }
    Ok(())
}

/// Reads an object back, in parallel ranges of the size of a part, and compares it with what was
/// built.
///
/// # Errors
/// `Corrupt` with the place of the first difference, `Store` if the store fails.
pub(crate) async fn verify_object(
    store: &Arc<dyn ObjectStore>,
    key: &Path,
    built: &BuiltObject,
    limits: RequestLimits<'_>,
) -> Result<(), TierError> {
    let verify = limits.options.verify;
    let (count, object_bytes) = (built.blocks.count(), built.entry.object_bytes.unsigned_abs());
    let first = match verify {
        Verify::Full => 0,
        Verify::Footer => count,
    };
    let mut requests = Requests::new(limits);
    for part in split(&built.blocks, first..count, limits.options.part_bytes) {
        let (store, key, blocks) = (Arc::clone(store), key.clone(), built.blocks.clone());
        // The last request reads the end of the object too.
        let end = if part.end == count { object_bytes } else { blocks.stored(&part).end };
        let read = || async move {
            checksums(store.as_ref(), &key, &blocks, part.start, end, object_bytes).await
        };
        requests.start(read).await?;
    }
    let (blocks, ends): (Vec<_>, Vec<_>) = requests.finish().await?.into_iter().unzip();
    if verify == Verify::Full {
        check_blocks(key, &blocks.concat(), &built.block_checksums)?;
    }
    if ends.last() != Some(&built.end_checksum) {
        return Err(TierError::corrupt("footer", key, "it differs from what was uploaded"));
    }
    Ok(())
}

/// Splits a range of blocks into at least one piece, each of about `bytes` in the store.
fn split(blocks: &Blocks, range: Range<usize>, bytes: usize) -> Vec<Range<usize>> {
    let (mut pieces, mut start) = (Vec::new(), range.start);
    for end in range.start + 1..range.end {
        let stored = blocks.stored(&(start..end));
        if stored.end - stored.start >= bytes as u64 {
            pieces.push(start..end);
            start = end;
        }
    }
    pieces.push(start..range.end);
    pieces
}

/// Reads an object from the block `first` to the position `until`. Returns the checksums of the
/// blocks, and one checksum of everything after the last block of the object.
async fn checksums(
    store: &dyn ObjectStore,
    key: &Path,
    blocks: &Blocks,
    first: usize,
    until: u64,
    object_bytes: u64,
) -> Result<(Vec<Option<u32>>, u32), TierError> {
    let Range { start: mut position, end: data_end } = blocks.stored(&(first..blocks.count()));
    let (mut blocks, mut end) = (blocks.checksums_from(first), Crc32c::default());
    while position < until {
        let stop = (position + VERIFY_RANGE_BYTES).min(until);
        read_range(store, key, position, stop, object_bytes, |at, piece| {
            let data = usize::try_from(data_end.saturating_sub(at)).unwrap_or(usize::MAX);
            let (data, rest) = piece.split_at(data.min(piece.len()));
            blocks.update(data);
            end.update(rest);
        })
        .await?;
        position = stop;
    }
    Ok((blocks.finish(), end.finish()))
}

fn check_blocks(key: &Path, found: &[Option<u32>], expected: &[u32]) -> Result<(), TierError> {
    match (0..expected.len()).find(|at| found.get(*at) != Some(&Some(expected[*at]))) {
        Some(block) => Err(TierError::corrupt(
            format!("block {block}"),
            key,
            "it differs from what was uploaded",
        )),
        None => Ok(()),
    }
}

/// Streams `[start, stop)` of an object of a known size through `see`.
async fn read_range(
    store: &dyn ObjectStore,
    key: &Path,
    start: u64,
    stop: u64,
    object_bytes: u64,
    mut see: impl FnMut(u64, &[u8]),
) -> Result<(), TierError> {
    let options = GetOptions::new().with_range(Some(start..stop));
    let result = store.get_opts(key, options).await.map_err(|error| classify("get", key, error))?;
    if result.meta.size != object_bytes || result.range != (start..stop) {
        let detail = format!("{} bytes instead of {object_bytes}", result.meta.size);
        return Err(TierError::corrupt("length", key, detail));
    }
    let body_bytes = (result.range.end - result.range.start) as usize;
    let mut stream = crate::store::body(result, std::iter::once(body_bytes));
    let mut at = start;
    while let Some(piece) = stream.next().await {
        let piece = piece.map_err(|error| classify("get", key, error))?;
        if at + piece.len() as u64 > stop {
            return Err(TierError::corrupt("length", key, "more bytes than asked for"));
        }
        see(at, &piece);
        at += piece.len() as u64;
    }
    if at != stop {
        return Err(TierError::corrupt(
            "length",
            key,
            format!("the body ended at {at}, not at {stop}"),
        ));
    }
    Ok(())
}
