//! One tenant's registry at one moment, with its schemas parsed on demand.

use std::collections::HashMap;
use std::sync::Arc;

use foyer::{Cache, CacheBuilder};
use strandline_metadata::records::SchemaRecord;
use strandline_metadata::{Registries, Schemas, Version};
use strandline_protocol::Uuid;
use strandline_schema::limits::TOTAL_BYTES_MAX;
use strandline_schema::{Format, Schema, SchemaId, Source};

use crate::document::{references_of, short_hash};
use crate::error::refuse;
use crate::{Code, Reference, Result, references};

/// The estimated memory of the parsed schemas that a broker keeps.
const CACHE_BYTES: usize = 64 << 20;

/// The result of parsing a schema, by a hash of it and of all that it references. An entry is
/// therefore never outdated.
#[derive(Debug, Clone)]
pub(crate) struct ParsedSchemas(Cache<Uuid, Result<Arc<Schema>>>);

#[derive(Debug)]
pub(crate) struct Catalog {
    pub(crate) tenant: String,
    pub(crate) registries: Arc<Registries>,
    /// The versions that an import is about to add, which later ones may reference.
    pub(crate) imported: HashMap<(String, i32), Arc<SchemaRecord>>,
    parsed: ParsedSchemas,
}

impl Default for ParsedSchemas {
    fn default() -> Self {
        let weight = |_: &Uuid, parsed: &Result<Arc<Schema>>| {
            parsed.as_ref().map_or(0, |schema| schema.memory()).clamp(1 << 10, CACHE_BYTES / 2)
        };
        Self(CacheBuilder::new(CACHE_BYTES).with_shards(1).with_weighter(weight).build())
    }
}

impl Catalog {
    pub(crate) fn new(tenant: &str, registries: Arc<Registries>, parsed: &ParsedSchemas) -> Self {
        let (tenant, parsed) = (tenant.to_owned(), parsed.clone());
        Self { tenant, registries, imported: HashMap::new(), parsed }
    }

    pub(crate) fn schemas(&self) -> &Schemas {
        self.registries.of(&self.tenant)
    }

    /// The versions of a subject, oldest first.
    pub(crate) fn versions(
        &self,
        subject: &str,
        with_deleted: bool,
    ) -> impl DoubleEndedIterator<Item = (i32, Version)> + use<'_> {
        let all = self.schemas().versions(subject).iter().map(|(number, of)| (*number, *of));
        all.filter(move |(_, version)| with_deleted || !version.is_deleted)
    }

    pub(crate) fn require_subject(&self, subject: &str, with_deleted: bool) -> Result<()> {
        let missing = || Code::SubjectNotFound.because(format!("Subject '{subject}' not found."));
        self.versions(subject, with_deleted).next().map(drop).ok_or_else(missing)
    }

    /// The version with a number, or the latest.
    pub(crate) fn version(
        &self,
        subject: &str,
        number: Option<i32>,
        with_deleted: bool,
    ) -> Result<(i32, Version)> {
        self.require_subject(subject, with_deleted)?;
        let found =
            self.versions(subject, with_deleted).rfind(|(of, _)| number.is_none_or(|n| n == *of));
        let number = number.unwrap_or(-1);
        found.ok_or_else(|| Code::VersionNotFound.because(format!("Version {number} not found.")))
    }

    /// The schemas of a context that a record can mean. Only a GUID can have several.
    pub(crate) fn identified(&self, context: &str, id: SchemaId) -> Vec<&Arc<SchemaRecord>> {
        match id {
            SchemaId::Number(id) => self.schemas().schema(context, id).into_iter().collect(),
            SchemaId::Guid(guid) => {
                let found = self.schemas().with_hash(context, Uuid(guid));
                found.filter(|schema| schema.guid.0 == guid).collect()
            }
        }
    }

    /// Whether a schema is a version of `subject`.
    pub(crate) fn is_in(&self, schema: &SchemaRecord, subject: &str, with_deleted: bool) -> bool {
        let mut uses = self.schemas().uses(schema, subject).take_while(|(of, ..)| *of == subject);
        uses.any(|(.., version)| with_deleted || !version.is_deleted)
    }

    /// Parses a stored schema. That can fail for one that was imported.
    pub(crate) fn parsed(&self, record: &SchemaRecord) -> Result<Arc<Schema>> {
        let needed = self.needed(&record.context, &references_of(record))?;
        let mut identity = [record.guid.0, record.digest.0].concat();
        for (name, record) in &needed {
            identity.extend([&record.guid.0, &record.digest.0, name.as_bytes(), b"\xff"].concat());
        }
        let key = short_hash(&identity);
        if let Some(known) = self.parsed.0.get(&key) {
            return known.value().clone();
        }
        let format = Format::from_name(&record.format).unwrap_or_default();
        let parsed = parse(format, &record.text(), needed).map(Arc::new);
        self.parsed.0.insert(key, parsed.clone());
        parsed
    }

    /// Parses a schema that is not stored.
    pub(crate) fn parse(
        &self,
        context: &str,
        (format, text): (Format, &str),
        references: &[Reference],
    ) -> Result<Schema> {
        parse(format, text, self.needed(context, references)?)
    }

    pub(crate) fn needed(
        &self,
        context: &str,
        references: &[Reference],
    ) -> Result<Vec<(String, &SchemaRecord)>> {
        references::closure(context, references, |subject, number| {
            let stored = self.schemas().versions(subject).get(&number);
            let stored = stored.map(|version| self.schemas().schema_of(subject, version));
            match stored.or_else(|| self.imported.get(&(subject.to_owned(), number))) {
                Some(record) => Ok((&**record, references_of(record))),
                None => refuse!(
                    InvalidSchema,
                    "the referenced subject `{subject}` has no version {number}"
                ),
            }
        })
    }
}

fn parse(format: Format, text: &str, needed: Vec<(String, &SchemaRecord)>) -> Result<Schema> {
    let bytes: usize = needed.iter().map(|(_, record)| record.length.unsigned_abs() as usize).sum();
    if bytes > TOTAL_BYTES_MAX {
        refuse!(TooLarge, "the references have more than {} MiB of text", TOTAL_BYTES_MAX >> 20);
    }
    if let Some((name, other)) = needed.iter().find(|(_, of)| *of.format != *format.name()) {
        refuse!(
            InvalidSchema,
            "the reference `{name}` is {}, but the schema is {format}",
            other.format
        );
    }
    let sources: Vec<_> =
        needed.into_iter().map(|(name, of)| Source { name, text: of.text() }).collect();
    Schema::parse(format, text, &sources)
        .map_err(|error| Code::InvalidSchema.because(format!("invalid {format} schema: {error}")))
}
