//! Time of the last acknowledged heartbeat, which limits how long this broker may coordinate groups.
//!
//! A partitioned broker does not learn that others have taken over, and must stop serving groups
//! before they do (I11, I13). The leader may fence it two heartbeat intervals after the last
//! heartbeat, because a firewall that rejects packets looks like a process that has exited. A
//! heartbeat is therefore valid for two intervals from when it was sent. The leader responds to
//! heartbeats only while it holds a lease, so no other leader can have fenced the broker:
//!
//! ```text
//!  a majority hears the leader        nobody else is elected before          a new leader fences nobody before
//!  |------------ MAJORITY ------------|-------- grace --------|-------- two intervals - grace --------|
//!                                     the last heartbeat      |
//!                                     |-------------- counts for two intervals ----------------------|
//! ```
//!
//! Requests that come while a heartbeat is late wait for the next one.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use strandline_protocol::clock::Clock;
use tokio::sync::{Notify, watch};

use super::leadership::{Leader, Leadership};
use crate::options::ClusterOptions;

/// How long heartbeats and the leader's lease are valid.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LeaseTimes {
    /// Time between two heartbeats.
    pub(crate) interval: Duration,
    /// The session timeout: a broker without a heartbeat for this long is fenced.
    pub(crate) session: Duration,
    /// A new leader assumes that brokers were silent for this long.
    pub(crate) grace: Duration,
    /// The leader's lease: how long nobody else is elected after a majority has heard the leader.
    pub(crate) majority: Duration,
}

impl LeaseTimes {
    pub(crate) fn new(cluster: &ClusterOptions) -> Self {
        let (interval, session) = (cluster.heartbeat_interval, cluster.session_timeout);
        let elected = cluster.timers.lease_min();
        let grace = interval.min(elected / 2);
        Self { interval, session, grace, majority: elected - grace }
    }

    /// How long an acknowledged heartbeat is valid.
    fn heartbeat(&self) -> Duration {
        (2 * self.interval).min(self.session / 2)
    }
}

/// How it is known that the leader will not come back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LeaderEnd {
    /// Nobody listens on its port. A firewall may say the same, so its lease counts.
    Refused,
    /// Its process has exited, and nobody waits for its lease.
    Certain,
}

/// When this node has last heard from the leader, or, as the leader, from its followers.
#[derive(Debug)]
pub(crate) struct LeaderContact {
    clock: Arc<dyn Clock>,
    /// `None` for a single node, which needs no lease.
    leases: Option<LeaseTimes>,
    /// Send time of the last acknowledged heartbeat, in microseconds of the monotonic clock.
    last: AtomicU64,
    /// Heartbeats that were sent before this time do not let this broker coordinate, in the same unit.
    resigned_until: AtomicU64,
    /// As the leader: send time of the last AppendEntries request that each follower has acknowledged.
    acknowledged: Mutex<HashMap<u64, Duration>>,
    /// When the last AppendEntries request came, in microseconds of the monotonic clock.
    heard_leader: AtomicU64,
    newest_leader: Mutex<Option<Leader>>,
    /// When this node last had a reason to expect a new leader, in microseconds of the monotonic clock.
    expected_leader: AtomicU64,
    /// Another voter would be a better leader.
    defers_to_others: AtomicBool,
    /// The process of the leader seems to have ended, or has for certain.
    leader_end: watch::Sender<Option<LeaderEnd>>,
    /// The term of the last leader whose process has certainly exited.
    ended_term: AtomicU64,
    leadership: OnceLock<Leadership>,
    /// The term in which this node leads with a complete image.
    ready_term: AtomicU64,
    changed: Notify,
    /// This broker was fenced because its disk stalls. Its own image may not show that.
    fenced_by_disk_stall: AtomicBool,
    /// This node takes no part in Raft, because its disk has no space for the log.
    withdrawn: AtomicBool,
    /// Other brokers may have taken over, and cannot tell this one.
    isolated: AtomicBool,
    /// This broker has asked to be set aside, and its image does not show that yet.
    stepping_aside: AtomicBool,
    /// Any of those three.
    refuses_clients: watch::Sender<bool>,
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

impl LeaderContact {
    pub(crate) fn new(clock: Arc<dyn Clock>, leases: Option<LeaseTimes>) -> Self {
        Self {
            clock,
            leases,
            last: AtomicU64::new(0),
            resigned_until: AtomicU64::new(0),
            acknowledged: Mutex::default(),
            heard_leader: AtomicU64::new(0),
            newest_leader: Mutex::default(),
            expected_leader: AtomicU64::new(0),
            defers_to_others: AtomicBool::new(false),
            leader_end: watch::Sender::new(None),
            ended_term: AtomicU64::new(0),
            leadership: OnceLock::new(),
            ready_term: AtomicU64::new(0),
            changed: Notify::new(),
            fenced_by_disk_stall: AtomicBool::new(false),
            withdrawn: AtomicBool::new(false),
            isolated: AtomicBool::new(false),
            stepping_aside: AtomicBool::new(false),
            refuses_clients: watch::Sender::new(false),
        }
    }

    /// Called once Raft runs.
    pub(crate) fn set_leadership(&self, leadership: Leadership) {
        // A node starts once, so the cell is empty.
        let _ = self.leadership.set(leadership);
    }

    pub(crate) fn now(&self) -> Duration {
        self.clock.monotonic()
    }

    /// The leader has acknowledged a heartbeat that was sent at `time`.
    pub(crate) fn record_heartbeat(&self, time: Duration) {
        // Zero stands for never.
        self.last.fetch_max(micros(time).max(1), Ordering::Relaxed);
        self.changed.notify_waiters();
    }

    /// When the last acknowledged heartbeat was sent, in microseconds. A leader needs none: it counts from its last majority.
    fn last_contact(&self) -> u64 {
        let led = self.leadership.get().filter(|leadership| self.is_ready_leader(leadership));
        let led = led.map_or(0, |leadership| micros(self.last_majority(leadership)));
        self.last.load(Ordering::Relaxed).max(led)
    }

    fn silence(&self) -> Duration {
        let last = self.last_contact();
        Duration::from_micros(micros(self.now()).saturating_sub(last))
    }

    /// Call this before asking to be fenced, because the leader then waits for no heartbeat to expire.
    pub(crate) fn resign_until(&self, time: Duration) {
        self.resigned_until.fetch_max(micros(time), Ordering::Relaxed);
    }

    /// Whether no other broker can have taken over this one's groups.
    pub(crate) fn may_coordinate(&self) -> bool {
        self.is_recent() && self.last_contact() >= self.resigned_until.load(Ordering::Relaxed)
    }

    /// Whether the last heartbeat is still valid.
    pub(crate) fn is_recent(&self) -> bool {
        self.leases.is_none_or(|leases| self.silence() <= leases.heartbeat())
    }

    /// Whether this node has known no leader with a majority for longer than an election takes.
    pub(crate) fn is_lost(&self) -> bool {
        self.leases.is_some_and(|leases| self.silence() > leases.session)
    }

    /// Waits while a heartbeat is late, but not until others have taken over.
    pub(crate) async fn wait_until_recent(&self) {
        let Some(leases) = self.leases else {
            return;
        };
        loop {
            let changed = self.changed.notified();
            let silence = self.silence();
            if silence <= leases.heartbeat() || silence >= leases.session / 2 {
                return;
            }
            // In both cases it checks again.
            let _ = tokio::time::timeout(leases.session / 2 - silence, changed).await;
        }
    }

    /// A follower has acknowledged an AppendEntries request that this leader sent at `time`.
    pub(crate) fn record_acknowledgement(&self, node_id: u64, time: Duration) {
        let mut acknowledged = self.acknowledged.lock();
        let last = acknowledged.entry(node_id).or_default();
        *last = time.max(*last);
        drop(acknowledged);
        self.changed.notify_waiters();
    }

    /// The latest time at which a majority still followed this node.
    fn last_majority(&self, leadership: &Leadership) -> Duration {
        let (now, own, acknowledged) = (self.now(), leadership.own(), self.acknowledged.lock());
        let of_set = |voters: &std::collections::BTreeSet<u64>| {
            let time = |id: &u64| {
                if *id == own { now } else { acknowledged.get(id).copied().unwrap_or_default() }
            };
            let mut times: Vec<Duration> = voters.iter().map(time).collect();
            times.sort_unstable_by_key(|time| std::cmp::Reverse(*time));
            times.get(voters.len() / 2).copied().unwrap_or_default()
        };
        leadership.voters().iter().map(of_set).min().unwrap_or_default()
    }

    /// Whether this node leads and a majority has heard it recently. Nobody else can be elected then.
    pub(crate) fn has_leader_lease(&self, leadership: &Leadership) -> bool {
        let Some(leases) = self.leases else {
            return self.is_ready_leader(leadership);
        };
        self.is_ready_leader(leadership)
            && self.now().saturating_sub(self.last_majority(leadership)) <= leases.majority
    }

    /// This node leads in `term`, and its image has everything that former leaders have committed.
    pub(crate) fn set_ready(&self, term: u64) {
        self.ready_term.store(term, Ordering::Relaxed);
        self.changed.notify_waiters();
    }

    /// Whether this node leads, and its image has everything that former leaders have committed.
    pub(crate) fn is_ready_leader(&self, leadership: &Leadership) -> bool {
        let leader = leadership.leader().filter(|leader| leader.node_id == leadership.own());
        leader.is_some_and(|leader| self.was_ready_in(leader.term))
    }

    /// Whether this node has committed an entry as the leader of `term`.
    pub(super) fn was_ready_in(&self, term: u64) -> bool {
        term == self.ready_term.load(Ordering::Relaxed)
    }

    pub(crate) fn is_fenced_by_disk_stall(&self) -> bool {
        self.fenced_by_disk_stall.load(Ordering::Relaxed)
    }

    pub(crate) fn set_fenced_by_disk_stall(&self, is_fenced: bool) {
        self.fenced_by_disk_stall.store(is_fenced, Ordering::Relaxed);
        self.publish_refusal();
    }

    pub(crate) fn is_withdrawn(&self) -> bool {
        self.withdrawn.load(Ordering::Relaxed)
    }

    pub(crate) fn set_withdrawn(&self, is_withdrawn: bool) {
        self.withdrawn.store(is_withdrawn, Ordering::Relaxed);
    }

    pub(crate) fn is_isolated(&self) -> bool {
        self.isolated.load(Ordering::Relaxed)
    }

    pub(crate) fn set_isolated(&self, is_isolated: bool) {
        self.isolated.store(is_isolated, Ordering::Relaxed);
        self.publish_refusal();
    }

    pub(crate) fn set_stepping_aside(&self, is_stepping_aside: bool) {
        self.stepping_aside.store(is_stepping_aside, Ordering::Relaxed);
        self.publish_refusal();
    }

    fn publish_refusal(&self) {
        self.refuses_clients.send_if_modified(|old| {
            let refuses = self.is_fenced_by_disk_stall()
                || self.is_isolated()
                || self.stepping_aside.load(Ordering::Relaxed);
            std::mem::replace(old, refuses) != refuses
        });
    }

    /// True while this broker is isolated, steps aside, or is fenced because its disk stalls.
    pub(crate) fn refuses_clients(&self) -> watch::Receiver<bool> {
        self.refuses_clients.subscribe()
    }

    /// An AppendEntries request has come.
    pub(crate) fn hear_leader(&self) {
        self.heard_leader.store(micros(self.now()), Ordering::Relaxed);
        self.defers_to_others.store(false, Ordering::Relaxed);
        self.forget_leader_end();
    }

    /// The leader that has ended has a successor.
    pub(super) fn forget_leader_end(&self) {
        self.leader_end.send_if_modified(|end| end.take().is_some());
    }

    /// A request of this leader has come. The last ones of a dead leader may come after the news of its end.
    pub(crate) fn hear_leader_of(&self, leader: Leader) {
        if leader.term > self.ended_term.load(Ordering::Relaxed) {
            self.hear_leader();
            let mut newest = self.newest_leader.lock();
            *newest = Some(newest.filter(|it| it.term > leader.term).unwrap_or(leader));
        }
    }

    /// The leader of the highest term that has sent a request. Raft names it only when that is on disk.
    pub(crate) fn newest_leader(&self) -> Option<Leader> {
        *self.newest_leader.lock()
    }

    /// This node has granted its vote, or asked for votes: there may be a new leader soon.
    pub(crate) fn expect_leader(&self) {
        self.expected_leader.store(micros(self.now()), Ordering::Relaxed);
    }

    /// Lets the other voters campaign first: one has more entries, or they cannot reach this node.
    pub(crate) fn defer_to_others(&self) {
        self.defers_to_others.store(true, Ordering::Relaxed);
    }

    pub(crate) fn defers_to_others(&self) -> bool {
        self.defers_to_others.load(Ordering::Relaxed)
    }

    /// When the last AppendEntries request came, or since when there may be a new leader.
    pub(crate) fn last_sign_of_leader(&self) -> Duration {
        let heard = self.heard_leader.load(Ordering::Relaxed);
        Duration::from_micros(heard.max(self.expected_leader.load(Ordering::Relaxed)))
    }

    pub(crate) fn leader_silence(&self) -> Duration {
        self.now().saturating_sub(self.last_sign_of_leader())
    }

    /// Whether a request of the leader has come within this time.
    pub(crate) fn has_heard_leader(&self, within: Duration) -> bool {
        micros(self.now()) <= self.heard_leader.load(Ordering::Relaxed) + micros(within)
    }

    /// The port of the leader is closed. That adds nothing to an end that is certain.
    pub(crate) fn set_leader_refused(&self) {
        self.leader_end.send_if_modified(|known| {
            let is_news = known.is_none();
            known.get_or_insert(LeaderEnd::Refused);
            is_news
        });
    }

    /// The process of the leader of `term` has ended.
    pub(crate) fn set_leader_ended(&self, term: u64) {
        self.ended_term.fetch_max(term, Ordering::Relaxed);
        self.leader_end.send_replace(Some(LeaderEnd::Certain));
    }

    /// Waits until the end of the leader is certain.
    pub(crate) async fn leader_ended(&self) {
        // The sender lives as long as this.
        let _ = self.leader_end.subscribe().wait_for(|end| *end == Some(LeaderEnd::Certain)).await;
    }

    pub(crate) fn leader_end(&self) -> Option<LeaderEnd> {
        *self.leader_end.borrow()
    }

    /// Waits for news of the end of the leader.
    pub(crate) async fn leader_end_changed(&self) {
        // The sender lives as long as this.
        let _ = self.leader_end.subscribe().changed().await;
    }
}
