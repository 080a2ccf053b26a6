//! Plans.

use std::collections::BTreeSet;

use strandline_admin::plans;
use strandline_admin_api::types::{self, DeletePlan, GetPlan, ListPlans, SetPlan};
use strandline_admin_api::{Code, Page, Paged as _, Problem, Result};
use strandline_metadata::records::PutPlan;
use strandline_metadata::{Plan, Topology};
use strandline_security::Tenant;

use super::commit;
use super::tenants::{NAME_RULE, current, names};
use crate::http::session::Session;

pub(super) async fn list(cx: &Session, request: ListPlans) -> Result<Page<types::Plan>> {
    let topology = current(cx).await?;
    let tenants = names(cx.metadata()?, &topology);
    let plans = topology.plans().map(|plan| describe(&topology, &tenants, plan));
    Ok(request.page(plans, |plan| plan.name.clone()))
}

pub(super) async fn get(cx: &Session, GetPlan { name }: GetPlan) -> Result<types::Plan> {
    let topology = current(cx).await?;
    Ok(describe(&topology, &names(cx.metadata()?, &topology), find(&topology, &name)?))
}

pub(super) async fn set(cx: &Session, request: SetPlan) -> Result<types::Plan> {
    let SetPlan { name, based_on, limits, policy, dry_run } = request;
    if !Tenant::is_valid(&name) {
        return Err(Code::Invalid.because(format!("invalid plan name: {NAME_RULE}")));
    }
    let topology = current(cx).await?;
    let mut plan = match (topology.plan(&name), based_on) {
        (Some(_), Some(_)) => {
            let text = format!("the plan `{name}` exists; only a new plan can be based on another");
            return Err(Code::Conflict.because(text));
        }
        (Some(plan), None) => Plan::clone(plan),
        (None, Some(base)) => Plan { name, version: 0, ..find(&topology, &base)?.clone() },
        (None, None) => Plan { name, ..Plan::default() },
    };
    for (name, text) in &limits {
        let limit = plans::limit(name).map_err(invalid)?;
        match plans::limit_value(limit, text).map_err(invalid)? {
            Some(value) => plan.limits.insert(limit, value),
            None => plan.limits.remove(&limit),
        };
    }
    plans::change_policy(&mut plan.policy, &policy).map_err(invalid)?;
    if plan.name == Plan::CLUSTER {
        if !limits.is_empty() {
            let text = "the plan `cluster` has only a topic policy; limit clients with quotas";
            return Err(Code::Invalid.because(text));
        }
        plan.limits.clear();
    }
    plan.version += 1;
    commit(cx, plan.record(), dry_run).await?;
    Ok(describe(&topology, &names(cx.metadata()?, &topology), &plan))
}

pub(super) async fn delete(cx: &Session, request: DeletePlan) -> Result<()> {
    let DeletePlan { name, dry_run } = request;
    let topology = current(cx).await?;
    let plan = find(&topology, &name)?;
    let tenants = names(cx.metadata()?, &topology);
    let user = tenants_of(&topology, &tenants, plan).next();
    let conflict = match user {
        _ if plan.version == 0 => Some(format!("the plan `{name}` is built in, and unchanged")),
        Some(user) if !Plan::is_built_in(&name) => Some(format!(
            "the tenant `{user}` has the plan `{name}`; give its tenants another plan first"
        )),
        _ => None,
    };
    if let Some(conflict) = conflict {
        return Err(Code::Conflict.because(conflict));
    }
    let removal = PutPlan { version: plan.version + 1, remove: true, ..plan.record() };
    commit(cx, removal, dry_run).await
}

pub(super) fn find<'a>(topology: &'a Topology, name: &str) -> Result<&'a Plan> {
    let missing = || format!("there is no plan `{name}`; list plans with `strandline plan list`");
    topology.plan(name).map(|plan| &**plan).ok_or_else(|| Code::NotFound.because(missing()))
}

pub(super) fn invalid(why: String) -> Problem {
    Code::Invalid.because(why)
}

fn describe(topology: &Topology, tenants: &BTreeSet<String>, plan: &Plan) -> types::Plan {
    types::Plan {
        name: plan.name.clone(),
        limits: plan.limits.iter().map(|(limit, value)| (limit.to_string(), *value)).collect(),
        policy: plans::policy_texts(&plan.policy),
        tenants: tenants_of(topology, tenants, plan).count(),
    }
}

/// The names of the tenants with this plan, also those that have it by default.
fn tenants_of<'a>(
    topology: &'a Topology,
    tenants: &'a BTreeSet<String>,
    plan: &'a Plan,
) -> impl Iterator<Item = &'a String> {
    tenants
        .iter()
        .filter(|tenant| topology.plan_of(tenant).is_some_and(|own| own.name == plan.name))
}
