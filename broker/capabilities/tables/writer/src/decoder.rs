//! Finds the schema of a key or a value, and how its members go into the table's columns.

use std::collections::HashMap;
use std::sync::Arc;

use anyhow::Result;
use strandline_protocol::record_batch::RecordView;
use strandline_schema::rows::{Datum, Member, MessageChoice, RowFormat, Shape};
use strandline_schema::{Format, Framed, Part, Schema, SchemaId, Source};
use strandline_table_protocol::{Call, FoundSchema, Mode, Selector};

use crate::broker::Broker;
use crate::columns::{Binding, Columns, Origin};
use crate::task::Blocked;

/// The estimated memory of the schemas and plans that a round keeps.
const CACHE_BYTES_MAX: usize = 32 << 20;
const ENTRY_BYTES: usize = 1 << 10;

const KEY_COLUMN: &str = "kafka_decoded_key";
const VALUE_COLUMN: &str = "value";

/// A reason to reject a record.
type Reason = Arc<str>;

/// How the payloads of one schema are read.
#[derive(Debug)]
pub(crate) struct Plan {
    schema: Arc<Schema>,
    format: RowFormat,
    /// Whether the payload is one column, and not a struct of several.
    is_single: bool,
    pub(crate) binding: Binding,
}

#[derive(Debug)]
pub(crate) enum Prepared<'a> {
    Null,
    Payload(Arc<Plan>, &'a [u8]),
    Rejected(Reason),
    /// The table needs these columns first.
    Evolved(Box<Columns>),
}

#[derive(Debug)]
struct Known {
    id: i32,
    schema: Arc<Schema>,
    /// By the indexes of the Protobuf message.
    plans: HashMap<Vec<usize>, Result<Arc<Plan>, Reason>>,
}

/// For one round, in which the columns do not change.
#[derive(Debug)]
pub(crate) struct Decoder<'a> {
    broker: &'a Broker,
    topic_id: &'a str,
    mode: &'a Mode,
    columns: Columns,
    known: HashMap<Selector, Result<Known, Reason>>,
    bytes: usize,
}

impl Plan {
    /// The payload as the struct that [`Self::binding`] is for.
    pub(crate) fn read<'a>(&'a self, payload: &'a [u8]) -> strandline_schema::Result<Datum<'a>> {
        let datum = self.schema.read_row(&self.format, payload)?;
        Ok(if self.is_single { Datum::Struct(vec![datum]) } else { datum })
    }
}

impl<'a> Decoder<'a> {
    pub(crate) fn new(
        broker: &'a Broker,
        topic_id: &'a str,
        mode: &'a Mode,
        columns: Columns,
    ) -> Self {
        Self { broker, topic_id, mode, columns, known: HashMap::new(), bytes: 0 }
    }

    /// # Errors
    /// If the record cannot be decided about now.
    pub(crate) async fn prepare<'r>(
        &mut self,
        record: &RecordView<'r>,
        part: Part,
    ) -> Result<Prepared<'r>> {
        let is_key = part == Part::Key;
        let Some(bytes) = (if is_key { record.key } else { record.value }) else {
            return Ok(Prepared::Null);
        };
        let (selector, framed, message) = match self.mode {
            Mode::Latest { subject, message } if !is_key => {
                (Selector::Latest(subject.clone()), None, message.as_deref())
            }
            _ => match Framed::read(part, bytes, record.headers()) {
                Some(framed) => (selector(framed.id, is_key), Some(framed), None),
                None => {
                    return Ok(Prepared::Rejected(
                        format!("the {} has no schema id", part.name()).into(),
                    ));
                }
            },
        };
        if !self.known.contains_key(&selector) {
            Box::pin(self.look_up(&selector)).await?;
        }
        let known = match self.known.get_mut(&selector).expect("it was just looked up") {
            Ok(known) => known,
            Err(reason) => return Ok(Prepared::Rejected(Arc::clone(reason))),
        };
        let (indexes, payload) = match framed.map(|framed| known.schema.payload(&framed)) {
            None => (Vec::new(), bytes),
            Some(Ok(found)) => found,
            Some(Err(error)) => return Ok(Prepared::Rejected(error.to_string().into())),
        };
        if !known.plans.contains_key(&indexes) {
            let choice =
                framed.map_or(MessageChoice::Named(message), |_| MessageChoice::Indexes(&indexes));
            let mut columns = self.columns.clone();
            let plan = match plan(known, choice, &mut columns, is_key) {
                Ok(_) if columns != self.columns => {
                    return Ok(Prepared::Evolved(Box::new(columns)));
                }
                // The configs are wrong, and not the record.
                Err(reason) if framed.is_none() => {
                    return Err(Blocked(format!("{reason}; check table.message")).into());
                }
                plan => plan.map(Arc::new).map_err(Into::into),
            };
            // Only so many are kept, because any record can name another message.
            self.bytes += ENTRY_BYTES;
            if self.bytes > CACHE_BYTES_MAX {
                known.plans.clear();
            }
            known.plans.insert(indexes.clone(), plan);
        }
        Ok(match &known.plans[&indexes] {
            Ok(plan) => Prepared::Payload(Arc::clone(plan), payload),
            Err(reason) => Prepared::Rejected(Arc::clone(reason)),
        })
    }

    async fn look_up(&mut self, selector: &Selector) -> Result<()> {
        let call = Call::Schema { topic_id: self.topic_id.to_owned(), selector: selector.clone() };
        let is_latest = matches!(selector, Selector::Latest(_));
        let found = match self.broker.call(call).await? {
            FoundSchema::Found { id, format, text, references } => {
                let references: Vec<_> =
                    references.into_iter().map(|(name, text)| Source { name, text }).collect();
                match Schema::parse(
                    Format::from_name(&format).unwrap_or_default(),
                    &text,
                    &references,
                ) {
                    Ok(schema) => Ok(Known { id, schema: Arc::new(schema), plans: HashMap::new() }),
                    Err(error) => Err(format!("the schema {id} cannot be used: {error}")),
                }
            }
            FoundSchema::Awaited(reason) if !is_latest => {
                let remedy = "the table waits until the topic's link has copied it, or the topic is cut over";
                return Err(Blocked(format!("{reason}; {remedy}")).into());
            }
            FoundSchema::Missing(reason) | FoundSchema::Awaited(reason) => Err(reason),
        };
        if is_latest && let Err(reason) = &found {
            let reason = reason.trim_end_matches('.');
            return Err(
                Blocked(format!("{reason}; register the schema, or set table.subject")).into()
            );
        }
        let bytes = ENTRY_BYTES + found.as_ref().map_or(0, |known| known.schema.memory());
        if self.bytes + bytes > CACHE_BYTES_MAX {
            (self.known, self.bytes) = Default::default();
        }
        self.bytes += bytes;
        self.known.insert(selector.clone(), found.map_err(Into::into));
        Ok(())
    }
}

fn selector(id: SchemaId, is_key: bool) -> Selector {
    match id {
        SchemaId::Number(id) => Selector::Id { is_key, id },
        SchemaId::Guid(guid) => Selector::Guid { is_key, guid },
    }
}

fn plan(
    known: &Known,
    message: MessageChoice<'_>,
    columns: &mut Columns,
    is_key: bool,
) -> Result<Plan, String> {
    let format = known
        .schema
        .row_format(message)
        .map_err(|error| format!("schema {}: {error}", known.id))?;
    let origin = Origin { schema_id: known.id, is_key };
    let (binding, is_single) = match format.shape() {
        Shape::Struct(members) if !is_key => (columns.bind(members, origin)?, false),
        shape => {
            let member = Member::new(if is_key { KEY_COLUMN } else { VALUE_COLUMN }, shape.clone());
            (columns.bind(&[member], origin)?, true)
        }
    };
    Ok(Plan { schema: Arc::clone(&known.schema), format, is_single, binding })
}
