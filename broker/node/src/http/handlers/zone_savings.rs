//! What each topic replicates between zones, and what the store would save of that.

use std::collections::BTreeMap;

use strandline_admin::zone_savings::{CostModel, Replicated, crossings, per_month};
use strandline_admin_api::types::{
    GetPrices, GetZoneSavings, ListZoneTraffic, TopicZoneTraffic, ZoneSavings,
};
use strandline_admin_api::{Page, Paged as _, Result};
use strandline_carrier::{CARRIER_BYTES, GETS_PER_CARRIER_PRICE};
use strandline_metrics::topic_label;
use strandline_settings::own_settings::{
    REPLICATION_STORE_LINGER_MS, REPLICATION_STORE_MIN_BYTES, TIER_PRICE_TRANSFER,
};

use crate::http::session::Session;

pub(super) async fn traffic(
    cx: &Session,
    request: ListZoneTraffic,
) -> Result<Page<TopicZoneTraffic>> {
    let topics = match request.broker == Some(cx.process.node_id) {
        true => received_here(cx)?,
        false => received_by(cx, request.broker).await?,
    };
    let topics = topics.into_iter().map(|(topic, bytes)| TopicZoneTraffic { topic, bytes });
    Ok(request.page(topics, |traffic| traffic.topic.clone()))
}

fn received_here(cx: &Session) -> Result<BTreeMap<String, u64>> {
    let partitions = cx.serving()?.replicas.partitions.all();
    // The partitions of a topic share one counter.
    let topics = partitions.iter().map(|partition| {
        let (bytes, time) = partition.topic().zone_traffic();
        (partition.topic().label().into_owned(), per_month(bytes, time))
    });
    Ok(topics.filter(|(topic, bytes)| *bytes > 0 && cx.visitor.sees(topic)).collect())
}

async fn received_by(cx: &Session, only: Option<i32>) -> Result<BTreeMap<String, u64>> {
    let request = |broker| ListZoneTraffic { broker: Some(broker), ..Default::default() };
    let mut sums = BTreeMap::<String, u64>::new();
    for TopicZoneTraffic { topic, bytes } in cx.gather(only, request).await? {
        *sums.entry(topic).or_default() += bytes;
    }
    Ok(sums)
}

pub(super) async fn savings(cx: &Session, _: GetZoneSavings) -> Result<ZoneSavings> {
    let settings = &cx.process.settings;
    let mut received = received_by(cx, None).await?;
    let object_bytes_min = usize::try_from(settings.get(&REPLICATION_STORE_MIN_BYTES)).unwrap_or(0);
    let model = CostModel {
        window: settings.get(&REPLICATION_STORE_LINGER_MS),
        object_bytes_max: CARRIER_BYTES,
        object_bytes_min,
        section_bytes_min: object_bytes_min / GETS_PER_CARRIER_PRICE,
        prices: super::tier::prices(cx, GetPrices {}).await?,
        transfer_price: settings.get(&TIER_PRICE_TRANSFER),
    };
    let topology = cx.metadata()?.topology();
    let topics = topology.topics().filter_map(|topic| {
        let (label, bytes) = received.remove_entry(&*topic_label(&topic.tenant, &topic.name))?;
        let uses_store = settings.topic(&topic.configs).replicates_through_store;
        Some(Replicated { topic: label, uses_store, bytes, crossings: crossings(&topology, topic) })
    });
    Ok(model.savings(topics.collect()))
}
