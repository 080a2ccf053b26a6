//! The life of a tenant: creation, changes, suspension and deletion.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use strandline_admin::plans::{self, OF_PLAN};
use strandline_admin_api::types::{
    self, AlterTenant, CreateTenant, CreatedTenant, DeleteTenant, GetTenant, HealthFinding,
    ResumeTenant, SuspendTenant, TenantLimit,
};
use strandline_admin_api::{Code, Problem, Result, Secret};
use strandline_metadata::records::PutTenant;
use strandline_metadata::{
    Limit, Metadata, Plan, TenantEntry, TenantState, Topology, UnfinishedRestore,
};
use strandline_resources::random_bytes;
use strandline_security::{Namespace, Tenant};
use strandline_settings::own_settings::TENANT_USERS;

use super::plans::invalid;
use super::{commit, erasures, health};
use crate::http::session::Session;
use crate::tenant_endpoint::TenantEndpoint;

pub(super) const NAME_RULE: &str = "use at most 253 ASCII letters, digits, `.`, `-` and `_`";

const ADMINISTRATORS_MAX: usize = 100;
const USER_BYTES_MAX: usize = 255;

pub(super) async fn create(cx: &Session, request: CreateTenant) -> Result<CreatedTenant> {
    let CreateTenant { name, plan, limits, administrator, password, accept_pinned } = request;
    // Like Kafka's requests for users, this one needs a login despite `admin.anonymous`.
    cx.visitor.identity()?;
    // These two cannot be part of a URL's path.
    if !Tenant::is_valid(&name) || name == "." || name == ".." {
        return Err(invalid(format!("invalid tenant name: {NAME_RULE}")));
    }
    if !cx.process.settings.get(&TENANT_USERS) {
        return Err(Code::Conflict.because("tenants need tenant.users = true on all brokers"));
    }
    let password = password.map_or_else(|| URL_SAFE_NO_PAD.encode(random_bytes::<24>()), |of| of.0);
    if password.is_empty() || password.contains(char::is_control) {
        return Err(invalid("the password is empty, or has control characters".to_owned()));
    }
    let topology = current(cx).await?;
    let mut entry = unused(cx.metadata()?, &topology, &name)?;
    if accept_pinned != Some(true) {
        super::tenant_pins::check_none(cx, &name).await?;
    }
    let administrator = administrator.unwrap_or_else(|| "admin".to_owned());
    let user = format!("{name}/{administrator}");
    change(&topology, &mut entry, (plan, &limits), Some([administrator].into()))?;
    put(cx, entry).await?;
    let login = types::SetUser { name: user.clone(), password: Secret(password.clone()) };
    super::access::set_user(cx, login).await.map_err(|problem| {
        problem.code.because(format!(
            "the tenant `{name}` was created, but its administrator was not: {problem}; create it \
             with `strandline user create {user}`"
        ))
    })?;
    let endpoint = TenantEndpoint::find(&cx.process.settings, &topology, cx.process.node_id);
    let client_properties = endpoint.map(|it| Secret(it.client_properties(&user, &password)));
    Ok(CreatedTenant { tenant: name, user, password: Secret(password), client_properties })
}

/// The entry of a new tenant, if nothing of a former tenant is left under its name.
fn unused(metadata: &Metadata, topology: &Topology, name: &str) -> Result<TenantEntry> {
    let former = topology.tenant(name);
    let erasure = topology.erasures().find(|erasure| {
        erasure.tenant == name && erasure.topic.is_none() && erasure.completed_ms.is_none()
    });
    let conflict = match (former.map(|tenant| tenant.state), erasure) {
        (_, Some(erasure)) => format!(
            "the former tenant `{name}` is still being erased; wait for that with `strandline \
             erasure describe {} --wait`",
            erasure.id
        ),
        (Some(TenantState::Active | TenantState::Suspended), _) => {
            format!("the tenant `{name}` already exists")
        }
        (None, _) if names(metadata, topology).contains(name) => format!(
            "the tenant `{name}` already has users, topics or groups; give it a plan with \
             `strandline tenant alter`, or erase it with `strandline tenant delete`"
        ),
        _ => {
            let version = former.map_or(0, |tenant| tenant.version);
            return Ok(TenantEntry { name: name.to_owned(), version, ..TenantEntry::default() });
        }
    };
    Err(Code::Conflict.because(conflict))
}

pub(super) async fn get(cx: &Session, GetTenant { tenant }: GetTenant) -> Result<types::Tenant> {
    let (topology, metadata) = (current(cx).await?, cx.metadata()?);
    let entry = find(metadata, &topology, &tenant)?;
    let tenancy = &cx.broker()?.tenancy;
    let totals = tenancy.totals(&tenant).await;
    let plan = plan_of(&topology, &tenant);
    let limit = |limit: Limit| TenantLimit {
        name: limit.to_string(),
        limit: plan
            .and_then(|_| topology.limit(&tenant, limit))
            .or_else(|| *entry.limits.get(&limit)?),
        is_own: entry.limits.contains_key(&limit),
        used: tenancy.used(&tenant, limit, totals),
    };
    let types::Health { mut findings, notices, .. } = health::read(cx, health::freshness(cx)).await;
    // What is only a notice for the cluster is a problem for the tenant.
    let own = notices.into_iter().filter(|it| it.is_up_to_tenant);
    findings.extend(own.map(|it| HealthFinding { is_notice: false, ..it }));
    findings.retain(|it| !cx.visitor.tenant().is_none() || it.tenant.as_ref() == Some(&tenant));
    let since_ms = metadata.cluster_now_ms();
    findings.extend(
        tenancy.notices(&tenant, totals).into_iter().map(|it| HealthFinding { since_ms, ..it }),
    );
    Ok(types::Tenant {
        findings,
        protected_topics: protected_topics(&topology, &tenant),
        plan: plan.map(|plan| plan.name.clone()),
        state: state(entry.state),
        limits: Limit::ALL.map(limit).into(),
        policy: plan.map(|plan| plans::policy_texts(&plan.policy)).unwrap_or_default(),
        created_ms: (entry.version > 0).then_some(entry.created_ms),
        restore_at_ms: entry.restore.map(|restore| restore.at_ms),
        restore_undo_at_ms: entry.restore.map(|restore| restore.undo_at_ms),
        administrators: entry.administrators,
        name: tenant,
    })
}

pub(super) async fn alter(cx: &Session, request: AlterTenant) -> Result<()> {
    let AlterTenant { tenant, plan, limits, administrators, dry_run } = request;
    let topology = current(cx).await?;
    let mut entry = living(cx, &topology, &tenant)?;
    change(&topology, &mut entry, (plan, &limits), administrators)?;
    commit(cx, next_version(entry), dry_run).await
}

pub(super) async fn suspend(cx: &Session, SuspendTenant { tenant }: SuspendTenant) -> Result<()> {
    let entry = living(cx, &*current(cx).await?, &tenant)?;
    put(cx, TenantEntry { state: TenantState::Suspended, ..entry }).await
}

pub(super) async fn resume(cx: &Session, ResumeTenant { tenant }: ResumeTenant) -> Result<()> {
    let entry = living(cx, &*current(cx).await?, &tenant)?;
    if let Some(UnfinishedRestore { at_ms, undo_at_ms }) = entry.restore {
        return Err(Code::Conflict.because(format!(
            "a restore of `{tenant}` is running or was interrupted, so its state may be incomplete; \
             finish it with `strandline tenant restore {tenant} --at {at_ms}`, or undo it with \
             `--at {undo_at_ms}`"
        )));
    }
    put(cx, TenantEntry { state: TenantState::Active, ..entry }).await
}

pub(super) async fn delete(
    cx: &Session,
    DeleteTenant { tenant, erase_protected, dry_run }: DeleteTenant,
) -> Result<types::Erasure> {
    cx.visitor.identity()?;
    let (topology, is_forced) = (current(cx).await?, erase_protected == Some(true));
    living(cx, &topology, &tenant)?;
    let protected = protected_topics(&topology, &tenant);
    if !protected.is_empty() && !is_forced {
        let protected: Vec<_> = protected.iter().map(|name| format!("{tenant}/{name}")).collect();
        return Err(Code::Conflict.because(format!("{tenant} has protected topics: {}. To erase them too, add --erase-protected (`erase_protected` in the API)", protected.join(", "))));
    }
    let pins = Some(super::tenant_pins::find(cx, &tenant).await?);
    if dry_run == Some(true) {
        return Ok(types::Erasure { tenant: Some(tenant), pins, ..Default::default() });
    }
    Ok(types::Erasure { pins, ..erasures::start(cx, &tenant, None, is_forced).await? })
}

fn protected_topics(topology: &Topology, tenant: &str) -> Vec<String> {
    let protected = topology.topics().filter(|it| *it.tenant == *tenant && it.is_protected());
    let names: BTreeSet<String> = protected.map(|it| it.name.to_string()).collect();
    names.into_iter().collect()
}

pub(super) async fn current(cx: &Session) -> Result<Arc<Topology>> {
    Ok(cx.current_metadata().await?.topology())
}

/// All tenants, including those that exist only through the names of their users.
pub(super) fn names(metadata: &Metadata, topology: &Topology) -> BTreeSet<String> {
    let groups = metadata.tables().groups();
    let of_groups = groups.iter().map(|key| Namespace.split_key(key).0);
    let of_entries = topology.tenants().map(|tenant| tenant.name.as_str());
    let counted = topology.counted_tenants().into_iter().map(|name| &**name);
    let all: BTreeSet<&str> =
        of_entries.chain(counted).chain(of_groups).chain(topology.owning_tenants()).collect();
    all.into_iter().filter(|name| Tenant::is_valid(name)).map(str::to_owned).collect()
}

pub(super) fn plan_of<'a>(topology: &'a Topology, tenant: &str) -> Option<&'a Arc<Plan>> {
    topology.plan_of(tenant).filter(|_| topology.tenant_state(tenant) != TenantState::Deleted)
}

pub(super) fn state(state: TenantState) -> types::TenantState {
    match state {
        TenantState::Active => types::TenantState::Active,
        TenantState::Suspended => types::TenantState::Suspended,
        TenantState::Deleted => types::TenantState::Deleted,
    }
}

/// A tenant that exists only by name has an empty entry.
pub(super) fn find(metadata: &Metadata, topology: &Topology, name: &str) -> Result<TenantEntry> {
    match topology.tenant(name) {
        Some(entry) => Ok(TenantEntry::clone(entry)),
        None if names(metadata, topology).contains(name) => {
            Ok(TenantEntry { name: name.to_owned(), ..TenantEntry::default() })
        }
        None => Err(missing(name)),
    }
}

fn living(cx: &Session, topology: &Topology, name: &str) -> Result<TenantEntry> {
    // Without the setting, a slash in a user's name means nothing.
    if !cx.process.settings.get(&TENANT_USERS) && topology.tenant(name).is_none() {
        return Err(missing(name));
    }
    let entry = find(cx.metadata()?, topology, name)?;
    if entry.state == TenantState::Deleted {
        let text = format!("the tenant `{name}` was deleted; see `strandline erasure list`");
        return Err(Code::Conflict.because(text));
    }
    Ok(entry)
}

fn missing(name: &str) -> Problem {
    let text = format!("there is no tenant `{name}`; list tenants with `strandline tenant list`");
    Code::NotFound.because(text)
}

fn change(
    topology: &Topology,
    entry: &mut TenantEntry,
    (plan, limits): (Option<String>, &BTreeMap<String, String>),
    administrators: Option<BTreeSet<String>>,
) -> Result<()> {
    match plan.as_deref() {
        None => {}
        Some(Plan::DEFAULT) => entry.plan.clear(),
        Some(Plan::CLUSTER) => {
            return Err(invalid("the plan `cluster` is for topics without a tenant".to_owned()));
        }
        Some(plan) => entry.plan.clone_from(&super::plans::find(topology, plan)?.name),
    }
    for (name, text) in limits {
        let limit = plans::limit(name).map_err(invalid)?;
        match text.trim() {
            OF_PLAN => entry.limits.remove(&limit),
            text => entry.limits.insert(limit, plans::limit_value(limit, text).map_err(invalid)?),
        };
    }
    let Some(administrators) = administrators else { return Ok(()) };
    let is_valid = |user: &String| {
        (1..=USER_BYTES_MAX).contains(&user.len())
            && !user.contains(|c: char| c.is_control() || c == '/')
    };
    if administrators.len() > ADMINISTRATORS_MAX || !administrators.iter().all(is_valid) {
        return Err(invalid(format!(
            "a tenant has at most {ADMINISTRATORS_MAX} administrators, each named without the \
             tenant, in 1 to {USER_BYTES_MAX} bytes"
        )));
    }
    entry.administrators = administrators;
    Ok(())
}

async fn put(cx: &Session, entry: TenantEntry) -> Result<()> {
    commit(cx, next_version(entry), None).await
}

fn next_version(entry: TenantEntry) -> PutTenant {
    TenantEntry { version: entry.version + 1, ..entry }.record()
}
