//! `strandline erasure`, and `strandline topic delete --erase`.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use strandline_admin::previews::describe_records;
use strandline_admin_api::Client;
use strandline_admin_api::types::{
    DeletingChange, EraseTopic, Erasure, ErasureState, GetErasure, ListErasures, PreviewDeletion,
};
use strandline_backup::date;
use strandline_metadata::OFFSETS_TOPIC;

use super::admin::AdminPort;
use super::arguments::{self, Consent, DataFormat, Erase, ErasureCommand};
use super::output::{self, confirm, line, note, table};
use super::preview;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// How long `--wait` keeps asking a broker that does not answer, such as one that restarts.
const OUTAGE_TIMEOUT: Duration = Duration::from_secs(60);

const RESTART_MONITORS: &str = "Restart the monitors that read this topic, such as Burrow and KMinion. \
    They do not find the records of the new one, and would report wrong lags.";

pub(super) async fn run(arguments: arguments::Erasure) -> Result<()> {
    let admin = AdminPort::of(&arguments.target).await?;
    let format = arguments.output.output;
    match arguments.command {
        ErasureCommand::List => list(&admin, format).await,
        ErasureCommand::Describe { id, wait } => {
            report(&admin, admin.call(GetErasure { id }).await?, wait, format).await
        }
    }
}

/// Erases topics. Nothing is erased unless all of them are known and their clones are confirmed.
pub(super) async fn erase_topics(
    admin: &Client,
    names: &[String],
    (options, Consent { dry_run, yes }): (&Erase, Consent),
    format: DataFormat,
) -> Result<()> {
    let (mut requests, mut planned) = (Vec::new(), Vec::new());
    for name in names {
        let request = EraseTopic { name: name.clone(), clones: Vec::new(), dry_run: true };
        let clones = admin.call(request.clone()).await?.clones;
        let subject = match clones.is_empty() {
            true => name.clone(),
            false => format!("{name} and its clones {}", clones.join(", ")),
        };
        let has_records = show_losses(admin, [name].into_iter().chain(&clones)).await;
        if dry_run {
            planned.push((json!({ "topic": name, "clones": clones, "dry_run": true }), subject));
            continue;
        }
        let question = format!("Erase {subject}?");
        match clones.is_empty() {
            true if has_records && !yes => preview::ask(&question)?,
            true => {}
            false => ensure!(
                yes || confirm(&question),
                "nothing was changed; add --yes to erase {subject}"
            ),
        }
        requests.push(EraseTopic { clones, dry_run: false, ..request });
    }
    if dry_run {
        let say = async |(result, subject)| Ok((result, format!("would erase {subject}")));
        return output::report_each(format, planned, say).await;
    }
    let (mut started, mut outcome) = (Vec::new(), Ok(()));
    for request in requests {
        match admin.call(request).await {
            Ok(erasure) => {
                if erasure.tenant.is_none() && erasure.topic.as_deref() == Some(OFFSETS_TOPIC) {
                    note(RESTART_MONITORS);
                }
                started.push(erasure);
            }
            Err(problem) => {
                outcome = Err(problem.into());
                break;
            }
        }
    }
    let waits = options.wait && outcome.is_ok();
    if waits {
        for erasure in &mut started {
            *erasure = ended(admin, erasure.clone()).await?;
        }
    }
    match format {
        DataFormat::Json if names.len() > 1 => output::json(&json!(started))?,
        _ => started.iter().try_for_each(|erasure| print(erasure, format))?,
    }
    outcome.and_then(|()| started.iter().filter(|_| waits).try_for_each(check_completed))
}

/// Returns whether any of the topics has records. Those that are deleted already have no preview.
async fn show_losses(admin: &Client, names: impl Iterator<Item = &String>) -> bool {
    let mut has_records = false;
    for name in names {
        let request = PreviewDeletion {
            name: name.clone(),
            change: DeletingChange::Delete,
            // An erasure has no undo, so it needs no restore point.
            dry_run: Some(true),
            ..Default::default()
        };
        for loss in admin.call(request).await.unwrap_or_default().losses {
            note(format!("{} An erasure cannot be undone.", describe_records(&loss)));
            has_records = true;
        }
    }
    has_records
}

/// Prints an erasure. With `wait` it does so at its end, and fails unless it was completed.
pub(super) async fn report(
    admin: &Client,
    erasure: Erasure,
    wait: bool,
    format: DataFormat,
) -> Result<()> {
    if !wait {
        return print(&erasure, format);
    }
    let erasure = ended(admin, erasure).await?;
    print(&erasure, format)?;
    check_completed(&erasure)
}

/// Waits until an erasure is completed or blocked.
async fn ended(admin: &Client, mut erasure: Erasure) -> Result<Erasure> {
    let (id, clones) = (erasure.id.clone(), erasure.clones.clone());
    let pins = erasure.pins.take();
    let (mut shown, mut answered) = (String::new(), Instant::now());
    while erasure.state == ErasureState::Running {
        if shown != erasure.to_string() {
            shown = erasure.to_string();
            note(&shown);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        match admin.call(GetErasure { id: id.clone() }).await {
            Ok(now) => (erasure, answered) = (now, Instant::now()),
            Err(problem) if !problem.code.is_refusal() && answered.elapsed() < OUTAGE_TIMEOUT => {}
            Err(problem) => {
                return Err(problem).with_context(|| {
                    format!("the erasure continues; see it with: strandline erasure describe {id}")
                });
            }
        }
    }
    Ok(Erasure { clones, pins, ..erasure })
}

fn check_completed(erasure: &Erasure) -> Result<()> {
    ensure!(
        erasure.state == ErasureState::Completed,
        "the erasure is blocked, so the records are not all gone. It continues by itself when the \
         obstacle is removed"
    );
    Ok(())
}

fn print(erasure: &Erasure, format: DataFormat) -> Result<()> {
    if format == DataFormat::Json {
        return Ok(output::json(&json!(erasure))?);
    }
    line(erasure.to_string())?;
    if !erasure.clones.is_empty() {
        line(format!("clones     {}", erasure.clones.join(", ")))?;
    }
    line(format!("requested  {} by {}", date(erasure.requested_ms), erasure.requested_by))?;
    line(format!("deadline   {}", date(erasure.deadline_ms)))?;
    if let Some(completed_ms) = erasure.completed_ms {
        line(format!("completed  {}", date(completed_ms)))?;
    }
    Ok(())
}

async fn list(admin: &Client, format: DataFormat) -> Result<()> {
    let erasures = admin.all(ListErasures::default()).await?;
    if format == DataFormat::Json {
        return Ok(output::json(&json!(erasures))?);
    }
    let row = |of: &Erasure| {
        let state = format!("{}{}", of.state.word(), if of.overdue { ", overdue" } else { "" });
        let waits = Some(of.waits_for().join(", ")).filter(|text| !text.is_empty());
        let time = |ms| date(ms).to_string();
        let texts =
            [of.id.clone(), of.subject(), state, time(of.requested_ms), time(of.deadline_ms)];
        texts.map(|text| json!(text)).into_iter().chain([json!(waits)]).collect()
    };
    let columns = ["ID", "SUBJECT", "STATE", "REQUESTED", "DEADLINE", "WAITS FOR"];
    Ok(table(format, &columns, &erasures.iter().map(row).collect::<Vec<_>>())?)
}
