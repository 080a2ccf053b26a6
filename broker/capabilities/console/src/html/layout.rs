//! The layout that all pages share.

use axum::http::StatusCode;
use axum::response::{Html, IntoResponse as _, Response};
use maud::{DOCTYPE, Markup, html};

use super::format::clip;
use super::widgets::{command, name};
use crate::command::Command;
use crate::context::Context;
use crate::done::Done;
use crate::error::{Error, Result};
use crate::navigation::{FIND, SECTIONS, Section};

/// Messages may quote what a user has entered.
const MESSAGE_BYTES_MAX: usize = 1_000;

#[derive(Debug, Default)]
pub(crate) struct Page {
    title: String,
    /// What it belongs to: a name, and its address.
    parent: Option<(String, String)>,
    actions: Vec<Markup>,
    body: Markup,
    commands: Vec<Command>,
    /// Why it does not show all that was asked for.
    refusal: Option<Error>,
}

impl Page {
    pub(crate) fn new(title: &str, body: Markup) -> Self {
        Self { title: name(title), body, ..Self::default() }
    }

    pub(crate) fn below(self, parent: &str, href: &str) -> Self {
        Self { parent: Some((name(parent), href.to_owned())), ..self }
    }

    pub(crate) fn refused(self, error: Error) -> Self {
        Self { refusal: Some(error), ..self }
    }

    /// A button beside the title, for those who may use it.
    pub(crate) fn action(mut self, is_offered: bool, text: &str, href: &str) -> Self {
        self.actions.extend(is_offered.then(|| super::widgets::button(text, href)));
        self
    }

    /// A command that shows or does the same.
    pub(crate) fn command(mut self, command: impl Into<Option<Command>>) -> Self {
        self.commands.extend(command.into());
        self
    }
}

/// The parts of a page that depend on the request instead of the route.
#[derive(Debug)]
pub(crate) struct Frame {
    pub(crate) has_session: bool,
    /// The change that redirected to this page.
    pub(crate) done: Option<Done>,
    /// Why the change that was asked for was not made.
    pub(crate) refusal: Option<Error>,
}

pub(crate) fn respond(cx: &Context<'_>, mut frame: Frame, page: Result<Page>) -> Response {
    let mut page = page
        .unwrap_or_else(|error| Page::new(title_of(frame.refusal.get_or_insert(error)), html! {}));
    frame.refusal = frame.refusal.or_else(|| page.refusal.take());
    let body = html! {
        a.skip href="#main" { "Skip to the content" }
        (sidebar(cx, frame.has_session))
        main #main {
            div.heading {
                div {
                    @if let Some((parent, href)) = &page.parent { a.parent href=(href) { (parent) } }
                    h1 { (page.title) }
                }
                div.actions {
                    button #pause type="button" hidden { "Pause updates" }
                    @for action in &page.actions { (action) }
                }
            }
            (crate::inspection::banner(cx))
            p #stale .notice.warn role="status" hidden { "This page is out of date: the broker does not respond, or your session has ended." }
            @if let Some(done) = &frame.done {
                div.notice.good role="status" {
                    (clip(&done.message, MESSAGE_BYTES_MAX))
                    @if let Some(same) = &done.command { (command(same)) }
                }
            }
            @if let Some(error) = &frame.refusal { (refusal(error)) }
            (page.body)
            @if !page.commands.is_empty() {
                section #commands { h2 { "As a command" } @for same in &page.commands { (command(same)) } }
            }
        }
    };
    document(frame.refusal.map_or(StatusCode::OK, |error| error.status), &page.title, &body)
}

fn sidebar(cx: &Context<'_>, has_session: bool) -> Markup {
    let is_current = |section: &Section| section.has(cx.path);
    let user = &cx.user;
    html! {
        header.sidebar {
            (brand())
            form.find action=(FIND) role="search" aria-label="Cluster" {
                input type="search" name="q" value=[(cx.path == FIND).then(|| cx.text("q"))] aria-label="Find a topic, group or user" placeholder="Find…" required autocomplete="off" autocapitalize="off" spellcheck="false";
            }
            nav aria-label="Sections" { @for section in SECTIONS.iter().filter(|section| (section.is_offered)(cx)) {
                a href=(section.path) aria-current=[is_current(section).then_some("true")] { (section.name) }
            } }
            div.account {
                span { "Broker " (cx.console.options.usages.metadata.broker_id()) }
                @if let Some(operator) = user.principal.inspector() {
                    strong { (name(operator.name())) " in " (user.tenant) }
                } @else if user.principal != strandline_security::Principal::anonymous() {
                    strong { @if !user.tenant.is_none() { (user.tenant) "/" } (name(user.principal.name())) }
                }
                @if has_session {
                    form method="post" action="/console/logout" {
                        input type="hidden" name="csrf" value=(cx.csrf);
                        button { "Log out" }
                    }
                }
            }
        }
    }
}

fn brand() -> Markup {
    html! { a.brand href="/" { img src="/console/icon.svg" alt="" width="24" height="24"; "Strandline" } }
}

pub(crate) fn refusal(error: &Error) -> Markup {
    html! { div.notice.bad role="alert" { (clip(&error.message, MESSAGE_BYTES_MAX)) } }
}

fn title_of(error: &Error) -> &'static str {
    match error.status {
        StatusCode::FORBIDDEN => "Not allowed",
        StatusCode::NOT_FOUND => "Not found",
        StatusCode::SERVICE_UNAVAILABLE => "Not available",
        _ => "Not possible",
    }
}

/// A standalone page that reveals nothing about the cluster.
pub(crate) fn alone(status: StatusCode, title: &str, body: &Markup) -> Response {
    document(status, title, &html! { main.alone.card { (brand()) h1 { (title) } (body) } })
}

pub(crate) fn failure(error: &Error) -> Response {
    alone(error.status, title_of(error), &refusal(error))
}

fn document(status: StatusCode, title: &str, body: &Markup) -> Response {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " · Strandline" }
                link rel="icon" href="/console/icon.svg";
                link rel="stylesheet" href="/console/console.css";
                script type="module" src="/console/console.js" {}
            }
            body { (body) }
        }
    };
    (status, Html(page.into_string())).into_response()
}
