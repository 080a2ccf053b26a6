//! The section `plans`.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use serde::Deserialize;
use serde_json::{Value, json};
use strandline_admin::plans::{self, NONE};
use strandline_admin_api::types::{self, DeletePlan, ListPlans, SetPlan};

use crate::order::Stage;
use crate::yaml::{Entries, Entry};
use crate::{Change, Declaration, Target, tenants};

pub(crate) const KIND: &str = "plan";

/// Limits or rules by name, each in the one form that the cluster reports.
pub(crate) type Texts = BTreeMap<String, String>;

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Plan {
    limits: Option<Entries<String>>,
    policy: Option<Entries<String>>,
}

pub(crate) async fn compare(
    target: Target<'_>,
    file: &Declaration,
    tenants: &tenants::Existing,
) -> Result<Vec<Change>> {
    let declared = file.sections.plans.as_ref();
    if declared.is_none() && file.sections.tenants.is_none() {
        return Ok(Vec::new());
    }
    let (mut existing, mut changes) = (list(target).await?, Vec::new());
    let is_pruned = |name: &str| {
        let is_omitted = declared.is_some_and(|all| !all.has(name));
        target.prune && is_omitted && !strandline_metadata::Plan::is_built_in(name)
    };
    let will_exist = |name: &str| match existing.contains_key(name) {
        true => !is_pruned(name),
        false => declared.is_some_and(|all| all.has(name)),
    };
    tenants::check_plans(target, file, tenants, will_exist)?;
    for Entry { line, name, value } in declared.iter().flat_map(|all| all.iter()) {
        let old = existing.remove(name);
        let mut change = Change::set(old.is_some(), KIND, name, *line);
        let (exists, old) = (old.is_some(), old.unwrap_or_default());
        let (mut limits, mut policy) = (Texts::new(), Texts::new());
        if let Some(declared) = &value.limits {
            let wanted = wanted_limits(file, declared)?;
            limits = differences(&mut change, wanted, &limit_texts(&old), NONE, target.prune);
        }
        if let Some(declared) = &value.policy {
            let wanted = wanted_policy(declared).map_err(|text| file.error(*line, text))?;
            policy = differences(&mut change, wanted, &old.policy, NONE, target.prune);
        }
        if !exists || !change.details.is_empty() {
            changes.push(change.at(Stage::PlansAndTenants).with(SetPlan {
                name: name.clone(),
                based_on: None,
                limits,
                policy,
                dry_run: None,
            }));
        }
    }
    let omitted = existing.into_keys().filter(|name| is_pruned(name));
    changes.extend(
        omitted.map(|name| {
            Change::delete(KIND, &name, DeletePlan { name: name.clone(), dry_run: None })
        }),
    );
    Ok(changes)
}

pub(crate) async fn export(target: Target<'_>) -> Result<Value> {
    let exported = |(name, plan): (String, types::Plan)| {
        (name, json!({ "limits": limit_texts(&plan), "policy": plan.policy }))
    };
    Ok(list(target).await?.into_iter().map(exported).collect())
}

/// The declared limits. That of a tenant can also be that of its plan.
pub(crate) fn wanted_limits(file: &Declaration, declared: &Entries<String>) -> Result<Texts> {
    let wanted = |Entry { line, name, value }: &Entry<String>| {
        let text = plans::limit(name).and_then(|limit| match value.trim() {
            plans::OF_PLAN => Ok(plans::OF_PLAN.to_owned()),
            text => Ok(limit_text(name, plans::limit_value(limit, text)?)),
        });
        Ok((name.clone(), text.map_err(|text| file.error(*line, text))?))
    };
    declared.iter().map(wanted).collect()
}

pub(crate) fn limit_text(name: &str, value: Option<u64>) -> String {
    value.map_or_else(|| NONE.to_owned(), |value| plans::limit_text(name, value))
}

/// The values of `wanted` that differ from `old`, where a missing one is `unset`. With `prune`, the
/// others of `old` become `unset`.
pub(crate) fn differences(
    change: &mut Change,
    mut wanted: Texts,
    old: &Texts,
    unset: &str,
    prune: bool,
) -> Texts {
    for name in old.keys().filter(|_| prune) {
        wanted.entry(name.clone()).or_insert_with(|| unset.to_owned());
    }
    wanted.retain(|name, value| old.get(name).map_or(unset, String::as_str) != value);
    wanted.iter().for_each(|(name, value)| change.note(name, old.get(name), value));
    wanted
}

fn wanted_policy(declared: &Entries<String>) -> Result<Texts, String> {
    let texts: Texts = declared.iter().map(|it| (it.name.clone(), it.value.clone())).collect();
    let mut policy = BTreeMap::new();
    plans::change_policy(&mut policy, &texts)?;
    let removed = texts.into_keys().map(|name| (name, NONE.to_owned()));
    Ok(removed.chain(plans::policy_texts(&policy)).collect())
}

fn limit_texts(plan: &types::Plan) -> Texts {
    plan.limits.iter().map(|(name, value)| (name.clone(), limit_text(name, Some(*value)))).collect()
}

async fn list(target: Target<'_>) -> Result<BTreeMap<String, types::Plan>> {
    let plans = target.admin.all(ListPlans::default()).await.context("cannot list plans")?;
    Ok(plans.into_iter().map(|plan| (plan.name.clone(), plan)).collect())
}
