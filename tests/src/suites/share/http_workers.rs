//! Workers that use the admin port of any broker, on an ordered queue. Some die with their records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::wait::wait_until;

use super::TIMEOUT;
use crate::suites::admin::Api;
use crate::suites::fixtures::state::{batch, with_client};

const WORKERS: usize = 16;
const KEYS: u64 = 1_000;
const PARTITIONS: u64 = 6;

/// One receive in so many is never answered.
const DEATH_RARITY: usize = 40;

/// A record's value is its number, and its key that number modulo [`KEYS`].
#[derive(Debug, Default)]
struct Progress {
    /// The records that a worker has decided to accept, and those for which that was confirmed.
    decided: BTreeSet<u64>,
    finished: BTreeSet<u64>,
}

pub(super) fn check(cluster: &mut Cluster, count: u64) -> Result<()> {
    let apis = NODES
        .iter()
        .map(|node| Ok(Api::new(cluster.admin_address(*node)?)))
        .collect::<Result<Vec<_>>>()?;
    let configs =
        json!({ "share.record.lock.duration.ms": "3s", "share.delivery.count.limit": "100" });
    let queue =
        json!({ "queue": "http", "partitions": PARTITIONS, "ordered": true, "configs": configs });
    apis[0].expect(201, "POST /v1/queues", &queue)?;
    fill(cluster, count)?;
    let (progress, receives, has_ended) =
        (Mutex::<Progress>::default(), AtomicUsize::new(0), AtomicBool::new(false));
    let decided = || progress.lock().map_or(count, |it| it.decided.len() as u64);
    std::thread::scope(|scope| {
        let work = || {
            let mut outcome = Ok(());
            while outcome.is_ok() && !has_ended.load(Ordering::Relaxed) {
                outcome = work_once(&apis, &progress, receives.fetch_add(1, Ordering::Relaxed));
            }
            has_ended.store(true, Ordering::Relaxed);
            outcome
        };
        let workers: Vec<_> = (0..WORKERS).map(|_| scope.spawn(work)).collect();
        let reach = |goal: u64| {
            wait_until("the workers make progress", TIMEOUT, || {
                Ok(decided() >= goal || has_ended.load(Ordering::Relaxed))
            })
        };
        let outcome = (1..).zip(&NODES[..2]).try_for_each(|(step, node)| {
            reach(step * count / 4)?;
            cluster.kill(*node)?;
            cluster.wait_for_live(NODES.len() - 1)?;
            cluster.start_again(*node)?;
            cluster.wait_for_sync()
        });
        let outcome = outcome.and_then(|()| reach(count));
        has_ended.store(true, Ordering::Relaxed);
        workers
            .into_iter()
            .try_for_each(|worker| worker.join().ok().context("a worker has panicked")?)
            .and(outcome)
    })
}

fn fill(cluster: &Cluster, count: u64) -> Result<()> {
    let mut partitions = BTreeMap::<u64, Vec<_>>::new();
    for number in 0..count {
        partitions
            .entry(number % KEYS % PARTITIONS)
            .or_default()
            .push([number % KEYS, number].map(|it| it.to_string()));
    }
    with_client(cluster.bootstrap(), async |client| {
        for (partition, records) in partitions {
            for records in records.chunks(100) {
                let records: Vec<_> =
                    records.iter().map(|[key, value]| (&**key, Some(&**value))).collect();
                client
                    .produce("http", partition.try_into()?, batch(&records, None)?.to_bytes())
                    .await?;
            }
        }
        Ok(())
    })
}

/// Receives at one broker, and acknowledges at the next. Either may be down.
fn work_once(apis: &[Api], progress: &Mutex<Progress>, turn: usize) -> Result<()> {
    let post = |at: usize, verb: &str, body: Value| {
        apis[at % apis.len()].expect(200, &format!("POST /v1/queues/http/{verb}"), &body)
    };
    let lock = || progress.lock().ok().context("a worker has panicked");
    let finished_before = lock()?.finished.clone();
    let Ok(received) = post(turn, "receive", json!({ "max_records": 20, "wait_ms": 500 })) else {
        return Ok(());
    };
    let mut records = BTreeMap::new();
    for record in received["records"].as_array().context("no records")? {
        let number: u64 = record["record"]["value"].as_str().context("no value")?.parse()?;
        ensure!(!finished_before.contains(&number), "{number} comes again after its acceptance");
        ensure!(
            number < KEYS || lock()?.decided.contains(&(number - KEYS)),
            "{number} overtakes its key"
        );
        records.insert(number, &record["receipt"]);
    }
    if records.is_empty() || turn.is_multiple_of(DEATH_RARITY) {
        return Ok(());
    }
    lock()?.decided.extend(records.keys());
    let accept = json!({ "accept": records.values().collect::<Vec<_>>() });
    if let Ok(answer) = post(turn + 1, "acknowledge", accept.clone()) {
        let refused = answer["refused"].as_array().context("no refusals")?;
        lock()?.finished.extend(
            records
                .iter()
                .filter(|(_, receipt)| !refused.contains(receipt))
                .map(|(number, _)| number),
        );
        if turn.is_multiple_of(7)
            && let Ok(again) = post(turn + 2, "acknowledge", accept)
        {
            ensure!(
                again["refused"].as_array().map(Vec::len) == Some(records.len()),
                "a receipt was taken twice: {again}"
            );
        }
    }
    Ok(())
}
