//! The bucket of `replication.store.url`: its setup and its checks. No I/O.
//!
//! Its objects live for about a second, so whatever keeps or copies them only costs money.

use serde_json::Value;

use crate::configuration::{Part, Versioning};
use crate::setup::{CLEANUP_RULE, EXPIRY_RULE, lacks};
use crate::{BucketError, Change, Configuration, Finding, Version};

/// The folder below the prefix in which brokers put their objects.
pub(crate) const CARRIERS: &str = "carriers/";

impl Configuration {
    /// Whether it has versioning, or the lifecycle rule of a bucket for `tier.url`.
    #[must_use]
    pub fn keeps_history(&self) -> bool {
        self.versioning == Ok(Versioning::Enabled) || self.has_rule(CLEANUP_RULE)
    }

    /// Whether it was set up for `replication.store.url`.
    #[must_use]
    pub fn is_for_replication(&self) -> bool {
        self.has_rule(EXPIRY_RULE)
    }

    fn has_rule(&self, name: &str) -> bool {
        self.rules.iter().flatten().any(|rule| rule.id.starts_with(name))
    }

    fn carriers(&self) -> String {
        format!("{}{CARRIERS}", self.prefix)
    }

    fn expires_carriers(&self) -> bool {
        let mut rules = self.rules.iter().flatten();
        rules.any(|rule| {
            rule.expires_objects
                && !rule.has_size_filter
                && self.carriers().starts_with(&rule.prefix)
        })
    }

    /// The changes that a bucket for replication still needs, in order.
    ///
    /// # Errors
    /// If a part of the configuration that matters could not be read.
    pub fn plan_for_replication(&self) -> Result<Vec<Change>, BucketError> {
        let steps = [
            (!self.exists).then_some(Change::Create),
            lacks(&self.blocks_public_access, |blocks| *blocks)?
                .then_some(Change::BlockPublicAccess),
            lacks(&self.rules, |_| self.expires_carriers())?.then_some(Change::ExpireCarriers),
        ];
        Ok(steps.into_iter().flatten().collect())
    }

    /// `copied` has the prefixes that are replicated to other buckets. Problems come first.
    pub(crate) fn check_for_replication(&self, copied: &Part<Vec<String>>) -> Vec<Finding> {
        if !self.exists {
            let message =
                "the bucket does not exist: create it with `strandline tier setup --replication`";
            return vec![Finding::problem("no-bucket", message)];
        }
        let own = self.carriers();
        let is_ours = |prefix: &String| own.starts_with(prefix) || prefix.starts_with(&own);
        let features = Features {
            has_versions: self.versioning == Ok(Versioning::Enabled),
            has_soft_delete: false,
            has_lock: matches!(self.lock_days, Ok(Some(_))),
            is_copied: copied.iter().flatten().any(is_ours),
            lacks_expiry: self.rules.is_ok() && !self.expires_carriers(),
        };
        let mut found = features.findings();
        let errors = [
            self.versioning.as_ref().err(),
            self.lock_days.as_ref().err(),
            self.rules.as_ref().err(),
            copied.as_ref().err(),
        ];
        let errors = errors
            .into_iter()
            .flatten()
            .filter(|error| !matches!(error, BucketError::Unsupported { .. }));
        found.extend(errors.map(Finding::not_checked));
        found.sort_by_key(|finding| finding.severity);
        found
    }
}

/// Checks the resource of a bucket at Google.
pub(crate) fn check_google(bucket: &Value) -> Vec<Finding> {
    // Google writes 64-bit numbers as strings.
    let soft_delete = bucket["softDeletePolicy"]["retentionDurationSeconds"].as_str();
    let mut rules = bucket["lifecycle"]["rule"].as_array().into_iter().flatten();
    let features = Features {
        has_versions: bucket["versioning"]["enabled"] == true,
        has_soft_delete: soft_delete.is_some_and(|seconds| seconds != "0"),
        has_lock: !bucket["retentionPolicy"].is_null() || bucket["defaultEventBasedHold"] == true,
        is_copied: matches!(bucket["locationType"].as_str(), Some("dual-region" | "multi-region")),
        lacks_expiry: !rules.any(|rule| rule["action"]["type"] == "Delete"),
    };
    features.findings()
}

/// Checks a container at Azure by what its deleted blobs have left behind. Only the management API
/// has the configuration.
pub(crate) fn check_azure(listed: &[Version]) -> Vec<Finding> {
    let features = Features {
        has_versions: listed.iter().any(|version| !version.id.is_empty()),
        has_soft_delete: listed.iter().any(|version| version.is_soft_deleted),
        ..Features::default()
    };
    let mut found = features.findings();
    let message = "geo-redundancy, object replication and lifecycle rules were not checked, \
                   because that is not supported for az://";
    found.push(Finding::note("not-checked", message));
    found
}

/// What makes a bucket expensive.
#[derive(Debug, Default)]
struct Features {
    has_versions: bool,
    has_soft_delete: bool,
    has_lock: bool,
    is_copied: bool,
    lacks_expiry: bool,
}

impl Features {
    fn findings(&self) -> Vec<Finding> {
        let keeps = |code, feature: &str| {
            let message = format!(
                "the bucket has {feature}, so replicated bytes are still billed after their use: \
                 give replication.store.url a bucket without it"
            );
            Finding::problem(code, message)
        };
        let copied = "objects are copied to another bucket or region, which can cost as much as \
                      the traffic between zones: give replication.store.url a bucket without that";
        let no_expiry = "no lifecycle rule deletes the objects that a stopped cluster leaves \
                         behind: add one of a day, as `strandline tier setup --replication` does";
        let found = [
            self.has_versions.then(|| keeps("versioned", "versioning")),
            self.has_soft_delete.then(|| keeps("soft-delete", "soft delete")),
            self.has_lock.then(|| keeps("locked", "Object Lock or a retention policy")),
            self.is_copied.then(|| Finding::problem("replicated", copied)),
            self.lacks_expiry.then(|| Finding::note("no-expiry", no_expiry)),
        ];
        found.into_iter().flatten().collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::configuration::Rule;

    fn codes(found: &[Finding]) -> Vec<&'static str> {
        found.iter().map(|finding| finding.code).collect()
    }

    #[test]
    fn s3_must_neither_keep_nor_copy_objects() {
        let mut bucket = Configuration::missing("p/".to_owned(), true);
        assert_eq!(
            bucket.plan_for_replication().unwrap(),
            [Change::Create, Change::BlockPublicAccess, Change::ExpireCarriers]
        );
        bucket.exists = true;
        assert_eq!(codes(&bucket.check_for_replication(&Ok(vec!["logs/".into()]))), ["no-expiry"]);
        let rule = Rule { prefix: "p/carriers/".into(), expires_objects: true, ..Rule::default() };
        bucket.rules = Ok(vec![rule]);
        let denied = Err(BucketError::Denied { action: "any" });
        assert_eq!(codes(&bucket.check_for_replication(&denied)), ["not-checked"]);
        bucket.versioning = Ok(Versioning::Enabled);
        bucket.lock_days = Ok(Some(0));
        let found = bucket.check_for_replication(&Ok(vec![String::new()]));
        assert_eq!(codes(&found), ["versioned", "locked", "replicated"]);
    }

    #[test]
    fn the_defaults_of_google_and_azure_keep_deleted_objects() {
        let google = |seconds: &str, location: &str| {
            codes(&check_google(&json!({
                "softDeletePolicy": { "retentionDurationSeconds": seconds },
                "locationType": location,
            })))
        };
        assert_eq!(google("604800", "multi-region"), ["soft-delete", "replicated", "no-expiry"]);
        assert_eq!(google("0", "region"), ["no-expiry"]);
        let deleted = Version { is_soft_deleted: true, ..Version::default() };
        assert_eq!(codes(&check_azure(&[deleted])), ["soft-delete", "not-checked"]);
    }
}
