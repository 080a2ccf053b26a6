//! Reads subjects and their versions.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use strandline_metadata::records::SchemaRecord;
use strandline_metadata::{DEFAULT_CONTEXT, Schemas, split_subject};
use strandline_security::Operation::Describe;

use super::context::Cx;
use super::request::version_number;
use crate::document::read_json;
use crate::subject::{context_of, qualify};
use crate::{Code, Document, Result};

pub(super) fn list(cx: &Cx<'_>) -> Result<Value> {
    let has_versions =
        |subject: &str, with_deleted| cx.catalog.versions(subject, with_deleted).next().is_some();
    let is_listed = |subject: &&str| match cx.request.flag("deletedOnly") {
        true => !has_versions(subject, false),
        false => has_versions(subject, cx.with_deleted()),
    };
    Ok(json!(cx.request.page(selected(cx).filter(is_listed))?))
}

/// The subjects that `subjectPrefix` selects and the caller may see. Without a prefix or a context
/// in the path, that is those of all contexts.
pub(super) fn selected<'a>(cx: &'a Cx<'_>) -> impl Iterator<Item = &'a str> {
    let is_default = cx.request.context == DEFAULT_CONTEXT;
    let prefix = cx.request.value("subjectPrefix").unwrap_or(if is_default { ":*:" } else { "" });
    let of_any_context = prefix.strip_prefix(":*:").filter(|_| is_default);
    let qualified = qualify(&cx.request.context, prefix.trim_start_matches(":*:"));
    let matches = move |subject: &str| match of_any_context {
        Some(prefix) => split_subject(subject).1.starts_with(prefix),
        None => subject.starts_with(&qualified) && context_of(subject) == context_of(&qualified),
    };
    let subjects = cx.schemas().subjects().map(|(subject, _)| subject);
    subjects.filter(move |subject| matches(subject) && cx.sees(subject))
}

pub(super) fn contexts(cx: &Cx<'_>) -> Result<Value> {
    let visible = cx.schemas().subjects().filter(|(subject, _)| cx.sees(subject));
    let contexts = visible.map(|(subject, _)| context_of(subject)).chain([DEFAULT_CONTEXT]);
    let prefix = cx.request.value("contextPrefix").unwrap_or_default();
    let contexts = contexts.filter(|context| context.starts_with(prefix));
    Ok(json!(cx.request.page(contexts.collect::<BTreeSet<_>>())?))
}

pub(super) fn versions(cx: &mut Cx<'_>, subject: &str) -> Result<Value> {
    let subject = cx.subject(Describe, subject)?;
    cx.catalog.require_subject(&subject, cx.with_deleted())?;
    let versions = cx.catalog.versions(&subject, cx.with_deleted());
    let versions = versions.filter(|(_, of)| of.is_deleted || !cx.request.flag("deletedOnly"));
    Ok(json!(cx.request.page(versions.map(|(number, _)| number))?))
}

pub(super) fn version(cx: &mut Cx<'_>, subject: &str, version: &str) -> Result<Document> {
    let (subject, number) = (cx.subject(Describe, subject)?, version_number(version)?);
    cx.version(&subject, cx.catalog.version(&subject, number, cx.with_deleted())?)
}

/// The latest version whose metadata has the properties `key` and `value`.
pub(super) fn with_metadata(cx: &mut Cx<'_>, subject: &str) -> Result<Value> {
    let subject = cx.subject(Describe, subject)?;
    cx.catalog.require_subject(&subject, cx.with_deleted())?;
    let found = cx.catalog.versions(&subject, cx.with_deleted()).rfind(|(_, version)| {
        let metadata =
            read_json(&cx.schemas().schema_of(&subject, version).metadata).unwrap_or_default();
        let mut wanted = cx.request.values("key").zip(cx.request.values("value"));
        wanted.all(|(key, value)| metadata["properties"][key] == value)
    });
    let found = found.ok_or_else(|| Code::SchemaNotFound.because("Schema not found"))?;
    Ok(json!(cx.version(&subject, found)?))
}

pub(super) fn referenced_by(cx: &mut Cx<'_>, subject: &str, version: &str) -> Result<Value> {
    let (subject, number) = (cx.subject(Describe, subject)?, version_number(version)?);
    let (number, _) = cx.catalog.version(&subject, number, true)?;
    let is_live =
        |schema: &&SchemaRecord| cx.schemas().uses(schema, "").any(|(.., of)| !of.is_deleted);
    let referring = referring(cx.schemas(), &subject, |of| of == number).filter(is_live);
    Ok(json!(cx.request.page(referring.map(|schema| schema.id))?))
}

/// The schemas that reference one of the `wanted` versions of a subject.
pub(super) fn referring<'a>(
    schemas: &'a Schemas,
    subject: &'a str,
    wanted: impl Fn(i32) -> bool,
) -> impl Iterator<Item = &'a SchemaRecord> {
    schemas.schemas().map(|schema| &**schema).filter(move |schema| {
        let mut references = schema.references.iter();
        references.any(|of| wanted(of.version) && qualify(&schema.context, &of.subject) == subject)
    })
}
