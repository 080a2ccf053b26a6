//! ACLs.

use maud::{Markup, html};
use strandline_admin::acls::{
    self, ALLOW, CLUSTER, DENY, RESOURCE_TYPES, Rule, SUBJECT, TOPIC, TRANSACTIONAL_ID,
};
use strandline_admin_api::types::AclOperation;
use strandline_security::ANY_HOST;
use strandline_security::{Operation, Resource};

use crate::command::Command;
use crate::context::Context;
use crate::done::Done;
use crate::error::{Error, Result};
use crate::html::form::{confirmation, filter, form, input, select};
use crate::html::layout::Page;
use crate::html::paging;
use crate::html::table::table;
use crate::html::url;
use crate::html::widgets::{badge, empty, name};

const LIST: &str = "/console/rules";

/// The parameters that name a stored rule.
const EXACT: [&str; 7] =
    ["permission", "principal", "operation", "type", "pattern", "name", "host"];

const COLUMNS: [&str; 7] =
    ["Permission", "User", "Operation", "Resource", "Name", "Host", "Actions"];

fn cells(rule: &Rule) -> Markup {
    let [permission, rest @ ..] = rule.texts();
    html! { td { (badge(if rule.permission == DENY { "bad" } else { "good" }, &permission)) } @for text in rest { td { (name(&text)) } } }
}

pub(super) async fn list(cx: &Context<'_>) -> Result<Page> {
    if !cx.console.options.authorizer.has_rules() {
        let next = "Every user may do everything. Set authorizer.class.name and super.users to enable \
             ACLs.";
        return Ok(Page::new("ACLs", empty("ACLs are disabled", next)));
    }
    let mut all = acls::list(&cx.client, None).await?;
    let (has_any, may_change) = (!all.is_empty(), cx.may(Operation::Alter, Resource::CLUSTER));
    all.retain(|rule| {
        rule.principal.contains(cx.text("q")) || rule.resource.name.contains(cx.text("q"))
    });
    let (shown, pager) = paging::page(cx, &all, |rule| {
        rule.principal.len() + rule.resource.name.len() + rule.host.len()
    })?;
    let rows = shown.iter().map(|rule| {
        let [permission, operation, kind, pattern] = [rule.permission, rule.operation, rule.resource.kind, rule.resource.pattern].map(|code| code.to_string());
        let values = [&permission, &rule.principal, &operation, &kind, &pattern, &rule.resource.name, &rule.host];
        let exact: Vec<_> = EXACT.into_iter().zip(values.map(String::as_str)).collect();
        html! { (cells(rule)) td.links { @if may_change { a href=(url("/console/rules/delete", &exact)) { "Delete" } } } }
    });
    let body = html! {
        @if has_any { (filter(cx, &[], input(cx, "q", "User or name contains", ""), "Filter")) }
        @if shown.is_empty() { (empty("No ACLs", "Add an ACL to control what a user may do with a topic or group.")) }
        @else { (table("ACLs", &COLUMNS, rows)) (pager) }
    };
    Ok(Page::new("ACLs", body)
        .action(may_change, "Add ACL", "/console/rules/new")
        .command(cx.command("acl list")))
}

/// `None` for a rule that commands cannot name, such as one for a name that really ends with `*`.
fn command(cx: &Context<'_>, verb: &str, rule: &Rule) -> Option<Command> {
    let [_, user, operation, kind, resource, host] = rule.texts();
    let user = if acls::principal(&user) == rule.principal { &user } else { &rule.principal };
    let command = cx
        .command(&format!("acl {verb}"))
        .argument(user)
        .argument(&operation)
        .option("--host", &host);
    let is_named = acls::Resource::named(rule.resource.kind, &resource) == rule.resource;
    match rule.resource.kind {
        CLUSTER => {
            (is_named && resource == Resource::CLUSTER.name).then(|| command.flag("--cluster"))
        }
        TOPIC..=TRANSACTIONAL_ID | SUBJECT => {
            is_named.then(|| command.option(&format!("--{kind}"), &resource))
        }
        _ => None,
    }
}

/// The rule in the form, with words in capitals for what is missing.
fn entered(cx: &Context<'_>) -> Rule {
    let kind = (TOPIC..=TRANSACTIONAL_ID)
        .chain([SUBJECT])
        .find(|kind| RESOURCE_TYPES[usize::from(kind.unsigned_abs())] == cx.text("type"));
    let kind = kind.unwrap_or(TOPIC);
    let operation = AclOperation::from_word(cx.text("operation")).unwrap_or(AclOperation::Read);
    Rule {
        permission: if cx.text("permission") == "deny" { DENY } else { ALLOW },
        principal: acls::principal(cx.text_or("user", "USER")),
        operation: operation.code(),
        resource: acls::Resource::named(
            kind,
            if kind == CLUSTER { Resource::CLUSTER.name } else { cx.text_or("name", "NAME") },
        ),
        host: cx.text_or("host", ANY_HOST).trim().to_owned(),
    }
}

fn creation(cx: &Context<'_>, rule: &Rule) -> Option<Command> {
    command(cx, &rule.texts()[0], rule)
}

pub(super) fn new(cx: &Context<'_>) -> Result<Page> {
    let same = |text: &'static str| (text, text);
    // `all` comes last, so that it is never granted by default.
    let (all, others) = AclOperation::VALUES.split_at(1);
    let operations = others.iter().chain(all).map(|operation| same(operation.word()));
    let fields = html! {
        (select(cx, "permission", "Permission", ["allow", "deny"].map(same)))
        (input(cx, "user", "User", "* means all users, and Group:NAME the members of a group."))
        (select(cx, "operation", "Operation", operations))
        (select(cx, "type", "Resource", ["topic", "group", "transactional-id", "subject", "cluster"].map(same)))
        (input(cx, "name", "Name", "logs-* matches all names with the prefix logs-. Leave empty for the cluster."))
        (input(cx, "host", "Host", "An address, or a range such as 10.0.0.0/8. Empty for all."))
    };
    let page = Page::new("Add ACL", form(cx, &[], fields, "Add ACL"));
    Ok(page.below("ACLs", LIST).command(creation(cx, &entered(cx))))
}

pub(super) async fn create(cx: &Context<'_>) -> Result<Done> {
    let rule = entered(cx);
    cx.required("user")?;
    if rule.resource.kind != CLUSTER {
        cx.required("name")?;
    }
    if !acls::is_host(&rule.host) {
        return Err(Error::invalid(
            "The host must be an IP address or a range such as 10.0.0.0/8, not a host name.",
        ));
    }
    let warnings = acls::create(&cx.client, std::slice::from_ref(&rule)).await?;
    let warning = warnings.first().map(|text| format!(" Warning: {text}.")).unwrap_or_default();
    Ok(Done::new(LIST, format!("Added the ACL.{warning}"), creation(cx, &rule)))
}

/// The rule that the parameters name.
fn exact(cx: &Context<'_>) -> Result<(Rule, Option<Command>)> {
    let (kind, pattern) = (cx.required_number("type")?, cx.required_number("pattern")?);
    let rule = Rule {
        permission: cx.required_number("permission")?,
        principal: cx.required("principal")?.to_owned(),
        operation: cx.required_number("operation")?,
        resource: acls::Resource { kind, pattern, name: cx.text("name").to_owned() },
        host: cx.required("host")?.to_owned(),
    };
    let deletion =
        command(cx, "delete", &rule).map(|of| of.option("--permission", &rule.texts()[0]));
    Ok((rule, deletion))
}

pub(super) fn delete_form(cx: &Context<'_>) -> Result<Page> {
    let (rule, deletion) = exact(cx)?;
    let body = html! {
        (table("ACL", &COLUMNS[..6], [cells(&rule)]))
        (confirmation(cx, &EXACT, "This deletes the ACL above, and no other.", "Delete ACL"))
    };
    Ok(Page::new("Delete ACL", body).below("ACLs", LIST).command(deletion))
}

pub(super) async fn delete(cx: &Context<'_>) -> Result<Done> {
    let (rule, deletion) = exact(cx)?;
    // In a request, some of these numbers would stand for any rule.
    if !acls::list(&cx.client, Some(&rule.principal)).await?.contains(&rule) {
        return Err(Error::not_found("There is no such ACL."));
    }
    acls::delete(&cx.client, &[rule]).await?;
    Ok(Done::new(LIST, "Deleted the ACL.", deletion))
}
