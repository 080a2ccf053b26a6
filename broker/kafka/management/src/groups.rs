//! Groups of all kinds and their members.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context as _, Error, Result};
use futures::future::join_all;
use strandline_client::{Client, ClientError, Connection, assigned};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::Request;
use strandline_protocol::messages::{
    ConsumerGroupDescribeRequest, DeleteGroupsRequest, DescribeGroupsRequest, ListGroupsRequest,
    ShareGroupDescribeRequest, StreamsGroupDescribeRequest,
};
use strandline_protocol::subscription::CONSUMER;
use strandline_security::Operation;

use crate::answer::check;
use crate::coordinator::at_coordinator;
use crate::rights;

/// The protocol by which a group is coordinated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Classic,
    Consumer,
    Share,
    Streams,
}

impl Kind {
    const ALL: [Self; 4] = [Self::Classic, Self::Consumer, Self::Share, Self::Streams];

    /// Its name in ListGroups.
    pub fn name(self) -> &'static str {
        match self {
            Self::Classic => "classic",
            Self::Consumer => "consumer",
            Self::Share => "share",
            Self::Streams => "streams",
        }
    }
}

/// A group in a list.
#[derive(Debug)]
pub struct Listed {
    pub id: String,
    pub kind: Kind,
    pub state: String,
    pub protocol_type: String,
}

/// The groups of the brokers that have answered.
#[derive(Debug, Default)]
pub struct Listing {
    /// By id.
    pub groups: Vec<Listed>,
    /// Brokers whose groups are missing, and why.
    pub silent: Vec<(i32, Error)>,
}

#[derive(Debug)]
pub struct Description {
    pub kind: Kind,
    pub state: String,
    pub protocol_type: String,
    /// The assignor.
    pub protocol: String,
    pub members: Vec<Member>,
    /// The topics that its members read.
    pub topics: BTreeSet<String>,
    /// The bit field of the operations that the user may do to it.
    operations: i32,
}

#[derive(Debug)]
pub struct Member {
    pub id: String,
    pub instance: Option<String>,
    pub client: String,
    pub host: String,
    /// Partitions by topic; in a streams group active tasks by subtopology.
    pub assignment: BTreeMap<String, Vec<i32>>,
}

/// Asks all brokers concurrently, and waits at most `timeout` for each.
pub async fn list(client: &Client, timeout: Duration) -> Result<Listing> {
    let brokers = client.metadata(Some(&[])).await?.brokers;
    let ids: Vec<i32> = brokers.iter().map(|broker| broker.node_id).collect();
    let ask = |id| async move { (id, tokio::time::timeout(timeout, list_of(client, id)).await) };
    let mut listing = Listing::default();
    for (id, answer) in join_all(ids.into_iter().map(ask)).await {
        match answer.with_context(|| format!("broker {id} does not respond")).flatten() {
            Ok(groups) => listing.groups.extend(groups),
            Err(error) => listing.silent.push((id, error)),
        }
    }
    listing.groups.sort_by(|one, other| one.id.cmp(&other.id));
    Ok(listing)
}

async fn list_of(client: &Client, broker: i32) -> Result<Vec<Listed>> {
    let answer = client.broker(broker).await?.request(&ListGroupsRequest::default()).await?;
    check(answer.error_code, None, "list groups")?;
    let groups = answer.groups.iter().map(|group| {
        let is_its = |kind: &Kind| group.group_type.eq_ignore_ascii_case(kind.name());
        Listed {
            id: group.group_id.to_string(),
            kind: Kind::ALL.into_iter().find(is_its).unwrap_or(Kind::Classic),
            state: group.group_state.to_string(),
            protocol_type: group.protocol_type.to_string(),
        }
    });
    Ok(groups.collect())
}

/// Describes a group of any kind. Each kind has an API of its own, which does not know the others.
pub async fn describe(client: &Client, group: &str) -> Result<Description> {
    let coordinator = client.coordinator(group).await?;
    if let Some(found) = consumer(&coordinator, group).await? {
        return Ok(found);
    }
    if let Some(found) = share(&coordinator, group).await? {
        return Ok(found);
    }
    match streams(&coordinator, group).await? {
        Some(found) => Ok(found),
        None => classic(&coordinator, group).await,
    }
}

/// `None` from a broker that has no groups of this kind.
async fn ask<R: Request>(coordinator: &Connection, request: &R) -> Result<Option<R::Response>> {
    match coordinator.request(request).await {
        Err(ClientError::UnsupportedApi(_)) => Ok(None),
        answer => Ok(Some(answer?)),
    }
}

/// Whether the group is of the kind that was asked for.
fn is_found(code: i16, group: &str) -> Result<bool> {
    match ErrorCode::from_code(code) {
        ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion => Ok(false),
        _ => check(code, None, &format!("group `{group}`")).map(|()| true),
    }
}

impl Description {
    fn new(
        kind: Kind,
        state: &str,
        assignor: &str,
        operations: i32,
        members: impl Iterator<Item = Member>,
    ) -> Self {
        let members: Vec<Member> = members.collect();
        Self {
            topics: members.iter().flat_map(|member| member.assignment.keys().cloned()).collect(),
            kind,
            state: state.to_owned(),
            protocol_type: kind.name().to_owned(),
            protocol: assignor.to_owned(),
            members,
            operations,
        }
    }
}

impl Member {
    fn new(
        id: &str,
        client: &str,
        host: &str,
        instance: Option<&str>,
        assignment: impl IntoIterator<Item = (String, Vec<i32>)>,
    ) -> Self {
        Self {
            id: id.to_owned(),
            instance: instance.map(str::to_owned),
            client: client.to_owned(),
            host: host.to_owned(),
            assignment: assignment.into_iter().collect(),
        }
    }
}

async fn consumer(coordinator: &Connection, group: &str) -> Result<Option<Description>> {
    let request = ConsumerGroupDescribeRequest {
        group_ids: vec![group.into()],
        include_authorized_operations: true,
    };
    let answer = ask(coordinator, &request).await?.and_then(|mut answer| answer.groups.pop());
    let found = match answer {
        Some(found) if is_found(found.error_code, group)? => found,
        _ => return Ok(None),
    };
    let members = found.members.iter().map(|member| {
        let assigned = member.assignment.topic_partitions.iter();
        let assigned = assigned.map(|of| (of.topic_name.to_string(), of.partitions.clone()));
        Member::new(
            &member.member_id,
            &member.client_id,
            &member.client_host,
            member.instance_id.as_deref(),
            assigned,
        )
    });
    Ok(Some(Description::new(
        Kind::Consumer,
        &found.group_state,
        &found.assignor_name,
        found.authorized_operations,
        members,
    )))
}

pub(crate) async fn share(coordinator: &Connection, group: &str) -> Result<Option<Description>> {
    let request = ShareGroupDescribeRequest {
        group_ids: vec![group.into()],
        include_authorized_operations: true,
    };
    let answer = ask(coordinator, &request).await?.and_then(|mut answer| answer.groups.pop());
    let found = match answer {
        Some(found) if is_found(found.error_code, group)? => found,
        _ => return Ok(None),
    };
    let members = found.members.iter().map(|member| {
        let assigned = member.assignment.topic_partitions.iter();
        let assigned = assigned.map(|of| (of.topic_name.to_string(), of.partitions.clone()));
        Member::new(&member.member_id, &member.client_id, &member.client_host, None, assigned)
    });
    Ok(Some(Description::new(
        Kind::Share,
        &found.group_state,
        &found.assignor_name,
        found.authorized_operations,
        members,
    )))
}

async fn streams(coordinator: &Connection, group: &str) -> Result<Option<Description>> {
    let request = StreamsGroupDescribeRequest {
        group_ids: vec![group.into()],
        include_authorized_operations: true,
        ..Default::default()
    };
    let answer = ask(coordinator, &request).await?.and_then(|mut answer| answer.groups.pop());
    let found = match answer {
        Some(found) if is_found(found.error_code, group)? => found,
        _ => return Ok(None),
    };
    let members = found.members.iter().map(|member| {
        let assigned = member.assignment.active_tasks.iter();
        let assigned = assigned.map(|of| (of.subtopology_id.to_string(), of.partitions.clone()));
        Member::new(
            &member.member_id,
            &member.client_id,
            &member.client_host,
            member.instance_id.as_deref(),
            assigned,
        )
    });
    let assignor = found.assignor_name.as_deref().unwrap_or_default();
    let described = Description::new(
        Kind::Streams,
        &found.group_state,
        assignor,
        found.authorized_operations,
        members,
    );
    let subtopologies = found.topology.iter().flat_map(|of| of.subtopologies.iter().flatten());
    let topics = subtopologies.filter(|_| !found.members.is_empty()).flat_map(|of| {
        of.source_topics.iter().chain(of.repartition_source_topics.iter().map(|topic| &topic.name))
    });
    Ok(Some(Description { topics: topics.map(ToString::to_string).collect(), ..described }))
}

async fn classic(coordinator: &Connection, group: &str) -> Result<Description> {
    let request =
        DescribeGroupsRequest { groups: vec![group.into()], include_authorized_operations: true };
    let answer = coordinator.request(&request).await?;
    let found = answer.groups.first().context("the broker did not describe the group")?;
    check(found.error_code, None, &format!("group `{group}`"))?;
    let members = found.members.iter().map(|member| {
        // Other protocols, such as that of Kafka Connect, assign other things than partitions.
        let bytes = (*found.protocol_type == *CONSUMER).then(|| member.member_assignment.clone());
        let mut topics = BTreeMap::<String, Vec<i32>>::new();
        for (topic, partition) in bytes.and_then(|bytes| assigned(bytes).ok()).unwrap_or_default() {
            topics.entry(topic).or_default().push(partition);
        }
        let instance = member.group_instance_id.as_deref();
        Member::new(&member.member_id, &member.client_id, &member.client_host, instance, topics)
    });
    let described = Description::new(
        Kind::Classic,
        &found.group_state,
        &found.protocol_data,
        found.authorized_operations,
        members,
    );
    Ok(Description { protocol_type: found.protocol_type.to_string(), ..described })
}

/// Deletes a group without members.
pub async fn delete(client: &Client, group: &str) -> Result<()> {
    at_coordinator(|| delete_once(client, group)).await
}

/// Fails where [`delete`] would, and changes nothing.
pub async fn check_delete(client: &Client, group: &str) -> Result<()> {
    let (found, what) =
        (at_coordinator(|| describe(client, group)).await?, format!("delete group `{group}`"));
    rights::require(
        found.operations,
        Operation::Delete,
        ErrorCode::GroupAuthorizationFailed,
        &what,
    )?;
    let refusal = match found.members.is_empty() {
        false => ErrorCode::NonEmptyGroup,
        // Before version 6 of DescribeGroups, this is the answer for an unknown group.
        true if found.state == "Dead" => ErrorCode::GroupIdNotFound,
        true => ErrorCode::None,
    };
    check(refusal.code(), None, &what)
}

async fn delete_once(client: &Client, group: &str) -> Result<()> {
    let request = DeleteGroupsRequest { groups_names: vec![group.into()] };
    let answer = client.coordinator(group).await?.request(&request).await?;
    let result =
        answer.results.first().context("the broker's response has no result for the group")?;
    check(result.error_code, None, &format!("delete group `{group}`"))
}
