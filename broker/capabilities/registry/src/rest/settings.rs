//! Reads and changes configs and modes.

use bytes::Bytes;
use serde_json::{Value, json};
use strandline_metadata::SettingKind;
use strandline_security::Operation::{self, AlterConfigs, Describe};
use strandline_security::Resource;

use super::context::Cx;
use crate::Result;
use crate::config::{
    Config, IMPORT, LEVEL, READONLY, READONLY_OVERRIDE, READWRITE, effective_mode, own_mode,
};
use crate::document::write_json;
use crate::error::refuse;
use crate::subject::{self, GLOBAL, context_of, is_context, qualify};

/// The subject or context of a request. Everybody may read the settings of a context.
fn scope(cx: &mut Cx<'_>, operation: Operation, name: Option<&&str>) -> Result<String> {
    let subject = qualify(&cx.request.context, name.copied().unwrap_or_default());
    if operation != Describe || !is_context(&subject) {
        cx.require_on(operation, &subject)?;
    }
    subject::check(&subject).map(|()| subject)
}

pub(super) fn config(cx: &mut Cx<'_>, name: Option<&&str>) -> Result<Value> {
    let subject = scope(cx, Describe, name)?;
    let config = match Config::own(cx.schemas(), &subject) {
        _ if name.is_none() || cx.request.flag("defaultToGlobal") => {
            Config::effective(cx.schemas(), &subject)
        }
        Some(own) => own,
        None => refuse!(
            NoConfig,
            "Subject '{subject}' does not have subject-level compatibility configured"
        ),
    };
    Ok(config.0.into())
}

pub(super) fn set_config(cx: &mut Cx<'_>, name: Option<&&str>) -> Result<Value> {
    let (subject, request) = (scope(cx, AlterConfigs, name)?, cx.request.body()?);
    let (mut config, mut given) =
        (Config::own(cx.schemas(), &subject).unwrap_or_default(), Config::default());
    given.update(&request)?;
    config.update(&request)?;
    if given.0.is_empty() && Config::own(cx.schemas(), &subject).unwrap_or_default() == config {
        refuse!(
            InvalidLevel,
            "the request sets nothing; send {{\"compatibility\": \"BACKWARD\"}}, for example"
        );
    }
    cx.require_writable(&subject)?;
    set(cx, SettingKind::Config, &subject, write_json(Some(&config.0.into()))?);
    let level = given.0.remove(LEVEL).map(|level| ("compatibility".to_owned(), level));
    Ok(Value::Object(given.0.into_iter().chain(level).collect()))
}

pub(super) fn delete_config(cx: &mut Cx<'_>, name: Option<&&str>) -> Result<Value> {
    let subject = scope(cx, AlterConfigs, name)?;
    let former = match Config::own(cx.schemas(), &subject) {
        _ if name.is_none() => Config::effective(cx.schemas(), &subject),
        Some(own) => own,
        None => refuse!(SubjectNotFound, "Subject '{subject}' has no config"),
    };
    cx.require_writable(&subject)?;
    set(cx, SettingKind::Config, &subject, Bytes::new());
    Ok(former.0.into())
}

pub(super) fn mode(cx: &mut Cx<'_>, name: Option<&&str>) -> Result<Value> {
    let subject = scope(cx, Describe, name)?;
    let mode = match own_mode(cx.schemas(), &subject) {
        _ if name.is_none() || cx.request.flag("defaultToGlobal") => {
            effective_mode(cx.schemas(), &subject)
        }
        Some(own) => own,
        None => refuse!(NoMode, "Subject '{subject}' does not have subject-level mode configured"),
    };
    Ok(json!({ "mode": mode }))
}

pub(super) fn set_mode(cx: &mut Cx<'_>, name: Option<&&str>) -> Result<Value> {
    let (subject, request) = (scope(cx, AlterConfigs, name)?, cx.request.body::<Value>()?);
    let mode = request["mode"].as_str().unwrap_or_default().to_ascii_uppercase();
    if ![READWRITE, READONLY, READONLY_OVERRIDE, IMPORT].contains(&&*mode) {
        refuse!(
            InvalidMode,
            "invalid mode; use {READWRITE}, {READONLY}, {READONLY_OVERRIDE} or {IMPORT}"
        );
    }
    if mode == IMPORT && effective_mode(cx.schemas(), &subject) != IMPORT {
        cx.require(Operation::Alter, Resource::CLUSTER)?;
        let is_covered = |other: &str| {
            other == subject
                || subject == GLOBAL
                || (is_context(&subject) && context_of(other) == context_of(&subject))
        };
        let mut covered = cx.schemas().subjects().filter(|(other, _)| is_covered(other));
        if !cx.request.flag("force")
            && covered.any(|(_, all)| all.values().any(|of| !of.is_deleted))
        {
            refuse!(NotPermitted, "Cannot import since found existing subjects; add ?force=true");
        }
    }
    let mode = json!({ "mode": mode });
    set(cx, SettingKind::Mode, &subject, mode.to_string().into());
    Ok(mode)
}

pub(super) fn delete_mode(cx: &mut Cx<'_>, name: Option<&&str>) -> Result<Value> {
    let subject = scope(cx, AlterConfigs, name)?;
    let former = match own_mode(cx.schemas(), &subject) {
        Some(own) => own,
        None if name.is_none() || (is_context(&subject) && cx.request.flag("recursive")) => {
            READWRITE.to_owned()
        }
        None => refuse!(SubjectNotFound, "Subject '{subject}' has no mode"),
    };
    set(cx, SettingKind::Mode, &subject, Bytes::new());
    if is_context(&subject) && cx.request.flag("recursive") {
        for (other, _) in cx.snapshot().settings(SettingKind::Mode, "") {
            if !is_context(other) && context_of(other) == context_of(&subject) {
                set(cx, SettingKind::Mode, other, Bytes::new());
            }
        }
    }
    Ok(json!({ "mode": former }))
}

/// Changes a setting, unless it has the value already. An empty value removes it.
pub(super) fn set(cx: &mut Cx<'_>, kind: SettingKind, name: &str, value: Bytes) {
    if cx.schemas().setting(kind, name).cloned().unwrap_or_default() != value {
        cx.changes.set(kind, name, value);
    }
}
