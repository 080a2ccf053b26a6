//! Uploads that have begun but not ended. They hold records, and no listing of objects shows them.

use std::io::{self, ErrorKind};
use std::path::{Path as FilePath, PathBuf};
use std::sync::Arc;

use object_store::path::Path;
use strandline_bucket::{Upload, Versions};

use crate::purge::{PurgeError, on_files};
use crate::store::{CurrentBucket, StoreLocation};

/// An upload that is running, or that a crash has left behind.
#[derive(Debug)]
pub struct UnfinishedUpload {
    /// The object that it would become.
    pub key: Path,
    place: Place,
}

#[derive(Debug)]
enum Place {
    File(PathBuf),
    Bucket(Arc<dyn Versions>, Upload),
}

impl UnfinishedUpload {
    /// Lists those below the prefix of a topic or of the backup.
    ///
    /// # Errors
    /// See [`PurgeError`].
    pub async fn list(bucket: &CurrentBucket, prefix: &Path) -> Result<Vec<Self>, PurgeError> {
        if let StoreLocation::Directory(dir) = bucket.location()? {
            return Self::in_directory(&dir, prefix).await;
        }
        let Some(versions) = bucket.versions().await? else { return Ok(Vec::new()) };
        Self::in_bucket(&versions, prefix).await
    }

    pub(crate) async fn in_directory(
        dir: &FilePath,
        prefix: &Path,
    ) -> Result<Vec<Self>, PurgeError> {
        let files = on_files(dir.join(prefix.as_ref()), |it| staged_files(it, 2)).await?;
        let upload = |file: PathBuf| {
            let key = file.strip_prefix(dir).ok()?.to_str()?.split_once('#')?.0.into();
            Some(Self { key, place: Place::File(file) })
        };
        Ok(files.into_iter().filter_map(upload).collect())
    }

    pub(crate) async fn in_bucket(
        versions: &Arc<dyn Versions>,
        prefix: &Path,
    ) -> Result<Vec<Self>, PurgeError> {
        let all = versions.uploads().await?.into_iter().map(|upload| Self {
            key: upload.key.as_str().into(),
            place: Place::Bucket(Arc::clone(versions), upload),
        });
        Ok(all.filter(|upload| upload.key.prefix_matches(prefix)).collect())
    }

    /// Deletes what was uploaded so far.
    ///
    /// # Errors
    /// See [`PurgeError`].
    pub async fn abort(self) -> Result<(), PurgeError> {
        match self.place {
            Place::File(file) => on_files(file, |file| std::fs::remove_file(file)).await,
            Place::Bucket(versions, upload) => Ok(versions.abort(&upload).await?),
        }
    }
}

/// The unfinished tails and segments in a directory store, which writes `NAME#NUMBER` and then
/// renames it.
fn staged_files(folder: &FilePath, depth: usize) -> io::Result<Vec<PathBuf>> {
    let mut staged = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if name.contains(".tail#") || name.contains(".segment#") {
            staged.push(path);
        } else if depth > 0 && path.is_dir() {
            match staged_files(&path, depth - 1) {
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                found => staged.extend(found?),
            }
        }
    }
    Ok(staged)
}
