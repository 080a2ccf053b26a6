//! Reads and writes small text files.

use std::path::Path;

use anyhow::{Context as _, Result};

pub(super) fn read(path: &Path) -> Result<String> {
    strandline_text::read(path).with_context(|| format!("cannot read {}", path.display()))
}

pub(super) fn read_properties(path: &Path) -> Result<String> {
    strandline_text::read_properties(path)
        .with_context(|| format!("cannot read {}", path.display()))
}

/// Writes to a temporary file of this process and renames it, so that readers never see a part.
pub(super) fn write_whole(path: &Path, content: &str) -> std::io::Result<()> {
    let partial = path.with_extension(format!("{}.partial", std::process::id()));
    std::fs::write(&partial, content)?;
    std::fs::rename(&partial, path)
}
