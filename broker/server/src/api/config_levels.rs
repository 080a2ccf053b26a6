//! Refuses configs that the release of the cluster's level does not know. That release would ignore them,
//! and after a rollback it would refuse every change of such a topic or group.

use std::collections::BTreeMap;

use strandline_metadata::{ProposeError, Topology, level};
use strandline_settings::topic_settings::level_of;

use super::api_error::ApiError;

/// Checks the configs of a group. Released versions accept those below level 9 at any level.
pub(super) fn check_group(
    topology: &Topology,
    before: &BTreeMap<String, String>,
    after: &BTreeMap<String, String>,
) -> Result<(), ApiError> {
    let mut checked = after.clone();
    checked.retain(|name, _| level_of(name) >= level::KEY_ORDER);
    check(topology, before, &checked)
}

/// Checks the configs of a topic. One that is stored already passes, whatever its new value is.
pub(super) fn check(
    topology: &Topology,
    before: &BTreeMap<String, String>,
    after: &BTreeMap<String, String>,
) -> Result<(), ApiError> {
    for name in after.keys().filter(|name| !before.contains_key(*name)) {
        let (needed, level) = (level_of(name), topology.level);
        if !level::allows(level, needed) {
            let error = ProposeError::Level { needed, level };
            return Err(ApiError::new(error.error_code(), format!("{name}: {error}")));
        }
    }
    Ok(())
}
