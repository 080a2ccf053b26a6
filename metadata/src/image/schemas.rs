//! The contents of the schema registries: one for each tenant, and one for the operator. The crate
//! `strandline-registry` decides about changes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use strandline_protocol::codec::Uuid;

use crate::records::{
    ChangeSchemas, SchemaRecord, SchemaReference, SchemaSetting, SubjectVersion, UsedSchemaId,
};

/// The context of subjects whose names do not have one.
pub const DEFAULT_CONTEXT: &str = ".";

/// Stands for all contexts, or all tenants, in the record of used ids.
pub(crate) const ALL: &str = "*";

/// An estimate of the memory of a row, without its texts.
const ROW_BYTES: u64 = 200;

/// The registries by tenant.
#[derive(Debug, Clone, Default)]
pub struct Registries {
    tenants: BTreeMap<String, Arc<Schemas>>,
    bytes: u64,
}

/// One registry.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Schemas {
    revision: i64,
    contexts: BTreeMap<String, Context>,
    subjects: BTreeMap<Arc<str>, BTreeMap<i32, Version>>,
    settings: BTreeMap<(i8, Arc<str>), Bytes>,
    bytes: u64,
}

#[derive(Debug, Clone, Default, PartialEq)]
struct Context {
    /// The highest id that was ever used.
    used_id: i32,
    schemas: BTreeMap<i32, Arc<SchemaRecord>>,
    /// The ids by GUID and by digest.
    hashes: BTreeSet<(Uuid, i32)>,
    /// The subjects and versions by id.
    uses: BTreeSet<(i32, Arc<str>, i32)>,
}

/// A version of a subject.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Version {
    /// Its schema, in the context of the subject.
    pub id: i32,
    /// Whether it is soft-deleted: it is not listed, but its id still has its schema.
    pub is_deleted: bool,
    /// When it was registered, in milliseconds since 1970.
    pub timestamp: i64,
}

/// What a registry stores besides schemas. The numbers are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SettingKind {
    /// The config of a subject or a context.
    Config = 0,
    /// Its mode.
    Mode = 1,
    /// The subject of a topic.
    Association = 2,
}

/// The inverse of [`split_subject`]. With an empty name, it is the prefix of the context's subjects.
#[must_use]
pub fn join_subject(context: &str, name: &str) -> String {
    if context == DEFAULT_CONTEXT { name.to_owned() } else { format!(":{context}:{name}") }
}

/// The stored form of a subject that is named within `context`.
#[must_use]
pub fn qualify_subject(context: &str, subject: &str) -> String {
    match split_subject(subject) {
        (own, name) if name.len() < subject.len() => join_subject(own, name),
        // The name of a context may lack its last colon.
        _ if subject.starts_with(":.") => join_subject(&subject[1..], ""),
        _ => join_subject(context, subject),
    }
}

/// The context of a subject, and its name there.
pub fn split_subject(subject: &str) -> (&str, &str) {
    let qualified = subject.strip_prefix(':').filter(|rest| rest.starts_with('.'));
    qualified.and_then(|rest| rest.split_once(':')).unwrap_or((DEFAULT_CONTEXT, subject))
}

/// The topic that a subject is named after, and the rest: `key`, `value` or the name of a record.
pub fn topic_of_subject(subject: &str) -> Option<(&str, &str)> {
    split_subject(subject).1.rsplit_once('-')
}

impl Registries {
    /// The registry of a tenant, or of the operator for the empty name.
    pub fn of(&self, tenant: &str) -> &Arc<Schemas> {
        static EMPTY: LazyLock<Arc<Schemas>> = LazyLock::new(Arc::default);
        self.tenants.get(tenant).unwrap_or(&EMPTY)
    }

    /// The id for the next new schema; `None` if all are used.
    pub fn next_id(&self, tenant: &str, context: &str) -> Option<i32> {
        let own = self.of(tenant);
        own.used_id(context).max(own.used_id(ALL)).max(self.of(ALL).used_id(ALL)).checked_add(1)
    }

    /// The highest id that a tenant has used in any context.
    pub(crate) fn highest_id(&self, tenant: &str) -> i32 {
        let own = self.of(tenant).contexts.values().map(|context| context.used_id);
        own.max().unwrap_or(0).max(self.of(ALL).used_id(ALL))
    }

    pub(crate) fn tenants(&self) -> impl Iterator<Item = &str> {
        self.tenants.keys().map(String::as_str)
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Makes a change that has passed the checks of `apply`.
    pub(crate) fn change(&mut self, change: &ChangeSchemas) {
        let schemas = Arc::make_mut(self.tenants.entry(change.tenant.to_string()).or_default());
        self.bytes -= schemas.bytes;
        schemas.change(change);
        self.bytes += schemas.bytes;
    }

    pub(crate) fn remove(&mut self, tenant: &str) {
        self.bytes -= self.tenants.remove(tenant).map_or(0, |schemas| schemas.bytes);
    }
}

impl Schemas {
    /// The number of changes so far.
    pub fn revision(&self) -> i64 {
        self.revision
    }

    /// The number of schemas.
    pub fn count(&self) -> u64 {
        self.contexts.values().map(|context| context.schemas.len() as u64).sum()
    }

    /// The size of its texts and rows.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The contexts that have schemas.
    pub fn contexts(&self) -> impl Iterator<Item = &str> {
        let used = self.contexts.iter().filter(|(_, context)| !context.schemas.is_empty());
        used.map(|(name, _)| name.as_str())
    }

    /// The highest id that a context has ever had.
    pub fn used_id(&self, context: &str) -> i32 {
        self.contexts.get(context).map_or(0, |context| context.used_id)
    }

    /// The schema with an id.
    pub fn schema(&self, context: &str, id: i32) -> Option<&Arc<SchemaRecord>> {
        self.contexts.get(context)?.schemas.get(&id)
    }

    /// All schemas, by context and id.
    pub fn schemas(&self) -> impl Iterator<Item = &Arc<SchemaRecord>> {
        self.contexts.values().flat_map(|context| context.schemas.values())
    }

    /// The schemas of a context whose GUID or digest is `hash`.
    pub fn with_hash(&self, context: &str, hash: Uuid) -> impl Iterator<Item = &Arc<SchemaRecord>> {
        self.contexts.get(context).into_iter().flat_map(move |context| {
            let ids = context.hashes.range((hash, i32::MIN)..=(hash, i32::MAX));
            ids.filter_map(|(_, id)| context.schemas.get(id))
        })
    }

    /// The versions that have a schema, by subject and number, from the subject `first` on.
    pub fn uses(
        &self,
        schema: &SchemaRecord,
        first: &str,
    ) -> impl Iterator<Item = (&str, i32, Version)> + use<'_> {
        let (id, context) = (schema.id, self.contexts.get(&*schema.context));
        let uses = context.map(|context| context.uses.range((id, Arc::from(first), i32::MIN)..));
        let uses = uses.into_iter().flatten().take_while(move |(of, ..)| *of == id);
        uses.map(|(_, subject, number)| (&**subject, *number, self.subjects[subject][number]))
    }

    /// The subjects that have versions, including soft-deleted ones.
    pub fn subjects(&self) -> impl Iterator<Item = (&str, &BTreeMap<i32, Version>)> {
        self.subjects.iter().map(|(subject, versions)| (&**subject, versions))
    }

    /// The versions of a subject by number, including soft-deleted ones.
    pub fn versions(&self, subject: &str) -> &BTreeMap<i32, Version> {
        static NONE: BTreeMap<i32, Version> = BTreeMap::new();
        self.subjects.get(subject).unwrap_or(&NONE)
    }

    /// The schema of a version of `subject`.
    pub fn schema_of(&self, subject: &str, version: &Version) -> &Arc<SchemaRecord> {
        self.schema(split_subject(subject).0, version.id)
            .expect("apply keeps a schema that is used")
    }

    /// A setting, as JSON.
    pub fn setting(&self, kind: SettingKind, name: &str) -> Option<&Bytes> {
        self.settings.get(&(kind as i8, Arc::from(name)))
    }

    /// The settings of a kind whose names begin with `prefix`.
    pub fn settings<'a>(
        &'a self,
        kind: SettingKind,
        prefix: &'a str,
    ) -> impl Iterator<Item = (&'a str, &'a Bytes)> {
        let from =
            self.settings.range((Bound::Included((kind as i8, prefix.into())), Bound::Unbounded));
        let own =
            from.take_while(move |((of, name), _)| *of == kind as i8 && name.starts_with(prefix));
        own.map(|((_, name), value)| (&**name, value))
    }

    pub(crate) fn all_settings(&self) -> &BTreeMap<(i8, Arc<str>), Bytes> {
        &self.settings
    }

    pub(crate) fn used_ids(&self) -> impl Iterator<Item = (&str, i32)> {
        self.contexts.iter().map(|(name, context)| (name.as_str(), context.used_id))
    }

    /// The number of schemas that a change adds, and an upper bound for its bytes.
    pub(crate) fn growth(&self, change: &ChangeSchemas) -> (usize, u64) {
        let mut new: Vec<_> = change.schemas.iter().collect();
        new.retain(|of| self.schema(&of.context, of.id).is_none_or(|known| **known != **of));
        let versions = change.versions.iter();
        let versions = versions
            .filter(|of| of.id >= 0 && !self.versions(&of.subject).contains_key(&of.version));
        let settings = change.settings.iter().filter(|of| !of.value.is_empty());
        let contexts =
            change.used_ids.iter().filter(|of| !self.contexts.contains_key(&*of.context));
        let bytes = new.iter().map(|schema| schema_bytes(schema)).sum::<u64>()
            + versions.map(|of| row_bytes(of.subject.len())).sum::<u64>()
            + settings.map(|of| row_bytes(of.name.len() + of.value.len())).sum::<u64>()
            + contexts.map(|of| row_bytes(of.context.len())).sum::<u64>();
        new.retain(|of| self.schema(&of.context, of.id).is_none());
        (new.len(), bytes)
    }

    fn change(&mut self, change: &ChangeSchemas) {
        self.revision = change.revision;
        change.schemas.iter().for_each(|schema| self.put_schema(schema));
        let released: Vec<_> =
            change.versions.iter().filter_map(|of| self.put_version(of)).collect();
        let put = change.schemas.iter().map(|schema| (&*schema.context, schema.id));
        for (context, id) in released.into_iter().chain(put) {
            if self.schema(context, id).is_some_and(|of| self.uses(of, "").next().is_none()) {
                self.remove_schema(context, id);
            }
        }
        for SchemaSetting { kind, name, value } in &change.settings {
            let (key, bytes) =
                ((*kind, Arc::from(&**name)), |value: &Bytes| row_bytes(name.len() + value.len()));
            self.bytes -= self.settings.remove(&key).as_ref().map_or(0, bytes);
            if !value.is_empty() {
                self.bytes += bytes(value);
                self.settings.insert(key, Bytes::copy_from_slice(value));
            }
        }
        for UsedSchemaId { context, id } in &change.used_ids {
            let context = self.context(context);
            context.used_id = context.used_id.max(*id);
        }
    }

    fn context(&mut self, name: &str) -> &mut Context {
        self.contexts.entry(name.to_owned()).or_insert_with(|| {
            self.bytes += row_bytes(name.len());
            Context::default()
        })
    }

    fn put_schema(&mut self, schema: &SchemaRecord) {
        self.remove_schema(&schema.context, schema.id);
        self.bytes += schema_bytes(schema);
        let context = self.context(&schema.context);
        context.used_id = context.used_id.max(schema.id);
        context.hashes.extend([(schema.guid, schema.id), (schema.digest, schema.id)]);
        context.schemas.insert(schema.id, Arc::new(schema.detached()));
    }

    fn remove_schema(&mut self, context: &str, id: i32) {
        let Some(context) = self.contexts.get_mut(context) else { return };
        if let Some(schema) = context.schemas.remove(&id) {
            context.hashes.remove(&(schema.guid, id));
            context.hashes.remove(&(schema.digest, id));
            self.bytes -= schema_bytes(&schema);
        }
    }

    /// Returns the context and the id of the schema that the version had before.
    fn put_version<'a>(&mut self, record: &'a SubjectVersion) -> Option<(&'a str, i32)> {
        let (context, number) = (split_subject(&record.subject).0, record.version);
        let (subject, mut versions) = (self.subjects.remove_entry(&*record.subject))
            .unwrap_or_else(|| (Arc::from(&*record.subject), BTreeMap::new()));
        let former = versions.remove(&number);
        if let Some(former) = former {
            self.context(context).uses.remove(&(former.id, Arc::clone(&subject), number));
            self.bytes -= row_bytes(subject.len());
        }
        if let SubjectVersion { id: id @ 0.., deleted: is_deleted, timestamp, .. } = *record {
            versions.insert(number, Version { id, is_deleted, timestamp });
            self.context(context).uses.insert((id, Arc::clone(&subject), number));
            self.bytes += row_bytes(subject.len());
        }
        if !versions.is_empty() {
            self.subjects.insert(subject, versions);
        }
        former.map(|former| (context, former.id))
    }
}

impl SchemaRecord {
    /// Sets the text, which is compressed in memory too.
    #[must_use]
    pub fn with_text(self, text: &str) -> Self {
        let compressed = zstd::bulk::compress(text.as_bytes(), 3).expect("memory for a schema");
        let length = text.len().try_into().unwrap_or(i32::MAX);
        Self { length, compressed: compressed.into(), ..self }
    }

    /// The text of the schema.
    pub fn text(&self) -> String {
        let bytes = zstd::bulk::decompress(&self.compressed, self.length.unsigned_abs() as usize);
        let text = bytes.ok().and_then(|bytes| String::from_utf8(bytes).ok());
        text.expect("`with_text` has compressed it, and checksums protect it since")
    }

    /// A copy that does not keep the rest of its command in memory.
    fn detached(&self) -> Self {
        let reference = |of: &SchemaReference| SchemaReference {
            name: of.name.detached(),
            subject: of.subject.detached(),
            version: of.version,
        };
        Self {
            context: self.context.detached(),
            format: self.format.detached(),
            compressed: Bytes::copy_from_slice(&self.compressed),
            references: self.references.iter().map(reference).collect(),
            metadata: Bytes::copy_from_slice(&self.metadata),
            rule_set: Bytes::copy_from_slice(&self.rule_set),
            ..*self
        }
    }
}

pub(crate) fn row_bytes(text_bytes: usize) -> u64 {
    ROW_BYTES + text_bytes as u64
}

pub(crate) fn schema_bytes(schema: &SchemaRecord) -> u64 {
    let references = schema.references.iter().map(|of| row_bytes(of.name.len() + of.subject.len()));
    let texts =
        schema.length.unsigned_abs() as usize + schema.metadata.len() + schema.rule_set.len();
    row_bytes(texts) + references.sum::<u64>()
}
