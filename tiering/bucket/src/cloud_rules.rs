//! The lifecycle rules of Google and Azure that would take a cluster's objects away. No I/O.

use serde_json::Value;

use crate::Finding;
use crate::configuration::overlaps;
use crate::policy::PROTECTED;
use crate::versions::folder;

/// The endings of our keys, other than those in [`PROTECTED`].
const ENDINGS: [&str; 4] = [".tail", ".parquet", ".avro", ".json"];

/// Google's conditions that only old versions meet, or objects with a time that we never set.
const FOR_OTHERS: [&str; 4] =
    ["daysSinceNoncurrentTime", "noncurrentTimeBefore", "daysSinceCustomTime", "customTimeBefore"];

/// Checks the rules in the resource of a bucket, for the objects in the folder `own`.
pub(crate) fn check_google_rules(bucket: &Value, own: &str) -> Vec<Finding> {
    let endings = PROTECTED.map(|keys| keys.trim_start_matches('*')).into_iter().chain(ENDINGS);
    let is_ours = |suffix: &str| endings.clone().any(|of| of.ends_with(suffix));
    let is_harmful = |rule: &&Value| {
        let condition = &rule["condition"];
        rule["action"]["type"] == "Delete"
            && condition["isLive"] != false
            && condition["numNewerVersions"].as_u64().unwrap_or(0) == 0
            && FOR_OTHERS.iter().all(|name| condition[name].is_null())
            && selects(&condition["matchesPrefix"], |prefix| overlaps(own, prefix))
            && selects(&condition["matchesSuffix"], is_ours)
    };
    // Google's rules have no names.
    let name = |rule: &Value| rule["condition"].to_string().replace('"', "");
    let harmful = items(&bucket["lifecycle"]["rule"]).iter().filter(is_harmful);
    harmful.map(|rule| Finding::expires_objects(&name(rule))).collect()
}

/// Checks the management policy of a storage account, as `az` or the portal shows it. `None` if
/// `policy` is no such policy.
#[must_use]
pub fn check_azure_rules(policy: &Value, container: &str, prefix: &str) -> Option<Vec<Finding>> {
    let places = ["/rules", "/policy/rules", "/properties/policy/rules"];
    let rules = places.into_iter().find_map(|place| policy.pointer(place)?.as_array())?;
    let (own, mut found) = (format!("{container}/{}", folder(prefix)), Vec::new());
    for rule in rules.iter().filter(|rule| rule["enabled"] != false) {
        let (filters, actions) = (&rule["definition"]["filters"], &rule["definition"]["actions"]);
        let is_for_us = items(&filters["blobIndexMatch"]).is_empty()
            && selects(&filters["blobTypes"], |kind| kind == "blockBlob")
            && selects(&filters["prefixMatch"], |prefix| overlaps(&own, prefix));
        let does = |action: &str| is_for_us && !actions["baseBlob"][action].is_null();
        let name = rule["name"].as_str().unwrap_or_default();
        if does("delete") {
            found.push(Finding::expires_objects(name));
        }
        if does("tierToArchive") {
            let message = format!(
                "the lifecycle rule {name:?} moves objects to Archive, where consumers cannot read \
                 them: use Cold instead"
            );
            found.push(Finding::problem("archives-objects", message));
        }
    }
    Some(found)
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// A filter without items selects everything.
fn selects(filter: &Value, matches: impl Fn(&str) -> bool) -> bool {
    items(filter).is_empty() || items(filter).iter().filter_map(Value::as_str).any(matches)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn at_google_only_the_deletion_of_our_live_objects_is_a_problem() {
        for (action, condition, count) in [
            ("Delete", json!({ "age": 30 }), 1),
            ("Delete", json!({ "age": 30, "isLive": true, "matchesPrefix": ["logs/", "ti"] }), 1),
            ("Delete", json!({ "age": 30, "matchesSuffix": [".segment"] }), 1),
            ("Delete", json!({ "age": 30, "matchesSuffix": [".csv"] }), 0),
            ("Delete", json!({ "age": 30, "matchesPrefix": ["logs/"] }), 0),
            ("Delete", json!({ "age": 30, "isLive": false }), 0),
            ("Delete", json!({ "numNewerVersions": 1 }), 0),
            ("Delete", json!({ "daysSinceNoncurrentTime": 7 }), 0),
            ("SetStorageClass", json!({ "age": 30 }), 0),
        ] {
            let rule = json!({ "action": { "type": action }, "condition": condition });
            let found = check_google_rules(&json!({ "lifecycle": { "rule": [rule] } }), "tier/");
            assert_eq!(found.len(), count, "{rule}");
        }
    }

    #[test]
    fn at_azure_a_prefix_begins_with_the_container() {
        for (target, action, prefixes, expected) in [
            ("baseBlob", "delete", Value::Null, Some("expires-objects")),
            ("baseBlob", "tierToArchive", json!(["history/tier/"]), Some("archives-objects")),
            ("baseBlob", "delete", json!(["tier/", "history/logs/"]), None),
            ("baseBlob", "tierToCool", Value::Null, None),
            ("version", "delete", Value::Null, None),
        ] {
            let filters = json!({ "blobTypes": ["blockBlob"], "prefixMatch": prefixes });
            let actions = json!({ target: { action: { "daysAfterCreationGreaterThan": 30 } } });
            let rule =
                json!({ "name": "r", "definition": { "filters": filters, "actions": actions } });
            let found =
                check_azure_rules(&json!({ "policy": { "rules": [rule] } }), "history", "tier");
            assert_eq!(found.unwrap().first().map(|finding| finding.code), expected, "{rule}");
        }
        assert_eq!(check_azure_rules(&json!({}), "history", ""), None);
    }
}
