//! `produce --dry-run` takes the place of the sender: it counts the records and shows the first ones.

use std::process::ExitCode;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use strandline_admin::json_record::{Data, JsonRecord};
use strandline_admin_api::counted;
use strandline_input::Record;
use tokio::sync::mpsc;

use super::batcher::Round;
use crate::arguments::{DataFormat, Produce};
use crate::expiry::Expiry;
use crate::output::{self, note};

pub(super) const SHOWN_RECORDS: usize = 5;

#[derive(Debug, Default)]
pub(super) struct DryRun {
    checked: u64,
    left_out: u64,
    expiry: Expiry,
    first: Vec<JsonRecord>,
}

impl DryRun {
    /// `limit` is the topic's `max.message.bytes`, if the user may read it.
    pub(super) async fn check_all(
        &mut self,
        rounds: &mut mpsc::Receiver<Round>,
        limit: Option<usize>,
    ) -> Result<()> {
        while let Some(round) = rounds.recv().await {
            for batch in round.batches.into_values() {
                let count = batch.records_count();
                let bytes = batch.build()?.len();
                ensure!(
                    limit.is_none_or(|limit| bytes <= limit),
                    "{}: the record takes {bytes} bytes, more than the topic's max.message.bytes",
                    round.place
                );
                self.checked += u64::from(count.unsigned_abs());
            }
            self.first.extend(round.shown);
            self.left_out = round.left_out;
            self.expiry = round.expiry;
        }
        Ok(())
    }

    pub(super) fn report(self, arguments: &Produce, ended: Result<()>) -> Result<ExitCode> {
        let Self { checked, left_out, expiry, first } = self;
        let expired = expiry.expired;
        let topic = &arguments.topic;
        let printed = match arguments.output.output {
            DataFormat::Text => first.iter().map(describe).try_for_each(output::line),
            DataFormat::Json => output::json(&json!({
                "topic": topic, "records": 0, "checked": checked, "left_out": left_out,
                "expired": expired, "first": first,
            })),
        };
        let summary = format!(
            "{} checked, and none written because of --dry-run",
            counted(checked, "record")
        );
        ended.with_context(|| summary.clone())?;
        note(summary);
        expiry.note_expired(topic);
        if left_out > 0 {
            note(format!("{left_out} records of aborted or open transactions would be left out"));
        }
        Ok(printed.map(|()| ExitCode::SUCCESS)?)
    }
}

/// A record before a schema encodes it.
pub(super) fn shown(record: &Record<'_>) -> JsonRecord {
    let headers = record.headers.iter();
    JsonRecord {
        partition: None,
        offset: None,
        timestamp: record.timestamp,
        key: record.key.as_deref().map(Data::new),
        value: record.value.as_deref().map(Data::new),
        headers: headers
            .map(|(name, value)| (Data::new(name), value.as_deref().map(Data::new)))
            .collect(),
        transaction: None,
    }
}

fn describe(record: &JsonRecord) -> String {
    let text = |data: &Data| match data {
        Data::Text(text) => text.clone(),
        Data::Bytes { base64: bytes } => format!("({} bytes)", bytes.len()),
    };
    let parts = [
        record.timestamp.map(|timestamp| format!("timestamp={timestamp}")),
        record.key.as_ref().map(|key| format!("key={}", text(key))),
        Some(record.value.as_ref().map_or_else(|| "(tombstone)".to_owned(), text)),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(" ")
}
