//! Deletes versions and subjects. A soft deletion keeps the id readable, and must come first.

use bytes::Bytes;
use serde_json::{Value, json};
use strandline_metadata::{SettingKind, Version};
use strandline_security::Operation;

use super::context::Cx;
use super::protection::check_unprotected;
use super::request::version_number;
use super::subjects::referring;
use crate::Result;
use crate::associations::Association;
use crate::error::refuse;
use crate::subject::{context_name, context_of, join};

pub(super) fn subject(cx: &mut Cx<'_>, subject: &str) -> Result<Value> {
    let (subject, is_permanent) =
        (cx.subject(Operation::Delete, subject)?, cx.request.flag("permanent"));
    cx.catalog.require_subject(&subject, true)?;
    match (is_permanent, cx.catalog.require_subject(&subject, false).is_ok()) {
        (true, true) => refuse!(
            SubjectNotSoftDeleted,
            "Subject '{subject}' was not deleted first before being permanently deleted"
        ),
        (false, false) => refuse!(
            SubjectSoftDeleted,
            "Subject '{subject}' was soft deleted. Set permanent=true to delete permanently"
        ),
        _ => {}
    }
    let versions: Vec<_> = cx.catalog.versions(&subject, is_permanent).collect();
    check_unassociated(cx, &subject, &versions)?;
    delete(cx, &subject, &versions, is_permanent)?;
    for kind in [SettingKind::Config, SettingKind::Mode] {
        if cx.schemas().setting(kind, &subject).is_some() {
            cx.changes.set(kind, &subject, Bytes::new());
        }
    }
    Ok(versions.iter().map(|(number, _)| *number).collect())
}

pub(super) fn version(cx: &mut Cx<'_>, subject: &str, version: &str) -> Result<Value> {
    let (subject, is_permanent) =
        (cx.subject(Operation::Delete, subject)?, cx.request.flag("permanent"));
    let number = version_number(version)?;
    let (number, version) =
        cx.catalog.version(&subject, number, is_permanent || number.is_some())?;
    match (is_permanent, version.is_deleted) {
        (true, false) => refuse!(
            VersionNotSoftDeleted,
            "Subject '{subject}' Version {number} was not deleted first before being permanently deleted"
        ),
        (false, true) => refuse!(
            VersionSoftDeleted,
            "Subject '{subject}' Version {number} was soft deleted. Set permanent=true to delete permanently"
        ),
        _ => {}
    }
    check_unassociated(cx, &subject, &[(number, version)])?;
    delete(cx, &subject, &[(number, version)], is_permanent).map(|()| json!(number))
}

/// A context exists while it has subjects. Its used ids are kept.
pub(super) fn context(cx: &mut Cx<'_>, context: &str) -> Result<Value> {
    let context = context_name(context);
    cx.require_on(Operation::Alter, &join(&context, ""))?;
    if cx.schemas().subjects().any(|(subject, _)| context_of(subject) == context) {
        refuse!(
            NotPermitted,
            "the context '{context}' has subjects; delete them permanently first"
        );
    }
    Ok(Value::Null)
}

pub(super) fn delete(
    cx: &mut Cx<'_>,
    subject: &str,
    versions: &[(i32, Version)],
    is_permanent: bool,
) -> Result<()> {
    cx.require_writable(subject)?;
    if is_permanent {
        check_unprotected(cx, subject)?;
    }
    let is_deleted = |number| versions.binary_search_by_key(&number, |(of, _)| *of).is_ok();
    // A soft-deleted schema needs its references too, because its records are still read.
    let needs_it = |&(of, number, version): &(&str, i32, Version)| {
        (is_permanent || !version.is_deleted) && !(of == subject && is_deleted(number))
    };
    let schemas = cx.snapshot();
    let mut users = referring(&schemas, subject, is_deleted).flat_map(|of| schemas.uses(of, ""));
    if let Some((user, number, version)) = users.find(needs_it) {
        let user = if cx.sees(user) {
            format!("version {number} of '{user}'")
        } else {
            "another subject".to_owned()
        };
        refuse!(
            Referenced,
            "{user} (id {}) references the subject '{subject}'; delete it first",
            version.id
        );
    }
    for &(number, version) in versions {
        match is_permanent {
            true => cx.changes.remove(subject, number),
            false => cx.changes.set_deleted((subject, number), version, true),
        }
    }
    Ok(())
}

/// An associated subject must keep a version.
fn check_unassociated(cx: &Cx<'_>, subject: &str, deleted: &[(i32, Version)]) -> Result<()> {
    let live = deleted.iter().filter(|(_, version)| !version.is_deleted).count();
    let is_last = live > 0 && live == cx.catalog.versions(subject, false).count();
    if is_last && Association::list(cx.schemas(), None).iter().any(|of| of.subject == subject) {
        refuse!(NotPermitted, "the subject '{subject}' has an association; delete that first");
    }
    Ok(())
}
