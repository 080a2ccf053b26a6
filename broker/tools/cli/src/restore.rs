//! `strandline restore`: restores a cluster from its object store alone.

use std::io::IsTerminal as _;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use object_store::ObjectStore;
use serde_json::json;
use strandline_admin_api::types::{self, GapKind};
use strandline_backup::{
    FormerSetting, PlannedRestore, Progress, Restore, RestoreError, Restored, RestoredTopic,
    Retention, SUPERSEDED, point_date,
};
use strandline_log::{AppendError, JournalOptions, LogError};
use strandline_node::cluster::{init_restored, joined_cluster, own_node};
use strandline_protocol::clock::{Clock, SystemClock};
use strandline_settings::Settings;
use strandline_settings::broker_settings::NODE_ID;
use strandline_settings::own_settings::{
    CLUSTER_LISTENER, JOURNAL_DIRECT_IO, JOURNAL_FILE_SIZE, METADATA_RESERVE, TIER_CREATE_BUCKET,
    TIER_URL,
};
use strandline_tiering::transfer::{Copied, open_existing, open_new};
use strandline_tiering::{StoreLocation, cluster_of, last_seen_ms};

use super::arguments::{DataFormat, Restore as Arguments};
use super::copy_outcome::conclude;
use super::directory_owner::give_to_owner;
use super::operation::describe;
use super::output::{confirm, failure, note, table, would};
use super::progress::ProgressLine;
use super::restore_access;
use super::server::settings;

/// A running cluster refreshes its claim on the store once a minute.
const ALIVE_AGE_MAX: Duration = Duration::from_secs(150);

pub(super) fn run(arguments: Arguments) -> Result<ExitCode> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(restore(arguments))
}

async fn restore(arguments: Arguments) -> Result<ExitCode> {
    let settings = settings(&arguments.configured)?;
    let configured = settings.get(&TIER_URL);
    let own =
        arguments.from.clone().or_else(|| arguments.to.clone()).or_else(|| configured.clone());
    let option = if arguments.copy_of.is_some() { "of the copy with --to" } else { "with --from" };
    let own = own.with_context(|| {
        format!(
            "no object store given; specify the store {option}, or set tier.url in the --config \
             file"
        )
    })?;
    let clock: Arc<dyn Clock> = Arc::new(SystemClock::default());
    let original = arguments.copy_of.as_ref().unwrap_or(&own);
    let opened = open(original, &clock).await?;
    let data_dir = settings.data_dir();
    note(match arguments.copy_of {
        Some(_) => format!(
            "The objects of {original} will be copied to {own}, and a second cluster will be \
             created from them in {}.",
            data_dir.display()
        ),
        None => format!(
            "The cluster that wrote to {own} will be restored into {}. Any of its brokers that \
             are still running will no longer write to the store.",
            data_dir.display()
        ),
    });
    if arguments.copy_of.is_none() {
        warn_if_alive(opened.as_ref(), clock.unix_millis()).await;
    }
    let tables =
        strandline_backup::table_warnings(Arc::clone(&opened), arguments.at, clock.unix_millis());
    // If the point cannot be read, the restore says so.
    Box::pin(tables).await.into_iter().flatten().for_each(note);
    let mut restore = new(&settings, Arc::clone(&opened), &clock);
    (restore.at_ms, restore.takes_old_access) = (arguments.at, arguments.old_access);
    restore.is_copy = arguments.copy_of.is_some();
    if arguments.dry_run {
        return dry_run(&arguments, &settings, restore, &own).await.map(|()| ExitCode::SUCCESS);
    }
    if !arguments.yes && !is_confirmed(&restore, &settings).await {
        note("nothing was changed; add --yes to skip the confirmation");
        return Ok(ExitCode::FAILURE);
    }
    check_join(&settings, opened.as_ref(), arguments.copy_of.is_some()).await?;
    if arguments.copy_of.is_some() {
        let (location, create) =
            (own.parse().map_err(explained)?, settings.get(&TIER_CREATE_BUCKET));
        restore.store = open_new(&location, create, clock).await.map_err(explained)?;
        copy(&restore, opened).await?;
        let flag = if arguments.old_access { " --old-access" } else { "" };
        let at = arguments.at.map(|at| format!(" --at {at}{flag}")).unwrap_or_default();
        note(format!(
            "The objects are copied. Once the new cluster is running, `strandline tier verify` \
             shows whether any were missing in the original. If the next step is interrupted, \
             resume with --from {own}{at}"
        ));
    }
    let code = finish(restore, settings, arguments.output.output).await?;
    if configured.as_deref() != Some(own.as_str()) {
        note(format!("Start the broker with tier.url={own}: most records are in that store."));
    }
    Ok(code)
}

async fn is_confirmed(restore: &Restore, settings: &Settings) -> bool {
    // If there is no plan, the restore says why.
    if let Ok(planned) = Box::pin(restore.plan()).await {
        restore_access::report(&planned.access, settings);
    }
    confirm("Restore it?")
}

async fn warn_if_alive(store: &dyn ObjectStore, now_ms: i64) {
    // If there is no such record, the restore says so.
    let Ok(Some(seen_ms)) = last_seen_ms(store).await else { return };
    let age = Duration::from_millis(u64::try_from(now_ms - seen_ms).unwrap_or(0));
    if age < ALIVE_AGE_MAX {
        note(format!(
            "That cluster was running {} s ago, and may still be. For a rehearsal, use --copy-of \
             instead. If you restore over a running cluster by mistake, see \"A restore has taken \
             over the bucket\" in docs/operations/runbook.md.",
            age.as_secs()
        ));
    }
}

/// A restore of the newest state in `store`.
pub(super) fn new(
    settings: &Settings,
    store: Arc<dyn ObjectStore>,
    clock: &Arc<dyn Clock>,
) -> Restore {
    Restore {
        store,
        at_ms: None,
        is_copy: false,
        takes_old_access: false,
        data_dir: settings.data_dir(),
        broker_id: broker_id(settings),
        journal: journal(settings),
        simulated_log: None,
        retention: Retention::of(settings),
        clock: Arc::clone(clock),
    }
}

/// Runs a restore, prepares the broker for others to join, and reports the result.
pub(super) async fn finish(
    restore: Restore,
    mut settings: Settings,
    output: DataFormat,
) -> Result<ExitCode> {
    let is_former = restore.at_ms.is_some();
    settings.assign(&NODE_ID, &restore.broker_id.to_string(), "the restore");
    let restored = Box::pin(restore.run(show)).await.map_err(with_advice)?;
    let has_peers = settings.get(&CLUSTER_LISTENER).is_some();
    if has_peers {
        // Others need certificates to join.
        Box::pin(init_restored(&settings)).await?;
    }
    give_to_owner(&settings.data_dir())?;
    let printed = report(output, &restored, is_former);
    restore_access::report(&restored.access, &settings);
    let factor = restored.topics.values().map(|topic| topic.replication_factor).max().unwrap_or(1);
    if factor > 1 {
        note(match has_peers {
            true => format!(
                "Topics get their replicas back as brokers join; they need {factor} brokers. A \
                 partition rejects acks=all while it has fewer replicas than min.insync.replicas."
            ),
            false => format!(
                "Topics had up to {factor} replicas, and now have one. To get them back, set \
                 cluster.listener, run `strandline cluster init`, and add brokers."
            ),
        });
    }
    let concluded = conclude(&restored.outcome, "restore", &advice(&restored));
    // A closed pipe must not hide that the restore is incomplete.
    concluded.map_or_else(|error| Ok(failure(&error)), |()| printed.map(|()| ExitCode::SUCCESS))
}

/// What to do about a restore that has failed.
fn advice(restored: &Restored) -> String {
    let recovery = match restored.damaged.is_empty() && !restored.outcome.has(GapKind::Lost) {
        true => "The broker can start with what was restored.",
        false => {
            "Objects are missing or damaged. If the bucket has versioning, first run `strandline \
             tier recover`, and restore again into an empty data directory. Otherwise the broker \
             can start with what was restored, and `strandline topic repair` lets consumers pass \
             the gaps."
        }
    };
    format!(
        "{recovery} To try an earlier point instead, use --at and another data directory; \
         `strandline tier drill --from URL` finds the newest complete one."
    )
}

/// Makes the checks of a restore, and names its point. `own` is the store of the new cluster.
async fn dry_run(
    arguments: &Arguments,
    settings: &Settings,
    restore: Restore,
    own: &str,
) -> Result<()> {
    check_join(settings, restore.store.as_ref(), arguments.copy_of.is_some()).await?;
    let PlannedRestore { created_ms, damaged, access } = Box::pin(restore.plan()).await?;
    if arguments.copy_of.is_some() {
        own.parse::<StoreLocation>().map_err(explained)?;
        // A store that does not exist yet would be created.
        let destination = open(own, &restore.clock).await.ok();
        Box::pin(restore.check_copy_to(destination)).await?;
    }
    damaged.iter().for_each(|damaged| note(format!("Left out: {damaged}")));
    restore_access::report(&access, settings);
    let action = match (created_ms.map(point_date), arguments.at) {
        (None, _) => {
            "restore the records in segments, because there is no restore point".to_owned()
        }
        (Some(time), Some(_)) => format!("restore the restore point of {time}"),
        (Some(time), None) => format!(
            "restore the newest state: the restore point of {time}, and the records that were stored since"
        ),
    };
    would(arguments.output.output, action)
}

/// A restore takes over the prefix in `cluster.join`, so that must not be in use by a cluster that
/// keeps running.
pub(super) async fn check_join(
    settings: &Settings,
    store: &dyn ObjectStore,
    is_copy: bool,
) -> Result<()> {
    let Some(joined) = Box::pin(joined_cluster(settings)).await? else {
        return Ok(());
    };
    // If the store has no cluster, the restore says so.
    let is_same = cluster_of(store).await.ok().is_none_or(|restored| restored == joined);
    ensure!(
        is_same && !is_copy,
        "the brokers of cluster {joined} use the prefix in cluster.join: choose another prefix"
    );
    Ok(())
}

pub(super) async fn open(url: &str, clock: &Arc<dyn Clock>) -> Result<Arc<dyn ObjectStore>> {
    let location: StoreLocation = url.parse().map_err(explained)?;
    if let StoreLocation::Directory(dir) = &location {
        ensure!(dir.is_dir(), "there is no directory {}", dir.display());
    }
    open_existing(&location, Arc::clone(clock)).await.map_err(explained)
}

async fn copy(restore: &Restore, original: Arc<dyn ObjectStore>) -> Result<()> {
    let (copied, mut progress) = (Copied::default(), ProgressLine::default());
    let mut copying = Box::pin(restore.copy_from(original, &copied));
    loop {
        let done = tokio::time::timeout(Duration::from_secs(1), &mut copying).await;
        let [objects, bytes] = [&copied.objects, &copied.bytes].map(|n| n.load(Ordering::Relaxed));
        progress.show(&describe(&types::Progress::objects(objects, bytes)));
        if let Ok(done) = done {
            return Ok(done?);
        }
    }
}

pub(super) fn explained(error: strandline_tiering::TierError) -> anyhow::Error {
    anyhow::Error::msg(error.explain())
}

fn with_advice(error: RestoreError) -> anyhow::Error {
    match error {
        RestoreError::Append(AppendError::DiskFull) | RestoreError::Log(LogError::NoSpace) => {
            anyhow::Error::msg(
                "the disk is too small for the restore. Besides metadata.reserve, it must hold the \
                 records of all former brokers that were not in uploaded segments yet. Enlarge the \
                 disk or choose another data.dir, and run `strandline cluster restore` again; after \
                 --copy-of, resume with --from. Only this broker needs the extra space",
            )
        }
        error => error.into(),
    }
}

fn broker_id(settings: &Settings) -> i32 {
    let certified = own_node(settings).and_then(|node| i32::try_from(node).ok());
    certified.unwrap_or_else(|| settings.get(&NODE_ID))
}

fn journal(settings: &Settings) -> JournalOptions {
    let file_size = settings.get(&JOURNAL_FILE_SIZE).and_then(|size| u64::try_from(size).ok());
    JournalOptions {
        direct_io: settings.get(&JOURNAL_DIRECT_IO),
        file_size_bytes: file_size.unwrap_or(0),
        metadata_reserve_bytes: settings.get(&METADATA_RESERVE).unsigned_abs(),
        ..JournalOptions::new(settings.data_dir().join("journal"))
    }
}

/// Updates a progress line on the terminal.
fn show(progress: Progress) {
    let Progress { done, all } = progress;
    if std::io::stderr().is_terminal() && all > 0 {
        eprint!("\r{done} of {all} partitions{}", if done == all { "\n" } else { "" });
    }
}

fn report(output: DataFormat, restored: &Restored, is_former: bool) -> Result<()> {
    for damaged in &restored.damaged {
        note(format!("Left out: {damaged}"));
    }
    let rows: Vec<_> = restored
        .topics
        .iter()
        .map(|((tenant, name), topic)| {
            let name = if tenant.is_empty() { name.clone() } else { format!("{tenant}/{name}") };
            let RestoredTopic { partitions, offsets, uncertain, skipped, .. } = topic;
            let missing = topic.missing + topic.superseded;
            vec![
                json!(name),
                json!(partitions),
                json!(offsets),
                json!(missing),
                json!(uncertain),
                json!(skipped),
            ]
        })
        .collect();
    table(output, &["TOPIC", "PARTITIONS", "OFFSETS", "MISSING", "UNCERTAIN", "SKIPPED"], &rows)?;
    report_skipped(restored);
    for erased in &restored.erased {
        note(format!("Left out: {erased}, which was erased"));
    }
    for (topic, partitions) in &restored.left_out {
        note(format!(
            "Left out: {partitions} partitions of topic {topic}, which are newer than the restore point"
        ));
    }
    if restored.revoked_commits > 0 {
        note(format!(
            "Left out: {} transactions that were committed after the restore point. They are \
             aborted, because some of their records may not have been uploaded.",
            restored.revoked_commits
        ));
    }
    let Some(created_ms) = restored.created_ms else {
        note(
            "The store has no restore points, so only the records in its segments were restored, \
             including those deleted within the last tier.trash.retention. The following are \
             missing: newer records, partitions and topics without a segment, topic names and \
             settings, group offsets, users, ACLs and quotas. Use `strandline topic clone` to \
             give a topic its name.",
        );
        return Ok(());
    };
    report_log_starts(restored);
    report_retention(restored.former_retention.as_deref());
    note(format!(
        "Cluster {} was restored to its state at {}{}.",
        restored.cluster_id,
        point_date(created_ms),
        if is_former { "" } else { ", plus the records that were stored since" }
    ));
    Ok(())
}

fn report_skipped(restored: &Restored) {
    if restored.topics.values().all(|topic| topic.skipped == 0) {
        return;
    }
    let estimated = restored.topics.values().filter(|topic| topic.is_skip_estimated).count();
    let basis = match estimated {
        0 => "The store knows exactly which these are.".to_owned(),
        _ => format!(
            "For {estimated} topics that is an estimate, because the store does not know where \
             they ended."
        ),
    };
    note(format!(
        "SKIPPED offsets stay empty, because the former cluster may have used them, and readers \
         would otherwise miss new records. {basis}"
    ));
}

fn report_log_starts(restored: &Restored) {
    note(
        "Group offsets, transactions and log start offsets are those of the restore point. Records \
         that were deleted after it are back, unless they were erased.",
    );
    for ((tenant, name), topic) in &restored.topics {
        let slash = if tenant.is_empty() { "" } else { "/" };
        let RestoredTopic { undeleted, purged, unexplained, superseded, .. } = *topic;
        if superseded > 0 {
            note(format!(
                "Left out: {superseded} offsets of {tenant}{slash}{name} that only this broker had, \
                 because the store continues without them. That is normal for writes that were \
                 never committed. If other brokers had started from older disks, they may have \
                 been acknowledged: keep the directory `{SUPERSEDED}`, and see \"Two histories\" \
                 in docs/operations/runbook.md."
            ));
        }
        if undeleted > 0 {
            note(format!(
                "Back again: {undeleted} offsets of {tenant}{slash}{name} that were deleted after \
                 the restore point"
            ));
        }
        if unexplained > 0 {
            note(format!(
                "Left out: {unexplained} offsets of {tenant}{slash}{name} that are newer than the \
                 restore point. They were deleted before their upload, or their segment is lost; \
                 segments from before level 7 do not record which. If nobody deleted them, run \
                 `strandline tier recover` and restore again."
            ));
        }
        if purged > 0 {
            note(format!(
                "Left out: {purged} offsets of {tenant}{slash}{name} that are newer than the \
                 restore point, and were deleted before their upload"
            ));
        }
    }
}

fn report_retention(former: Option<&[FormerSetting]>) {
    let Some(former) = former else {
        return note(
            "An older version made this restore point, without the brokers' retention settings. \
             Start the broker with the former log.retention.* and log.cleanup.policy, or it may \
             delete records that the former cluster kept.",
        );
    };
    for FormerSetting { name, value, is_restored } in former {
        note(match is_restored {
            true => format!(
                "The former cluster's {name}={value} is now set for all brokers, because this \
                 broker's value would delete more. To use the brokers' own value, run `strandline \
                 cluster config --unset {name}`."
            ),
            false => format!(
                "The former cluster had {name}={value}, and this broker has less. The broker starts \
                 only once its configuration has that setting."
            ),
        });
    }
}
