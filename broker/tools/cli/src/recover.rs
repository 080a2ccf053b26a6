//! `strandline cluster recover`: lets the remaining brokers continue after a majority of the
//! metadata voters is permanently lost.

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use strandline_backup::{Restore, SUPERSEDED};
use strandline_metadata::QuorumRecovery;
use strandline_node::cluster::{must_migrate, node_at};
use strandline_protocol::clock::{Clock, SystemClock};
use strandline_settings::Settings;
use strandline_settings::broker_settings::NODE_ID;
use strandline_settings::own_settings::TIER_URL;

use super::arguments::{Configured, Consent, DataFormat};
use super::output::{confirm, note, result, would};
use super::restore;
use super::server::settings;

/// How long to wait for a response from a broker that is reported as lost.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

const OTHER_HISTORY: &str = "this broker has exited because the others have another history, and the \
    object store has continued with theirs. A restore from it would lose the changes and records that \
    only this broker has, so nothing was changed. Keep this data directory, and choose a history: see \
    \"Two histories\" in docs/operations/runbook.md";

const STORE_MAY_DIFFER: &str = "\nThe other brokers have continued with another history. If they have \
    written it to the object store, this broker will upload nothing, and its partitions will have no \
    leader. To give up their history, run `strandline tier adopt --execute` after the start. For the \
    other choices, see \"Two histories\" in docs/operations/runbook.md.\n";

pub(super) fn run(
    configured: &Configured,
    lost: &[u64],
    consent: Consent,
    format: DataFormat,
) -> Result<ExitCode> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(recover(configured, lost, consent, format))
}

async fn recover(
    configured: &Configured,
    lost: &[u64],
    consent: Consent,
    format: DataFormat,
) -> Result<ExitCode> {
    let settings = settings(configured)?;
    let dir = settings.data_dir().join("metadata");
    let migrates = must_migrate(&settings)?;
    let opened = QuorumRecovery::open(&dir, Arc::new(SystemClock::default())).await;
    let recovery = opened.context(
        "cannot open the metadata; stop this broker first, and pass its configuration file with \
         --config",
    )?;
    let certificate = strandline_node::cluster::own_node(&settings);
    let own = certificate.unwrap_or_else(|| u64::try_from(settings.get(&NODE_ID)).unwrap_or(0));
    let lost: BTreeSet<u64> = lost.iter().copied().collect();
    check_lost(&settings, &recovery, own, &lost).await?;
    if migrates {
        note("This also migrates the cluster to this version's level, which cannot be undone.");
    }
    let (last, lost_text) = (recovery.last_index(), list(&mut lost.iter()));
    let backup = backup(&settings).await;
    let stored = backup.as_ref().map(|(_, entry)| *entry);
    if let Some((restore, (_, term))) = backup.filter(|(_, (index, _))| *index > last) {
        ensure!(!recovery.may_be_other_history(term), "{OTHER_HISTORY}");
        note(format!(
            "Broker {own} has the metadata up to entry {last}, and the object store has a newer \
             state. If other brokers remain, first try this command on them.\n\n\
             The cluster will be restored from the store, with this broker as its only member. \
             Its own records are kept where they continue the store's. Transactions that were \
             committed after the store's last restore point are aborted, because their offsets \
             and other records may be lost. Its present data is \
             moved to {}, which you can delete afterwards. All other brokers must start again \
             with empty data directories. If the restore is interrupted, resume it with `strandline \
             cluster restore`.",
            settings.data_dir().join(SUPERSEDED).display()
        ));
        if let Some(code) = early_exit(consent, format)? {
            return Ok(code);
        }
        restore.supersede()?;
        drop(recovery);
        return Box::pin(restore::finish(restore, settings, format)).await;
    }
    note(format!(
        "Broker {own} has the metadata up to entry {last}. If other brokers remain, run this \
         command on the one with the highest entry, and start the others after it.\n\n\
         This broker will be the only metadata voter, without brokers {lost_text}. You will \
         lose:\n\
         - changes to topics, groups and offsets that it had not received when the others were \
         lost;\n\
         - records that neither a remaining broker nor the object store has;\n\
         - transactions that were open or began after that, which are aborted even if they were \
         committed.\n\
         Brokers {lost_text} must never start again with their old data directories."
    ));
    let has_split = recovery.has_split(stored);
    if has_split && settings.get(&TIER_URL).is_some() {
        note(STORE_MAY_DIFFER);
    }
    if let Some(code) = early_exit(consent, format)? {
        return Ok(code);
    }
    recovery.exclude(own, &lost, migrates).await?;
    note_next_steps(&lost);
    let report =
        json!({ "broker": own, "lost": lost, "last_entry": last, "two_histories": has_split });
    result(format, &report)?;
    Ok(ExitCode::SUCCESS)
}

fn note_next_steps(lost: &BTreeSet<u64>) {
    note(
        "Start this broker and all others that remain. Each partition then continues with the best \
         of their logs and the object store's newest records; `strandline cluster status` names \
         those that still wait. Then start new brokers to replace the lost ones.",
    );
    note("Unless they have the cluster.slot of the lost ones, also run:");
    for id in lost {
        note(format!("  strandline cluster replace {id}"));
    }
}

/// Checks that the brokers are members, that they do not respond, and that the others are no
/// majority.
async fn check_lost(
    settings: &Settings,
    recovery: &QuorumRecovery,
    own: u64,
    lost: &BTreeSet<u64>,
) -> Result<()> {
    let members = recovery.members();
    ensure!(members.contains_key(&own), "this data directory does not belong to broker {own}");
    ensure!(!lost.contains(&own), "cannot mark broker {own} as lost: it is this broker");
    for id in lost {
        let all = list(&mut members.keys());
        ensure!(members.contains_key(id), "there is no broker {id}; the cluster has {all}");
    }
    ensure!(
        !recovery.has_majority(lost),
        "recovery is not needed: the remaining voters are a majority; start them, and use \
         `strandline cluster replace` for the lost brokers"
    );
    for (id, address) in members.iter().filter(|(id, _)| lost.contains(id)) {
        // A new broker may have started at the address of the lost one.
        let found = tokio::time::timeout(PROBE_TIMEOUT, node_at(settings, address)).await;
        ensure!(
            !matches!(found, Ok(Ok(Some(node))) if node == *id),
            "broker {id} is not lost: it responds at {address}. If a majority of the voters is \
             left, no recovery is needed"
        );
    }
    Ok(())
}

/// The restore of the store's state, and the index and term of its last metadata entry.
async fn backup(settings: &Settings) -> Option<(Restore, (u64, u64))> {
    let (url, clock) =
        (settings.get(&TIER_URL)?, Arc::new(SystemClock::default()) as Arc<dyn Clock>);
    let compared = async {
        let restore = restore::new(settings, restore::open(&url, &clock).await?, &clock);
        anyhow::Ok(restore.last_entry().await?.map(|entry| (restore, entry)))
    };
    Box::pin(compared).await.unwrap_or_else(|error| {
        note(format!("Cannot tell whether {url} has a newer state than this broker: {error:#}\n"));
        None
    })
}

/// The exit status after a dry run, or if the user declines. `None` lets the recovery begin.
fn early_exit(consent: Consent, format: DataFormat) -> Result<Option<ExitCode>> {
    if consent.dry_run {
        would(format, "continue without the lost brokers")?;
        return Ok(Some(ExitCode::SUCCESS));
    }
    if consent.yes || confirm("Continue without the lost brokers?") {
        return Ok(None);
    }
    note("nothing was changed; add --yes to skip the confirmation");
    Ok(Some(ExitCode::FAILURE))
}

fn list(ids: &mut dyn Iterator<Item = &u64>) -> String {
    ids.map(ToString::to_string).collect::<Vec<_>>().join(", ")
}
