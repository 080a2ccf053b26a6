//! Kafka API: ListGroups. The groups that this broker coordinates; clients query every broker.

use std::sync::Arc;

use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::list_groups_response::ListedGroup;
use strandline_protocol::messages::{ListGroupsRequest, ListGroupsResponse};
use strandline_security::{Namespace, Operation, Resource, Tenant};

use super::{Broker, RequestContext, authorization};

/// Lists groups that the client may describe and that pass the filters.
pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: ListGroupsRequest,
) -> ListGroupsResponse {
    let all = authorization::is_allowed(broker, context, Operation::Describe, Resource::CLUSTER);
    let visible = |group_id: &str| {
        let resource = Resource::group(group_id);
        all || authorization::is_allowed(broker, context, Operation::Describe, resource)
    };
    let groups = broker.groups.list().into_iter().filter_map(|group| {
        let group_id = client_name(&context.tenant, group.group_id)?;
        let shown = passes(&request.states_filter, group.state)
            && passes(&request.types_filter, group.group_type.name())
            && visible(&group_id);
        shown.then(|| ListedGroup {
            group_id,
            protocol_type: group.protocol_type,
            group_state: group.state.into(),
            group_type: group.group_type.name().into(),
        })
    });
    ListGroupsResponse { groups: groups.collect(), ..ListGroupsResponse::default() }
}

/// Filters ignore case; an empty one matches everything, an unknown word nothing.
fn passes(filter: &[StrBytes], value: &str) -> bool {
    let mut words = filter.iter();
    filter.is_empty() || words.any(|word| word.trim().eq_ignore_ascii_case(value))
}

/// The tenant's name of the group with this key; `None` if it belongs to another tenant.
pub(super) fn client_name(tenant: &Tenant, key: StrBytes) -> Option<StrBytes> {
    let name = Namespace.name_of_key(tenant, &key)?;
    if name.len() == key.len() {
        return Some(key);
    }
    Some(name.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filters_ignore_case_and_unknown_words() {
        let words = |words: &[&str]| words.iter().map(|word| (*word).into()).collect::<Vec<_>>();
        let cases: &[(&[&str], bool)] = &[
            (&[], true),
            (&["stable"], true),
            (&["STABLE", "empty"], true),
            (&[" Stable "], true),
            (&["Empty"], false),
            (&["nonsense"], false),
        ];
        for (filter, expected) in cases {
            assert_eq!(passes(&words(filter), "Stable"), *expected, "{filter:?}");
        }
        assert!(passes(&words(&["classic", "consumer"]), "classic"));
        assert!(!passes(&words(&["share"]), "classic"));
    }
}
