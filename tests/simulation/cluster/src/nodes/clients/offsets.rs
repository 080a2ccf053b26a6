//! What the members of all consumer groups share: they read the first topic and commit. Committed
//! offsets never move back, and no zombie commits (I13, I14).

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use strandline_client::{EARLIEST, Isolation};
use strandline_protocol::ErrorCode::OffsetOutOfRange;
use strandline_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_protocol::messages::{OffsetCommitRequest, OffsetFetchRequest};

use super::{
    Clients, Session, To, check, classic, expect_retriable, modern, refusal, transactions,
};
use crate::nodes::plan::Place;
use crate::simulator::process::now;
use crate::simulator::random::pick;
use crate::simulator::trace::fail;

/// Groups without members, which have different coordinators.
const SIMPLE_GROUPS: [&str; 3] = ["simple-a", "simple-b", "simple-c"];

/// The last version of OffsetFetch for a single group.
const ONE_GROUP: i16 = 7;

/// The last version of OffsetCommit with topic names.
const COMMIT_BY_NAME: i16 = 9;

/// A member's place in its group, with the next offset of each of its partitions.
#[derive(Debug, Clone, Default)]
pub(super) struct Membership {
    pub(super) group: &'static str,
    pub(super) id: String,
    pub(super) instance: Option<String>,
    /// Its generation or its member epoch.
    pub(super) epoch: i32,
    pub(super) positions: BTreeMap<Place, i64>,
}

impl Membership {
    /// Gives up all other partitions, and continues the new ones at their committed offsets.
    pub(super) async fn take(&mut self, session: &Session, assigned: &[Place]) -> Result<()> {
        self.positions.retain(|place, _| assigned.contains(place));
        let committed = session.committed(self.group).await?;
        for place in assigned {
            let offset = match committed.get(&place.1) {
                Some((offset, _)) => *offset,
                None => session.offset(*place, EARLIEST, Isolation::ReadCommitted).await?,
            };
            self.positions.entry(*place).or_insert(offset);
        }
        Ok(())
    }

    /// Reads once from each partition. It stays in the group if that fails.
    pub(super) async fn read(&mut self, clients: &Clients, session: &Session) {
        for (place, next) in &mut self.positions {
            match session.fetch(To::Leader(*place), *place, *next, Isolation::ReadCommitted).await {
                Ok(fetched) => {
                    *next = clients.ledger.lock().check_fetch(*place, *next, &fetched, true)
                }
                // Retention has passed the group while all machines were off.
                Err(error) if refusal(&error) == Some(OffsetOutOfRange) => {
                    let start = session.offset(*place, EARLIEST, Isolation::ReadCommitted).await;
                    *next = start.unwrap_or(0).max(*next);
                }
                Err(error) => return session.recover(&error).await,
            }
        }
    }

    pub(super) async fn commit(&self, clients: &Clients, session: &Session) -> Result<()> {
        let entries = || self.positions.iter().map(|(place, at)| ((self.group, *place), *at));
        for (key, offset) in entries() {
            clients.ledger.lock().commits.entry(key).or_default().sent.insert(offset);
        }
        self.send_commit(session).await?;
        for (key, offset) in entries() {
            let mut ledger = clients.ledger.lock();
            let highest = &mut ledger.commits.entry(key).or_default().highest_acknowledged;
            *highest = Some(offset).max(*highest);
        }
        Ok(())
    }

    pub(super) async fn send_commit(&self, session: &Session) -> Result<()> {
        let Some(((topic, _), _)) = self.positions.first_key_value() else { return Ok(()) };
        let partition = |(place, offset): (&Place, &i64)| OffsetCommitRequestPartition {
            partition_index: place.1,
            committed_offset: *offset,
            ..Default::default()
        };
        let request = OffsetCommitRequest {
            group_id: self.group.into(),
            generation_id_or_member_epoch: self.epoch,
            member_id: self.id.as_str().into(),
            group_instance_id: self.instance.as_deref().map(Into::into),
            topics: vec![OffsetCommitRequestTopic {
                name: (*topic).into(),
                partitions: self.positions.iter().map(partition).collect(),
                ..Default::default()
            }],
            ..Default::default()
        };
        let response = session.send(To::Group(self.group), &request, COMMIT_BY_NAME).await?;
        let mut codes = response.topics[0].partitions.iter().map(|found| found.error_code);
        codes.try_for_each(check).with_context(|| format!("commit as {self:?}"))?;
        session.note("commits acknowledged");
        Ok(())
    }
}

impl Session {
    /// The stable offsets of a group in the first topic, each with its metadata.
    pub(super) async fn committed(&self, group: &str) -> Result<BTreeMap<i32, (i64, String)>> {
        let request = OffsetFetchRequest {
            group_id: group.into(),
            topics: None,
            require_stable: true,
            ..Default::default()
        };
        let response = self.send(To::Group(group), &request, ONE_GROUP).await?;
        check(response.error_code)?;
        let mut offsets = BTreeMap::new();
        for found in response.topics.into_iter().flat_map(|topic| topic.partitions) {
            check(found.error_code)?;
            let metadata = found.metadata.unwrap_or_default().to_string();
            offsets.insert(found.partition_index, (found.committed_offset, metadata));
        }
        Ok(offsets)
    }
}

pub(super) async fn audit(clients: Clients) {
    let session = clients.connect().await;
    loop {
        for _ in 0..5 {
            clients.pause().await;
        }
        if let Err(error) = check_offsets(&clients, &session).await {
            expect_retriable(format_args!("OffsetFetch"), &error);
            session.recover(&error).await;
        }
    }
}

pub(super) async fn check_offsets(clients: &Clients, session: &Session) -> Result<()> {
    for group in [classic::GROUP, modern::GROUP] {
        let before = clients.ledger.lock().commits.clone();
        let found = session.committed(group).await?;
        for ((_, place), commits) in before.iter().filter(|(key, _)| key.0 == group) {
            let offset = found.get(&place.1).map(|(offset, _)| *offset);
            let was_sent = |offset| {
                let mut ledger = clients.ledger.lock();
                let commits = ledger.commits.entry((group, *place)).or_default();
                commits.sent.contains(&offset)
                    || commits.moved.as_mut().map(|moved| moved.insert(offset)).is_some()
            };
            if offset < commits.highest_acknowledged || !offset.is_none_or(was_sent) {
                let expected = commits.highest_acknowledged;
                fail(format_args!("group {group} has {offset:?} in {place:?}, after {expected:?}"));
            }
        }
    }
    for id in transactions::IDS {
        let expected = clients.ledger.lock().transactional_offsets.get(id).copied();
        let found =
            session.committed(id).await?.remove(&0).map(|(_, number)| number.parse().unwrap());
        if let Some(number) = found {
            let mut ledger = clients.ledger.lock();
            ledger.decide(number, true);
            let last = ledger.transactional_offsets.entry(id).or_default();
            *last = number.max(*last);
        }
        if found < expected {
            fail(format_args!("{id} has the offsets of transaction {found:?}, after {expected:?}"));
        }
    }
    Ok(())
}

/// Commits one offset at a time, tells the checks of progress how long it waits, and reads it back.
pub(super) async fn commit_steadily(clients: Clients) {
    let (session, worker) = (clients.connect().await, clients.worker("the steady committer"));
    let (group, place) = (pick(&SIMPLE_GROUPS), clients.plan.places()[0]);
    // An attempt without an answer may arrive after later commits.
    let unanswered = parking_lot::Mutex::new(Vec::new());
    for offset in 0..i64::MAX {
        clients.pause().await;
        clients.pause_writer().await;
        let positions = [(place, offset)].into();
        let member = Membership { group, epoch: -1, positions, ..Membership::default() };
        clients.work.lock().commit_waits_since = Some(now());
        let attempt = || async {
            member.send_commit(&session).await.inspect_err(|_| unanswered.lock().push(offset))
        };
        session.persist("a commit", attempt).await;
        clients.work.lock().commit_waits_since = None;
        let found = session.persist("OffsetFetch", || session.committed(group)).await;
        let found = found.get(&place.1).map(|(offset, _)| *offset);
        if !found.is_some_and(|it| it == offset || unanswered.lock().contains(&it)) {
            fail(format_args!("group {group} has {found:?}, after a commit of {offset}"));
        }
        worker.finish();
    }
}
