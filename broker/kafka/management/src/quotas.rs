//! Limits of users, clients and addresses.

use anyhow::{Result, bail, ensure};
use strandline_client::Client;
use strandline_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use strandline_protocol::messages::{AlterClientQuotasRequest, DescribeClientQuotasRequest};
use strandline_settings::parse_bytes;

use crate::answer::{assignment, check};

/// Stands for all that have no quota of their own.
pub const DEFAULT: &str = "*";

/// Kafka's names of what a quota is for.
pub const ENTITIES: [&str; 3] = ["user", "client-id", "ip"];

/// Quotas in bytes, which may have a unit.
pub const BYTES: [&str; 2] = ["producer_byte_rate", "consumer_byte_rate"];

/// All others.
pub const NUMBERS: [&str; 3] =
    ["request_percentage", "controller_mutation_rate", "connection_creation_rate"];

/// Whom a quota limits, in the order of [`ENTITIES`].
pub type Entity = [Option<String>; ENTITIES.len()];

/// A quota of the cluster.
#[derive(Debug)]
pub struct Quota {
    pub entity: Entity,
    pub name: String,
    pub value: f64,
}

/// The one spelling under which the quota of an IP address is stored; `None` if it is no address.
pub fn canonical_ip(address: &str) -> Option<String> {
    Some(address.parse::<std::net::IpAddr>().ok()?.to_canonical().to_string())
}

pub async fn list(client: &Client) -> Result<Vec<Quota>> {
    let answer = client.request(&DescribeClientQuotasRequest::default()).await?;
    check(answer.error_code, answer.error_message.as_deref(), "cannot list quotas")?;
    let mut found = Vec::new();
    for entry in answer.entries.unwrap_or_default() {
        let entity = ENTITIES.map(|kind| {
            let of_kind = entry.entity.iter().find(|of| &*of.entity_type == kind)?;
            Some(of_kind.entity_name.as_deref().unwrap_or(DEFAULT).to_owned())
        });
        found.extend(entry.values.iter().map(|of| Quota {
            entity: entity.clone(),
            name: of.key.to_string(),
            value: of.value,
        }));
    }
    found.sort_by(|one, other| (&one.entity, &one.name).cmp(&(&other.entity, &other.name)));
    Ok(found)
}

/// `NAME=VALUE`, where bytes may have a unit.
pub fn limit(text: &str) -> Result<OpData> {
    let (name, value) = assignment(text)?;
    check_name(name)?;
    let bytes = BYTES.contains(&name).then(|| parse_bytes(value).ok()).flatten();
    #[expect(clippy::cast_precision_loss, reason = "as in the protocol")]
    let Some(value) = bytes.map(|bytes| bytes as f64).or_else(|| value.parse().ok()) else {
        bail!("{name}: `{value}` is not a number");
    };
    Ok(OpData { key: name.into(), remove: false, value })
}

/// The change that deletes a quota.
pub fn removal(name: &str) -> OpData {
    OpData { key: name.into(), remove: true, value: 0.0 }
}

/// Brokers accept the removal of any name, so a typo would pass for a success.
pub fn check_name(name: &str) -> Result<()> {
    ensure!(
        BYTES.contains(&name) || NUMBERS.contains(&name),
        "there is no quota `{name}`; the quotas are {}, {}",
        BYTES.join(", "),
        NUMBERS.join(", ")
    );
    Ok(())
}

pub async fn alter(client: &Client, entity: &Entity, ops: Vec<OpData>) -> Result<()> {
    alter_or_check(client, entity, ops, false).await
}

/// With `validate_only`, it fails as [`alter`] would, but changes nothing.
pub async fn alter_or_check(
    client: &Client,
    entity: &Entity,
    ops: Vec<OpData>,
    validate_only: bool,
) -> Result<()> {
    let named = ENTITIES.iter().zip(entity).filter_map(|(kind, name)| {
        let name = name.as_deref()?;
        let entity_name = (name != DEFAULT).then(|| name.into());
        Some(EntityData { entity_type: (*kind).into(), entity_name })
    });
    let entry = EntryData { entity: named.collect(), ops };
    let request = AlterClientQuotasRequest { entries: vec![entry], validate_only };
    let answer = client.request(&request).await?;
    for entry in &answer.entries {
        check(entry.error_code, entry.error_message.as_deref(), "cannot change the quota")?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_in_bytes_may_have_units() {
        for (text, value) in [
            ("producer_byte_rate=10MB", 1e7),
            ("consumer_byte_rate=64KiB", 65_536.0),
            ("request_percentage=12.5", 12.5),
            ("controller_mutation_rate=5", 5.0),
        ] {
            assert!((limit(text).unwrap().value - value).abs() < 1e-9, "{text}");
        }
        assert!(limit("request_percentage=5MB").is_err());
        assert!(limit("producer_byte_rate").is_err());
    }
}
