//! Everything that a bucket stores and bills, including what a listing of objects does not show.

use async_trait::async_trait;

use crate::BucketError;

/// A version of an object.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Version {
    /// The key below the prefix.
    pub key: String,
    /// `null` in S3 if it was written while versioning was off.
    pub id: String,
    /// Its length.
    pub bytes: u64,
    /// When it was written, in milliseconds since 1970 by the clock of the store.
    pub written_ms: i64,
    /// Its storage class in upper case; `None` for the standard class.
    pub class: Option<String>,
    /// Whether it has to be restored before it can be read.
    pub is_archived: bool,
    /// Whether it is the current version of its key.
    pub is_latest: bool,
    /// Whether it is a delete marker.
    pub is_marker: bool,
    /// Whether Google's or Azure's soft delete keeps it. It can be neither read nor deleted.
    pub is_soft_deleted: bool,
    /// When that ends, in milliseconds since 1970, if the store tells.
    pub kept_until_ms: Option<i64>,
}

/// Where a listing continues.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Position {
    pub(crate) key: Option<String>,
    pub(crate) id: Option<String>,
    /// Google lists the soft-deleted versions separately.
    pub(crate) is_soft_deleted: bool,
}

/// A part of a listing.
#[derive(Debug, Default)]
pub struct Page {
    /// Versions first, then delete markers. S3 orders both by key, the newest of a key first.
    pub versions: Vec<Version>,
    /// `None` at the end.
    pub next: Option<Position>,
    /// Google does not list soft-deleted versions while soft delete is off, but keeps them.
    pub hides_soft_deleted: bool,
}

/// A multipart upload that was neither completed nor aborted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Upload {
    /// The key below the prefix.
    pub key: String,
    pub(crate) id: String,
}

/// The versions and unfinished uploads below a prefix of a bucket.
#[async_trait]
pub trait Versions: std::fmt::Debug + Send + Sync {
    /// Lists the versions and delete markers whose keys begin with `prefix`. A store that has no
    /// such request has none.
    async fn list(&self, prefix: &str, from: Position) -> Result<Page, BucketError>;

    /// Deletes a version permanently, unless soft delete is on. A missing one is no error.
    async fn delete(&self, version: &Version) -> Result<(), BucketError>;

    /// Lists the unfinished uploads.
    async fn uploads(&self) -> Result<Vec<Upload>, BucketError>;

    /// The size of the parts that an upload has so far.
    async fn upload_bytes(&self, upload: &Upload) -> Result<u64, BucketError>;

    /// Aborts an upload, which deletes its parts.
    async fn abort(&self, upload: &Upload) -> Result<(), BucketError>;

    /// Lists all versions and delete markers of one key.
    async fn of_key(&self, key: &str) -> Result<Vec<Version>, BucketError> {
        let (mut versions, mut next) = (Vec::new(), Some(Position::default()));
        while let Some(from) = next {
            let page = self.list(key, from).await?;
            versions.extend(page.versions.into_iter().filter(|version| version.key == key));
            next = page.next;
        }
        Ok(versions)
    }
}

impl Position {
    /// Checks the `next` position of a truncated listing. One that makes no progress must neither
    /// loop nor count as complete.
    pub(crate) fn advance(&self, action: &'static str, next: Self) -> Result<Self, BucketError> {
        if next.key.is_none() || next == *self {
            let reason = "the store does not say where its listing continues".to_owned();
            return Err(BucketError::Failed { action, reason });
        }
        Ok(next)
    }
}

/// Whether objects of this class of S3 have to be restored before they can be read.
pub(crate) fn is_archive_class(class: &str) -> bool {
    matches!(class, "GLACIER" | "DEEP_ARCHIVE")
}

/// The value of [`Version::class`] for what a store calls it.
pub(crate) fn class(name: Option<&str>) -> Option<String> {
    const STANDARD: [&str; 6] = ["", "STANDARD", "REGIONAL", "MULTI_REGIONAL", "HOT", "PREMIUM"];
    name.map(str::to_ascii_uppercase).filter(|name| !STANDARD.contains(&name.as_str()))
}

/// What precedes every key: nothing, or `prefix` and a slash.
pub(crate) fn folder(prefix: &str) -> String {
    if prefix.is_empty() { String::new() } else { format!("{prefix}/") }
}
