//! Checks the records that producers send, and decodes records for the console.

use std::collections::HashMap;
use std::sync::Arc;

use strandline_metadata::records::SchemaRecord;
use strandline_protocol::Uuid;
use strandline_protocol::panics::contain;
use strandline_protocol::record_batch::{BatchError, DecodedRecords, RecordView};
use strandline_schema::{Framed, Part, Schema, SchemaId};
use strandline_settings::{NameStrategy, PartValidation, SchemaValidation, ValidationDepth};

use crate::associations::subject_of_topic;
use crate::catalog::Catalog;
use crate::config::dealiased;
use crate::document::guid_text;
use crate::rest::Caller;
use crate::subject::{context_name, context_of, join};
use crate::{Registry, Result};

/// The invalid records of a batch after which the rest is not checked.
const INVALID_MAX: usize = 100;

/// The parsed schemas that the check of one batch or one search keeps.
const REMEMBERED_MAX: usize = 16;

/// Records by their index in the batch, with the reason.
pub type InvalidRecords = Vec<(i32, String)>;

/// Checks the keys or the values of one batch.
struct Checker<'a> {
    catalog: &'a Catalog,
    topic: &'a str,
    part: Part,
    rules: PartValidation,
    context: &'a str,
    /// The only subject, unless it depends on the record.
    subject: Option<String>,
    /// The id that the last valid record had.
    accepted: Option<SchemaId>,
    parsed: HashMap<SchemaId, Arc<Schema>>,
}

/// Shows the records of one topic to one user.
#[derive(Debug)]
pub struct Decoder {
    catalog: Catalog,
    caller: Caller,
    topic: String,
    context: String,
    parsed: HashMap<SchemaId, Result<(i32, Arc<Schema>)>>,
}

impl Registry {
    /// The number of changes of a tenant's registry that this broker knows.
    pub fn revision(&self, tenant: &str) -> i64 {
        self.metadata().tables().registries().of(tenant).revision()
    }

    /// Finds the records of a batch that a topic does not accept. Null keys and values pass.
    ///
    /// # Errors
    /// If the batch is malformed.
    pub fn check(
        &self,
        (tenant, topic): (&str, &str),
        rules: &SchemaValidation,
        records: &DecodedRecords,
    ) -> Result<InvalidRecords, BatchError> {
        let (catalog, context) = (self.catalog(tenant), context_name(&rules.context));
        let mut checkers =
            [(Part::Key, rules.key), (Part::Value, rules.value)].map(|(part, rules)| {
                rules.map(|rules| Checker::new(&catalog, (&context, topic), part, rules))
            });
        let mut invalid = InvalidRecords::new();
        for (index, record) in (0..).zip(records) {
            let record = record?;
            if let Some(reason) =
                checkers.iter_mut().flatten().find_map(|of| of.check(&record).err())
            {
                invalid.push((index, reason));
                if invalid.len() == INVALID_MAX {
                    break;
                }
            }
        }
        Ok(invalid)
    }

    /// A decoder for a topic of `tenant`, whose schemas are in `context`.
    pub fn decoder(&self, caller: Caller, (tenant, topic): (&str, &str), context: &str) -> Decoder {
        let (topic, context) = (topic.to_owned(), context_name(context));
        Decoder { catalog: self.catalog(tenant), caller, topic, context, parsed: HashMap::new() }
    }
}

impl<'a> Checker<'a> {
    fn new(
        catalog: &'a Catalog,
        (context, topic): (&'a str, &'a str),
        part: Part,
        rules: PartValidation,
    ) -> Self {
        let subject = (rules.strategy == NameStrategy::Topic)
            .then(|| subject_of_topic(catalog.schemas(), context, topic, part));
        Self {
            catalog,
            topic,
            part,
            rules,
            context,
            subject,
            accepted: None,
            parsed: HashMap::new(),
        }
    }

    #[inline]
    fn check(&mut self, record: &RecordView<'_>) -> Result<(), String> {
        let Some(bytes) = bytes_of(record, self.part) else { return Ok(()) };
        let Some(framed) = Framed::read(self.part, bytes, record.headers()) else {
            return Err(format!(
                "the {} has no schema id; write it with a serializer that uses the schema registry",
                self.part.name()
            ));
        };
        if self.accepted != Some(framed.id) {
            self.check_id(&framed)?;
        }
        let checked = match self.rules.depth {
            ValidationDepth::Id => return Ok(()),
            ValidationDepth::Full => self.schema(framed.id)?.validate(&framed),
            ValidationDepth::Strict => self.schema(framed.id)?.validate_strictly(&framed),
        };
        checked.map_err(|error| {
            let (part, id) = (self.part.name(), name_of(framed.id));
            format!("the {part} does not match its schema {id}: {error}")
        })
    }

    fn check_id(&mut self, framed: &Framed<'_>) -> Result<(), String> {
        let subject = match self.subject.clone() {
            Some(subject) => subject,
            None => self.subject_of(framed)?,
        };
        let schemas = self.registered(framed.id)?;
        if schemas.iter().any(|schema| self.catalog.is_in(schema, &subject, false)) {
            // With the other strategies, records with the same id can have different subjects.
            self.accepted = self.subject.is_some().then_some(framed.id);
            return Ok(());
        }
        let is_deleted = schemas.iter().any(|schema| self.catalog.is_in(schema, &subject, true));
        Err(format!(
            "the {} has the schema {}, which is {} the subject `{subject}`",
            self.part.name(),
            name_of(framed.id),
            if is_deleted { "a deleted version of" } else { "not a version of" }
        ))
    }

    fn subject_of(&mut self, framed: &Framed<'_>) -> Result<String, String> {
        let name = self.schema(framed.id)?.record_name(framed).map_err(|error| {
            format!(
                "the {} with the schema {} has no record name: {error}",
                self.part.name(),
                name_of(framed.id)
            )
        })?;
        let name = match self.rules.strategy {
            NameStrategy::TopicRecord => format!("{}-{name}", self.topic),
            NameStrategy::Topic | NameStrategy::Record => name,
        };
        Ok(dealiased(self.catalog.schemas(), join(self.context, &name)))
    }

    fn registered(&self, id: SchemaId) -> Result<Vec<&'a Arc<SchemaRecord>>, String> {
        let context = self.subject.as_deref().map_or(self.context, context_of);
        let schemas = self.catalog.identified(context, id);
        if schemas.is_empty() {
            let part = self.part.name();
            return Err(format!(
                "the {part} has the schema {}, which is not in the registry",
                name_of(id)
            ));
        }
        Ok(schemas)
    }

    fn schema(&mut self, id: SchemaId) -> Result<&Schema, String> {
        if !self.parsed.contains_key(&id) {
            let parsed = self.catalog.parsed(self.registered(id)?[0]);
            let parsed = parsed
                .map_err(|error| format!("the schema {} cannot be used: {error}", name_of(id)))?;
            remember(&mut self.parsed, id, parsed);
        }
        Ok(&self.parsed[&id])
    }
}

impl Decoder {
    /// The subject of the topic's keys or values, if it has a version and the user may know of it.
    pub fn subject(&self, part: Part) -> Option<String> {
        let subject = subject_of_topic(self.catalog.schemas(), &self.context, &self.topic, part);
        let exists = self.catalog.require_subject(&subject, false).is_ok();
        (exists && self.caller.sees(&self.catalog.tenant, &subject)).then_some(subject)
    }

    /// The id of a part's schema, and the part as JSON. `None` if it has no schema id.
    pub fn decode(&mut self, record: &RecordView<'_>, part: Part) -> Option<Result<(i32, String)>> {
        let framed = Framed::read(part, bytes_of(record, part)?, record.headers())?;
        contain(|| {
            if !self.parsed.contains_key(&framed.id) {
                let found = self.find(framed.id, part);
                remember(&mut self.parsed, framed.id, found);
            }
            let (id, schema) = self.parsed[&framed.id].clone()?;
            Ok((id, schema.decode(&framed)?))
        })
    }

    fn find(&self, id: SchemaId, part: Part) -> Result<(i32, Arc<Schema>)> {
        let record =
            self.catalog.of_record(&self.caller, (&self.context, &self.topic), part, id)?;
        Ok((record.id, self.catalog.parsed(record)?))
    }
}

#[inline]
pub(crate) fn bytes_of<'a>(record: &RecordView<'a>, part: Part) -> Option<&'a [u8]> {
    match part {
        Part::Key => record.key,
        Part::Value => record.value,
    }
}

pub(crate) fn name_of(id: SchemaId) -> String {
    match id {
        SchemaId::Number(id) => id.to_string(),
        SchemaId::Guid(guid) => guid_text(Uuid(guid)),
    }
}

fn remember<T>(known: &mut HashMap<SchemaId, T>, id: SchemaId, value: T) {
    if known.len() >= REMEMBERED_MAX {
        known.clear();
    }
    known.insert(id, value);
}
