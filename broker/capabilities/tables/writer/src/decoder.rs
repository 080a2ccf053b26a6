//! Finds the schema of a key or a value, and how its members go into the table's columns.

use std::collections::HashMap;
use std::sync::Arc;

use anyhow::Result;
use iceberg::spec::{NestedFieldRef, PrimitiveType};
use strandline_protocol::record_batch::RecordView;
use strandline_schema::rows::{Datum, Member, MessageChoice, RowFormat, Shape, Typing};
use strandline_schema::{Format, Framed, Part, Schema, SchemaId, Source};
use strandline_table_protocol::{Call, Definition, FoundSchema, Mode, Selector};

use crate::broker::Broker;
use crate::columns::{Binding, Columns, Origin};
use crate::debezium::{Events, USED, is_unavailable};
use crate::key_form::{KeyForm, KeyRules};
use crate::session::Session;
use crate::task::Blocked;
use crate::version::LogPoint;

/// The estimated memory of the schemas and plans that a round keeps.
const CACHE_BYTES_MAX: usize = 32 << 20;
const ENTRY_BYTES: usize = 1 << 10;

/// The copies of its shape that a plan can have.
const SHAPES_MAX: usize = 3;

const KEY_COLUMN: &str = "kafka_decoded_key";
const VALUE_COLUMN: &str = "value";

/// A reason to reject a record.
type Reason = Arc<str>;

/// How the payloads of one schema are read.
#[derive(Debug)]
pub(crate) struct Plan {
    schema: Arc<Schema>,
    format: RowFormat,
    pub(crate) schema_id: i32,
    form: Form,
    /// Whether the name of its type follows the members.
    has_type: bool,
    pub(crate) binding: Binding,
}

/// How a payload becomes the members of a row.
#[derive(Debug)]
enum Form {
    /// One member. The exact format gives the value that identifies its row.
    Key(KeyForm, RowFormat),
    /// One member, because the value is no struct.
    Single,
    Struct,
    /// The format skips the parts that the table does not use, but is slower.
    Event(Events, RowFormat),
}

/// A key or a value that was read.
#[derive(Debug)]
pub(crate) struct Decoded<'a> {
    pub(crate) plan: &'a Plan,
    /// The struct that the plan's binding is for. It is null in the event of a deletion.
    pub(crate) members: Datum<'a>,
    /// Unknown except for a change event.
    pub(crate) source: LogPoint,
    payload: &'a [u8],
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
    definition: &'a Definition,
    typing: Typing,
    key_rules: KeyRules<'a>,
    columns: Columns,
    known: HashMap<Selector, Result<Known, Reason>>,
    bytes: usize,
}

impl Prepared<'_> {
    /// `None` for null. An error is the reason to reject the record.
    pub(crate) fn read(&self, part: Part) -> Result<Option<Decoded<'_>>, String> {
        let (plan, payload) = match self {
            Self::Payload(plan, payload) => (&**plan, payload),
            Self::Rejected(reason) => return Err(reason.to_string()),
            Self::Null | Self::Evolved(_) => return Ok(None),
        };
        let datum = match (plan.schema.read_row(&plan.format, payload), &plan.form) {
            (Err(_), Form::Event(_, lenient)) => plan.schema.read_row(lenient, payload),
            (datum, _) => datum,
        };
        let datum = datum
            .map_err(|error| format!("the {} does not match its schema: {error}", part.name()))?;
        let (mut members, source) = match &plan.form {
            Form::Key(..) if plan.schema.format() == Format::Json && may_be_rounded(&datum) => {
                return Err("the key has a `number` above 2^53; declare it as an `integer`".into());
            }
            Form::Key(..) | Form::Single => (Datum::Struct(vec![datum]), Default::default()),
            Form::Struct => (datum, Default::default()),
            Form::Event(events, _) => events.unwrap(datum)?,
        };
        if let (Datum::Struct(members), true) = (&mut members, plan.has_type) {
            members.push(Datum::Text(plan.format.type_name().unwrap_or_default().into()));
        }
        Ok(Some(Decoded { plan, members, source, payload }))
    }
}

impl Decoded<'_> {
    /// The columns whose values a change event leaves out.
    pub(crate) fn unchanged(&self) -> Vec<usize> {
        let (Form::Event(..), Datum::Struct(members), Binding::Struct(bound)) =
            (&self.plan.form, &self.members, &self.plan.binding)
        else {
            return Vec::new();
        };
        let is_left_out = |column: &usize| {
            bound[*column].as_ref().is_some_and(|(at, _)| is_unavailable(&members[*at]))
        };
        (0..bound.len()).filter(is_left_out).collect()
    }

    /// The form and the exact value of a key.
    pub(crate) fn as_key(&self) -> Result<(&KeyForm, Datum<'_>)> {
        let Form::Key(form, exact) = &self.plan.form else {
            unreachable!("the plan of a key has this form");
        };
        Ok((form, self.plan.schema.read_row(exact, self.payload)?))
    }
}

impl<'a> Decoder<'a> {
    pub(crate) fn new(session: &Session<'a>, definition: &'a Definition) -> Self {
        let mut fields = session.rows.metadata.current_schema().field_id_to_fields().values();
        let is_time = |of: &NestedFieldRef| *of.field_type == PrimitiveType::Time.into();
        let typing = Typing {
            of_connect: session.checkpoint.has_connect_types,
            times_as_text: definition.times_as_text.unwrap_or_else(|| !fields.any(is_time)),
            is_exact: false,
        };
        let (broker, topic_id) = (&session.shared.broker, &*session.assignment.topic_id);
        let columns = session.columns();
        let key_rules = session
            .checkpoint
            .seen_keys
            .rules(&definition.ignored_fields, &definition.renamed_fields);
        Self {
            broker,
            topic_id,
            definition,
            typing,
            key_rules,
            columns,
            known: HashMap::new(),
            bytes: 0,
        }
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
        let (selector, framed, message) = match &self.definition.mode {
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
            let role = (is_key.then_some(&self.key_rules), self.definition.is_debezium);
            let plan = match plan(known, (choice, self.typing), &mut columns, role) {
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
            self.bytes +=
                ENTRY_BYTES + plan.as_ref().map_or(0, |plan| SHAPES_MAX * plan.format.memory());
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
            FoundSchema::Forbidden(reason) => return Err(Blocked(reason).into()),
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

/// Different keys must not become equal.
fn may_be_rounded(datum: &Datum<'_>) -> bool {
    match datum {
        Datum::Double(number) => number.abs() >= 2_f64.powi(53),
        Datum::List(inner) | Datum::Struct(inner) => inner.iter().any(may_be_rounded),
        _ => false,
    }
}

fn selector(id: SchemaId, is_key: bool) -> Selector {
    match id {
        SchemaId::Number(id) => Selector::Id { is_key, id },
        SchemaId::Guid(guid) => Selector::Guid { is_key, guid },
    }
}

/// Only the plan of a key has `key_rules`.
fn plan(
    known: &Known,
    (choice, typing): (MessageChoice<'_>, Typing),
    columns: &mut Columns,
    (key_rules, is_debezium): (Option<&KeyRules<'_>>, bool),
) -> Result<Plan, String> {
    let format_with = |typing| {
        known
            .schema
            .row_format(choice, typing)
            .map_err(|error| format!("schema {}: {error}", known.id))
    };
    let format = format_with(typing)?;
    let (shape, is_key) = (format.shape(), key_rules.is_some());
    let only = |name| vec![Member::new(name, shape.clone())];
    let (mut form, mut members) = match shape {
        _ if is_key => (Form::Single, only(KEY_COLUMN)),
        _ if is_debezium => {
            let (events, row) = Events::of(shape)?;
            (Form::Event(events, format_with(typing)?.checking_only(&USED)), row)
        }
        Shape::Struct(members) => (Form::Struct, members.clone()),
        _ => (Form::Single, only(VALUE_COLUMN)),
    };
    let type_name = format.type_name().filter(|_| !is_key && !is_debezium);
    let type_member = type_name.and_then(|name| columns.type_member(name));
    let has_type = type_member.is_some();
    members.extend(type_member);
    let binding = columns.bind(&members, Origin { schema_id: known.id, is_key })?;
    if let Some(rules) = key_rules {
        let exact = format_with(Typing { is_exact: true, times_as_text: true, ..typing })?;
        let shape = columns.with_original_names(exact.shape().clone(), &binding);
        let type_name = format.type_name().filter(|_| !is_debezium);
        form = Form::Key(KeyForm::new(type_name, shape, rules), exact);
    }
    let (schema, schema_id) = (Arc::clone(&known.schema), known.id);
    Ok(Plan { schema, format, schema_id, form, has_type, binding })
}
