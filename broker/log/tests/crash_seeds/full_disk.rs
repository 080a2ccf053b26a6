//! Goal: a full disk stops producers and nothing else, and deleting data makes room (I24).
//! Method: a small disk is filled until the journal refuses, data goes evenly or log by log, the
//! metadata take and give back their reserve, and starts change the file size, some of them
//! after a power failure. After each step:
//!
//! 1. a start succeeds;
//! 2. what is accepted becomes durable;
//! 3. when a share of the live data was deleted, at least 80% of its bytes can be written again;
//! 4. housekeeping ends.

use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use strandline_log::disk::sim::{SimDisk, SimRng};
use strandline_log::{
    AppendError, AppendOrigin, Disk, FatalHook, Journal, JournalOptions, PartitionLogOptions,
};
use strandline_protocol::clock::ManualClock;

use crate::support::{Spec, batch, sim_options, tp};

const KIB: u64 = 1 << 10;

/// Pieces of housekeeping after which it should have ended.
const PIECES_MAX: usize = 20_000;

/// Live batches of a log: (end offset, bytes).
type Live = VecDeque<(i64, u64)>;

struct World {
    rng: SimRng,
    disk: SimDisk,
    options: JournalOptions,
    journal: Arc<Journal>,
    logs: BTreeMap<i32, Live>,
    /// Files of the metadata, with their bytes.
    metadata: Vec<(PathBuf, u64)>,
    /// About the size of all batches: with it differs how much of a block is padding.
    payload: usize,
    has_mixed_sizes: bool,
    tag: u64,
    index: u64,
}

pub(crate) fn run(seed: u64) -> Result<(), String> {
    let mut rng = SimRng::new(seed);
    let disk = SimDisk::new(rng.next_u64(), (4 + rng.below(4)) << 20);
    if rng.one_in(2) {
        disk.refuse_direct();
    }
    let mut options = sim_options();
    options.file_size_bytes = file_size(&mut rng);
    options.file_size_min_bytes = 64 * KIB;
    options.first_file_size_bytes = 64 * KIB;
    options.group_bytes = 64 << 10;
    options.batch_bytes_max = 16 << 10;
    options.run_bytes_max = 16 << 10;
    options.prealloc_bytes = rng.below(4) * 64 * KIB;
    options.metadata_reserve_bytes = 512 * KIB;
    options.fatal = FatalHook::new(|_| {});
    let payload = [2_000, 8_000, 15_000][usize::try_from(rng.below(3)).unwrap()];
    let journal = open(&disk, &options)?;
    let mut world = World {
        rng,
        disk,
        options,
        journal,
        logs: BTreeMap::new(),
        metadata: Vec::new(),
        payload,
        has_mixed_sizes: false,
        tag: 0,
        index: 0,
    };
    world.settle()?;
    let _ = world.fill()?;
    for step in 0..3 + world.rng.below(4) {
        let (name, done) = match world.rng.below(8) {
            0..3 => ("start", world.start()),
            3 => ("metadata", world.commit()),
            4 => ("fill", world.fill().map(drop)),
            _ => ("delete", world.delete_and_fill()),
        };
        done.map_err(|error| format!("step {step}, {name}: {error}, {:?}", world.journal.stats()))?;
    }
    Ok(())
}

fn file_size(rng: &mut SimRng) -> u64 {
    (64 * KIB) << rng.below(3)
}

fn open(disk: &SimDisk, options: &JournalOptions) -> Result<Arc<Journal>, String> {
    let clock = Arc::new(ManualClock::new(1_700_000_000_000));
    let opened = Journal::open(Arc::new(disk.clone()), clock, options.clone());
    let (journal, report) = opened.map_err(|error| format!("cannot start: {error:?}"))?;
    if report.is_damaged() {
        return Err(format!("damage without a flaw: {report:?}"));
    }
    Ok(journal)
}

impl World {
    /// Lets housekeeping do what there is to do.
    fn settle(&self) -> Result<(), String> {
        for _ in 0..PIECES_MAX {
            if !self.journal.step() && !self.journal.maintain() {
                return Ok(());
            }
        }
        Err("housekeeping never ends".to_owned())
    }

    /// Kills the process or cuts the power, and starts again, perhaps with files of another size.
    fn start(&mut self) -> Result<(), String> {
        if self.rng.one_in(2) {
            let before = self.options.file_size_bytes;
            self.options.file_size_bytes = file_size(&mut self.rng);
            self.has_mixed_sizes |= before != self.options.file_size_bytes;
        }
        for _ in 0..self.rng.below(4) {
            // Starts that do not live long.
            self.disk.crash();
            self.disk.crash_at(self.disk.steps() + self.rng.below(60));
            if let Ok(journal) = open(&self.disk, &self.options) {
                while !self.disk.is_down() && (journal.maintain() || journal.step()) {}
            }
        }
        match self.rng.below(3) {
            0 => self.journal.close().unwrap_or_default(),
            1 => self.disk.end_process(),
            _ => {}
        }
        self.disk.crash();
        self.journal = open(&self.disk, &self.options)?;
        self.check_durable()?;
        self.settle()
    }

    /// The metadata grow within their reserve, or take a snapshot and shrink.
    fn commit(&mut self) -> Result<(), String> {
        let used: u64 = self.metadata.iter().map(|(_, bytes)| bytes).sum();
        let reserve = self.options.metadata_reserve_bytes;
        if used >= reserve || self.rng.one_in(3) {
            for (path, _) in self.metadata.drain(..) {
                self.disk.remove(&path).map_err(|e| e.to_string())?;
            }
        } else {
            let bytes = (1 + self.rng.below(reserve)).min(reserve - used);
            let path = Path::new("/metadata").join(format!("{}", self.disk.steps()));
            let made = self.disk.create(&path, bytes);
            made.map_err(|e| format!("no space for {bytes} bytes of metadata: {e}"))?;
            self.disk.sync_dir(Path::new("/")).map_err(|e| e.to_string())?;
            self.metadata.push((path, bytes));
        }
        self.settle()
    }

    /// Appends to all logs in turn until the disk is full. Answers the bytes that went in.
    fn fill(&mut self) -> Result<u64, String> {
        let logs = 2 + i32::try_from(self.rng.below(5)).unwrap();
        let mut written = 0;
        let mut refusals = 0;
        while refusals < 2 {
            for partition in 0..logs {
                match self.append(partition)? {
                    Some(bytes) => (written, refusals) = (written + bytes, 0),
                    None => {
                        // What housekeeping can still free counts.
                        self.settle()?;
                        refusals += 1;
                        break;
                    }
                }
                if self.rng.one_in(4) {
                    let _ = self.journal.step();
                }
                if self.rng.one_in(8) {
                    let _ = self.journal.maintain();
                }
            }
        }
        self.settle()?;
        self.check_durable()?;
        Ok(written)
    }

    fn append(&mut self, partition: i32) -> Result<Option<u64>, String> {
        let payload = self.payload;
        let log = self.journal.create_log(tp(partition), PartitionLogOptions::default());
        let log = log.map_err(|e| e.to_string())?;
        self.tag += 1;
        let bytes = batch(Spec {
            payload: payload / 2 + usize::try_from(self.rng.below(payload as u64)).unwrap() / 2,
            tag: self.tag,
            ..Spec::default()
        });
        let len = bytes.len() as u64;
        match log.append(bytes, 1, AppendOrigin::Client, None) {
            Ok(appended) => {
                let live = self.logs.entry(partition).or_default();
                live.push_back((appended.end_offset, len));
                Ok(Some(len))
            }
            Err(AppendError::DiskFull) => Ok(None),
            Err(error) => Err(format!("append refused: {error}")),
        }
    }

    /// Everything that was accepted is on disk once there is nothing left to do.
    fn check_durable(&self) -> Result<(), String> {
        for (partition, live) in &self.logs {
            let end = live.back().map_or(0, |(end, _)| *end);
            let durable = self.journal.log(&tp(*partition));
            let durable = durable.map_or(0, |log| log.durable_end_offset());
            if durable < end {
                return Err(format!("log {partition} hangs at {durable} of {end}"));
            }
        }
        Ok(())
    }

    /// Deletes a share of what is live; most of its bytes can be written again.
    fn delete_and_fill(&mut self) -> Result<(), String> {
        // Full, as far as this file size goes.
        let _ = self.fill()?;
        let before: u64 = self.logs.values().flatten().map(|(_, bytes)| bytes).sum();
        let evenly = self.rng.one_in(2);
        let share = 1 + self.rng.below(8);
        let whole = 1 + usize::try_from(self.rng.below(self.logs.len() as u64)).unwrap();
        let logs: Vec<i32> = self.logs.keys().copied().collect();
        for partition in logs.into_iter().take(if evenly { usize::MAX } else { whole }) {
            self.index += 1;
            let deleted = if evenly {
                self.move_start(partition, share)
            } else {
                let _ = self.logs.remove(&partition);
                self.journal.delete_log(tp(partition), self.index)
            };
            deleted.map_err(|error| format!("deletion refused: {error:?}"))?;
        }
        self.settle()?;
        let after: u64 = self.logs.values().flatten().map(|(_, bytes)| bytes).sum();
        let deleted = before - after;
        let written = self.fill()?;
        // What is less than a few files says nothing.
        // Less than a block of a file is not worth a copy, and headers and footers take more of small
        // files than of large ones: of files of 64 KiB that is much.
        let file = self.options.file_size_bytes;
        let blocks = 4 * KIB * before / file;
        let slack = 2 * file + if self.has_mixed_sizes { before / 8 } else { blocks };
        if deleted > 8 * file && written * 10 < deleted.saturating_sub(slack) * 8 {
            return Err(format!("{deleted} of {before} bytes deleted, {written} written again"));
        }
        Ok(())
    }

    fn move_start(&mut self, partition: i32, share: u64) -> Result<(), strandline_log::LogError> {
        let live = self.logs.get_mut(&partition).unwrap();
        let dropped = live.len() * usize::try_from(share).unwrap() / 10;
        let Some((end, _)) = live.drain(..dropped).next_back() else {
            return Ok(());
        };
        let log = self.journal.log(&tp(partition)).unwrap();
        log.set_log_start_offset(end, self.index)
    }
}
