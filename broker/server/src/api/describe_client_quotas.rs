//! DescribeClientQuotas (key 48): the quotas of the entities that a filter selects.

use std::sync::Arc;

use strandline_admin::quotas::canonical_ip;
use strandline_metadata::{QuotaEntity, QuotaLimits, Quotas};
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::describe_client_quotas_request::{
    ComponentData, DescribeClientQuotasRequest,
};
use strandline_protocol::messages::describe_client_quotas_response::{
    DescribeClientQuotasResponse, EntityData, EntryData, ValueData,
};
use strandline_resources::TimeSlice;
use strandline_security::{Operation, Resource};

use super::api_error::ApiError;
use super::quota_entity::{IP, TYPES, named};
use super::{Broker, RequestContext, authorization};

/// What the name of a part has to be.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Match {
    Name(String),
    Default,
    Any,
}

/// Selects entities by their parts.
#[derive(Debug, Default)]
struct Filter {
    /// In the order of [`TYPES`].
    parts: [Option<Match>; 3],
    /// Whether entities have no other parts.
    is_strict: bool,
}

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: DescribeClientQuotasRequest,
) -> DescribeClientQuotasResponse {
    let allowed =
        authorization::require(broker, context, Operation::DescribeConfigs, Resource::CLUSTER);
    let filter = allowed
        .map_err(ApiError::plain)
        .and_then(|()| Filter::new(&request.components, request.strict));
    let filter = match filter {
        Ok(filter) => filter,
        Err(refused) => {
            return DescribeClientQuotasResponse {
                error_code: refused.code.code(),
                error_message: Some(refused.message),
                entries: None,
                ..Default::default()
            };
        }
    };
    let topology = broker.metadata.topology();
    let entries = match topology.quotas(context.tenant.name()) {
        Some(quotas) => described(quotas, &filter).await,
        None => Vec::new(),
    };
    DescribeClientQuotasResponse {
        error_message: None,
        entries: Some(entries),
        ..Default::default()
    }
}

async fn described(quotas: &Quotas, filter: &Filter) -> Vec<EntryData> {
    let (mut entries, mut slice) = (Vec::new(), TimeSlice::begin());
    for (entity, limits) in quotas.iter() {
        if filter.selects(entity) {
            entries.push(entry(entity, limits));
        }
        slice.step().await;
    }
    entries
}

fn entry(entity: QuotaEntity<'_>, limits: &QuotaLimits) -> EntryData {
    let parts = named(entity);
    let values = limits.iter().map(|(key, value)| ValueData { key: key.clone(), value: *value });
    EntryData {
        entity: parts
            .map(|(entity_type, entity_name)| EntityData { entity_type, entity_name })
            .collect(),
        values: values.collect(),
    }
}

impl Filter {
    fn new(components: &[ComponentData], is_strict: bool) -> Result<Self, ApiError> {
        let invalid = |text: String| ApiError::new(ErrorCode::InvalidRequest, text);
        let mut filter = Self { is_strict, ..Self::default() };
        for component in components {
            let kind = &*component.entity_type;
            if kind.is_empty() {
                return Err(invalid("Invalid empty entity type.".to_owned()));
            }
            let Some(at) = TYPES.iter().position(|known| *known == kind) else {
                let text = format!("Unsupported entity type {kind}");
                return Err(ApiError::new(ErrorCode::UnsupportedVersion, text));
            };
            if filter.parts[at].is_some() {
                return Err(invalid(format!(
                    "Entity type {kind} cannot appear more than once in the filter."
                )));
            }
            let name = component.r#match.as_deref();
            filter.parts[at] = Some(match (component.match_type, name) {
                (0, Some(name)) if kind == IP => {
                    Match::Name(canonical_ip(name).unwrap_or_else(|| name.to_owned()))
                }
                (0, Some(name)) => Match::Name(name.to_owned()),
                (1, None) => Match::Default,
                (2, None) => Match::Any,
                (0, None) => {
                    let text = "Request specified MATCH_TYPE_EXACT, but set match string to null.";
                    return Err(invalid(text.to_owned()));
                }
                (1 | 2, Some(_)) => {
                    let text = "Request specified a match string, but not MATCH_TYPE_EXACT.";
                    return Err(invalid(text.to_owned()));
                }
                (other, _) => return Err(invalid(format!("Unknown match type {other}"))),
            });
        }
        if let [user, client_id, Some(_)] = &filter.parts
            && (user.is_some() || client_id.is_some())
        {
            let text = "Invalid entity filter component combination. IP filter component should not be used with \
                        user or clientId filter component.";
            return Err(invalid(text.to_owned()));
        }
        Ok(filter)
    }

    fn selects(&self, entity: QuotaEntity<'_>) -> bool {
        let names_nothing = self.parts.iter().all(Option::is_none);
        let mut parts = self.parts.iter().zip(entity.parts());
        !(self.is_strict && names_nothing)
            && parts.all(|(wanted, name)| match (wanted, name) {
                (None, None) => true,
                (None, Some(_)) => !self.is_strict,
                (Some(_), None) => false,
                (Some(Match::Any), Some(_)) => true,
                (Some(Match::Default), Some(name)) => name.is_empty(),
                (Some(Match::Name(wanted)), Some(name)) => !name.is_empty() && wanted == name,
            })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn component(kind: &str, match_type: i8, name: Option<&str>) -> ComponentData {
        ComponentData { entity_type: kind.into(), match_type, r#match: name.map(Into::into) }
    }

    #[test]
    fn filters_select_as_in_kafka() {
        use QuotaEntity::{Client, Ip, User, UserClient};
        let entities = [
            User("a"),
            User(""),
            Client("c"),
            UserClient("a", "c"),
            UserClient("a", ""),
            Ip("::1"),
        ];
        let selected = |components: &[ComponentData], is_strict| -> Vec<_> {
            let filter = Filter::new(components, is_strict).unwrap();
            entities.into_iter().filter(|entity| filter.selects(*entity)).collect()
        };
        assert_eq!(selected(&[], false), entities);
        assert_eq!(selected(&[], true), []);
        let user = component("user", 0, Some("a"));
        let of_a = [User("a"), UserClient("a", "c"), UserClient("a", "")];
        assert_eq!(selected(std::slice::from_ref(&user), false), of_a);
        assert_eq!(selected(std::slice::from_ref(&user), true), [User("a")]);
        assert_eq!(selected(&[component("user", 1, None)], false), [User("")]);
        let clients = [user, component("client-id", 2, None)];
        assert_eq!(selected(&clients, true), of_a[1..]);
        assert_eq!(selected(&[component("ip", 0, Some("0:0:0:0:0:0:0:1"))], true), [Ip("::1")]);
    }

    #[test]
    fn filters_that_contradict_themselves_are_refused() {
        let user = || component("user", 2, None);
        for (components, expected) in [
            (vec![component("", 2, None)], "empty entity type"),
            (vec![component("host", 2, None)], "Unsupported entity type host"),
            (vec![user(), user()], "more than once"),
            (vec![component("user", 0, None)], "MATCH_TYPE_EXACT"),
            (vec![component("user", 3, None)], "Unknown match type 3"),
            (vec![user(), component("ip", 2, None)], "should not be used with"),
        ] {
            let refused = Filter::new(&components, false).unwrap_err();
            assert!(refused.message.contains(expected), "{}", refused.message);
        }
    }
}
