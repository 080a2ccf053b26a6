//! What has happened to each key of a versioned bucket.

use std::collections::BTreeMap;

use strandline_bucket::{BucketError, Position, Version, Versions};

/// The versions of one key. It has at least one that is not a marker.
#[derive(Debug, Clone, Default)]
pub(super) struct History {
    /// The newest first.
    pub(super) objects: Vec<Version>,
    pub(super) markers: Vec<Version>,
}

impl History {
    /// The version that a read returns; `None` if the key is deleted.
    pub(super) fn current(&self) -> Option<&Version> {
        self.objects.first().filter(|version| version.is_latest)
    }

    pub(super) fn original(&self) -> &Version {
        &self.objects[self.objects.len() - 1]
    }

    /// When the key was deleted, if it is.
    pub(super) fn deleted_ms(&self) -> Option<i64> {
        self.markers.iter().find(|marker| marker.is_latest).map(|marker| marker.written_ms)
    }
}

/// Reads the histories below a prefix, a page at a time.
pub(super) struct Histories<'a> {
    bucket: &'a dyn Versions,
    prefix: String,
    next: Option<Position>,
    /// The last key of a page, which may continue on the next one.
    unfinished: BTreeMap<String, History>,
}

impl<'a> Histories<'a> {
    pub(super) fn new(bucket: &'a dyn Versions, prefix: String) -> Self {
        Self { bucket, prefix, next: Some(Position::default()), unfinished: BTreeMap::new() }
    }

    pub(super) async fn next_page(&mut self) -> Result<Option<Vec<History>>, BucketError> {
        let Some(from) = self.next.take() else {
            return Ok(None);
        };
        let page = self.bucket.list(&self.prefix, from).await?;
        let mut keys = std::mem::take(&mut self.unfinished);
        for version in page.versions {
            let history = keys.entry(version.key.clone()).or_default();
            let list = if version.is_marker { &mut history.markers } else { &mut history.objects };
            list.push(version);
        }
        self.next = page.next;
        if self.next.is_some() {
            self.unfinished.extend(keys.pop_last());
        }
        Ok(Some(keys.into_values().filter(|history| !history.objects.is_empty()).collect()))
    }

    /// The history of the key that equals the prefix.
    pub(super) async fn exact(self) -> Result<Option<History>, BucketError> {
        let key = self.prefix.clone();
        Ok(self.all().await?.into_iter().find(|history| history.original().key == key))
    }

    pub(super) async fn all(mut self) -> Result<Vec<History>, BucketError> {
        let mut all = Vec::new();
        while let Some(page) = self.next_page().await? {
            all.extend(page);
        }
        Ok(all)
    }
}
