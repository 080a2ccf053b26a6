//! `strandline tenant restore`: returns a tenant to a restore point.

use anyhow::Result;
use serde_json::json;
use strandline_admin_api::types::{
    AccessSince, Operation, RestoreTenant, TenantRestore, TopicAction, TopicRestore,
};

use super::admin::AdminPort;
use super::arguments::{self, DataFormat};
use super::operation::{Interrupt, follow};
use super::output::{self, changed, line, note, table};
use super::table::warn_of_lost_rows;

pub(super) async fn run(admin: &AdminPort, arguments: arguments::TenantRestore) -> Result<()> {
    let arguments::TenantRestore { name: tenant, at: at_ms, keep, old_access, dry_run, output } =
        arguments;
    if !dry_run {
        let flag = if old_access { " --old-access" } else { "" };
        note(format!("If the restore is interrupted, repeat it with --at {at_ms}{flag}."));
    }
    let old_access = Some(old_access);
    let started = admin.call(RestoreTenant { tenant, at_ms, keep, old_access, dry_run }).await?;
    let ended = follow(admin, started, Interrupt::Cancels).await?;
    restored(&ended, output.output)?;
    let planned = ended.tenant_restore.iter().filter(|_| dry_run).flat_map(|report| &report.topics);
    for topic in planned.filter(|topic| topic.action == TopicAction::Delete) {
        warn_of_lost_rows(admin, &format!("{}/{}", ended.subject, topic.name)).await;
    }
    Ok(())
}

/// Prints the plan of a restore that has ended, and fails unless it has succeeded.
pub(super) fn restored(ended: &Operation, format: DataFormat) -> Result<()> {
    let Some(report) = &ended.tenant_restore else {
        return Ok(ended.check()?);
    };
    match format {
        DataFormat::Json => output::json(&json!(report))?,
        DataFormat::Text => show(report)?,
    }
    ended.check()?;
    let (tenant, time) = (&ended.subject, &report.time);
    let text = match report.dry_run {
        true => "Nothing was changed (--dry-run).".to_owned(),
        false => format!(
            "{tenant} is restored to {time} and still suspended. Continue with: strandline tenant \
             resume {tenant}"
        ),
    };
    Ok(changed(format, text)?)
}

fn show(report: &TenantRestore) -> Result<()> {
    line(format!("Restore point: {}", report.time))?;
    let row = |of: &TopicRestore| vec![json!(of.name), json!(of.action), json!(of.offsets)];
    let rows: Vec<_> = report.topics.iter().map(row).collect();
    table(DataFormat::Text, &["TOPIC", "ACTION", "OFFSETS"], &rows)?;
    if let Some(undo_at_ms) = report.undo_at_ms {
        let flag = if report.access.is_undone { " --old-access" } else { "" };
        line(format!("Undo with: --at {undo_at_ms}{flag}"))?;
    }
    let users = if report.users.is_empty() { "none".to_owned() } else { report.users.join(", ") };
    line(format!("Groups with restored offsets: {}", report.groups))?;
    show_access(&report.access)?;
    line(format!("Users that change: {users}"))?;
    line(format!("ACLs that change: {}; quotas that change: {}", report.acls, report.quotas))?;
    Ok(report.obstacles.iter().try_for_each(|obstacle| line(format!("Obstacle: {obstacle}")))?)
}

fn show_access(since: &AccessSince) -> Result<()> {
    let users = [
        ("users created", &since.users_added),
        ("users deleted", &since.users_deleted),
        ("passwords changed", &since.users_changed),
    ];
    let users = users.into_iter().filter(|(_, names)| !names.is_empty());
    let acls = [("ACLs created", since.acls_added), ("ACLs deleted", since.acls_deleted)];
    let acls = acls.into_iter().filter(|(_, count)| *count > 0);
    let changes: Vec<String> = users
        .map(|(what, names)| format!("  {what}: {}", names.join(", ")))
        .chain(acls.map(|(what, count)| format!("  {what}: {count}")))
        .collect();
    if !changes.is_empty() {
        line(match since.is_undone {
            true => "These changes since the restore point are undone:",
            false => "These changes since the restore point stay, unless you pass --old-access:",
        })?;
    }
    Ok(changes.into_iter().try_for_each(line)?)
}
