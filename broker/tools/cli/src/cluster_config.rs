//! `strandline cluster config`: the settings of running brokers.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use serde_json::json;

use super::arguments::BrokerConfig;
use super::configs::{self, Owner, source_name};
use super::output::{report, table};
use super::topic::changes;

pub(super) async fn run(arguments: BrokerConfig) -> Result<()> {
    let BrokerConfig { bootstrap, output, broker, set, unset } = arguments;
    let (changes, client) = (changes(&set, &unset)?, bootstrap.connect().await?);
    if !changes.is_empty() {
        let names: Vec<String> = changes.iter().map(|(name, _)| name.clone()).collect();
        configs::alter_humane(&client, Owner::Broker(broker), changes, false).await?;
        let place = broker.map_or_else(|| "all brokers".to_owned(), |id| format!("broker {id}"));
        let mut text = format!("changed {} on {place}", names.join(", "));
        if broker.is_none() {
            let checked = configs::overridden(&client, &names).await;
            let checked = checked.context("the change was made, but a broker cannot be checked")?;
            text.extend(checked.map(|exceptions| format!(". {exceptions}")));
        }
        return Ok(report(output.output, &json!({ "broker": broker, "changed": names }), text)?);
    }
    let first = client.metadata(Some(&[])).await?.brokers.iter().map(|of| of.node_id).min();
    let broker = broker.or(first).context("no broker is up")?;
    let described = configs::describe(&client, Owner::Broker(Some(broker))).await?;
    let rows = described.iter().map(|of| {
        let value = if of.is_sensitive { Some("[hidden]") } else { of.value.as_deref() };
        let row = vec![
            json!(*of.name),
            json!(source_name(of.config_source)),
            json!(!of.read_only),
            json!(value),
        ];
        (&of.name, row)
    });
    let rows: Vec<_> = rows.collect::<BTreeMap<_, _>>().into_values().collect();
    Ok(table(output.output, &["SETTING", "SOURCE", "DYNAMIC", "VALUE"], &rows)?)
}
