//! Applies the filters of `consume` and `replay`, with the schemas of the topic.

use std::sync::Arc;

use anyhow::{Result, ensure};
use strandline_admin::record_filter::RecordFilter;
use strandline_client::Client;
use strandline_protocol::record_batch::RecordView;
use strandline_registry::client::RemoteDecoder;
use strandline_schema::{Framed, Part, SchemaId};

use super::arguments::Bootstrap;
use super::output::note;
use super::schema::open_decoder;

/// The values that do not decode and are named one by one.
const NAMED_FAILURES_MAX: u64 = 10;

/// The key and the value as JSON, each if it is to be shown that way.
pub(super) type Decoded = [Option<String>; 2];

/// Where the schemas of a topic are.
pub(super) struct SchemaSource {
    pub(super) client: Arc<Client>,
    pub(super) bootstrap: Bootstrap,
    pub(super) admin: Option<String>,
    pub(super) topic: String,
}

impl SchemaSource {
    async fn open(self) -> Result<RemoteDecoder> {
        Box::pin(open_decoder(&self.client, self.admin, &self.bootstrap, &self.topic)).await
    }
}

#[derive(Default)]
pub(super) struct Selector {
    pub(super) filter: RecordFilter,
    /// Whether records are also shown decoded, as with `--decode`.
    pub(super) shows_decoded: bool,
    /// It is opened for the first schema id, so that other topics need no admin port.
    source: Option<SchemaSource>,
    decoder: Option<RemoteDecoder>,
    /// The values with a schema id that do not decode.
    failures: u64,
}

impl Selector {
    pub(super) fn new(filter: RecordFilter, shows_decoded: bool) -> Self {
        Self { filter, shows_decoded, ..Self::default() }
    }

    pub(super) async fn use_schemas(&mut self, source: SchemaSource) -> Result<()> {
        match self.shows_decoded {
            true => self.decoder = Some(source.open().await?),
            false => self.source = Some(source),
        }
        Ok(())
    }

    /// `None` if the filter does not select the record.
    pub(super) async fn select(
        &mut self,
        partition: i32,
        record: &RecordView<'_>,
    ) -> Result<Option<Decoded>> {
        let mut decoded = Decoded::default();
        for (part, json) in Part::BOTH.into_iter().zip(&mut decoded) {
            if !self.needs_schema(record, part) {
                continue;
            }
            match Box::pin(self.decode(partition, record, part)).await {
                // Filters must also work with Apache Kafka, and without access to the registry.
                Err(error) if !self.shows_decoded => {
                    self.decoder = None;
                    note(format!(
                        "warning: records seem to have a schema, which cannot be read: {error:#}. \
                         Filters search their bytes, and may miss records; see --admin and --decode"
                    ));
                }
                found => *json = found?,
            }
        }
        let is_selected = self.filter.selects(record, decoded[0].as_deref(), decoded[1].as_deref());
        Ok(is_selected.then(|| decoded.map(|json| json.filter(|_| self.shows_decoded))))
    }

    fn needs_schema(&self, record: &RecordView<'_>, part: Part) -> bool {
        let (bytes, is_searched) = match part {
            Part::Key => (record.key, self.filter.reads_key()),
            Part::Value => (record.value, self.filter.reads_value()),
        };
        let framed = || Framed::read(part, bytes?, record.headers());
        // Every small 64-bit integer looks as if it had the id 0.
        self.shows_decoded
            || (is_searched && framed().is_some_and(|it| it.id != SchemaId::Number(0)))
    }

    async fn decode(
        &mut self,
        partition: i32,
        record: &RecordView<'_>,
        part: Part,
    ) -> Result<Option<String>> {
        if let Some(source) = self.source.take() {
            self.decoder = Some(source.open().await?);
        }
        let Some(decoder) = &mut self.decoder else { return Ok(None) };
        let decoded = decoder.decode(record, part).await?;
        // A binary key, such as a number, often only looks like a schema id.
        if let (Part::Value, Some(Err(error))) = (part, &decoded) {
            self.failures += 1;
            if self.failures <= NAMED_FAILURES_MAX {
                note(format!(
                    "cannot decode offset {} of partition {partition}: {error}",
                    record.offset
                ));
            }
        }
        Ok(decoded.and_then(Result::ok))
    }

    /// Reports the values that did not decode. With `--decode`, they are an error.
    pub(super) fn finish(&self) -> Result<()> {
        if self.failures > 0 {
            let text =
                format!("values that did not decode and were left as they are: {}", self.failures);
            ensure!(!self.shows_decoded, text);
            note(text);
        }
        Ok(())
    }
}
