//! Goal: whatever happens to the log's files, a start either refuses with a clear message or has
//! every entry and vote that was acknowledged (I4, I23).
//! Method: one small log with several chunks, closed as a killed process leaves it; then every
//! byte flipped, every file cut at every length, files removed.

use std::fs;
use std::path::{Path, PathBuf};

use bytes::Bytes;

use super::probe::{LogProbe, LogProbeState};
use super::wal::{acknowledged_end, check};

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().build().unwrap()
}

fn body(index: u64) -> Bytes {
    Bytes::from(format!("entry {index} {}", "x".repeat(index as usize % 37)))
}

/// Writes a log and copies its files while it is open: what a SIGKILL would leave.
fn killed_log(dir: &Path, entries: u64) -> (PathBuf, LogProbeState) {
    let (live, killed) = (dir.join("live"), dir.join("killed"));
    fs::create_dir_all(&killed).unwrap();
    let state = runtime().block_on(async {
        let (mut log, state) = LogProbe::open(&live).await.unwrap();
        assert_eq!(state.entries.len(), 0);
        log.vote(1).await.unwrap();
        for index in 0..entries {
            log.append(1, index, body(index)).await.unwrap();
            if index == entries / 2 {
                log.vote(2).await.unwrap();
            }
        }
        for entry in fs::read_dir(&live).unwrap() {
            let entry = entry.unwrap();
            fs::copy(entry.path(), killed.join(entry.file_name())).unwrap();
        }
        LogProbeState {
            term: 2,
            first: 0,
            entries: (0..entries).map(body).collect(),
            torn_bytes: 0,
        }
    });
    (killed, state)
}

fn copy(from: &Path, to: &Path) {
    let _ = fs::remove_dir_all(to);
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        fs::copy(entry.path(), to.join(entry.file_name())).unwrap();
    }
}

/// Opens a damaged copy. Gives the message of a refusal.
fn open(dir: &Path, expected: &LogProbeState, what: &str) -> Option<String> {
    match runtime().block_on(LogProbe::open(dir)) {
        Ok((_, state)) => {
            let state = LogProbeState { torn_bytes: 0, ..state };
            assert_eq!(&state, expected, "{what}: silently lost or changed");
            None
        }
        Err(error) => {
            let message = error.to_string();
            assert!(!message.contains('\n'), "{what}: more than one line: {message}");
            Some(message)
        }
    }
}

#[test]
fn a_killed_log_opens_completely() {
    let dir = tempfile::tempdir().unwrap();
    let (killed, state) = killed_log(dir.path(), 20);
    assert_eq!(open(&killed, &state, "killed"), None);
    assert_eq!(open(&killed, &state, "opened twice"), None);
}

#[test]
fn flipped_bytes_are_refused_or_harmless() {
    let dir = tempfile::tempdir().unwrap();
    let (killed, state) = killed_log(dir.path(), 20);
    let damaged = dir.path().join("damaged");
    let mut refused = 0;
    for name in fs::read_dir(&killed).unwrap().map(|entry| entry.unwrap().file_name()) {
        let bytes = fs::read(killed.join(&name)).unwrap();
        for at in 0..bytes.len() {
            for mask in [1 << (at % 8), 0xff] {
                copy(&killed, &damaged);
                let mut bytes = bytes.clone();
                bytes[at] ^= mask;
                fs::write(damaged.join(&name), &bytes).unwrap();
                let what = format!("{} byte {at} ^ {mask:#x}", name.display());
                refused += u32::from(open(&damaged, &state, &what).is_some());
            }
        }
    }
    assert!(refused > 1000, "only {refused} refusals: was anything damaged?");
}

#[test]
fn cut_files_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    let (killed, state) = killed_log(dir.path(), 20);
    let damaged = dir.path().join("damaged");
    let chunks = check::chunk_files(&killed).unwrap();
    for (_, path) in chunks {
        let bytes = fs::read(&path).unwrap();
        for length in 0..bytes.len() {
            copy(&killed, &damaged);
            fs::write(damaged.join(path.file_name().unwrap()), &bytes[..length]).unwrap();
            let what = format!("cut to {length}");
            let message = open(&damaged, &state, &what).expect("acknowledged bytes are missing");
            assert!(message.contains("acknowledged"), "{what}: {message}");
        }
    }
    copy(&killed, &damaged);
    fs::remove_file(damaged.join(acknowledged_end::FILE_NAME)).unwrap();
    let message = open(&damaged, &state, "no acknowledged end").unwrap();
    assert!(message.contains("missing"), "{message}");
}

#[test]
fn a_missing_chunk_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let (live, damaged) = (dir.path().join("live"), dir.path().join("damaged"));
    let bodies: Vec<_> = (0..12).map(|n: u8| Bytes::from(vec![n; 100 << 10])).collect();
    runtime().block_on(async {
        let (mut log, _) = LogProbe::open(&live).await.unwrap();
        log.vote(1).await.unwrap();
        for (index, body) in (0..).zip(&bodies) {
            log.append(1, index, body.clone()).await.unwrap();
        }
    });
    let state = LogProbeState { term: 1, first: 0, entries: bodies, torn_bytes: 0 };
    assert_eq!(open(&live, &state, "whole"), None);
    let chunks = check::chunk_files(&live).unwrap();
    assert!(chunks.len() > 3, "{} chunks", chunks.len());
    for (_, path) in chunks {
        copy(&live, &damaged);
        fs::remove_file(damaged.join(path.file_name().unwrap())).unwrap();
        assert!(open(&damaged, &state, "a chunk is missing").is_some());
    }
}

#[test]
fn a_torn_end_that_was_never_acknowledged_is_cut_off() {
    let dir = tempfile::tempdir().unwrap();
    let (killed, state) = killed_log(dir.path(), 5);
    let damaged = dir.path().join("damaged");
    let (_, last) = check::chunk_files(&killed).unwrap().pop().unwrap();
    let whole = fs::read(&last).unwrap();
    // The flush of one more entry in every torn form, zeros and garbage.
    let next = dir.path().join("next");
    copy(&killed, &next);
    runtime().block_on(async {
        let (mut log, _) = LogProbe::open(&next).await.unwrap();
        log.append(2, 5, body(5)).await.unwrap();
    });
    let (_, path) = check::chunk_files(&next).unwrap().pop().unwrap();
    let record = fs::read(path).unwrap()[whole.len()..].to_vec();
    let mut ends: Vec<Vec<u8>> = (1..record.len()).map(|n| record[..n].to_vec()).collect();
    ends.push(vec![0; 700]);
    ends.push(vec![0xa5; 33]);
    for end in ends {
        copy(&killed, &damaged);
        let mut bytes = whole.clone();
        bytes.extend(&end);
        fs::write(damaged.join(last.file_name().unwrap()), bytes).unwrap();
        let what = format!("torn after {} bytes", end.len());
        assert_eq!(open(&damaged, &state, &what), None, "{what}");
        assert_eq!(open(&damaged, &state, &what), None, "{what}, again");
    }
}

/// A log of three flushes with many entries each, after a power cut that has left the acknowledged
/// end before all of them.
struct CatchUp {
    dir: tempfile::TempDir,
    chunk: PathBuf,
    bytes: Vec<u8>,
    /// Where the first flush begins, and where each one ends.
    bounds: Vec<usize>,
}

impl CatchUp {
    const ENTRIES_PER_FLUSH: u64 = 40;

    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let live = dir.path().join("live");
        let (chunk, bounds) = runtime().block_on(async {
            let (mut log, _) = LogProbe::open(&live).await.unwrap();
            log.vote(1).await.unwrap();
            copy(&live, &dir.path().join("before"));
            let (_, chunk) = check::chunk_files(&live).unwrap().pop().unwrap();
            let length = || fs::read(&chunk).unwrap().len();
            let mut bounds = vec![length()];
            for first in (0..3).map(|flush| flush * Self::ENTRIES_PER_FLUSH) {
                let bodies = (first..first + Self::ENTRIES_PER_FLUSH).map(body).collect();
                log.append_together(1, first, bodies).await.unwrap();
                bounds.push(length());
            }
            (chunk, bounds)
        });
        Self { dir, bytes: fs::read(&chunk).unwrap(), chunk, bounds }
    }

    /// The entries that a start finds after `damage`, or `None` if it is refused.
    fn open(&self, damage: impl FnOnce(&mut [u8])) -> Option<Vec<Bytes>> {
        let damaged = self.dir.path().join("damaged");
        copy(&self.dir.path().join("before"), &damaged);
        let mut bytes = self.bytes.clone();
        damage(&mut bytes);
        fs::write(damaged.join(self.chunk.file_name().unwrap()), bytes).unwrap();
        runtime().block_on(LogProbe::open(&damaged)).ok().map(|(_, state)| state.entries)
    }
}

#[test]
fn any_sectors_of_an_interrupted_catch_up_may_be_missing() {
    let log = CatchUp::new();
    let (start, end) = (log.bounds[2], log.bounds[3]);
    let sectors: Vec<_> = (start / 512..end.div_ceil(512))
        .map(|sector| start.max(sector * 512)..end.min((sector + 1) * 512))
        .collect();
    assert!(sectors.len() > 4);
    for missing in 1..1_u32 << sectors.len() {
        let entries = log.open(|bytes| {
            for (_, sector) in sectors.iter().enumerate().filter(|(n, _)| missing >> n & 1 == 1) {
                bytes[sector.clone()].fill(0);
            }
        });
        let entries = entries.unwrap_or_else(|| panic!("refused without sectors {missing:#b}"));
        assert!(entries.len() as u64 >= 2 * CatchUp::ENTRIES_PER_FLUSH);
        assert!((0..).zip(entries).all(|(index, entry)| entry == body(index)));
    }
}

#[test]
fn damage_is_recognized_although_the_acknowledged_end_is_old() {
    let log = CatchUp::new();
    for sector in (log.bounds[0].next_multiple_of(512)..log.bounds[2] - 512).step_by(512) {
        let entries = log.open(|bytes| bytes[sector..sector + 512].fill(0));
        assert_eq!(entries, None, "zeros at {sector}, in a flush that a later one follows");
    }
    // Only the very last record is too much like a torn one.
    for at in (log.bounds[0]..log.bounds[3] - 100).step_by(7) {
        assert_eq!(log.open(|bytes| bytes[at] ^= 0x40), None, "a flipped bit at {at}");
    }
}
