//! The subjects of the schema registry, their versions, and the differences between two of them.

use maud::{Markup, html};
use strandline_registry::Document;
use strandline_schema::{Format, Line, readable};

use crate::context::Context;
use crate::error::Result;
use crate::html::form::{filter, input};
use crate::html::format::{clip, time};
use crate::html::layout::Page;
use crate::html::table::table;
use crate::html::widgets::{badge, copy_button, empty, figures, name};
use crate::html::{paging, url};

const LIST: &str = "/console/schemas";

/// What a page shows of a schema or a diff; its command prints all of it.
const TEXT_BYTES_MAX: usize = 24 << 10;

fn address(subject: &str, version: Option<i32>) -> String {
    match version {
        Some(number) => {
            url("/console/schema", &[("subject", subject), ("version", &number.to_string())])
        }
        None => url("/console/schema", &[("subject", subject)]),
    }
}

fn subject_of(document: &Document) -> &str {
    document.subject.as_deref().unwrap_or_default()
}

fn type_name(document: &Document) -> &'static str {
    match document.format() {
        Ok(Format::Avro) => "Avro",
        Ok(Format::Protobuf) => "Protobuf",
        _ => "JSON Schema",
    }
}

pub(super) async fn list(cx: &Context<'_>) -> Result<Page> {
    let (mut all, wanted) = (cx.registry().subjects(false).await?, cx.text("name").to_lowercase());
    let is_empty = all.is_empty();
    all.retain(|latest| subject_of(latest).to_lowercase().contains(&wanted));
    let (shown, pager) = paging::page(cx, &all, |latest| 4 * subject_of(latest).len())?;
    let rows = shown.iter().map(|latest| {
        html! {
            th scope="row" { a href=(address(subject_of(latest), None)) { (name(subject_of(latest))) } }
            td { (type_name(latest)) } td.n { (latest.version.unwrap_or_default()) } td.n { (latest.id.unwrap_or_default()) }
        }
    });
    let body = match is_empty {
        true => empty(
            "No schemas yet",
            html! {
                "Set schema.registry.url of your serializers to the path " code { "/registry" }
                " of this address, or use " code { "strandline schema register" } "."
            },
        ),
        false => html! {
            (filter(cx, &[], input(cx, "name", "Subject contains", ""), "Filter"))
            (table("Subjects", &["Subject", "Type", "#Latest version", "#Id"], rows)) (pager)
        },
    };
    Ok(Page::new("Schemas", body).command(cx.admin_command("schema list")))
}

pub(super) async fn describe(cx: &Context<'_>) -> Result<Page> {
    let (registry, subject, number) = (cx.registry(), cx.required("subject")?, cx.text("version"));
    let shown =
        registry.version(subject, cx.text_or("version", "latest"), !number.is_empty()).await?;
    let (level, mut versions) = (registry.level(subject).await?, registry.versions(subject).await?);
    versions.reverse();
    let (listed, pager) = paging::page(cx, &versions, |_| 6 * subject.len())?;
    let rows = listed.iter().map(|version| {
        let at = versions.partition_point(|other| other.version >= version.version);
        version_row(subject, version, versions.get(at))
    });
    let references = shown.references.iter().take(paging::ROWS_MAX).map(|of| {
        html! { th scope="row" { (clip(&of.name, 100)) } td { a href=(address(&of.subject, Some(of.version))) { (name(&of.subject)) } } td.n { (of.version) } }
    });
    let text = readable(shown.format()?, &shown.schema);
    let body = html! {
        (figures([
            ("Type", html! { (type_name(&shown)) }),
            ("Version", html! { (shown.version.unwrap_or_default()) @if shown.deleted { " " (badge("warn", "Deleted")) } }),
            ("Id", html! { (shown.id.unwrap_or_default()) }),
            ("Compatibility", html! { (level.name().to_lowercase().replace('_', " ")) }),
        ]))
        h2 { "Schema" }
        div.bytes {
            pre role="region" aria-label="Schema" tabindex="0" { (clip(&text, TEXT_BYTES_MAX)) }
            @if text.len() <= TEXT_BYTES_MAX { (copy_button("schema")) }
        }
        @if text.len() > TEXT_BYTES_MAX { p.muted { "Only the beginning is shown. The command below prints all of it." } }
        @if references.len() > 0 { h2 { "References" } (table("References", &["Name", "Subject", "#Version"], references)) }
        h2 { "Versions" } (table("Versions", &["Version", "#Id", "Registered", "Changes"], rows)) (pager)
    };
    let command =
        cx.admin_command("schema get").argument(subject).optional("--schema-version", number);
    Ok(Page::new(subject, body).below("Schemas", LIST).command(command))
}

fn version_row(subject: &str, version: &Document, previous: Option<&Document>) -> Markup {
    let number = version.version.unwrap_or_default();
    html! {
        th scope="row" {
            a href=(address(subject, Some(number))) { "Version " (number) }
            @if version.deleted { " " (badge("warn", "Deleted")) }
        }
        td.n { (version.id.unwrap_or_default()) } td { (time(version.ts.unwrap_or_default())) }
        td {
            @if let Some(old) = previous.and_then(|previous| previous.version) {
                @let fields = [("subject", subject), ("old", &old.to_string()), ("new", &number.to_string())];
                a href=(url("/console/schema/diff", &fields)) { "Compare with " (old) }
            }
        }
    }
}

pub(super) async fn diff(cx: &Context<'_>) -> Result<Page> {
    let subject = cx.required("subject")?;
    let [old, new] =
        [cx.required_number::<u32>("old")?, cx.required_number("new")?].map(|of| of.to_string());
    let text = async |number: &str| -> Result<String> {
        let document = cx.registry().version(subject, number, true).await?;
        Ok(readable(document.format()?, &document.schema))
    };
    let (old_text, new_text) = (text(&old).await?, text(&new).await?);
    let lines =
        cx.console.blocking.run(move || strandline_schema::diff(&old_text, &new_text)).await;
    let (lines, mut room) = (lines.unwrap_or_default(), Some(TEXT_BYTES_MAX));
    let fits = |line: &&Line| {
        room = room.and_then(|room| room.checked_sub(line.to_string().len() + 32));
        room.is_some()
    };
    let shown: Vec<&Line> = lines.iter().take_while(fits).collect();
    let fields =
        html! { (input(cx, "old", "From version", "")) (input(cx, "new", "To version", "")) };
    let body = html! {
        (filter(cx, &["subject"], fields, "Compare"))
        @if lines.is_empty() { p { "The two versions have the same text." } } @else {
            div.bytes { pre role="region" aria-label="Differences" tabindex="0" {
                @for line in &shown {
                    @match line {
                        Line::Added(_) => span.good { (line.to_string()) },
                        Line::Removed(_) => span.bad { (line.to_string()) },
                        _ => (line.to_string()),
                    }
                    "\n"
                }
            } }
        }
        @if shown.len() < lines.len() { p.muted { "Only the beginning is shown. The command below prints all of it." } }
    };
    let command = cx.admin_command("schema diff").argument(subject).argument(&old).argument(&new);
    Ok(Page::new(&format!("From version {old} to {new}"), body)
        .below(subject, &address(subject, None))
        .command(command))
}
