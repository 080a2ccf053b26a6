//! What is wrong with the configuration of a bucket. No I/O.

use serde::Serialize;

use crate::configuration::{Encryption, Versioning};
use crate::versions::is_archive_class;
use crate::{BucketError, Configuration, Transition};

/// How much a finding matters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// It loses or exposes data, makes the bill grow, or hides whether that happens.
    Problem,
    /// It may be a deliberate choice.
    Note,
}

/// A result of a check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// How much it matters.
    pub severity: Severity,
    /// Its kind, for programs.
    pub code: &'static str,
    /// What is wrong and what to do, for people.
    pub message: String,
}

impl Finding {
    /// A finding of [`Severity::Problem`].
    pub fn problem(code: &'static str, message: impl Into<String>) -> Self {
        Self { severity: Severity::Problem, code, message: message.into() }
    }

    /// A finding of [`Severity::Note`].
    pub fn note(code: &'static str, message: impl Into<String>) -> Self {
        Self { severity: Severity::Note, code, message: message.into() }
    }

    pub(crate) fn not_checked(error: &BucketError) -> Self {
        Self::problem("not-checked", format!("the check is incomplete: {error}"))
    }

    pub(crate) fn expires_objects(rule: &str) -> Self {
        let message = format!(
            "the lifecycle rule {rule:?} deletes objects that topics still need: remove it, and \
             set retention.ms on the topics instead"
        );
        Self::problem("expires-objects", message)
    }
}

impl Configuration {
    /// Checks it for a cluster that expects these `transitions`. Problems come first.
    #[must_use]
    pub fn check(&self, transitions: &[Transition]) -> Vec<Finding> {
        if !self.exists {
            let message = "the bucket does not exist: create it with `strandline tier setup`";
            return vec![Finding::problem("no-bucket", message)];
        }
        let mut found = Vec::new();
        self.check_rules(transitions, &mut found);
        self.check_protection(&mut found);
        self.check_versions(&mut found);
        self.check_rights(&mut found);
        found.sort_by_key(|finding| finding.severity);
        found
    }

    fn check_rules(&self, transitions: &[Transition], found: &mut Vec<Finding>) {
        found.extend(self.expiring_rules().map(Finding::expires_objects));
        for rule in self.rules_for_some() {
            if let Some(to) = rule.transitions.iter().find(|to| is_archive_class(&to.class)) {
                let message = format!(
                    "the lifecycle rule {:?} moves objects to {}, where consumers cannot read \
                     them: use GLACIER_IR instead",
                    rule.id, to.class
                );
                found.push(Finding::problem("archives-objects", message));
            }
            if rule.archives_old_versions {
                let message = format!(
                    "the lifecycle rule {:?} archives old versions, which `strandline tier \
                     recover` and erasures cannot read",
                    rule.id
                );
                found.push(Finding::note("archives-old-versions", message));
            }
        }
        if self.archived_prefixes.iter().flatten().any(|prefix| self.overlaps(prefix)) {
            let message = "Intelligent-Tiering moves objects to its archive tiers, where consumers \
                           cannot read them: remove that configuration";
            found.push(Finding::problem("archives-objects", message));
        }
        if self.rules.is_err() {
            return;
        }
        for to in transitions {
            if !self.rules_for_some().any(|rule| rule.transitions.contains(to)) {
                let message = format!(
                    "no lifecycle rule moves objects {to}, as tier.storage.class says: run \
                     `strandline tier setup`"
                );
                found.push(Finding::problem("no-transition", message));
            }
        }
        if self.is_aws && !self.rules_for_all().any(|rule| rule.aborts_uploads) {
            let message = "no lifecycle rule aborts unfinished uploads, so each crash can leave \
                           parts that are billed: run `strandline tier setup`";
            found.push(Finding::note("keeps-uploads", message));
        }
    }

    fn check_protection(&self, found: &mut Vec<Finding>) {
        for (is_public, by) in [(&self.has_public_policy, "policy"), (&self.has_public_acl, "ACL")]
        {
            if *is_public == Ok(true) && self.blocks_public_access != Ok(true) {
                let message =
                    format!("the bucket's {by} grants access to everyone: remove that grant");
                found.push(Finding::problem("public", message));
            }
        }
        match self.encryption {
            Ok(Encryption::None) => {
                found.push(Finding::note(
                    "not-encrypted",
                    "the bucket does not encrypt new objects",
                ));
            }
            Ok(Encryption::Kms { has_bucket_key: false, .. }) => {
                let message = "every request also calls KMS, which is billed and throttled: enable \
                               S3 Bucket Keys";
                found.push(Finding::note("no-bucket-key", message));
            }
            _ => {}
        }
        if let Ok(Some(days @ 1..)) = self.lock_days {
            let message = format!(
                "Object Lock keeps every object for {days} days, tails included. Until then, \
                 retention frees no space and erasures are blocked"
            );
            // Old versions stay for that long anyway.
            let is_planned = self.old_version_days() >= Some(days);
            let severity = if is_planned { Severity::Note } else { Severity::Problem };
            found.push(Finding { severity, code: "locked", message });
        }
    }

    fn check_versions(&self, found: &mut Vec<Finding>) {
        if self.is_unversioned() || self.versioning == Ok(Versioning::Suspended) {
            let message = "versioning is off, so `strandline tier recover` cannot undo a deletion";
            found.push(Finding::note("not-versioned", message));
        }
        if !matches!(self.versioning, Ok(Versioning::Enabled | Versioning::Suspended)) {
            return;
        }
        if self.rules.is_ok() && self.old_version_days().is_none() {
            let message = "no lifecycle rule removes all old versions, so deleted records are \
                           billed forever: run `strandline tier setup`";
            found.push(Finding::problem("keeps-old-versions", message));
        } else if self.rules.is_ok() && !self.rules_for_all().any(|rule| rule.removes_markers) {
            let message = "no lifecycle rule removes delete markers, so listings become slower \
                           every day: run `strandline tier setup`";
            found.push(Finding::problem("keeps-markers", message));
        }
        if let Err(BucketError::Denied { action }) = self.deletes_tail_versions {
            let message = format!(
                "the credentials lack {action} for *.tail, so deleted tails are billed as old \
                 versions and slow down listings: grant it"
            );
            found.push(Finding::problem("missing-right", message));
        }
        if let Err(BucketError::Denied { action }) = self.deletes_segment_versions {
            let message = format!(
                "the credentials lack {action} for segments. A stolen key thus cannot destroy \
                 them, but an erasure is blocked until their old versions expire"
            );
            found.push(Finding::note("slow-erasure", message));
        }
    }

    fn check_rights(&self, found: &mut Vec<Finding>) {
        let errors = [
            self.versioning.as_ref().err(),
            self.rules.as_ref().err(),
            self.archived_prefixes.as_ref().err(),
            self.encryption.as_ref().err(),
            self.blocks_public_access.as_ref().err(),
            self.has_public_policy.as_ref().err(),
            self.has_public_acl.as_ref().err(),
            self.lock_days.as_ref().err(),
            self.lists_versions.as_ref().err(),
            self.lists_uploads.as_ref().err(),
        ];
        let mut denied = Vec::new();
        for error in errors.into_iter().flatten() {
            match error {
                BucketError::Denied { action } => denied.push(*action),
                BucketError::Unsupported { .. } => {}
                error => found.push(Finding::not_checked(error)),
            }
        }
        if !denied.is_empty() {
            let message = format!(
                "the check is incomplete, because the credentials lack {}: `strandline tier \
                 setup --dry-run` prints the policy for brokers",
                denied.join(", ")
            );
            found.push(Finding::problem("missing-right", message));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configuration::Rule;
    use crate::{Change, Setup};

    fn recommended() -> Configuration {
        let cleanup = Rule {
            old_version_days: Some(30),
            removes_markers: true,
            aborts_uploads: true,
            ..Rule::default()
        };
        Configuration {
            exists: true,
            versioning: Ok(Versioning::Enabled),
            rules: Ok(vec![cleanup]),
            encryption: Ok(Encryption::Managed),
            blocks_public_access: Ok(true),
            ..Configuration::missing("tier/".to_owned(), true)
        }
    }

    fn problems(change: impl FnOnce(&mut Configuration)) -> Vec<&'static str> {
        let mut bucket = recommended();
        change(&mut bucket);
        let found = bucket.check(&[]).into_iter().filter(|of| of.severity == Severity::Problem);
        found.map(|finding| finding.code).collect()
    }

    fn with_rule(rule: Rule) -> Vec<&'static str> {
        problems(|bucket| bucket.rules.as_mut().unwrap().push(rule))
    }

    #[test]
    fn a_rule_matters_if_one_of_our_keys_can_have_its_prefix() {
        let ours = ["", "t", "tier", "tier/", "tier/own", "tier/AAAAAAAAAAAAAAAAAAAAAQ/backup/"];
        for prefix in ours.into_iter().chain(["logs/", "tiers", "tier-2/", "tier/logs/"]) {
            let found =
                with_rule(Rule { prefix: prefix.into(), expires_objects: true, ..Rule::default() });
            assert_eq!(found == ["expires-objects"], ours.contains(&prefix), "{prefix}");
        }
    }

    #[test]
    fn only_classes_that_need_a_restore_are_a_problem() {
        for (class, count) in [("GLACIER", 1), ("DEEP_ARCHIVE", 1), ("GLACIER_IR", 0)] {
            let transitions = vec![Transition { days: 90, class: class.into() }];
            assert_eq!(with_rule(Rule { transitions, ..Rule::default() }).len(), count, "{class}");
        }
        assert_eq!(
            problems(|it| it.archived_prefixes = Ok(vec![String::new()])),
            ["archives-objects"]
        );
    }

    #[test]
    fn what_cannot_be_read_is_not_taken_for_good() {
        assert_eq!(recommended().check(&[]), []);
        let action = "s3:GetLifecycleConfiguration";
        assert_eq!(
            problems(|it| it.rules = Err(BucketError::Denied { action })),
            ["missing-right"]
        );
        let failed = BucketError::Failed { action, reason: String::new() };
        assert_eq!(problems(|it| it.rules = Err(failed)), ["not-checked"]);
    }

    #[test]
    fn a_lock_is_a_problem_if_it_outlasts_old_versions() {
        assert!(problems(|it| it.lock_days = Ok(Some(30))).is_empty());
        assert_eq!(problems(|it| it.lock_days = Ok(Some(31))), ["locked"]);
    }

    #[test]
    fn a_setup_weakens_nothing_that_a_bucket_has() {
        let mut bucket = recommended();
        bucket.encryption = Ok(Encryption::Kms { key: "k".into(), has_bucket_key: false });
        assert_eq!(Setup::default().plan(&bucket), Ok(vec![]));
        bucket.rules.as_mut().unwrap()[0].removes_markers = false;
        assert_eq!(Setup::default().plan(&bucket), Ok(vec![Change::CleanUp { days: 30 }]));
        let longer = Setup { old_version_days: Some(60), ..Setup::default() };
        assert!(longer.conflicting_rule(&bucket).is_some());
    }
}
