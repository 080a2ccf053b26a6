//! The section `users`.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result};
use serde::Deserialize;
use serde_json::{Value, json};
use strandline_admin_api::Secret;
use strandline_admin_api::types::{CheckPassword, DeleteUser, Identity, ListUsers, SetUser};

use crate::order::Stage;
use crate::secret::SecretSource;
use crate::{Change, Declaration, Target};

pub(crate) const KIND: &str = "user";

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct User {
    /// An existing user keeps its password if there is none.
    password: Option<SecretSource>,
    /// Only for a new user.
    initial_password: Option<SecretSource>,
}

pub(crate) async fn compare(
    target: Target<'_>,
    file: &Declaration,
    changes_acls: bool,
) -> Result<Vec<Change>> {
    let Some(declared) = &file.sections.users else { return Ok(Vec::new()) };
    let (existing, mut changes) = (list(target).await?, Vec::new());
    for entry in declared.iter() {
        let (name, exists) = (&entry.name, existing.contains(&entry.name));
        let User { password, initial_password } = &entry.value;
        let source = SecretSource::choose(password.as_ref(), initial_password.as_ref(), exists);
        let Some(source) = source.map_err(|text| file.error(entry.line, text))? else {
            if exists {
                continue;
            }
            let text = format!("user {name} does not exist yet, so it needs a password");
            return Err(file.error(entry.line, text));
        };
        let (mut change, password) =
            (Change::set(exists, KIND, name, entry.line), source.read(file, entry.line)?);
        match exists {
            true => set_password(target, &mut change, name, password)
                .await
                .map_err(|error| file.error(entry.line, error))?,
            false => change.request(SetUser { name: name.clone(), password }),
        }
        if is_own(target, name) && !change.details.is_empty() {
            let text = format!("you are logged in as {name}; change its password as another user");
            return Err(file.error(entry.line, text));
        }
        let Some(change) = change.if_needed() else { continue };
        // Neither password may have the rights of the other.
        if exists && changes_acls && !target.caller.super_users.contains(name) {
            let mut lock = Change::set(true, KIND, name, entry.line).at(Stage::OldUsers);
            lock.details.push("no password until the ACLs are changed".to_owned());
            // Nobody knows this one. Deleting the user instead would end its certificates.
            let password = Secret(strandline_resources::random_id().to_string());
            changes.extend([lock.with(SetUser { name: name.clone(), password }), change]);
        } else {
            changes.push(change.at(if exists { Stage::OldUsers } else { Stage::Additions }));
        }
    }
    let is_kept = |name: &String| {
        let Identity { super_users, administrators, .. } = target.caller;
        is_of_tenant(name)
            || is_own(target, name)
            || super_users.contains(name)
            || administrators.contains(name)
    };
    let omitted =
        existing.iter().filter(|name| target.prune && !declared.has(name) && !is_kept(name));
    let deletion = |name: &String| {
        let request = DeleteUser { name: name.clone(), acls: false };
        Change::delete(KIND, name, request).at(Stage::OldUsers)
    };
    changes.extend(omitted.map(deletion));
    Ok(changes)
}

pub(crate) async fn export(target: Target<'_>) -> Result<Value> {
    let users = list(target).await?.into_iter().filter(|name| !is_of_tenant(name));
    Ok(users.map(|name| (name, json!({}))).collect())
}

/// Adds the request for a password, unless the user has it: the request closes its connections.
pub(crate) async fn set_password(
    target: Target<'_>,
    change: &mut Change,
    user: &str,
    password: Secret,
) -> Result<()> {
    let request = CheckPassword { name: user.to_owned(), password: password.clone() };
    let checked = target.admin.call(request).await;
    if !checked.with_context(|| format!("cannot check the password of {user}"))?.is_current {
        change.details.push(format!("a new password for {user}"));
        change.request(SetUser { name: user.to_owned(), password });
    }
    Ok(())
}

/// Tenants manage their own users.
fn is_of_tenant(name: &str) -> bool {
    name.contains('/')
}

/// Whether the requests are sent in the name of this user.
pub(crate) fn is_own(target: Target<'_>, name: &str) -> bool {
    target.caller.user == name
}

async fn list(target: Target<'_>) -> Result<BTreeSet<String>> {
    let users = target.admin.all(ListUsers::default()).await.context("cannot list users")?;
    Ok(users.into_iter().map(|user| user.name).collect())
}
