//! Faults that begin and end.

use std::fmt::{Display, Formatter};
use std::mem::discriminant;

use anyhow::Result;
use rand::RngExt;
use rand::rngs::SmallRng;
use strandline_harness::cluster::NODES;
use strandline_harness::network::Lanes;

use super::stage::Stage;

/// Something that goes wrong for a while.
#[derive(Debug, Clone, Copy)]
pub(super) enum Fault {
    /// The process ends with SIGKILL and is started again.
    Killed(i32),
    /// The same, and its kernel cannot tell the others.
    KilledUnnoticed(i32),
    /// The others hear what they would at the end of the process, which goes on: its connections are closed, a firewall
    /// rejects datagrams to it, or both.
    FalseAlarm { broker: i32, closes: bool, rejects: bool },
    /// The process is told to stop, and is started again.
    Stopped(i32),
    /// Several brokers lose power at the same moment, and with it what their disks had not written.
    PowerCut { first: i32, count: usize },
    /// The process stops in the middle of its work.
    Frozen(i32),
    /// Nothing arrives from one broker at the other, or in neither direction.
    Cut { from: i32, to: i32, both: bool, lanes: Lanes },
    /// The disk has no space for records.
    FullDisk(i32),
    /// The object store refuses connections.
    StoreGone,
    /// The object store takes requests and does not answer.
    StoreSilent,
}

impl Fault {
    pub(super) fn random(random: &mut SmallRng) -> Self {
        let from = random.random_range(0..NODES.len());
        let to = (from + random.random_range(1..NODES.len())) % NODES.len();
        let (from, to) = (NODES[from], NODES[to]);
        match random.random_range(0..16) {
            0..3 => Self::Killed(from),
            3 => Self::Stopped(from),
            4..6 => Self::Frozen(from),
            6..9 => {
                // Only the bulk lane: a leader without followers that keeps its heartbeats.
                let lanes = if random.random_bool(0.4) { Lanes::Bulk } else { Lanes::All };
                Self::Cut { from, to, both: random.random_bool(0.5), lanes }
            }
            9 => Self::FullDisk(from),
            10 => Self::StoreGone,
            11 => Self::StoreSilent,
            12 => Self::KilledUnnoticed(from),
            kind => Self::FalseAlarm { broker: from, closes: kind != 13, rejects: kind != 14 },
        }
    }

    /// `count` brokers lose power.
    pub(super) fn power_cut(random: &mut SmallRng, count: usize) -> Self {
        Self::PowerCut { first: NODES[random.random_range(0..NODES.len())], count }
    }

    /// Whether both can happen at the same time.
    pub(super) fn goes_with(self, other: Self) -> bool {
        let process = |fault| match fault {
            Self::Killed(broker)
            | Self::KilledUnnoticed(broker)
            | Self::FalseAlarm { broker, .. }
            | Self::Stopped(broker)
            | Self::Frozen(broker) => Some(broker),
            _ => None,
        };
        let is_store = |fault| matches!(fault, Self::StoreGone | Self::StoreSilent);
        let one_process = process(self).is_some() && process(self) == process(other);
        discriminant(&self) != discriminant(&other)
            && !one_process
            && !(is_store(self) && is_store(other))
    }

    pub(super) fn begin(self, stage: &mut Stage) -> Result<()> {
        match self {
            Self::Killed(broker) => stage.cluster.kill(broker),
            Self::KilledUnnoticed(broker) => {
                stage.network.block_process_watch(broker)?;
                stage.cluster.kill(broker)
            }
            Self::FalseAlarm { broker, closes, rejects } => {
                if rejects {
                    stage.network.reject(broker)?;
                }
                if closes {
                    stage.network.close_process_watch(&stage.cluster, broker)?;
                }
                Ok(())
            }
            Self::PowerCut { first, count } => stage.cut_power(&victims(first, count)),
            Self::Stopped(broker) => stage.cluster.stop_one(broker),
            Self::Frozen(broker) => stage.cluster.freeze(broker, true),
            Self::Cut { from, to, both, lanes } => {
                stage.network.cut(from, to, lanes)?;
                if both { stage.network.cut(to, from, lanes) } else { Ok(()) }
            }
            Self::FullDisk(broker) => stage.fill(broker),
            Self::StoreGone => stage.store.kill(),
            Self::StoreSilent => stage.store.pause(),
        }
    }

    /// Ends it, once the network is healed.
    pub(super) fn end(self, stage: &mut Stage) -> Result<()> {
        match self {
            Self::Killed(broker) | Self::KilledUnnoticed(broker) | Self::Stopped(broker) => {
                stage.cluster.start_again(broker)
            }
            Self::PowerCut { first, count } => stage.cluster.start_together(&victims(first, count)),
            Self::Frozen(broker) => stage.cluster.freeze(broker, false),
            Self::Cut { .. } | Self::FalseAlarm { .. } => Ok(()),
            Self::FullDisk(broker) => stage.empty(broker),
            Self::StoreGone => stage.store.start_again(),
            Self::StoreSilent => stage.store.resume(),
        }
    }
}

/// So many brokers from the first on, in a circle.
fn victims(first: i32, count: usize) -> Vec<i32> {
    NODES.into_iter().cycle().skip_while(|node| *node != first).take(count).collect()
}

impl Display for Fault {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Killed(broker) => write!(f, "broker {broker} is killed"),
            Self::KilledUnnoticed(broker) => write!(f, "broker {broker} is killed unnoticed"),
            Self::FalseAlarm { broker, closes, rejects } => {
                let signs = [(closes, "closed connections"), (rejects, "rejected datagrams")];
                let signs: Vec<_> = signs.iter().filter(|(is, _)| **is).map(|s| s.1).collect();
                write!(f, "broker {broker} seems dead by {}", signs.join(" and "))
            }
            Self::PowerCut { first, count } => {
                write!(f, "brokers {:?} lose power", victims(*first, *count))
            }
            Self::Stopped(broker) => write!(f, "broker {broker} is stopped"),
            Self::Frozen(broker) => write!(f, "broker {broker} is frozen"),
            Self::Cut { from, to, both, lanes } => {
                let arrow = if *both { "and" } else { "to" };
                let lanes = if *lanes == Lanes::Bulk { " for replication" } else { "" };
                write!(f, "no packets from {from} {arrow} {to}{lanes}")
            }
            Self::FullDisk(broker) => write!(f, "the disk of broker {broker} is full"),
            Self::StoreGone => f.write_str("the store is gone"),
            Self::StoreSilent => f.write_str("the store does not answer"),
        }
    }
}
