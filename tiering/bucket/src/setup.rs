//! The changes that give a bucket the configuration that we recommend. No I/O.

use std::fmt;

use crate::configuration::{Encryption, Part, Versioning};
use crate::{BucketError, Configuration, Transition};

pub(crate) const CLEANUP_RULE: &str = "strandline-cleanup";
pub(crate) const CLASSES_RULE: &str = "strandline-classes";
pub(crate) const EXPIRY_RULE: &str = "strandline-replication";

/// The age at which an unfinished upload is aborted.
pub(crate) const UPLOAD_DAYS: i32 = 2;

/// How long old versions stay if neither the operator nor an existing rule says otherwise.
const OLD_VERSION_DAYS: i32 = 7;

/// The choices of an operator. What is not chosen stays as the bucket has it.
#[derive(Debug, Clone, Default)]
pub struct Setup {
    /// How long deleted objects can be recovered.
    pub old_version_days: Option<i32>,
    /// The key for SSE-KMS.
    pub kms_key: Option<String>,
    /// The storage classes, by age.
    pub transitions: Vec<Transition>,
}

/// One step of a setup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// Creates the bucket.
    Create,
    /// Blocks public policies and ACLs.
    BlockPublicAccess,
    /// Sets the default encryption.
    Encrypt {
        /// `None` for keys that the cloud manages.
        kms_key: Option<String>,
    },
    /// Turns versioning on.
    EnableVersioning,
    /// Sets the lifecycle rule for old versions, delete markers and unfinished uploads.
    CleanUp {
        /// How long old versions stay.
        days: i32,
    },
    /// Sets the lifecycle rule for storage classes.
    MoveToClasses(Vec<Transition>),
    /// Sets the lifecycle rule of a bucket for replication.
    ExpireCarriers,
}

/// Several clusters can share a bucket, so each prefix has its own rules.
pub(crate) fn rule_id(name: &str, prefix: &str) -> String {
    format!("{name}:{prefix}")
}

impl Setup {
    /// Whether the lifecycle rules need a change that would damage somebody else's rule.
    #[must_use]
    pub fn would_damage_rules(bucket: &Configuration, plan: &[Change]) -> bool {
        let is_rule = |change: &Change| {
            matches!(
                change,
                Change::CleanUp { .. } | Change::ExpireCarriers | Change::MoveToClasses(_)
            )
        };
        bucket.has_extended_rules && plan.iter().any(is_rule)
    }

    /// The changes that a bucket still needs, in order.
    ///
    /// # Errors
    /// If a part of the configuration that matters could not be read.
    pub fn plan(&self, bucket: &Configuration) -> Result<Vec<Change>, BucketError> {
        let is_encrypted = |encryption: &Encryption| match (encryption, &self.kms_key) {
            (Encryption::Kms { key, has_bucket_key }, Some(wanted)) => {
                key == wanted && *has_bucket_key
            }
            (encryption, wanted) => wanted.is_none() && *encryption != Encryption::None,
        };
        let days = self.days(bucket);
        let cleans_up = bucket.rules_for_all().any(|rule| {
            rule.old_version_days == Some(days)
                && rule.removes_markers
                && (rule.aborts_uploads || !bucket.is_aws)
        });
        let has_classes = self.transitions.is_empty()
            || bucket.rules_for_all().any(|rule| rule.transitions == self.transitions);
        let steps = [
            (!bucket.exists, Change::Create),
            (lacks(&bucket.blocks_public_access, |blocks| *blocks)?, Change::BlockPublicAccess),
            (
                lacks(&bucket.encryption, is_encrypted)?
                    || bucket.encryption.is_err() && self.kms_key.is_some(),
                Change::Encrypt { kms_key: self.kms_key.clone() },
            ),
            (lacks(&bucket.rules, |_| cleans_up)?, Change::CleanUp { days }),
            // After the rule, so that a setup that fails leaves no versions that nothing removes.
            (lacks(&bucket.versioning, |it| *it == Versioning::Enabled)?, Change::EnableVersioning),
            (!has_classes, Change::MoveToClasses(self.transitions.clone())),
        ];
        Ok(steps
            .into_iter()
            .filter_map(|(is_needed, change)| is_needed.then_some(change))
            .collect())
    }

    fn days(&self, bucket: &Configuration) -> i32 {
        self.old_version_days.or_else(|| bucket.old_version_days()).unwrap_or(OLD_VERSION_DAYS)
    }

    /// The id of another rule that removes our old versions earlier than the operator wants, or
    /// whose own ours would remove earlier. S3 applies the shorter of two times.
    #[must_use]
    pub fn conflicting_rule<'a>(&self, bucket: &'a Configuration) -> Option<&'a str> {
        let (own, ours) = (rule_id(CLEANUP_RULE, &bucket.prefix), self.days(bucket));
        let mut others = bucket.rules.iter().flatten().filter(|rule| rule.id != own);
        let conflict = others.find(|rule| match rule.old_version_days {
            Some(days) if days < ours => {
                self.old_version_days.is_some() && bucket.overlaps(&rule.prefix)
            }
            Some(days) => days > ours && rule.prefix.starts_with(&bucket.prefix),
            None => false,
        });
        Some(&conflict?.id)
    }
}

/// Whether a part has to be changed. One that the store does not support cannot be.
pub(crate) fn lacks<T>(part: &Part<T>, is_right: impl Fn(&T) -> bool) -> Result<bool, BucketError> {
    match part {
        Ok(value) => Ok(!is_right(value)),
        Err(BucketError::Unsupported { .. }) => Ok(false),
        Err(error) => Err(error.clone()),
    }
}

impl Change {
    /// Whether a setup can succeed in a store that does not support this. What the operator has
    /// asked for by name is required.
    #[must_use]
    pub fn is_optional(&self) -> bool {
        !matches!(self, Self::Create | Self::Encrypt { kms_key: Some(_) } | Self::MoveToClasses(_))
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Create => f.write_str("create the bucket"),
            Self::BlockPublicAccess => f.write_str("block public access to the whole bucket"),
            Self::Encrypt { kms_key: None } => {
                f.write_str("encrypt new objects in the whole bucket")
            }
            Self::Encrypt { kms_key: Some(key) } => {
                write!(f, "encrypt new objects in the whole bucket with the key {key}")
            }
            Self::EnableVersioning => f.write_str("enable versioning for the whole bucket"),
            Self::CleanUp { days } => write!(
                f,
                "remove old versions below the prefix after {days} days, as well as delete markers \
                 and unfinished uploads"
            ),
            Self::ExpireCarriers => {
                f.write_str("delete objects in carriers/ below the prefix after one day")
            }
            Self::MoveToClasses(transitions) => {
                let each: Vec<_> = transitions.iter().map(ToString::to_string).collect();
                write!(f, "move objects below the prefix {}", each.join(", and "))
            }
        }
    }
}
