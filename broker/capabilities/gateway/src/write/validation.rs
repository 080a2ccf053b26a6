//! Applies a topic's `schema.validation` to all records of a request. The leader checks one batch at a
//! time, and has written the earlier ones when it refuses one.

use std::sync::Arc;

use strandline_protocol::record_batch::{BatchError, RecordBatch, RecordBatchBuilder};
use strandline_settings::SchemaValidation;

use super::{Destination, Record};
use crate::caller::{Caller, Effort};
use crate::error::{Kind, Result};

/// The registry checks batches, so records are copied into one until it has this many bytes.
const BATCH_BYTES: usize = 256 << 10;

/// Refuses all records if the leader would refuse one.
pub(super) async fn validate(
    caller: &Caller,
    destination: &mut Destination,
    records: &Arc<Vec<Record>>,
) -> Result<()> {
    let revision = || caller.broker().registry.revision(caller.login.tenant.name());
    let (rules, known) = (destination.config(caller).schemas, revision());
    match check(caller, destination.name(), rules.clone(), records).await {
        Err(error) if error.kind == Kind::Invalid => {
            // The schema or the rule may have been changed through another broker a moment ago.
            caller.catch_up().await?;
            destination.refresh(caller).await?;
            let current = destination.config(caller).schemas;
            if current == rules && revision() == known {
                return Err(error);
            }
            check(caller, destination.name(), current, records).await
        }
        checked => checked,
    }
}

async fn check(
    caller: &Caller,
    topic: &str,
    rules: SchemaValidation,
    records: &Arc<Vec<Record>>,
) -> Result<()> {
    if !rules.is_on() {
        return Ok(());
    }
    let (registry, records) = (caller.broker().registry.clone(), Arc::clone(records));
    let (tenant, topic) = (caller.login.tenant.name().to_owned(), topic.to_owned());
    let first_invalid = move || -> Result<_, BatchError> {
        let (mut batch, mut first) = (RecordBatchBuilder::default(), 1);
        for (number, record) in (1..).zip(records.iter()) {
            record.append_to(&mut batch, 0);
            if batch.len() < BATCH_BYTES && number < records.len() {
                continue;
            }
            let full = RecordBatch::parse(&std::mem::take(&mut batch).build()?)?;
            let invalid = registry.check((&tenant, &topic), &rules, &full.records(usize::MAX)?)?;
            if let Some((index, reason)) = invalid.into_iter().next() {
                return Ok(Some((first + index as usize, reason)));
            }
            first = number + 1;
        }
        Ok(None)
    };
    let work = move || first_invalid().map_err(|error| Kind::Unreadable.because(error));
    match caller.compute(Effort::Schemas, work).await? {
        Some((number, reason)) => Err(Kind::Invalid
            .because(format!("record {number} is invalid, so nothing was written: {reason}"))),
        None => Ok(()),
    }
}
