//! A client that asks for offsets: the first and the latest, by time, and of leader epochs. It names
//! the newest leader epoch, so no deposed leader may answer, and no answer may be outdated.

use anyhow::{Context as _, Result};
use strandline_client::{EARLIEST, Isolation, LATEST};
use strandline_protocol::messages::OffsetForLeaderEpochRequest;
use strandline_protocol::messages::list_offsets_request::ListOffsetsPartition;
use strandline_protocol::messages::list_offsets_response::ListOffsetsPartitionResponse;
use strandline_protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};

use super::{Clients, Session, To, check, expect_refusal, expect_retriable};
use crate::cluster::node_id;
use crate::nodes::plan::Place;
use crate::simulator::process::true_unix_millis;
use crate::simulator::random::{self, pick};
use crate::simulator::trace::{self, fail};

struct Lookup<'a> {
    clients: &'a Clients,
    session: &'a Session,
    place: Place,
    leader: To<'a>,
    epoch: i32,
    /// What was known of the log when `epoch` was the newest.
    start: i64,
    end: i64,
}

pub(super) async fn look_up(clients: Clients) {
    let (session, worker) = (clients.connect().await, clients.worker("look-ups of offsets"));
    loop {
        clients.pause().await;
        let place = pick(&clients.plan.places());
        let Some(registered) = clients.insight.registration(place) else { continue };
        let (leader, epoch) = (To::Broker(node_id(registered.leader)), registered.leader_epoch);
        let (start, end, newest_epoch) = {
            let partition = &clients.ledger.lock().partitions[&place];
            (partition.log.start, partition.log.end(), partition.newest_epoch)
        };
        // The brokers that knew of a later epoch may all be down.
        if registered.leader < 0 || epoch < newest_epoch {
            continue;
        }
        let lookup =
            Lookup { clients: &clients, session: &session, place, leader, epoch, start, end };
        let result = match random::range(0..4) {
            0 => lookup.ends().await,
            1 => lookup.end_of_epoch().await,
            _ => lookup.by_time().await,
        };
        match result {
            Ok(()) => worker.finish(),
            Err(error) => {
                expect_retriable(format_args!("a look-up in {place:?}"), &error);
                session.recover(&error).await;
            }
        }
    }
}

impl Lookup<'_> {
    async fn list(&self, timestamp: i64, epoch: i32) -> Result<ListOffsetsPartitionResponse> {
        let asked =
            ListOffsetsPartition { timestamp, current_leader_epoch: epoch, ..Default::default() };
        self.session.list_offset(self.leader, self.place, asked, Isolation::ReadUncommitted).await
    }

    async fn ends(&self) -> Result<()> {
        let Self { place, start, end, epoch, .. } = *self;
        let (first, latest) = (self.list(EARLIEST, epoch).await?, self.list(LATEST, epoch).await?);
        if first.offset < start || latest.offset < end {
            fail(format_args!(
                "{place:?} has {}..{}, after {start}..{end}",
                first.offset, latest.offset
            ));
        }
        if epoch > 0 {
            let outdated = self.list(LATEST, epoch - 1).await;
            expect_refusal(format_args!("a former leader epoch of {place:?}"), &outdated);
        }
        Ok(())
    }

    async fn by_time(&self) -> Result<()> {
        let time = {
            let log = &self.clients.ledger.lock().partitions[&self.place].log;
            let record = log.entries(random::range(0..=self.end)..i64::MAX).next();
            record.map_or_else(true_unix_millis, |(_, it, _)| it.timestamp) + random::range(-1..=1)
        };
        let found = self.list(time, self.epoch).await?;
        trace::count("look-ups by time", 1);
        let mut ledger = self.clients.ledger.lock();
        let (kept, log) = (ledger.first_kept(self.place), &ledger.partitions[&self.place].log);
        let passed = if found.offset < 0 { self.end } else { found.offset };
        let mut passed = log.entries(kept.min(passed)..passed).filter(|_| !log.may_be_compacted);
        let known = log.entries(found.offset..found.offset + 1).next().map(|(_, it, _)| it);
        let problem = if let Some(earlier) = passed.find(|(_, it, _)| it.timestamp >= time) {
            format!("has passed {earlier:?}")
        } else if known.is_some_and(|it| it.timestamp != found.timestamp || it.timestamp < time) {
            format!("has found {known:?}")
        } else if (0..self.start).contains(&found.offset) {
            "has found a deleted record".to_owned()
        } else {
            return Ok(());
        };
        fail(format_args!("a look-up of {time} in {:?} {problem}: {found:?}", self.place));
        Ok(())
    }

    /// A consumer that has read a batch must not be told that the log was truncated before it.
    async fn end_of_epoch(&self) -> Result<()> {
        let Self { place, .. } = *self;
        let seen = self.clients.ledger.lock().partition(place).epochs.clone();
        if seen.is_empty() {
            return Ok(());
        }
        let (&leader_epoch, offsets) = seen.iter().nth(random::range(0..seen.len())).unwrap();
        let partitions = vec![OffsetForLeaderPartition {
            partition: place.1,
            current_leader_epoch: self.epoch,
            leader_epoch,
        }];
        let topics = vec![OffsetForLeaderTopic { topic: place.0.into(), partitions }];
        let request = OffsetForLeaderEpochRequest { replica_id: -1, topics };
        let found = self
            .session
            .send(self.leader, &request, 4)
            .await?
            .topics
            .remove(0)
            .partitions
            .remove(0);
        check(found.error_code).context("OffsetForLeaderEpoch")?;
        trace::count("look-ups of epochs", 1);
        let next = seen.range(leader_epoch + 1..).next().map_or(i64::MAX, |(_, it)| it.start);
        let is_right =
            found.leader_epoch == leader_epoch && (offsets.end..=next).contains(&found.end_offset);
        if !is_right && self.clients.ledger.lock().first_kept(place) < offsets.end {
            fail(format_args!("epoch {leader_epoch} of {place:?} has {offsets:?}, but {found:?}"));
        }
        Ok(())
    }
}
