//! What has to hold at the end: the topics that are deleted vanish, and all others stay whole.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use futures::future::join_all;
use strandline_admin_api::types::{HolderKind, StartDrill, VerifyTier};
use strandline_protocol::Uuid;
use tokio::time::sleep;

use super::DAY;
use super::owner::{Owner, pick_any};
use super::reference::{Numbers, TIERED, Topic};
use super::search::number;
use super::session::Session;
use super::world::World;
use crate::simulator::process::now;
use crate::simulator::random::one_in;
use crate::simulator::trace::{self, fail};

const FORGET_INTERVAL: Duration = Duration::from_secs(5);

pub(super) async fn check(world: &World, owners: &mut [Owner]) {
    join_all(owners.iter_mut().map(|owner| Box::pin(owner.finish()))).await;
    let mut deleted = Numbers::new();
    for Owner { reference, .. } in &*owners {
        deleted
            .extend(reference.only_in(&reference.deleted.iter().map(|it| it.topic.id).collect()));
    }
    let disks = async || match world.search_disks(&deleted, BTreeSet::new()).await {
        Some(found) => bail!(found),
        None => Ok(()),
    };
    world.persist("the removal of deleted topics from the disks", disks).await;
    let session = &owners[0].session;
    if world.trash_retention < DAY {
        let store = async || check_store(session, &deleted).await;
        world.persist("the removal of deleted topics from the store", store).await;
        trace::count("records that the collector has removed", deleted.len() as u64);
    }
    join_all(owners.iter().map(Owner::compare_all)).await;
    check_backup(session).await;
}

/// A topic has objects only while it is tiered, or a topic that is tiered was copied from it.
async fn check_store(session: &Session, deleted: &Numbers) -> Result<()> {
    let topology = session.catch_up().await;
    let tiered = topology.topics().filter(|it| it.configs[TIERED] == "true");
    let needed: BTreeSet<Uuid> =
        tiered.flat_map(|it| it.origins.iter().chain([&it.id])).copied().collect();
    for object in session.world.objects().await {
        let topic_id = object.location.parts().nth(1).and_then(|it| it.as_ref().parse().ok());
        let is_needed = topic_id.is_none_or(|id: Uuid| needed.contains(&id));
        ensure!(is_needed, "no topic needs {}", object.location);
    }
    session.world.search_store(deleted).await.map_or(Ok(()), |found| bail!(found))
}

/// Nothing that was removed was needed by a topic or a restore point.
async fn check_backup(session: &Session) {
    let verify = async || {
        let operation = session.operate(VerifyTier { topic: None }).await?;
        let found = operation.verification.filter(|it| it.damaged > 0);
        found.inspect(|found| fail(format_args!("the store is damaged: {found:?}")));
        Ok(())
    };
    session.world.persist("the verification of the store", verify).await;
    let drill = async || {
        let report = session.operate(StartDrill { at_ms: None, light: false }).await?.drill;
        ensure!(report.as_ref().is_some_and(|report| report.passed), "{report:?}");
        Ok(())
    };
    session.world.persist("a drill", drill).await;
}

impl Owner {
    /// Deletes some topics, which may be the origins of others, and waits for its removals.
    async fn finish(&mut self) {
        let names: Vec<_> = self.reference.live.keys().cloned().collect();
        for name in names.iter().skip(1).filter(|_| one_in(2)) {
            self.delete(name).await;
        }
        let held = self.reference.live.values().filter(|topic| topic.forgetting.is_some());
        let held = pick_any(held.filter(|it| it.has_policy("compact"))).map(|it| it.name.clone());
        if let Some(name) = held.filter(|_| self.world.trash_retention < DAY) {
            self.finish_forgetting(&name).await;
        }
        join_all(self.erasures.drain(..)).await;
    }

    /// Nothing holds a value for long, once the topic has no clones.
    async fn finish_forgetting(&mut self, name: &str) {
        let began = now();
        while self.topic(name).forgetting.is_some() {
            let result = self.try_forget(name).await;
            let holders: Vec<_> =
                result.iter().flat_map(|it| &it.holders).map(|it| it.kind).collect();
            if holders.contains(&HolderKind::Clone)
                && let Some(other) = self.reference.live.keys().find(|it| *it != name).cloned()
            {
                self.delete(&other).await;
            } else if self.topic(name).forgetting.is_some() {
                self.world.check_deadline("forget", began, format_args!("{result:?}"));
                sleep(FORGET_INTERVAL).await;
            }
        }
    }

    /// A search that found nothing would let every removal pass.
    async fn find_newest(&self, topic: &Topic) -> Result<()> {
        let seen = self.read(topic).await?;
        let newest = seen[0].committed.records.last().and_then(|it| number(it.1.id.as_bytes()));
        let wanted: Numbers = newest.into_iter().collect();
        let is_found = wanted.is_empty()
            || self.world.search_disks(&wanted, BTreeSet::new()).await.is_some()
            || self.world.search_store(&wanted).await.is_some();
        ensure!(is_found, "the search misses {wanted:?} of {}", topic.name);
        Ok(())
    }

    async fn compare_all(&self) {
        for (name, topic) in &self.reference.live {
            self.compare(name).await;
            let expire = async || {
                let seen = self.read(topic).await?;
                ensure!(seen.iter().all(|log| log.uncommitted.records.is_empty()), "{seen:?}");
                Ok(())
            };
            if topic.is_expiring() {
                self.world.persist(&format!("the retention of {name}"), expire).await;
            } else {
                self.world.persist("a search", async || self.find_newest(topic).await).await;
            }
        }
        for node in self.world.nodes() {
            self.world.persist("a listing", async || self.compare_listing(node).await).await;
        }
    }
}
