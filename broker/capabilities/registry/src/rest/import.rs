//! `POST /import`, which is our own: adds a part of another registry with its ids, GUIDs, versions
//! and texts. What conflicts with the schemas here is reported and left out.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use serde_json::{Value, json};
use strandline_metadata::controller::SchemaChanges;
use strandline_metadata::records::SchemaRecord;
use strandline_metadata::{SettingKind, Version};
use strandline_schema::Format;
use strandline_security::{Operation, Resource};

use super::context::Cx;
use super::register::VERSIONS_MAX;
use super::{associations, settings};
use crate::associations::Association;
use crate::config::{Config, LEVEL};
use crate::copy::{Batch, Finding, Report};
use crate::document::{parse_guid, write_json};
use crate::error::refuse;
use crate::subject::{self, context_name, context_of, is_context};
use crate::{Code, Document, Result};

struct Import<'a, 'b> {
    cx: &'a mut Cx<'b>,
    is_dry_run: bool,
    /// The schemas that this request adds, by context and id.
    added: HashMap<(String, i32), Arc<SchemaRecord>>,
    report: Report,
}

pub(super) fn merge(cx: &mut Cx<'_>) -> Result<Value> {
    let (batch, is_dry_run): (Batch, _) = (cx.request.body()?, cx.request.flag("dryRun"));
    let subjects = batch.versions.iter().filter_map(|document| document.subject.as_ref());
    let subjects = subjects.chain(batch.configs.keys()).filter(|subject| !is_context(subject));
    for subject in subjects.chain(batch.associations.iter().map(|of| &of.subject)) {
        cx.require_on(Operation::Write, subject)?;
    }
    // The audit log names the last right.
    cx.require(Operation::Alter, Resource::CLUSTER)?;
    let mut import = Import { cx, is_dry_run, added: HashMap::new(), report: Report::default() };
    for document in &batch.versions {
        let subject = document.subject.as_deref().unwrap_or_default();
        let number = document.version.unwrap_or_default();
        let own = import.cx.schemas().versions(subject).get(&number);
        let is_only_deletion =
            |own: &&Version| Some(own.id) == document.id && own.is_deleted != document.deleted;
        let change = match own.filter(is_only_deletion) {
            Some(_) if document.deleted => "the deletion of ",
            Some(_) => "the undeletion of ",
            None => "",
        };
        let name = format!("{change}version {number} of {subject}");
        let outcome = import.version(subject, document);
        import.note(subject, &name, outcome);
    }
    for (subject, config) in &batch.configs {
        let has_own = Config::own(import.cx.schemas(), subject).is_some();
        let outcome = import.config(subject, config);
        let name = if subject.is_empty() { "the default context" } else { subject };
        let which = if has_own { "another" } else { "the" };
        import.note(subject, &format!("{which} config of {name}"), outcome);
    }
    for association in &batch.associations {
        let outcome = import.association(association);
        let name = format!(
            "the association of {} with {}",
            association.resource_name, association.subject
        );
        import.note(&association.subject, &name, outcome);
    }
    // Every import is compared too. A link's repeated imports must not parse all schemas again.
    if is_dry_run {
        import.warn_of_invalid(&batch.versions);
    }
    let (report, schemas) = (import.report, cx.snapshot());
    for (context, id) in &batch.used_ids {
        subject::check(&subject::join(&context_name(context), ""))?;
        if schemas.used_id(&context_name(context)) < *id {
            cx.changes.use_id(&context_name(context), *id);
        }
    }
    if let Some(highest) = batch.used_ids.values().max() {
        cx.changes.stay_above(&schemas, *highest);
    }
    if is_dry_run {
        cx.changes = SchemaChanges::new(&cx.catalog.tenant, cx.schemas());
    }
    Ok(json!(report))
}

impl Import<'_, '_> {
    /// `outcome` says whether something was missing or different here.
    fn note(&mut self, subject: &str, name: &str, outcome: Result<bool>) {
        let finding = |detail| Finding::new(subject, detail);
        match outcome {
            Ok(false) => {}
            Ok(true) => self.report.changes.push(finding(name.to_owned())),
            Err(error) => self.report.conflicts.push(Finding {
                is_id_in_use: error.is(Code::IdMismatch),
                ..finding(format!("{name}: {error}"))
            }),
        }
    }

    fn version(&mut self, subject: &str, document: &Document) -> Result<bool> {
        let (Some(number @ 1..), Some(id @ 0..)) = (document.version, document.id) else {
            refuse!(InvalidSchema, "it needs a version and an id");
        };
        subject::check_for_version(subject)?;
        document.check_size()?;
        let (schemas, key) = (self.cx.snapshot(), (context_of(subject).to_owned(), id));
        let known = schemas.schema(&key.0, id).or_else(|| self.added.get(&key)).cloned();
        if let Some(known) = known.as_ref().filter(|known| !is_same(known, document)) {
            let user =
                schemas.uses(known, "").map(|(user, ..)| user).find(|user| self.cx.sees(user));
            refuse!(
                IdMismatch,
                "its id {id} belongs to another schema here, of the subject {}",
                user.unwrap_or("that is imported with it")
            );
        }
        match schemas.versions(subject).get(&number) {
            Some(own) if own.id != id => {
                refuse!(
                    NotPermitted,
                    "it has the id {id}, but {} here; to take it, delete that version here permanently",
                    own.id
                )
            }
            Some(own) if own.is_deleted == document.deleted => return Ok(false),
            None if schemas.versions(subject).len() >= VERSIONS_MAX => {
                refuse!(TooLarge, "a subject can have {VERSIONS_MAX} versions")
            }
            _ => self.cx.require_writable(subject)?,
        }
        let record = known.map_or_else(|| self.record(subject, id, document), Ok)?;
        let version = Version {
            id,
            is_deleted: document.deleted,
            timestamp: document.ts.unwrap_or(self.cx.now_ms),
        };
        self.cx.changes.put((subject, number), version, &record);
        self.cx.catalog.imported.insert((subject.to_owned(), number), Arc::clone(&record));
        self.added.insert(key, record);
        Ok(true)
    }

    /// A schema that does not parse here is imported too, because its records exist.
    fn record(&mut self, subject: &str, id: i32, document: &Document) -> Result<Arc<SchemaRecord>> {
        let (context, text) = (context_of(subject), (document.format()?, &*document.schema));
        // A dry run lacks the references that earlier requests would have added.
        let parsed =
            (!self.is_dry_run).then(|| self.cx.catalog.parse(context, text, &document.references));
        if let Some(Err(error)) = &parsed {
            let detail = format!(
                "clients get the schema {id} of {subject}, but brokers cannot decode its records: {error}"
            );
            self.report.warnings.push(Finding::new(subject, detail));
        }
        let parsed = parsed.and_then(Result::ok);
        let record =
            document.record(context, parsed.as_ref().map_or(text.1, |of| of.identity()))?;
        let guid = document.guid.as_deref().and_then(parse_guid).unwrap_or(record.guid);
        Ok(Arc::new(SchemaRecord { id, guid, ..record }))
    }

    /// Warns of each subject whose latest version would be refused as a new one, as its successors
    /// then are.
    fn warn_of_invalid(&mut self, versions: &[Document]) {
        let mut live: Vec<_> = versions.iter().filter(|document| !document.deleted).collect();
        live.sort_by_key(|document| document.version);
        let latest: BTreeMap<_, _> =
            live.into_iter().filter_map(|it| Some((it.subject.as_deref()?, it))).collect();
        for (subject, document) in latest {
            let here = self.cx.catalog.versions(subject, false).next_back();
            if here.map(|(number, _)| number) > document.version
                || document.format() != Ok(Format::Avro)
                || document.check_size().is_err()
            {
                continue;
            }
            let text = (Format::Avro, &*document.schema);
            if let Ok(schema) =
                self.cx.catalog.parse(context_of(subject), text, &document.references)
                && let Err(error) = Config::effective(self.cx.schemas(), subject).check_new(&schema)
            {
                let detail = format!(
                    "a new version of {subject} is refused if it keeps this fault of the latest one: {error}"
                );
                self.report.warnings.push(Finding::new(subject, detail));
            }
        }
    }

    /// The config of a whole context is taken only if there is none here.
    fn config(&mut self, subject: &str, config: &Value) -> Result<bool> {
        subject::check(subject)?;
        let (mut wanted, own) = (Config::default(), Config::own(self.cx.schemas(), subject));
        wanted.update(config)?;
        let value = write_json(Some(&wanted.0.clone().into()))?;
        if self.cx.schemas().setting(SettingKind::Config, subject).cloned().unwrap_or_default()
            == value
        {
            return Ok(false);
        }
        // Every registry reports a default, which must not become a setting that blocks later ones.
        let is_default = wanted.0.len() == 1
            && wanted.level() == Config::effective(self.cx.schemas(), subject).level();
        if own.is_none() && is_context(subject) && is_default && wanted.0.contains_key(LEVEL) {
            return Ok(false);
        }
        if let Some(own) = own.filter(|_| is_context(subject)) {
            if own.level() != wanted.level() {
                let (here, there) = (own.level().name(), wanted.level().name());
                let detail =
                    format!("the default compatibility stays {here}; in the source it is {there}");
                self.report.warnings.push(Finding::new(subject, detail));
            }
            return Ok(false);
        }
        self.cx.require_writable(subject)?;
        settings::set(self.cx, SettingKind::Config, subject, value);
        Ok(true)
    }

    fn association(&mut self, association: &Association) -> Result<bool> {
        associations::check(association)?;
        let named = Association::list(self.cx.schemas(), Some(&association.resource_name));
        associations::store(self.cx, association);
        Ok(!named.contains(association))
    }
}

fn is_same(known: &SchemaRecord, document: &Document) -> bool {
    let own = Document::of_schema(known);
    let json = |of: &Document| [&of.metadata, &of.rule_set].map(|json| write_json(json.as_ref()));
    (&own.schema, &own.references, own.format())
        == (&document.schema, &document.references, document.format())
        && json(&own) == json(document)
        && document.guid.as_deref().and_then(parse_guid).is_none_or(|guid| guid == known.guid)
}
