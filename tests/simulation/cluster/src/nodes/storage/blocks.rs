//! Damages the sealed files of journals, one block at a time, and follows its repair.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

use strandline_log::disk::sim::SimDisk;
use strandline_log::disk::{BLOCK, WriteAccess};
use strandline_log::format::file_header::{FILE_HEADER_LEN, FileHeader, FileUse};
use strandline_log::format::group::{GROUP_HEADER_LEN, GroupHeader};
use strandline_log::{Checked, Disk as _, Journal, PartitionLog};
use strandline_transport::NodeId;

use crate::cluster::{Loss, node_id};
use crate::nodes::Cluster;
use crate::nodes::environment::JOURNAL_DIR;
use crate::nodes::whole_nodes::is_whole;
use crate::simulator::process::now;
use crate::simulator::random::{self, one_in, pick};
use crate::simulator::trace;

/// One in so many checks tries to damage a block.
const RARITY: u32 = 30;

/// How often a damaged journal is read.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

const TRAILER_BYTES: usize = 64;

#[derive(Default)]
pub(super) struct Blocks {
    pub(super) unrepaired: Option<Damage>,
    /// The files that were damaged. A scan of one needs its footer or all of its groups.
    files: BTreeSet<(NodeId, u64)>,
    next_check: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Harm {
    FlippedBit,
    Zeroed,
    Unreadable,
    Footer,
}

#[derive(Debug)]
pub(super) struct Damage {
    node: NodeId,
    path: PathBuf,
    /// The number of the file, which changes when the slot is used again.
    number: u64,
    bytes: Range<usize>,
    file_len: usize,
    harm: Harm,
    /// The first of these bytes after the damage.
    first: u8,
}

impl Blocks {
    pub(super) fn is_repaired(&self) -> bool {
        self.unrepaired.is_none()
    }

    /// No second copy is lost meanwhile, and no copy of a disk brings damage back unnoticed.
    pub(super) fn survives_loss(&self, node: NodeId, loss: Loss) -> bool {
        self.is_repaired() && (loss == Loss::Empty || self.files.iter().all(|it| it.0 != node))
    }

    pub(super) fn check(&mut self, cluster: &Cluster) {
        let Some(damage) = &self.unrepaired else { return };
        let Some(machine) = cluster.machines.get(&damage.node) else {
            self.unrepaired = None;
            return;
        };
        let disk = &machine.disk.journal;
        let is_in_use = file_number(disk, &damage.path) == Some(damage.number);
        if !is_in_use {
            // A disk replaces a bad sector when it is written.
            let _ = disk.refuse_reads(&damage.path, 0..0);
        }
        let journal = machine.handle.journal.get().filter(|_| machine.metadata().is_some());
        let Some(journal) = journal.filter(|_| now() >= self.next_check) else { return };
        self.next_check = now() + CHECK_INTERVAL;
        // A start writes the footer of a shortened file at the original end.
        let is_rewritten = || {
            read(disk, &damage.path, damage.bytes.start) != Some([damage.first])
                || read::<1>(disk, &damage.path, damage.file_len).is_some()
        };
        let has_records = is_in_use && journal.sealed_files().contains(&damage.number);
        if (damage.harm != Harm::Footer || !has_records || is_rewritten()) && is_intact(journal) {
            tracing::info!("the journal of node {} is whole again", damage.node);
            trace::count("blocks replaced", 1);
            let _ = disk.refuse_reads(&damage.path, 0..0);
            self.unrepaired = None;
        }
    }

    pub(super) fn damage(&mut self, cluster: &Cluster) {
        if self.is_repaired() && one_in(RARITY) {
            self.unrepaired = cluster.any_node().and_then(|node| self.damage_on(cluster, node));
        }
    }

    fn damage_on(&mut self, cluster: &Cluster, node: NodeId) -> Option<Damage> {
        let machine = &cluster.machines[&node];
        let (disk, journal) = (&machine.disk.journal, machine.handle.journal.get()?);
        let has_all_disks = cluster.machines.values().all(|machine| machine.loss.is_none());
        if !has_all_disks || !journal.logs().iter().all(|log| has_copies(cluster, log)) {
            return None;
        }
        // The newest files have the most records that are still needed.
        let mut sealed = journal.sealed_files();
        sealed.retain(|number| !self.files.contains(&(node, *number)));
        sealed.sort_unstable();
        let number = *sealed.iter().rev().nth(pick(&[0, 0, 0, 1, 2]))?;
        let names = disk.list(Path::new(JOURNAL_DIR)).ok()?;
        let mut paths = names.iter().map(|name| Path::new(JOURNAL_DIR).join(name));
        let path = paths.find(|path| file_number(disk, path) == Some(number))?;
        let file = disk.contents(&path).ok()?;
        let harm = pick(&[
            Harm::FlippedBit,
            Harm::FlippedBit,
            Harm::Zeroed,
            Harm::Unreadable,
            Harm::Footer,
        ]);
        let bytes = choose_bytes(&file, number, harm)?;
        let damaged = match harm {
            Harm::FlippedBit | Harm::Footer => vec![file[bytes.start] ^ (1 << random::range(0..8))],
            Harm::Zeroed | Harm::Unreadable => vec![0; bytes.len()],
        };
        if harm == Harm::Unreadable {
            disk.refuse_reads(&path, bytes.clone()).unwrap();
        } else {
            let handle = disk.open_write(&path, WriteAccess::DirectDurable).unwrap();
            handle.write_at(&damaged, bytes.start as u64).unwrap();
        }
        self.files.insert((node, number));
        cluster.product.clients.ledger.lock().has_damaged_blocks = true;
        let (file_len, first) = (file.len(), damaged[0]);
        let damage = Damage { node, path, number, bytes, file_len, harm, first };
        tracing::info!("{damage:?}");
        trace::count(&format!("blocks damaged: {harm:?}"), 1);
        trace::count("blocks damaged with live records", (!is_intact(journal)).into());
        Some(damage)
    }
}

/// Whether all replicas are in sync, and have everything that `log` has.
fn has_copies(cluster: &Cluster, log: &PartitionLog) -> bool {
    let (tp, Some(newest)) = (log.topic_partition(), cluster.newest()) else { return false };
    let has_all = |id: &i32| {
        cluster.local_log(node_id(*id), tp).is_some_and(|other| {
            other.durable_end_offset() >= log.log_end_offset()
                && other.latest_leader_epoch() == log.latest_leader_epoch()
        })
    };
    let topology = newest.topology();
    topology
        .partition(&tp.topic_id, tp.partition)
        .is_some_and(|it| is_whole(it) && it.replicas.iter().all(has_all))
}

fn choose_bytes(file: &[u8], number: u64, harm: Harm) -> Option<Range<usize>> {
    let byte = |range: Range<usize>| Some(random::range(range)).map(|at| at..at + 1);
    if harm == Harm::Footer {
        let trailer = file[file.len() - TRAILER_BYTES..].strip_prefix(b"STRLFOOT")?;
        let position = u64::from_be_bytes(*trailer[32..].first_chunk()?) as usize;
        let length = u32::from_be_bytes(*trailer[40..].first_chunk()?) as usize;
        return byte(position..position + length);
    }
    let group = |at: usize| {
        let header = GroupHeader::decode(&file[at..]).filter(|it| it.file_number == number)?;
        Some((at, at + GROUP_HEADER_LEN + header.body_len as usize))
    };
    let groups: Vec<_> = (BLOCK..file.len()).step_by(BLOCK).filter_map(group).collect();
    let (start, end) = (!groups.is_empty()).then(|| pick(&groups))?;
    if harm == Harm::FlippedBit { byte(start..end) } else { Some(start..start + BLOCK) }
}

fn read<const N: usize>(disk: &SimDisk, path: &Path, position: usize) -> Option<[u8; N]> {
    let mut bytes = [0; N];
    (disk.open_read(path).ok()?.read_at(&mut bytes, position as u64).ok()? == N).then_some(bytes)
}

/// `None` if the slot is unused.
fn file_number(disk: &SimDisk, path: &Path) -> Option<u64> {
    let header = FileHeader::decode(&read::<FILE_HEADER_LEN>(disk, path, 0)?).ok()?;
    (header.file_use != FileUse::Unused).then_some(header.number)
}

/// Whether all records of the sealed files can be read. The broker is not told of damage.
fn is_intact(journal: &Journal) -> bool {
    journal.logs().iter().all(|log| {
        let mut next = log.local_log_start_offset();
        while next < log.durable_end_offset() {
            let Checked::Intact(end) = log.check(next) else { return false };
            next = end.max(next + 1);
        }
        true
    })
}
