//! JSON files whose loss only costs time.

use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;
use strandline_supervisor::host::spawn_blocking;

/// A file that is missing or damaged gives the default.
pub async fn read<T: DeserializeOwned + Default + Send + 'static>(path: &Path) -> T {
    let path = path.to_owned();
    let read = move || serde_json::from_slice(&std::fs::read(path).ok()?).ok();
    spawn_blocking(read).await.ok().flatten().unwrap_or_default()
}

/// Replaces a file atomically, and logs a failure.
pub async fn write(path: &Path, state: impl Serialize + Send + 'static) {
    let target = path.to_owned();
    let write = move || {
        let partial = target.with_extension("tmp");
        std::fs::write(&partial, serde_json::to_vec(&state)?)?;
        std::fs::File::open(&partial)?.sync_data()?;
        std::fs::rename(partial, target)
    };
    if let Ok(Err(error)) = spawn_blocking(write).await {
        tracing::warn!(%error, path = %path.display(), "cannot record which deleted records are still on the disk");
    }
}
