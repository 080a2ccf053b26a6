//! Creates, lists and deletes associations.

use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Value, json};
use strandline_metadata::SettingKind;
use strandline_metadata::controller::SchemaChanges;
use strandline_resources::random_id;
use strandline_security::{Operation, Resource};

use super::context::Cx;
use super::{deletion, register, settings};
use crate::associations::{Association, STRONG, TOPIC};
use crate::document::guid_text;
use crate::error::refuse;
use crate::subject::{self, qualify};
use crate::{Document, Result};

const WEAK: &str = "WEAK";

/// The length of the name, the namespace and the id of a resource.
const NAME_BYTES_MAX: usize = 255;

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Request {
    resource_name: Option<String>,
    resource_namespace: Option<String>,
    resource_id: Option<String>,
    resource_type: Option<String>,
    associations: Vec<Wanted>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Wanted {
    subject: Option<String>,
    association_type: Option<String>,
    lifecycle: Option<String>,
    frozen: Option<bool>,
    schema: Option<Document>,
    normalize: Option<bool>,
}

/// Serializers ask this before their first record, and stop at any error. What the caller may not
/// see is therefore left out, and not refused.
pub(super) fn of_name(cx: &Cx<'_>, namespace: &str, name: &str) -> Result<Value> {
    let mut found = Association::list(cx.schemas(), Some(name));
    found.retain(|of| namespace == "-" || of.resource_namespace == namespace);
    listed(cx, found)
}

pub(super) fn of_id(cx: &Cx<'_>, id: &str) -> Result<Value> {
    let mut found = Association::list(cx.schemas(), None);
    found.retain(|of| of.resource_id == id);
    listed(cx, found)
}

pub(super) fn of_subject(cx: &Cx<'_>, subject: &str) -> Result<Value> {
    let (mut found, subject) =
        (Association::list(cx.schemas(), None), qualify(&cx.request.context, subject));
    found.retain(|of| of.subject == subject);
    listed(cx, found)
}

fn listed(cx: &Cx<'_>, found: Vec<Association>) -> Result<Value> {
    let is_visible = |of: &Association| {
        let resource = Resource::topic(&of.resource_name);
        cx.caller.has(&cx.caller.access(&cx.catalog.tenant, Operation::Describe, resource))
    };
    Ok(json!(
        cx.request.page(found.into_iter().filter(|of| is_selected(cx, of) && is_visible(of)))?
    ))
}

fn is_selected(cx: &Cx<'_>, association: &Association) -> bool {
    let allows = |name, value: &str| {
        cx.request.value(name).is_none() || cx.request.values(name).any(|of| of == value)
    };
    allows("resourceType", &association.resource_type)
        && allows("associationType", &association.association_type)
        && allows("lifecycle", &association.lifecycle)
}

/// With the `id` of a resource in the path, its associations may exist already.
pub(super) fn put(cx: &mut Cx<'_>, id: Option<&str>) -> Result<Value> {
    let request: Request = cx.request.body()?;
    let resource = Association {
        resource_name: request.resource_name.unwrap_or_default(),
        resource_namespace: request.resource_namespace.unwrap_or_default(),
        resource_id: id.map(str::to_owned).or(request.resource_id).unwrap_or_default(),
        resource_type: request.resource_type.unwrap_or_else(|| TOPIC.to_owned()),
        ..Association::default()
    };
    let wanted = request.associations;
    let kinds: Vec<_> =
        wanted.iter().map(|of| of.association_type.as_deref().unwrap_or("value")).collect();
    if !matches!(kinds[..], ["key" | "value"] | ["key", "value"] | ["value", "key"]) {
        refuse!(
            BadRequest,
            "`associations` must have one of the type `key`, one of the type `value`, or both"
        );
    }
    // Both would be checked against the same state, and get the same id.
    if wanted.iter().filter(|of| of.schema.is_some()).count() > 1 {
        refuse!(NotPermitted, "a request can bring one schema; register the other one first");
    }
    let associate = |wanted| associate(cx, &resource, wanted, id.is_some());
    let associations = wanted.into_iter().map(associate).collect::<Result<Vec<_>>>()?;
    if cx.request.flag("dryRun") {
        cx.changes = SchemaChanges::new(&cx.catalog.tenant, cx.schemas());
    }
    Ok(json!({
        "resourceName": resource.resource_name,
        "resourceNamespace": resource.resource_namespace,
        "resourceId": resource.resource_id,
        "resourceType": resource.resource_type,
        "associations": associations,
    }))
}

fn associate(
    cx: &mut Cx<'_>,
    resource: &Association,
    wanted: Wanted,
    may_exist: bool,
) -> Result<Value> {
    let association_type = wanted.association_type.unwrap_or_else(|| "value".to_owned());
    let mut new = Association { association_type, ..resource.clone() };
    let named = Association::list(cx.schemas(), Some(&new.resource_name));
    let former = named.into_iter().find(|of| of.key() == new.key());
    let name = wanted.subject.or_else(|| former.as_ref().map(|of| of.subject.clone()));
    let name = name.unwrap_or_else(|| format!("{}-{}", new.resource_name, new.association_type));
    new.lifecycle = wanted
        .lifecycle
        .or_else(|| former.as_ref().map(|of| of.lifecycle.clone()))
        .unwrap_or_else(|| WEAK.to_owned());
    new.frozen = wanted.frozen.or_else(|| former.as_ref().map(|of| of.frozen)).unwrap_or(false);
    new.guid = former.as_ref().map_or_else(|| guid_text(random_id()), |of| of.guid.clone());
    new.subject = cx.subject(Operation::Write, &name)?;
    cx.require(Operation::AlterConfigs, Resource::topic(&new.resource_name))?;
    check(&new)?;
    cx.require_writable(&new.subject)?;
    let is_rival = |of: &Association| {
        of.subject == new.subject
            && of.key() != new.key()
            && [&of.lifecycle, &new.lifecycle].iter().any(|of| *of == STRONG)
    };
    if former.is_some_and(|of| {
        of != new && (!may_exist || of.frozen || of.resource_id != new.resource_id)
    }) {
        refuse!(
            AssociationExists,
            "the {} of `{}` has another association",
            new.association_type,
            new.resource_name
        );
    }
    if Association::list(cx.schemas(), None).iter().any(is_rival) {
        refuse!(
            AssociationExists,
            "the subject '{}' can have only one association if that is strong",
            new.subject
        );
    }
    let mut info = json!({
        "subject": new.subject,
        "associationType": new.association_type,
        "lifecycle": new.lifecycle,
        "frozen": new.frozen,
    });
    match wanted.schema {
        Some(schema) => {
            let added = register::add_version(
                cx,
                &new.subject,
                schema.clone(),
                wanted.normalize == Some(true),
            )?;
            info["schema"] = json!(Document {
                id: added.id,
                version: added.version,
                guid: added.guid,
                ..schema
            });
        }
        None => cx.catalog.require_subject(&new.subject, false)?,
    }
    store(cx, &new);
    Ok(info)
}

pub(super) fn check(association: &Association) -> Result<()> {
    let Association { resource_name, resource_namespace, resource_id, resource_type, .. } =
        association;
    let names = [
        resource_name,
        resource_namespace,
        resource_id,
        resource_type,
        &association.association_type,
    ];
    if names
        .iter()
        .any(|of| !(1..=NAME_BYTES_MAX).contains(&of.len()) || of.contains(char::is_control))
        || association.guid.len() > NAME_BYTES_MAX
    {
        refuse!(
            BadRequest,
            "a resource needs a name, a namespace and an id of up to {NAME_BYTES_MAX} bytes"
        );
    }
    if ![STRONG, WEAK].contains(&&*association.lifecycle) {
        refuse!(BadRequest, "the lifecycle must be {STRONG} or {WEAK}");
    }
    subject::check_for_version(&association.subject)
}

pub(super) fn store(cx: &mut Cx<'_>, association: &Association) {
    settings::set(
        cx,
        SettingKind::Association,
        &association.key(),
        json!(association).to_string().into(),
    );
}

/// With `cascadeLifecycle`, the subjects of strong associations are soft-deleted too.
pub(super) fn delete(cx: &mut Cx<'_>, id: &str) -> Result<Value> {
    let mut found = Association::list(cx.schemas(), None);
    found.retain(|of| of.resource_id == id && is_selected(cx, of));
    for association in found {
        if cx.request.flag("cascadeLifecycle") && association.lifecycle == STRONG {
            cx.require_on(Operation::Delete, &association.subject)?;
            let versions: Vec<_> = cx.catalog.versions(&association.subject, false).collect();
            deletion::delete(cx, &association.subject, &versions, false)?;
        }
        cx.require(Operation::AlterConfigs, Resource::topic(&association.resource_name))?;
        cx.require_writable(&association.subject)?;
        cx.changes.set(SettingKind::Association, &association.key(), Bytes::new());
    }
    Ok(Value::Null)
}
