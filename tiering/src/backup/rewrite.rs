//! Removes the records of erased topics from a tail object.
//!
//! The object keeps its key and its length, and every other range keeps its position and checksum.
//! Restore points that name it, and readers that have its former directory, thus stay right.

use std::collections::HashSet;

use bytes::{Bytes, BytesMut};
use object_store::{Error, ObjectStoreExt as _, PutMode, PutPayload, UpdateVersion};
use strandline_protocol::Uuid;

use super::tail_object::pack_directory;
use super::{BackupObject, BackupStore};
use crate::checksum::crc32c;
use crate::error::TierError;
use crate::format::TailRange;
use crate::format::envelope::HEAD_BYTES;
use crate::store::classify::classify;

impl BackupStore {
    /// Overwrites a tail object with one that has zeros in place of the batches of `erased`.
    pub(crate) async fn rewrite_tail(
        &self,
        tail: &BackupObject,
        erased: &HashSet<Uuid>,
    ) -> Result<(), TierError> {
        let key = &tail.key;
        let meta = self.store.head(key).await.map_err(|error| classify("head", key, error))?;
        let tail = &BackupObject { bytes: meta.size, ..tail.clone() };
        let mut kept = self.tail_ranges(tail).await?;
        kept.retain(|range| !erased.contains(&range.topic_id));
        let former = self.read(tail, 0..tail.bytes).await?;
        let is_intact = |range: &TailRange| range.is_intact_in(&former);
        // Damage in the store is kept as it is, but a bad read must not replace good records.
        if !kept.iter().all(is_intact) && self.read(tail, 0..tail.bytes).await? != former {
            return Err(TierError::Invalid(format!("two reads of `{key}` differ")));
        }
        let object = with_only(&former, kept)?;
        // Another erasure may have rewritten it since, and must not be undone.
        let mode = PutMode::Update(UpdateVersion { e_tag: meta.e_tag, version: meta.version });
        let payload = PutPayload::from(object.clone());
        match self.store.put_opts(key, payload.clone(), mode.into()).await {
            Err(Error::NotImplemented { .. }) => self.put(key, payload).await?,
            put => drop(put.map_err(|error| classify("put", key, error))?),
        }
        if self.read(tail, 0..object.len() as u64).await? == object {
            return Ok(());
        }
        self.put(key, former.into()).await?;
        Err(TierError::Invalid(format!("`{key}` differs from what was written")))
    }

    /// A tail object without the batches of `erased`; `None` if it has none of them.
    pub(crate) async fn tail_without(
        &self,
        tail: &BackupObject,
        erased: &HashSet<Uuid>,
    ) -> Result<Option<Bytes>, TierError> {
        let mut kept = self.tail_ranges(tail).await?;
        if kept.extract_if(.., |range| erased.contains(&range.topic_id)).count() == 0 {
            return Ok(None);
        }
        with_only(&self.read(tail, 0..tail.bytes).await?, kept).map(Some)
    }
}

fn place(range: &TailRange) -> Option<std::ops::Range<usize>> {
    let start = usize::try_from(range.position).ok()?;
    Some(start..start.checked_add(usize::try_from(range.data_bytes).ok()?)?)
}

impl TailRange {
    /// Whether its batches in a tail `object` match their checksum.
    pub(crate) fn is_intact_in(&self, object: &[u8]) -> bool {
        place(self).and_then(|place| object.get(place)).map(crc32c) == Some(self.data_checksum)
    }
}

/// An object that has only `ranges` of `former`. It is longer only if the smaller directory
/// compresses worse.
fn with_only(former: &[u8], ranges: Vec<TailRange>) -> Result<Bytes, TierError> {
    let mut object = BytesMut::with_capacity(former.len());
    for place in ranges.iter().filter_map(place).filter(|place| place.end <= former.len()) {
        object.resize(object.len().max(place.end), 0);
        object[place.clone()].copy_from_slice(&former[place]);
    }
    let length = |stored: usize| former.len().max(object.len() + stored + HEAD_BYTES);
    let (head, body) = pack_directory(ranges, length)?;
    let directory_at = length(body.len()) - body.len() - HEAD_BYTES;
    object.resize(directory_at, 0);
    object.extend([body, head]);
    Ok(object.freeze())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use object_store::memory::InMemory;

    use super::*;
    use crate::backup::TailObject;

    #[tokio::test]
    async fn a_reader_with_the_former_directory_still_finds_the_other_topics() {
        let life = Uuid([9; 16]);
        let backup = BackupStore::new(Arc::new(InMemory::new()), Uuid([8; 16]), life);
        let mut object = TailObject::default();
        for (id, text) in [(1, "first"), (2, "secret"), (3, "last"), (2, "secret")] {
            let range = TailRange { topic_id: Uuid([id; 16]), ..TailRange::default() };
            object.push(range, vec![Bytes::from(text)]);
        }
        backup.put_tail(object, 1, 1).await.unwrap();
        let tail = backup.tails(life, 0).await.unwrap().remove(0);
        let former = backup.tail_ranges(&tail).await.unwrap();

        backup.rewrite_tail(&tail, &HashSet::from([Uuid([2; 16])])).await.unwrap();

        assert_eq!(backup.tails(life, 0).await.unwrap()[0].bytes, tail.bytes);
        let kept = [former[0].clone(), former[2].clone()];
        assert_eq!(backup.tail_ranges(&tail).await.unwrap(), kept);
        assert_eq!(backup.read_tail(&tail.key, &former[2]).await.unwrap(), "last");
        let stored = backup.read(&tail, 0..tail.bytes).await.unwrap();
        assert!(!stored.windows(6).any(|bytes| bytes == b"secret"));
    }
}
