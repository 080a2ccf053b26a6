//! `strandline journal`: inspects the journal of a stopped broker, or a copy of it.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_log::inspect::{Inspector, describe};
use strandline_log::{Disk, OsDisk};

use super::arguments::{DataFormat, Journal, JournalCommand};
use super::output::{self, changed, line, note, table};

/// The directory of the journal in a data directory.
const JOURNAL: &str = "journal";

pub(super) fn run(arguments: &Journal) -> Result<ExitCode> {
    let format = arguments.output.output;
    match &arguments.command {
        JournalCommand::Ls { data } => ls(format, data).map(|()| ExitCode::SUCCESS),
        JournalCommand::Dump { data, file } => {
            dump(format, data, *file).map(|()| ExitCode::SUCCESS)
        }
        JournalCommand::Verify { data } => verify(format, data),
    }
}

/// Opens the journal of a data directory, or the journal directory itself.
fn open(data: &Path) -> Result<Inspector> {
    let inner = data.join(JOURNAL);
    let dir: PathBuf = if inner.is_dir() { inner } else { data.to_owned() };
    ensure!(dir.is_dir(), "{} is not a directory; use the data directory", dir.display());
    let disk: Arc<dyn Disk> = Arc::new(OsDisk);
    let inspector =
        Inspector::open(&disk, &dir).with_context(|| format!("cannot read {}", dir.display()))?;
    ensure!(
        !inspector.files().is_empty(),
        "{} has no journal; use the data directory",
        dir.display()
    );
    Ok(inspector)
}

fn ls(format: DataFormat, data: &Path) -> Result<()> {
    let inspector = open(data)?;
    let rows: Vec<Vec<Value>> = inspector
        .files()
        .into_iter()
        .map(|file| {
            vec![
                json!(file.number),
                json!(file.name),
                json!(format!("{:?}", file.state).to_lowercase()),
                json!(file.stream.map(|of| format!("{of:?}").to_lowercase())),
                json!(file.size_bytes),
                json!(file.used_bytes),
                json!(file.live_bytes),
                json!(file.live_logs),
            ]
        })
        .collect();
    table(format, &["FILE", "NAME", "STATE", "STREAM", "SIZE", "USED", "LIVE", "LOGS"], &rows)?;
    Ok(changed(format, describe(inspector.recovery()).trim_end())?)
}

fn dump(format: DataFormat, data: &Path, file: u64) -> Result<()> {
    let inspector = open(data)?;
    let (mut entries, mut result) = (Vec::new(), Ok(()));
    if format == DataFormat::Text {
        line("POSITION  SEQUENCE  KIND  LOG  EPOCH  OFFSETS  BYTES  BATCHES")?;
    }
    let found = inspector.entries(file, |entry| {
        if format == DataFormat::Json {
            entries.push(json!({
                "position": entry.position,
                "sequence": entry.sequence,
                "kind": format!("{:?}", entry.kind),
                "log": entry.topic_partition.to_string(),
                "epoch": entry.leader_epoch,
                "start": entry.base_offset,
                "end": entry.end_offset,
                "bytes": entry.payload_bytes,
                "batches": entry.batches,
            }));
        } else if result.is_ok() {
            result = line(format!(
                "{}  {}  {:?}  {}  {}  [{}, {})  {}  {}",
                entry.position,
                entry.sequence,
                entry.kind,
                entry.topic_partition,
                entry.leader_epoch,
                entry.base_offset,
                entry.end_offset,
                entry.payload_bytes,
                entry.batches,
            ));
        }
    });
    result?;
    ensure!(found, "there is no file {file}; see strandline journal ls {}", data.display());
    Ok(if format == DataFormat::Json { output::json(&entries.into()) } else { Ok(()) }?)
}

/// Checks everything, and prints offsets and size of each log.
fn verify(format: DataFormat, data: &Path) -> Result<ExitCode> {
    let inspector = open(data)?;
    let mut shown = 0;
    let report = inspector.verify(|done, all| {
        let percent = done * 100 / all.max(1);
        if percent >= shown + 10 {
            shown = percent;
            note(format!("{percent}% of {all} bytes"));
        }
    });
    for log in inspector.logs() {
        changed(
            format,
            format!(
                "{}  log [{}, {})  local from {}  {} bytes",
                log.topic_partition,
                log.log_start_offset,
                log.log_end_offset,
                log.local_log_start_offset,
                log.bytes,
            ),
        )?;
    }
    for corruption in report.corruption.iter().chain(&report.recovery.corruption) {
        changed(format, format!("corrupt: {corruption:?}"))?;
    }
    for damaged in &report.recovery.damaged {
        changed(format, format!("lost: {damaged:?}"))?;
    }
    let result = json!({
        "files": report.files,
        "groups": report.groups,
        "batches": report.batches,
        "bytes": report.bytes,
        "is_sound": report.is_sound(),
    });
    output::report(
        format,
        &result,
        format!(
            "{} files, {} groups, {} batches, {} bytes: {}",
            report.files,
            report.groups,
            report.batches,
            report.bytes,
            if report.is_sound() { "sound" } else { "DAMAGED" },
        ),
    )?;
    Ok(if report.is_sound() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_without_a_journal_is_not_sound() {
        let dir = tempfile::tempdir().unwrap();
        let error = verify(DataFormat::Text, dir.path()).unwrap_err().to_string();
        assert!(error.contains("has no journal"), "{error}");
    }
}
