//! Refuses zones for leaders in which the cluster has no broker, which are most likely misspelt.

use std::collections::{BTreeMap, BTreeSet};

use strandline_metadata::Topology;
use strandline_metadata::controller::LeaderZones;
use strandline_protocol::ErrorCode;
use strandline_settings::own_settings::DEFAULT_LEADER_ZONES;
use strandline_settings::topic_settings::LEADER_ZONES;

use super::api_error::ApiError;

/// Checks the configs of a topic or broker. An unchanged value passes, so that a zone that has
/// lost its brokers does not block other changes.
pub(super) fn check(
    topology: &Topology,
    before: &BTreeMap<String, String>,
    after: &BTreeMap<String, String>,
) -> Result<(), ApiError> {
    // A standalone broker accepts the topics of any cluster, so that they can be tried on it.
    if topology.brokers.len() == 1 {
        return Ok(());
    }
    for name in [LEADER_ZONES.name, DEFAULT_LEADER_ZONES.name] {
        let changed = after.get(name).filter(|list| before.get(name) != Some(*list));
        let Some(zone) = changed.and_then(|list| LeaderZones::parse(list).unknown(topology).pop())
        else {
            continue;
        };
        let known: BTreeSet<_> =
            topology.brokers.keys().filter_map(|id| topology.rack(*id)).collect();
        let hint = match known.is_empty() {
            true => "set broker.rack on the brokers first".to_owned(),
            false => format!("the zones are {}", Vec::from_iter(known).join(", ")),
        };
        let text = format!("{name}: no broker is in the zone `{zone}`; {hint}");
        return Err(ApiError::new(ErrorCode::InvalidConfig, text));
    }
    Ok(())
}
