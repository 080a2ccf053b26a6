//! `strandline tenant restore`: returns a tenant to a restore point.

use anyhow::Result;
use serde_json::json;
use strandline_admin_api::types::{
    Operation, RestoreTenant, TenantRestore, TopicAction, TopicRestore,
};

use super::admin::AdminPort;
use super::arguments::{self, DataFormat};
use super::operation::{Interrupt, follow};
use super::output::{self, changed, line, note, table};
use super::table::warn_of_lost_rows;

pub(super) async fn run(admin: &AdminPort, arguments: arguments::TenantRestore) -> Result<()> {
    let arguments::TenantRestore { name: tenant, at: at_ms, keep, dry_run, output } = arguments;
    if !dry_run {
        note(format!("If the restore is interrupted, repeat it with --at {at_ms}."));
    }
    let started = admin.call(RestoreTenant { tenant, at_ms, keep, dry_run }).await?;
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
        line(format!("Undo with: --at {undo_at_ms}"))?;
    }
    let users = if report.users.is_empty() { "none".to_owned() } else { report.users.join(", ") };
    line(format!("Groups with restored offsets: {}", report.groups))?;
    line(format!("Users that change: {users}"))?;
    line(format!("ACLs that change: {}; quotas that change: {}", report.acls, report.quotas))?;
    Ok(report.obstacles.iter().try_for_each(|obstacle| line(format!("Obstacle: {obstacle}")))?)
}
