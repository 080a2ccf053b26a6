//! Records in the admin API.

use anyhow::Result;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use strandline_admin_api::types::{QueueRecord, RecordEncoding, RecordHeader};
use strandline_protocol::record_batch::{RecordBatch, RecordView};
use strandline_supervisor::host::spawn_blocking;

/// A batch that decompresses to more cannot be read.
const BATCH_BYTES_MAX: usize = 64 << 20;

/// A smaller batch is decoded without another thread, even if it is compressed a hundredfold.
const SMALL_BATCH_BYTES: usize = 16 << 10;

/// Passes the records of a batch to `convert`, and returns what that keeps.
pub(crate) async fn decode<T: Send + 'static>(
    batch: RecordBatch,
    convert: impl Fn(&RecordView<'_>) -> Option<T> + Send + 'static,
) -> Result<Vec<T>> {
    let is_small = batch.bytes().len() < SMALL_BATCH_BYTES;
    let decode = move || {
        let (records, mut kept) = (batch.records(BATCH_BYTES_MAX)?, Vec::new());
        for record in records.iter() {
            kept.extend(convert(&record?));
        }
        Ok(kept)
    };
    if is_small { decode() } else { spawn_blocking(decode).await? }
}

/// The content of a record.
#[derive(Debug, Default)]
pub(crate) struct Content {
    pub(crate) timestamp: i64,
    pub(crate) key: Option<Vec<u8>>,
    pub(crate) value: Option<Vec<u8>>,
    pub(crate) headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

impl Content {
    pub(crate) fn of(record: &RecordView<'_>) -> Self {
        let headers = record.headers().map(|(name, value)| (name.to_vec(), value.map(Vec::from)));
        let (key, value) = (record.key.map(Vec::from), record.value.map(Vec::from));
        Self { timestamp: record.timestamp, key, value, headers: headers.collect() }
    }

    fn parts(&self) -> impl Iterator<Item = &Vec<u8>> {
        self.key.iter().chain(&self.value).chain(self.headers.iter().flat_map(|(_, value)| value))
    }

    pub(crate) fn len(&self) -> usize {
        self.parts().chain(self.headers.iter().map(|(name, _)| name)).map(Vec::len).sum()
    }

    pub(crate) fn at(self, topic: &str, partition: i32, offset: i64) -> QueueRecord {
        let is_text = self.parts().all(|bytes| str::from_utf8(bytes).is_ok());
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let encode =
            |bytes: Vec<u8>| if is_text { text(&bytes) } else { BASE64_STANDARD.encode(bytes) };
        let header = |(name, value): (Vec<u8>, Option<_>)| RecordHeader {
            name: text(&name),
            value: value.map(encode),
        };
        QueueRecord {
            topic: topic.to_owned(),
            partition,
            offset,
            timestamp_ms: self.timestamp,
            encoding: if is_text { RecordEncoding::Text } else { RecordEncoding::Base64 },
            key: self.key.map(encode),
            value: self.value.map(encode),
            headers: self.headers.into_iter().map(header).collect(),
        }
    }
}
