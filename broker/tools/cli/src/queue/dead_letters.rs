//! `strandline queue dead-letters` and `put-back`.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use strandline_admin_api::types::{DeadLetter, GetQueue, ListDeadLetters, ReturnDeadLetters};
use strandline_admin_api::{Client, Limit, counted};
use tokio::time::{Instant, sleep_until};

use crate::arguments::{DataFormat, PutBack};
use crate::output::{self, note, report, table};

/// The most records of one request.
const BATCH_MAX: u32 = 1_000;

/// Bytes of a key or value in the table.
const SHOWN_BYTES: usize = 60;

pub(super) async fn list(
    admin: &Client,
    queue: String,
    count: usize,
    format: DataFormat,
) -> Result<()> {
    let (mut request, mut letters) = (ListDeadLetters { queue, ..Default::default() }, Vec::new());
    while letters.len() < count {
        request.limit = Limit((count - letters.len()).min(Limit::MAX.0));
        let page = admin.call(request.clone()).await?;
        letters.extend(page.items);
        request.after = page.next;
        if request.after.is_none() {
            break;
        }
    }
    let clip = |text: &Option<String>| {
        json!(text.as_ref().map(|it| &it[..it.floor_char_boundary(SHOWN_BYTES)]))
    };
    let row = |DeadLetter { id, deliveries, record, .. }: &DeadLetter| {
        let (time, place) = (
            strandline_backup::date(record.timestamp_ms).to_string(),
            format!("{}-{}", record.topic, record.partition),
        );
        vec![
            json!(id),
            json!(time),
            json!(place),
            json!(record.offset),
            json!(deliveries),
            clip(&record.key),
            clip(&record.value),
        ]
    };
    match format {
        DataFormat::Json => output::json(&json!(letters))?,
        _ => table(
            format,
            &["ID", "GIVEN UP", "FROM", "OFFSET", "DELIVERIES", "KEY", "VALUE"],
            &letters.iter().map(row).collect::<Vec<_>>(),
        )?,
    }
    if request.after.is_some() {
        note("there are more; raise --count to see them");
    }
    Ok(())
}

/// Each request is atomic and records its progress, so the command may end at any point.
pub(super) async fn put_back(admin: &Client, arguments: PutBack, format: DataFormat) -> Result<()> {
    let PutBack { queue, ids, rate, execute, .. } = arguments;
    let max_records = (if execute { rate.min(BATCH_MAX) } else { BATCH_MAX }).try_into().ok();
    let mut request =
        ReturnDeadLetters { queue: queue.clone(), ids, max_records, ends: None, dry_run: !execute };
    let (began, mut count) = (Instant::now(), 0);
    let mut last = loop {
        let outcome = admin.call(request.clone()).await;
        let outcome = match count {
            0 => outcome?,
            _ => outcome.with_context(|| {
                format!("stopped after {count} or more; run the command again to continue")
            })?,
        };
        count += outcome.returned;
        if !outcome.has_more || !execute {
            break outcome;
        }
        request.ends = Some(outcome.ends);
        sleep_until(began + Duration::from_secs_f64(count as f64 / f64::from(rate))).await;
    };
    last.returned = count;
    let mut amount = counted(count, "dead letter");
    if last.has_more {
        let dead = admin.call(GetQueue { queue }).await?.summary.dead;
        amount = dead
            .map_or_else(|| format!("over {amount}"), |dead| format!("up to {dead} dead letters"));
    }
    let text = match execute {
        true => format!("put back {amount}"),
        false => format!("would put back {amount}; add --execute to do that"),
    };
    report(format, &json!(last), text)?;
    if count > 0 && !last.other_groups.is_empty() {
        note(format!(
            "these groups read the same topics, and get the records too: {}",
            last.other_groups.join(", ")
        ));
    }
    ensure!(
        last.unusable == 0,
        "{} cannot be put back: they come from a partition that the queue does not read, or have no content, because errors.deadletterqueue.copy.record.enable was off or the record was too large or deleted",
        counted(last.unusable, "dead letter")
    );
    Ok(())
}
