//! Erasures, and what each waits for.

use maud::html;
use strandline_admin_api::types::{ErasureState, ListErasures};

use crate::context::Context;
use crate::error::Result;
use crate::html::format::time;
use crate::html::layout::Page;
use crate::html::paging;
use crate::html::table::table;
use crate::html::widgets::{badge, empty, live};

pub(super) async fn list(cx: &Context<'_>) -> Result<Page> {
    let mut erasures = cx.api().all(ListErasures::default()).await?;
    erasures.reverse();
    let (shown, pager) = paging::page(cx, &erasures, |of| of.to_string().len())?;
    let rows = shown.iter().map(|of| {
        let tone = match of.state {
            ErasureState::Running => "plain",
            ErasureState::Blocked => "bad",
            ErasureState::Completed => "good",
        };
        html! {
            th scope="row" { (of.subject()) }
            td { (badge(tone, of.state.word())) @if of.overdue { " " (badge("bad", "overdue")) } }
            td { (time(of.requested_ms)) " by " (of.requested_by) }
            td { (time(of.deadline_ms)) }
            td { @if let Some(completed_ms) = of.completed_ms { (time(completed_ms)) } }
            td { (of.waits_for().join(", ")) }
        }
    });
    let columns = ["Subject", "State", "Requested", "Deadline", "Completed", "Waits for"];
    let body = live(html! {
        @if erasures.is_empty() { (empty("No erasures", "Deleting a tenant, or a topic with --erase, removes its records from every disk and object.")) }
        @else { (table("Erasures", &columns, rows)) (pager) }
    });
    Ok(Page::new("Erasures", body).command(cx.curl("/v1/erasures")))
}
