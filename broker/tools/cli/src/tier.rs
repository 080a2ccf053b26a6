//! `strandline tier`: shows the contents of the object store, as offset ranges or object by object
//! from the manifests.

use anyhow::{Context as _, Result, bail};
use serde_json::json;
use strandline_admin::pages::RestorePoints;
use strandline_admin::topics::{describe_each, known_offsets, offsets};
use strandline_admin_api::types::{
    AdoptStore, CancelTierMove, CreateRestorePoint, CreatedRestorePoint, ListObjects, MoveTier,
    OffloadTopic, Operation, Verification, VerifyTier,
};
use strandline_admin_api::{Limit, Paged as _, counted};
use strandline_client::Client;

use super::admin::AdminPort;
use super::answer::check_partition;
use super::arguments::{DataFormat, Tier, TierCommand};
use super::copy_outcome::conclude;
use super::operation::{Interrupt, follow};
use super::output::{changed, line, note, report, show_page, table, would};
use super::{
    home, replication_bucket, tier_bucket, tier_cat, tier_cost, tier_drill, tier_recover,
    tier_setup, tier_stored,
};

pub(super) const PARTITION_COLUMNS: [&str; 7] =
    ["TOPIC", "PARTITION", "START", "TIERED-TO", "LOCAL-FROM", "END", "REMOTE-OFFSETS"];
const OBJECT_COLUMNS: [&str; 7] = ["TOPIC", "PARTITION", "USE", "START", "END", "BYTES", "KEY"];

pub(super) async fn run(arguments: Tier) -> Result<()> {
    let (bootstrap, format) = (&arguments.bootstrap, arguments.output.output);
    match arguments.command {
        TierCommand::Ls { topic, from: Some(url) } => tier_stored::ls(&url, topic, format).await,
        TierCommand::Verify { topic, from: Some(url), .. } => {
            tier_stored::verify(&url, topic, format).await
        }
        TierCommand::Snapshots { from: Some(url), .. } => {
            tier_stored::snapshots(&url, format).await
        }
        TierCommand::Ls { topic, .. } => ls(&bootstrap.connect().await?, format, topic).await,
        TierCommand::Objects { topic, admin } => {
            let request = ListObjects { topic, ..Default::default() };
            let count = objects(&bootstrap.admin(admin).await?, request, format).await?;
            note(counted(count, "object"));
            Ok(())
        }
        TierCommand::Verify { topic, admin, .. } => {
            let admin = bootstrap.admin(admin).await?;
            let started = admin.call(VerifyTier { topic }).await?;
            verified(&follow(&admin, started, Interrupt::Cancels).await?, format)
        }
        TierCommand::Cat { object, verbose } => tier_cat::run(&object, format, verbose).await,
        TierCommand::Cost { by_job: true, admin, .. } => {
            tier_cost::by_job(&bootstrap.admin(admin).await?, format).await
        }
        TierCommand::Cost { zones: true, by_topic, admin, .. } => {
            tier_cost::zones(&bootstrap.admin(admin).await?, format, by_topic).await
        }
        TierCommand::Cost { retention, admin, .. } => {
            tier_cost::run(&bootstrap.admin(admin).await?, format, retention).await
        }
        TierCommand::Setup(setup) if setup.replication => {
            Box::pin(replication_bucket::setup(setup, format)).await
        }
        TierCommand::Setup(setup) => Box::pin(tier_setup::run(setup, format)).await,
        TierCommand::Check { bucket, replication: true, .. } => {
            Box::pin(replication_bucket::check(&bucket, format)).await
        }
        TierCommand::Check { bucket, lifecycle_policy, .. } => {
            Box::pin(tier_bucket::check(&bucket, lifecycle_policy.as_deref(), format)).await
        }
        TierCommand::Recover(recover) => Box::pin(tier_recover::run(recover, format)).await,
        TierCommand::Adopt { execute, admin, .. } => {
            adopt(&bootstrap.admin(admin).await?, execute, format).await
        }
        TierCommand::Move { url, cancel: _, admin } => {
            move_store(&bootstrap.admin(admin).await?, url, format).await
        }
        TierCommand::Offload { topic, admin, dry_run } => {
            offload(&bootstrap.admin(admin).await?, topic, dry_run, format).await
        }
        TierCommand::Snapshot { admin } => snapshot(&bootstrap.admin(admin).await?, format).await,
        TierCommand::Drill { at, light, from: Some(url), .. } => {
            Box::pin(tier_drill::of_store(&url, at, light, format)).await
        }
        TierCommand::Drill { at, light, admin, .. } => {
            tier_drill::run(&bootstrap.admin(admin).await?, at, light, format).await
        }
        TierCommand::Snapshots { admin, .. } => {
            let admin = bootstrap.admin(admin).await?;
            show_page(format, &RestorePoints::read(&admin).await?)
        }
        TierCommand::Home { topic } => home::run(&bootstrap.connect().await?, &topic, format).await,
        TierCommand::Show { topic, partition } => {
            show(&bootstrap.connect().await?, &topic, partition, format).await
        }
    }
}

async fn offload(admin: &AdminPort, name: String, dry_run: bool, format: DataFormat) -> Result<()> {
    let request =
        OffloadTopic { name: name.clone(), broker: None, dry_run: dry_run.then_some(true) };
    let offloaded = admin.call(request).await?;
    if dry_run {
        return would(
            format,
            format!("upload all records of {name} and delete their local copies"),
        );
    }
    let text = format!("the records of {name} are now read from the bucket");
    Ok(report(format, &json!(offloaded), text)?)
}

/// Creates a restore point, and names the topics whose records it does not have.
async fn snapshot(admin: &AdminPort, format: DataFormat) -> Result<()> {
    let point = admin.call(CreateRestorePoint {}).await?;
    if format == DataFormat::Json {
        super::output::json(&json!(point))?;
    } else {
        line(describe_point(&point))?;
    }
    conclude(&point.outcome, "restore point", "See `strandline status`.")
}

fn describe_point(point: &CreatedRestorePoint) -> String {
    let (mut not_tiered, paused) = (point.not_tiered.clone(), &point.paused);
    not_tiered.retain(|topic| !paused.contains(topic));
    let mut text = "created a restore point".to_owned();
    if not_tiered.is_empty() && paused.is_empty() {
        text += "; the cluster can be restored to its current state";
    }
    if !not_tiered.is_empty() {
        text +=
            ", without the records of these topics, which are not tiered (remote.storage.enable): ";
        text += &not_tiered.join(", ");
    }
    if !paused.is_empty() {
        text += "; the uploads of these topics are paused (remote.log.copy.disable): ";
        text += &paused.join(", ");
    }
    text
}

/// Prints the result of a verification, and fails unless all objects are intact.
pub(super) fn verified(ended: &Operation, format: DataFormat) -> Result<()> {
    ended.check().context("the verification is incomplete")?;
    let (objects, found) = (ended.done(), ended.verification.clone().unwrap_or_default());
    show_verification(objects, &found, format)?;
    if found.damaged == 0 {
        return Ok(());
    }
    bail!(
        "{} of {objects} objects are damaged. The brokers restore segments that have another copy by \
         themselves, so verify again in a moment. For other segments, try `strandline tier recover`, \
         or see what `strandline topic repair` would discard. New restore points do without a damaged \
         tail, which is listed until the older ones expire. Archived objects only need to be restored",
        found.damaged
    );
}

pub(super) fn show_verification(
    objects: u64,
    found: &Verification,
    format: DataFormat,
) -> Result<()> {
    if found.damaged == 0 {
        // As below, the result is the list of damaged objects.
        return Ok(report(format, &json!([]), format!("{objects} objects are intact"))?);
    }
    let rows = found.damage.iter().map(|it| {
        vec![json!(it.topic), json!(it.partition), json!(it.start), json!(it.end), json!(it.reason)]
    });
    table(format, &["TOPIC", "PARTITION", "START", "END", "DAMAGE"], &rows.collect::<Vec<_>>())?;
    Ok(())
}

/// Moves the objects to `url`, or cancels a move without one.
async fn move_store(admin: &AdminPort, url: Option<String>, format: DataFormat) -> Result<()> {
    let Some(url) = url else {
        let outcome = admin.call(CancelTierMove {}).await?;
        return Ok(report(format, &json!(outcome), &outcome.message)?);
    };
    url.parse::<strandline_tiering::StoreLocation>()?;
    let started = admin.call(MoveTier { url: url.clone() }).await?;
    note(format!("Copying to {url}. Clients are not interrupted."));
    let ended = follow(admin, started, Interrupt::Leaves).await?;
    if let Some(problem) = &ended.error {
        bail!(
            "{problem}. If the move has begun, run the command again to resume it, or cancel it with --cancel"
        );
    }
    ended.check()?;
    let text = format!(
        "{} objects were copied, and the cluster uses {url}. Set tier.url to it on all brokers; \
         then the old objects can be deleted",
        ended.done()
    );
    Ok(report(format, &json!({ "url": url, "objects": ended.done() }), text)?)
}

/// Lists the objects that are missing from the store, and adopts the store if `execute` is set.
async fn adopt(admin: &AdminPort, execute: bool, format: DataFormat) -> Result<()> {
    let request = ListObjects { missing: true, ..Default::default() };
    let missing = objects(admin, request, format).await?;
    changed(
        format,
        format!(
            "{missing} objects are missing in the store. Records that are still on a local disk will \
         be uploaded again; the others can no longer be read, and `strandline topic repair` \
         discards them"
        ),
    )?;
    if !execute {
        note(
            "If the brokers were started from older disks, this gives up the newer records and \
             topics in the store. `strandline cluster restore` keeps them.",
        );
        return Ok(changed(format, "nothing was changed; add --execute to apply the change")?);
    }
    admin.call(AdoptStore {}).await?;
    Ok(changed(format, "the store belongs to this cluster now; tiering continues")?)
}

/// Prints objects page by page, or all together as JSON, and returns their number.
async fn objects(admin: &AdminPort, request: ListObjects, format: DataFormat) -> Result<usize> {
    let (mut after, mut count, mut rows) = (None, 0, Vec::new());
    loop {
        let is_first = after.is_none();
        let page = admin.call(request.clone().at(after, Limit::MAX)).await;
        let page = page.context("the list is not complete")?;
        if is_first && format == DataFormat::Text {
            line(OBJECT_COLUMNS.join(" "))?;
        }
        count += page.items.len();
        for of in page.items {
            match format {
                DataFormat::Text => line(of.to_string())?,
                DataFormat::Json => rows.push(vec![
                    json!(of.topic),
                    json!(of.partition),
                    json!(of.used_as),
                    json!(of.start),
                    json!(of.end),
                    json!(of.bytes),
                    json!(of.key),
                ]),
            }
        }
        after = page.next;
        if after.is_none() {
            break;
        }
    }
    if format == DataFormat::Json {
        table(format, &OBJECT_COLUMNS, &rows)?;
    }
    Ok(count)
}

async fn ls(client: &Client, format: DataFormat, topic: Option<String>) -> Result<()> {
    let mut topics = match topic {
        Some(topic) => vec![topic],
        None => {
            let answer = client.metadata(None).await?;
            answer.topics.iter().filter_map(|of| Some(of.name.as_deref()?.to_owned())).collect()
        }
    };
    topics.sort();
    let names: Vec<_> = topics.iter().map(String::as_str).collect();
    let mut partitions = Vec::new();
    for (name, topic) in names.iter().zip(describe_each(client, &names).await?) {
        partitions.extend(topic?.partitions.iter().map(|it| (*name, it.partition_index)));
    }
    let (mut known, mut rows) = (known_offsets(client, &partitions).await?, Vec::new());
    for (topic, partition) in partitions {
        let offsets = match known.remove(&(topic.to_owned(), partition)) {
            Some(offsets) => offsets,
            // This waits for a new leader, and says why there is no response.
            None => offsets(client, topic, partition).await?,
        };
        let remote = offsets.tiered_end.map_or(0, |tiered| (tiered - offsets.start).max(0));
        rows.push(vec![
            json!(topic),
            json!(partition),
            json!(offsets.start),
            json!(offsets.tiered_end),
            json!(offsets.local_start),
            json!(offsets.end),
            json!(remote),
        ]);
    }
    Ok(table(format, &PARTITION_COLUMNS, &rows)?)
}

async fn show(client: &Client, topic: &str, partition: i32, format: DataFormat) -> Result<()> {
    check_partition(topic, &client.partitions(topic).await?, partition)?;
    let offsets = offsets(client, topic, partition).await?;
    if format == DataFormat::Json {
        return Ok(super::output::json(&json!(offsets))?);
    }
    line(format!("{topic}-{partition}"))?;
    line(format!("  log        [{}, {})", offsets.start, offsets.end))?;
    match offsets.tiered_end {
        None => line("  remote     nothing")?,
        Some(tiered) => line(format!("  remote     [{}, {tiered})", offsets.start.min(tiered)))?,
    }
    line(format!("  local      [{}, {})", offsets.local_start, offsets.end))?;
    let only_local = offsets.end - offsets.tiered_end.unwrap_or(offsets.start);
    Ok(line(format!("  not in the object store yet: {}", counted(only_local.max(0), "offset")))?)
}
