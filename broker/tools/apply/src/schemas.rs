//! The section `schemas`.

use std::collections::{BTreeMap, BTreeSet};

use std::path::PathBuf;

use anyhow::{Context as _, Result, bail, ensure};
use serde::Deserialize;
use serde_json::{Value, json};
use strandline_registry::client::Client;
use strandline_registry::copy::URL_PROPERTY;
use strandline_registry::{Document, Reference};

use strandline_schema::{Format, Level, readable};

use crate::yaml::Entry;
use crate::{Action, Change, Declaration, Target, links};

const KIND: &str = "schema";

/// The version in a reference that stands for the latest.
const LATEST: i32 = -1;

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Subject {
    file: Option<PathBuf>,
    schema: Option<String>,
    #[serde(rename = "type")]
    format: Option<String>,
    compatibility: Option<String>,
    references: Option<Vec<DeclaredReference>>,
    metadata: Option<Value>,
    rules: Option<Value>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct DeclaredReference {
    name: String,
    subject: String,
    version: Option<i32>,
}

/// What a change does to its subject.
pub(crate) enum Request {
    SetLevel(Level),
    Register(Box<Document>),
    Delete,
}

impl Request {
    pub(crate) async fn send(
        &self,
        client: &Client,
        subject: &str,
    ) -> strandline_registry::Result<()> {
        match self {
            Self::SetLevel(level) => client.set_level(subject, *level).await,
            Self::Register(document) => client.register(subject, document, false).await.map(drop),
            Self::Delete => client.delete(subject, None, false).await.map(drop),
        }
    }
}

pub(crate) async fn compare(target: Target<'_>, file: &Declaration) -> Result<Vec<Change>> {
    let Some(declared) = &file.sections.schemas else { return Ok(Vec::new()) };
    let client = Client::new(target.admin, None);
    let (mut existing, mut changes) = (list(&client).await?, Vec::new());
    let entries: BTreeMap<&str, _> = declared.iter().map(|entry| (&*entry.name, entry)).collect();
    let mut registered = BTreeSet::new();
    for name in referenced_first(&entries, |entry| {
        entry.value.references.iter().flatten().map(|of| &*of.subject).collect()
    }) {
        let (entry, exists) = (entries[name], existing.remove(name).is_some());
        let waits = entry
            .value
            .references
            .iter()
            .flatten()
            .any(|of| of.version.is_none() && registered.contains(&*of.subject));
        let compared = compare_subject(&client, file, entry, exists, waits).await;
        let (change, registers) = compared.map_err(|error| file.error(entry.line, error))?;
        registered.extend(registers.then_some(name));
        changes.extend(change.if_needed());
    }
    if !target.prune || existing.is_empty() {
        return Ok(changes);
    }
    // A link would copy them again.
    if !links::list(target).await?.iter().any(|link| link.properties.contains_key(URL_PROPERTY)) {
        let omitted = existing.iter().map(|(name, latest)| (&**name, latest)).collect();
        let order = referenced_first(&omitted, |latest| {
            latest.references.iter().map(|of| &*of.subject).collect()
        });
        changes.extend(order.into_iter().rev().map(|name| {
            let mut change = Change::new(Action::Delete, KIND, name, None);
            change.request_registry(Request::Delete);
            change
        }));
    }
    Ok(changes)
}

/// Also returns whether the change registers a version. With `waits`, the schema refers to a version
/// that does not exist yet, so it cannot be checked.
async fn compare_subject(
    client: &Client,
    file: &Declaration,
    Entry { line, name, value }: &Entry<Subject>,
    exists: bool,
    waits: bool,
) -> Result<(Change, bool)> {
    let (mut change, document) = (Change::set(exists, KIND, name, *line), value.document(file)?);
    let mut keeps_level = true;
    if let Some(text) = &value.compatibility {
        let level = Level::from_name(text).with_context(|| {
            format!("`{text}` is not a compatibility level, such as backward or full_transitive")
        })?;
        let old = client.own_level(name).await?;
        if old != Some(level) {
            keeps_level = !exists;
            change.note("compatibility", old.map(Level::name), level.name());
            change.request_registry(Request::SetLevel(level));
        }
    }
    if !waits {
        if client.look_up(name, &document).await?.is_some() {
            return Ok((change, false));
        }
        let reasons = client.check(name, &document).await?;
        ensure!(
            reasons.is_empty() || !keeps_level,
            "the schema is not compatible with {name}: {}",
            reasons.join("; ")
        );
    }
    change.details.push("registers a new version".to_owned());
    change.request_registry(Request::Register(Box::new(document)));
    Ok((change, true))
}

impl Subject {
    fn document(&self, file: &Declaration) -> Result<Document> {
        let schema = match (&self.file, &self.schema) {
            (None, Some(text)) => text.clone(),
            (Some(path), None) => {
                let path = file.directory().join(path);
                strandline_text::read(&path)
                    .with_context(|| format!("cannot read {}", path.display()))?
            }
            _ => bail!("give either `file` or `schema`"),
        };
        let format = match &self.format {
            Some(name) => Format::from_name(name),
            None => self
                .file
                .as_ref()
                .and_then(|path| Format::of_extension(path.extension()?.to_str()?)),
        };
        let format = format.context("give a `type`: avro, protobuf or json")?;
        let reference = |of: &DeclaredReference| Reference {
            name: of.name.clone(),
            subject: of.subject.clone(),
            version: of.version.unwrap_or(LATEST),
        };
        Ok(Document {
            schema,
            schema_type: Some(format.name().to_owned()),
            references: self.references.iter().flatten().map(reference).collect(),
            metadata: self.metadata.clone(),
            rule_set: self.rules.clone(),
            ..Document::default()
        })
    }
}

/// The latest version of each subject.
pub(crate) async fn export(target: Target<'_>) -> Result<Value> {
    let client = Client::new(target.admin, None);
    let (subjects, mut exported) = (list(&client).await?, serde_json::Map::new());
    for name in subjects.keys() {
        let latest = client.version(name, "latest", false).await?;
        let reference = |of: &Reference| {
            let is_latest =
                subjects.get(&of.subject).is_some_and(|known| known.version == Some(of.version));
            json!({ "name": of.name, "subject": of.subject, "version": (!is_latest).then_some(of.version) })
        };
        let references: Vec<Value> = latest.references.iter().map(reference).collect();
        let subject = json!({
            "type": latest.format()?.name().to_lowercase(),
            "schema": readable(latest.format()?, &latest.schema),
            "compatibility": client.own_level(name).await?.map(|level| level.name().to_lowercase()),
            "references": (!references.is_empty()).then_some(references),
            "metadata": latest.metadata,
            "rules": latest.rule_set,
        });
        exported.insert(name.clone(), subject);
    }
    // An empty section would make `apply --prune` delete what producers register later.
    Ok(if exported.is_empty() { Value::Null } else { exported.into() })
}

async fn list(client: &Client) -> Result<BTreeMap<String, Document>> {
    let subjects = client.subjects(false).await.context("cannot list schemas")?;
    Ok(subjects
        .into_iter()
        .map(|latest| (latest.subject.clone().unwrap_or_default(), latest))
        .collect())
}

/// The names of `subjects`, each after those that it references.
fn referenced_first<'a, T>(
    subjects: &BTreeMap<&'a str, &'a T>,
    references: impl Fn(&'a T) -> Vec<&'a str>,
) -> Vec<&'a str> {
    let (mut ordered, mut seen) = (Vec::new(), BTreeSet::new());
    let mut pending: Vec<_> = subjects.keys().rev().map(|name| (*name, false)).collect();
    while let Some((name, has_references)) = pending.pop() {
        if has_references {
            ordered.push(name);
        } else if let Some(subject) = subjects.get(name).filter(|_| seen.insert(name)) {
            pending.push((name, true));
            pending.extend(references(subject).into_iter().map(|name| (name, false)));
        }
    }
    ordered
}
