//! Shows what a command would delete, and asks first on a terminal.

use std::io::IsTerminal as _;

use anyhow::{Result, ensure};
use strandline_admin::previews::{self, Preview, describe};
use strandline_admin_api::types::{DeletingChange, Loss};
use strandline_client::Client;

use super::arguments::Consent;
use super::configs::Owner;
use super::output::{confirm, note};

/// The topics whose losses are spelled out.
const SHOWN_MAX: usize = 50;

/// Shows what the change of each of `owners` would delete, and fails if the user declines it.
pub(super) async fn show(
    client: &Client,
    owners: &[Owner<'_>],
    (change, configs): (DeletingChange, &[(String, Option<String>)]),
    consent: Consent,
) -> Result<Preview> {
    let preview = previews::preview(client, owners, change, configs, consent.dry_run).await?;
    let mut losses: Vec<&Loss> = preview.losses.iter().collect();
    losses.sort_by_key(|loss| std::cmp::Reverse(loss.bytes));
    losses.iter().take(SHOWN_MAX).map(|loss| describe(loss)).for_each(note);
    if let Some(rest @ [_, ..]) = losses.get(SHOWN_MAX..) {
        let offsets: i64 = rest.iter().map(|loss| loss.offsets).sum();
        note(format!("It also deletes {offsets} offsets of {} smaller topics.", rest.len()));
    }
    preview.warnings.iter().for_each(note);
    if !losses.is_empty() && !consent.dry_run && !consent.yes {
        ask("Delete these records?")?;
    }
    Ok(preview)
}

/// Fails if the user declines. Scripts are not asked.
pub(super) fn ask(question: &str) -> Result<()> {
    ensure!(!std::io::stdin().is_terminal() || confirm(question), "nothing was changed");
    Ok(())
}
