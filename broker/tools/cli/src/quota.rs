//! `strandline quota`: limits of users, clients and addresses.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use strandline_admin::quotas::{self, Entity, limit, list, removal};
use strandline_client::Client;
use strandline_protocol::messages::alter_client_quotas_request::OpData;

use super::arguments::{DataFormat, Quota, QuotaCommand, QuotaEntity};
use super::output::{report, table, would};

const COLUMNS: [&str; 5] = ["USER", "CLIENT-ID", "IP", "QUOTA", "VALUE"];

pub(super) async fn run(arguments: Quota) -> Result<()> {
    let client = arguments.target.connect().await?;
    let format = arguments.output.output;
    match arguments.command {
        QuotaCommand::List => {
            let rows: Vec<Vec<Value>> = list(&client).await?.into_iter().map(row).collect();
            Ok(table(format, &COLUMNS, &rows)?)
        }
        QuotaCommand::Set { entity, set, dry_run } => {
            let ops = set.iter().map(|text| limit(text)).collect::<Result<_>>()?;
            alter(&client, format, &entity, ops, dry_run).await
        }
        QuotaCommand::Delete { entity, mut names, dry_run } => {
            names.iter().try_for_each(|name| quotas::check_name(name))?;
            if names.is_empty() {
                let wanted = names_of(&entity);
                let found = list(&client).await?.into_iter().filter(|of| of.entity == wanted);
                names = found.map(|of| of.name).collect();
                ensure!(
                    !names.is_empty(),
                    "no quota is set for this entity; list quotas with: strandline quota list"
                );
            }
            let ops = names.iter().map(|name| removal(name)).collect();
            alter(&client, format, &entity, ops, dry_run).await
        }
    }
}

fn row(quota: quotas::Quota) -> Vec<Value> {
    // Print whole numbers without a fraction.
    let value = if quota.value.fract() == 0.0 && quota.value.abs() < 1e15 {
        #[expect(clippy::cast_possible_truncation, reason = "it is a whole number in this range")]
        let whole = quota.value as i64;
        json!(whole)
    } else {
        json!(quota.value)
    };
    quota.entity.into_iter().map(Value::from).chain([json!(quota.name), value]).collect()
}

fn names_of(entity: &QuotaEntity) -> Entity {
    [entity.user.clone(), entity.client_id.clone(), entity.ip.clone()]
}

async fn alter(
    client: &Client,
    format: DataFormat,
    entity: &QuotaEntity,
    ops: Vec<OpData>,
    dry_run: bool,
) -> Result<()> {
    let values: BTreeMap<String, Option<f64>> =
        ops.iter().map(|op| (op.key.to_string(), (!op.remove).then_some(op.value))).collect();
    quotas::alter_or_check(client, &names_of(entity), ops, dry_run).await?;
    if dry_run {
        let steps = values.iter().map(|(name, value)| match value {
            Some(value) => format!("set {name} to {value}"),
            None => format!("delete {name}"),
        });
        return would(format, steps.collect::<Vec<_>>().join(", "));
    }
    let QuotaEntity { user, client_id, ip } = entity;
    let result = json!({ "user": user, "client_id": client_id, "ip": ip, "quotas": values });
    Ok(report(format, &result, "the quotas now apply on all brokers")?)
}
