//! `strandline apply` and `strandline export`: the resources of a cluster as a YAML file.
//!
//! A [`Declaration`] is a parsed file. [`plan()`] compares it with the cluster and returns the
//! [`Change`]s that would make the two match; it changes nothing. [`execute`] makes these changes
//! and compares again. Everything goes through the admin API, so the rights, limits and audit log of
//! the user apply.
//!
//! Each kind of resource has a module with its part of the file, its comparison and its export.

#![allow(missing_docs, reason = "the library of one binary, not of others")]

mod acls;
mod batches;
mod caller;
mod certificates;
mod change;
mod declaration;
mod development;
mod groups;
mod links;
mod order;
mod plans;
mod quotas;
mod schemas;
mod secret;
mod tenants;
mod topics;
mod users;
mod validation;
mod yaml;

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use serde_json::{Value, json};
use strandline_admin_api::Client;
use strandline_admin_api::types::Identity;

pub use self::caller::identify;
pub use self::change::{Action, Change};
pub use self::declaration::Declaration;
pub use self::development::Development;

/// How long a broker may take to show the changes.
const VERIFY_TIMEOUT: Duration = Duration::from_secs(10);
const VERIFY_INTERVAL: Duration = Duration::from_millis(200);

/// Requests in flight while resources are read one by one.
const CONCURRENT_READS: usize = 8;

/// A cluster, as one user sees it.
#[derive(Debug, Clone, Copy)]
pub struct Target<'a> {
    pub admin: &'a Client,
    pub caller: &'a Identity,
    /// A user whose ACLs are managed elsewhere, and are never pruned.
    pub exempt: Option<&'a str>,
    /// Whether to delete what the sections of the file omit.
    pub prune: bool,
    /// Whether the plan is only shown, so that no restore points are made for its undo.
    pub is_dry_run: bool,
}

/// The changes that make the cluster match the file, in the order in which they can be made. It
/// fails if the broker would refuse one, as far as that can be known without making the others.
pub async fn plan(target: Target<'_>, file: &Declaration) -> Result<Vec<Change>> {
    let mut changes = compare(target, file).await?;
    validation::validate(target, file, &mut changes).await?;
    Ok(changes)
}

async fn compare(target: Target<'_>, file: &Declaration) -> Result<Vec<Change>> {
    let acls = acls::compare(target, file).await?;
    let tenants = tenants::list_if_needed(target, file).await?;
    let sections = [
        plans::compare(target, file, &tenants).await?,
        tenants::compare(target, file, tenants).await?,
        users::compare(target, file, !acls.is_empty()).await?,
        certificates::compare(target, file).await?,
        schemas::compare(target, file).await?,
        topics::compare(target, file).await?,
        groups::compare(target, file).await?,
        acls,
        quotas::compare(target, file).await?,
        links::compare(target, file).await?,
    ];
    Ok(order::arrange(sections))
}

/// Makes the changes of a [`plan()`], and checks that the cluster matches the file afterwards.
pub async fn execute(target: Target<'_>, file: &Declaration, changes: &[Change]) -> Result<()> {
    let mut done = 0;
    for batch in batches::divide(changes) {
        let failure = |change: &Change, done: usize| {
            let (place, all) = (file.place(change.line), changes.len());
            let Change { action, kind, name, .. } = change;
            format!("{place}: cannot {action} {kind} {name} ({done} of {all} changes were made)")
        };
        let made = batches::make(target.admin, batch).await;
        let made = made.with_context(|| failure(&batch[0], done))?;
        done += made.iter().filter(|is_made| **is_made).count();
        for (change, _) in batch.iter().zip(made).filter(|(_, is_made)| !is_made) {
            change.make(target.admin).await.with_context(|| failure(change, done))?;
            done += 1;
        }
    }
    let started = Instant::now();
    loop {
        let left =
            compare(target, file).await.context("the changes were made, but not verified")?;
        let Some(first) = left.first() else { return Ok(()) };
        if started.elapsed() >= VERIFY_TIMEOUT {
            bail!(
                "{}: the changes were made, but {} still differ; is something else changing the \
                 cluster? The first is: {first}",
                file.place(first.line),
                left.len()
            );
        }
        tokio::time::sleep(VERIFY_INTERVAL).await;
    }
}

/// A file that describes the cluster as it is. It has no secrets.
pub async fn export(target: Target<'_>) -> Result<Exported> {
    let is_operator = target.caller.tenant.is_none();
    let sections = [
        ("plans", if is_operator { plans::export(target).await? } else { Value::Null }),
        ("tenants", if is_operator { tenants::export(target).await? } else { Value::Null }),
        ("users", users::export(target).await?),
        (
            "certificates",
            if is_operator { certificates::export(target).await? } else { Value::Null },
        ),
        ("topics", topics::export(target).await?),
        ("groups", groups::export(target).await?),
        ("schemas", schemas::export(target).await?),
        ("acls", acls::export(target).await?),
        ("quotas", quotas::export(target).await?),
        ("links", links::export(target).await?),
    ];
    Ok(Exported(sections.into_iter().filter(|(_, content)| !content.is_null()).collect()))
}

/// The sections of a file for `apply`, in their order.
#[derive(Debug)]
pub struct Exported(Vec<(&'static str, Value)>);

impl Exported {
    /// # Errors
    /// If a value has no form in YAML.
    pub fn yaml(self) -> Result<String> {
        self.0.into_iter().map(|(name, content)| yaml::write(json!({ name: content }))).collect()
    }

    #[must_use]
    pub fn json(self) -> Value {
        self.0.into_iter().collect()
    }
}
