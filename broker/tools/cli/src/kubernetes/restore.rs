//! Restores the cluster from its bucket, once for each id.
//!
//! The value that asks for it may stay in a repository for years. A pod that loses its volume later
//! must not restore again, because that would lock the running cluster out of its bucket. The store
//! of `cluster.join` therefore records each id, and no broker with an empty volume starts before that.

use std::fs;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use strandline_backup::Restore;
use strandline_node::cluster::{RestoreRecord, joined_cluster};
use strandline_protocol::clock::{Clock, SystemClock};
use strandline_settings::Settings;
use strandline_settings::own_settings::{CLUSTER_SLOT, TIER_URL};

use super::credentials::Credentials;
use crate::arguments::{DataFormat, Pod};
use crate::output::note;
use crate::restore;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) async fn if_requested(
    pod: &Pod,
    settings: &Settings,
    credentials: &Credentials,
) -> Result<()> {
    let data = settings.data_dir();
    // It exists while the data directory holds a restore that the store has not recorded.
    let unrecorded = data.with_extension("restoring");
    let is_member = strandline_metadata::has_log(&data.join("metadata"));
    let Some(id) = &pod.restore else {
        if !is_member && let Ok(Some(cluster)) = Box::pin(joined_cluster(settings)).await {
            note(format!(
                "this volume is empty, so the broker joins cluster {cluster} of the bucket. If all \
                 volumes of that cluster are lost, set the value restore.id, which runs `strandline \
                 cluster restore`"
            ));
        }
        return remove_marker(&unrecorded);
    };
    let record = RestoreRecord::open(settings, id).await?;
    if record.exists().await? {
        return remove_marker(&unrecorded);
    }
    if is_member && !unrecorded.exists() {
        note(format!(
            "restore {id} is skipped, because this volume has data. To restore, delete all volumes and choose another id"
        ));
        return Ok(record.create().await?);
    }
    if pod.restoring_slot != settings.get(&CLUSTER_SLOT) {
        note(format!(
            "waiting for {} to restore the cluster",
            pod.restoring_slot.as_deref().unwrap_or_default()
        ));
        while !record.exists().await? {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        return Ok(());
    }
    ensure!(
        !credentials.admin_port(&pod.admin)?.is_ready().await,
        "restore {id} is refused, because the cluster is running; remove the value restore.id"
    );
    fs::write(&unrecorded, id)
        .and_then(|()| fs::File::open(unrecorded.parent().unwrap_or(&data))?.sync_all())?;
    if data.exists() {
        fs::remove_dir_all(&data).with_context(|| format!("cannot delete {}", data.display()))?;
    }
    Box::pin(restore_into(pod, settings)).await?;
    record.create().await?;
    remove_marker(&unrecorded)
}

async fn restore_into(pod: &Pod, settings: &Settings) -> Result<()> {
    let url = settings.get(&TIER_URL).context("a restore needs tier.url")?;
    let clock: Arc<dyn Clock> = Arc::new(SystemClock::default());
    let store = restore::open(&url, &clock).await?;
    restore::check_join(settings, store.as_ref(), false).await?;
    let request = Restore {
        at_ms: pod.restore_at,
        takes_old_access: pod.restore_old_access,
        ..restore::new(settings, store, &clock)
    };
    let code = restore::finish(request, super::broker::settings(pod)?, DataFormat::Text).await?;
    ensure!(
        code == ExitCode::SUCCESS || pod.restore_incomplete,
        "set restore.at to an earlier time, or accept the loss with restore.allowIncomplete"
    );
    Ok(())
}

fn remove_marker(path: &Path) -> Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error.into()),
        _ => Ok(()),
    }
}
