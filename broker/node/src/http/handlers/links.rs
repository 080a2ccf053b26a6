//! Links to other clusters.

use strandline_admin_api::types::{
    CompareLink, DeleteLink, FailBack, GetLink, GetLinkInventory, LinkChanges, LinkDefinition,
    LinkInventory, LinkStatus, ListLinkDefinitions, ListLinkedTopics, ListLinks, OpenTopic,
    SetLink, TopicState,
};
use strandline_admin_api::{Code, Page, Paged as _, Problem, Result};
use strandline_link::failback::{Action, Step};
use strandline_link::{Definition, Links, OpenError, StatusOptions};
use strandline_metadata::TenantState;
use strandline_protocol::Uuid;
use strandline_security::{Operation, Resource, Tenant};

use super::not_committed;
use crate::http::session::Session;

/// The tenant whose links a request means: the visitor's, or the one that the operator has named.
fn owner(cx: &Session, named: Option<&str>) -> Result<Tenant> {
    let own = cx.visitor.tenant();
    match named.filter(|name| *name != own.name()) {
        None => Ok(own.clone()),
        Some(_) if !own.is_none() => {
            Err(Code::Forbidden.because("only the operator can name another tenant"))
        }
        Some(name) if Tenant::is_valid(name) => Ok(Tenant::new(name)),
        Some(name) => Err(no_tenant(name)),
    }
}

fn existing_owner(cx: &Session, named: Option<&str>) -> Result<Tenant> {
    let (tenant, topology) = (owner(cx, named)?, cx.metadata()?.topology());
    let exists = tenant == *cx.visitor.tenant()
        || match topology.tenant(tenant.name()) {
            Some(entry) => entry.state != TenantState::Deleted,
            None => topology.counted_tenants().iter().any(|name| ***name == *tenant.name()),
        };
    if exists { Ok(tenant) } else { Err(no_tenant(tenant.name())) }
}

fn no_tenant(name: &str) -> Problem {
    Code::Invalid.because(format!("there is no tenant {name:?}; see: strandline tenant list"))
}

pub(super) fn links(cx: &Session, tenant: Option<&str>) -> Result<Links> {
    Ok(cx.links()?.of(&owner(cx, tenant)?))
}

/// The links among which `link` may be created.
pub(super) fn accepting(cx: &Session, link: &SetLink) -> Result<(Links, Definition)> {
    // The next customer with a misspelt name would otherwise get the topics.
    let tenant = existing_owner(cx, link.tenant.as_deref())?;
    let links = cx.links()?.of(&tenant);
    let mut definition = Definition::read(&link.name, &link.settings());
    if link.groups.is_none() {
        let former = links.definitions().into_iter().find(|former| former.name == link.name);
        definition.groups = former.map(|former| former.groups).unwrap_or_default();
    }
    links.check(&definition).map_err(invalid)?;
    Ok((links, definition))
}

fn invalid(error: OpenError) -> Problem {
    match error {
        OpenError::Unknown(reason) => Code::Invalid.because(reason),
        other => failed(other),
    }
}

/// The name by which the visitor's ACLs know a topic of `tenant`.
fn qualified(cx: &Session, tenant: &Tenant, name: &str) -> String {
    if tenant == cx.visitor.tenant() { name.to_owned() } else { format!("{tenant}/{name}") }
}

pub(super) fn failed(error: OpenError) -> Problem {
    match &error {
        OpenError::Unknown(_) | OpenError::NotAllowed(_) => Code::Conflict.because(error),
        OpenError::Behind(_) => Code::Behind.because(error),
        OpenError::Source(_) => Code::SourceUnavailable.because(error),
        OpenError::Refused(error) => not_committed(error),
    }
}

fn unknown(name: &str) -> Problem {
    Code::NotFound.because(format!("there is no link {name}"))
}

/// The links, if one of them has this name.
fn having(cx: &Session, tenant: Option<&str>, name: &str) -> Result<Links> {
    let links = links(cx, tenant)?;
    let exists = links.progress().links.iter().any(|link| link == name);
    exists.then_some(links).ok_or_else(|| unknown(name))
}

pub(super) async fn list(cx: &Session, request: ListLinks) -> Result<Page<LinkStatus>> {
    let (tenant, all) = (existing_owner(cx, request.tenant.as_deref())?, cx.links()?);
    let options = StatusOptions { rates: request.rates, groups: request.groups, is_local: false };
    let mut wanted = vec![(tenant.clone(), options)];
    if tenant.is_none() {
        // The source of a tenant must not be able to hold up the operator.
        let options = StatusOptions { is_local: true, ..options };
        wanted.extend(all.tenants().into_iter().map(|tenant| (tenant, options)));
    }
    let (sees_all, mut found) = (cx.sees_all_topics(), Vec::new());
    for (tenant, options) in wanted {
        let links = all.of(&tenant).status(options).await;
        found.extend(links.into_iter().map(|link| visible(cx, &tenant, sees_all, link)));
    }
    Ok(request.page(found, |link: &LinkStatus| {
        format!("{} {}", link.tenant.as_deref().unwrap_or_default(), link.name)
    }))
}

pub(super) async fn get(cx: &Session, GetLink { name, tenant }: GetLink) -> Result<LinkStatus> {
    let links = having(cx, tenant.as_deref(), &name)?.status(StatusOptions::default()).await;
    let link = links.into_iter().find(|link| link.name == name).ok_or_else(|| unknown(&name))?;
    Ok(visible(cx, &owner(cx, tenant.as_deref())?, cx.sees_all_topics(), link))
}

/// The part of a status that the visitor may see.
fn visible(cx: &Session, tenant: &Tenant, sees_all: bool, mut link: LinkStatus) -> LinkStatus {
    link.tenant = (tenant != cx.visitor.tenant()).then(|| tenant.to_string());
    link.topics.retain(|topic| cx.visitor.sees(&qualified(cx, tenant, &topic.topic)));
    link.groups.retain(|of| {
        cx.visitor.may(Operation::Describe, Resource::group(&qualified(cx, tenant, &of.group)))
    });
    if !sees_all {
        for texts in [&mut link.problems, &mut link.warnings] {
            texts.truncate(1);
            texts.fill(
                "the details are shown only to users who may describe every topic".to_owned(),
            );
        }
    }
    link
}

pub(super) async fn topics(cx: &Session, request: ListLinkedTopics) -> Result<Page<TopicState>> {
    let tenant = owner(cx, request.tenant.as_deref())?;
    let mut topics = cx.links()?.of(&tenant).progress().topics;
    topics.retain(|of| cx.visitor.sees(&qualified(cx, &tenant, &of.topic)));
    Ok(request.page(topics, |of: &TopicState| of.topic.clone()))
}

pub(super) async fn set(cx: &Session, request: SetLink) -> Result<()> {
    // Another broker may just have stored the groups that the link keeps.
    cx.current_metadata().await?;
    let (links, definition) = accepting(cx, &request)?;
    links.set(&definition).await.map_err(invalid)
}

pub(super) async fn inventory(cx: &Session, request: GetLinkInventory) -> Result<LinkInventory> {
    cx.current_metadata().await?;
    let links = having(cx, request.tenant.as_deref(), &request.name)?;
    Box::pin(links.inventory(&request.name)).await.map_err(failed)
}

pub(super) async fn definitions(
    cx: &Session,
    request: ListLinkDefinitions,
) -> Result<Page<LinkDefinition>> {
    cx.current_metadata().await?;
    let definitions = links(cx, request.tenant.as_deref())?.definitions();
    Ok(request.page(definitions.iter().map(Definition::without_secrets), |it| it.name.clone()))
}

pub(super) async fn compare(cx: &Session, request: CompareLink) -> Result<LinkChanges> {
    let CompareLink { name, bootstrap, topics, groups, prefix, properties, tenant, acls } = request;
    let link = SetLink { name, bootstrap, topics, groups, prefix, properties, tenant, acls };
    let (links, definition) = accepting(cx, &link)?;
    Ok(LinkChanges { settings: links.changes(&definition).map_err(invalid)? })
}

pub(super) async fn delete(cx: &Session, request: DeleteLink) -> Result<()> {
    let links = having(cx, request.tenant.as_deref(), &request.name)?;
    if request.dry_run == Some(true) {
        return Ok(());
    }
    links.delete(&request.name).await.map_err(failed)
}

pub(super) async fn fail_back(cx: &Session, request: FailBack) -> Result<()> {
    let FailBack { name, topic, topic_id, offsets, can_keep } = request;
    let invalid = |_| Code::Invalid.because("topic_id is not the id of a topic");
    let Uuid(topic_id) = topic_id.parse().map_err(invalid)?;
    let action = offsets.map_or(Action::Close, |offsets| Action::Link { offsets, can_keep });
    let step = Step { topic, topic_id, action };
    having(cx, None, &name)?.fail_back(&name, &step).await.map_err(failed)
}

pub(super) async fn open(cx: &Session, request: OpenTopic) -> Result<()> {
    let OpenTopic { topic, force, tenant } = request;
    let (links, tenant) = (links(cx, tenant.as_deref())?, owner(cx, tenant.as_deref())?);
    let is_visible = cx.visitor.sees(&qualified(cx, &tenant, &topic));
    if !is_visible || links.progress().topics.iter().all(|of| of.topic != topic) {
        return Err(Code::NotFound.because(format!("no link writes to topic {topic}")));
    }
    Box::pin(links.open(&topic, force)).await.map_err(failed)
}
