//! The faults that are in force, and what follows from them.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_transport::NodeId;

use super::process::now;
use super::random;

/// A link or a disk that is slower than this is not healthy.
const HEALTHY_DELAY_MAX: Duration = Duration::from_millis(50);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    /// The process is killed, and starts again when the fault ends.
    Kill(NodeId),
    /// The same, but nobody is told, and writes that are not durable may be lost.
    PowerCut(NodeId),
    /// The process is asked to stop.
    Stop(NodeId),
    /// A power cut, after which the node has an older copy of its disk.
    OlderDisk(NodeId),
    /// A power cut, after which the node has an empty disk.
    LostDisk(NodeId),
    /// The process does not run, as after SIGSTOP.
    Pause(NodeId),
    /// No packet of the first node arrives at the second.
    Cut(NodeId, NodeId),
    /// The packets between the two are dropped, but only those of replication and other bulk data.
    BlockedPort(NodeId, NodeId),
    /// The first node cannot connect to the second, but answers on the connections of that one.
    WrongAddress(NodeId, NodeId),
    /// A firewall rejects all packets from and to the node, as if their receivers had exited.
    Firewall(NodeId),
    /// Packets between the two take up to this much longer.
    Delay(NodeId, NodeId, Duration),
    /// Each stream of replication and other bulk data to the node carries so many bytes a second.
    NarrowLink(NodeId, usize),
    /// The same from the node.
    NarrowUplink(NodeId, usize),
    /// One write in six takes two seconds.
    StallingDisk(NodeId),
    /// A write takes up to this long.
    SlowDisk(NodeId, Duration),
    /// No write completes.
    HungDisk(NodeId),
    FullDisk(NodeId),
    /// Writes to the journal fail or are cut short, until the broker exits.
    FailingDisk(NodeId),
    /// The wall clock is ahead by this many milliseconds.
    WrongClock(NodeId, i64),
    /// The node's requests to the object store take up to this much longer.
    SlowStore(NodeId, Duration),
    /// They are never answered, although some take effect.
    SilentStore(NodeId),
    /// This percentage of them fails, some after taking effect.
    FailingStore(NodeId, u32),
    /// There is no load.
    Idle,
}

/// A fault, with its start and its end.
type Active = (Fault, Range<Duration>);

/// A clone is a handle to the same faults.
#[derive(Debug, Clone)]
pub(crate) struct Faults {
    active: Arc<Mutex<Vec<Active>>>,
    /// When a fault last began or ended.
    changed: Arc<Mutex<Duration>>,
    /// When the last write that a fault has delayed ends, by node. That can be after the fault.
    delayed_until: Arc<Mutex<BTreeMap<NodeId, Duration>>>,
    /// The longest times of a packet and of a write without a fault.
    network_ms: u64,
    disk_ms: u64,
}

impl Faults {
    pub(super) fn draw() -> Self {
        let (network_ms, disk_ms) = (random::pick(&[1, 1, 3, 20]), random::pick(&[1, 1, 4, 20]));
        tracing::info!(network_ms, disk_ms, "the longest usual delays");
        let (active, changed, delayed_until) = Default::default();
        Self { active, changed, delayed_until, network_ms, disk_ms }
    }

    pub(super) fn add(&self, fault: Fault, duration: Duration) {
        tracing::info!("fault for {duration:?}: {fault:?}");
        self.active.lock().push((fault, now()..now() + duration));
        self.note_change(fault);
    }

    pub(super) fn heal_expired(&self) {
        let now = now();
        for (fault, _) in self.active.lock().extract_if(.., |(_, time)| time.end <= now) {
            tracing::info!("healed: {fault:?}");
            self.note_change(fault);
        }
    }

    fn note_change(&self, fault: Fault) {
        if fault != Fault::Idle {
            *self.changed.lock() = now();
        }
    }

    /// When a fault last began or ended.
    pub(crate) fn last_change(&self) -> Duration {
        *self.changed.lock()
    }

    /// Lets the faults that match end after `duration`, instead of at their own times.
    pub(crate) fn end_after(&self, duration: Duration, matches: impl Fn(Fault) -> bool) {
        let mut active = self.active.lock();
        for (fault, time) in active.iter_mut().filter(|(fault, _)| matches(*fault)) {
            // Writes that hang already wait for the former end.
            let earliest = if matches!(fault, Fault::HungDisk(_)) { time.end } else { now() };
            time.end = earliest.max(now() + duration);
        }
    }

    /// The faults in force, each with its beginning.
    pub(crate) fn all(&self) -> Vec<(Fault, Duration)> {
        self.active.lock().iter().map(|(fault, time)| (*fault, time.start)).collect()
    }

    pub(crate) fn any(&self, matches: impl Fn(Fault) -> bool) -> bool {
        self.active.lock().iter().any(|(fault, _)| matches(*fault))
    }

    pub(crate) fn has(&self, fault: Fault) -> bool {
        self.any(|active| active == fault)
    }

    pub(crate) fn is_powered_off(&self, node: NodeId) -> bool {
        use Fault::{LostDisk, OlderDisk, PowerCut};
        self.any(|fault| [PowerCut(node), OlderDisk(node), LostDisk(node)].contains(&fault))
    }

    pub(crate) fn may_start(&self, node: NodeId) -> bool {
        !self.is_powered_off(node) && !self.has(Fault::Kill(node)) && !self.has(Fault::Stop(node))
    }

    pub(super) fn has_firewall(&self, a: NodeId, b: NodeId) -> bool {
        a != b && self.any(|fault| fault == Fault::Firewall(a) || fault == Fault::Firewall(b))
    }

    pub(super) fn drops(&self, from: NodeId, to: NodeId) -> bool {
        self.has(Fault::Cut(from, to)) || self.has_firewall(from, to)
    }

    pub(super) fn blocks_bulk(&self, a: NodeId, b: NodeId) -> bool {
        self.any(|fault| fault == Fault::BlockedPort(a, b) || fault == Fault::BlockedPort(b, a))
    }

    pub(super) fn has_round_trip(&self, a: NodeId, b: NodeId) -> bool {
        !self.drops(a, b) && !self.drops(b, a)
    }

    pub(crate) fn can_connect(&self, from: NodeId, to: NodeId) -> bool {
        self.has_round_trip(from, to) && !self.has(Fault::WrongAddress(from, to))
    }

    pub(crate) fn has_healthy_link(&self, a: NodeId, b: NodeId) -> bool {
        let connects = self.can_connect(a, b) && self.can_connect(b, a);
        let is_narrow =
            a != b && self.bandwidth((a, b)).or_else(|| self.bandwidth((b, a))).is_some();
        connects && !is_narrow && !self.blocks_bulk(a, b) && self.delay(a, b) <= HEALTHY_DELAY_MAX
    }

    /// The bytes a second of a narrow link.
    pub(super) fn bandwidth(&self, (from, to): (NodeId, NodeId)) -> Option<usize> {
        self.active.lock().iter().find_map(|(fault, _)| match *fault {
            Fault::NarrowLink(node, rate) if node == to => Some(rate),
            Fault::NarrowUplink(node, rate) if node == from => Some(rate),
            _ => None,
        })
    }

    pub(crate) fn has_healthy_disk(&self, node: NodeId) -> bool {
        !self.any(|fault| {
            [Fault::FullDisk(node), Fault::FailingDisk(node), Fault::StallingDisk(node)]
                .contains(&fault)
        }) && self.disk_delay(node) <= HEALTHY_DELAY_MAX
    }

    fn longest(&self, time: impl Fn(Fault, Duration) -> Option<Duration>) -> Duration {
        let active = self.active.lock();
        active.iter().filter_map(|(fault, lasts)| time(*fault, lasts.end)).max().unwrap_or_default()
    }

    fn delay(&self, a: NodeId, b: NodeId) -> Duration {
        self.longest(|fault, _| match fault {
            Fault::Delay(x, y, delay) if [(x, y), (y, x)].contains(&(a, b)) => Some(delay),
            _ => None,
        })
    }

    fn disk_delay(&self, node: NodeId) -> Duration {
        self.longest(|fault, _| match fault {
            Fault::SlowDisk(slow, delay) if slow == node => Some(delay),
            Fault::HungDisk(hung) if hung == node => Some(Duration::MAX),
            _ => None,
        })
    }

    /// Draws the time of a packet.
    pub(super) fn packet_time(&self, from: NodeId, to: NodeId) -> Duration {
        match from == to {
            true => Duration::ZERO,
            false => random::millis(1..=self.network_ms) + about(self.delay(from, to)),
        }
    }

    /// Draws the time of a write.
    pub(crate) fn disk_time(&self, node: NodeId) -> Duration {
        let delay = self.longest(|fault, end| match fault {
            Fault::SlowDisk(slow, delay) if slow == node => Some(about(delay)),
            Fault::StallingDisk(it) if it == node && random::one_in(6) => {
                Some(Duration::from_secs(2))
            }
            Fault::HungDisk(hung) if hung == node => Some(end.saturating_sub(now())),
            _ => None,
        });
        if !delay.is_zero() {
            let mut delayed_until = self.delayed_until.lock();
            let until = delayed_until.entry(node).or_default();
            *until = (now() + delay).max(*until);
        }
        random::millis(1..=self.disk_ms) + delay
    }

    pub(crate) fn delays_a_write(&self, node: NodeId) -> bool {
        self.delayed_until.lock().get(&node).is_some_and(|until| now() < *until)
    }

    /// Draws the time that a slow store adds to a request.
    pub(super) fn store_delay(&self, node: NodeId) -> Duration {
        about(self.longest(|fault, _| match fault {
            Fault::SlowStore(slow, delay) if slow == node => Some(delay),
            _ => None,
        }))
    }

    pub(crate) fn clock_error_ms(&self, node: NodeId) -> i64 {
        let error = |(fault, _): &(Fault, _)| match *fault {
            Fault::WrongClock(wrong, ms) if wrong == node => Some(ms),
            _ => None,
        };
        self.active.lock().iter().rev().find_map(error).unwrap_or(0)
    }
}

/// Between half of `time` and all of it.
fn about(time: Duration) -> Duration {
    let ms = u64::try_from(time.as_millis()).unwrap();
    if ms == 0 { time } else { random::millis(ms / 2..=ms) }
}
