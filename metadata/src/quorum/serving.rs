//! Whether this broker serves clients, and what it tells the controller.
//!
//! It refuses clients while other brokers may have taken over and its image cannot show that. Its
//! image would name leaders that were replaced. If no majority can have continued without it, its
//! image is still the newest one, and it keeps serving.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Action, QuorumState};
use crate::image::Topology;
use crate::records::RegisterBroker;

/// What this node has learned from another member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Peer {
    /// Its image shows this broker as fenced.
    HasFenced,
    /// It responds, or its process has exited.
    Accounted,
    Silent,
}

#[derive(Debug, Default)]
pub(super) struct Serving {
    /// `None` while this broker starts or stops.
    pub(super) registration: Option<Box<RegisterBroker>>,
    pub(super) is_withdrawn: bool,
    pub(super) is_stepping_aside: bool,
    /// Others have taken over because its disk is stalled or full.
    is_taken_over: bool,
    /// Others may have taken over, and cannot tell this broker.
    is_isolated: bool,
    is_surveying: bool,
    is_stalled: bool,
    /// How long the journal's write had taken at the last heartbeat.
    write_age: Duration,
    /// Since when this broker refuses clients although it hears the leader, and is not fenced.
    useless_since: Option<Duration>,
    /// The controller of which the log has said that it does not connect to this broker.
    reported: Option<u64>,
}

impl Serving {
    pub(super) fn can_write(&self) -> bool {
        !self.is_stalled && !self.is_withdrawn
    }

    pub(super) fn note_takeover(&mut self) {
        let cause = if self.is_withdrawn { "the disk is full" } else { "a disk write is stalled" };
        if !std::mem::replace(&mut self.is_taken_over, true) {
            tracing::error!(
                "{cause}: other brokers have taken over, and clients are redirected to them"
            );
        }
    }
}

impl QuorumState {
    pub(crate) fn refuses_clients(&self) -> bool {
        let Serving { is_taken_over, is_isolated, is_stepping_aside, .. } = self.serving;
        is_taken_over || is_isolated || is_stepping_aside
    }

    pub(crate) fn is_withdrawn(&self) -> bool {
        self.serving.is_withdrawn
    }

    pub(super) fn stop(&mut self, hands_over: bool) {
        self.serving.registration = None;
        if hands_over {
            self.lease.resign_until(Duration::MAX);
        }
    }

    pub(super) fn beat(&mut self, topology: &Topology, write_age: Duration, now: Duration) {
        // A process that was stopped for a while has not seen its disk try.
        let (session, before) = (self.timeouts.session, self.serving.write_age);
        self.serving.is_stalled = write_age >= session && before >= session / 2;
        self.serving.write_age = write_age;
        if self.serving.is_withdrawn {
            // It must not depose the leader when it returns.
            self.elections.hear_leader(now);
        }
        if !self.serving.can_write() {
            self.lease.resign_until(now);
            return self.actions.push(Action::RequestTakeover);
        }
        // With a slow disk, a new leader would otherwise hear nothing, and step down.
        let newest = self.elections.newest.filter(|it| it.term >= self.raft.term);
        if !self.awaits_fencing(topology, now)
            && let Some(leader) = newest.or(self.raft.leader)
        {
            self.actions.push(Action::SendHeartbeat { leader: leader.node_id });
        }
        if self.is_recent(now) {
            self.resume(topology);
        }
    }

    /// Over a very slow link, heartbeats arrive and their answers come too late. This broker then
    /// refuses its clients, and nobody takes over unless it sends no heartbeats for a session.
    fn awaits_fencing(&mut self, topology: &Topology, now: Duration) -> bool {
        let session = self.timeouts.session;
        let is_useless = self.serving.is_isolated
            && !self.is_recent(now)
            && self.hears_leader(now)
            && topology.is_live(self.broker_id(), None);
        // It tries again after the pause, in case that the leader could not fence it.
        let since = self.serving.useless_since.filter(|since| now < *since + 3 * session);
        self.serving.useless_since = is_useless.then(|| since.unwrap_or(now));
        self.serving.useless_since.is_some_and(|since| now >= since + session)
    }

    /// The image is current. It shows this broker as live, or else the broker registers again.
    fn resume(&mut self, topology: &Topology) {
        let own = topology.brokers.get(&self.broker_id());
        if own.is_some_and(|it| it.is_fenced && it.incarnation == self.incarnation) {
            if let Some(registration) = self.serving.registration.clone() {
                tracing::warn!(
                    "this broker was fenced because it did not respond; registering again"
                );
                self.actions.push(Action::Register(registration));
            }
            return;
        }
        if std::mem::take(&mut self.serving.is_taken_over) {
            tracing::warn!("the disk has recovered, and this broker is registered again");
        }
        if std::mem::take(&mut self.serving.is_isolated) {
            tracing::info!("this broker has contact with the metadata leader again");
        }
    }

    fn hears_leader(&self, now: Duration) -> bool {
        now <= self.elections.heard + 2 * self.timeouts.session
    }

    /// A broker that starts asks too, so that a controller that cannot connect to it learns that it runs.
    pub(super) fn survey_if_lost(&mut self, now: Duration) {
        if !self.is_lost(now) || self.serving.registration.is_none() && self.hears_leader(now) {
            self.serving.reported = None;
        } else if !std::mem::replace(&mut self.serving.is_surveying, true) {
            self.actions.push(Action::Survey);
        }
    }

    pub(super) fn end_survey(
        &mut self,
        peers: &BTreeMap<u64, Peer>,
        controller: Option<u64>,
        now: Duration,
    ) {
        self.serving.is_surveying = false;
        if let Some(controller) = controller.filter(|_| !self.hears_leader(now))
            && self.serving.reported.replace(controller) != Some(controller)
        {
            tracing::warn!(
                controller,
                "the controller responds, but does not connect to this broker: check the \
                 firewalls, and that cluster.advertised.listener resolves to this broker there"
            );
        }
        if !self.is_lost(now) || self.serving.registration.is_none() {
            return;
        }
        let is_silent = |id: &&u64| peers.get(id) == Some(&Peer::Silent);
        let can_continue =
            |set: &BTreeSet<u64>| set.iter().filter(is_silent).count() > set.len() / 2;
        let is_isolated = peers.values().any(|peer| *peer == Peer::HasFenced)
            || self.raft.voters.iter().any(can_continue);
        if !std::mem::replace(&mut self.serving.is_isolated, is_isolated) && is_isolated {
            tracing::warn!(
                "this broker has no contact with the metadata leader, and other brokers may have \
                 taken over: it refuses clients until the contact returns"
            );
        }
    }
}
