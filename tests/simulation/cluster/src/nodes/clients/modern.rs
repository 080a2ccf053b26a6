//! Members of a consumer group (KIP-848). They join, leave, crash and stall. A partition never has
//! two owners, and a former owner cannot commit for it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use parking_lot::Mutex;
use strandline_protocol::ErrorCode::{FencedMemberEpoch, StaleMemberEpoch, UnknownMemberId};
use strandline_protocol::Uuid;
use strandline_protocol::messages::ConsumerGroupHeartbeatRequest;
use strandline_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use strandline_supervisor::spawn_owned;
use tokio::time::sleep;

use super::offsets::Membership;
use super::{
    Clients, Session, To, check, expect_refusal, expect_retriable_or, final_refusal, refusal,
};
use crate::nodes::plan::{Place, SESSION_TIMEOUT};
use crate::simulator::process::now;
use crate::simulator::random::{self, millis, pick};
use crate::simulator::trace::fail;

pub(super) const GROUP: &str = "modern";

/// The member that got a partition last.
#[derive(Debug)]
struct Owner {
    member: Membership,
    /// The coordinator cannot take the partition away before this time, unless the member returns it.
    until: Duration,
}

type Owners = Arc<Mutex<BTreeMap<Place, Owner>>>;

struct Member<'a> {
    clients: &'a Clients,
    session: &'a Session,
    owners: &'a Owners,
    own: Membership,
    topic_id: Uuid,
    /// When the last heartbeat was sent that was accepted, and left it nothing to give up.
    heard: Duration,
    revocation_time: Duration,
    /// The assignment that it follows once it has given up its other partitions.
    delayed: Option<Vec<Place>>,
}

pub(super) fn start(clients: &Clients, members: usize) {
    clients.work.lock().groups.extend((members > 0).then_some(GROUP));
    let owners = Owners::default();
    for _ in 0..members {
        spawn_owned(run(clients.clone(), Arc::clone(&owners)));
    }
}

async fn run(clients: Clients, owners: Owners) {
    let (session, worker) = (clients.connect_unreliably().await, clients.worker("a consumer"));
    loop {
        let own = Membership { group: GROUP, id: random::uuid().to_string(), ..Default::default() };
        let (clients, session, owners) = (&clients, &session, &owners);
        let revocation_time = SESSION_TIMEOUT * pick(&[0, 3, 3]) / 4;
        let (topic_id, heard) = (Uuid::ZERO, Duration::ZERO);
        let (mut member, mut result) = (
            Member {
                clients,
                session,
                owners,
                own,
                topic_id,
                heard,
                revocation_time,
                delayed: None,
            },
            Ok(()),
        );
        while result.is_ok() && !clients.misbehaves(20) {
            result = member.poll().await.inspect(|()| worker.finish());
        }
        if let Err(error) = result {
            let allowed = [UnknownMemberId, FencedMemberEpoch, StaleMemberEpoch];
            expect_retriable_or(&allowed, format_args!("a consumer"), &error);
            session.recover(&error).await;
        }
        if !clients.misbehaves(4) {
            member.release(&[]);
            member.own.epoch = -1;
            drop(member.send_heartbeat().await);
        }
        // The others take its partitions meanwhile, and then have to give some back.
        sleep(millis(0..4_000)).await;
    }
}

impl Member<'_> {
    async fn poll(&mut self) -> Result<()> {
        self.clients.pause().await;
        self.heartbeat().await?;
        if self.delayed.is_some() {
            return Ok(());
        }
        self.own.read(self.clients, self.session).await;
        if self.clients.misbehaves(40) {
            sleep(SESSION_TIMEOUT + millis(0..5_000)).await;
        }
        self.own.commit(self.clients, self.session).await
    }

    /// Repeats the heartbeat until the coordinator answers, because members outlive their coordinator.
    async fn heartbeat(&mut self) -> Result<()> {
        let mut failures = 0;
        let (sent, assigned) = loop {
            let sent = now();
            match self.send_heartbeat().await {
                Ok(assigned) => break (sent, assigned),
                Err(error) if final_refusal(&error).is_none() && self.own.epoch > 0 => {
                    failures += 1;
                    self.session.recover(&error).await;
                }
                Err(error) => {
                    // As in Kafka, the coordinator remembers only one former epoch.
                    let is_behind = failures > 1 && refusal(&error) == Some(FencedMemberEpoch);
                    if self.own.epoch > 0 && now() < self.heard + SESSION_TIMEOUT && !is_behind {
                        fail(format_args!(
                            "{:?} was heard at {:?}: {error:#}",
                            self.own, self.heard
                        ));
                    }
                    return Err(error);
                }
            }
        };
        let owned: Vec<_> = self.own.positions.keys().copied().collect();
        let assigned = assigned.or_else(|| self.delayed.take()).unwrap_or_else(|| owned.clone());
        // An application takes time to give partitions up. Its rebalance timeout runs meanwhile.
        if owned.iter().any(|place| !assigned.contains(place)) {
            self.session.note("revocations");
            if now() < self.heard + self.revocation_time {
                self.delayed = Some(assigned);
                return Ok(());
            }
        } else {
            self.heard = sent;
        }
        self.delayed = None;
        self.release(&assigned);
        for zombie in self.claim(&assigned) {
            let accepted = zombie.send_commit(self.session).await;
            expect_refusal(format_args!("the commit of {zombie:?}"), &accepted);
        }
        if assigned != owned {
            self.own.take(self.session, &assigned).await?;
        }
        Ok(())
    }

    /// Returns all partitions but those that it keeps.
    fn release(&mut self, kept: &[Place]) {
        self.own.positions.retain(|place, _| kept.contains(place));
        for (place, owner) in &mut *self.owners.lock() {
            if owner.member.id == self.own.id && !kept.contains(place) {
                owner.until = Duration::ZERO;
            }
        }
    }

    /// Becomes the owner of these partitions, and returns their former owners.
    fn claim(&self, assigned: &[Place]) -> Vec<Membership> {
        let (mut owners, mut zombies) = (self.owners.lock(), Vec::new());
        // An answer that took this long may be older than that of the next owner.
        for place in assigned.iter().filter(|_| now() < self.heard + SESSION_TIMEOUT) {
            let member = Membership { positions: [(*place, 0)].into(), ..self.own.clone() };
            let former =
                owners.insert(*place, Owner { member, until: self.heard + SESSION_TIMEOUT });
            let Some(former) = former.filter(|it| it.member.id != self.own.id) else { continue };
            if now() < former.until {
                fail(format_args!("{:?} got {place:?}, which {former:?} still has", self.own));
            }
            self.session.note("assignments");
            // As in Kafka, a member may commit anything in its current epoch, which it keeps while it
            // returns partitions.
            zombies.push(Membership { epoch: former.member.epoch - 1, ..former.member });
        }
        zombies
    }

    /// Returns its partitions if the response names them.
    async fn send_heartbeat(&mut self) -> Result<Option<Vec<Place>>> {
        let topic = self.clients.plan.topics[0].name;
        let partitions: Vec<_> = self.own.positions.keys().map(|place| place.1).collect();
        let owned = (!partitions.is_empty())
            .then_some(TopicPartitions { topic_id: self.topic_id, partitions });
        let request = ConsumerGroupHeartbeatRequest {
            group_id: GROUP.into(),
            member_id: self.own.id.as_str().into(),
            member_epoch: self.own.epoch,
            rebalance_timeout_ms: i32::try_from(SESSION_TIMEOUT.as_millis())?,
            subscribed_topic_names: Some(vec![topic.into()]),
            server_assignor: (self.own.epoch == 0).then(|| pick(&["uniform", "range"]).into()),
            topic_partitions: Some(owned.into_iter().collect()),
            ..Default::default()
        };
        let response = self.session.send(To::Group(GROUP), &request, 1).await?;
        tracing::debug!("{:?} gets {response:?}", self.own);
        check(response.error_code).context("ConsumerGroupHeartbeat")?;
        if response.member_epoch < self.own.epoch {
            fail(format_args!("{:?} goes back to epoch {}", self.own, response.member_epoch));
        }
        self.own.epoch = response.member_epoch;
        let Some(mut assignment) = response.assignment else { return Ok(None) };
        let Some(mut found) = assignment.topic_partitions.pop() else {
            return Ok(Some(Vec::new()));
        };
        self.topic_id = found.topic_id;
        found.partitions.sort_unstable();
        Ok(Some(found.partitions.into_iter().map(|it| (topic, it)).collect()))
    }
}
