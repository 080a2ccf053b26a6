//! Finds topics, groups and users by a part of their name.

use maud::{Markup, html};
use strandline_admin::users;
use strandline_security::{Operation, Resource};

use super::{groups, topics};
use crate::context::Context;
use crate::error::Result;
use crate::html::format::count;
use crate::html::layout::Page;
use crate::html::table::table;
use crate::html::url;
use crate::html::widgets::{empty, name};

/// Results of each kind, and the bytes of their names. Longer names cannot be linked within the size
/// of a page.
const RESULTS_MAX: usize = 15;
const NAME_BYTES_MAX: usize = 3_000;

pub(super) async fn page(cx: &Context<'_>) -> Result<Page> {
    let wanted = cx.text("q").trim();
    let users = async {
        let may_list = cx.may(Operation::Describe, Resource::CLUSTER);
        Ok(if may_list { users::list(&cx.client).await? } else { Vec::new() })
    };
    let (topics, groups, users) = tokio::try_join!(topics::all(cx), groups::all(cx), users)?;
    let sections = [
        section(
            wanted,
            ("Topics", "/console/topics"),
            topics.iter().map(topics::name_of),
            |topic| url("/console/topic", &[("topic", topic)]),
        ),
        section(
            wanted,
            ("Groups", "/console/groups"),
            groups.groups.iter().map(|of| &*of.id),
            |group| groups::address("", group),
        ),
        section(wanted, ("Users", "/console/users"), users.iter().map(|of| &*of.name), |user| {
            url("/console/users", &[("q", user)])
        }),
    ];
    let body = html! {
        (groups::silent_brokers(&groups))
        @for found in sections.iter().flatten() { (found) }
        @if sections.iter().all(Option::is_none) {
            (empty("Nothing was found", "No topic, group or user that you may see has this text in its name."))
        }
    };
    Ok(Page::new(&format!("Search for “{wanted}”"), body))
}

/// The names that contain `wanted` in any letter case, those that begin with it first.
fn section<'a>(
    wanted: &str,
    (title, list): (&str, &str),
    names: impl Iterator<Item = &'a str>,
    address: impl Fn(&str) -> String,
) -> Option<Markup> {
    let lower = wanted.to_lowercase();
    let ranked = names.filter_map(|name| Some((name.to_lowercase().find(&lower)? > 0, name)));
    let mut found: Vec<_> = ranked.collect();
    found.sort_unstable();
    let mut bytes = 0;
    let shown = found.iter().take(RESULTS_MAX).take_while(|(_, name)| {
        bytes += name.len();
        bytes <= NAME_BYTES_MAX
    });
    let rows: Vec<_> = shown
        .map(|(_, of)| html! { th scope="row" { a href=(address(of)) { (name(of)) } } })
        .collect();
    let has_more = rows.len() < found.len();
    (!found.is_empty()).then(|| html! {
        h2 { (title) } (table(title, &["Name"], rows))
        @if has_more { p { a href=(url(list, &[("q", wanted)])) { "Show all " (count(found.len())) " " (title.to_lowercase()) } } }
    })
}
