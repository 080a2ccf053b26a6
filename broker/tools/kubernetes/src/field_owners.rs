//! Gives the number of replicas back to Helm after a `kubectl scale`.
//!
//! Kubernetes records who has set each field. Helm 4 applies its manifests on the server, and refuses
//! to change a field that somebody else has set.

use anyhow::Result;
use serde_json::{Value, json};

use crate::Api;

/// Removes the records of all who have scaled the StatefulSet. The number of replicas stays.
pub(crate) async fn release_replicas(api: &Api, stateful_set: &str) -> Result<()> {
    while let Some(patch) = api.stateful_set(stateful_set).await?.as_ref().and_then(patch) {
        if api.patch_stateful_set(stateful_set, &patch).await? {
            break;
        }
    }
    Ok(())
}

/// `None` if nobody has scaled it. The patch is refused if the StatefulSet changes before it.
fn patch(stateful_set: &Value) -> Option<Value> {
    let metadata = &stateful_set["metadata"];
    let owners = metadata["managedFields"].as_array()?;
    let kept: Vec<&Value> = owners.iter().filter(|owner| owner["subresource"] != "scale").collect();
    let version = &metadata["resourceVersion"];
    (kept.len() < owners.len())
        .then(|| json!({ "metadata": { "resourceVersion": version, "managedFields": kept } }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_owners_that_have_scaled_are_removed() {
        let with = |owners: &[&Value]| json!({ "metadata": { "resourceVersion": "7", "managedFields": owners } });
        let helm = json!({ "manager": "helm", "operation": "Apply" });
        let status = json!({ "manager": "kube-controller-manager", "subresource": "status" });
        let scale = json!({ "manager": "kubectl", "subresource": "scale" });
        assert_eq!(patch(&with(&[&helm, &scale, &status])), Some(with(&[&helm, &status])));
        assert_eq!(patch(&with(&[&helm, &status])), None);
    }
}
