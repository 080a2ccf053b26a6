//! The dead-letter queue (KIP-1191) has a copy of every record that was rejected, whoever died meanwhile.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use strandline_harness::clients::Delivery;
use strandline_harness::command::Cmd;
use strandline_harness::tools;

use super::TIMEOUT;

const QUEUE: &str = "dlq.queue";

pub(super) const BROKER_SETTINGS: &[(&str, &str)] = &[
    ("errors.deadletterqueue.auto.create.topics.enable", "true"),
    ("group.share.min.record.lock.duration.ms", "2000"),
];

pub(super) const GROUP_SETTINGS: &[(&str, &str)] = &[
    ("errors.deadletterqueue.topic.name", QUEUE),
    ("errors.deadletterqueue.copy.record.enable", "true"),
    ("share.release.delay.ms", "20"),
];

/// The group has finished all records of `topic`, so that the queue is complete.
pub(super) fn check(bootstrap: &str, topic: &str, deliveries: &[Delivery]) -> Result<()> {
    let place = |record: &Value| (record["partition"].to_string(), record["offset"].to_string());
    let originals: BTreeMap<_, _> =
        read(bootstrap, topic)?.into_iter().map(|r| (place(&r), r)).collect();
    let mut dead = BTreeSet::new();
    for letter in read(bootstrap, QUEUE)? {
        let headers = letter["headers"].as_array().context("a letter has no headers")?;
        let header = |name: &str| {
            let pair = headers.chunks(2).find(|pair| pair[0] == format!("__dlq.errors.{name}"));
            pair.and_then(|pair| pair[1].as_str()).unwrap_or_default().to_owned()
        };
        let origin = (header("partition"), header("offset"));
        let original = originals.get(&origin).filter(|_| header("topic") == topic);
        let original = original.with_context(|| format!("no record is the origin of {letter}"))?;
        let is_copy = ["key", "payload"].iter().all(|field| letter[field] == original[field]);
        ensure!(is_copy, "{letter} is no copy of {original}");
        let is_rejected =
            header("message").contains("rejected") && origin.1.parse::<i64>()? % 101 == 3;
        ensure!(is_rejected || header("delivery.count") == "5", "{letter} was not given up");
        dead.insert(origin);
    }
    let rejected = deliveries.iter().filter(|delivery| delivery.offset % 101 == 3);
    let rejected: BTreeSet<_> =
        rejected.map(|d| (d.partition.to_string(), d.offset.to_string())).collect();
    let missing: Vec<_> = rejected.difference(&dead).collect();
    ensure!(!rejected.is_empty() && missing.is_empty(), "the queue lacks {missing:?}");
    Ok(())
}

fn read(bootstrap: &str, topic: &str) -> Result<Vec<Value>> {
    let kcat =
        Cmd::new(tools::kcat()?).args(["-C", "-e", "-q", "-J", "-b", bootstrap, "-t", topic]);
    kcat.timeout(TIMEOUT).output()?.lines().map(|line| Ok(serde_json::from_str(line)?)).collect()
}
