//! Registers a schema, looks it up, and tests its compatibility.

use serde_json::{Value, json};
use strandline_metadata::records::SchemaRecord;
use strandline_metadata::{Version, resource_type, split_subject};
use strandline_schema::{Format, Part, Schema};
use strandline_security::{Operation, Resource};

use super::context::Cx;
use super::request::version_number;
use crate::associations::Association;
use crate::config::{Config, IMPORT, effective_mode};
use crate::copy::URL_PROPERTY;
use crate::document::{guid_text, read_json, write_json};
use crate::error::refuse;
use crate::subject::{self, context_of, qualify};
use crate::{Code, Document, Result, contracts};

/// The versions of one subject. A transitive check parses all of them.
pub(super) const VERSIONS_MAX: usize = 10_000;

/// The reasons that a refusal names.
const MESSAGES_MAX: usize = 10;

/// The schema of a request.
struct Candidate {
    /// With the text that is stored, and the metadata and rule set that a new version would have.
    document: Document,
    record: SchemaRecord,
    schema: Schema,
    /// The metadata and the rule set as the request has them.
    given: [bytes::Bytes; 2],
    /// The text as the request has it.
    sent: String,
    config: Config,
}

pub(super) fn register(cx: &mut Cx<'_>, subject: &str) -> Result<Value> {
    let subject = cx.subject(Operation::Write, subject)?;
    let (request, normalizes) = (cx.request.body()?, cx.request.flag("normalize"));
    add_version(cx, &subject, request, normalizes).map(|document| json!(document))
}

/// Returns the id, and the whole schema only if the config has added to it. Clients remember what
/// they get in place of what they have sent.
pub(super) fn add_version(
    cx: &mut Cx<'_>,
    subject: &str,
    request: Document,
    normalizes: bool,
) -> Result<Document> {
    subject::check_for_version(subject)?;
    let (id, number) = (request.id.filter(|id| *id > 0), request.version.filter(|of| *of > 0));
    let candidate = Candidate::new(cx, subject, request, normalizes)?;
    let known = candidate.find(cx, subject, false);
    let known = known.filter(|(of, version)| {
        id.is_none_or(|id| id == version.id) && number.is_none_or(|n| n == *of)
    });
    let (number, version, record) = match known {
        Some((number, version)) => {
            (number, version, (**cx.schemas().schema_of(subject, &version)).clone())
        }
        None => {
            let (number, record) = candidate.place(cx, subject, (id, number))?;
            let version = Version { id: record.id, is_deleted: false, timestamp: cx.now_ms };
            cx.changes.put((subject, number), version, &record);
            (number, version, record)
        }
    };
    let document = match [&record.metadata, &record.rule_set] == candidate.given.each_ref() {
        true => Document { guid: Some(guid_text(record.guid)), ..Document::default() },
        false => cx.schema(&record)?,
    };
    Ok(Document { id: Some(version.id), version: Some(number), ..document })
}

pub(super) fn look_up(cx: &mut Cx<'_>, subject: &str) -> Result<Value> {
    let subject = cx.subject(Operation::Describe, subject)?;
    cx.catalog.require_subject(&subject, cx.with_deleted())?;
    let request: Document = cx.request.body()?;
    // An imported schema is found by its text even if it does not parse here.
    let is_literal = |(_, version): &(i32, Version)| {
        let record = cx.schemas().schema_of(&subject, version);
        record.length as usize == request.schema.len() && record.text() == request.schema
    };
    let literal = cx.catalog.versions(&subject, cx.with_deleted()).rfind(is_literal);
    let normalizes = cx.request.flag("normalize");
    let found = match Candidate::new(cx, &subject, request.clone(), normalizes) {
        // Java spells out the maps of a schema that was registered from its `.proto` file.
        Ok(candidate) if candidate.schema.depends_on_spelling() => {
            let short = Candidate::new(cx, &subject, request, true)?;
            [candidate, short].iter().find_map(|of| of.find(cx, &subject, cx.with_deleted()))
        }
        Ok(candidate) => candidate.find(cx, &subject, cx.with_deleted()),
        Err(error) if literal.is_none() || error.is(Code::Forbidden) => return Err(error),
        Err(_) => literal,
    };
    let found = found.ok_or_else(|| Code::SchemaNotFound.because("Schema not found"))?;
    Ok(json!(cx.version(&subject, found)?))
}

/// Compares with one version, or without one as a registration would.
pub(super) fn test(cx: &mut Cx<'_>, subject: &str, version: Option<&str>) -> Result<Value> {
    let subject = cx.subject(Operation::Describe, subject)?;
    let only = match version.map(version_number).transpose()? {
        Some(Some(number)) => Some(vec![cx.catalog.version(&subject, Some(number), false)?]),
        Some(None) => Some(cx.catalog.versions(&subject, false).next_back().into_iter().collect()),
        None => None,
    };
    let (request, is_verbose) = (cx.request.body()?, cx.request.flag("verbose"));
    let messages = match Candidate::new(cx, &subject, request, false) {
        Ok(candidate) if only.is_none() && candidate.find(cx, &subject, false).is_some() => {
            Vec::new()
        }
        Ok(candidate) => {
            let invalid =
                candidate.config.check_new(&candidate.schema).err().map(|error| error.message);
            invalid.into_iter().chain(candidate.incompatibilities(cx, &subject, only)).collect()
        }
        Err(error) if is_verbose && error.is(Code::InvalidSchema) => vec![error.message],
        Err(error) => return Err(error),
    };
    Ok(match is_verbose {
        true => json!({ "is_compatible": messages.is_empty(), "messages": messages }),
        false => json!({ "is_compatible": messages.is_empty() }),
    })
}

impl Candidate {
    fn new(
        cx: &mut Cx<'_>,
        subject: &str,
        mut document: Document,
        normalizes: bool,
    ) -> Result<Self> {
        document.check_size()?;
        let (config, context) = (Config::effective(cx.schemas(), subject), context_of(subject));
        let latest = cx.catalog.versions(subject, false).next_back();
        let latest = latest
            .map(|(_, version)| Document::of_schema(cx.schemas().schema_of(subject, &version)));
        let latest = latest.unwrap_or_default();
        // Such a request changes only the metadata or the rules.
        if document.schema.is_empty()
            && (document.metadata.is_some() || document.rule_set.is_some())
        {
            (document.schema, document.references) = (latest.schema, latest.references);
            document.schema_type = latest.schema_type;
        }
        resolve_references(cx, context, &mut document)?;
        let (format, sent) = (document.format()?, std::mem::take(&mut document.schema));
        let mut schema = cx.catalog.parse(context, (format, &sent), &document.references)?;
        // Only a client that asks for the normalized text counts its messages in that text.
        if normalizes && schema.depends_on_spelling() {
            schema =
                cx.catalog.parse(context, (format, schema.normalized()), &document.references)?;
        }
        document.schema = match normalizes || (config.normalizes() && !schema.depends_on_spelling())
        {
            true => {
                document.references.sort_unstable();
                schema.normalized().to_owned()
            }
            false => schema.canonical().to_owned(),
        };
        document.check_size()?;
        stringify_properties(&mut document.metadata);
        document.version = contracts::requested_number(document.metadata.as_ref())?;
        let given =
            [write_json(document.metadata.as_ref())?, write_json(document.rule_set.as_ref())?];
        if effective_mode(cx.schemas(), subject) != IMPORT {
            document.metadata = config.merged("Metadata", document.metadata.or(latest.metadata));
            document.rule_set = config.merged("RuleSet", document.rule_set.or(latest.rule_set));
            contracts::number(&mut document.metadata, next_number(cx, subject));
        }
        let record = document.record(context, schema.identity())?;
        Ok(Self { document, record, schema, given, sent, config })
    }

    /// The version of a subject that it is. What the request leaves out matches anything.
    fn find(&self, cx: &Cx<'_>, subject: &str, with_deleted: bool) -> Option<(i32, Version)> {
        let stored = |version: &Version| cx.schemas().schema_of(subject, version);
        let has_extras = |(number, version): &(i32, Version)| {
            let (stored, new) = (stored(version), &self.record);
            let extras = [(&stored.metadata, &new.metadata), (&stored.rule_set, &new.rule_set)];
            self.document.version.is_none_or(|wanted| wanted == *number)
                && extras.into_iter().zip(&self.given).all(|((stored, merged), given)| {
                    given.is_empty()
                        || [given, merged].iter().any(|of| contracts::is_same(stored, of))
                })
        };
        let versions = || cx.catalog.versions(subject, with_deleted);
        let equal = versions().filter(|(_, of)| stored(of).digest == self.record.digest);
        // An import can have brought several spellings of one schema.
        let best = equal.filter(has_extras).max_by_key(|(number, of)| {
            (!of.is_deleted, stored(of).guid == self.record.guid, *number)
        });
        best.or_else(|| {
            versions().rfind(|of| self.is_spelling_of(cx, stored(&of.1)) && has_extras(of))
        })
    }

    /// Whether it is a stored schema although their digests differ.
    fn is_spelling_of(&self, cx: &Cx<'_>, stored: &SchemaRecord) -> bool {
        if stored.format != self.record.format {
            return false;
        }
        if stored.references == self.record.references {
            return stored.length as usize == self.sent.len() && stored.text() == self.sent;
        }
        // Generated Java classes send an Avro schema with its references inlined.
        self.record.references.is_empty()
            && self.schema.format() == Format::Avro
            && cx.catalog.parsed(stored).is_ok_and(|stored| stored.is_inlined_as(&self.schema))
    }

    /// The number and the schema of the new version, if the subject may have it.
    fn place(
        &self,
        cx: &mut Cx<'_>,
        subject: &str,
        (id, number): (Option<i32>, Option<i32>),
    ) -> Result<(i32, SchemaRecord)> {
        cx.require_writable(subject)?;
        check_open(cx, subject)?;
        let next = next_number(cx, subject);
        let Some(next) = next.filter(|_| cx.schemas().versions(subject).len() < VERSIONS_MAX)
        else {
            refuse!(
                NotPermitted,
                "a subject can have {VERSIONS_MAX} versions; delete some permanently"
            );
        };
        match (effective_mode(cx.schemas(), subject) == IMPORT, id) {
            (true, Some(id)) => {
                return self.place_imported(cx, subject, (id, number.unwrap_or(next)));
            }
            (true, None) => {
                refuse!(NotPermitted, "Subject '{subject}' is in import mode, which needs an id")
            }
            (false, Some(_)) => refuse!(NotPermitted, "Subject '{subject}' is not in import mode"),
            (false, None)
                if [number, self.document.version].iter().flatten().any(|of| *of != next) =>
            {
                refuse!(InvalidSchema, "the next version of the subject '{subject}' is {next}")
            }
            (false, None) => self.config.check_new(&self.schema)?,
        }
        if self.config.flag("validateRules") != Some(false) {
            contracts::check_rules(self.document.rule_set.as_ref())?;
        }
        let messages = self.incompatibilities(cx, subject, None);
        if !messages.is_empty() {
            refuse!(
                Incompatible,
                "Schema being registered is incompatible with an earlier schema for subject \
                 \"{subject}\" ({}): {}",
                self.config.level().name(),
                messages.join("; ")
            );
        }
        self.with_id(cx).map(|record| (next, record))
    }

    /// Equal content has one id in all subjects of a context.
    fn with_id(&self, cx: &Cx<'_>) -> Result<SchemaRecord> {
        let (new, context) = (&self.record, &*self.record.context);
        if let Some(known) = cx.schemas().with_hash(context, new.digest).find(|of| self.equals(of))
        {
            return Ok((**known).clone());
        }
        let contexts = cx.schemas().contexts();
        let mut same_guid = contexts.flat_map(|context| cx.schemas().with_hash(context, new.guid));
        let differs = |other: &SchemaRecord| {
            (&other.format, &other.references) != (&new.format, &new.references)
                || other.text() != self.document.schema
        };
        if same_guid.any(|other| differs(other)) {
            refuse!(
                InvalidSchema,
                "another schema has the same GUID; add a description to this one"
            );
        }
        match cx.catalog.registries.next_id(&cx.catalog.tenant, context) {
            Some(id) => Ok(SchemaRecord { id, ..new.clone() }),
            None => refuse!(NotPermitted, "all schema ids are used up"),
        }
    }

    fn place_imported(
        &self,
        cx: &mut Cx<'_>,
        subject: &str,
        (id, number): (i32, i32),
    ) -> Result<(i32, SchemaRecord)> {
        // An id concerns all subjects.
        cx.require(Operation::Alter, Resource::CLUSTER)?;
        let known = cx.schemas().schema(&self.record.context, id);
        if known.is_some_and(|known| !self.equals(known)) {
            refuse!(NotPermitted, "another schema has the id {id}");
        }
        if cx.schemas().versions(subject).get(&number).is_some_and(|version| version.id != id) {
            refuse!(IdMismatch, "version {number} of the subject '{subject}' has another id");
        }
        Ok((
            number,
            known.map_or_else(|| SchemaRecord { id, ..self.record.clone() }, |of| (**of).clone()),
        ))
    }

    fn equals(&self, other: &SchemaRecord) -> bool {
        let new = &self.record;
        (other.digest, &other.metadata, &other.rule_set)
            == (new.digest, &new.metadata, &new.rule_set)
    }

    /// Compares with `only` these versions, or with those that the subject's level selects.
    fn incompatibilities(
        &self,
        cx: &Cx<'_>,
        subject: &str,
        only: Option<Vec<(i32, Version)>>,
    ) -> Vec<String> {
        let (level, group) =
            (self.config.level(), self.config.group(self.document.metadata.as_ref()));
        let is_in_group = |(_, version): &(i32, Version)| {
            let metadata = || read_json(&cx.schemas().schema_of(subject, version).metadata);
            group.is_none() || self.config.group(metadata().as_ref()) == group
        };
        if self.config.flag("validateFields") == Some(true) {
            let latest = cx.catalog.versions(subject, false).next_back();
            let former = latest
                .and_then(|(_, of)| read_json(&cx.schemas().schema_of(subject, &of).metadata));
            let metadata = [former.as_ref(), self.document.metadata.as_ref()];
            if let Some(conflict) = contracts::reserved_conflict(&self.schema, metadata) {
                return vec![conflict];
            }
        }
        let versions = only.unwrap_or_else(|| cx.catalog.versions(subject, false).rev().collect());
        for (number, version) in versions.into_iter().filter(is_in_group).take(level.versions()) {
            let name = format!("version {number}");
            let mut messages = match cx.catalog.parsed(cx.schemas().schema_of(subject, &version)) {
                Ok(earlier) => level.check(&self.schema, (&name, &earlier), self.config.policy()),
                Err(error) => vec![format!(
                    "{name} cannot be compared; set the level NONE to pass it: {error}"
                )],
            };
            if !messages.is_empty() {
                messages.truncate(MESSAGES_MAX);
                return messages;
            }
        }
        Vec::new()
    }
}

fn next_number(cx: &Cx<'_>, subject: &str) -> Option<i32> {
    cx.schemas().versions(subject).last_key_value().map_or(Some(1), |(last, _)| last.checked_add(1))
}

/// Checks that the caller may read the references, and gives each one a fixed version.
fn resolve_references(cx: &mut Cx<'_>, context: &str, document: &mut Document) -> Result<()> {
    let access = cx.access.take();
    for reference in &mut document.references {
        let subject = qualify(context, &reference.subject);
        cx.require_on(Operation::Describe, &subject)?;
        if reference.version == -1 {
            let latest = cx.catalog.version(&subject, None, false);
            reference.version = latest.map_err(|error| Code::InvalidSchema.because(error))?.0;
        }
    }
    cx.access = access;
    Ok(())
}

/// Refuses a new version of a subject that belongs to a link or to a frozen association.
fn check_open(cx: &Cx<'_>, subject: &str) -> Result<()> {
    let (tenant, name) = (&cx.catalog.tenant, split_subject(subject).1);
    let topic = Part::BOTH.iter().find_map(|part| name.strip_suffix(&part.subject("")));
    let topic = topic.and_then(|topic| cx.topology.topic_by_name(tenant, topic));
    if let Some(link) = topic.and_then(|topic| topic.active_link())
        && let Some(definition) = cx.topology.configs(resource_type::LINK, tenant, link)
        && definition.contains_key(URL_PROPERTY)
    {
        refuse!(
            NotPermitted,
            "the link {link} copies the subject '{subject}'; until the cutover, register schemas in its source"
        );
    }
    if Association::list(cx.schemas(), None).iter().any(|of| of.frozen && of.subject == subject) {
        refuse!(NotPermitted, "the subject '{subject}' has a frozen association");
    }
    Ok(())
}

/// Clients expect text as the value of every property.
fn stringify_properties(metadata: &mut Option<Value>) {
    let properties = metadata.as_mut().and_then(|metadata| metadata.get_mut("properties"));
    for value in
        properties.and_then(Value::as_object_mut).into_iter().flat_map(|of| of.values_mut())
    {
        if !value.is_string() && !value.is_null() {
            *value = value.to_string().into();
        }
    }
}
