//! A topic that many consumers read as a queue.

use std::collections::BTreeMap;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use strandline_harness::apache_kafka::tool_at;
use strandline_harness::clients::{Client, Delivery, ShareMembers, Span, Topic};
use strandline_harness::wire::Wire;

use super::TIMEOUT;

const PARTITIONS: i32 = 4;

/// Consumers of one process.
const CONSUMERS: usize = 4;

/// `share.delivery.count.limit` where nothing else is set.
const DELIVERIES_MAX: i16 = 5;

/// A topic and its share group.
pub(super) struct Queue {
    pub(super) topic: Topic,
    /// The library of every other process of consumers; the rest use Java.
    pub(super) client: Client,
    /// Records of one [`Queue::write`].
    count: u64,
}

impl Queue {
    /// Creates the topic, and sets `configs` of the group.
    pub(super) fn create(
        bootstrap: &str,
        name: &str,
        count: u64,
        configs: &[(&str, &str)],
    ) -> Result<Self> {
        let topic = Topic { bootstrap: bootstrap.to_owned(), name: name.to_owned() };
        let queue = Self { topic, client: Client::Java, count };
        // The records have times of long ago.
        Wire::connect(bootstrap)?.create_topic(name, PARTITIONS, &[("retention.ms", "-1")])?;
        let configs = configs.iter().map(|(name, value)| format!(",{name}={value}"));
        let configs = format!("share.auto.offset.reset=earliest{}", configs.collect::<String>());
        tool_at(bootstrap, "ConfigCommand")?
            .args(["--entity-type", "groups", "--entity-name"])
            .args([&*queue.group(), "--alter", "--add-config", &configs])
            .timeout(TIMEOUT)
            .output()?;
        Ok(queue)
    }

    pub(super) fn group(&self) -> String {
        format!("{}-group", self.topic.name)
    }

    fn write(&self, times_before: u64) -> Result<()> {
        let span = Span { first: times_before * self.count, count: self.count };
        Client::FranzGo.produce(&self.topic, "writer", span, &["lz4", "none"])
    }

    fn join(&self, client: Client) -> Result<ShareMembers> {
        client.share(&self.topic, &self.group(), CONSUMERS)
    }

    /// Writes records and lets consumers finish them all.
    pub(super) fn finish(&self) -> Result<Vec<Delivery>> {
        self.write(0)?;
        let members = self.join(self.client)?;
        self.wait_until_finished(self.count)?;
        members.leave()
    }

    /// The same, while half of the consumers and whatever `dies` kills are lost in the middle.
    pub(super) fn finish_with_deaths(
        &self,
        dies: impl FnOnce() -> Result<()>,
    ) -> Result<Vec<Delivery>> {
        self.write(0)?;
        let (victims, survivors) = (self.join(self.client)?, self.join(Client::Java)?);
        let wanted = usize::try_from(self.count / 4)?;
        let deadline = Instant::now() + TIMEOUT;
        while victims.deliveries()?.len() + survivors.deliveries()?.len() < wanted {
            ensure!(Instant::now() < deadline, "no {wanted} deliveries within {TIMEOUT:?}");
            std::thread::sleep(std::time::Duration::from_millis(20));
        }
        let mut deliveries = victims.kill()?;
        dies()?;
        self.write(1)?;
        let late = self.join(self.client)?;
        self.wait_until_finished(2 * self.count)?;
        deliveries.extend(survivors.leave()?);
        deliveries.extend(late.leave()?);
        check(&deliveries, 2 * self.count).map(|()| deliveries)
    }

    /// Waits until the group has finished `count` records and has no more to do.
    fn wait_until_finished(&self, count: u64) -> Result<()> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let text = tool_at(&self.topic.bootstrap, "consumer.group.ShareGroupCommand")?
                .args(["--describe", "--group", &self.group()])
                .timeout(TIMEOUT)
                .output()?;
            // Group, topic, partition, start offset, lag.
            let rows = text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
            let rows = rows.filter(|row| row.get(1) == Some(&&*self.topic.name));
            let number = |row: &[&str], at: usize| row.get(at)?.parse::<u64>().ok();
            let sum = |at| rows.clone().map(|row| number(&row, at)).sum::<Option<u64>>();
            if (sum(3), sum(4)) == (Some(count), Some(0)) {
                return Ok(());
            }
            ensure!(Instant::now() < deadline, "not {count} finished within {TIMEOUT:?}:\n{text}");
        }
    }
}

/// Every record was delivered, none too often, and none was left after it was given back.
fn check(deliveries: &[Delivery], count: u64) -> Result<()> {
    let mut records: BTreeMap<(i32, i64), Vec<&Delivery>> = BTreeMap::new();
    for delivery in deliveries {
        records.entry((delivery.partition, delivery.offset)).or_default().push(delivery);
    }
    ensure!(records.len() as u64 == count, "{} of {count} records were delivered", records.len());
    for (record, deliveries) in records {
        let last = deliveries.iter().max_by_key(|delivery| delivery.count).context("none")?;
        ensure!(last.count <= DELIVERIES_MAX, "{record:?} was delivered {} times", last.count);
        ensure!(deliveries.len() <= usize::try_from(last.count)?, "{record:?}: {deliveries:?}");
        ensure!(last.is_final, "{record:?} was given back and did not come again: {deliveries:?}");
    }
    Ok(())
}
