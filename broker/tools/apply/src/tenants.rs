//! The section `tenants`. What is within a tenant belongs in a file that the tenant applies.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result, bail};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde::Deserialize;
use serde_json::{Value, json};
use strandline_admin::plans::OF_PLAN;
use strandline_admin_api::Code;
use strandline_admin_api::types::{
    self, AlterTenant, CreateTenant, DeleteTenant, GetTenant, GetTenantPins, ListTenants,
    ResumeTenant, SuspendTenant, TenantState,
};
use strandline_metadata::Plan;

use crate::order::Stage;
use crate::plans::{Texts, differences, limit_text, wanted_limits};
use crate::secret::SecretSource;
use crate::yaml::{Entries, Entry};
use crate::{Action, CONCURRENT_READS, Change, Declaration, Target, users};

const KIND: &str = "tenant";

const ADMINISTRATOR: &str = "admin";

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Tenant {
    pub(crate) plan: Option<String>,
    limits: Option<Entries<String>>,
    administrators: Option<Vec<String>>,
    /// That of the first administrator.
    password: Option<SecretSource>,
    /// Only for a new tenant, whose administrator may then replace it.
    initial_password: Option<SecretSource>,
    suspended: Option<bool>,
    /// Whether to create it although pinned certificates name its users.
    accept_pinned: Option<bool>,
}

/// The cluster's tenants by name.
pub(crate) type Existing = BTreeMap<String, types::Tenant>;

/// Empty if the file can affect no tenant, because only an operator may list them.
pub(crate) async fn list_if_needed(target: Target<'_>, file: &Declaration) -> Result<Existing> {
    let is_needed =
        file.sections.tenants.is_some() || (target.prune && file.sections.plans.is_some());
    if is_needed { list(target).await } else { Ok(Existing::new()) }
}

pub(crate) async fn compare(
    target: Target<'_>,
    file: &Declaration,
    mut existing: Existing,
) -> Result<Vec<Change>> {
    let Some(declared) = &file.sections.tenants else { return Ok(Vec::new()) };
    let mut changes = Vec::new();
    for entry in declared.iter() {
        let Entry { line, name, value } = entry;
        let old = existing.remove(name);
        if !strandline_security::Tenant::is_valid(name) {
            return Err(file.error(
                *line,
                "the name of a tenant has 1 to 253 letters, digits, `.`, `-` and `_`",
            ));
        }
        let mut change = Change::set(old.is_some(), KIND, name, *line);
        let (password, initial) = (value.password.as_ref(), value.initial_password.as_ref());
        let source = SecretSource::choose(password, initial, old.is_some());
        let source = source.map_err(|text| file.error(*line, text))?;
        let password = source.map(|source| source.read(file, *line)).transpose()?;
        let first = value.administrators.iter().flatten().next().map(String::as_str);
        match (&old, password) {
            (Some(_), None) => {}
            (Some(old), Some(password)) => {
                let text = "the tenant has several administrators; list them in `administrators`, \
                            beginning with the one whose password this is";
                let user = first.or_else(|| administrator(old));
                let user = format!("{name}/{}", user.ok_or_else(|| file.error(*line, text))?);
                users::set_password(target, &mut change, &user, password).await?;
            }
            (None, None) => {
                let text = format!("tenant {name} does not exist yet, so it needs a password");
                return Err(file.error(*line, text));
            }
            (None, password) => change.request(CreateTenant {
                name: name.clone(),
                plan: value.plan.clone(),
                administrator: Some(first.unwrap_or(ADMINISTRATOR).to_owned()),
                password,
                accept_pinned: value.accept_pinned,
                ..Default::default()
            }),
        }
        alter(&mut change, file, value, &old.unwrap_or_default(), target.prune)?;
        changes.extend(change.at(Stage::PlansAndTenants).if_needed());
    }
    let erasure = |tenant: types::Tenant| {
        let types::Tenant { name, protected_topics, .. } = tenant;
        if !protected_topics.is_empty() {
            let topics: Vec<_> = protected_topics.iter().map(|it| format!("{name}/{it}")).collect();
            bail!(
                "{} omits the tenant {name}, which has protected topics: {}. To erase them, run `strandline tenant delete {name} --erase-protected`",
                file.place(None),
                topics.join(", ")
            );
        }
        Ok(Change::new(Action::Erase, KIND, &name, None).with(DeleteTenant {
            tenant: name,
            erase_protected: None,
            dry_run: None,
        }))
    };
    // A tenant that exists only through the names of its users was never declared.
    let omitted = existing.into_values().filter(|it| target.prune && it.created_ms.is_some());
    changes.extend(omitted.map(erasure).collect::<Result<Vec<_>>>()?);
    note_pins(target, file, declared, &mut changes).await?;
    Ok(changes)
}

/// Names the pinned certificates of the tenants that are created or erased.
async fn note_pins(
    target: Target<'_>,
    file: &Declaration,
    declared: &Entries<Tenant>,
    changes: &mut [Change],
) -> Result<()> {
    for change in changes {
        if change.action == Action::Change {
            continue;
        }
        let name = &change.name;
        let pins = target.admin.call(GetTenantPins { tenant: name.clone(), broker: None }).await;
        let pins = pins.context("cannot check the pinned certificates")?;
        let refusing =
            declared.iter().find(|it| it.name == *name && it.value.accept_pinned != Some(true));
        if let Some(entry) = refusing.filter(|_| !pins.certificates.is_empty()) {
            let text = format!(
                "pinned certificates could log in to {name}. {} Unpin them, or add `accept_pinned: true`",
                pins.warnings().join(" ")
            );
            return Err(file.error(entry.line, text));
        }
        change.details.extend(pins.warnings());
    }
    Ok(())
}

pub(crate) async fn export(target: Target<'_>) -> Result<Value> {
    let exported = |(name, tenant): (String, types::Tenant)| {
        let mut content = json!({ "plan": tenant.plan,
        "limits": own_limits(&tenant),
        "administrators": tenant.administrators,
        });
        // With `false`, the file would resume a tenant that is suspended later.
        if tenant.state == TenantState::Suspended {
            content["suspended"] = true.into();
        }
        (name, content)
    };
    Ok(list(target).await?.into_iter().map(exported).collect())
}

/// Whose password a file means if it names no administrator.
fn administrator(tenant: &types::Tenant) -> Option<&str> {
    let all = &tenant.administrators;
    match all.len() {
        0 => Some(ADMINISTRATOR),
        1 => all.first().map(String::as_str),
        _ => all.get(ADMINISTRATOR).map(String::as_str),
    }
}

/// Refuses a file that would leave a tenant with a plan that does not exist.
pub(crate) fn check_plans(
    target: Target<'_>,
    file: &Declaration,
    existing: &Existing,
    exists: impl Fn(&str) -> bool,
) -> Result<()> {
    let declared = file.sections.tenants.as_ref();
    let mut has_plan = BTreeSet::new();
    for Entry { line, name, value } in declared.iter().flat_map(|all| all.iter()) {
        let Some(plan) = &value.plan else { continue };
        if plan != Plan::DEFAULT && !exists(plan) {
            return Err(file.error(*line, format!("there would be no plan `{plan}`")));
        }
        has_plan.insert(name);
    }
    if !target.prune || file.sections.plans.is_none() {
        return Ok(());
    }
    for (name, tenant) in existing {
        let is_erased = declared.is_some_and(|all| !all.has(name)) && tenant.created_ms.is_some();
        let keeps_plan = !is_erased && !has_plan.contains(name);
        if let Some(plan) = tenant.plan.as_ref().filter(|plan| keeps_plan && !exists(plan)) {
            let place = file.place(None);
            bail!(
                "{place} omits the plan `{plan}`, which the tenant `{name}` has; nothing was changed"
            );
        }
    }
    Ok(())
}

fn alter(
    change: &mut Change,
    file: &Declaration,
    wanted: &Tenant,
    old: &types::Tenant,
    prune: bool,
) -> Result<()> {
    let tenant = change.name.clone();
    let unchanged = AlterTenant { tenant: tenant.clone(), ..Default::default() };
    let mut request = unchanged.clone();
    request.plan =
        wanted.plan.clone().filter(|plan| plan != old.plan.as_deref().unwrap_or(Plan::DEFAULT));
    request.plan.iter().for_each(|plan| change.note("plan", old.plan.as_ref(), plan));
    if let Some(declared) = &wanted.limits {
        request.limits =
            differences(change, wanted_limits(file, declared)?, &own_limits(old), OF_PLAN, prune);
    }
    let administrators = wanted.administrators.clone().map(BTreeSet::from_iter);
    request.administrators = administrators.filter(|all| *all != old.administrators);
    change
        .details
        .extend(request.administrators.iter().map(|all| format!("administrators: {}", json!(all))));
    if request != unchanged {
        change.request(request);
    }
    let was_suspended = old.state == TenantState::Suspended;
    if let Some(suspended) = wanted.suspended.filter(|suspended| *suspended != was_suspended) {
        change.note("suspended", Some(was_suspended), suspended);
        change.resumes = !suspended;
        match suspended {
            true => change.request(SuspendTenant { tenant }),
            false => change.request(ResumeTenant { tenant }),
        }
    }
    Ok(())
}

fn own_limits(tenant: &types::Tenant) -> Texts {
    let own = tenant.limits.iter().filter(|limit| limit.is_own);
    own.map(|it| (it.name.clone(), limit_text(&it.name, it.limit))).collect()
}

async fn list(target: Target<'_>) -> Result<Existing> {
    let tenants = target.admin.all(ListTenants::default()).await.context("cannot list tenants")?;
    let living = tenants.into_iter().filter(|it| it.state != TenantState::Deleted);
    let described = stream::iter(living).map(async |it| {
        match target.admin.call(GetTenant { tenant: it.tenant.clone() }).await {
            // The list also has names with nothing but traffic, as after a login with a token.
            Err(problem) if problem.code == Code::NotFound => anyhow::Ok(None),
            found => Ok(Some((it.tenant, found.context("cannot describe a tenant")?))),
        }
    });
    let described: Vec<_> = described.buffered(CONCURRENT_READS).try_collect().await?;
    Ok(described.into_iter().flatten().collect())
}
