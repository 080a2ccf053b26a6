//! Finds out before the first change whether the broker would refuse a later one.

use anyhow::{Context as _, Result, bail};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use strandline_admin_api::Code;
use strandline_admin_api::types::GetTenant;
use strandline_metadata::{Limit, Plan};

use crate::order::Stage;
use crate::{
    Action, CONCURRENT_READS, Change, Declaration, Target, acls, batches, plans, topics, users,
};

const COUNTED: [(&str, Limit); 3] =
    [(acls::KIND, Limit::Acls), (users::KIND, Limit::Users), (topics::KIND, Limit::Topics)];

pub(crate) async fn validate(
    target: Target<'_>,
    file: &Declaration,
    changes: &mut [Change],
) -> Result<()> {
    check_counts(target, file, changes).await?;
    // The broker would judge by rules that are about to change.
    let changes_rules = changes.iter().any(|it| it.kind == plans::KIND && it.name == Plan::CLUSTER);
    let changes_rights = changes.iter().any(|it| it.kind == acls::KIND);
    let mut checked = Vec::new();
    for batch in batches::divide(changes) {
        checked.extend(batches::check(target.admin, batch).await);
    }
    let unchecked = changes.iter_mut().zip(checked).filter(|(_, is_checked)| !is_checked);
    let checks = stream::iter(unchecked).map(async |(change, _)| {
        match change.check(target.admin, target.is_dry_run).await {
            Err(problem) if problem.code == Code::Forbidden && changes_rights => Ok(()),
            Err(_) if changes_rules && !change.is_deletion() => Ok(()),
            checked => checked.with_context(|| {
                let Change { action, kind, name, line, .. } = change;
                format!("{}: cannot {action} {kind} {name}; nothing was changed", file.place(*line))
            }),
        }
    });
    checks.buffered(CONCURRENT_READS).try_collect().await
}

/// Compares a tenant's limits with the most that it would have between two changes.
async fn check_counts(target: Target<'_>, file: &Declaration, changes: &[Change]) -> Result<()> {
    let added = |kind: &str| {
        let of_kind = || changes.iter().filter(move |it| it.kind == kind);
        let freed = of_kind().filter(|it| it.is_deletion() && it.stage == Stage::OldUsers).count();
        of_kind().filter(|it| it.action == Action::Create).count().saturating_sub(freed) as u64
    };
    let partitions = (Limit::Partitions, changes.iter().map(|it| it.partitions).sum());
    let mut all = Vec::from(COUNTED.map(|(kind, limit)| (limit, added(kind))));
    all.push(partitions);
    let adds = all.iter().any(|(_, added)| *added > 0);
    let Some(tenant) = target.caller.tenant.clone().filter(|_| adds) else { return Ok(()) };
    let limits = match target.admin.call(GetTenant { tenant }).await {
        Err(problem) if problem.code == Code::Forbidden => return Ok(()),
        tenant => tenant.context("cannot read the limits of the tenant")?.limits,
    };
    for (limit, added) in all {
        let name = limit.to_string();
        let known = limits.iter().find(|it| it.name == name).and_then(|it| it.used.zip(it.limit));
        if let Some((used, most)) = known.filter(|(used, most)| added > 0 && used + added > *most) {
            bail!(
                "{}: the limit `{name}` is {most}, but the tenant has {used} and the file adds \
                 {added} before it deletes any; nothing was changed",
                file.place(None)
            );
        }
    }
    Ok(())
}
