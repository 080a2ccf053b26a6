//! The clients that are connected, the traffic of topics, and the lag of groups.

use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_activity::{GroupSample, Totals, Track};
use strandline_admin_api::types::{
    ConnectedClient, GroupKind, GroupLag, ListClients, ListGroupLags, ListTopicTraffic,
    TopicTraffic,
};
use strandline_admin_api::{Page, Paged as _, Result};
use strandline_metadata::{Topic, Topology};
use strandline_security::{Namespace, Operation, Resource};

use crate::http::session::Session;

pub(super) async fn clients(cx: &Session, request: ListClients) -> Result<Page<ConnectedClient>> {
    cx.visitor.identity()?;
    let mut connections = if request.broker == Some(cx.process.node_id) {
        cx.broker()?.clients.list(cx.visitor.tenant(), cx.process.clock.monotonic())
    } else {
        let throttled = request.throttled;
        let of = |broker| ListClients { broker: Some(broker), throttled, ..Default::default() };
        cx.gather(request.broker, of).await?
    };
    connections.retain(|client| !request.throttled || client.throttle.is_some());
    Ok(request.page(ConnectedClient::merged(connections), ConnectedClient::key))
}

pub(super) async fn traffic(cx: &Session, request: ListTopicTraffic) -> Result<Page<TopicTraffic>> {
    cx.visitor.identity()?;
    let mut topics = BTreeMap::<String, TopicTraffic>::new();
    if request.broker == Some(cx.process.node_id) {
        for partition in cx.serving()?.replicas.partitions.all() {
            let handle = partition.topic();
            let name = name_for(cx, &handle.tenant, &handle.name);
            if let Some(topic) =
                name.filter(|name| !topics.contains_key(name) && cx.visitor.sees(name))
            {
                let [in_bytes, in_records, out_bytes, out_records] = handle.metrics.own();
                let traffic = TopicTraffic { topic, in_bytes, in_records, out_bytes, out_records };
                topics.insert(traffic.topic.clone(), traffic);
            }
        }
    } else {
        let of = |broker| ListTopicTraffic { broker: Some(broker), ..Default::default() };
        for part in cx.gather(request.broker, of).await? {
            let sum = topics.entry(part.topic.clone()).or_default();
            sum.topic = part.topic;
            sum.in_bytes += part.in_bytes;
            sum.in_records += part.in_records;
            sum.out_bytes += part.out_bytes;
            sum.out_records += part.out_records;
        }
    }
    Ok(request.page(topics.into_values(), |of| of.topic.clone()))
}

pub(super) async fn lags(cx: &Session, request: ListGroupLags) -> Result<Page<GroupLag>> {
    cx.visitor.identity()?;
    if request.broker != Some(cx.process.node_id) {
        let of = |broker| ListGroupLags { broker: Some(broker), ..request.clone() };
        let mut groups = cx.gather(request.broker, of).await?;
        // While a group moves, two brokers can report it.
        groups.sort_by(|one, other| one.group.cmp(&other.group));
        groups.dedup_by(|one, other| one.group == other.group);
        return Ok(request.page(groups, |of| of.group.clone()));
    }
    let groups = cx.serving()?.lags.current().await;
    let topology = cx.metadata()?.topology();
    let lag = |sample: &GroupSample| {
        let (owner, name) = Namespace.split_key(&sample.listed.group_id);
        let group = &name_for(cx, owner, name)?;
        let is_asked = request.group.as_ref().is_none_or(|asked| asked == group);
        (is_asked && cx.visitor.may(Operation::Describe, Resource::group(group))).then_some(())?;
        let is_wanted = |topic: &Topic| {
            request.topic.is_none() || name_for(cx, &topic.tenant, &topic.name) == request.topic
        };
        let tracks = visible(cx, &topology, sample).filter(|(topic, ..)| is_wanted(topic));
        let lag = summary(group, sample, Totals::of(tracks.map(|(.., track)| track)));
        (request.topic.is_none() || lag.partitions > 0).then_some(lag)
    };
    Ok(request.page(groups.values().filter_map(lag), |of| of.group.clone()))
}

/// The partitions of a group whose topics the visitor may describe.
pub(super) fn visible<'a>(
    cx: &'a Session,
    topology: &'a Topology,
    sample: &'a GroupSample,
) -> impl Iterator<Item = (&'a Arc<Topic>, i32, Track)> {
    let owner = Namespace.split_key(&sample.listed.group_id).0;
    sample.tracks().filter_map(move |(tp, track)| {
        let topic = topology.topic(&tp.topic_id).filter(|topic| *topic.tenant == *owner)?;
        cx.visitor.sees(&name_for(cx, owner, &topic.name)?).then_some((topic, tp.partition, track))
    })
}

/// The name by which the visitor knows a topic or group of `owner`; `None` if that is another tenant.
fn name_for(cx: &Session, owner: &str, name: &str) -> Option<String> {
    let own = cx.visitor.tenant();
    match own.name() == owner {
        true => Some(name.to_owned()),
        false => own.is_none().then(|| format!("{owner}/{name}")),
    }
}

pub(super) fn summary(group: &str, sample: &GroupSample, totals: Totals) -> GroupLag {
    GroupLag {
        group: group.to_owned(),
        kind: GroupKind::from_word(sample.listed.group_type.name()).unwrap_or_default(),
        state: sample.listed.state.to_owned(),
        members: sample.members,
        partitions: totals.partitions,
        lag: totals.lag,
        consumed_per_second: totals.rates.map(|(consumed, _)| consumed),
        produced_per_second: totals.rates.map(|(_, produced)| produced),
        catch_up_seconds: totals.catch_up_seconds(),
    }
}
