//! `strandline tier home`: downloads the history of a topic to the local disks.
//!
//! The brokers do the work once the topic has `tier.local.copy` set. This command sets it and shows
//! the progress.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use strandline_admin::ends::EARLIEST_ON_ALL_DISKS;
use strandline_client::{Client, EARLIEST};
use strandline_settings::topic_settings::TIER_LOCAL_COPY;

use super::arguments::DataFormat;
use super::output::{self, note};
use super::topic::set_config;

/// Time between two progress checks.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A hint is printed after this long without progress.
const STALL_HINT_DELAY: Duration = Duration::from_secs(60);

pub(super) async fn run(client: &Client, topic: &str, format: DataFormat) -> Result<()> {
    let partitions = client.partitions(topic).await?;
    ensure!(!partitions.is_empty(), "there is no topic {topic}");
    set_config(client, topic, TIER_LOCAL_COPY.name, "true").await?;
    note(format!(
        "the brokers are downloading {topic} to their local disks, and continue if this command \
         exits. To cancel: strandline topic alter {topic} --unset {}",
        TIER_LOCAL_COPY.name
    ));
    let (mut shown, mut since) = (None, Instant::now());
    loop {
        let left = left(client, topic, &partitions).await?;
        if left == Some(0) {
            break;
        }
        if shown != Some(left) {
            note(match left {
                Some(left) => format!("offsets of {topic} not yet on every local disk: {left}"),
                None => {
                    "a replica is unavailable; its disk will be checked when it returns".to_owned()
                }
            });
            (shown, since) = (Some(left), Instant::now());
        } else if since.elapsed() >= STALL_HINT_DELAY {
            note(
                "no progress for a while; `strandline status` shows whether the object store fails \
                 or the topic does not fit on a disk",
            );
            since = Instant::now();
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    note(format!(
        "all replicas have all of {topic} on their disks. You can now disable tiering: strandline \
         topic alter {topic} --set remote.storage.enable=false --set \
         remote.log.delete.on.disable=true"
    ));
    if format == DataFormat::Json {
        output::json(&json!({ "topic": topic, "partitions": partitions.len() }))?;
    }
    Ok(())
}

/// How many offsets are missing on a local disk, `None` while a replica is unavailable.
async fn left(client: &Client, topic: &str, partitions: &[i32]) -> Result<Option<i64>> {
    let mut left = 0;
    for partition in partitions {
        let at = async |timestamp| client.offset_at(topic, *partition, timestamp).await;
        let start =
            at(EARLIEST).await?.context("the broker's response has no result for a partition")?;
        let Some(local) = at(EARLIEST_ON_ALL_DISKS).await? else {
            return Ok(None);
        };
        left += (local - start).max(0);
    }
    Ok(Some(left))
}
