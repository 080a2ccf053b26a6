//! Verifies the end of the log before raft-log opens it.
//!
//! raft-log treats an incomplete record at the end as a torn write and truncates it. That is
//! correct after a power cut, but wrong when a file was truncated or a length byte flipped:
//! acknowledged entries would be lost silently. It also assumes that data in the page cache is
//! durable. This check closes both gaps, so that I4 and I23 hold for the metadata log:
//!
//! 1. The last chunk is fsynced first: whatever a killed process left in the page cache is durable
//!    before anything is decided from it.
//! 2. Its records are decoded up to the first that does not verify. Where the log ends before the
//!    [`AcknowledgedEnd`](super::acknowledged_end::AcknowledgedEnd), or what follows the bad
//!    record cannot be the rest of an interrupted flush, the log is **damaged** and the start is
//!    refused.
//! 3. Otherwise the end was torn, its bytes were never acknowledged, and they are cut off.
//!
//! Earlier chunks are verified by raft-log itself, which refuses any record that does not decode.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use raft_log::chunked_wal::Config;
use raft_log::codeq::Decode;
use raft_log::{RaftLogAction, RaftLogRecord};

use super::acknowledged_end::AcknowledgedEnd;
use super::types::{WalLogId, WalPayload, WalTypes};

/// raft-log's record type of an entry.
const TYPE_APPEND: u8 = 1;

/// The highest record type. Padding has many of these in one flush, so they prove no later flush.
const TYPE_CHECKPOINT: u8 = 5;

/// The smallest unit that a disk writes as a whole.
const SECTOR_BYTES: usize = 512;

/// A record begins with its type as a u32, so with this many zeros.
const LEADING_ZEROS: usize = 3;

/// Result of the check.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CheckReport {
    /// Bytes of a torn end that were cut off.
    pub(crate) torn_bytes: u64,
    /// Where the log ends, in bytes since it began.
    pub(crate) end: u64,
    /// Chunk files found.
    pub(crate) chunks: usize,
}

/// Verifies and, where it is torn, trims the end of the log in `dir`.
///
/// # Errors
/// `InvalidData`, with a line that names file and position, when acknowledged bytes are missing.
pub(crate) fn check(dir: &Path, acknowledged_end: &AcknowledgedEnd) -> io::Result<CheckReport> {
    let mut chunks = chunk_files(dir)?;
    let mut report = CheckReport { chunks: chunks.len(), ..CheckReport::default() };
    let acknowledged = acknowledged_end.acknowledged();
    while let Some((start, path)) = chunks.pop() {
        let file = OpenOptions::new().read(true).write(true).open(&path)?;
        file.sync_all()?;
        let bytes = fs::read(&path)?;
        let valid = valid_prefix(&bytes);
        let end = start + valid as u64;
        if end < acknowledged {
            return Err(missing(&path, end, acknowledged));
        }
        if let Some(behind) = proof_of_damage(&bytes, valid) {
            return Err(damaged(&path, valid, behind));
        }
        report.torn_bytes += (bytes.len() - valid) as u64;
        report.end = end;
        if valid > 0 {
            if valid < bytes.len() {
                file.set_len(valid as u64)?;
                file.sync_all()?;
            }
            return Ok(report);
        }
        // A chunk without its first record was being created: the log ends in the one before.
        fs::remove_file(&path)?;
        File::open(dir)?.sync_all()?;
        report.chunks -= 1;
    }
    if acknowledged > report.end {
        let message = format!(
            "the metadata log in `{}` is missing, but {acknowledged} bytes of it were \
             acknowledged; if the directory was moved, move it back",
            dir.display()
        );
        return Err(io::Error::new(io::ErrorKind::InvalidData, message));
    }
    Ok(report)
}

fn missing(path: &Path, end: u64, acknowledged: u64) -> io::Error {
    let message = format!(
        "the metadata log ends at byte {end} in `{}`, but everything up to byte {acknowledged} \
         was acknowledged: the file was truncated or damaged; restore it from a copy",
        path.display()
    );
    io::Error::new(io::ErrorKind::InvalidData, message)
}

fn damaged(path: &Path, at: usize, behind: usize) -> io::Error {
    let message = format!(
        "the metadata log is damaged at byte {at} of `{}`: intact records follow at byte \
         {behind}, so this is not an incomplete last write; restore the file from a copy",
        path.display()
    );
    io::Error::new(io::ErrorKind::InvalidData, message)
}

/// Chunk files by the position at which they start.
pub(crate) fn chunk_files(dir: &Path) -> io::Result<Vec<(u64, PathBuf)>> {
    let mut chunks = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let name = entry.file_name();
        if let Ok(start) = Config::parse_chunk_file_name(&name.to_string_lossy()) {
            chunks.push((start, entry.path()));
        }
    }
    chunks.sort();
    Ok(chunks)
}

/// Up to `count` entries with which the log in `dir` began, or none if they are purged.
pub(crate) fn first_entries(dir: &Path, count: usize) -> io::Result<Vec<(WalLogId, WalPayload)>> {
    let Some((0, path)) = chunk_files(dir)?.into_iter().next() else {
        return Ok(Vec::new());
    };
    let mut file = io::BufReader::new(File::open(path)?);
    let records = std::iter::from_fn(|| RaftLogRecord::<WalTypes>::decode(&mut file).ok());
    let entries = records.filter_map(|record| match record {
        RaftLogRecord::Action(RaftLogAction::Append(id, payload)) => Some((id, payload)),
        _ => None,
    });
    Ok(entries.take(count).collect())
}

/// Length of the longest prefix that consists of whole records.
fn valid_prefix(bytes: &[u8]) -> usize {
    let mut rest = bytes;
    let mut valid = 0;
    while !rest.is_empty() && RaftLogRecord::<WalTypes>::decode(&mut rest).is_ok() {
        valid = bytes.len() - rest.len();
    }
    valid
}

/// Position of a whole record after the one at `bad` that an interrupted flush cannot explain.
///
/// The sectors of one flush reach the disk in any order, and those that have not read as zeros. So
/// entries may follow a missing sector. Every flush begins with a record that is not an entry (see
/// [`FileWal`](super::files::FileWal)), and only after the flush before it has completed, so such
/// a record proves that the bad one was durable.
fn proof_of_damage(bytes: &[u8], bad: usize) -> Option<usize> {
    let mut end = bad;
    while let Some((start, length)) = next_record(bytes, end) {
        let is_in_flush = matches!(bytes[start + LEADING_ZEROS], TYPE_APPEND | TYPE_CHECKPOINT);
        if !is_in_flush || (start > end && !has_unwritten_sector(bytes, end..start)) {
            return Some(start);
        }
        end = start + length;
    }
    None
}

/// Position and length of the first whole record at or after `from`.
fn next_record(bytes: &[u8], from: usize) -> Option<(usize, usize)> {
    (from..bytes.len()).find_map(|start| match bytes[start..] {
        // Zeros are no record: their CRC is wrong.
        [0, 0, 0, ..=TYPE_CHECKPOINT, ..] => Some((start, is_record(&bytes[start..])?)),
        _ => None,
    })
}

/// Whether the part of some sector that lies in `gap` has only zeros, up to the sector's end.
fn has_unwritten_sector(bytes: &[u8], gap: Range<usize>) -> bool {
    // The leading zeros of the records on both sides look the same whether they were written or not.
    let first_end = (gap.start + LEADING_ZEROS + 1).next_multiple_of(SECTOR_BYTES);
    (first_end..=gap.end + LEADING_ZEROS)
        .step_by(SECTOR_BYTES)
        .any(|end| bytes[gap.start.max(end - SECTOR_BYTES)..end].iter().all(|byte| *byte == 0))
}

/// Length of the record that `bytes` begins with.
fn is_record(bytes: &[u8]) -> Option<usize> {
    let mut rest = bytes;
    RaftLogRecord::<WalTypes>::decode(&mut rest).ok()?;
    Some(bytes.len() - rest.len())
}
