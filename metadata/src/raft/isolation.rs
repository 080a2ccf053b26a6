//! Detects that this broker is cut off from a majority that continues without it.
//!
//! Its image then names leaders that others have replaced, so it must send its clients elsewhere.
//! If no such majority can exist, its image is still the newest one, and it keeps serving.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_transport::Link;

use super::leader_contact::{LeaderContact, LeaseTimes};
use super::leadership::Leadership;
use super::messages::Request;
use super::network;
use crate::records::{ReadAnswer, ReadRequest, RegisterBroker};

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// What this node has learned from another member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Peer {
    /// Its image shows this broker as fenced.
    HasFenced,
    /// It responds, or its process has exited.
    Accounted,
    Silent,
}

pub(super) struct Isolation {
    pub(super) link: Arc<dyn Link>,
    pub(super) leadership: Leadership,
    pub(super) contact: Arc<LeaderContact>,
    /// `None` while this broker starts or stops.
    pub(super) registration: Arc<Mutex<Option<RegisterBroker>>>,
    pub(super) leases: LeaseTimes,
}

impl Isolation {
    /// Runs as long as the node. The heartbeats end an isolation once the broker is live again.
    pub(super) async fn run(self) {
        let mut reported = None;
        loop {
            tokio::time::sleep(self.leases.interval).await;
            let is_registered = self.registration.lock().is_some();
            // A broker that starts asks too, so that a controller that cannot connect to it learns that it runs.
            if !self.contact.is_lost() || !is_registered && self.hears_leader() {
                reported = None;
                continue;
            }
            let (peers, controller) = self.ask_members().await;
            if let Some(controller) = controller.filter(|_| !self.hears_leader())
                && reported.replace(controller) != Some(controller)
            {
                tracing::warn!(
                    controller,
                    "the controller responds, but does not connect to this broker: check the \
                     firewalls, and that cluster.advertised.listener resolves to this broker there"
                );
            }
            if !self.contact.is_lost() || !is_registered {
                continue;
            }
            let is_isolated = is_isolated(&self.leadership.voters(), &peers);
            if is_isolated && !self.contact.is_isolated() {
                tracing::warn!(
                    "this broker has no contact with the metadata leader, and other brokers may \
                     have taken over: it refuses clients until the contact returns"
                );
            }
            self.contact.set_isolated(is_isolated);
        }
    }

    fn hears_leader(&self) -> bool {
        self.contact.has_heard_leader(2 * self.leases.session)
    }

    /// Also returns the member that has answered as the controller.
    async fn ask_members(&self) -> (BTreeMap<u64, Peer>, Option<u64>) {
        let (own, membership) = (self.leadership.own(), self.leadership.membership());
        let request = Request::ReadRequest(ReadRequest { node_id: own.cast_signed() });
        let others = membership.membership().nodes().map(|(id, _)| *id).filter(|id| *id != own);
        let asked = others.map(async |id| {
            let answer = network::ask::<ReadAnswer>(&self.link, id, &request);
            let answer = tokio::time::timeout(RESPONSE_TIMEOUT, answer).await;
            let leads = matches!(&answer, Ok(Ok(answer)) if answer.index >= 0);
            let peer = match answer {
                Ok(Ok(answer)) if answer.fenced => Peer::HasFenced,
                Ok(Ok(_)) => Peer::Accounted,
                _ if self.link.is_gone(id).await => Peer::Accounted,
                _ => Peer::Silent,
            };
            ((id, peer), leads.then_some(id))
        });
        let (peers, leaders): (_, Vec<_>) =
            futures::future::join_all(asked).await.into_iter().unzip();
        (peers, leaders.into_iter().flatten().next())
    }
}

/// Whether others have taken over, or the silent voters are enough to do so.
fn is_isolated(voters: &[BTreeSet<u64>], peers: &BTreeMap<u64, Peer>) -> bool {
    let is_silent = |id: &&u64| peers.get(id) == Some(&Peer::Silent);
    let has_majority = |set: &BTreeSet<u64>| set.iter().filter(is_silent).count() > set.len() / 2;
    peers.values().any(|peer| *peer == Peer::HasFenced) || voters.iter().any(has_majority)
}

#[cfg(test)]
mod tests {
    use super::Peer::{Accounted, HasFenced, Silent};
    use super::*;

    #[test]
    fn a_broker_is_isolated_only_if_others_can_continue_without_it() {
        for (voters, peers, expected) in [
            (&[1, 2, 3][..], &[Silent, Silent][..], true),
            (&[1, 2, 3], &[Accounted, Accounted], false),
            (&[1, 2, 3], &[Silent, Accounted], false),
            (&[1, 2, 3], &[Silent, HasFenced], true),
            (&[1, 2, 3, 4, 5], &[Accounted, Silent, Silent, Silent], true),
            (&[1, 2, 3], &[Accounted, Accounted, Silent, Silent], false),
            (&[2], &[Silent], true),
        ] {
            let answers = (2..).zip(peers.iter().copied()).collect();
            let found = is_isolated(&[voters.iter().copied().collect()], &answers);
            assert_eq!(found, expected, "{voters:?} {peers:?}");
        }
    }
}
