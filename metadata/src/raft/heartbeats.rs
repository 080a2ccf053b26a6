//! Heartbeats of this broker to the leader of the metadata group.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use openraft::error::Fatal;
use parking_lot::Mutex;
use strandline_protocol::clock::Stopwatch;
use strandline_protocol::panics;
use strandline_supervisor::spawn_owned;
use strandline_transport::Link;

use super::active_controller::ActiveController;
use super::leader_contact::LeaderContact;
use super::leadership::Leadership;
use super::messages::Request;
use super::network;
use super::proposal_queue::ProposalQueue;
use super::snapshot_trigger::SnapshotTrigger;
use super::types::Raft;
use crate::deletion_clock::DeletionClock;
use crate::fatal::fatal;
use crate::records::{BeatAnswer, BeatRequest, RegisterBroker};

/// Longest wait for the answer to a heartbeat.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The heartbeats of one broker.
pub(super) struct Heartbeats {
    pub(super) own: u64,
    pub(super) raft: Raft,
    pub(super) link: Arc<dyn Link>,
    pub(super) leadership: Leadership,
    pub(super) controller: Arc<ActiveController>,
    pub(super) contact: Arc<LeaderContact>,
    pub(super) queue: ProposalQueue,
    pub(super) trigger: Arc<Mutex<SnapshotTrigger>>,
    pub(super) interval: Duration,
    /// The session timeout: a disk that finishes no write for this long stalls.
    pub(super) session: Duration,
    /// The last registration of this broker; `None` before the first, and during a controlled shutdown.
    pub(super) registration: Arc<Mutex<Option<RegisterBroker>>>,
    /// When this task last saw each broker alive.
    pub(super) last_live: Arc<Mutex<BTreeMap<i32, Duration>>>,
    pub(super) deletion_clock: Arc<DeletionClock>,
    /// The last durable group of this broker's journal.
    pub(super) journal_sequence: Arc<AtomicI64>,
    /// Runs while that journal writes.
    pub(super) journal_writing: Arc<Stopwatch>,
    /// How long its last write had taken when this task last checked.
    pub(super) write_age: Duration,
    /// Since when this broker refuses clients although it hears the leader, and is not fenced.
    pub(super) useless_since: Option<Duration>,
    /// A broker has no disk space for larger metadata.
    pub(super) cluster_is_full: Arc<AtomicBool>,
}

impl Heartbeats {
    pub(super) async fn run(mut self) {
        let mut known = self.leadership.membership();
        loop {
            panics::point("heartbeats");
            let membership = self.leadership.membership();
            self.check_group();
            self.note_live_brokers();
            if !Arc::ptr_eq(&membership, &known) {
                network::learn_addresses(&self.link, self.own, &membership);
                known = membership;
            }
            let leader = self.leadership.leader();
            if self.contact.is_withdrawn() && self.trigger.lock().has_room(0) {
                self.contact.set_withdrawn(false);
            }
            if self.is_disk_stalled() || self.contact.is_withdrawn() {
                self.request_takeover().await;
            } else {
                // With a slow disk, a new leader would otherwise hear nothing, and step down.
                let newest = self.contact.newest_leader();
                let leader = newest.filter(|it| it.term >= self.leadership.term()).or(leader);
                let answered = match leader.filter(|_| !self.awaits_fencing()) {
                    Some(leader) => self.send_heartbeat(leader.node_id).await,
                    None => true,
                };
                if !answered
                    && let Some(leader) = leader
                    && self.link.is_gone(leader.node_id).await
                {
                    self.contact.set_leader_refused();
                }
                self.register_if_fenced();
            }
            tokio::select! {
                () = tokio::time::sleep(self.interval) => {}
                () = self.leadership.changed(leader) => {}
            }
        }
    }

    fn note_live_brokers(&self) {
        let (topology, now) = (self.queue.published.topology(), self.contact.now());
        self.last_live.lock().extend(topology.live_brokers().map(|broker| (broker.broker_id, now)));
    }

    /// The group ends by itself only after an error. This node would still look alive, and follow nobody.
    fn check_group(&self) {
        if let Err(error) = &self.raft.metrics().borrow().running_state
            && !matches!(error, Fatal::Stopped)
        {
            fatal("the metadata group stopped", error);
        }
    }

    fn request(&self, clock_ms: i64) -> BeatRequest {
        BeatRequest {
            broker_id: self.queue.broker_id,
            incarnation: self.queue.incarnation,
            full: !self.trigger.lock().has_room(0),
            journal_sequence: self.journal_sequence.load(Ordering::Relaxed),
            clock_ms,
            clock_jumped: self.deletion_clock.jump_ms(clock_ms).is_some(),
            hangs: false,
        }
    }

    /// Whether the disk does not finish a write. A process that was stopped for a while has not seen it try.
    fn is_disk_stalled(&mut self) -> bool {
        let age = self.journal_writing.elapsed(self.contact.now());
        let before = std::mem::replace(&mut self.write_age, age);
        age >= self.session && before >= self.session / 2
    }

    /// Over a very slow link, heartbeats arrive and their answers come too late. This broker then
    /// refuses its clients, and nobody takes over unless it sends no heartbeats for a session.
    fn awaits_fencing(&mut self) -> bool {
        let now = self.contact.now();
        let is_useless = self.contact.is_isolated()
            && !self.contact.is_recent()
            && self.contact.has_heard_leader(2 * self.session)
            && self.queue.published.topology().is_live(self.queue.broker_id, None);
        // It tries again after the pause, in case that the leader could not fence it.
        let since = self.useless_since.filter(|since| now < *since + 3 * self.session);
        self.useless_since = is_useless.then(|| since.unwrap_or(now));
        self.useless_since.is_some_and(|since| now >= since + self.session)
    }

    /// Tells all members that this broker cannot write, until one answers that the broker is
    /// fenced. The Raft log is on the same disk, so that this node may learn neither which node
    /// leads nor that it is fenced.
    async fn request_takeover(&self) {
        self.contact.resign_until(self.contact.now());
        let beat = BeatRequest { hangs: true, ..self.request(self.deletion_clock.read().wall_ms) };
        // If this node still leads.
        let own = self.controller.heartbeat(&beat);
        let membership = self.leadership.membership();
        let others = membership.membership().nodes().map(|(id, _)| *id);
        let asked = others.filter(|id| *id != self.own).map(async |id| {
            let request = Request::BeatRequest(beat.clone());
            let answer = network::ask::<BeatAnswer>(&self.link, id, &request);
            let answer = tokio::time::timeout(self.interval, answer).await;
            matches!(answer, Ok(Ok(answer)) if answer.fenced)
        });
        let told = futures::future::join_all(asked).await;
        if (own.fenced || told.contains(&true)) && !self.contact.is_fenced_by_disk_stall() {
            let cause = if self.contact.is_withdrawn() {
                "the disk is full"
            } else {
                "a disk write is stalled"
            };
            tracing::error!(
                "{cause}: other brokers have taken over, and clients are redirected to them"
            );
            self.contact.set_fenced_by_disk_stall(true);
        }
    }

    /// Sends one heartbeat; false if the leader does not answer at all.
    async fn send_heartbeat(&self, leader: u64) -> bool {
        let reading = self.deletion_clock.read();
        let (beat, sent) = (self.request(reading.wall_ms), reading.at);
        let answer = if leader == self.own {
            self.controller.heartbeat(&beat)
        } else {
            let (link, contact) = (Arc::clone(&self.link), Arc::clone(&self.contact));
            let published = Arc::clone(&self.queue.published);
            // A late answer counts as well: the heartbeat is valid from when it was sent.
            let asked = spawn_owned(tokio::time::timeout(RESPONSE_TIMEOUT, async move {
                let request = Request::BeatRequest(beat);
                let answer = network::ask::<BeatAnswer>(&link, leader, &request).await.ok()?;
                let index = u64::try_from(answer.index).unwrap_or(0);
                if answer.accepted && published.applied_index() >= index {
                    contact.record_heartbeat(sent);
                } else if answer.accepted {
                    spawn_owned(async move {
                        published.reached(index).await;
                        contact.record_heartbeat(sent);
                    });
                }
                Some(answer)
            }));
            let Ok(Ok(Ok(Some(answer)))) = tokio::time::timeout(self.interval, asked).await else {
                return false;
            };
            answer
        };
        self.cluster_is_full.store(answer.full, Ordering::Relaxed);
        self.contact.set_withdrawn(answer.withdraws);
        if answer.accepted {
            self.deletion_clock.hear(&answer, reading);
        }
        true
    }

    /// Registers this broker again if it was fenced.
    fn register_if_fenced(&self) {
        let topology = self.queue.published.topology();
        let own = topology.brokers.get(&self.queue.broker_id);
        let is_fenced = own
            .is_some_and(|broker| broker.is_fenced && broker.incarnation == self.queue.incarnation);
        if !is_fenced && self.contact.is_fenced_by_disk_stall() && self.contact.is_recent() {
            tracing::warn!("the disk has recovered, and this broker is registered again");
            self.contact.set_fenced_by_disk_stall(false);
        }
        if !is_fenced && self.contact.is_isolated() && self.contact.is_recent() {
            tracing::info!("this broker has contact with the metadata leader again");
            self.contact.set_isolated(false);
        }
        let Some(registration) = self.registration.lock().clone() else {
            return;
        };
        if is_fenced && self.contact.is_recent() {
            tracing::warn!("this broker was fenced because it did not respond; registering again");
            let queue = self.queue.clone();
            spawn_owned(async move {
                if let Err(error) = queue.propose(registration.into()).await {
                    tracing::debug!(%error, "cannot register again yet");
                }
            });
        }
    }
}
