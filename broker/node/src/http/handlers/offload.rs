//! Moves a topic from the disks of all brokers to the object store.

use std::time::Duration;

use futures::future::try_join_all;
use strandline_admin_api::types::{OffloadTopic, Offloaded, OffloadedPartition};
use strandline_admin_api::{Code, Result};
use strandline_protocol::Uuid;
use strandline_replica::tier::{self, OffloadError};

use crate::http::session::Session;

/// For one broker, within the timeout of the route.
const TIMEOUT: Duration = Duration::from_secs(500);

pub(super) async fn offload(cx: &Session, request: OffloadTopic) -> Result<Offloaded> {
    cx.store()?;
    // The topic may be new, and a follower needs to know what its leader has uploaded.
    let metadata = cx.current_metadata().await?;
    let (topology, name) = (metadata.topology(), &request.name);
    let (tenant, own_name) = name.split_once('/').unwrap_or(("", name));
    let topic = topology.topic_by_name(tenant, own_name);
    let topic =
        topic.ok_or_else(|| Code::NotFound.because(format!("there is no topic `{name}`")))?;
    if request.dry_run == Some(true) {
        return match tier::offload_refusal(&cx.process.settings.topic(&topic.configs)) {
            Some(reason) => Err(Code::Conflict.because(reason)),
            None => Ok(Offloaded::default()),
        };
    }
    match request.broker {
        Some(broker) if broker == cx.process.node_id => return locally(cx, topic.id).await,
        Some(broker) => return cx.on(broker).call(request).await,
        None => {}
    }
    let on = |broker| async move {
        cx.on(broker)
            .call(OffloadTopic { name: name.clone(), broker: Some(broker), dry_run: None })
            .await
    };
    let brokers = cx.live_brokers()?;
    let by_broker = try_join_all(brokers.iter().copied().map(on)).await?;
    if topic.partitions.iter().any(|partition| partition.replicas.len() > 1) {
        // Followers can delete only what their leaders had uploaded when they were asked.
        try_join_all(brokers.into_iter().map(on)).await?;
    }
    let mut partitions: Vec<_> = by_broker.into_iter().flat_map(|of| of.partitions).collect();
    partitions.sort_by_key(|of| (of.partition, of.end));
    partitions.dedup_by_key(|of| of.partition);
    match topic.partitions.len() - partitions.len().min(topic.partitions.len()) {
        0 => Ok(Offloaded { partitions }),
        left => Err(Code::Unavailable.because(format!("{left} partitions have no leader"))),
    }
}

async fn locally(cx: &Session, topic_id: Uuid) -> Result<Offloaded> {
    let replicas = &cx.serving()?.replicas;
    let tier = replicas.tier.as_ref().ok_or_else(|| cx.no_store())?;
    replicas.host.roles_applied().await;
    let led = tier::offload(&replicas.partitions, tier, topic_id, TIMEOUT).await;
    let led = led.map_err(|error| match error {
        OffloadError::Config(_) => Code::Conflict.because(error),
        _ => Code::Unavailable.because(error),
    })?;
    let partitions = led.into_iter().map(|(partition, end)| OffloadedPartition { partition, end });
    Ok(Offloaded { partitions: partitions.collect() })
}
