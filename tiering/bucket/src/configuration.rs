//! The configuration of a bucket, as far as it concerns the objects below one prefix.

use std::fmt;

use crate::BucketError;

/// The length of a cluster id, which is the first folder below the prefix.
const CLUSTER_ID_LEN: usize = 22;

/// A part of the configuration. `Err` if it may not be read, or the store does not have it.
pub(crate) type Part<T> = Result<T, BucketError>;

/// What [`S3Bucket::configuration`](crate::S3Bucket::configuration) has read.
#[derive(Debug, Clone)]
pub struct Configuration {
    /// Empty, or with a slash at its end.
    pub(crate) prefix: String,
    /// Compatible stores lack some features, and remove unfinished uploads by themselves.
    pub(crate) is_aws: bool,
    pub(crate) exists: bool,
    pub(crate) versioning: Part<Versioning>,
    /// The lifecycle rules that are enabled and select objects without tags.
    pub(crate) rules: Part<Vec<Rule>>,
    /// Whether a rule has elements that S3 does not know, which a change of the rules would drop.
    pub(crate) has_extended_rules: bool,
    /// The prefixes that Intelligent-Tiering moves to its archive tiers.
    pub(crate) archived_prefixes: Part<Vec<String>>,
    pub(crate) encryption: Part<Encryption>,
    pub(crate) blocks_public_access: Part<bool>,
    pub(crate) has_public_policy: Part<bool>,
    pub(crate) has_public_acl: Part<bool>,
    /// With Object Lock, its default retention; 0 if it has none.
    pub(crate) lock_days: Part<Option<i32>>,
    /// The outcomes of requests that only test a right.
    pub(crate) lists_versions: Part<()>,
    pub(crate) lists_uploads: Part<()>,
    pub(crate) deletes_tail_versions: Part<()>,
    pub(crate) deletes_segment_versions: Part<()>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Versioning {
    Off,
    Enabled,
    /// Deletions still leave markers, but no old versions.
    Suspended,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Encryption {
    None,
    /// With keys that the cloud manages.
    Managed,
    Kms {
        key: String,
        has_bucket_key: bool,
    },
}

/// A lifecycle rule.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Rule {
    pub(crate) id: String,
    pub(crate) prefix: String,
    /// Whether it applies only to objects of some sizes.
    pub(crate) has_size_filter: bool,
    pub(crate) expires_objects: bool,
    pub(crate) transitions: Vec<Transition>,
    /// `None` also if it keeps the newest old versions forever, because ours have only one.
    pub(crate) old_version_days: Option<i32>,
    pub(crate) archives_old_versions: bool,
    pub(crate) removes_markers: bool,
    pub(crate) aborts_uploads: bool,
}

/// A move of objects to another storage class.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Transition {
    /// The age of the objects.
    pub days: i32,
    /// The name of the class.
    pub class: String,
}

impl fmt::Display for Transition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "to {} after {} days", self.class, self.days)
    }
}

impl Configuration {
    /// That of a bucket that has yet to be created.
    pub(crate) fn missing(prefix: String, is_aws: bool) -> Self {
        Self {
            prefix,
            is_aws,
            exists: false,
            versioning: Ok(Versioning::Off),
            rules: Ok(Vec::new()),
            has_extended_rules: false,
            archived_prefixes: Ok(Vec::new()),
            encryption: Ok(Encryption::None),
            blocks_public_access: Ok(false),
            has_public_policy: Ok(false),
            has_public_acl: Ok(false),
            lock_days: Ok(None),
            lists_versions: Ok(()),
            lists_uploads: Ok(()),
            deletes_tail_versions: Ok(()),
            deletes_segment_versions: Ok(()),
        }
    }

    /// Whether the bucket exists.
    #[must_use]
    pub fn exists(&self) -> bool {
        self.exists
    }

    /// Whether it is certain that the bucket has never kept an old version.
    #[must_use]
    pub fn is_unversioned(&self) -> bool {
        matches!(self.versioning, Ok(Versioning::Off) | Err(BucketError::Unsupported { .. }))
    }

    /// Whether Object Lock retains every new object for some time.
    #[must_use]
    pub fn locks_objects(&self) -> bool {
        matches!(self.lock_days, Ok(Some(1..)))
    }

    /// The KMS key that encrypts new objects, unless the cloud manages it.
    #[must_use]
    pub fn kms_key(&self) -> Option<&str> {
        match &self.encryption {
            Ok(Encryption::Kms { key, .. }) => Some(key),
            _ => None,
        }
    }

    /// The ids of the lifecycle rules that delete objects which are in use.
    pub fn expiring_rules(&self) -> impl Iterator<Item = &str> {
        self.rules_for_some().filter(|rule| rule.expires_objects).map(|rule| rule.id.as_str())
    }

    /// The rules that may apply to any of our objects.
    pub(crate) fn rules_for_some(&self) -> impl Iterator<Item = &Rule> {
        self.rules.iter().flatten().filter(|rule| self.overlaps(&rule.prefix))
    }

    /// The rules that apply to all of our objects.
    pub(crate) fn rules_for_all(&self) -> impl Iterator<Item = &Rule> {
        let rules = self.rules.iter().flatten();
        rules.filter(|rule| self.prefix.starts_with(&rule.prefix) && !rule.has_size_filter)
    }

    /// How long old versions stay; `None` for forever.
    pub(crate) fn old_version_days(&self) -> Option<i32> {
        self.rules_for_all().filter_map(|rule| rule.old_version_days).min()
    }

    /// Whether one of our keys can begin with `prefix`.
    pub(crate) fn overlaps(&self, prefix: &str) -> bool {
        overlaps(&self.prefix, prefix)
    }
}

/// Whether a key that a cluster keeps in the folder `own` can begin with `prefix`.
pub(crate) fn overlaps(own: &str, prefix: &str) -> bool {
    match prefix.strip_prefix(own) {
        Some(rest) => rest.find('/').is_none_or(|end| end == CLUSTER_ID_LEN),
        None => own.starts_with(prefix),
    }
}
