//! `strandline queue`.

mod dead_letters;
mod figures;

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use serde_json::json;
use strandline_admin::answer::assignments;
use strandline_admin_api::types::{
    AcknowledgeRecords, AlterGroupConfigs, CreateQueue, DeleteQueue, GetQueue, PauseQueue,
    ReceiveRecords, ResumeQueue, RetryRecord, SkipRecord,
};
use strandline_admin_api::{Client, counted};

use super::admin::AdminPort;
use super::arguments::{DataFormat, Queue, QueueCommand, QueuedRecord, Receipts};
use super::output::{line, note, report, would};

pub(super) async fn run(arguments: Queue) -> Result<()> {
    let (admin, format) = (&*AdminPort::of(&arguments.target).await?, arguments.output.output);
    let done = |queue: &str, text: String| Ok(report(format, &json!({ "queue": queue }), text)?);
    match arguments.command {
        QueueCommand::Create { queue, topic, partitions, ordered, set } => {
            let request =
                CreateQueue { queue, topic, partitions, ordered, configs: assignments(&set)? };
            figures::created(&admin.call(request).await?, format)
        }
        QueueCommand::List => figures::list(admin, format).await,
        QueueCommand::Describe { queue } => figures::describe(admin, queue, format).await,
        QueueCommand::Alter { queue, set, unset, dry_run } => {
            // Configs can be set on any name, so a typo would go unnoticed.
            admin.call(GetQueue { queue: queue.clone() }).await?;
            let mut configs: BTreeMap<_, _> = unset.into_iter().map(|name| (name, None)).collect();
            configs.extend(assignments(&set)?.into_iter().map(|(name, value)| (name, Some(value))));
            admin.call(AlterGroupConfigs { group: queue.clone(), configs, dry_run }).await?;
            if dry_run {
                would(format, format!("alter {queue}"))
            } else {
                done(&queue, format!("altered {queue}"))
            }
        }
        QueueCommand::Delete { queue, dry_run } => {
            admin.call(DeleteQueue { queue: queue.clone(), dry_run }).await?;
            let what = format!("the progress and the configs of {queue}; its topics stay");
            if dry_run {
                would(format, format!("delete {what}"))
            } else {
                done(&queue, format!("deleted {what}"))
            }
        }
        QueueCommand::Pause { queue } => {
            admin.call(PauseQueue { queue: queue.clone() }).await?;
            done(
                &queue,
                format!("paused {queue}; workers can still finish the records that they have"),
            )
        }
        QueueCommand::Resume { queue } => {
            admin.call(ResumeQueue { queue: queue.clone() }).await?;
            done(&queue, format!("resumed {queue}"))
        }
        QueueCommand::Skip { record, dry_run } => skip(admin, record, dry_run, format).await,
        QueueCommand::Retry(QueuedRecord { queue, topic, partition, offset }) => {
            admin.call(RetryRecord { queue: queue.clone(), topic, partition, offset }).await?;
            done(&queue, format!("ended the delay of offset {offset} in partition {partition}"))
        }
        QueueCommand::DeadLetters { queue, count } => {
            dead_letters::list(admin, queue, count, format).await
        }
        QueueCommand::PutBack(arguments) => dead_letters::put_back(admin, arguments, format).await,
        QueueCommand::Receive { queue, count, wait, accept } => {
            let request = ReceiveRecords { queue, max_records: Some(count), wait_ms: wait * 1_000 };
            receive(admin, request, accept).await
        }
        QueueCommand::Accept(receipts) => answer(admin, receipts, |it| &mut it.accept).await,
        QueueCommand::Release(receipts) => answer(admin, receipts, |it| &mut it.release).await,
        QueueCommand::Reject(receipts) => answer(admin, receipts, |it| &mut it.reject).await,
        QueueCommand::Extend(receipts) => answer(admin, receipts, |it| &mut it.extend).await,
    }
}

async fn skip(
    admin: &Client,
    record: QueuedRecord,
    dry_run: bool,
    format: DataFormat,
) -> Result<()> {
    let QueuedRecord { queue, topic, partition, offset } = record;
    let skipped = admin.call(SkipRecord { queue, topic, partition, offset, dry_run }).await?;
    let fate = skipped
        .dead_letter_topic
        .as_ref()
        .map_or_else(|| "is discarded".to_owned(), |topic| format!("goes to {topic}"));
    let when =
        if skipped.is_in_flight { " when its worker releases it or its lock ends" } else { "" };
    let what = format!("offset {offset} in partition {partition}, which {fate}{when}");
    match dry_run {
        true => would(format, format!("skip {what}")),
        false => Ok(report(format, &json!(skipped), format!("skipped {what}"))?),
    }
}

async fn receive(admin: &Client, request: ReceiveRecords, accept: bool) -> Result<()> {
    let (queue, records) = (request.queue.clone(), admin.call(request).await?.records);
    if records.is_empty() {
        note("no record has come in time");
        return Ok(());
    }
    records.iter().try_for_each(|record| line(json!(record).to_string()))?;
    if accept {
        let receipts = records.into_iter().map(|record| record.receipt).collect();
        answer(admin, Receipts { queue, receipts }, |it| &mut it.accept).await?;
    }
    Ok(())
}

/// `list` chooses the list of the request that gets the receipts.
async fn answer(
    admin: &Client,
    Receipts { queue, receipts }: Receipts,
    list: fn(&mut AcknowledgeRecords) -> &mut Vec<String>,
) -> Result<()> {
    let mut request = AcknowledgeRecords { queue, ..AcknowledgeRecords::default() };
    *list(&mut request) = receipts;
    let refused = admin.call(request).await?.refused;
    ensure!(
        refused.is_empty(),
        "{} changed nothing, because of an ended lock, an earlier use or a typo: {}",
        counted(refused.len(), "receipt"),
        refused.join(" ")
    );
    Ok(())
}
