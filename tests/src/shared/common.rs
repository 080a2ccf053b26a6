//! What the sites of all suites do: run the command line, and read the files that brokers write.

use std::ffi::OsStr;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use serde_json::Value;
use strandline_harness::broker::Broker;
use strandline_harness::command::Cmd;

/// Runs our program with the words of a line as its arguments.
pub(crate) fn strandline(words: &str) -> Result<Cmd> {
    with_arguments(&words.split(' ').collect::<Vec<_>>())
}

/// The same for arguments that may contain spaces.
pub(crate) fn with_arguments(arguments: &[impl AsRef<OsStr>]) -> Result<Cmd> {
    Ok(Broker::command_line()?.args(arguments).with_minio())
}

/// The same for the broker with these addresses.
pub(crate) fn for_broker(words: &str, bootstrap: &str, admin: &str) -> Result<Cmd> {
    let command = strandline(words)?.env("BOOTSTRAP_SERVERS", bootstrap);
    let needs_admin = ["link", "schema", "table", "tier", "topic clone", "topic undelete"]
        .iter()
        .any(|first| words.starts_with(first))
        || ["--erase", "--decode", "--schema "].iter().any(|option| words.contains(option));
    Ok(if needs_admin { command.args(["--admin", admin]) } else { command })
}

/// The files below `dir`, sorted. A broker may delete folders meanwhile, so a missing one is empty.
pub(crate) fn files(dir: &Path) -> Result<Vec<PathBuf>> {
    let entries = match std::fs::read_dir(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut found = Vec::new();
    for entry in entries {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(files(&path)?);
        } else if path.is_file() {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}

/// Removes objects from the store of a running broker, whose collector may be faster.
pub(crate) fn remove_objects(paths: impl IntoIterator<Item = PathBuf>) -> Result<()> {
    paths.into_iter().try_for_each(|path| match std::fs::remove_file(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.with_context(|| format!("cannot remove {}", path.display())),
    })
}

/// The entries of an audit log, without a last line that is still being written.
pub(crate) fn audit_entries(path: &Path) -> Result<Vec<Value>> {
    let text = std::fs::read_to_string(path)?;
    let lines = text.split_inclusive('\n').filter(|line| line.ends_with('\n'));
    Ok(lines.map(serde_json::from_str).collect::<Result<_, _>>()?)
}
