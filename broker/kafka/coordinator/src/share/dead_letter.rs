//! The record that a dead-letter queue gets, with the headers of KIP-1191.

use bytes::Bytes;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::{BatchError, RecordBatchBuilder, RecordView};

use super::share_partition::{DeadRecords, Failure};

/// Begins the names of the headers that say where a record was and why it is here.
pub const PREFIX: &str = "__dlq.errors.";

/// A record with more headers is not copied.
const HEADERS_MAX: i32 = 10_000;

/// The group and partition whose records were abandoned.
#[derive(Debug)]
pub(super) struct Origin<'a> {
    pub(super) group: &'a str,
    pub(super) topic: &'a str,
    pub(super) partition: i32,
}

#[derive(Debug, Default)]
pub(super) struct DeadLetter {
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
    copied_headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    context: Vec<(String, String)>,
}

impl DeadLetter {
    /// A letter without the content of the record.
    pub(super) fn new(origin: &Origin<'_>, records: &DeadRecords, offset: i64) -> Self {
        let message = match records.failure {
            Failure::Rejected => "Offset rejected by client.",
            Failure::DeliveryLimit => "Offset delivery count exceeded the threshold.",
        };
        let context = [
            ("topic", origin.topic.to_owned()),
            ("partition", origin.partition.to_string()),
            ("offset", offset.to_string()),
            ("group", origin.group.to_owned()),
            ("delivery.count", records.deliveries.to_string()),
            ("message", message.to_owned()),
        ];
        let context = context.map(|(name, value)| (format!("{PREFIX}{name}"), value));
        Self { context: context.into(), ..Self::default() }
    }

    /// Takes key, value and headers of the record, but not those of a former stay in a dead-letter queue.
    pub(super) fn copy(&mut self, record: &RecordView<'_>) {
        if record.headers_count > HEADERS_MAX {
            return;
        }
        (self.key, self.value) = (record.key.map(Vec::from), record.value.map(Vec::from));
        let own = record.headers().filter(|(name, _)| !name.starts_with(PREFIX.as_bytes()));
        self.copied_headers =
            own.map(|(name, value)| (name.into(), value.map(Vec::from))).collect();
    }

    /// Drops the copy. Answers whether there was one.
    pub(super) fn strip(&mut self) -> bool {
        let had_copy = self.copied_bytes() > 0;
        *self = Self { context: std::mem::take(&mut self.context), ..Self::default() };
        had_copy
    }

    pub(super) fn copied_bytes(&self) -> usize {
        let length = |bytes: &Option<Vec<u8>>| bytes.as_ref().map_or(0, Vec::len);
        let headers = self
            .copied_headers
            .iter()
            .map(|(name, value)| size_of_val(name) + name.len() + length(value));
        length(&self.key) + length(&self.value) + headers.sum::<usize>()
    }
}

pub(super) fn batch(letters: &[DeadLetter], timestamp: i64) -> Result<Bytes, BatchError> {
    let mut batch = RecordBatchBuilder::new(Codec::None);
    for letter in letters {
        let copied =
            letter.copied_headers.iter().map(|(name, value)| (&name[..], value.as_deref()));
        let context =
            letter.context.iter().map(|(name, value)| (name.as_bytes(), Some(value.as_bytes())));
        let headers: Vec<_> = copied.chain(context).collect();
        batch.append(timestamp, letter.key.as_deref(), letter.value.as_deref(), &headers)?;
    }
    batch.build()
}
