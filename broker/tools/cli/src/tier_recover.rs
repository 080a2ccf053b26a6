//! `strandline tier recover`: undoes deletions and overwrites in a versioned bucket.

use std::sync::Arc;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use serde_json::json;
use strandline_admin::tier_cost::GIGABYTE;
use strandline_admin_api::counted;
use strandline_backup::{Completeness, date, point_date};
use strandline_bucket::S3Bucket;
use strandline_protocol::clock::{Clock, SystemClock};
use strandline_tiering::{Recovery, RecoveryPlan};

use super::arguments::{DataFormat, TierRecover};
use super::output::{self, changed, note};
use super::progress::ProgressLine;
use super::restore::{explained, open};
use super::tier_bucket::open_s3;

/// The number of missing objects that are named.
const SHOWN_MAX: usize = 20;

/// A smaller number is an age without its unit, and not a time in milliseconds.
const EARLIEST_MS: i64 = 1_000_000_000_000;

pub(super) async fn run(arguments: TierRecover, format: DataFormat) -> Result<()> {
    let TierRecover { bucket, at, take_over, approval } = arguments;
    let clock: Arc<dyn Clock> = Arc::new(SystemClock::default());
    ensure!(at <= clock.unix_millis(), "--at is in the future; dates are in UTC");
    ensure!(at >= EARLIEST_MS, "--at is {}; an age needs a unit, as in 2h", date(at));
    let (location, _) = bucket.resolve()?;
    let bucket = open_s3(&location).await?;
    check_bucket(&bucket).await?;
    let recovery =
        Recovery { bucket, store: open(&location.to_string(), &clock).await?, at_ms: at };
    note(format!("Searching {location} for changes since {}.", date(at)));
    let mut plan = recovery.plan().await.map_err(explained)?;
    show(&plan, format)?;
    if plan.lacks_key {
        note(
            "warning: some versions need an encryption key that is unavailable, and count as damaged. \
             If that key is yours, do not continue: enable it, and run this command again.",
        );
    }
    check_plan(&plan, take_over)?;
    if approval.dry_run {
        return Ok(());
    }
    if !plan.is_empty() && !approval.yes {
        approval.ask("Recover them?")?;
        // An erasure may have begun while the question was open.
        plan = recovery.plan().await.map_err(explained)?;
        check_plan(&plan, take_over)?;
    }
    let (mut progress, all) = (ProgressLine::default(), plan.deleted + plan.overwritten);
    let executed =
        recovery.execute(&plan, |done| progress.show(&format!("{done} of {all} objects"))).await;
    drop(progress);
    executed.map_err(explained).context("the recovery is incomplete; run it again to continue")?;

    let checked = Box::pin(Completeness::check(recovery.store, clock)).await;
    let Completeness { created_ms, mut problems, last_restore } =
        checked.map_err(|error| anyhow!("the cluster cannot be restored: {error}"))?;
    problems.extend(
        plan.lost.iter().map(|key| format!("{key} has no intact version that can be read")),
    );
    problems.iter().take(SHOWN_MAX).for_each(note);
    ensure!(
        problems.is_empty(),
        "{all} objects were recovered, but others are still missing or damaged. Try an earlier \
         --at. If their old versions are gone, running brokers upload again what they still have: \
         run `strandline tier snapshot` and then this command. Only without brokers, run `strandline \
         cluster restore`, which gives up the missing records"
    );
    if let Some((before, _)) = last_restore.filter(|(_, after)| all > 0 && *after >= at) {
        note(format!(
            "warning: the cluster was restored since --at. If that restore was incomplete, its topics \
             still lack the recovered records. To get them, stop the brokers and run `strandline \
             cluster restore --at {}` into an empty data directory, before tier.trash.retention has \
             passed. That discards what was written since.",
            point_date(before)
        ));
    }
    let message = format!(
        "{all} objects were recovered, and the newest restore point, of {}, has all its objects. \
         If the brokers are lost, run `strandline cluster restore`. Then check the contents of the \
         objects with `strandline tier verify`.",
        point_date(created_ms)
    );
    Ok(changed(format, message)?)
}

async fn check_bucket(bucket: &S3Bucket) -> Result<()> {
    let configuration = bucket.configuration().await?;
    ensure!(configuration.exists(), "the bucket does not exist");
    ensure!(
        !configuration.is_unversioned(),
        "the bucket has no versioning, so it has not kept deleted objects"
    );
    if let Some(id) = configuration.expiring_rules().next() {
        bail!("the lifecycle rule {id:?} would delete the objects again: remove it first");
    }
    Ok(())
}

fn check_plan(plan: &RecoveryPlan, take_over: bool) -> Result<()> {
    ensure!(
        !plan.has_moved || take_over,
        "nothing was changed, because the cluster has moved from here: use its new tier.url. The old \
         objects can have records that were erased since. To recover them anyway, add --take-over"
    );
    if let Some((other, since)) = plan.displaced.filter(|_| !take_over) {
        bail!(
            "nothing was changed, because cluster {other} has claimed the prefix since. To recover \
             that cluster, use --at {}. To lock it out, add --take-over",
            date(since + 1_000)
        );
    }
    if let Some((time, key)) = &plan.earlier_damage {
        bail!(
            "nothing was changed, because `{key}` was already deleted at {}: choose an earlier --at",
            date(*time)
        );
    }
    Ok(())
}

fn show(plan: &RecoveryPlan, format: DataFormat) -> Result<()> {
    let RecoveryPlan { cluster_id, deleted, overwritten, bytes, erased, incomplete_points, .. } =
        *plan;
    note(format!(
        "Cluster {cluster_id} has {deleted} deleted and {overwritten} overwritten objects to \
         recover, with {:.3} GB.",
        bytes as f64 / GIGABYTE
    ));
    if erased > 0 {
        note(format!("Left out: {} of erased topics.", counted(erased, "object")));
    }
    if incomplete_points > 0 {
        note(format!("Left out: {incomplete_points} older restore points, whose tails are gone."));
    }
    if format == DataFormat::Json {
        output::json(&json!({
            "cluster_id": cluster_id.to_string(),
            "deleted": deleted,
            "overwritten": overwritten,
            "bytes": bytes,
            "erased": erased,
            "incomplete_points": incomplete_points,
        }))?;
    }
    Ok(())
}
