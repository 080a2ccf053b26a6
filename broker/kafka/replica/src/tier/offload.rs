//! Moves the records of a topic from this broker's disk to the object store on request.
//!
//! The tier's driver uploads and deletes, with all its checks (I21). This only seals the segments,
//! tells the driver to keep nothing, and waits.

use std::sync::Arc;
use std::time::Duration;

use strandline_protocol::Uuid;
use strandline_settings::TopicConfig;
use strandline_tiering::Tier;
use thiserror::Error;
use tokio::time::Instant;

use crate::{Partition, Partitions};

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// An obstacle that lasts this long ends the wait.
const OBSTACLE_TIMEOUT: Duration = Duration::from_secs(10);

/// Why records stay on the disk.
#[derive(Debug, Error)]
pub enum OffloadError {
    /// The configs of the topic forbid it.
    #[error("{0}")]
    Config(&'static str),
    /// It may succeed later.
    #[error("partition {partition} is not offloaded, because {reason}")]
    Blocked {
        /// The first partition that is left.
        partition: i32,
        /// What it waits for.
        reason: String,
    },
    /// The records are offloaded, but may be read from the cache.
    #[error("the cache of the object store cannot be emptied: {0}")]
    Cache(#[from] std::io::Error),
}

/// A replica, and the offset below which it is to have nothing.
struct Goal {
    partition: Arc<Partition>,
    leader_epoch: Option<i32>,
    end_offset: i64,
}

/// Offloads all that the led partitions of a topic have now, and what is tiered of the followed
/// ones. Returns the led partitions, each with the offset below which only the store has records.
///
/// # Errors
/// See [`OffloadError`].
pub async fn offload(
    partitions: &Partitions,
    tier: &Tier,
    topic_id: Uuid,
    timeout: Duration,
) -> Result<Vec<(i32, i64)>, OffloadError> {
    let own = partitions.all().into_iter().filter(|partition| partition.topic().id == topic_id);
    let goals = own.map(|partition| Goal::begin(partition, tier)).collect::<Result<Vec<_>, _>>()?;
    let _running = goals.first().map(|goal| Arc::clone(&goal.partition.topic().offloads));
    // After an outage, the driver's next attempt can be a minute away.
    if tier.problem().is_some() {
        // If this fails, the problem stays and is reported as an obstacle below.
        let _ = tokio::time::timeout(OBSTACLE_TIMEOUT, tier.probe()).await;
    }
    let began = Instant::now();
    let mut unobstructed = began;
    loop {
        let left: Vec<_> = goals.iter().filter(|goal| !goal.is_reached()).collect();
        let Some(first) = left.first() else { break };
        let obstacle = left.iter().find_map(|goal| Some((goal, goal.obstacle(tier)?)));
        match obstacle {
            Some((goal, reason)) if unobstructed.elapsed() > OBSTACLE_TIMEOUT => {
                return Err(goal.blocked(reason));
            }
            _ if began.elapsed() > timeout => {
                return Err(first.blocked("its upload takes longer; try again later".to_owned()));
            }
            Some(_) => {}
            None => unobstructed = Instant::now(),
        }
        // While the store fails, the driver has its own pauses.
        let ready = left.iter().filter(|goal| tier.problem().is_none() && goal.has_work(tier));
        ready.for_each(|goal| partitions.tier_waker().wake(goal.partition.topic_partition()));
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    tier.clear_cache().await?;
    let led = goals.iter().filter(|goal| goal.leader_epoch.is_some());
    Ok(led.map(|goal| (goal.partition.topic_partition().partition, goal.end_offset)).collect())
}

impl Goal {
    fn begin(partition: Arc<Partition>, tier: &Tier) -> Result<Self, OffloadError> {
        if let Some(reason) = forbidden(&partition) {
            return Err(OffloadError::Config(reason));
        }
        let (log, leader_epoch) = (partition.log(), partition.leader_epoch());
        let end_offset = match leader_epoch {
            Some(_) => log.log_end_offset(),
            None => tier.tiered_end_offset(partition.topic_partition()),
        };
        if leader_epoch.is_some() && log.local_log_start_offset() < end_offset {
            log.roll();
        }
        Ok(Self { partition, leader_epoch, end_offset })
    }

    fn is_reached(&self) -> bool {
        self.partition.log().local_log_start_offset() >= self.end_offset
    }

    /// Whether the driver has something to do: a segment to upload, or local data to delete.
    fn has_work(&self, tier: &Tier) -> bool {
        let tiered_end = tier.tiered_end_offset(self.partition.topic_partition());
        tiered_end >= self.end_offset || self.partition.last_stable_offset() >= self.end_offset
    }

    fn obstacle(&self, tier: &Tier) -> Option<String> {
        let partition = &self.partition;
        let reason = if let Some(problem) = tier.problem() {
            return Some(problem.text);
        } else if let Some(reason) = forbidden(partition) {
            reason
        } else if partition.leader_epoch() != self.leader_epoch {
            "its leader has changed; try again"
        } else if partition.high_watermark() < self.end_offset {
            "a replica lags behind"
        } else if partition.last_stable_offset() < self.end_offset {
            "a transaction is open in it"
        } else if tier.is_claimed() && !tier.may_delete() {
            // The first claim is no obstacle: it ends by itself, or becomes a problem of the tier.
            "the broker is still checking that the store is its own, as it does after a reboot"
        } else {
            return None;
        };
        Some(reason.to_owned())
    }

    fn blocked(&self, reason: String) -> OffloadError {
        OffloadError::Blocked { partition: self.partition.topic_partition().partition, reason }
    }
}

fn forbidden(partition: &Partition) -> Option<&'static str> {
    offload_refusal(&partition.topic().config())
}

/// Why a topic with this config cannot be offloaded.
#[must_use]
pub fn offload_refusal(config: &TopicConfig) -> Option<&'static str> {
    if !config.tiered {
        Some("the topic is not tiered; set remote.storage.enable=true")
    } else if config.tier_copy_disabled {
        Some("the topic's uploads are paused by remote.log.copy.disable")
    } else {
        config.tier_local_copy.then_some("the topic keeps a local copy by tier.local.copy")
    }
}
