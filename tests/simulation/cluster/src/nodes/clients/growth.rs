//! A share group that begins at the end of a topic, which then gets more partitions. The group has
//! to get the first record of each new one, although it is written before the group fetches there.

use anyhow::{Context as _, Result, ensure};
use strandline_client::{ACKS_ALL, PRODUCE_BY_NAME};
use strandline_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use strandline_protocol::messages::share_fetch_request::{FetchPartition, FetchTopic};
use strandline_protocol::messages::{
    CreatePartitionsRequest, ShareFetchRequest, ShareGroupHeartbeatRequest,
};
use strandline_protocol::{ErrorCode, situation};

use super::producers::Batch;
use super::{Clients, Session, To, check};
use crate::cluster::node_id;
use crate::nodes::insight::topic_partition;
use crate::nodes::plan::Place;
use crate::simulator::random;
use crate::simulator::trace::fail;

pub(super) const TOPIC: &str = "growing";
const GROUP: &str = "late-starters";

pub(super) async fn grow(clients: Clients) {
    let session = clients.connect().await;
    for partition in 0..3 {
        let place = (TOPIC, partition);
        clients.pause_writer().await;
        session.persist("CreatePartitions", || extend(&session, place)).await;
        let batch = Batch::outside_the_ledger(place);
        let write =
            || session.send_batch(To::Leader(place), &batch, ACKS_ALL, None, PRODUCE_BY_NAME);
        session.persist("a write", write).await;
        let start = session.persist("ShareFetch", || begin(&clients, &session, place)).await;
        if partition > 0 && start > 0 {
            fail(format_args!("a share group begins at {start} in the added partition {place:?}"));
        }
    }
    situation::reached("a share group begins in an added partition");
}

async fn extend(session: &Session, (name, partition): Place) -> Result<()> {
    let topics =
        vec![CreatePartitionsTopic { name: name.into(), count: partition + 1, assignments: None }];
    let request = CreatePartitionsRequest { topics, timeout_ms: 4_000, validate_only: false };
    let code = session.send(To::Any, &request, 3).await?.results[0].error_code;
    ensure!(code != ErrorCode::InvalidReplicationFactor.code(), "brokers are down");
    // It has that many already.
    if code == ErrorCode::InvalidPartitions.code() { Ok(()) } else { check(code) }
}

/// Fetches without acknowledging, and returns where the group has begun in the partition.
async fn begin(clients: &Clients, session: &Session, place: Place) -> Result<i64> {
    let metadata = |node| clients.insight.metadata(node).context("the broker is down");
    let leader = clients.insight.registration(place).context("an unknown partition")?.leader;
    let node = node_id(leader);
    let tp = topic_partition(&metadata(node)?.topology(), place).context("an unknown topic")?;
    let member_id = random::uuid().to_string();
    let join = ShareGroupHeartbeatRequest {
        group_id: GROUP.into(),
        member_id: member_id.as_str().into(),
        subscribed_topic_names: Some(vec![TOPIC.into()]),
        ..Default::default()
    };
    check(session.send(To::Group(GROUP), &join, 1).await?.error_code)?;
    let partitions = vec![FetchPartition { partition_index: place.1, ..Default::default() }];
    let request = ShareFetchRequest {
        group_id: Some(GROUP.into()),
        member_id: Some(member_id.into()),
        max_records: 1,
        max_bytes: 1,
        topics: vec![FetchTopic { topic_id: tp.topic_id, partitions }],
        ..Default::default()
    };
    check(session.send(To::Broker(node), &request, 2).await?.error_code)?;
    let stored = metadata(node)?.tables().share_partition(GROUP, &tp);
    Ok(stored.context("the group has not begun")?.start_offset)
}
