//! Reads the configuration of a bucket.

use aws_sdk_s3::error::{ProvideErrorMetadata, SdkError};
use aws_sdk_s3::operation::get_bucket_lifecycle_configuration::GetBucketLifecycleConfigurationOutput;
use aws_sdk_s3::types::{
    BucketVersioningStatus, ExpirationStatus, IntelligentTieringStatus, LifecycleRule,
    ObjectLockEnabled, ReplicationRule, ReplicationRuleStatus,
};
use futures::FutureExt as _;

use super::extensions::Body;
use super::{Answer, S3Bucket, failure, status};
use crate::configuration::{Encryption, Part, Rule, Versioning};
use crate::policy::is_public;
use crate::versions::is_archive_class;
use crate::{BucketError, Configuration, Finding, Transition, Version, Versions as _};

/// Keys that no object has, but that a policy for tails or for segments matches.
const NO_TAIL: &str = "check/backup/check/tails/check.tail";
const NO_SEGMENT: &str = "check/check/0/check.segment";

impl S3Bucket {
    /// Reads the configuration, and tests the rights for old versions. It changes nothing. Fails
    /// only if the store is unavailable or rejects the credentials.
    pub fn configuration(&self) -> Answer<'_, Configuration> {
        async move {
            let (prefix, is_aws) = (self.prefix.clone(), self.is_aws);
            let versioning = match self.versioning().await {
                Err(BucketError::NoBucket) => return Ok(Configuration::missing(prefix, is_aws)),
                Err(error @ BucketError::Failed { .. }) => return Err(error),
                versioning => versioning,
            };
            let body = Body::default();
            let rules = self.lifecycle(body.clone()).await;
            let rules =
                rules.map(|all| all.iter().flat_map(|of| of.rules()).filter_map(rule).collect());
            Ok(Configuration {
                prefix,
                is_aws,
                exists: true,
                versioning,
                rules,
                has_extended_rules: body.has_extended_rules(),
                archived_prefixes: self.archived_prefixes().await,
                encryption: self.encryption().await,
                blocks_public_access: self.blocks_public_access().await,
                has_public_policy: self.has_public_policy().await,
                has_public_acl: self.has_public_acl().await,
                lock_days: self.lock_days().await,
                lists_versions: self.of_key(NO_TAIL).await.map(drop),
                lists_uploads: self.uploads().await.map(drop),
                deletes_tail_versions: self.delete_nothing(NO_TAIL).await,
                deletes_segment_versions: self.delete_nothing(NO_SEGMENT).await,
            })
        }
        .boxed()
    }

    /// Whether deleted objects stay forever as old versions. It only reads, and fails if it cannot tell.
    pub fn keeps_old_versions(&self) -> Answer<'_, bool> {
        async move {
            match self.versioning().await {
                Ok(Versioning::Off) | Err(BucketError::Unsupported { .. }) => return Ok(false),
                versioning => versioning?,
            };
            let lifecycle = self.lifecycle(Body::default()).await?;
            let rules = Ok(lifecycle.iter().flat_map(|it| it.rules()).filter_map(rule).collect());
            let bucket =
                Configuration { rules, ..Configuration::missing(self.prefix.clone(), self.is_aws) };
            Ok(bucket.old_version_days().is_none())
        }
        .boxed()
    }

    /// Checks the configuration of a bucket for `replication.store.url`.
    pub fn check_for_replication(&self) -> Answer<'_, Vec<Finding>> {
        async move {
            let configuration = self.configuration().await?;
            // S3 replicates only buckets with versioning.
            let copied = match configuration.is_unversioned() {
                true => Ok(Vec::new()),
                false => self.copied_prefixes().await,
            };
            Ok(configuration.check_for_replication(&copied))
        }
        .boxed()
    }

    async fn copied_prefixes(&self) -> Part<Vec<String>> {
        let answer = self.client.get_bucket_replication().bucket(&self.bucket).send().await;
        let answer = optional("s3:GetReplicationConfiguration", answer)?;
        let replication = answer.and_then(|it| it.replication_configuration);
        Ok(replication.iter().flat_map(|it| it.rules()).filter_map(copied_prefix).collect())
    }

    async fn delete_nothing(&self, key: &str) -> Part<()> {
        let (key, id) = (key.to_owned(), "null".to_owned());
        self.delete(&Version { key, id, is_marker: true, ..Version::default() }).await
    }

    async fn versioning(&self) -> Part<Versioning> {
        let (request, body) =
            (self.client.get_bucket_versioning().bucket(&self.bucket), Body::default());
        let answer = request.customize().interceptor(body.clone()).send().await;
        Ok(match optional("s3:GetBucketVersioning", answer)?.and_then(|of| of.status) {
            Some(_) if body.excludes(&self.prefix) => Versioning::Suspended,
            Some(BucketVersioningStatus::Enabled) => Versioning::Enabled,
            Some(BucketVersioningStatus::Suspended) => Versioning::Suspended,
            _ => Versioning::Off,
        })
    }

    pub(super) async fn lifecycle(
        &self,
        body: Body,
    ) -> Part<Option<GetBucketLifecycleConfigurationOutput>> {
        let request = self.client.get_bucket_lifecycle_configuration().bucket(&self.bucket);
        optional("s3:GetLifecycleConfiguration", request.customize().interceptor(body).send().await)
    }

    async fn archived_prefixes(&self) -> Part<Vec<String>> {
        let (mut prefixes, mut next) = (Vec::new(), self.is_aws.then_some(None));
        while let Some(token) = next {
            let request = self.client.list_bucket_intelligent_tiering_configurations();
            let answer = request.bucket(&self.bucket).set_continuation_token(token).send().await;
            let listed =
                answer.map_err(|error| failure("s3:GetIntelligentTieringConfiguration", &error))?;
            for of in listed.intelligent_tiering_configuration_list() {
                let (filter, and) = (of.filter(), of.filter().and_then(|filter| filter.and()));
                let has_tags = filter.is_some_and(|filter| filter.tag.is_some())
                    || and.is_some_and(|and| !and.tags().is_empty());
                if of.status == IntelligentTieringStatus::Enabled && !has_tags {
                    let prefix =
                        filter.and_then(|filter| filter.prefix()).or_else(|| and?.prefix());
                    prefixes.push(prefix.unwrap_or_default().to_owned());
                }
            }
            next = listed.next_continuation_token.map(Some);
        }
        Ok(prefixes)
    }

    async fn encryption(&self) -> Part<Encryption> {
        let answer = self.client.get_bucket_encryption().bucket(&self.bucket).send().await;
        let answer = optional("s3:GetEncryptionConfiguration", answer)?;
        let Some(rule) = answer.and_then(|of| of.server_side_encryption_configuration?.rules.pop())
        else {
            return Ok(Encryption::None);
        };
        let key = rule.apply_server_side_encryption_by_default.and_then(|of| of.kms_master_key_id);
        // Only AWS has bucket keys, and a price for each use of the KMS key.
        let has_bucket_key = rule.bucket_key_enabled == Some(true) || !self.is_aws;
        let key = key.filter(|key| !key.is_empty());
        Ok(key.map_or(Encryption::Managed, |key| Encryption::Kms { key, has_bucket_key }))
    }

    pub(super) async fn blocks_public_access(&self) -> Part<bool> {
        let answer = self.client.get_public_access_block().bucket(&self.bucket).send().await;
        let answer = optional("s3:GetBucketPublicAccessBlock", answer)?;
        let block = answer.and_then(|of| of.public_access_block_configuration);
        Ok(block.is_some_and(|of| {
            [of.ignore_public_acls, of.restrict_public_buckets] == [Some(true); 2]
        }))
    }

    /// Not by GetBucketPolicyStatus, for which MinIO needs both public reads and public writes.
    async fn has_public_policy(&self) -> Part<bool> {
        const ACTION: &str = "s3:GetBucketPolicy";
        let answer = self.client.get_bucket_policy().bucket(&self.bucket).send().await;
        let Some(policy) = optional(ACTION, answer)?.and_then(|of| of.policy) else {
            return Ok(false);
        };
        let policy = serde_json::from_str(&policy);
        Ok(is_public(&policy.map_err(|error| BucketError::failed(ACTION, &error))?))
    }

    async fn has_public_acl(&self) -> Part<bool> {
        let answer = self.client.get_bucket_acl().bucket(&self.bucket).send().await;
        let grants = optional("s3:GetBucketAcl", answer)?.and_then(|of| of.grants);
        let mut groups = grants.into_iter().flatten().filter_map(|grant| grant.grantee?.uri);
        Ok(groups.any(|uri| uri.ends_with("/AllUsers") || uri.ends_with("/AuthenticatedUsers")))
    }

    pub(super) async fn lock_days(&self) -> Part<Option<i32>> {
        let answer = self.client.get_object_lock_configuration().bucket(&self.bucket).send().await;
        let answer = optional("s3:GetBucketObjectLockConfiguration", answer)?;
        let lock = answer.and_then(|of| of.object_lock_configuration);
        let lock = lock.filter(|lock| lock.object_lock_enabled == Some(ObjectLockEnabled::Enabled));
        Ok(lock.map(|lock| {
            let retention = lock.rule.and_then(|rule| rule.default_retention);
            retention
                .map_or(0, |of| of.days.unwrap_or(0).max(of.years.unwrap_or(0).saturating_mul(365)))
        }))
    }
}

/// S3 answers 404 for a part of the configuration that was never set.
fn optional<T, E>(action: &'static str, answer: Result<T, SdkError<E>>) -> Part<Option<T>>
where
    E: ProvideErrorMetadata + std::error::Error + 'static,
{
    match answer {
        Err(error) if status(&error) == Some(404) && error.code() != Some("NoSuchBucket") => {
            Ok(None)
        }
        answer => answer.map(Some).map_err(|error| failure(action, &error)),
    }
}

/// The prefix that a rule copies to another bucket, unless it is disabled or needs tags.
fn copied_prefix(rule: &ReplicationRule) -> Option<String> {
    let filter = rule.filter();
    let and = filter.and_then(|filter| filter.and());
    let has_tags = filter.is_some_and(|filter| filter.tag.is_some())
        || and.is_some_and(|and| !and.tags().is_empty());
    #[expect(deprecated, reason = "old rules have their prefix outside of a filter")]
    let prefixes =
        [filter.and_then(|it| it.prefix()), and.and_then(|it| it.prefix()), rule.prefix()];
    (rule.status == ReplicationRuleStatus::Enabled && !has_tags)
        .then(|| prefixes.into_iter().flatten().collect())
}

/// `None` for a rule that is disabled or needs tags, which our objects do not have.
fn rule(of: &LifecycleRule) -> Option<Rule> {
    let (filter, and) = (of.filter(), of.filter().and_then(|filter| filter.and()));
    let has_tags = filter.is_some_and(|filter| filter.tag.is_some())
        || and.is_some_and(|and| !and.tags().is_empty());
    if of.status != ExpirationStatus::Enabled || has_tags {
        return None;
    }
    #[expect(deprecated, reason = "old rules have their prefix outside of a filter")]
    let prefixes = [filter.and_then(|of| of.prefix()), and.and_then(|of| of.prefix()), of.prefix()];
    let sizes = [
        filter.map(|of| [of.object_size_greater_than, of.object_size_less_than]),
        and.map(|of| [of.object_size_greater_than, of.object_size_less_than]),
    ];
    let transitions = of.transitions().iter().filter_map(|to| {
        Some(Transition { days: to.days.unwrap_or(0), class: to.storage_class()?.to_string() })
    });
    let mut transitions: Vec<_> = transitions.collect();
    transitions.sort();
    let mut old_classes =
        of.noncurrent_version_transitions().iter().filter_map(|to| to.storage_class());
    let old = of
        .noncurrent_version_expiration()
        .filter(|old| old.newer_noncurrent_versions.unwrap_or(0) == 0);
    Some(Rule {
        id: of.id().unwrap_or_default().to_owned(),
        prefix: prefixes.into_iter().flatten().collect(),
        has_size_filter: sizes.into_iter().flatten().flatten().any(|bytes| bytes > Some(0)),
        expires_objects: of.expiration().is_some_and(|at| at.days > Some(0) || at.date.is_some()),
        transitions,
        old_version_days: old.and_then(|old| old.noncurrent_days),
        archives_old_versions: old_classes.any(|class| is_archive_class(class.as_str())),
        removes_markers: of
            .expiration()
            .is_some_and(|at| at.expired_object_delete_marker == Some(true)),
        aborts_uploads: of.abort_incomplete_multipart_upload.is_some(),
    })
}
