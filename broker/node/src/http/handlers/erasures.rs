//! Erasures: starting them, and their state.

use strandline_admin_api::types::{EraseTopic, Erasure, GetErasure, ListErasures};
use strandline_admin_api::{Code, Page, Paged as _, Result};
use strandline_erasure::describe;
use strandline_metadata::records::Erase;
use strandline_metadata::{ERASURES_OPEN_MAX, Metadata, ProposeError, Refusal, Topology};
use strandline_protocol::Uuid;
use strandline_resources::random_id;
use strandline_security::{Operation, Resource, Tenant, check_topic_name, refusal_of_protected};
use strandline_settings::broker_settings::DELETE_TOPIC_ENABLE;
use strandline_settings::own_settings::ERASURE_DEADLINE;

use super::not_committed;
use crate::http::session::Session;

/// What a tenant's user sees instead of a reason, which names files and buckets.
const HIDDEN_REASON: &str = "the operator has to remove an obstacle";

/// Erasures that the status page shows.
const STATUS_LINES_MAX: usize = 5;

pub(super) async fn list(cx: &Session, request: ListErasures) -> Result<Page<Erasure>> {
    let metadata = cx.current_metadata().await?;
    let key = |of: &Erasure| format!("{:019} {}", of.requested_ms, of.id);
    Ok(request.page(visible(cx, metadata, |_| true), key))
}

pub(super) async fn get(cx: &Session, request: GetErasure) -> Result<Erasure> {
    let (metadata, id) = (cx.metadata()?, request.id.parse::<Uuid>().ok());
    let find = || visible(cx, metadata, |erasure| Some(erasure.id) == id).pop();
    if find().is_none() {
        cx.current_metadata().await?;
    }
    find().ok_or_else(|| Code::NotFound.because(format!("there is no erasure {}", request.id)))
}

pub(super) async fn erase_topic(cx: &Session, request: EraseTopic) -> Result<Erasure> {
    // Like an ordinary deletion, it needs a login.
    cx.visitor.identity()?;
    let (tenant, name) = split(cx, &request.name)?;
    if !cx.process.settings.get(&DELETE_TOPIC_ENABLE) {
        return Err(Code::Conflict.because("topic deletion is disabled (delete.topic.enable)"));
    }
    let metadata = cx.current_metadata().await?;
    let topology = metadata.topology();
    let ids = topology.topics_to_erase(metadata.tables(), tenant, Some(name));
    if ids.is_empty() {
        let text = format!("there is no topic {}, and none was deleted recently", request.name);
        return Err(Code::NotFound.because(text));
    }
    let is_copy = topology.topic_by_name(tenant, name).is_some_and(|of| of.link_state().is_some());
    if is_copy && let Some(link) = cx.links()?.of(&Tenant::new(tenant)).selecting(name) {
        return Err(Code::Conflict.because(format!(
            "the link `{link}` would copy {} again; delete the link first, or cut the topic over \
             and remove it from the link's topics",
            request.name
        )));
    }
    let live = || ids.iter().filter_map(|id| topology.topic(id));
    let mut clones: Vec<String> =
        live().filter(|of| *of.name != *name).map(|of| label(cx, &of.tenant, &of.name)).collect();
    clones.sort();
    check_clones(cx, &request, &clones)?;
    if let Some(protected) = live().find(|topic| topic.is_protected()) {
        let consequence = match *protected.name == *name {
            true => "it cannot be erased".to_owned(),
            false => format!("{}, whose clone it is, cannot be erased", request.name),
        };
        return Err(Code::Conflict
            .because(refusal_of_protected(&label(cx, tenant, &protected.name), &consequence)));
    }
    if request.dry_run {
        let tenant = Some(tenant.to_owned()).filter(|tenant| !tenant.is_empty());
        return Ok(Erasure { tenant, topic: Some(name.to_owned()), clones, ..Erasure::default() });
    }
    // A repeated request gets the erasure of the first one.
    let covers = |erasure: &strandline_metadata::Erasure| {
        erasure.topic.is_some() && ids.iter().all(|id| erasure.topic_ids.contains(id))
    };
    let erasure = match visible(cx, metadata, covers).pop() {
        Some(erasure) => erasure,
        None => start(cx, tenant, Some(name), false).await?,
    };
    Ok(Erasure { clones, ..erasure })
}

/// Deletes a topic with its clones, or else the whole tenant, and begins to erase the records.
pub(super) async fn start(
    cx: &Session,
    tenant: &str,
    topic: Option<&str>,
    is_forced: bool,
) -> Result<Erasure> {
    let (metadata, id) = (cx.metadata()?, random_id());
    let deadline = cx.process.settings.get(&ERASURE_DEADLINE);
    let erase = Erase {
        id,
        tenant: tenant.into(),
        topic: topic.map(Into::into),
        deadline_ms: i64::try_from(deadline.as_millis()).unwrap_or(i64::MAX),
        requested_by: cx.visitor.principal().to_string().into(),
        is_forced,
    };
    metadata.propose(erase).await.map_err(|error| match error {
        ProposeError::Refused(Refusal::LimitExceeded) => Code::Conflict.because(format!(
            "{ERASURES_OPEN_MAX} erasures of topics are not completed yet, which is the limit; \
             see `strandline erasure list`"
        )),
        error => not_committed(&error),
    })?;
    let topology = metadata.topology();
    let erasure = topology.erasure(&id).map(|erasure| shown(cx, metadata, &topology, erasure));
    erasure.ok_or_else(|| Code::Unavailable.because("the erasure is not in the metadata yet"))
}

/// The erasures that need the operator, for the status page.
pub(super) fn problems(cx: &Session) -> Vec<String> {
    let Ok(metadata) = cx.metadata() else {
        return Vec::new();
    };
    let mut open = visible(cx, metadata, |erasure| erasure.completed_ms.is_none());
    open.retain(Erasure::needs_operator);
    open.sort_by_key(|erasure| erasure.requested_ms);
    let mut lines: Vec<_> = open.iter().take(STATUS_LINES_MAX).map(Erasure::to_string).collect();
    if let Some(more @ 1..) = open.len().checked_sub(STATUS_LINES_MAX) {
        lines.push(format!("{more} more; see `strandline erasure list`"));
    }
    lines
}

/// The tenant and the name of a topic. Only the operator can name a tenant.
pub(super) fn split<'a>(cx: &'a Session, text: &'a str) -> Result<(&'a str, &'a str)> {
    let own = cx.visitor.tenant();
    let (tenant, name) = match text.split_once('/') {
        Some((tenant, name)) if own.is_none() && Tenant::is_valid(tenant) => (tenant, name),
        _ => (own.name(), text),
    };
    check_topic_name(name).map_err(|reason| Code::Invalid.because(reason))?;
    Ok((tenant, name))
}

/// The name by which the visitor and its ACLs know a topic.
fn label(cx: &Session, tenant: &str, name: &str) -> String {
    match tenant == cx.visitor.tenant().name() {
        true => name.to_owned(),
        false => format!("{tenant}/{name}"),
    }
}

/// A clone may belong to another user, so it is deleted only by one who may do that and names it.
fn check_clones(cx: &Session, request: &EraseTopic, clones: &[String]) -> Result<()> {
    let may = |resource: Resource<'_>| cx.visitor.may(Operation::Delete, resource);
    if !may(Resource::CLUSTER) && !clones.iter().all(|clone| may(Resource::topic(clone))) {
        return Err(Code::Forbidden.because(format!(
            "erasing {} deletes its clones too, and the user may not delete all of them",
            request.name
        )));
    }
    if request.dry_run || clones.iter().all(|clone| request.clones.contains(clone)) {
        return Ok(());
    }
    Err(Code::Conflict.because(format!(
        "erasing {} deletes its clones too; confirm that by naming them in `clones`: {}",
        request.name,
        clones.join(", ")
    )))
}

/// The wanted erasures that the visitor may know of.
fn visible(
    cx: &Session,
    metadata: &Metadata,
    is_wanted: impl Fn(&strandline_metadata::Erasure) -> bool,
) -> Vec<Erasure> {
    let (topology, own) = (metadata.topology(), cx.visitor.tenant());
    // A tenant does not see what an earlier customer of its name has done.
    let ends = topology.erasures().filter(|of| of.topic.is_none() && of.tenant == own.name());
    let began = ends.map(|of| of.requested_ms).max();
    let erasures = topology.erasures().filter(|erasure| {
        let is_own = erasure.tenant == own.name() && Some(erasure.requested_ms) > began;
        is_wanted(erasure)
            && (own.is_none() || is_own)
            && match &erasure.topic {
                Some(topic) => {
                    cx.visitor.may(Operation::Delete, Resource::CLUSTER)
                        || cx.visitor.sees(&label(cx, &erasure.tenant, topic))
                }
                None => cx.visitor.may(Operation::Describe, Resource::CLUSTER),
            }
    });
    erasures.map(|erasure| shown(cx, metadata, &topology, erasure)).collect()
}

fn shown(
    cx: &Session,
    metadata: &Metadata,
    topology: &Topology,
    erasure: &strandline_metadata::Erasure,
) -> Erasure {
    let mut erasure = describe(erasure, topology, metadata.cluster_now_ms());
    if !(cx.visitor.tenant().is_none() && cx.visitor.may(Operation::Describe, Resource::CLUSTER)) {
        let of_brokers = erasure.brokers_left.iter_mut().map(|broker| &mut broker.reason);
        for reason in of_brokers.chain([&mut erasure.store_reason]).flatten() {
            HIDDEN_REASON.clone_into(reason);
        }
    }
    erasure
}
