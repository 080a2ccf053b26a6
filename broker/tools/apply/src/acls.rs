//! The section `acls`.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use serde::Deserialize;
use serde_json::{Value, json};
use strandline_admin::acls::{is_host, principal};
use strandline_admin_api::Code;
use strandline_admin_api::types::{
    Acl, AclEffect, AclOperation, AclResourceType, CreateAcl, DeleteAcl, ListAcls,
};
use strandline_security::{ANY_HOST, Resource};

use crate::order::Stage;
use crate::yaml::Word;
use crate::{Change, Declaration, Target, links, users};

pub(crate) const KIND: &str = "ACL";

/// The ACLs of one user for one resource.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Grant {
    user: String,
    #[serde(default)]
    allow: Vec<Word<AclOperation>>,
    #[serde(default)]
    deny: Vec<Word<AclOperation>>,
    resource: Word<AclResourceType>,
    /// A final `*` makes it a prefix, unless it is `literal`.
    name: Option<String>,
    literal: Option<bool>,
    host: Option<String>,
}

pub(crate) async fn compare(target: Target<'_>, file: &Declaration) -> Result<Vec<Change>> {
    let Some(declared) = &file.sections.acls else { return Ok(Vec::new()) };
    let mut wanted = BTreeMap::new();
    for item in declared {
        let acls = item.value.acls().map_err(|text| file.error(item.line, text))?;
        wanted.extend(acls.into_iter().map(|acl| (describe(&acl), (item.line, acl))));
    }
    let existing = match list(target).await? {
        Some(acls) => acls,
        None => match declared.first() {
            None => Vec::new(),
            Some(first) => {
                let text = "the cluster does not use ACLs; set authorizer.class.name = \"acl\"";
                return Err(file.error(first.line, text));
            }
        },
    };
    let mut existing: BTreeMap<_, _> =
        existing.into_iter().map(|acl| (describe(&acl), acl)).collect();
    let mut changes = Vec::new();
    for (text, (line, acl)) in wanted {
        if existing.remove(&text).is_none() {
            let Acl { user, effect, operation, resource_type, name, is_prefix, host } = acl;
            let request =
                CreateAcl { user, effect, operation, resource_type, name, is_prefix, host };
            let stage = Stage::of_acl(true, effect == AclEffect::Deny);
            changes.push(Change::set(false, KIND, &text, line).with(request).at(stage));
        }
    }
    if !target.prune || existing.is_empty() {
        return Ok(changes);
    }
    let is_copying = links::list(target).await?.iter().any(|link| link.acls);
    for (text, acl) in existing {
        let Acl { user, effect, operation, resource_type, name, is_prefix, host } = acl;
        // A link would copy them again, and the user's own may be needed for the next request.
        let is_copied = is_copying && resource_type != AclResourceType::Cluster;
        let is_own = user
            .strip_prefix("User:")
            .is_some_and(|name| users::is_own(target, name) || target.exempt == Some(name));
        // A group has other members, so it keeps only what the user needs to change ACLs.
        let is_own_group = |name: &str| target.caller.groups.iter().any(|group| group == name);
        let is_needed = resource_type == AclResourceType::Cluster
            && user.strip_prefix("Group:").is_some_and(is_own_group);
        if !is_copied && !is_own && !is_needed {
            let request =
                DeleteAcl { user, effect, operation, resource_type, name, is_prefix, host };
            let stage = Stage::of_acl(false, effect == AclEffect::Deny);
            changes.push(Change::delete(KIND, &text, request).at(stage));
        }
    }
    Ok(changes)
}

pub(crate) async fn export(target: Target<'_>) -> Result<Value> {
    let Some(acls) = list(target).await? else { return Ok(Value::Null) };
    let mut grants = BTreeMap::<String, (Value, BTreeMap<&str, Vec<AclOperation>>)>::new();
    for acl in acls {
        let grant = json!({
            "user": user(&acl),
            "resource": acl.resource_type,
            "name": (acl.resource_type != AclResourceType::Cluster).then(|| pattern(&acl)),
            "literal": is_ambiguous(&acl).then_some(true),
            "host": acl.host,
        });
        let key = format!("{} {grant}", acl.user);
        let (_, operations) = grants.entry(key).or_insert_with(|| (grant, BTreeMap::new()));
        operations.entry(acl.effect.word()).or_default().push(acl.operation);
    }
    let complete = |(mut grant, operations): (Value, BTreeMap<&str, _>)| {
        operations.into_iter().for_each(|(effect, listed)| grant[effect] = json!(listed));
        grant
    };
    Ok(grants.into_values().map(complete).collect())
}

impl Grant {
    fn acls(&self) -> Result<Vec<Acl>, &'static str> {
        let name = match (self.name.as_deref(), self.resource.0) {
            (None, AclResourceType::Cluster) => Resource::CLUSTER.name,
            (None | Some(""), _) => {
                return Err("the ACL needs the `name` of its resource, or \"*\" for all");
            }
            (Some(name), _) => name,
        };
        if self.allow.is_empty() && self.deny.is_empty() {
            return Err("the ACL needs operations in `allow` or `deny`");
        }
        let host = self.host.clone().filter(|host| host != ANY_HOST);
        if host.as_deref().is_some_and(|host| !is_host(host)) {
            return Err("the host must be an IP address, or a range such as 10.0.0.0/8");
        }
        let prefix = name
            .strip_suffix('*')
            .filter(|prefix| !prefix.is_empty() && self.literal != Some(true));
        let acl = |effect, operation: &Word<AclOperation>| Acl {
            user: principal(&self.user),
            effect,
            operation: operation.0,
            resource_type: self.resource.0,
            name: prefix.unwrap_or(name).to_owned(),
            is_prefix: prefix.is_some(),
            host: host.clone(),
        };
        let allowed = self.allow.iter().map(|operation| acl(AclEffect::Allow, operation));
        Ok(allowed
            .chain(self.deny.iter().map(|operation| acl(AclEffect::Deny, operation)))
            .collect())
    }
}

/// A text that no other ACL has.
fn describe(acl: &Acl) -> String {
    let literal = if is_ambiguous(acl) { " (literal)" } else { "" };
    let host = acl.host.as_ref().map(|host| format!(" from {host}")).unwrap_or_default();
    let (effect, operation, kind) =
        (acl.effect.word(), acl.operation.word(), acl.resource_type.word());
    format!("{effect} {:?} {operation} on {kind} {:?}{literal}{host}", user(acl), pattern(acl))
}

/// The shortest form that names the same principal.
fn user(acl: &Acl) -> &str {
    acl.user.strip_prefix("User:").filter(|name| !name.contains(':')).unwrap_or(&acl.user)
}

fn pattern(acl: &Acl) -> String {
    format!("{}{}", acl.name, if acl.is_prefix { "*" } else { "" })
}

fn is_ambiguous(acl: &Acl) -> bool {
    !acl.is_prefix && acl.name.len() > 1 && acl.name.ends_with('*')
}

/// `None` if the cluster has no authorizer.
async fn list(target: Target<'_>) -> Result<Option<Vec<Acl>>> {
    match target.admin.all(ListAcls::default()).await {
        Err(problem) if problem.code == Code::Conflict => Ok(None),
        listed => listed.map(Some).context("cannot list ACLs"),
    }
}
