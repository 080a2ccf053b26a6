//! Reads schemas by id and by GUID.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};
use strandline_metadata::records::SchemaRecord;
use strandline_metadata::{DEFAULT_CONTEXT, split_subject, topic_of_subject};
use strandline_schema::SchemaId;
use strandline_security::{Operation, Resource};
use strandline_settings::SchemaValidation;

use super::context::Cx;
use super::{Caller, subjects};
use crate::catalog::Catalog;
use crate::document::parse_guid;
use crate::error::refuse;
use crate::records::name_of;
use crate::subject::{context_of, join, qualify};
use crate::{Code, Document, Result, contracts};

/// The texts in one response of `/schemas`.
const LIST_BYTES_MAX: usize = 16 << 20;

/// Where to look for an id.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Scope<'a> {
    Context(&'a str),
    /// For a topic of the default context: there first, so that an import into another context does
    /// not change how its records decode.
    DefaultFirst,
    /// In the context whose subject has the id, or else in the default context.
    Any,
}

/// The schema that a record with `id` has, if the caller may see a subject of it.
pub(crate) fn find_readable<'a>(
    catalog: &'a Catalog,
    caller: &Caller,
    id: SchemaId,
    (scope, subject): (Scope<'_>, &str),
) -> Result<&'a Arc<SchemaRecord>> {
    let name = split_subject(subject).1;
    let context = if let Scope::Context(context) = scope { context } else { DEFAULT_CONTEXT };
    let mut candidates = catalog.identified(context, id);
    let is_meant = |of: &&Arc<SchemaRecord>| catalog.is_in(of, &join(&of.context, name), true);
    let others = catalog.schemas().contexts().flat_map(|context| catalog.identified(context, id));
    match (id, scope) {
        (SchemaId::Guid(_), _) => candidates.extend(others),
        (_, Scope::Context(_)) => {}
        (_, Scope::DefaultFirst) if !candidates.is_empty() => {}
        _ if candidates.iter().any(is_meant) => {}
        _ => candidates = others.filter(is_meant).chain(candidates).take(1).collect(),
    }
    if candidates.is_empty() {
        refuse!(SchemaNotFound, "Schema {} not found", name_of(id));
    }
    let is_readable = |schema: &&Arc<SchemaRecord>| {
        catalog
            .schemas()
            .uses(schema, "")
            .any(|(subject, ..)| caller.sees(&catalog.tenant, subject))
    };
    candidates.into_iter().find(is_readable).ok_or_else(|| {
        Code::Forbidden.because(format!(
            "the user is not authorized for this operation: it requires Describe on a subject that \
             has the schema {}",
            name_of(id)
        ))
    })
}

fn find(cx: &mut Cx<'_>, id: Option<SchemaId>) -> Result<Arc<SchemaRecord>> {
    let id = id.ok_or_else(|| Code::SchemaNotFound.because("Schema not found"))?;
    let given = cx.request.value("subject").unwrap_or_default();
    let subject = qualify(&cx.request.context, given);
    let has_context = given.starts_with(":.") || cx.request.context != DEFAULT_CONTEXT;
    let resource = Resource::subject(if given.is_empty() { "*" } else { &subject });
    cx.access = Some(cx.caller.access(&cx.catalog.tenant, Operation::Describe, resource));
    let topic = topic_of_subject(&subject)
        .and_then(|(name, _)| cx.topology.topic_by_name(&cx.catalog.tenant, name));
    let scope = match topic.map(|topic| SchemaValidation::prefix_of_topic(&topic.configs)) {
        _ if has_context => Scope::Context(context_of(&subject)),
        Some(prefix) if prefix.is_empty() => Scope::DefaultFirst,
        _ => Scope::Any,
    };
    find_readable(&cx.catalog, cx.caller, id, (scope, &subject)).cloned()
}

fn find_id(cx: &mut Cx<'_>, id: &str) -> Result<Arc<SchemaRecord>> {
    find(cx, id.parse().ok().map(SchemaId::Number))
}

fn find_guid(cx: &mut Cx<'_>, guid: &str) -> Result<Arc<SchemaRecord>> {
    find(cx, parse_guid(guid).map(|guid| SchemaId::Guid(guid.0)))
}

pub(super) fn by_id(cx: &mut Cx<'_>, id: &str) -> Result<Document> {
    let record = find_id(cx, id)?;
    let max_id = cx.request.flag("fetchMaxId").then(|| cx.schemas().used_id(&record.context));
    let subjects = cx.request.flag("includeSubjects").then(|| subjects_of(cx, &record));
    let document = Document { max_id, subjects, ..cx.schema(&record)? };
    let wanted = qualify(&cx.request.context, cx.request.value("subject").unwrap_or_default());
    let visible = cx.schemas().uses(&record, "").filter(|(subject, ..)| cx.sees(subject));
    Ok(match visible.min_by_key(|(subject, _, of)| (*subject != wanted, of.is_deleted)) {
        Some((subject, number, version)) => {
            Document { id: None, deleted: false, ..document.at(subject, number, version) }
        }
        None => document,
    })
}

pub(super) fn by_guid(cx: &mut Cx<'_>, guid: &str) -> Result<Value> {
    let record = find_guid(cx, guid)?;
    Ok(json!(cx.schema(&record)?))
}

pub(super) fn ids(cx: &mut Cx<'_>, guid: &str) -> Result<Value> {
    let id = SchemaId::Guid(find_guid(cx, guid)?.guid.0);
    let all = cx.schemas().contexts().flat_map(|context| cx.catalog.identified(context, id));
    let visible = all.filter(|schema| cx.schemas().uses(schema, "").any(|(of, ..)| cx.sees(of)));
    Ok(visible.map(|schema| json!({ "context": &*schema.context, "id": schema.id })).collect())
}

pub(super) fn subjects(cx: &mut Cx<'_>, id: &str) -> Result<Value> {
    let record = find_id(cx, id)?;
    Ok(json!(cx.request.page(subjects_of(cx, &record))?))
}

pub(super) fn versions(cx: &mut Cx<'_>, id: &str) -> Result<Value> {
    let record = find_id(cx, id)?;
    let uses = cx.request.page(uses(cx, &record))?.into_iter();
    Ok(uses.map(|(subject, version)| json!({ "subject": subject, "version": version })).collect())
}

fn subjects_of(cx: &Cx<'_>, record: &SchemaRecord) -> Vec<String> {
    let subjects: BTreeSet<_> = uses(cx, record).into_iter().map(|(subject, _)| subject).collect();
    subjects.into_iter().collect()
}

fn uses(cx: &Cx<'_>, record: &SchemaRecord) -> Vec<(String, i32)> {
    let uses = cx.schemas().uses(record, "");
    let shown =
        uses.filter(|(subject, _, of)| (cx.with_deleted() || !of.is_deleted) && cx.sees(subject));
    shown.map(|(subject, number, _)| (subject.to_owned(), number)).collect()
}

/// `withText=false` is our addition, for lists that show no schemas.
pub(super) fn list(cx: &Cx<'_>) -> Result<Value> {
    let count = if cx.request.flag("latestOnly") { 1 } else { usize::MAX };
    let versions = subjects::selected(cx).flat_map(|subject| {
        let latest: Vec<_> =
            cx.catalog.versions(subject, cx.with_deleted()).rev().take(count).collect();
        latest.into_iter().rev().map(move |version| (subject, version))
    });
    let versions = versions.filter(|(subject, (_, version))| {
        let rule_set = &cx.schemas().schema_of(subject, version).rule_set;
        cx.request.value("ruleType").is_none_or(|wanted| contracts::has_rule_type(rule_set, wanted))
    });
    let (mut documents, mut bytes) = (Vec::new(), 0);
    for (subject, (number, version)) in cx.request.page(versions)? {
        let record = cx.schemas().schema_of(subject, &version);
        if cx.request.value("withText") == Some("false") {
            let document =
                Document { schema_type: Some(record.format.to_string()), ..Document::default() };
            documents.push(document.at(subject, number, version));
            continue;
        }
        let document = cx.version(subject, (number, version))?;
        bytes += document.schema.len() + record.metadata.len() + record.rule_set.len();
        bytes +=
            document.references.iter().map(|of| of.name.len() + of.subject.len()).sum::<usize>();
        if bytes > LIST_BYTES_MAX {
            refuse!(
                TooLarge,
                "the schemas have more than 16 MiB; ask for a part with `offset` and `limit`"
            );
        }
        documents.push(document);
    }
    Ok(json!(documents))
}
