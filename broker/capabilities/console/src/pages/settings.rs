//! The settings of a broker, and changes of those that apply without a restart.

use maud::html;
use strandline_admin::configs::{self, Owner};
use strandline_protocol::messages::describe_configs_response::DescribeConfigsResourceResult as Config;
use strandline_security::Operation;
use strandline_settings::registry::broker_setting;

use super::configs::{humane, source};
use crate::command::Command;
use crate::context::Context;
use crate::done::Done;
use crate::error::{Error, Result};
use crate::html::form::{checkbox, filter, form, input, select};
use crate::html::layout::Page;
use crate::html::paging;
use crate::html::table::table;
use crate::html::widgets::{empty, figures, notice};
use crate::html::{losses, url};

const LIST: &str = "/console/cluster/settings";

/// Kafka's number for the source of a default value.
const DEFAULT: i8 = 5;

/// The parameter `broker`, or else this one.
fn broker(cx: &Context<'_>) -> Result<i32> {
    Ok(cx.number("broker")?.unwrap_or_else(|| cx.console.options.usages.metadata.broker_id()))
}

async fn described(cx: &Context<'_>) -> Result<Vec<Config>> {
    cx.require_operator(Operation::DescribeConfigs)?;
    Ok(configs::describe(&cx.client, Owner::Broker(Some(broker(cx)?))).await?)
}

fn shown(config: &Config) -> String {
    match config.is_sensitive {
        true => "hidden".to_owned(),
        false => humane(broker_setting(&config.name), config.value.as_deref()),
    }
}

pub(super) async fn list(cx: &Context<'_>) -> Result<Page> {
    let (mut all, broker) = (described(cx).await?, broker(cx)?.to_string());
    all.retain(|config| cx.matches(&config.name));
    all.sort_by_key(|config| (config.config_source == DEFAULT, config.name.clone()));
    let (configs, pager) =
        paging::page(cx, &all, |config| config.name.len() + shown(config).len())?;
    let rows = configs.iter().map(|config| html! {
        th scope="row" { a href=(url("/console/cluster/setting", &[("broker", &broker), ("config", &config.name)])) { (config.name) } }
        td.value { code { (shown(config)) } } td { (source(config)) } td { @if config.read_only { "with a restart" } @else { "at run time" } }
    });
    let topology = cx.console.options.usages.metadata.topology();
    let ids: Vec<String> = topology.live_brokers().map(|of| of.broker_id.to_string()).collect();
    cx.fill_in("broker", &broker);
    let fields = html! { (select(cx, "broker", "Broker", ids.iter().map(|id| (&**id, &**id)))) (input(cx, "q", "Name contains", "")) };
    let body = html! {
        (filter(cx, &[], fields, "Filter"))
        @if configs.is_empty() { (empty("No setting matches the filter", "Try a shorter part of the name.")) }
        @else { (table("Settings", &["Setting", "Value", "~Source", "~Changes"], rows)) (pager) }
    };
    let page = Page::new("Broker settings", body).below("Cluster", "/console/cluster");
    Ok(page.command(cx.command("cluster config").option("--broker", &broker)))
}

/// The broker that a change is for; `None` for all of them.
fn scope(cx: &Context<'_>) -> Result<Option<i32>> {
    (!cx.text("only").is_empty()).then(|| broker(cx)).transpose()
}

fn alteration(cx: &Context<'_>) -> Result<Command> {
    let only = scope(cx)?.map(|id| id.to_string()).unwrap_or_default();
    let (command, config) =
        (cx.command("cluster config").optional("--broker", &only), cx.text("config"));
    Ok(match cx.text("unset").is_empty() {
        true => {
            command.option("--set", &format!("{config}={}", cx.text_or("value", "VALUE").trim()))
        }
        false => command.option("--unset", config),
    })
}

pub(super) async fn edit(cx: &Context<'_>) -> Result<Page> {
    let config = described(cx).await?.into_iter().find(|of| *of.name == *cx.text("config"));
    let config = config.ok_or_else(|| Error::not_found("Brokers have no such setting."))?;
    let (broker, is_editable) = (broker(cx)?, !config.read_only && !config.is_sensitive);
    let losses = losses::of_config(cx, Owner::Broker(scope(cx)?)).await?;
    let fields = html! {
        (input(cx, "value", "New value", "Times and sizes may have a unit, such as 7d or 64MiB."))
        (checkbox(cx, "only", &format!("Only on broker {broker}, instead of all brokers")))
        (checkbox(cx, "unset", "Undo an earlier change instead"))
        (losses)
    };
    let body = html! {
        @if let Some(setting) = broker_setting(&config.name) { p.prose { (setting.doc) } }
        (figures([("Value", html! { (shown(&config)) }), ("Source", source(&config))]))
        @if !is_editable { (notice("plain", "To change it, edit the broker's configuration and restart the broker.")) }
        @else if cx.may_operate(Operation::AlterConfigs) { (form(cx, &["broker", "config"], fields, "Save")) }
    };
    let page = Page::new(&config.name, body)
        .below("Broker settings", &url(LIST, &[("broker", &broker.to_string())]));
    Ok(page.command(is_editable.then(|| alteration(cx)).transpose()?))
}

pub(super) async fn alter(cx: &Context<'_>) -> Result<Done> {
    cx.require_operator(Operation::AlterConfigs)?;
    let config = cx.required("config")?;
    let owner = Owner::Broker(scope(cx)?);
    let mut text = losses::alter_config(cx, owner).await?;
    let next = url(LIST, &[("broker", &broker(cx)?.to_string()), ("q", config)]);
    if scope(cx)?.is_none() {
        let exceptions = configs::overridden(&cx.client, &[config.to_owned()]).await?;
        text.extend(exceptions.map(|exceptions| format!(" {exceptions}")));
    }
    Ok(Done::new(next, text, alteration(cx)?))
}
