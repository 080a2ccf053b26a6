//! AlterClientQuotas (key 49): sets and removes quotas of users, client ids and addresses.

use std::collections::HashSet;
use std::sync::Arc;

use strandline_admin::quotas::canonical_ip;
use strandline_metadata::records::{QuotaChange, SetQuotas};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::alter_client_quotas_request::{
    AlterClientQuotasRequest, EntityData as AskedEntity, EntryData as Asked, OpData,
};
use strandline_protocol::messages::alter_client_quotas_response::{
    AlterClientQuotasResponse, EntityData, EntryData,
};
use strandline_security::quota::{
    CONNECTION_CREATION_RATE, CONSUMER_BYTE_RATE, CONTROLLER_MUTATION_RATE, PRODUCER_BYTE_RATE,
    REQUEST_PERCENTAGE,
};
use strandline_security::{Operation, Resource};

use super::api_error::{ApiError, proposed};
use super::quota_entity::{CLIENT_ID, IP, USER};
use super::{Broker, RequestContext, authorization, named_user};

/// A quota of whole numbers may be larger than one by this much.
const EPSILON: f64 = 1e-6;

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: AlterClientQuotasRequest,
) -> AlterClientQuotasResponse {
    let allowed =
        authorization::require(broker, context, Operation::AlterConfigs, Resource::CLUSTER);
    let mut entries = Vec::with_capacity(request.entries.len());
    for asked in request.entries {
        let outcome = match allowed {
            Ok(()) => alter(broker, context, &asked, request.validate_only).await,
            Err(code) => Err(ApiError::plain(code)),
        };
        let refused = outcome.err();
        let entity = asked.entity.into_iter();
        let mut entity: Vec<EntityData> = entity
            .map(|AskedEntity { entity_type, entity_name }| EntityData { entity_type, entity_name })
            .collect();
        entity.sort_by(|one, other| one.entity_type.cmp(&other.entity_type));
        entries.push(EntryData {
            error_code: refused.as_ref().map_or(0, |refused| refused.code.code()),
            error_message: refused.map(|refused| refused.message),
            entity,
        });
    }
    AlterClientQuotasResponse { entries, ..Default::default() }
}

async fn alter(
    broker: &Broker,
    context: &RequestContext,
    asked: &Asked,
    validate_only: bool,
) -> Result<(), ApiError> {
    let mut command = SetQuotas { tenant: context.tenant.name().into(), ..entity(&asked.entity)? };
    if command.ip.is_some() && !context.tenant.is_none() {
        return Err(invalid("A tenant cannot set IP quotas."));
    }
    command.changes = changes(&command, &asked.ops)?;
    let user = command.user.as_deref().filter(|user| !user.is_empty());
    if let Some(user) = user.filter(|_| command.changes.iter().any(|change| !change.remove)) {
        // `TENANT/` stands for all users of a tenant.
        let any = if user.ends_with('/') { "*" } else { "" };
        named_user::check(broker, context, &format!("{user}{any}"))?;
    }
    if validate_only || command.changes.is_empty() {
        return Ok(());
    }
    let detail = detail(&command);
    proposed(broker.metadata.propose(command).await)?;
    authorization::changed(broker, context, Resource::CLUSTER, &detail);
    Ok(())
}

/// A change for the audit log, such as `user=alice producer_byte_rate=1000`.
fn detail(command: &SetQuotas) -> String {
    let parts = [(USER, &command.user), (CLIENT_ID, &command.client_id), (IP, &command.ip)];
    let parts = parts.into_iter().filter_map(|(kind, name)| Some((kind, name.as_ref()?)));
    let entity = parts
        .map(|(kind, name)| format!("{kind}={}", if name.is_empty() { "<default>" } else { name }));
    let changes = command.changes.iter().map(|change| {
        let value = if change.remove { String::new() } else { change.value.to_string() };
        format!("{}={value}", change.name)
    });
    entity.chain(changes).collect::<Vec<_>>().join(" ")
}

fn invalid(text: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, text)
}

/// A command for the entity that a request names.
fn entity(parts: &[AskedEntity]) -> Result<SetQuotas, ApiError> {
    let mut command = SetQuotas::default();
    for part in parts {
        let (kind, name) = (&*part.entity_type, part.entity_name.as_ref());
        if name.is_some_and(|name| name.is_empty()) {
            return Err(invalid(format!("Empty {kind} not supported")));
        }
        let stored = name.cloned().unwrap_or_default();
        let place = match kind {
            USER => &mut command.user,
            CLIENT_ID => &mut command.client_id,
            IP => &mut command.ip,
            _ => return Err(invalid(format!("Unhandled client quota entity type: {kind}"))),
        };
        if place.replace(stored).is_some() {
            let text = "Invalid client quota entity, duplicate entity entry";
            return Err(invalid(format!("{text} {kind}")));
        }
    }
    let has_client = command.user.is_some() || command.client_id.is_some();
    if has_client && command.ip.is_some() {
        let text = "Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId";
        return Err(invalid(text));
    }
    if !has_client && command.ip.is_none() {
        return Err(invalid("Invalid empty client quota entity"));
    }
    if let Some(ip) = command.ip.as_mut().filter(|ip| !ip.is_empty()) {
        let address = canonical_ip(ip)
            .ok_or_else(|| invalid(format!("{ip} is not a valid IP or resolvable host.")))?;
        *ip = StrBytes::from(address);
    }
    Ok(command)
}

fn changes(command: &SetQuotas, ops: &[OpData]) -> Result<Vec<QuotaChange>, ApiError> {
    let of_client =
        [PRODUCER_BYTE_RATE, CONSUMER_BYTE_RATE, REQUEST_PERCENTAGE, CONTROLLER_MUTATION_RATE];
    let known = if command.ip.is_some() { &[CONNECTION_CREATION_RATE][..] } else { &of_client[..] };
    let mut seen = HashSet::new();
    let mut changes = Vec::with_capacity(ops.len());
    for op in ops {
        let key = &*op.key;
        if !seen.insert(key) {
            return Err(invalid(format!("Duplicate quota key {key}")));
        }
        if op.remove {
            changes.push(QuotaChange { name: op.key.clone(), value: 0.0, remove: true });
            continue;
        }
        if !known.contains(&key) {
            return Err(invalid(format!("Invalid configuration key {key}")));
        }
        if !op.value.is_finite() {
            return Err(invalid(format!("Quota {key} must be a finite number")));
        }
        if op.value <= 0.0 {
            return Err(invalid(format!("Quota {key} must be greater than 0")));
        }
        let is_whole = !matches!(key, REQUEST_PERCENTAGE | CONTROLLER_MUTATION_RATE);
        if is_whole && op.value.fract() > EPSILON {
            return Err(invalid(format!("{key} cannot be a fractional value.")));
        }
        changes.push(QuotaChange { name: op.key.clone(), value: op.value, remove: false });
    }
    Ok(changes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn part(kind: &str, name: Option<&str>) -> AskedEntity {
        AskedEntity { entity_type: kind.into(), entity_name: name.map(Into::into) }
    }

    fn set(key: &str, value: f64) -> OpData {
        OpData { key: key.into(), value, remove: false }
    }

    #[test]
    fn entities_have_one_spelling() {
        let both = entity(&[part(CLIENT_ID, None), part(USER, Some("u"))]).unwrap();
        assert_eq!((both.user, both.client_id, both.ip), (Some("u".into()), Some("".into()), None));
        let ip = entity(&[part(IP, Some("0:0:0:0:0:0:0:1"))]).unwrap();
        assert_eq!(ip.ip.as_deref(), Some("::1"));
        for (parts, expected) in [
            (vec![], "empty client quota entity"),
            (vec![part(IP, None), part(USER, None)], "Invalid quota entity combination"),
            (vec![part(USER, None), part(USER, None)], "duplicate entity entry user"),
            (vec![part(USER, Some(""))], "Empty user"),
            (vec![part("group", None)], "Unhandled client quota entity type: group"),
            (vec![part(IP, Some("nowhere"))], "nowhere is not a valid IP"),
        ] {
            let refused = entity(&parts).unwrap_err();
            assert!(refused.message.contains(expected), "{}", refused.message);
        }
    }

    #[test]
    fn the_audit_log_shows_entity_and_changes() {
        let mut command = entity(&[part(CLIENT_ID, None), part(USER, Some("u"))]).unwrap();
        let remove = OpData { key: REQUEST_PERCENTAGE.into(), value: 0.0, remove: true };
        command.changes = changes(&command, &[set(PRODUCER_BYTE_RATE, 10.0), remove]).unwrap();
        let expected = "user=u client-id=<default> producer_byte_rate=10 request_percentage=";
        assert_eq!(detail(&command), expected);
    }

    #[test]
    fn quotas_are_checked_by_name_and_value() {
        let of_user = SetQuotas { user: Some("u".into()), ..SetQuotas::default() };
        let of_ip = SetQuotas { ip: Some("".into()), ..SetQuotas::default() };
        changes(&of_user, &[set(PRODUCER_BYTE_RATE, 10.0), set(REQUEST_PERCENTAGE, 0.5)]).unwrap();
        changes(&of_ip, &[set(CONNECTION_CREATION_RATE, 10.0)]).unwrap();
        for (command, ops, expected) in [
            (&of_user, vec![set(CONNECTION_CREATION_RATE, 1.0)], "Invalid configuration key"),
            (&of_ip, vec![set(PRODUCER_BYTE_RATE, 1.0)], "Invalid configuration key"),
            (&of_user, vec![set(PRODUCER_BYTE_RATE, 1.5)], "cannot be a fractional value"),
            (&of_user, vec![set(REQUEST_PERCENTAGE, f64::NAN)], "must be a finite number"),
            (&of_user, vec![set(REQUEST_PERCENTAGE, 0.0)], "must be greater than 0"),
            (&of_user, vec![set(REQUEST_PERCENTAGE, 1.0); 2], "Duplicate quota key"),
        ] {
            let refused = changes(command, &ops).unwrap_err();
            assert!(refused.message.contains(expected), "{}", refused.message);
        }
    }
}
