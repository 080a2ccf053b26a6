//! Starts a new broker on the data directory of one that was drained and removed from its slot.
//!
//! That happens when a StatefulSet shrinks and grows again, because it keeps its volumes.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result};
use strandline_metadata::MetadataError;
use strandline_node::StartError;
use strandline_settings::Settings;
use strandline_settings::broker_settings::NODE_ID;
use strandline_settings::own_settings::{CLUSTER_CERTIFICATES, CLUSTER_JOIN, CLUSTER_SLOT};

use super::output::note;

/// While this file is in a data directory, its [`PARTS`] are being deleted.
const MARKER: &str = "drained";
const PARTS: [&str; 5] = ["founding", "journal", "metadata", "chunk-cache", "certificates"];

/// Whether a broker with these settings can get a new id and certificate by itself.
pub(super) fn can_start_over(settings: &Settings) -> bool {
    settings.get(&CLUSTER_SLOT).is_some()
        && settings.get(&CLUSTER_JOIN).iter().any(|entry| entry.contains("://"))
        && settings.place(NODE_ID.setting()).is_none()
        && settings.get(&CLUSTER_CERTIFICATES).is_none()
}

/// Executes this program again if `error` says that the broker was drained. Otherwise returns it.
pub(super) fn start_over(data: &Path, error: anyhow::Error) -> anyhow::Error {
    if !matches!(error.downcast_ref(), Some(StartError::Metadata(MetadataError::Drained { .. }))) {
        return error;
    }
    note(format!("strandline: {error}; deleting its files and joining as a new broker"));
    let marked = File::create(data.join(MARKER)).and_then(|_| File::open(data)?.sync_all());
    let failure = match marked.and_then(|()| std::env::current_exe()) {
        Ok(program) => Command::new(program).args(std::env::args_os().skip(1)).exec(),
        Err(failure) => failure,
    };
    error.context(format!("cannot start as a new broker: {failure}"))
}

/// Finishes what [`start_over`] has begun, also after a crash.
pub(super) fn delete_files(data: &Path) -> Result<()> {
    if !data.join(MARKER).exists() {
        return Ok(());
    }
    for name in PARTS.into_iter().chain([MARKER]) {
        let path = data.join(name);
        let deleted =
            if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) };
        match deleted {
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            deleted => deleted
                .and_then(|()| File::open(data)?.sync_all())
                .with_context(|| format!("cannot delete {}", path.display()))?,
        }
    }
    Ok(())
}
