//! `strandline queue list` and `describe`.

use anyhow::Result;
use serde_json::{Value, json};
use strandline_admin::units::duration;
use strandline_admin_api::Client;
use strandline_admin_api::types::{
    ExplainGroup, GetGroup, GetQueue, ListQueues, Queue, QueueCounts, QueueSummary,
};

use crate::arguments::DataFormat;
use crate::output::{self, line, printable, report, table};

const COUNTS: [&str; 5] = ["WAITING", "IN FLIGHT", "DELAYED", "REDELIVERIES", "OLDEST"];

fn cells(counts: &QueueCounts) -> [Value; 5] {
    let age = counts.oldest_age_ms.map(|ms| duration(ms as f64 / 1e3));
    [
        json!(counts.waiting),
        json!(counts.in_flight),
        json!(counts.delayed),
        json!(counts.redeliveries),
        json!(age),
    ]
}

fn summaries(queues: &[QueueSummary]) -> Result<()> {
    let row = |it: &QueueSummary| {
        let first =
            [json!(it.queue), json!(it.topics.join(",")), json!(it.state()), json!(it.workers)];
        first.into_iter().chain(cells(&it.counts)).chain([json!(it.all_dead())]).collect()
    };
    let columns = [&["QUEUE", "TOPICS", "STATE", "WORKERS"][..], &COUNTS, &["DEAD"]].concat();
    Ok(table(DataFormat::Text, &columns, &queues.iter().map(row).collect::<Vec<_>>())?)
}

pub(super) async fn list(admin: &Client, format: DataFormat) -> Result<()> {
    let queues = admin.all(ListQueues::default()).await?;
    match format {
        DataFormat::Json => Ok(output::json(&json!(queues))?),
        _ => summaries(&queues),
    }
}

pub(super) fn created(created: &Queue, format: DataFormat) -> Result<()> {
    let QueueSummary { queue, topics, counts, .. } = &created.summary;
    let waiting = counts
        .waiting
        .filter(|count| *count > 0)
        .map_or_default(|count| format!(", where {count} offsets are waiting"));
    Ok(report(
        format,
        &json!(created),
        format!("created the queue {queue}, which reads the topic {}{waiting}", topics.join(", ")),
    )?)
}

pub(super) async fn describe(admin: &Client, queue: String, format: DataFormat) -> Result<()> {
    let described = admin.call(GetQueue { queue: queue.clone() }).await?;
    // A queue that has only configs is no group yet.
    let (workers, findings) = match described.partitions.is_empty() {
        true => Default::default(),
        false => (
            admin.call(GetGroup { group: queue.clone() }).await?.members,
            admin.call(ExplainGroup { group: queue }).await?.findings,
        ),
    };
    let Queue { summary, partitions, configs } = described;
    if format == DataFormat::Json {
        return Ok(output::json(
            &json!({ "summary": summary, "partitions": partitions, "configs": configs, "workers": workers, "findings": findings }),
        )?);
    }
    summaries(&[summary])?;
    let section = |columns: &[&str], rows: Vec<Vec<Value>>| {
        if rows.is_empty() { Ok(()) } else { line("").and_then(|()| table(format, columns, &rows)) }
    };
    let rows = partitions.iter().map(|it| {
        [json!(it.topic), json!(it.partition), json!(it.offset)]
            .into_iter()
            .chain(cells(&it.counts))
            .collect()
    });
    section(&[&["TOPIC", "PARTITION", "OFFSET"][..], &COUNTS].concat(), rows.collect())?;
    section(
        &["CONFIG", "VALUE"],
        configs.iter().map(|(name, value)| vec![json!(name), json!(value)]).collect(),
    )?;
    let rows = workers.iter().map(|it| {
        let assigned: Vec<_> = it
            .assignment
            .iter()
            .map(|(topic, partitions)| format!("{topic} {partitions:?}"))
            .collect();
        vec![json!(it.client), json!(it.host), json!(assigned.join(", "))]
    });
    section(&["WORKER", "HOST", "PARTITIONS"], rows.collect())?;
    for finding in findings {
        line(format!(
            "\n{}: {}\n  {}",
            finding.cause.word(),
            printable(&finding.message),
            finding.advice
        ))?;
    }
    Ok(())
}
