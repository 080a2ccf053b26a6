//! Groups and their offsets, through Kafka's requests.

use std::time::Duration;

use strandline_admin::configs::{self, Owner};
use strandline_admin::groups::{self, Kind};
use strandline_admin::lag;
use strandline_admin::offsets::{self, Target};
use strandline_admin_api::types::{
    AlterGroupConfigs, DeleteGroup, GetGroup, Group, GroupConfigs, GroupKind, GroupOffset,
    GroupSummary, ListGroupConfigs, ListGroupOffsets, ListGroups, Member, OffsetChange, Reset,
    ResetGroupOffsets,
};
use strandline_admin_api::{Code, Page, Paged as _, Result};

use super::exceeded_limit::refused;
use super::{failed, key};
use crate::http::session::Session;
use strandline_metadata::{Limit, resource_type};
use strandline_security::{Namespace, Operation, Resource};

/// How long a broker may take to list its groups.
const LIST_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) async fn list(cx: &Session, request: ListGroups) -> Result<Page<GroupSummary>> {
    let listing = groups::list(&cx.kafka().await?, LIST_TIMEOUT).await.map_err(failed)?;
    if let Some((_, error)) = listing.silent.first() {
        return Err(Code::Unavailable.because(format!("{error:#}")));
    }
    let groups = listing.groups.into_iter().map(|of| GroupSummary {
        group: of.id,
        kind: kind(of.kind),
        state: of.state,
        protocol_type: of.protocol_type,
    });
    Ok(request.page(groups, |of| of.group.clone()))
}

pub(super) async fn get(cx: &Session, GetGroup { group }: GetGroup) -> Result<Group> {
    let found = groups::describe(&cx.kafka().await?, &group).await.map_err(failed)?;
    let members = found.members.into_iter().map(|of| {
        let groups::Member { id, instance, client, host, assignment } = of;
        Member { id, instance, client, host, assignment }
    });
    Ok(Group {
        group,
        kind: kind(found.kind),
        state: found.state,
        protocol_type: found.protocol_type,
        assignor: found.protocol,
        members: members.collect(),
    })
}

fn kind(kind: Kind) -> GroupKind {
    match kind {
        Kind::Classic => GroupKind::Classic,
        Kind::Consumer => GroupKind::Consumer,
        Kind::Share => GroupKind::Share,
        Kind::Streams => GroupKind::Streams,
    }
}

pub(super) async fn delete(cx: &Session, request: DeleteGroup) -> Result<()> {
    groups::delete(&cx.kafka().await?, &request.group).await.map_err(failed)
}

pub(super) async fn offsets(cx: &Session, request: ListGroupOffsets) -> Result<Page<GroupOffset>> {
    let client = cx.kafka().await?;
    let described = groups::describe(&client, &request.group).await.map_err(failed)?;
    let positions = lag::positions(&client, &request.group, &described).await.map_err(failed)?;
    let offsets = positions.into_iter().map(|of| GroupOffset {
        lag: of.lag(),
        topic: of.topic,
        partition: of.partition,
        offset: of.offset,
        end: of.end,
    });
    Ok(request.page(offsets, |of| key(&of.topic, of.partition)))
}

pub(super) async fn reset(cx: &Session, request: ResetGroupOffsets) -> Result<Reset> {
    let ResetGroupOffsets { group, topic, to, dry_run } = request;
    let (client, target) = (cx.kafka().await?, Target::parse(&to).map_err(failed)?);
    let plan = offsets::plan_reset(&client, &group, &topic, target).await.map_err(failed)?;
    if !dry_run {
        let after: Vec<_> = plan.iter().map(|change| (change.partition, change.after)).collect();
        let key = Namespace.group_key(cx.visitor.tenant(), &group);
        let is_new = !cx.metadata()?.tables().has_group(&key);
        let new_offsets = plan.iter().filter(|change| change.before.is_none()).count() as u64;
        let added = [(Limit::Groups, is_new.into()), (Limit::Offsets, new_offsets)];
        let reset = offsets::reset(&client, &group, &topic, &after).await;
        reset.map_err(|error| refused(cx, &error, &added))?;
    }
    let changes = plan.iter().map(|of| OffsetChange {
        partition: of.partition,
        before: of.before,
        after: of.after,
        repeats: of.repeats(),
    });
    Ok(Reset { partitions: changes.collect() })
}

pub(super) async fn configs(cx: &Session, request: ListGroupConfigs) -> Result<Page<GroupConfigs>> {
    let topology = cx.current_metadata().await?.topology();
    let all = topology.configs_of_type(resource_type::GROUP, cx.visitor.tenant().name());
    let visible =
        all.filter(|(group, _)| cx.visitor.may(Operation::DescribeConfigs, Resource::group(group)));
    let groups = visible.map(|(group, configs)| GroupConfigs {
        group: group.to_string(),
        configs: (**configs).clone(),
    });
    Ok(request.page(groups, |configs| configs.group.clone()))
}

pub(super) async fn alter_configs(cx: &Session, request: AlterGroupConfigs) -> Result<()> {
    let (owner, client) = (Owner::Group(&request.group), cx.kafka().await?);
    configs::alter_humane(&client, owner, request.configs, request.dry_run).await.map_err(failed)
}
