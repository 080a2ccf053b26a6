//! Merges an earlier state of a schema registry into the current one, for restores and clones.
//!
//! A reference names a subject and a version number, and a permanent deletion frees that number for
//! another schema. Two states can therefore disagree about it. One of the versions then gets a new
//! number, and so do the references to it, so that no id changes its meaning.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::SchemaChanges;
use crate::command::Command;
use crate::image::schemas::{
    Schemas, SettingKind, Version, qualify_subject, split_subject, topic_of_subject,
};
use crate::records::SchemaRecord;

/// The commands after which a tenant has its `former` subjects again. Later versions are only
/// soft-deleted, because other records can have their ids. Those of the `kept` topics stay,
/// with what they reference.
pub fn restore_schemas(
    tenant: &str,
    own: &Schemas,
    former: &Schemas,
    kept: &[String],
) -> Vec<Command> {
    let mut changes = SchemaChanges::new(tenant, own);
    let kept = versions_of_topics(own, kept);
    // The versions that only `own` has, with the numbers that they get.
    let mut later = BTreeMap::new();
    for (subject, versions) in own.subjects() {
        let mut last = last_number(own, subject).max(last_number(former, subject));
        for (number, version) in versions {
            let place = match former.versions(subject).get(number) {
                None => *number,
                Some(other) if other.id == version.id => continue,
                Some(_) => {
                    last = last.saturating_add(1);
                    last
                }
            };
            later.insert((subject.to_owned(), *number), (place, *version));
        }
    }
    for (key @ (subject, number), &(place, version)) in &later {
        let current = own.schema_of(subject, &version);
        let schema = match former.schema(&current.context, version.id) {
            Some(schema) => SchemaRecord::clone(schema),
            None => renumbered(current, |key| later.get(&key).map_or(key.1, |(place, _)| *place)),
        };
        let is_deleted = version.is_deleted || !kept.contains(key);
        if place != *number || schema != **current {
            changes.put((subject, place), Version { is_deleted, ..version }, &schema);
        } else if is_deleted != version.is_deleted {
            changes.set_deleted((subject, place), version, is_deleted);
        }
    }
    changes.add_missing(own, former);
    changes.into_commands()
}

/// The live versions of the subjects of `topics`, and all versions that they reference.
fn versions_of_topics(schemas: &Schemas, topics: &[String]) -> HashSet<(String, i32)> {
    let (mut found, mut pending) = (HashSet::new(), Vec::new());
    for (subject, versions) in schemas.subjects() {
        if topic_of_subject(subject).is_some_and(|(topic, _)| topics.iter().any(|of| of == topic)) {
            let live = versions.iter().filter(|(_, version)| !version.is_deleted);
            pending.extend(live.map(|(number, _)| (subject.to_owned(), *number)));
        }
    }
    while let Some((subject, number)) = pending.pop() {
        let Some(version) = schemas.versions(&subject).get(&number) else { continue };
        let context = split_subject(&subject).0;
        if found.insert((subject.clone(), number)) {
            let references = schemas.schema_of(&subject, version).references.iter();
            pending
                .extend(references.map(|it| (qualify_subject(context, &it.subject), it.version)));
        }
    }
    found
}

/// The commands that give the clone of a topic the subjects that its source had in `former`, with
/// all that they reference. A subject that exists keeps its latest version.
pub fn clone_schemas(
    (tenant, own): (&str, &Schemas),
    former: &Schemas,
    (source, clone): (&str, &str),
) -> Vec<Command> {
    let changes = SchemaChanges::new(tenant, own);
    let mut copy = SchemaCopy { own, former, changes, ids: HashMap::new() };
    let parts = former.subjects().filter_map(|(of, _)| of.strip_prefix(source)?.strip_prefix('-'));
    for part in parts.filter(|part| !part.contains('-')) {
        let (from, to) = (format!("{source}-{part}"), format!("{clone}-{part}"));
        let is_new = own.versions(&to).values().all(|version| version.is_deleted);
        for (number, version) in former.versions(&from) {
            match is_new {
                true => copy.add((&from, &to), *number, *version),
                false => copy.keep_readable((&from, &to), 0, *version),
            };
        }
        let config = former.setting(SettingKind::Config, &from);
        if let Some(config) =
            config.filter(|_| is_new && own.setting(SettingKind::Config, &to).is_none())
        {
            copy.changes.set(SettingKind::Config, &to, config.clone());
        }
    }
    copy.changes.into_commands()
}

/// Copies versions from `former` to `own`.
struct SchemaCopy<'a> {
    own: &'a Schemas,
    former: &'a Schemas,
    changes: SchemaChanges,
    /// The ids by version number that subjects have after the changes.
    ids: HashMap<String, BTreeMap<i32, i32>>,
}

impl SchemaCopy<'_> {
    fn ids(&mut self, subject: &str) -> &mut BTreeMap<i32, i32> {
        let current = self.own.versions(subject).iter().map(|(number, of)| (*number, of.id));
        self.ids.entry(subject.to_owned()).or_insert_with(|| current.collect())
    }

    /// The number of a version with this id, which is `number` if possible. A missing one is added as
    /// soft-deleted.
    fn keep_readable(&mut self, (from, to): (&str, &str), number: i32, version: Version) -> i32 {
        let same = self.ids(to).iter().filter(|(_, id)| **id == version.id);
        let found = same.map(|(own, _)| *own).min_by_key(|own| *own != number);
        found.unwrap_or_else(|| {
            self.add((from, to), number, Version { is_deleted: true, ..version })
        })
    }

    /// Adds a version after the last one, and returns its number, which is at least `number`.
    fn add(&mut self, (from, to): (&str, &str), number: i32, version: Version) -> i32 {
        let (own, former, ids) = (self.own, self.former, self.ids(to));
        let place = ids.last_key_value().map_or(0, |(last, _)| *last).saturating_add(1).max(number);
        ids.insert(place, version.id);
        // An import can have given a deleted id to another schema.
        let schema = match own.schema(split_subject(to).0, version.id) {
            Some(schema) => SchemaRecord::clone(schema),
            None => renumbered(former.schema_of(from, &version), |(subject, number)| {
                let referenced = former.versions(&subject).get(&number);
                referenced
                    .map_or(number, |of| self.keep_readable((&subject, &subject), number, *of))
            }),
        };
        self.changes.put((to, place), version, &schema);
        place
    }
}

/// The schema with the version numbers that `place` gives its references.
fn renumbered(schema: &SchemaRecord, mut place: impl FnMut((String, i32)) -> i32) -> SchemaRecord {
    let mut copy = schema.clone();
    for reference in &mut copy.references {
        let subject = qualify_subject(&schema.context, &reference.subject);
        reference.version = place((subject, reference.version));
    }
    if copy.references != schema.references {
        // The digest covers the former numbers, with which the same text is now another schema. The
        // GUID has to stay, because records carry it.
        copy.digest.0 = u128::from_be_bytes(copy.digest.0).wrapping_add(1).to_be_bytes();
    }
    copy
}

fn last_number(schemas: &Schemas, subject: &str) -> i32 {
    schemas.versions(subject).last_key_value().map_or(0, |(number, _)| *number)
}
