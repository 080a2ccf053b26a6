//! Reads versions, and tells ours from those that have overwritten them.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use object_store::path::Path;
use strandline_bucket::Version;

use super::history::History;
use crate::backup::{BackupObject, BackupStore, POINT_BYTES_MAX};
use crate::checksum::crc32c;
use crate::error::{StoreFaultClass, TierError};
use crate::format::envelope::{self, HEAD_BYTES, Kind};
use crate::object::Footer;

/// How much of a large version is read at once.
const PIECE_BYTES: u64 = 4 << 20;

/// The bytes of versions.
pub(super) struct Contents<'a> {
    pub(super) backup: &'a BackupStore,
    /// Set when a version is passed over because it needs a key.
    pub(super) lacks_key: &'a AtomicBool,
}

impl Contents<'_> {
    /// The oldest version that matches its own checksums. That need not be the oldest of all, which
    /// can be an overwrite once the original has expired. A key's only version is not read.
    pub(super) async fn genuine<'h>(
        &self,
        history: &'h History,
    ) -> Result<Option<&'h Version>, TierError> {
        if let [only] = &history.objects[..] {
            return Ok(Some(only));
        }
        for version in history.objects.iter().rev() {
            let is_intact = match self.is_intact(version).await {
                Err(error) if self.needs_other_key(&error) => false,
                checked => unless_corrupt(checked)? == Some(true),
            };
            if is_intact {
                return Ok(Some(version));
            }
        }
        Ok(None)
    }

    async fn is_intact(&self, of: &Version) -> Result<bool, TierError> {
        let kind = match of.key.rsplit_once('.') {
            Some((_, "segment")) => return self.is_intact_segment(of).await,
            Some((_, "tail")) => return self.is_intact_tail(of).await,
            Some((_, "page")) => Kind::Page,
            Some((_, "trash")) => Kind::Trash,
            Some((_, "point")) => Kind::RestorePoint,
            Some((_, "usage")) => Kind::Usage,
            // The record of a life is its name, and the files of tables are written only once.
            _ => return Ok(true),
        };
        let stored = self.read(of, 0..of.bytes.min(POINT_BYTES_MAX as u64)).await?;
        envelope::open(kind, &of.key, &stored, POINT_BYTES_MAX).map(|_| true)
    }

    async fn is_intact_segment(&self, of: &Version) -> Result<bool, TierError> {
        let (key, end) = (Path::from(&*of.key), |bytes| of.bytes.saturating_sub(bytes)..of.bytes);
        let head = self.read(of, end(HEAD_BYTES as u64)).await?;
        let stored = self.read(of, end(Footer::tail_bytes(&key, of.bytes, &head)?)).await?;
        let footer = Footer::from_tail(&key, of.bytes, &stored)?;
        let mut blocks = footer.blocks().checksums_from(0);
        for range in pieces(footer.blocks().stored_end()) {
            blocks.update(&self.read(of, range).await?);
        }
        let (snapshot, checksum) = footer.producer_snapshot();
        Ok(blocks.finish().into_iter().eq(footer.block_checksums().iter().copied().map(Some))
            && crc32c(&self.read(of, snapshot).await?) == checksum
            && of.key.contains(&footer.into_record().object_id.to_string()))
    }

    async fn is_intact_tail(&self, of: &Version) -> Result<bool, TierError> {
        let Some(tail) = self.backup.version_of(of) else {
            return Ok(false);
        };
        let ranges = self.backup.tail_ranges(&tail).await?;
        let stored = self.read(of, 0..of.bytes).await?;
        Ok(ranges.iter().all(|range| range.is_intact_in(&stored)))
    }

    /// Compares the bytes, because equal objects have different ETags with SSE-KMS, and if they
    /// were uploaded in different parts.
    pub(super) async fn is_same(&self, one: &Version, other: &Version) -> Result<bool, TierError> {
        if one.id == other.id || one.bytes != other.bytes {
            return Ok(one.id == other.id);
        }
        for range in pieces(one.bytes) {
            if self.read(one, range.clone()).await? != self.read_suspect(other, range).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(super) async fn read(&self, of: &Version, range: Range<u64>) -> Result<Bytes, TierError> {
        let (key, version) = (Path::from(&*of.key), Some(of.id.clone()));
        self.backup.read(&BackupObject { key, version, ..Default::default() }, range).await
    }

    /// Reads a version that may have replaced ours. Ransomware writes copies that only its own key
    /// decrypts, and these read as empty.
    pub(super) async fn read_suspect(
        &self,
        of: &Version,
        range: Range<u64>,
    ) -> Result<Bytes, TierError> {
        match self.read(of, range).await {
            Err(error) if self.needs_other_key(&error) => Ok(Bytes::new()),
            read => read,
        }
    }

    /// Whether a version needs a key that we do not have. S3 answers 400 for a customer's key.
    fn needs_other_key(&self, error: &TierError) -> bool {
        let class = error.store_class();
        let needs = matches!(class, Some(StoreFaultClass::EncryptionKey | StoreFaultClass::Other));
        self.lacks_key.fetch_or(needs, Ordering::Relaxed);
        needs
    }
}

pub(super) fn unless_corrupt<T>(read: Result<T, TierError>) -> Result<Option<T>, TierError> {
    match read {
        Err(TierError::Corrupt { .. }) => Ok(None),
        read => read.map(Some),
    }
}

fn pieces(bytes: u64) -> impl Iterator<Item = Range<u64>> {
    (0..bytes).step_by(PIECE_BYTES as usize).map(move |start| start..bytes.min(start + PIECE_BYTES))
}
