//! Copies another registry with its ids, GUIDs and versions.
//!
//! A [`Dump`] is its content, read through its API by a [`Source`] or from its topic by
//! [`TopicDump`]. [`Dump::send`] merges that into a registry of this cluster, or only compares.

mod source;
#[cfg(test)]
mod source_test;
mod throttle;
mod topic;

use std::collections::{BTreeMap, BTreeSet, HashSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use strandline_metadata::{split_subject, topic_of_subject};

pub use self::source::{CONTEXT_PROPERTY, Source, URL_PROPERTY};
pub use self::throttle::Throttled;
pub use self::topic::TopicDump;
use crate::associations::{Association, TOPIC};
use crate::client::Client;
use crate::subject::{GLOBAL, context_name, context_of, join, qualify};
use crate::{Document, Result, contracts};

/// A request takes no more items once it has this many bytes.
const BATCH_BYTES: usize = 256 << 10;

/// What follows from leaving the keys of [`Dump::encrypted_subjects`] behind.
pub const KEYS_ADVICE: &str = "their clients must keep using the source's registry, and what they \
    have encrypted is lost if that is deleted";

#[derive(Debug, Clone, Default)]
pub struct Dump {
    /// By subject and version.
    versions: BTreeMap<(String, i32), Document>,
    /// By subject or context.
    configs: BTreeMap<String, Value>,
    associations: Vec<Association>,
    /// The highest id of each context.
    used_ids: BTreeMap<String, i32>,
}

/// The body of `POST /import`.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Batch {
    /// Each after those that it references.
    pub(crate) versions: Vec<Document>,
    pub(crate) configs: BTreeMap<String, Value>,
    pub(crate) associations: Vec<Association>,
    pub(crate) used_ids: BTreeMap<String, i32>,
}

/// What to do with a dump.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Compare,
    /// The source may stay in use, so new schemas here get ids far above its own.
    Import,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Report {
    /// What was missing or different here.
    pub changes: Vec<Finding>,
    /// What cannot be copied.
    pub conflicts: Vec<Finding>,
    pub warnings: Vec<Finding>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Finding {
    pub subject: String,
    pub detail: String,
    /// Whether it is a conflict of a version whose id belongs to another schema here.
    #[serde(skip_serializing_if = "std::ops::Not::not", default)]
    pub is_id_in_use: bool,
}

impl Finding {
    pub(crate) fn new(subject: &str, detail: String) -> Self {
        Self { subject: subject.to_owned(), detail, is_id_in_use: false }
    }
}

impl Dump {
    /// The numbers of subjects and versions.
    pub fn size(&self) -> (usize, usize) {
        let subjects: HashSet<_> = self.versions.keys().map(|(subject, _)| subject).collect();
        (subjects.len(), self.versions.len())
    }

    /// The subjects of which any version has an encryption rule. A dump lacks their data keys.
    pub fn encrypted_subjects(&self) -> BTreeSet<String> {
        let encrypts =
            |version: &Document| version.rule_set.as_ref().is_some_and(contracts::encrypts);
        let versions = self.versions.iter().filter(|(_, version)| encrypts(version));
        versions.map(|((subject, _), _)| subject.clone()).collect()
    }

    /// The same with the default context moved to `context`, and topics renamed. `topic` returns the
    /// new name of a topic, if it has one. It also gets the rest of the subject's name.
    #[must_use]
    pub fn renamed(&self, context: &str, topic: impl Fn(&str, &str) -> Option<String>) -> Self {
        let (default, mut renamed) = (context_name(context), Self::default());
        let new_context = |old: &str| if old == "." { default.clone() } else { old.to_owned() };
        let new_subject = |old: &str| {
            let (context, name) = split_subject(old);
            let new = topic_of_subject(old)
                .and_then(|(name, part)| Some(format!("{}-{part}", topic(name, part)?)));
            join(&new_context(context), new.as_deref().unwrap_or(name))
        };
        for ((old, number), document) in &self.versions {
            let (subject, mut document) = (new_subject(old), document.clone());
            for reference in &mut document.references {
                let wanted = new_subject(&qualify(context_of(old), &reference.subject));
                if qualify(context_of(&subject), &reference.subject) != wanted {
                    reference.subject = wanted;
                }
            }
            renamed.put(Document { subject: Some(subject), version: Some(*number), ..document });
        }
        for (subject, config) in &self.configs {
            // The defaults of the source must not reach beyond the context that it is moved to.
            if subject != GLOBAL || default == "." {
                renamed.configs.insert(new_subject(subject), config.clone());
            }
        }
        renamed.associations.extend(self.associations.iter().map(|old| {
            let name = topic(&old.resource_name, &old.association_type)
                .filter(|_| old.resource_type == TOPIC);
            let resource_name = name.unwrap_or_else(|| old.resource_name.clone());
            Association { subject: new_subject(&old.subject), resource_name, ..old.clone() }
        }));
        self.used_ids.iter().for_each(|(context, id)| renamed.use_id(&new_context(context), *id));
        renamed
    }

    /// Keeps the subjects that are `wanted`, and the versions that any schema references.
    pub fn retain(&mut self, wanted: impl Fn(&str) -> bool) {
        let referenced: HashSet<_> = self.versions.values().flat_map(referenced).collect();
        self.versions.retain(|key, _| wanted(&key.0) || referenced.contains(key));
        self.configs.retain(|subject, _| wanted(subject));
        self.associations.retain(|association| wanted(&association.subject));
    }

    /// # Errors
    /// If a request fails. Sending the dump again completes the work.
    pub async fn send(&self, client: &Client, action: Action) -> Result<Report> {
        let mut report = Report::default();
        for batch in self.batches() {
            let part = client.import(&batch, action == Action::Compare).await?;
            report.changes.extend(part.changes);
            report.conflicts.extend(part.conflicts);
            report.warnings.extend(part.warnings);
        }
        Ok(report)
    }

    /// `document` has a subject, a version and an id.
    fn put(&mut self, document: Document) {
        let subject = qualify(".", document.subject.as_deref().unwrap_or_default());
        self.use_id(context_of(&subject), document.id.unwrap_or(0));
        let key = (subject.clone(), document.version.unwrap_or(0));
        self.versions.insert(key, Document { subject: Some(subject), ..document });
    }

    fn use_id(&mut self, context: &str, id: i32) {
        let used = self.used_ids.entry(context.to_owned()).or_default();
        *used = id.max(*used);
    }

    fn batches(&self) -> Vec<Batch> {
        // The used ids come first, so that no schema that is registered meanwhile takes one.
        let mut batches = vec![Batch { used_ids: self.used_ids.clone(), ..Batch::default() }];
        let mut bytes = 0;
        let mut add = |size: usize, put: &dyn Fn(&mut Batch)| {
            if bytes + size > BATCH_BYTES {
                batches.push(Batch::default());
                bytes = 0;
            }
            bytes += size;
            batches.last_mut().into_iter().for_each(put);
        };
        for document in self.in_order() {
            add(json_size(document), &|batch| batch.versions.push(document.clone()));
        }
        for (subject, config) in &self.configs {
            add(json_size(&(subject, config)), &|batch| {
                drop(batch.configs.insert(subject.clone(), config.clone()))
            });
        }
        for association in &self.associations {
            add(json_size(association), &|batch| batch.associations.push(association.clone()));
        }
        batches
    }

    /// The versions, each after those that it references.
    fn in_order(&self) -> Vec<&Document> {
        let (mut ordered, mut seen) = (Vec::new(), HashSet::new());
        let mut pending: Vec<_> =
            self.versions.keys().rev().map(|key| (key.clone(), false)).collect();
        while let Some((key, has_references)) = pending.pop() {
            let Some(document) = self.versions.get(&key) else { continue };
            if has_references {
                ordered.push(document);
            } else if seen.insert(key.clone()) {
                pending.push((key, true));
                pending.extend(referenced(document).map(|key| (key, false)));
            }
        }
        ordered
    }
}

/// The subjects and versions that a version references.
fn referenced(document: &Document) -> impl Iterator<Item = (String, i32)> {
    let context = context_of(document.subject.as_deref().unwrap_or_default());
    document.references.iter().map(move |of| (qualify(context, &of.subject), of.version))
}

fn json_size(item: &impl Serialize) -> usize {
    serde_json::to_vec(item).map_or(0, |json| json.len())
}
