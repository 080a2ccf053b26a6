//! The requests by which members learn about each other.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::join_all;
use strandline_transport::Link;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use super::messages::Request;
use super::network;
use super::node::SharedState;
use super::quorum_driver::QuorumDriver;
use crate::quorum::{Event, Peer};
use crate::records::{BeatAnswer, BeatRequest, ReadAnswer, ReadRequest};

/// Longest wait for the answer to a heartbeat.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// A member that takes longer to answer a survey is silent.
const SURVEY_TIMEOUT: Duration = Duration::from_secs(1);

impl QuorumDriver {
    pub(super) async fn send_heartbeat(&self, leader: u64) {
        let (answered, answer) = oneshot::channel();
        let probed = async {
            let is_answered = timeout(self.timeouts.interval, answer).await == Ok(Ok(()));
            if !is_answered && self.link.is_gone(leader).await {
                self.shared.quorum.handle(Event::LeaderPortClosed);
            }
        };
        tokio::join!(self.exchange(leader, answered), probed);
    }

    async fn exchange(&self, leader: u64, answered: oneshot::Sender<()>) -> Option<()> {
        let SharedState { quorum, queue, deletion_clock, space, .. } = &self.shared;
        let (reading, is_own) = (deletion_clock.read(), leader == self.controller.own);
        let (beat, sent) = (self.beat(reading.wall_ms), reading.at);
        let answer = match is_own {
            true => self.controller.heartbeat(&beat),
            false => self.ask(leader, beat, RESPONSE_TIMEOUT).await?,
        };
        if answered.send(()).is_ok() {
            space.is_full_in_cluster.store(answer.full, Ordering::Relaxed);
            quorum.handle(Event::Withdrawn(answer.withdraws));
            if answer.accepted {
                deletion_clock.hear(&answer, reading);
            }
        }
        // A late answer renews the lease as well: the heartbeat is valid from when it was sent.
        if answer.accepted && !is_own {
            let applied = queue.published.reached(answer.index.try_into().unwrap_or(0));
            timeout(self.timeouts.session, applied).await.ok()?;
            quorum.handle(Event::HeartbeatAccepted { sent });
        }
        Some(())
    }

    /// The Raft log is on the same disk as the journal, so this node may learn neither which node
    /// leads nor that it is fenced. It therefore asks all members.
    pub(super) async fn request_takeover(&self) {
        let wall_ms = self.shared.deletion_clock.read().wall_ms;
        let beat = BeatRequest { hangs: true, ..self.beat(wall_ms) };
        // If this node still leads.
        let own = self.controller.heartbeat(&beat);
        let asked = self.others().into_iter();
        let told = join_all(asked.map(|id| self.ask(id, beat.clone(), self.timeouts.interval)));
        if told.await.into_iter().flatten().chain([own]).any(|answer| answer.fenced) {
            self.shared.quorum.handle(Event::TakenOver);
        }
    }

    pub(super) async fn survey(&self) {
        let own = self.controller.own.cast_signed();
        let asked = self.others().into_iter().map(async |id| {
            let (peer, leads) = ask_about(&self.link, id, own, SURVEY_TIMEOUT).await;
            ((id, peer), leads.then_some(id))
        });
        let (peers, leaders): (_, Vec<_>) = join_all(asked).await.into_iter().unzip();
        let controller = leaders.into_iter().flatten().next();
        self.shared.quorum.handle(Event::Surveyed { peers, controller });
    }

    /// A follower answers without its disk, so a stalled one counts as reached.
    pub(super) async fn probe(&self, broker: i32) {
        let (since, session) = (self.shared.quorum.now(), self.timeouts.session);
        let (node, request) =
            (broker.unsigned_abs().into(), Request::ReadRequest(ReadRequest::default()));
        let answered = async {
            while network::ask::<ReadAnswer>(&self.link, node, &request).await.is_err() {
                sleep(session / 8).await;
            }
        };
        if timeout(session, answered).await.is_err() {
            self.shared.quorum.handle(Event::Unreachable { broker, since });
        }
    }

    fn beat(&self, clock_ms: i64) -> BeatRequest {
        let SharedState { queue, journal_sequence, deletion_clock, .. } = &self.shared;
        BeatRequest {
            broker_id: queue.broker_id,
            incarnation: queue.incarnation,
            full: !self.trigger.lock().has_room(0),
            journal_sequence: journal_sequence.load(Ordering::Relaxed),
            clock_ms,
            clock_jumped: deletion_clock.jump_ms(clock_ms).is_some(),
            hangs: false,
        }
    }

    async fn ask(&self, node: u64, beat: BeatRequest, within: Duration) -> Option<BeatAnswer> {
        let request = Request::BeatRequest(beat);
        timeout(within, network::ask(&self.link, node, &request)).await.ok()?.ok()
    }

    fn others(&self) -> Vec<u64> {
        let membership = self.controller.leadership.membership();
        let members = membership.membership().nodes().map(|(id, _)| *id);
        members.filter(|id| *id != self.controller.own).collect()
    }
}

/// Asks `node` about the broker `node_id`. Also returns whether it has answered as the controller.
async fn ask_about(
    link: &Arc<dyn Link>,
    node: u64,
    node_id: i64,
    within: Duration,
) -> (Peer, bool) {
    let request = Request::ReadRequest(ReadRequest { node_id, ..Default::default() });
    match timeout(within, network::ask::<ReadAnswer>(link, node, &request)).await {
        Ok(Ok(answer)) if answer.fenced => (Peer::HasFenced, answer.index >= 0),
        Ok(Ok(answer)) => (Peer::Accounted, answer.index >= 0),
        _ if link.is_gone(node).await => (Peer::Accounted, false),
        _ => (Peer::Silent, false),
    }
}
