//! Copies one object to another store, in a fixed amount of memory.

use std::ops::Range;

use bytes::Bytes;
use object_store::path::Path;
use object_store::{Error, MultipartUpload, ObjectStore, ObjectStoreExt as _};

use super::classify::classify;
use super::get_exact;
use crate::checksum::Crc32c;
use crate::error::{StoreFaultClass, TierError};

/// Bytes that are read and written at once. S3 demands 5 MiB at least.
const PART_BYTES: u64 = 8 << 20;

/// Copies an object, verifies the copy, and returns its length. Returns `None`, and leaves no copy,
/// if the object was deleted in the meantime.
pub(crate) async fn copy_object(
    from: &dyn ObjectStore,
    to: &dyn ObjectStore,
    key: &Path,
) -> Result<Option<u64>, TierError> {
    let Some(bytes) = length(from, key).await? else {
        return Ok(None);
    };
    let written = write(from, to, key, bytes).await;
    let is_missing = |error: &TierError| error.store_class() == Some(StoreFaultClass::NotFound);
    let checked = match written {
        Ok(checksum) => check(to, key, bytes, checksum).await,
        Err(error) if is_missing(&error) => Err(error),
        // Do not delete the target: a broker may have written it.
        Err(error) => return Err(error),
    };
    if length(from, key).await?.is_none() {
        return delete(to, key).await.map(|()| None);
    }
    if checked.is_err() {
        // The next attempt would mistake the bad copy for a complete one.
        delete(to, key).await?;
    }
    checked.map(|()| Some(bytes))
}

/// The length of an object; `None` if it is not there.
pub(crate) async fn length(store: &dyn ObjectStore, key: &Path) -> Result<Option<u64>, TierError> {
    match store.head(key).await {
        Ok(meta) => Ok(Some(meta.size)),
        Err(Error::NotFound { .. }) => Ok(None),
        Err(error) => Err(classify("head", key, error)),
    }
}

/// Deletes an object. A missing object is not an error.
pub(crate) async fn delete(store: &dyn ObjectStore, key: &Path) -> Result<(), TierError> {
    match store.delete(key).await {
        Ok(()) | Err(Error::NotFound { .. }) => Ok(()),
        Err(error) => Err(classify("delete", key, error)),
    }
}

async fn write(
    from: &dyn ObjectStore,
    to: &dyn ObjectStore,
    key: &Path,
    bytes: u64,
) -> Result<Crc32c, TierError> {
    let failed = |error| classify("put", key, error);
    let mut checksum = Crc32c::default();
    if bytes <= PART_BYTES {
        let whole = read(from, key, 0..bytes, &mut checksum).await?;
        to.put(key, whole.into()).await.map_err(failed)?;
        return Ok(checksum);
    }
    let mut upload = to.put_multipart(key).await.map_err(failed)?;
    let written = async {
        for part in parts(bytes) {
            let part = read(from, key, part, &mut checksum).await?;
            upload.put_part(part.into()).await.map_err(failed)?;
        }
        upload.complete().await.map_err(failed)
    };
    if let Err(error) = written.await {
        // Report the first failure. Parts that remain after a failed abort are invisible.
        let _ = MultipartUpload::abort(upload.as_mut()).await;
        return Err(error);
    }
    Ok(checksum)
}

async fn check(
    store: &dyn ObjectStore,
    key: &Path,
    bytes: u64,
    written: Crc32c,
) -> Result<(), TierError> {
    let mut found = Crc32c::default();
    for part in parts(bytes) {
        read(store, key, part, &mut found).await?;
    }
    match found.finish() == written.finish() {
        true => Ok(()),
        false => Err(TierError::corrupt("the copy", key, "it differs from what was written")),
    }
}

async fn read(
    store: &dyn ObjectStore,
    key: &Path,
    range: Range<u64>,
    checksum: &mut Crc32c,
) -> Result<Bytes, TierError> {
    let read = get_exact(store, key, range, usize::MAX).await?.pop().unwrap_or_default();
    checksum.update(&read);
    Ok(read)
}

fn parts(bytes: u64) -> impl Iterator<Item = Range<u64>> {
    (0..bytes.div_ceil(PART_BYTES)).map(move |n| n * PART_BYTES..bytes.min((n + 1) * PART_BYTES))
}

#[cfg(test)]
mod tests {
    use object_store::memory::InMemory;

    use super::*;

    #[tokio::test]
    async fn objects_of_any_length_arrive_as_they_are() {
        let (from, to, key) = (InMemory::new(), InMemory::new(), Path::from("key"));
        assert_eq!(copy_object(&from, &to, &key).await.unwrap(), None);
        for bytes in [0, 1, PART_BYTES, 2 * PART_BYTES + 1] {
            let object: Bytes = (0..bytes).map(|at| (at % 251) as u8).collect();
            from.put(&key, object.clone().into()).await.unwrap();
            assert_eq!(copy_object(&from, &to, &key).await.unwrap(), Some(bytes));
            assert!(to.get(&key).await.unwrap().bytes().await.unwrap() == object);
        }
    }
}
