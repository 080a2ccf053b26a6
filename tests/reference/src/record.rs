//! A record, as the tests write and read it.

use bytes::Bytes;
use strandline_protocol::record_batch::{BatchError, RecordBatchBuilder, RecordView};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    pub key: String,
    /// `None` for a tombstone.
    pub value: Option<String>,
    pub timestamp: i64,
    /// The value of its only header, which no other record has. It is empty for a tombstone of
    /// `topic forget`, which has no header.
    pub id: String,
}

impl Record {
    /// The batch of `records`, with the codec and the producer of `builder`.
    pub fn encode(records: &[Self], mut builder: RecordBatchBuilder) -> Result<Bytes, BatchError> {
        for Self { key, value, timestamp, id } in records {
            let (key, value) = (Some(key.as_bytes()), value.as_deref().map(str::as_bytes));
            builder.append(*timestamp, key, value, &[(b"id", Some(id.as_bytes()))])?;
        }
        builder.build()
    }

    pub fn decode(view: &RecordView<'_>) -> Self {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Self {
            key: text(view.key.unwrap_or_default()),
            value: view.value.map(text),
            timestamp: view.timestamp,
            id: view.headers().filter_map(|(_, value)| value.map(text)).collect(),
        }
    }
}
