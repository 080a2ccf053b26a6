//! Users and their passwords.

use maud::html;
use strandline_admin::users;
use strandline_admin_api::Secret;
use strandline_admin_api::types::RotatePassword;
use strandline_security::{Operation, Resource};

use crate::command::Command;
use crate::context::Context;
use crate::done::Done;
use crate::error::{Error, Result};
use crate::html::form::{deletion, filter, form, input, password};
use crate::html::layout::Page;
use crate::html::paging;
use crate::html::table::table;
use crate::html::url;
use crate::html::widgets::{empty, name};

const LIST: &str = "/console/users";

pub(super) async fn list(cx: &Context<'_>) -> Result<Page> {
    let mut all = users::list(&cx.client).await?;
    let (has_any, may_change) = (!all.is_empty(), cx.may(Operation::Alter, Resource::CLUSTER));
    all.retain(|user| cx.matches(&user.name));
    let (shown, pager) = paging::page(cx, &all, |user| 2 * user.name.len())?;
    let rows = shown.iter().map(|user| {
        let link = |path, text| html! { a href=(url(path, &[("name", &user.name)])) { (text) } };
        html! {
            th scope="row" { (name(&user.name)) } td { (user.mechanisms()) }
            td.links { @if may_change { (link("/console/users/new", "Set password")) (link("/console/users/rotate", "Rotate")) (link("/console/users/delete", "Delete")) } }
        }
    });
    let body = html! {
        @if has_any { (filter(cx, &[], input(cx, "q", "Name contains", ""), "Filter")) }
        @if shown.is_empty() { (empty("No users", "Create one for each person and application that logs in with a password.")) }
        @else { (table("Users", &["User", "Mechanisms", "Actions"], rows)) (pager) }
    };
    Ok(Page::new("Users", body)
        .action(may_change, "Create user", "/console/users/new")
        .command(cx.command("user list")))
}

fn command(cx: &Context<'_>, verb: &str) -> Command {
    cx.command(&format!("user {verb}")).argument(cx.text_or("name", "NAME"))
}

pub(super) fn new(cx: &Context<'_>) -> Result<Page> {
    let hint = match cx.user.tenant.is_none() {
        true => "An existing user gets a new password. With tenants, use TENANT/NAME.".to_owned(),
        false => {
            format!("An existing user gets a new password. It logs in as {}/NAME.", cx.user.tenant)
        }
    };
    let fields = html! {
        (input(cx, "name", "Name", &hint))
        (password("password", "Password"))
    };
    let page = Page::new("Create user, or set password", form(cx, &[], fields, "Save"));
    Ok(page.below("Users", LIST).command(command(cx, "create")))
}

pub(super) async fn create(cx: &Context<'_>) -> Result<Done> {
    let user = cx.required("name")?;
    let own = (user.to_owned(), cx.required("password")?.to_owned());
    let hash = move || users::credentials(&own.0, &own.1);
    let credentials = cx.console.options.users.hash_new_password(&cx.user.tenant, hash).await;
    let credentials = credentials.map_err(|error| Error::unavailable(error.to_string()))?;
    let inherited = users::orphaned_acls(&cx.client, user).await;
    users::create(&cx.client, user, credentials).await?;
    Ok(Done::new(
        LIST,
        followed_by(format!("{user} can log in."), inherited),
        command(cx, "create"),
    ))
}

fn followed_by(text: String, more: Option<String>) -> String {
    more.map(|more| format!("{text} {more}")).unwrap_or(text)
}

fn rotate_command(cx: &Context<'_>) -> Command {
    let command = cx.admin_command("user rotate").argument(cx.text_or("name", "NAME"));
    command.option("--overlap", cx.text_or("overlap", "1h"))
}

pub(super) fn rotate_form(cx: &Context<'_>) -> Result<Page> {
    let fields = html! {
        (password("password", "New password"))
        (input(cx, "overlap", "Overlap", "How long the former password stays valid: 1h by default, at most 30days."))
    };
    let title = format!("Rotate the password of {}", cx.required("name")?);
    let page = Page::new(&title, form(cx, &["name"], fields, "Rotate"));
    Ok(page.below("Users", LIST).command(rotate_command(cx)))
}

pub(super) async fn rotate(cx: &Context<'_>) -> Result<Done> {
    let overlap = humantime::parse_duration(cx.text_or("overlap", "1h"));
    let overlap = overlap.map_err(|_| Error::invalid("The overlap is not a time such as 1h."))?;
    let request = RotatePassword {
        name: cx.required("name")?.to_owned(),
        password: Secret(cx.required("password")?.to_owned()),
        overlap_ms: u64::try_from(overlap.as_millis()).unwrap_or(u64::MAX),
        dry_run: None,
    };
    let end = cx.api().call(request).await?.overlap_end;
    let text = format!("{} has a new password. The former one ends at {end}.", cx.text("name"));
    Ok(Done::new(LIST, text, rotate_command(cx)))
}

pub(super) fn delete_form(cx: &Context<'_>) -> Result<Page> {
    let text = html! { strong { (name(cx.required("name")?)) } " will no longer be able to log in, and the user's connections are closed. The \
    user's ACLs are kept, and apply to a new user of that name." };
    let page = Page::new("Delete user", deletion(cx, &["name"], text, "Delete user"));
    Ok(page.below("Users", LIST).command(command(cx, "delete")))
}

pub(super) async fn delete(cx: &Context<'_>) -> Result<Done> {
    let user = cx.confirmed("name")?;
    users::delete(&cx.client, user).await?;
    let left = users::orphaned_acls(&cx.client, user).await;
    Ok(Done::new(LIST, followed_by(format!("Deleted {user}."), left), command(cx, "delete")))
}
