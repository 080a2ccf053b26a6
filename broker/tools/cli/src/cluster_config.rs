//! `strandline cluster config`: the settings of running brokers.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use serde_json::json;
use strandline_admin_api::types::DeletingChange;

use super::arguments::BrokerConfig;
use super::configs::{self, Owner, source_name};
use super::output::{report, table};
use super::topic::changes;

pub(super) async fn run(arguments: BrokerConfig) -> Result<()> {
    let BrokerConfig { bootstrap, output, broker, set, unset, consent } = arguments;
    let (changes, client) = (changes(&set, &unset)?, bootstrap.connect().await?);
    if !changes.is_empty() {
        let names: Vec<String> = changes.iter().map(|(name, _)| name.clone()).collect();
        let owner = Owner::Broker(broker);
        let losses =
            super::preview::show(&client, &[owner], (DeletingChange::Alter, &changes), consent)
                .await?
                .losses;
        configs::alter_humane(&client, owner, changes, consent.dry_run).await?;
        let place = broker.map_or_else(|| "all brokers".to_owned(), |id| format!("broker {id}"));
        let verb = if consent.dry_run { "would change" } else { "changed" };
        let mut text = format!("{verb} {} on {place}", names.join(", "));
        if broker.is_none() && !consent.dry_run {
            let checked = configs::overridden(&client, &names).await;
            let checked = checked.context("the change was made, but a broker cannot be checked")?;
            text.extend(checked.map(|exceptions| format!(". {exceptions}")));
        }
        let result = json!({ "broker": broker, "changed": names, "losses": losses, "dry_run": consent.dry_run });
        return Ok(report(output.output, &result, text)?);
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
