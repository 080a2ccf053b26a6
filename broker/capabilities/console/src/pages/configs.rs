//! The configs of a topic, with their defaults and sources.

use maud::{Markup, html};
use strandline_admin::configs::{self, Owner};
use strandline_admin::topics::{self, SET_ON_TOPIC};
use strandline_protocol::messages::describe_configs_response::DescribeConfigsResourceResult as Config;
use strandline_security::{Operation, Resource};
use strandline_settings::registry::topic_setting;
use strandline_settings::{Setting, Unit, humane_bytes, humane_milliseconds};

use super::topic::{address, tabbed};
use crate::command::Command;
use crate::context::Context;
use crate::done::Done;
use crate::error::{Error, Result};
use crate::html::form::{checkbox, form, input};
use crate::html::format::{UNKNOWN, clip};
use crate::html::layout::Page;
use crate::html::table::table;
use crate::html::widgets::{badge, figures};
use crate::html::{losses, url};

fn shown(setting: &str, value: Option<&str>) -> String {
    humane(topic_setting(setting), value)
}

/// A value with the unit of its setting.
pub(super) fn humane(setting: Option<&Setting>, value: Option<&str>) -> String {
    let unit = setting.map(|setting| setting.unit);
    match (unit, value.and_then(|value| value.parse::<i64>().ok())) {
        (Some(Unit::Bytes | Unit::Milliseconds), Some(i64::MAX)) => "no limit".to_owned(),
        (Some(Unit::Bytes), Some(bytes @ 1..)) => humane_bytes(bytes),
        (Some(Unit::Milliseconds), Some(ms @ 1..)) => humane_milliseconds(ms),
        _ => clip(value.filter(|value| !value.is_empty()).unwrap_or(UNKNOWN), 200),
    }
}

/// The value that it has unless it is set on the topic.
fn default(config: &Config) -> String {
    if config.config_source != SET_ON_TOPIC {
        return shown(&config.name, config.value.as_deref());
    }
    let Some(next) = config.synonyms.iter().find(|synonym| synonym.source != SET_ON_TOPIC) else {
        let own = topic_setting(&config.name).map(|of| of.default_value(&Default::default()));
        return shown(&config.name, own.and_then(|value| value.text()).as_deref());
    };
    // A setting of the broker may have another unit.
    match next.name.ends_with(".hours") || next.name.ends_with(".minutes") {
        true => format!("{}={}", next.name, next.value.as_deref().unwrap_or_default()),
        false => shown(&config.name, next.value.as_deref()),
    }
}

pub(super) fn source(config: &Config) -> Markup {
    let name = configs::source_name(config.config_source);
    match config.config_source {
        SET_ON_TOPIC => badge("good", name),
        2..=4 => badge("plain", name),
        _ => html! { span.muted { (name) } },
    }
}

pub(super) async fn list(cx: &Context<'_>) -> Result<Page> {
    let topic = cx.required("topic")?;
    let mut all = topics::configs(&cx.client, topic).await?;
    all.sort_by_key(|config| (config.config_source != SET_ON_TOPIC, config.name.clone()));
    let rows = all.iter().map(|config| html! {
        th scope="row" { a href=(url("/console/topic/config", &[("topic", topic), ("config", &config.name)])) { (config.name) } }
        td { code { (shown(&config.name, config.value.as_deref())) } } td { code { (default(config)) } } td { (source(config)) }
    });
    let body = table("Configs", &["Config", "Value", "~Default", "~Source"], rows);
    Ok(tabbed(cx, &body).command(cx.command("topic describe").argument(topic)))
}

fn alteration(cx: &Context<'_>) -> Command {
    let command = cx.command("topic alter").argument(cx.text("topic"));
    match cx.text("unset").is_empty() {
        true => command.option(
            "--set",
            &format!("{}={}", cx.text("config"), cx.given("value").unwrap_or("VALUE").trim()),
        ),
        false => command.option("--unset", cx.text("config")),
    }
}

pub(super) async fn edit(cx: &Context<'_>) -> Result<Page> {
    let topic = cx.required("topic")?;
    let config = topics::configs(&cx.client, topic)
        .await?
        .into_iter()
        .find(|of| *of.name == *cx.text("config"));
    let config = config.ok_or_else(|| Error::not_found("Topics have no such config."))?;
    let losses = losses::of_config(cx, Owner::Topic(topic)).await?;
    let fields = html! {
        (input(cx, "value", "New value", "Times and sizes may have a unit, such as 7d or 64MiB."))
        (checkbox(cx, "unset", "Use the default instead"))
        (losses)
    };
    let body = html! {
        @if let Some(setting) = topic_setting(&config.name) { p.prose { (setting.doc) " " (setting.stored_data) } }
        (figures([("Value", html! { (shown(&config.name, config.value.as_deref())) }), ("Default", html! { (default(&config)) })]))
        @if cx.may(Operation::AlterConfigs, Resource::topic(topic)) { (form(cx, &["topic", "config"], fields, "Save")) }
    };
    Ok(Page::new(&config.name, body).below(topic, &address(cx, "/configs")).command(alteration(cx)))
}

pub(super) async fn alter(cx: &Context<'_>) -> Result<Done> {
    let text = losses::alter_config(cx, Owner::Topic(cx.required("topic")?)).await?;
    Ok(Done::new(address(cx, "/configs"), text, alteration(cx)))
}
