//! The recovery point with default intervals, while the store never answers 1% of the PUTs.
//!
//! The true one follows from the times at which the producer got its acknowledgements, and at which
//! the store got the tails with those records. The reported one is that of the health report.

use std::collections::HashMap;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use futures::TryStreamExt as _;
use object_store::{ObjectStore as _, ObjectStoreExt as _};
use rand::Rng as _;
use rand::rngs::SmallRng;
use serde_json::Value;
use strandline_harness::http::get_ok;
use strandline_protocol::clock::{Clock as _, SystemClock};
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::{RecordBatchBuilder, batch_headers};

use super::TOPIC;
use crate::cloud::Store;
use crate::compare::Run;
use crate::connection::Connection;
use crate::load::{check, create_topic, frame};
use crate::row::{Row, Target};
use crate::system::{admin_address, single_settings};

/// Each partition gets one record per step. The first fills tail objects, and the second has to
/// wait for the end of each interval. Neither fills a segment.
const RECORD_BYTES: [usize; 2] = [250_000, 100];
const STEP: Duration = Duration::from_millis(250);

/// A record in each partition, whose offset is the number of the step, and then a health report.
struct Step {
    acknowledged_ms: [i64; 2],
    answered_ms: i64,
    reported_seconds: i64,
}

struct Measured {
    highest_true_ms: i64,
    highest_reported_seconds: i64,
    understatements: usize,
}

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    let round =
        |round| run.on_empty_directory(&run.strandline, &mut |_, dir| measure(run, dir, round));
    let rounds = (0..run.rounds()).map(round).collect::<Result<Vec<_>>>()?;
    let worst = |name: &str, unit, limit, figure: fn(&Measured) -> f64| {
        let worst = rounds.iter().map(figure).fold(0.0, f64::max);
        Row::new(format!("unanswered PUTs: {name}"), unit, &[worst], &[], Target::AtMost(limit))
    };
    Ok(vec![
        worst("highest true recovery point", "s", 60.0, |it| it.highest_true_ms as f64 / 1e3),
        worst("highest reported recovery point", "s", 60.0, |it| {
            it.highest_reported_seconds as f64
        }),
        worst("reports better than the truth", "reports", 0.0, |it| it.understatements as f64),
    ])
}

fn measure(run: &Run, dir: &Path, round: usize) -> Result<Measured> {
    let store = Store::start()?;
    let (bootstrap, mut settings) = single_settings(dir, None)?;
    settings.push(format!("tier.url={}", store.url()));
    // So that `arrivals` can read the tails. Random records would not shrink anyway.
    settings.push("tier.compression=none".to_owned());
    let mut broker = run.strandline.spawn_with(dir, bootstrap, &settings)?;
    broker.wait_until_listening()?;
    create_topic(&broker.bootstrap, TOPIC, 2)?;
    run.strandline.administer(dir, &["tier", "snapshot"])?;
    store.lose_puts(round);
    let duration = Duration::from_secs(if run.quick { 150 } else { 900 });
    let steps = write(&broker.bootstrap, &admin_address(dir)?, duration)?;
    broker.kill()?;
    let end_ms = SystemClock::default().unix_millis();
    let (lost, puts) = store.lost_puts();
    eprintln!("    {lost} of {puts} PUTs were not answered; {} reports", steps.len());
    ensure!(lost > 0, "every PUT was answered");
    let arrivals = tokio::runtime::Runtime::new()?.block_on(arrivals(&store))?;

    // For each record, the time during which a restore would have lacked it.
    let mut waits = Vec::new();
    for partition in 0..RECORD_BYTES.len() {
        let mut stored_ms = 0;
        for (step, offset) in steps.iter().zip(0..) {
            // A record after a gap cannot be restored.
            stored_ms =
                arrivals.get(&(partition, offset)).copied().unwrap_or(end_ms).max(stored_ms);
            waits.push(step.acknowledged_ms[partition]..stored_ms);
        }
    }
    let understates = |step: &&Step| {
        let claimed_ms = step.acknowledged_ms[1] - step.reported_seconds * 1_000;
        waits.iter().any(|wait| wait.start < claimed_ms && wait.end > step.answered_ms)
    };
    Ok(Measured {
        highest_true_ms: waits.iter().map(|wait| wait.end - wait.start).max().unwrap_or(0),
        highest_reported_seconds: steps.iter().map(|it| it.reported_seconds).max().unwrap_or(0),
        understatements: steps.iter().filter(understates).count(),
    })
}

fn write(bootstrap: &str, admin: &str, duration: Duration) -> Result<Vec<Step>> {
    let clock = SystemClock::default();
    let mut connection = Connection::open(bootstrap)?;
    let mut steps = Vec::new();
    let started = Instant::now();
    while started.elapsed() < duration {
        let mut acknowledged_ms = [0; 2];
        for ((bytes, time), partition) in
            RECORD_BYTES.into_iter().zip(&mut acknowledged_ms).zip(0..)
        {
            let mut frame = frame(TOPIC, partition, &random_record(bytes)?)?;
            let id = connection.send(&mut frame)?;
            check(&mut connection, id, &frame)?;
            *time = clock.unix_millis();
        }
        let health: Value = serde_json::from_str(&get_ok(admin, "/v1/health")?)?;
        let reported_seconds =
            health["recovery_point_seconds"].as_i64().context("no recovery point")?;
        steps.push(Step { acknowledged_ms, answered_ms: clock.unix_millis(), reported_seconds });
        std::thread::sleep(STEP);
    }
    Ok(steps)
}

/// Equal records would be compressed to almost nothing.
fn random_record(bytes: usize) -> Result<Bytes> {
    let mut value = vec![0_u8; bytes];
    rand::make_rng::<SmallRng>().fill_bytes(&mut value);
    let mut builder = RecordBatchBuilder::new(Codec::None);
    builder.append(SystemClock::default().unix_millis(), None, Some(&value), &[])?;
    Ok(builder.build()?)
}

/// By partition and offset, the time at which the store first got a record. A tail begins with its
/// batches, whose sizes tell their partitions.
async fn arrivals(store: &Store) -> Result<HashMap<(usize, i64), i64>> {
    let client = store.client()?;
    let mut tails: Vec<_> = client.list(Some(&"tier".into())).try_collect().await?;
    tails.retain(|object| object.location.extension() == Some("tail"));
    tails.sort_by_key(|tail| tail.last_modified);
    let mut arrivals = HashMap::new();
    for tail in tails {
        let bytes = client.get(&tail.location).await?.bytes().await?;
        for (_, batch) in batch_headers(&bytes) {
            let partition = usize::from(batch.total_len() < RECORD_BYTES[0]);
            let stored_ms = tail.last_modified.timestamp_millis();
            arrivals.entry((partition, batch.base_offset)).or_insert(stored_ms);
        }
    }
    Ok(arrivals)
}
