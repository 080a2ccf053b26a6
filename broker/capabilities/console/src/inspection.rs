//! Shows the operator the pages of a tenant. A cookie names the tenant until the operator leaves it.

use axum::response::{IntoResponse as _, Redirect, Response};
use maud::{Markup, html};
use strandline_security::{InspectionError, inspect};

use crate::context::Context;
use crate::error::{Error, Result};
use crate::html::widgets::notice;
use crate::node::User;
use crate::request::Incoming;

/// Enters the tenant in the parameter `tenant`, or without it leaves the present one.
pub(crate) const PATH: &str = "/console/inspect";

/// The end of the cookie's name.
const COOKIE: &str = "-tenant";

pub(crate) fn switch(incoming: &Incoming<'_>, user: &User) -> Result<Response> {
    let tenant = incoming.parameters.text("tenant");
    let next = if tenant.is_empty() { "/" } else { "/console/topics" };
    if !tenant.is_empty() {
        enter(incoming, user, tenant, PATH).map_err(|error| match error {
            InspectionError::Forbidden => Error::forbidden(error.to_string()),
            _ => Error::not_found(error.to_string()),
        })?;
    }
    Ok(incoming.set_named_cookie(COOKIE, tenant, Redirect::to(next).into_response()))
}

/// The identity with which `user` gets the page `asked`. A cookie that is out of date, or that
/// another user of the browser has left, is ignored.
pub(crate) fn identity(incoming: &Incoming<'_>, user: User, asked: &str) -> Result<User> {
    let tenant =
        incoming.named_cookie(COOKIE).filter(|name| !name.is_empty() && user.tenant.is_none());
    match tenant.and_then(|tenant| enter(incoming, &user, tenant, asked).ok()) {
        Some(_) if incoming.is_post => Err(Error::forbidden(
            "Nothing can be changed while you inspect a tenant. Leave it first.",
        )),
        inspector => Ok(inspector.unwrap_or(user)),
    }
}

fn enter(
    incoming: &Incoming<'_>,
    user: &User,
    tenant: &str,
    asked: &str,
) -> Result<User, InspectionError> {
    let options = &incoming.console.options;
    let parts =
        (&*options.authorizer, &*options.usages.audit, &*options.usages.metadata.topology());
    let (tenant, principal) = inspect(parts, user.caller(), tenant, asked)?;
    Ok(User { tenant, principal, host: user.host })
}

pub(crate) fn banner(cx: &Context<'_>) -> Markup {
    html! { @if let Some(tenant) = cx.user.inspected() {
        (notice("warn", html! { span {
            "You are inspecting the tenant " strong { (tenant) } ". You cannot change it or read its records, and the audit log lists the pages that you open. "
            a href=(PATH) { "Leave " (tenant) }
        } }))
    } }
}
