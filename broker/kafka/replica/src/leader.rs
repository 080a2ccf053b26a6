//! The leader of a partition as a state machine without I/O: decides which records are committed, and which replicas are
//! in sync.
//!
//! 1. (I6) The high watermark is at most the durable end of every replica in the committed ISR and
//!    in a proposed one that may still be committed. That includes the leader: followers get
//!    records while it writes them, and may be ahead of it.
//! 2. (I6) It does not move while the committed ISR has fewer than `min.insync.replicas` members,
//!    or fewer than the minimum in the metadata, on which the eligibility of other replicas rests.
//!    The exception is records of former epochs that all in-sync and eligible replicas have, if
//!    those are enough: a restarted leader has forgotten its high watermark, and regains it this way.
//! 3. (I6) It never decreases within a leader epoch.
//! 4. (I8) An acknowledgement counts only in the follower's most recent session, because its log
//!    may have been truncated since an earlier one.
//! 5. (I9) Only a replica that has reached the high watermark and the start of the epoch is
//!    proposed for the ISR.
//! 6. (I1) A replica that is being added counts only in sessions that it started after learning of
//!    that: it may have been removed earlier, and be about to delete its log.
//! 7. (I9) Only live brokers are proposed: a dead one, whose log may be complete, would keep all
//!    others out.
//! 8. (I1) A reassignment ends when this leader knows that the remaining replicas have all
//!    committed records.
//! 9. A broker that is set aside or cut off is left out of an ISR that has enough members without it.
//!    Where a slow one is needed, the high watermark waits for it: under steady writes it would never
//!    reach that.

use std::time::Duration;

use strandline_metadata::records::{AlterPartition, InSyncReplica};
use strandline_metadata::{NO_BROKER, PartitionRegistration, Reassignment, SlowBroker, Topology};
use strandline_protocol::{TopicPartition, Uuid};

/// The conditions under which this broker leads a partition.
#[derive(Debug, Clone, Copy)]
pub struct Leadership<'a> {
    pub node_id: i32,
    pub leader_epoch: i32,
    pub partition_epoch: i32,
    pub replicas: &'a [i32],
    pub isr: &'a [i32],
    /// Replicas outside the ISR that may be elected.
    pub eligible: &'a [i32],
    /// How many replicas there are to be; those that are being added do not count yet.
    pub replication_factor: usize,
    pub reassignment: Option<&'a Reassignment>,
    /// The replica that this broker is to transfer the leadership to.
    pub successor: Option<i32>,
    pub min_insync: usize,
    /// The minimum that the metadata has.
    pub registered_min: usize,
    /// Whether an unclean election has made this log the history, so that all of it is committed.
    pub is_unclean: bool,
    /// `replica.lag.time.max.ms`.
    pub lag_max: Duration,
    /// The broker that is set aside because writes wait for it.
    pub slow: Option<SlowBroker>,
    /// The followers that this broker cannot reach.
    pub cut_off: &'a [i32],
}

impl<'a> Leadership<'a> {
    /// What the leader of `registration` goes by, with `min.insync.replicas` as it is configured.
    pub fn new(
        registration: &'a PartitionRegistration,
        min_insync: usize,
        topology: &Topology,
        lag_max: Duration,
    ) -> Self {
        let PartitionRegistration { leader, leader_epoch, unclean_epoch, .. } = *registration;
        Self {
            node_id: leader,
            leader_epoch,
            partition_epoch: registration.partition_epoch,
            replicas: &registration.replicas,
            isr: &registration.isr,
            eligible: &registration.eligible,
            replication_factor: registration.replication_factor(),
            reassignment: registration.reassignment.as_deref(),
            successor: Some(registration.successor).filter(|successor| *successor != NO_BROKER),
            // As in Kafka: a topic cannot have more in-sync replicas than replicas.
            min_insync: min_insync.min(registration.replication_factor()),
            registered_min: registration.min_isr,
            is_unclean: unclean_epoch == leader_epoch && *registration.isr == [leader],
            lag_max,
            slow: topology.slow_broker(),
            cut_off: &[],
        }
    }
}

/// An ISR keeps a broker that is slow or cut off unless it has this many other members.
pub(super) const FAST_MEMBERS_MIN: usize = 2;

/// Producers wait for a slow broker to return to the ISR only if it is about this close.
const CLOSE_LAG: Duration = Duration::from_secs(12);

/// A session of a follower, never used again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SessionId {
    /// The process start of the follower.
    pub incarnation: Uuid,
    /// Ascending within it.
    pub number: i32,
    /// How much of the metadata the follower had applied before.
    pub metadata_index: u64,
}

/// An input of the state machine.
#[derive(Debug, Clone, Copy)]
pub enum Event<'a> {
    /// The local log is durable up to this offset.
    LocalDurable(i64),
    /// The log of a follower is durable up to `end`.
    Acknowledged { replica: i32, session: SessionId, end: i64 },
    /// A follower cannot store more.
    Stalled { replica: i32, session: SessionId },
    /// The stream of a session has ended. The follower is late unless it returns in time, also if it
    /// has all records.
    Disconnected { replica: i32, session: SessionId },
    /// The metadata changed within the epoch.
    Registered(Leadership<'a>),
    /// The ISR that was proposed in this partition epoch was refused.
    Refused(i32),
    /// Whether the ISR that was proposed in this partition epoch was committed is not known.
    Undecided(i32),
    /// A periodic tick with the current time, which detects lagging followers. It has no effect
    /// unless the leader [needs one](Leader::needs_tick).
    Tick(Duration),
}

/// In-sync replicas to propose. Members without a session here have no incarnation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IsrProposal {
    pub leader_epoch: i32,
    pub partition_epoch: i32,
    pub isr: Vec<(i32, Option<Uuid>)>,
    /// The minimum for the metadata, if that has another one.
    pub min_isr: Option<usize>,
    /// Replicas that lack committed records, and so must not become eligible.
    pub incomplete: Vec<i32>,
}

impl IsrProposal {
    /// Members without an incarnation get the one that `topology` has.
    pub fn command(&self, tp: TopicPartition, topology: &Topology) -> AlterPartition {
        let registered = |id: &i32| topology.brokers.get(id).map(|broker| broker.incarnation);
        let member = |(broker_id, incarnation): &(i32, Option<Uuid>)| InSyncReplica {
            broker_id: *broker_id,
            incarnation: incarnation.or_else(|| registered(broker_id)).unwrap_or(Uuid::ZERO),
        };
        AlterPartition {
            topic_id: tp.topic_id,
            partition: tp.partition,
            leader_epoch: self.leader_epoch,
            partition_epoch: self.partition_epoch,
            isr: self.isr.iter().map(member).collect(),
            min_isr: self.min_isr.map_or(0, |min| i32::try_from(min).unwrap_or(i32::MAX)),
            incomplete: self.incomplete.clone(),
        }
    }
}

/// The state of another replica.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Progress {
    replica: i32,
    session: Option<SessionId>,
    /// One past the last durable offset, -1 before the first acknowledgement of the session.
    durable_end: i64,
    stalled: bool,
    is_connected: bool,
    /// The end of the leader's log at `marked_at`, which the follower is to reach in time.
    mark: i64,
    marked_at: Duration,
    /// It has reached its last mark within [`CLOSE_LAG`], and may still do so with this one.
    is_close: bool,
}

impl Progress {
    fn has_reached_mark(&self) -> bool {
        self.is_connected && self.durable_end >= self.mark
    }
}

/// The state of the last proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ProposalState {
    /// Decided, or nobody knows.
    Over,
    InFlight,
    /// The next one would be refused as well, until a replica or the partition has changed.
    Refused,
}

/// A leader in one leader epoch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leader {
    node_id: i32,
    leader_epoch: i32,
    partition_epoch: i32,
    epoch_start_offset: i64,
    replicas: Vec<i32>,
    committed: Vec<i32>,
    eligible: Vec<i32>,
    /// Members of proposals that may still be committed.
    proposed: Vec<i32>,
    proposal_state: ProposalState,
    /// A proposal of this partition epoch may be committed without an answer.
    is_undecided: bool,
    others: Vec<Progress>,
    replication_factor: usize,
    /// Replicas that are being added, and since which index of the metadata.
    joining: (Vec<i32>, u64),
    /// The replicas that stay, this one among them, when the others can go.
    staying: Vec<i32>,
    successor: Option<i32>,
    min_insync: usize,
    registered_min: usize,
    lag_max: Duration,
    /// A follower that is set aside, and whether it is needed however many others are in sync.
    slow: Option<(i32, bool)>,
    cut_off: Vec<i32>,
    /// The time of the last tick that was needed.
    now: Duration,
    /// At some moment since then no tick was needed, so `now` may be arbitrarily old.
    has_rested: bool,
    local_durable: i64,
    high_watermark: i64,
}

impl Leader {
    /// The state at the start of an epoch. The local log has the offsets below `end`, durably below `durable_end`; the
    /// last known high watermark is `high_watermark`.
    pub fn new(
        leadership: Leadership<'_>,
        (end, durable_end): (i64, i64),
        high_watermark: i64,
        now: Duration,
    ) -> Self {
        debug_assert!(
            high_watermark <= end,
            "I6: a new leader lacks records below {high_watermark}"
        );
        let mut leader = Self {
            node_id: leadership.node_id,
            leader_epoch: leadership.leader_epoch,
            partition_epoch: -1,
            epoch_start_offset: end,
            replicas: Vec::new(),
            committed: Vec::new(),
            eligible: Vec::new(),
            proposed: Vec::new(),
            proposal_state: ProposalState::Over,
            is_undecided: false,
            others: Vec::new(),
            replication_factor: leadership.replication_factor,
            joining: (Vec::new(), 0),
            staying: Vec::new(),
            successor: None,
            min_insync: leadership.min_insync,
            registered_min: leadership.registered_min,
            lag_max: leadership.lag_max,
            slow: None,
            cut_off: Vec::new(),
            now,
            has_rested: false,
            local_durable: durable_end,
            high_watermark: if leadership.is_unclean { durable_end } else { high_watermark },
        };
        leader.handle(Event::Registered(leadership));
        leader
    }

    /// Processes an event; returns the high watermark if it moved.
    pub fn handle(&mut self, event: Event<'_>) -> Option<i64> {
        match event {
            Event::LocalDurable(end) => self.local_durable = self.local_durable.max(end),
            Event::Acknowledged { replica, session, end } => {
                if let Some(progress) = self.in_session(replica, session) {
                    progress.durable_end = progress.durable_end.max(end);
                }
            }
            Event::Stalled { replica, session } => {
                if let Some(progress) = self.in_session(replica, session) {
                    progress.stalled = true;
                }
            }
            Event::Disconnected { replica, session } => {
                if let Some(progress) = self.in_session(replica, session) {
                    progress.is_connected = false;
                }
            }
            Event::Registered(leadership) => self.register(leadership),
            // Another proposal may be under way by now.
            Event::Refused(epoch) | Event::Undecided(epoch) if epoch != self.partition_epoch => {}
            Event::Refused(_) => {
                self.proposal_state = ProposalState::Refused;
                if !self.is_undecided {
                    self.proposed.clear();
                }
            }
            Event::Undecided(_) => {
                self.proposal_state = ProposalState::Over;
                self.is_undecided = true;
            }
            Event::Tick(now) => self.tick(now),
        }
        self.has_rested |= !self.needs_tick();
        self.advance()
    }

    /// Accepts the session of a follower, which is its registered process. False if the broker has no replica, does not know
    /// of it yet, or has begun a later session: a request may come late.
    pub fn accept_session(&mut self, replica: i32, session: SessionId) -> bool {
        self.try_again();
        let is_accepted = self.replace_session(replica, session);
        self.has_rested |= !self.needs_tick();
        is_accepted
    }

    fn replace_session(&mut self, replica: i32, session: SessionId) -> bool {
        if is_unaware(&self.joining, replica, session) {
            return false;
        }
        let Some(progress) = self.others.iter_mut().find(|p| p.replica == replica) else {
            return false;
        };
        let is_late = |known: SessionId| {
            known.incarnation == session.incarnation && known.number >= session.number
        };
        if progress.session.is_some_and(is_late) {
            return false;
        }
        progress.session = Some(session);
        progress.durable_end = -1;
        (progress.stalled, progress.is_connected) = (false, true);
        true
    }

    fn in_session(&mut self, replica: i32, session: SessionId) -> Option<&mut Progress> {
        let mut others = self.others.iter_mut();
        others.find(|progress| progress.replica == replica && progress.session == Some(session))
    }

    /// The other replicas.
    pub fn followers(&self) -> impl Iterator<Item = i32> + '_ {
        self.others.iter().map(|progress| progress.replica)
    }

    /// Whether a session of a follower is still active.
    pub fn has_session(&self, replica: i32, session: SessionId) -> bool {
        self.others.iter().any(|p| p.replica == replica && p.session == Some(session))
    }

    fn register(&mut self, leadership: Leadership<'_>) {
        (self.min_insync, self.registered_min) = (leadership.min_insync, leadership.registered_min);
        self.lag_max = leadership.lag_max;
        // A move ends only when all of its new replicas are in sync.
        let is_moving = leadership.reassignment.is_some();
        let slow = leadership.slow.filter(|slow| slow.id != self.node_id);
        self.slow = slow.map(|slow| (slow.id, is_moving || slow.needed_until_ms.is_some()));
        self.cut_off = leadership.cut_off.to_vec();
        // A replica can lose its eligibility within a partition epoch.
        if leadership.partition_epoch >= self.partition_epoch {
            self.eligible = leadership.eligible.to_vec();
        }
        if leadership.partition_epoch <= self.partition_epoch {
            return;
        }
        self.partition_epoch = leadership.partition_epoch;
        self.replicas = leadership.replicas.to_vec();
        self.committed = leadership.isr.to_vec();
        self.replication_factor = leadership.replication_factor;
        self.successor = leadership.successor;
        let change = leadership.reassignment;
        self.joining =
            change.map_or((Vec::new(), 0), |change| (change.adding().collect(), change.index));
        let ends = |change: &&Reassignment| {
            change.target.contains(&self.node_id) && change.is_ready(&self.committed)
        };
        self.staying = change.filter(ends).map_or(Vec::new(), |change| change.target.to_vec());
        // No proposal for a former partition epoch can be committed any more.
        self.proposed.clear();
        (self.proposal_state, self.is_undecided) = (ProposalState::Over, false);
        self.others.retain(|progress| leadership.replicas.contains(&progress.replica));
        for replica in leadership.replicas.iter().copied().filter(|id| *id != self.node_id) {
            if self.others.iter().all(|progress| progress.replica != replica) {
                self.others.push(Progress {
                    replica,
                    session: None,
                    durable_end: -1,
                    stalled: false,
                    is_connected: false,
                    mark: self.local_durable,
                    marked_at: self.now,
                    is_close: true,
                });
            }
        }
        for progress in &mut self.others {
            let replica = progress.replica;
            if progress.session.is_some_and(|session| is_unaware(&self.joining, replica, session)) {
                (progress.session, progress.durable_end) = (None, -1);
            }
        }
    }

    fn try_again(&mut self) {
        if self.proposal_state == ProposalState::Refused {
            self.proposal_state = ProposalState::Over;
        }
    }

    /// Whether time can change anything. It cannot while each follower either is connected and has all
    /// records, or is late already and has not caught up.
    pub fn needs_tick(&self) -> bool {
        let depends_on_time = |progress: &Progress| {
            if progress.has_reached_mark() {
                self.is_late(progress) || progress.durable_end < self.local_durable
            } else {
                !self.is_late(progress)
            }
        };
        self.proposal_state == ProposalState::Refused || self.others.iter().any(depends_on_time)
    }

    fn is_late(&self, progress: &Progress) -> bool {
        self.now.saturating_sub(progress.marked_at) > self.lag_max
    }

    fn tick(&mut self, now: Duration) {
        if !self.needs_tick() {
            return;
        }
        // No follower fell behind while the leader rested, so that time does not count as lag.
        let has_rested = std::mem::take(&mut self.has_rested);
        let rest = if has_rested { now.saturating_sub(self.now) } else { Duration::ZERO };
        self.now = now;
        self.try_again();
        for progress in &mut self.others {
            progress.marked_at += rest;
            let is_close = now.saturating_sub(progress.marked_at) <= CLOSE_LAG;
            progress.is_close &= is_close;
            if progress.has_reached_mark() {
                progress.is_close = is_close;
                (progress.mark, progress.marked_at) = (self.local_durable, now);
            }
        }
    }

    fn advance(&mut self) -> Option<i64> {
        let durable = if self.has_min_isr() { self.in_sync_end() } else { self.electable_end()? };
        let durable = self.returning_end().map_or(durable, |end| end.min(durable));
        if durable <= self.high_watermark {
            return None;
        }
        debug_assert!(durable <= self.local_durable, "I6: the leader lacks {durable}: {self:?}");
        debug_assert!(
            self.followers().filter_map(|id| self.follower_end(id)).all(|end| end >= durable),
            "I6: an in-sync replica lacks {durable}: {self:?}"
        );
        self.high_watermark = durable;
        Some(durable)
    }

    /// The end of the records of former epochs that every possible next leader has. `None` if fewer
    /// replicas than the minimum can be elected.
    fn electable_end(&self) -> Option<i64> {
        let is_eligible =
            |p: &&Progress| self.eligible.contains(&p.replica) && !self.is_in_isr(p.replica);
        let ends = self.others.iter().filter(is_eligible).map(|progress| progress.durable_end);
        if self.committed.len() + ends.clone().count() < self.min_isr() {
            return None;
        }
        Some(ends.min()?.min(self.in_sync_end()).min(self.epoch_start_offset))
    }

    /// The end of the records that are durable on the committed and the proposed ISR.
    fn in_sync_end(&self) -> i64 {
        let counts =
            |p: &&Progress| self.is_in_isr(p.replica) || self.proposed.contains(&p.replica);
        let ends = self.others.iter().filter(counts).map(|progress| progress.durable_end);
        ends.fold(self.local_durable, i64::min)
    }

    /// The slow follower, if the ISR is to do without it.
    fn left_out(&self) -> Option<i32> {
        let (slow, _) = self.slow.filter(|(_, is_needed)| !is_needed)?;
        self.has_enough_without(slow).then_some(slow)
    }

    fn has_enough_without(&self, replica: i32) -> bool {
        let counts =
            |id: &&i32| **id != replica && !self.cut_off.contains(id) && self.is_in_sync(**id);
        self.committed.iter().filter(counts).count() >= self.min_isr().max(FAST_MEMBERS_MIN)
    }

    /// The durable end of the slow follower, if it is needed and keeps up.
    fn returning_end(&self) -> Option<i64> {
        let (slow, _) = self.slow.filter(|_| self.left_out().is_none())?;
        let it = self.others.iter().find(|progress| progress.replica == slow)?;
        let follows = it.is_connected && it.durable_end >= 0 && !it.stalled && !self.is_late(it);
        let is_excused = self.joining.0.contains(&slow) || self.cut_off.contains(&slow);
        (follows && it.is_close && !is_excused).then_some(it.durable_end)
    }

    /// Whether a replica should be in sync.
    fn is_in_sync(&self, replica: i32) -> bool {
        if replica == self.node_id {
            return true;
        }
        let Some(progress) = self.others.iter().find(|progress| progress.replica == replica) else {
            return false;
        };
        if progress.stalled || self.is_late(progress) {
            return false;
        }
        if self.committed.contains(&replica) {
            // Its log was truncated below what is committed, or its end is not known yet.
            return progress.durable_end == -1 || progress.durable_end >= self.high_watermark;
        }
        let required_end = self.high_watermark.max(self.epoch_start_offset);
        progress.is_connected && progress.durable_end >= required_end
    }

    fn wanted_isr(&self) -> impl Iterator<Item = i32> {
        let left_out = self.left_out();
        let is_cut_off = |id: &i32| self.cut_off.contains(id) && self.has_enough_without(*id);
        let stays =
            move |id: &i32| Some(*id) != left_out && !is_cut_off(id) && self.is_in_sync(*id);
        self.replicas.iter().copied().filter(stays)
    }

    /// Whether an ISR should be proposed.
    pub fn wants_proposal(&self) -> bool {
        self.proposal_state == ProposalState::Over && self.is_news(self.wanted_isr())
    }

    /// Whether a proposal of these replicas changes anything: the ISR, the replicas, or the minimum.
    fn is_news(&self, isr: impl Iterator<Item = i32>) -> bool {
        // Any proposal ends a reassignment that is ready, so the minimum waits for that.
        let changes_min = self.wanted_min().is_some() && self.staying.is_empty();
        changes_min || self.ends_reassignment() || !self.is_current_isr(isr)
    }

    fn wanted_min(&self) -> Option<usize> {
        let own = self.min_insync.max(1);
        (self.registered_min != own).then_some(own)
    }

    /// Whether the replicas that are to go can do so, as far as this leader knows.
    fn ends_reassignment(&self) -> bool {
        let stays = |p: &&Progress| self.staying.contains(&p.replica) && self.is_in_isr(p.replica);
        !self.staying.is_empty()
            && self.others.iter().filter(stays).all(|p| p.durable_end >= self.high_watermark)
    }

    /// Whether these replicas, each named once, are the committed ISR.
    fn is_current_isr(&self, mut replicas: impl Iterator<Item = i32>) -> bool {
        let mut count = 0;
        let are_committed = replicas.all(|replica| {
            count += 1;
            self.committed.contains(&replica)
        });
        are_committed && count == self.committed.len()
    }

    /// The ISR to propose now, `None` if it stays as it is. `is_alive` tells whether the metadata has a broker as alive, in
    /// the given incarnation.
    pub fn propose(&mut self, is_alive: impl Fn(i32, Option<Uuid>) -> bool) -> Option<IsrProposal> {
        if !self.wants_proposal() {
            return None;
        }
        let incarnation = |replica: i32| {
            let progress = self.others.iter().find(|progress| progress.replica == replica);
            progress.and_then(|progress| Some(progress.session?.incarnation))
        };
        let wanted = self.wanted_isr().map(|replica| (replica, incarnation(replica)));
        let isr: Vec<_> = wanted
            .filter(|(replica, incarnation)| {
                *replica == self.node_id || is_alive(*replica, *incarnation)
            })
            .collect();
        let members = isr.iter().map(|(replica, _)| *replica);
        if !self.is_news(members.clone()) {
            self.proposal_state = ProposalState::Refused;
            return None;
        }
        self.proposed.extend(members);
        self.proposal_state = ProposalState::InFlight;
        let (leader_epoch, partition_epoch) = (self.leader_epoch, self.partition_epoch);
        let is_short = |p: &&Progress| (0..self.high_watermark).contains(&p.durable_end);
        let was_in_sync = |p: &&Progress| self.is_in_isr(p.replica);
        let incomplete = self.others.iter().filter(was_in_sync).filter(is_short);
        let incomplete = incomplete.map(|progress| progress.replica).collect();
        Some(IsrProposal {
            leader_epoch,
            partition_epoch,
            isr,
            min_isr: self.wanted_min(),
            incomplete,
        })
    }

    /// Whether the committed ISR has `min.insync.replicas` members.
    pub fn has_min_isr(&self) -> bool {
        self.committed.len() >= self.min_isr()
    }

    fn min_isr(&self) -> usize {
        self.min_insync.max(self.registered_min)
    }

    /// Whether the ISR is too small to commit records, and a follower cannot store more.
    pub fn waits_for_space(&self) -> bool {
        !self.has_min_isr() && self.others.iter().any(|progress| progress.stalled)
    }

    /// Whether another replica can lead with every acknowledged record.
    pub fn has_successor(&self) -> bool {
        self.committed.len() > 1 && self.has_min_isr()
    }

    /// One past the last durable offset of a follower in sync.
    pub fn follower_end(&self, replica: i32) -> Option<i64> {
        let mut others = self.others.iter().filter(|p| self.committed.contains(&p.replica));
        others.find(|progress| progress.replica == replica).map(|progress| progress.durable_end)
    }

    /// Whether a replica is missing in the committed ISR.
    pub fn is_under_replicated(&self) -> bool {
        self.committed.len() < self.replication_factor
    }

    pub fn is_in_isr(&self, replica: i32) -> bool {
        self.committed.contains(&replica)
    }

    pub fn node_id(&self) -> i32 {
        self.node_id
    }

    /// The other members of the committed ISR.
    pub fn in_sync_followers(&self) -> impl Iterator<Item = i32> {
        self.committed.iter().copied().filter(|id| *id != self.node_id)
    }

    /// Whether a follower has begun a session in this epoch.
    pub fn has_had_session(&self, replica: i32) -> bool {
        self.others.iter().any(|it| it.replica == replica && it.session.is_some())
    }

    pub fn is_eligible(&self, replica: i32) -> bool {
        self.eligible.contains(&replica)
    }

    /// The replica that this broker is to transfer the leadership to.
    pub fn successor(&self) -> Option<i32> {
        self.successor
    }

    pub fn leader_epoch(&self) -> i32 {
        self.leader_epoch
    }

    /// The end of the log when this epoch began.
    pub fn epoch_start_offset(&self) -> i64 {
        self.epoch_start_offset
    }

    /// One past the last visible offset.
    pub fn high_watermark(&self) -> i64 {
        self.high_watermark
    }

    /// One past the last offset that is durable here.
    pub fn local_durable(&self) -> i64 {
        self.local_durable
    }
}

/// Whether a replica that is being added, since an index of the metadata, may not know it.
fn is_unaware((joining, since): &(Vec<i32>, u64), replica: i32, session: SessionId) -> bool {
    joining.contains(&replica) && session.metadata_index < *since
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use proptest::prelude::*;

    use super::*;

    const LAG_MAX: Duration = Duration::from_secs(30);
    const ALL_ALIVE: fn(i32, Option<Uuid>) -> bool = |_, _| true;

    fn leadership<'a>(partition_epoch: i32, isr: &'a [i32], min_insync: usize) -> Leadership<'a> {
        Leadership {
            node_id: 1,
            leader_epoch: 3,
            partition_epoch,
            replicas: &[1, 2, 3],
            isr,
            eligible: &[],
            replication_factor: 3,
            reassignment: None,
            successor: None,
            min_insync,
            registered_min: min_insync.max(1),
            is_unclean: false,
            lag_max: LAG_MAX,
            slow: None,
            cut_off: &[],
        }
    }

    fn leader(end: i64, isr: &[i32], min_insync: usize) -> Leader {
        Leader::new(leadership(0, isr, min_insync), (end, end), 0, Duration::ZERO)
    }

    fn session(number: i32) -> SessionId {
        SessionId { incarnation: Uuid([9; 16]), number, metadata_index: 7 }
    }

    fn acknowledged(replica: i32, number: i32, end: i64) -> Event<'static> {
        Event::Acknowledged { replica, session: session(number), end }
    }

    fn members(proposal: Option<IsrProposal>) -> Option<Vec<i32>> {
        proposal.map(|proposal| proposal.isr.into_iter().map(|(replica, _)| replica).collect())
    }

    #[test]
    fn alone_the_high_watermark_is_the_durable_end() {
        let mut leader = leader(10, &[1], 1);
        assert_eq!(leader.high_watermark(), 10);
        assert_eq!(leader.handle(Event::LocalDurable(15)), Some(15));
        assert_eq!(leader.handle(Event::LocalDurable(12)), None);
        assert_eq!(leader.handle(Event::Registered(leadership(0, &[1], 2))), None);
        assert_eq!(leader.handle(Event::LocalDurable(20)), None);
        assert!(!leader.has_min_isr());
        assert_eq!(leader.handle(Event::Registered(leadership(0, &[1], 1))), Some(20));
    }

    #[test]
    fn a_lower_minimum_counts_when_the_metadata_has_it() {
        let with = |epoch, own, registered| Leadership {
            registered_min: registered,
            ..leadership(epoch, &[1], own)
        };
        let mut leader = Leader::new(with(0, 1, 2), (10, 10), 0, Duration::ZERO);
        assert_eq!(leader.high_watermark(), 0, "another replica may be eligible");
        assert_eq!(leader.propose(ALL_ALIVE).unwrap().min_isr, Some(1));
        assert_eq!(leader.handle(Event::Registered(with(1, 1, 1))), Some(10));
        assert!(!leader.wants_proposal());
    }

    #[test]
    fn a_restarted_leader_regains_what_all_eligible_replicas_have() {
        let alone = Leadership { eligible: &[2, 3], ..leadership(0, &[1], 2) };
        let mut leader = Leader::new(alone, (10, 10), 0, Duration::ZERO);
        assert!(leader.accept_session(2, session(1)) && leader.accept_session(3, session(1)));
        assert_eq!(leader.handle(acknowledged(2, 1, 8)), None, "replica 3 may lead with less");
        assert_eq!(leader.handle(acknowledged(3, 1, 7)), Some(7));
        assert!(!leader.has_min_isr() && !leader.wants_proposal() && !leader.waits_for_space());
        leader.handle(Event::Stalled { replica: 3, session: session(1) });
        assert!(leader.waits_for_space());
        assert_eq!(
            leader.handle(Event::Registered(Leadership { eligible: &[2], ..alone })),
            Some(8)
        );
        leader.handle(Event::LocalDurable(20));
        assert_eq!(leader.handle(acknowledged(2, 1, 20)), Some(10), "new records need the ISR");
    }

    #[test]
    fn too_few_eligible_replicas_commit_nothing() {
        let alone = Leadership { eligible: &[2], ..leadership(0, &[1], 3) };
        let mut leader = Leader::new(alone, (10, 10), 0, Duration::ZERO);
        for replica in [2, 3] {
            assert!(leader.accept_session(replica, session(1)));
            assert_eq!(leader.handle(acknowledged(replica, 1, 8)), None);
        }
    }

    #[test]
    fn a_follower_that_has_lost_records_is_named_as_incomplete() {
        let mut leader = Leader::new(leadership(0, &[1, 2], 2), (10, 10), 10, Duration::ZERO);
        assert!(leader.accept_session(2, session(1)));
        leader.handle(acknowledged(2, 1, 5));
        let proposal = leader.propose(ALL_ALIVE).unwrap();
        assert_eq!((proposal.isr.len(), proposal.incomplete), (1, vec![2]));
    }

    #[test]
    fn a_proposed_replica_holds_the_high_watermark() {
        let mut leader = leader(10, &[1, 2], 1);
        assert!(leader.accept_session(2, session(1)));
        assert_eq!(leader.handle(acknowledged(2, 1, 10)), Some(10));
        assert!(leader.accept_session(3, session(2)));
        leader.handle(acknowledged(3, 2, 9));
        assert_eq!(leader.propose(ALL_ALIVE), None, "it has not reached the high watermark");
        leader.handle(acknowledged(3, 2, 10));
        assert_eq!(members(leader.propose(ALL_ALIVE)), Some(vec![1, 2, 3]));
        assert_eq!(leader.propose(ALL_ALIVE), None, "one at a time");
        leader.handle(Event::LocalDurable(20));
        assert_eq!(leader.handle(acknowledged(2, 1, 20)), None);
        assert_eq!(leader.handle(acknowledged(3, 2, 17)), Some(17));
        // It may be committed later.
        leader.handle(Event::Undecided(0));
        assert_eq!(members(leader.propose(ALL_ALIVE)), Some(vec![1, 2, 3]));
        assert_eq!(leader.handle(Event::Refused(0)), None);
        assert_eq!(leader.handle(Event::Registered(leadership(1, &[1, 2], 1))), Some(20));
    }

    #[test]
    fn a_new_session_begins_with_nothing() {
        let mut leader = leader(10, &[1, 2], 1);
        assert!(leader.accept_session(2, session(1)));
        leader.handle(acknowledged(2, 1, 10));
        leader.handle(Event::LocalDurable(20));
        assert!(leader.accept_session(2, session(2)) && !leader.accept_session(2, session(1)));
        assert_eq!(leader.handle(acknowledged(2, 1, 20)), None, "from before the truncation");
        assert!(!leader.wants_proposal(), "it may still have everything");
        assert_eq!(leader.handle(acknowledged(2, 2, 5)), None);
        assert_eq!(members(leader.propose(ALL_ALIVE)), Some(vec![1]), "it lost records");
        assert_eq!(leader.handle(Event::Registered(leadership(1, &[1], 1))), Some(20));
    }

    #[test]
    fn a_follower_that_falls_behind_leaves_and_an_idle_one_stays() {
        let seconds = Duration::from_secs;
        let mut leader = leader(10, &[1, 2], 1);
        assert!(leader.accept_session(2, session(1)));
        leader.handle(acknowledged(2, 1, 10));
        leader.handle(Event::Tick(seconds(1_000)));
        leader.handle(Event::LocalDurable(20));
        leader.handle(Event::Tick(seconds(2_000)));
        assert!(!leader.wants_proposal(), "the record is new");
        leader.handle(Event::Tick(seconds(2_030)));
        assert!(!leader.wants_proposal());
        leader.handle(Event::Tick(seconds(2_031)));
        assert_eq!(members(leader.propose(ALL_ALIVE)), Some(vec![1]));
    }

    #[test]
    fn an_idle_leader_needs_no_ticks_and_does_not_count_that_time_as_lag() {
        let seconds = Duration::from_secs;
        let mut leader = leader(10, &[1, 2, 3], 1);
        for replica in [2, 3] {
            assert!(leader.needs_tick() && leader.accept_session(replica, session(1)));
            leader.handle(acknowledged(replica, 1, 10));
        }
        assert!(!leader.needs_tick());
        // After a long rest, a follower begins a session and then stays silent.
        assert!(leader.accept_session(3, session(2)) && leader.needs_tick());
        leader.handle(Event::Tick(seconds(1_000)));
        leader.handle(Event::Tick(seconds(1_030)));
        assert!(!leader.wants_proposal());
        leader.handle(Event::Tick(seconds(1_031)));
        assert_eq!(members(leader.propose(ALL_ALIVE)), Some(vec![1, 2]));
        leader.handle(Event::Registered(leadership(1, &[1, 2], 1)));
        assert!(!leader.needs_tick(), "a late follower stays late");
        leader.handle(acknowledged(3, 2, 10));
        assert!(leader.needs_tick() && !leader.wants_proposal());
        leader.handle(Event::Tick(seconds(2_000)));
        assert_eq!(members(leader.propose(ALL_ALIVE)), Some(vec![1, 2, 3]));
        assert!(!leader.needs_tick());
    }

    #[test]
    fn an_idle_follower_leaves_when_its_stream_has_been_down_for_the_lag_time() {
        let seconds = Duration::from_secs;
        let mut leader = leader(10, &[1, 2, 3], 1);
        for replica in [2, 3] {
            assert!(leader.accept_session(replica, session(1)));
            leader.handle(acknowledged(replica, 1, 10));
        }
        leader.handle(Event::Disconnected { replica: 2, session: session(0) });
        assert!(!leader.needs_tick(), "that session was replaced");
        leader.handle(Event::Disconnected { replica: 3, session: session(1) });
        for now in [1_000, 1_030] {
            leader.handle(Event::Tick(seconds(now)));
            assert!(!leader.wants_proposal());
        }
        leader.handle(Event::Tick(seconds(1_031)));
        assert_eq!(members(leader.propose(ALL_ALIVE)), Some(vec![1, 2]));
        leader.handle(Event::Registered(leadership(1, &[1, 2], 1)));
        assert!(!leader.needs_tick() && !leader.wants_proposal());
    }

    #[test]
    fn a_slow_follower_is_left_out_only_while_enough_others_are_in_sync() {
        let with = |epoch, isr, min_isr, needed_until_ms| {
            let slow = Some(SlowBroker { id: 3, cause: None, needed_until_ms });
            Event::Registered(Leadership { slow, ..leadership(epoch, isr, min_isr) })
        };
        let mut leader = leader(10, &[1, 2, 3], 1);
        for replica in [2, 3] {
            assert!(leader.accept_session(replica, session(1)));
            leader.handle(acknowledged(replica, 1, 10));
        }
        leader.handle(with(0, &[1, 2, 3], 3, None));
        assert!(!leader.wants_proposal(), "min.insync.replicas needs it");
        leader.handle(with(0, &[1, 2, 3], 1, None));
        assert_eq!(members(leader.propose(ALL_ALIVE)), Some(vec![1, 2]));
        leader.handle(Event::LocalDurable(20));
        assert_eq!(leader.handle(acknowledged(2, 1, 20)), None, "I1: that is not committed yet");
        assert_eq!(leader.handle(with(1, &[1, 2], 1, None)), Some(20));
        // Another broker is about to stop, or has failed.
        for event in [with(1, &[1, 2], 1, Some(0)), with(2, &[1], 1, None)] {
            let mut leader = leader.clone();
            leader.handle(event);
            leader.handle(Event::Disconnected { replica: 2, session: session(1) });
            leader.handle(Event::LocalDurable(30));
            assert_eq!(leader.handle(acknowledged(2, 1, 30)), None, "it has to catch up");
            leader.handle(acknowledged(3, 1, 20));
            assert!(members(leader.propose(ALL_ALIVE)).unwrap().contains(&3));
        }
    }

    #[test]
    fn a_follower_that_is_cut_off_leaves_at_once_if_enough_others_remain() {
        for (cut_off, min_isr, expected) in
            [(&[3][..], 1, Some(vec![1, 2])), (&[3], 3, None), (&[2, 3], 1, None)]
        {
            let mut leader = leader(10, &[1, 2, 3], min_isr);
            leader.handle(Event::Registered(Leadership {
                cut_off,
                ..leadership(0, &[1, 2, 3], min_isr)
            }));
            assert_eq!(members(leader.propose(ALL_ALIVE)), expected);
        }
    }

    #[test]
    fn a_dead_replica_with_all_records_keeps_nobody_out() {
        let mut leader = leader(10, &[1], 1);
        for replica in [2, 3] {
            assert!(leader.accept_session(replica, session(replica)));
        }
        leader.handle(acknowledged(3, 3, 10));
        assert_eq!(leader.propose(|replica, _| replica != 3), None);
        assert!(!leader.wants_proposal(), "it is checked again with the next tick");
        leader.handle(Event::Tick(Duration::from_secs(1)));
        leader.handle(acknowledged(2, 2, 10));
        assert_eq!(members(leader.propose(|replica, _| replica != 3)), Some(vec![1, 2]));
    }

    #[test]
    fn a_late_refusal_does_not_count_for_the_next_proposal() {
        let mut leader = leader(10, &[1, 3], 1);
        assert!(leader.accept_session(2, session(1)));
        leader.handle(acknowledged(2, 1, 10));
        assert_eq!(members(leader.propose(ALL_ALIVE)), Some(vec![1, 2, 3]));
        leader.handle(Event::Registered(leadership(1, &[1], 1)));
        assert_eq!(members(leader.propose(|replica, _| replica != 3)), Some(vec![1, 2]));
        leader.handle(Event::Refused(0));
        assert_eq!(leader.handle(Event::LocalDurable(20)), None, "replica 2 may be in sync");
    }

    #[test]
    fn a_replica_that_is_added_again_counts_when_it_knows() {
        let mut leader = leader(10, &[1, 2], 1);
        assert!(leader.accept_session(3, session(1)));
        leader.handle(acknowledged(3, 1, 10));
        // It was removed in between, which this leader has not seen.
        let reassignment = Reassignment {
            former: [1, 2].into(),
            target: [1, 2, 3].into(),
            reason: strandline_metadata::MoveReason::Requested,
            index: 8,
        };
        let again = Leadership { reassignment: Some(&reassignment), ..leadership(3, &[1, 2], 1) };
        leader.handle(Event::Registered(again));
        assert!(!leader.has_session(3, session(1)) && !leader.accept_session(3, session(2)));
        assert_eq!(leader.propose(ALL_ALIVE), None, "it may delete its log");
        let aware = SessionId { metadata_index: 8, ..session(3) };
        assert!(leader.accept_session(3, aware));
        leader.handle(Event::Acknowledged { replica: 3, session: aware, end: 10 });
        assert_eq!(members(leader.propose(ALL_ALIVE)), Some(vec![1, 2, 3]));
    }

    #[derive(Debug, Clone)]
    enum Step {
        Local(i64),
        Begin(i32),
        Acknowledge { replica: i32, back: usize, end: i64 },
        Propose,
        Decide { committed: bool, known: bool },
        MinInsync(usize),
    }

    fn step() -> impl Strategy<Value = Step> {
        prop_oneof![
            3 => (0..100_i64).prop_map(Step::Local),
            2 => (2..=3).prop_map(Step::Begin),
            6 => (2..=3, 0..2_usize, 0..100_i64)
                .prop_map(|(replica, back, end)| Step::Acknowledge { replica, back, end }),
            2 => Just(Step::Propose),
            2 => any::<(bool, bool)>().prop_map(|(committed, known)| Step::Decide { committed, known }),
            1 => (1..=3_usize).prop_map(Step::MinInsync),
        ]
    }

    proptest! {
        /// Compares with a model that stores what each replica last said in its newest session.
        #[test]
        fn high_watermark_keeps_its_promises(steps in proptest::collection::vec(step(), 1..80)) {
            let mut leader = leader(0, &[1], 1);
            let mut ends = HashMap::from([(1, 0_i64)]);
            let mut sessions: HashMap<i32, Vec<i32>> = HashMap::new();
            let (mut committed, mut epoch, mut min, mut next) = (vec![1], 0, 1, 0);
            let mut open: Vec<Vec<i32>> = Vec::new();
            for step in steps {
                let before = leader.high_watermark();
                match step {
                    Step::Local(end) => {
                        leader.handle(Event::LocalDurable(end));
                        let local = ends.entry(1).or_default();
                        *local = end.max(*local);
                    }
                    Step::Begin(replica) => {
                        next += 1;
                        assert!(leader.accept_session(replica, session(next)));
                        sessions.entry(replica).or_default().push(next);
                        ends.insert(replica, -1);
                    }
                    Step::Acknowledge { replica, back, end } => {
                        let of = sessions.get(&replica).cloned().unwrap_or_default();
                        let Some(at) = of.len().checked_sub(1 + back) else { continue };
                        leader.handle(acknowledged(replica, of[at], end));
                        if back == 0 {
                            let known = ends.entry(replica).or_default();
                            *known = end.max(*known);
                        }
                    }
                    Step::Propose => open.extend(members(leader.propose(ALL_ALIVE))),
                    Step::Decide { committed: is_committed, known } => {
                        let Some(last) = open.last().cloned() else { continue };
                        if is_committed {
                            epoch += 1;
                            committed = last;
                            open.clear();
                            leader.handle(Event::Registered(leadership(epoch, &committed, min)));
                        } else if known && open.len() == 1 {
                            open.clear();
                            leader.handle(Event::Refused(epoch));
                        } else {
                            leader.handle(Event::Undecided(epoch));
                        }
                    }
                    Step::MinInsync(wanted) => {
                        min = wanted;
                        leader.handle(Event::Registered(leadership(epoch, &committed, min)));
                    }
                }
                let after = leader.high_watermark();
                prop_assert!(after >= before);
                if after > before {
                    prop_assert!(committed.len() >= min);
                    for id in committed.iter().chain(open.iter().flatten()) {
                        prop_assert!(ends.get(id).copied().unwrap_or(-1) >= after);
                    }
                }
            }
        }
    }
}
