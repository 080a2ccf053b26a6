//! `strandline user`: users and their passwords.

use std::io::{self, IsTerminal as _};

use anyhow::{Context as _, Result, ensure};
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};
use serde_json::json;
use strandline_admin::{acls, rights, users};
use strandline_admin_api::types::RotatePassword;
use strandline_admin_api::{Secret, counted};
use strandline_client::Client;

use super::admin::AdminPort;
use super::arguments::{User, UserCommand};
use super::output::{note, report, table, would};

/// Longer input is not a password.
const PASSWORD_BYTES_MAX: u64 = 4 << 10;

pub(super) async fn run(arguments: User) -> Result<()> {
    let (target, format) = (&arguments.target, arguments.output.output);
    match arguments.command {
        UserCommand::Create { name, dry_run: true } => {
            let client = target.connect().await?;
            rights::check_alter_cluster(&client, &format!("user `{name}`")).await?;
            let is_known = exists(&client, &name).await?;
            let action = if is_known { "replace the password of" } else { "create the user" };
            would(format, format!("{action} {name}"))
        }
        UserCommand::Create { name, .. } => {
            let (client, password) = (target.connect().await?, password()?);
            let inherited = users::orphaned_acls(&client, &name).await;
            users::create(&client, &name, users::credentials(&name, &password)).await?;
            if let Some(inherited) = inherited {
                note(format!("{inherited} See them with `strandline acl list {name}`."));
            }
            Ok(report(format, &json!({ "user": name }), format!("{name} can log in"))?)
        }
        UserCommand::Rotate { name, overlap, dry_run } => {
            let admin = AdminPort::of(target).await?;
            let overlap_ms = u64::try_from(overlap.as_millis()).unwrap_or(u64::MAX);
            let request = RotatePassword { name: name.clone(), overlap_ms, ..Default::default() };
            if dry_run {
                admin.call(RotatePassword { dry_run: Some(true), ..request }).await?;
                let overlap = humantime::format_duration(overlap);
                return would(format, format!("replace the password of {name} within {overlap}"));
            }
            let password = Secret(password()?);
            let rotated = admin.call(RotatePassword { password, ..request }).await?;
            let text = format!(
                "{name} has a new password; the former one ends at {}",
                rotated.overlap_end
            );
            Ok(report(format, &json!(rotated), text)?)
        }
        UserCommand::Delete { name, acls, dry_run: true } => {
            would(format, deletion(&target.connect().await?, &name, acls).await?)
        }
        UserCommand::Delete { name, acls: true, .. } => {
            let count = users::delete_with_acls(&target.connect().await?, &name).await?;
            let text = format!(
                "deleted {name} and {}; the brokers close its connections",
                counted(count, "ACL")
            );
            Ok(report(format, &json!({ "user": name, "acls": count }), text)?)
        }
        UserCommand::Delete { name, acls: false, .. } => {
            let client = target.connect().await?;
            users::delete(&client, &name).await?;
            if let Some(left) = users::orphaned_acls(&client, &name).await {
                note(format!("{left} Delete them with `strandline acl delete {name}`."));
            }
            let text = format!("deleted {name}; the brokers close its connections");
            Ok(report(format, &json!({ "user": name, "acls": 0 }), text)?)
        }
        UserCommand::List => {
            let client = target.connect().await?;
            let row = |user: &users::User| vec![json!(user.name), json!(user.mechanisms())];
            let rows: Vec<_> = users::list(&client).await?.iter().map(row).collect();
            Ok(table(format, &["USER", "MECHANISMS"], &rows)?)
        }
    }
}

async fn exists(client: &Client, name: &str) -> Result<bool> {
    Ok(users::list(client).await?.iter().any(|user| user.name == name))
}

/// What the deletion of a user would do.
async fn deletion(client: &Client, name: &str, with_acls: bool) -> Result<String> {
    ensure!(exists(client, name).await?, "there is no user `{name}`");
    rights::check_alter_cluster(client, &format!("user `{name}`")).await?;
    if !with_acls {
        return Ok(format!("delete the user {name}, and keep its ACLs"));
    }
    let count = acls::list(client, Some(&format!("User:{name}"))).await?.len();
    Ok(format!("delete the user {name} and {}", counted(count, "ACL")))
}

/// Reads a password from standard input; from a terminal without showing it.
pub(super) fn password() -> Result<String> {
    let input = io::stdin();
    let mut text = String::new();
    if input.is_terminal() {
        note("Password:");
        let before = tcgetattr(&input)?;
        let mut silent = before.clone();
        silent.local_modes.remove(LocalModes::ECHO);
        tcsetattr(&input, OptionalActions::Flush, &silent)?;
        let read = input.read_line(&mut text);
        tcsetattr(&input, OptionalActions::Flush, &before)?;
        read?;
    } else {
        text = strandline_text::read_from(input, PASSWORD_BYTES_MAX)
            .context("cannot read the password")?;
    }
    let password = text.trim_end_matches(['\r', '\n']);
    ensure!(!password.is_empty(), "the password is empty; give it on standard input");
    ensure!(!password.contains('\n'), "standard input has more than one line");
    Ok(password.to_owned())
}
