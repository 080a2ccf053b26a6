//! Reads whole records at known offsets.

use anyhow::{Context as _, Result};
use strandline_admin::json_record::JsonRecord;
use strandline_schema::Part;

use super::fetch::{BATCH_BYTES_MAX, Outcome, Response};
use crate::context::Context;

const FETCH_BYTES: i32 = 256 << 10;

/// The id of the schema of a key or value and its JSON, or why it does not decode. `None` if it has
/// no id.
pub(crate) type Decoded = Option<strandline_registry::Result<(i32, String)>>;

#[derive(Debug)]
pub(crate) struct Whole {
    pub(crate) record: JsonRecord,
    /// Its key and its value.
    pub(crate) decoded: [Decoded; 2],
    pub(crate) outcome: Outcome,
}

/// The records at `offsets`, which are ascending, as far as they exist. It stops early when their
/// sizes have used up `bytes_left`.
pub(crate) async fn read(
    cx: &Context<'_>,
    (topic, partition): (&str, i32),
    offsets: &[i64],
    bytes_left: &mut usize,
) -> Result<Vec<Whole>> {
    let _place = cx.console.searches.enter(&cx.user.share()).await;
    let (mut found, mut next) = (Vec::new(), 0);
    while *bytes_left > 0
        && let wanted @ [offset, ..] = &offsets[offsets.partition_point(|offset| *offset < next)..]
    {
        let bytes_max = if wanted.len() == 1 { 1 } else { FETCH_BYTES };
        let response = Response::fetch(cx, (topic, partition), *offset, bytes_max).await?;
        if response.fetched.records.is_empty() {
            break;
        }
        let (wanted, mut decoder, mut left) = (wanted.to_vec(), cx.decoder(topic), *bytes_left);
        let reading = cx.console.blocking.run(move || {
            let (mut found, mut end) = (Vec::new(), 0);
            for (batch, outcome) in response.batches()? {
                end = batch.header().end_offset();
                let first = wanted.partition_point(|offset| *offset < batch.header().base_offset);
                let has_any = wanted.get(first).is_some_and(|offset| *offset < end);
                if !has_any || batch.header().attributes.is_control() {
                    continue;
                }
                for record in &batch.records(BATCH_BYTES_MAX)? {
                    let record = record?;
                    if left > 0 && wanted.binary_search(&record.offset).is_ok() {
                        let decoded = Part::BOTH.map(|part| decoder.decode(&record, part));
                        let texts = decoded.iter().flatten().flatten().map(|(_, json)| json.len());
                        left = left.saturating_sub(record.size + texts.sum::<usize>());
                        found.push(Whole {
                            record: JsonRecord::new(partition, &record),
                            decoded,
                            outcome,
                        });
                    }
                }
            }
            anyhow::Ok((found, end, left))
        });
        let (more, end, left) = reading.await.context("the record cannot be read")??;
        found.extend(more);
        (next, *bytes_left) = (end.max(offset + 1), left);
    }
    Ok(found)
}
