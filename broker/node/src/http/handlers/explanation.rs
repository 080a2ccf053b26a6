//! Why a group is slow or stuck. Its coordinator collects the evidence.

use std::collections::HashMap;
use std::time::Duration;

use futures::future::join_all;
use strandline_activity::{
    Evidence, OpenTransaction, PartitionEvidence, STALL_MIN, Totals, diagnose,
};
use strandline_admin::ends::{Asked, lookup};
use strandline_admin::groups::{self, Description, Kind};
use strandline_admin_api::types::{
    ConnectedClient, ExplainGroup, Explanation, HeldPartition, ListClients, ListHeldPartitions,
    Participant, Rebalance, RebalanceCause,
};
use strandline_admin_api::{Code, Page, Paged as _, Result};
use strandline_coordinator as coordinator;
use strandline_coordinator::share::ShareSettings;
use strandline_metadata::{COORDINATOR_SHARDS, TransactionState};
use strandline_protocol::TopicPartition;
use strandline_security::{Namespace, Operation, Resource};

use super::activity::{summary, visible};
use super::failed;
use crate::http::session::Session;

/// The clients and partitions of a broker that takes longer to respond are not checked.
const BROKER_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) async fn explain(cx: &Session, request: ExplainGroup) -> Result<Explanation> {
    let (broker, client) = (cx.broker()?, cx.kafka().await?);
    let key = Namespace.group_key(cx.visitor.tenant(), &request.group).into_owned();
    // This waits for a coordinator, and fails if there is no such group.
    let described = groups::describe(&client, &request.group).await.map_err(failed)?;
    let topology = cx.metadata()?.topology();
    let (_, owner) = topology.coordinator(&key);
    if owner.broker_id != cx.process.node_id {
        return cx.on(owner.broker_id).call(request).await;
    }
    let moved = || Code::Unavailable.because("the group is moving to another broker; try again");
    let samples = cx.serving()?.lags.with_group(&key).await;
    let sample = samples.get(&*key).ok_or_else(moved)?;
    let rebalances = broker.groups.rebalances(&key).map_err(|_| moved())?;

    let tracks: Vec<_> = visible(cx, &topology, sample).collect();
    let lagging = tracks.iter().filter(|(.., track)| track.lag() > Some(0));
    let asked = lagging.map(|(topic, partition, _)| (&*topic.name, *partition, Asked::LastStable));
    let (stable, (throttled, mut unchecked)) = tokio::join!(lookup(&client, asked), throttled(cx));
    let (stable, transactions) = (stable.map_err(failed)?, open_transactions(cx)?);
    let (owners, holds) = (owners(&described), holds(cx, &request, described.kind).await);
    let holds = holds.unwrap_or_else(|| {
        unchecked.push("Not all brokers reported whether records wait for their key.".into());
        HashMap::new()
    });
    let has_locks = has_locks(cx, &key)?;
    let partitions = tracks.iter().map(|&(topic, partition, track)| {
        let name = (topic.name.to_string(), partition);
        let owner = owners.get(&name).copied();
        // Members of the other kinds share partitions, or have tasks instead.
        let is_shared = matches!(described.kind, Kind::Share | Kind::Streams);
        PartitionEvidence {
            track,
            is_read: owner.is_some()
                || (is_shared && (has_locks || described.topics.contains(&name.0))),
            owner: owner.filter(|_| !is_shared),
            last_stable_offset: stable.get(&name).copied(),
            transaction: transactions
                .get(&TopicPartition { topic_id: topic.id, partition })
                .cloned(),
            hold: holds.get(&name).cloned(),
            topic: name.0,
            partition,
        }
    });
    let is_young = |(.., track): &(_, _, strandline_activity::Track)| {
        track.lag() > Some(0) && track.span() < STALL_MIN
    };
    if !described.members.is_empty() && tracks.iter().any(is_young) {
        unchecked.push(format!(
            "Some partitions have been observed for less than {} s, which is too short to tell \
             whether they advance.",
            STALL_MIN.as_secs()
        ));
    }
    let (now, now_ms) = (cx.process.clock.monotonic(), cx.process.clock.unix_millis());
    let members = described.members.iter();
    let evidence = Evidence {
        now_ms,
        is_paused: is_paused(cx, &request.group)?,
        members: members.map(|of| participant(&of.id, &of.client, &of.host)).collect(),
        partitions: partitions.collect(),
        rebalances: rebalances.into_iter().rev().map(|of| rebalance(of, now, now_ms)).collect(),
        throttled,
        inspected: cx.visitor.is_inspecting().then(|| cx.visitor.tenant().name().to_owned()),
    };
    Ok(Explanation {
        summary: summary(&request.group, sample, Totals::of(tracks.iter().map(|of| of.2))),
        findings: diagnose(&evidence),
        unchecked,
        rebalances: evidence.rebalances,
    })
}

/// Workers that use HTTP are no members, so only their locks show them.
fn has_locks(cx: &Session, key: &str) -> Result<bool> {
    let (stored, now_ms) =
        (cx.metadata()?.tables().share_partitions(key), cx.process.clock.unix_millis());
    let mut runs = stored.iter().flat_map(|(_, state)| &state.runs);
    Ok(runs.any(|run| run.holder != 0 && run.until_ms > now_ms))
}

fn is_paused(cx: &Session, group: &str) -> Result<bool> {
    let (topology, tenant) = (cx.metadata()?.topology(), cx.visitor.tenant().name());
    Ok(ShareSettings::new(&cx.process.settings, &topology, tenant, group).is_paused)
}

pub(super) async fn held_partitions(
    cx: &Session,
    request: ListHeldPartitions,
) -> Result<Page<HeldPartition>> {
    let position = |held: &HeldPartition| format!("{}/{:010}", held.topic, held.partition);
    if request.broker != Some(cx.process.node_id) {
        return Ok(request.page(all_held(cx, &request).await?, position));
    }
    let key = Namespace.group_key(cx.visitor.tenant(), &request.group);
    let topology = cx.metadata()?.topology();
    let problem = cx.broker()?.dead_letters.problem(&key);
    let held = cx.broker()?.holds(&key).into_iter().filter_map(|(tp, hold)| {
        let topic = topology.topic(&tp.topic_id).filter(|topic| cx.visitor.sees(&topic.name))?;
        Some(HeldPartition {
            topic: topic.name.to_string(),
            partition: tp.partition,
            offset: hold.offset,
            deliveries: hold.deliveries.into(),
            age_ms: u64::try_from(hold.age.as_millis()).unwrap_or(u64::MAX),
            delay_ms: u64::try_from(hold.delay.as_millis()).unwrap_or(u64::MAX),
            is_dead_letter: hold.is_dead_letter,
            dead_letter_problem: problem.clone().filter(|_| hold.is_dead_letter),
            waiting: hold.waiting,
            is_window_full: hold.is_window_full,
            lacks_memory: hold.lacks_memory,
        })
    });
    Ok(request.page(held, position))
}

/// By partition; `None` if a broker does not respond.
async fn holds(
    cx: &Session,
    request: &ExplainGroup,
    kind: Kind,
) -> Option<HashMap<(String, i32), HeldPartition>> {
    if kind != Kind::Share {
        return Some(HashMap::new());
    }
    let list = ListHeldPartitions { group: request.group.clone(), ..Default::default() };
    let held = tokio::time::timeout(BROKER_TIMEOUT, all_held(cx, &list)).await.ok()?.ok()?;
    Some(held.into_iter().map(|it| ((it.topic.clone(), it.partition), it)).collect())
}

/// Only the leader of a partition knows the keys of its records.
async fn all_held(cx: &Session, request: &ListHeldPartitions) -> Result<Vec<HeldPartition>> {
    let ask = |broker| ListHeldPartitions {
        group: request.group.clone(),
        broker: Some(broker),
        ..Default::default()
    };
    let mut held = cx.gather(request.broker, ask).await?;
    // While a partition moves, two brokers can report it.
    held.sort_by(|one, other| (&one.topic, one.partition).cmp(&(&other.topic, other.partition)));
    held.dedup_by(|one, other| (&one.topic, one.partition) == (&other.topic, other.partition));
    Ok(held)
}

/// The index of the member that has each partition.
fn owners(group: &Description) -> HashMap<(String, i32), usize> {
    let mut owners = HashMap::new();
    for (index, member) in group.members.iter().enumerate().filter(|_| group.kind != Kind::Streams)
    {
        for (topic, partitions) in &member.assignment {
            owners.extend(partitions.iter().map(|partition| ((topic.clone(), *partition), index)));
        }
    }
    owners
}

/// The throttled clients of the visitor's tenant, and a message for each broker that is silent.
async fn throttled(cx: &Session) -> (Vec<ConnectedClient>, Vec<String>) {
    let ask = |broker| async move {
        let request = ListClients { broker: Some(broker), throttled: true, ..Default::default() };
        let answer = tokio::time::timeout(BROKER_TIMEOUT, cx.on(broker).all(request)).await;
        answer.ok().and_then(Result::ok).ok_or(broker)
    };
    let (mut clients, mut unchecked) = (Vec::new(), Vec::new());
    for answer in join_all(cx.live_brokers().unwrap_or_default().into_iter().map(ask)).await {
        match answer {
            Ok(found) => clients.extend(found),
            Err(id) => unchecked.push(format!("Broker {id} did not report its throttled clients.")),
        }
    }
    clients.retain(|of| of.tenant.as_deref().unwrap_or_default() == cx.visitor.tenant().name());
    (ConnectedClient::merged(clients), unchecked)
}

/// The oldest open transaction in each partition.
fn open_transactions(cx: &Session) -> Result<HashMap<TopicPartition, OpenTransaction>> {
    let (broker, mut oldest) = (cx.broker()?, HashMap::<_, OpenTransaction>::new());
    let millis = |ms: i64| Duration::from_millis(ms.try_into().unwrap_or_default());
    for shard in (0..).take(COORDINATOR_SHARDS) {
        let tables = cx.metadata()?.tables();
        let is_open = |of: &strandline_metadata::records::TransactionRecord| {
            of.current_state() == TransactionState::Ongoing
        };
        for record in tables.transactions_of_shard(shard, is_open) {
            let Some(id) = Namespace.name_of_key(cx.visitor.tenant(), &record.transactional_id)
            else {
                continue;
            };
            let is_visible = cx.visitor.may(Operation::Describe, Resource::transactional_id(id));
            let open = OpenTransaction {
                transactional_id: is_visible.then(|| id.to_owned()),
                age: millis(broker.transactions.now_ms() - record.began_at()),
                timeout: millis(record.timeout_ms.into()),
            };
            for topic in &record.topics {
                for &partition in &topic.partitions {
                    let tp = TopicPartition { topic_id: topic.topic_id, partition };
                    if oldest.get(&tp).is_none_or(|other| other.age < open.age) {
                        oldest.insert(tp, open.clone());
                    }
                }
            }
        }
    }
    Ok(oldest)
}

fn participant(id: &str, client: &str, host: &str) -> Participant {
    let host = host.trim_start_matches('/');
    // The list of clients has addresses in this form.
    let canonical = host.parse().map(|address: std::net::IpAddr| address.to_canonical());
    let host = canonical.map_or_else(|_| host.to_owned(), |address| address.to_string());
    Participant { id: id.to_owned(), client: client.to_owned(), host }
}

fn rebalance(of: coordinator::Rebalance, now: Duration, now_ms: i64) -> Rebalance {
    let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let named =
        |of: &coordinator::Participant| participant(&of.member_id, &of.client_id, &of.client_host);
    Rebalance {
        at_ms: now_ms.saturating_sub_unsigned(millis(now.saturating_sub(of.started))),
        cause: match of.cause {
            coordinator::RebalanceCause::Joined => RebalanceCause::Joined,
            coordinator::RebalanceCause::Left => RebalanceCause::Left,
            coordinator::RebalanceCause::Expired => RebalanceCause::Expired,
            coordinator::RebalanceCause::Changed => RebalanceCause::Changed,
        },
        member: of.member.as_ref().map(named),
        duration_ms: of.duration.map(millis),
        awaited: of.awaited.as_ref().map(|(member, _)| named(member)),
        awaited_ms: of.awaited.map_or(0, |(_, time)| millis(time)),
    }
}
