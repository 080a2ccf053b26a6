//! `strandline apply` and `strandline export`.

use std::path::Path;

use anyhow::{Result, ensure};
use serde_json::json;
use strandline_admin::previews::describe;
use strandline_apply::{Action, Change, Declaration, Target, identify};

use super::admin::AdminPort;
use super::arguments::{Apply, DataFormat, Export};
use super::output::{self, changed, confirm, line};
use super::{preview, text_file};

/// What to do with a plan.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    DryRun,
    /// Tenants are erased only after a confirmation. On a terminal, it also asks before other losses.
    Confirm,
    Unconfirmed,
}

pub(super) async fn run(arguments: Apply) -> Result<()> {
    let admin = AdminPort::of(&arguments.target).await?;
    let caller = &identify(&admin, admin.login()).await?;
    let (prune, is_dry_run) = (arguments.prune, arguments.dry_run);
    let target = Target { admin: &admin, caller, exempt: None, prune, is_dry_run };
    let mode = match (arguments.dry_run, arguments.yes) {
        (true, _) => Mode::DryRun,
        (false, true) => Mode::Unconfirmed,
        (false, false) => Mode::Confirm,
    };
    apply(target, &arguments.file, mode, arguments.output.output).await
}

pub(super) async fn apply(
    target: Target<'_>,
    path: &Path,
    mode: Mode,
    format: DataFormat,
) -> Result<()> {
    let source = if path == "-" { Path::new("/dev/stdin") } else { path };
    let file = Declaration::parse(path, &text_file::read(source)?)?;
    let changes = strandline_apply::plan(target, &file).await?;
    // A closed pipe must not end the command as a success before the changes are made.
    show(&changes, format).map_err(|error| anyhow::anyhow!("cannot print the plan: {error}"))?;
    let losses = || changes.iter().flat_map(|change| &change.losses);
    losses().map(describe).for_each(output::note);
    changes.iter().flat_map(|change| &change.warnings).for_each(output::note);
    if changes.is_empty() {
        return Ok(changed(format, "nothing to change: the cluster matches the file")?);
    }
    if mode == Mode::DryRun {
        return Ok(changed(format, "nothing was changed, because of --dry-run")?);
    }
    let erased: Vec<&str> =
        changes.iter().filter(|it| it.action == Action::Erase).map(|it| &*it.name).collect();
    if !erased.is_empty() && mode == Mode::Confirm {
        let names = erased.join(", ");
        ensure!(
            confirm(&format!(
                "Erase {names} from all disks, clones and backups? This cannot be undone."
            )),
            "nothing was changed: the file omits the tenants {names}. To erase them, use `strandline \
             tenant delete`, confirm at a terminal, or pass --yes"
        );
    }
    if mode == Mode::Confirm {
        if losses().next().is_some() {
            preview::ask("Delete these records?")?;
        }
        for change in changes.iter().filter(|change| change.resumes) {
            preview::ask(&format!("Resume the suspended tenant {}?", change.name))?;
        }
    }
    strandline_apply::execute(target, &file, &changes).await?;
    Ok(changed(format, format!("changes made: {}; the cluster matches the file", changes.len()))?)
}

pub(super) async fn export(arguments: Export) -> Result<()> {
    let admin = AdminPort::of(&arguments.target).await?;
    let caller = &identify(&admin, admin.login()).await?;
    let target = Target { admin: &admin, caller, exempt: None, prune: false, is_dry_run: false };
    let exported = strandline_apply::export(target).await?;
    match arguments.output.output {
        DataFormat::Text => Ok(output::text(&exported.yaml()?)?),
        DataFormat::Json => Ok(output::json(&exported.json())?),
    }
}

fn show(changes: &[Change], format: DataFormat) -> std::io::Result<()> {
    match format {
        DataFormat::Json => output::json(&json!(changes)),
        DataFormat::Text => changes.iter().try_for_each(|change| line(change.to_string())),
    }
}
