//! Everything below the prefix of a store that is billed, as the store itself lists it.

use std::collections::BTreeMap;

use futures::TryStreamExt as _;
use object_store::ObjectStore;
use strandline_bucket::{BucketError, Position, Version, Versions};

use crate::error::TierError;
use crate::store::CurrentBucket;
use crate::store::classify::classify;

const HOUR_MS: i64 = 3_600_000;

/// What takes space in a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// Of topics, of restore points and in the trash.
    Segments,
    /// Tail objects.
    Tails,
    /// Restore points.
    RestorePoints,
    /// Manifests, usage and whatever else is below the prefix.
    Other,
    /// What was deleted or overwritten, and the delete markers.
    OldVersions,
    /// The parts of unfinished uploads.
    Uploads,
}

/// The objects of one kind and storage class.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Amount {
    /// Their number.
    pub objects: u64,
    /// Their size.
    pub bytes: u64,
    /// The number of those that were written in the last hour.
    pub recent_objects: u64,
}

/// The contents of a store.
#[derive(Debug, Default)]
pub struct Footprint {
    /// By kind and storage class; `None` is the standard class.
    pub amounts: BTreeMap<(Kind, Option<String>), Amount>,
    /// What the credentials may not list.
    pub uncounted: Vec<String>,
}

impl Footprint {
    /// Lists the whole prefix, with one request for 1,000 objects.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn measure(
        store: &dyn ObjectStore,
        bucket: &CurrentBucket,
        now_ms: i64,
    ) -> Result<Self, TierError> {
        let (mut footprint, bucket) = (Self::default(), bucket.versions().await?);
        if let Some(bucket) = &bucket {
            let listed = footprint.add_versions(bucket.as_ref(), now_ms).await;
            footprint.unless_denied("old versions", listed)?;
        }
        // A store that is in use has at least its owner, so this one cannot list versions.
        if footprint.amounts.is_empty() {
            let mut listed = store.list(None).map_err(|error| classify("list", "the store", error));
            while let Some(object) = listed.try_next().await? {
                let (key, written_ms) =
                    (object.location.into(), object.last_modified.timestamp_millis());
                let object = Version {
                    key,
                    bytes: object.size,
                    written_ms,
                    is_latest: true,
                    ..Version::default()
                };
                footprint.add(object, now_ms);
            }
        }
        if let Some(bucket) = &bucket {
            let listed = footprint.add_uploads(bucket.as_ref()).await;
            footprint.unless_denied("unfinished uploads", listed)?;
        }
        Ok(footprint)
    }

    fn unless_denied(
        &mut self,
        what: &str,
        listed: Result<(), BucketError>,
    ) -> Result<(), BucketError> {
        if let Err(error @ (BucketError::Denied { .. } | BucketError::Unsupported { .. })) = listed
        {
            self.uncounted.push(format!("{what} are not counted, because {error}"));
            return Ok(());
        }
        listed
    }

    async fn add_versions(
        &mut self,
        bucket: &dyn Versions,
        now_ms: i64,
    ) -> Result<(), BucketError> {
        let mut next = Some(Position::default());
        while let Some(from) = next {
            let page = bucket.list("", from).await?;
            page.versions.into_iter().for_each(|version| self.add(version, now_ms));
            next = page.next;
        }
        Ok(())
    }

    async fn add_uploads(&mut self, bucket: &dyn Versions) -> Result<(), BucketError> {
        for upload in bucket.uploads().await? {
            let bytes = bucket.upload_bytes(&upload).await?;
            let amount = self.amounts.entry((Kind::Uploads, None)).or_default();
            amount.objects += 1;
            amount.bytes += bytes;
        }
        Ok(())
    }

    fn add(&mut self, version: Version, now_ms: i64) {
        let kind = match version.key.rsplit_once('.') {
            _ if !version.is_latest || version.is_marker => Kind::OldVersions,
            Some((_, "segment")) => Kind::Segments,
            Some((_, "tail")) => Kind::Tails,
            Some((_, "point")) => Kind::RestorePoints,
            _ => Kind::Other,
        };
        let amount = self.amounts.entry((kind, version.class)).or_default();
        amount.objects += 1;
        amount.bytes += version.bytes;
        amount.recent_objects += u64::from(now_ms - version.written_ms < HOUR_MS);
    }
}
