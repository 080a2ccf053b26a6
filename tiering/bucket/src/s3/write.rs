//! Changes the configuration of a bucket.

use aws_sdk_s3::error::ProvideErrorMetadata as _;
use aws_sdk_s3::types::builders::LifecycleRuleBuilder;
use aws_sdk_s3::types::{
    AbortIncompleteMultipartUpload, BucketLifecycleConfiguration, BucketVersioningStatus,
    CreateBucketConfiguration, ExpirationStatus, LifecycleExpiration, LifecycleRule,
    LifecycleRuleFilter, NoncurrentVersionExpiration, PublicAccessBlockConfiguration,
    ServerSideEncryption, ServerSideEncryptionByDefault, ServerSideEncryptionConfiguration,
    ServerSideEncryptionRule, Transition, VersioningConfiguration,
};
use futures::FutureExt as _;

use super::{Answer, S3Bucket, failure};
use crate::replication_bucket::CARRIERS;
use crate::setup::{CLASSES_RULE, CLEANUP_RULE, EXPIRY_RULE, UPLOAD_DAYS, rule_id};
use crate::{BucketError, Change};

/// The region whose buckets are created without naming it.
const DEFAULT_REGION: &str = "us-east-1";

impl S3Bucket {
    /// Makes one change. Repeating it is harmless.
    pub fn apply<'a>(&'a self, change: &'a Change) -> Answer<'a, ()> {
        match change {
            Change::Create => self.create().boxed(),
            Change::BlockPublicAccess => self.block_public_access().boxed(),
            Change::Encrypt { kms_key } => self.encrypt(kms_key.clone()).boxed(),
            Change::EnableVersioning => self.enable_versioning().boxed(),
            Change::CleanUp { days } => {
                let old = NoncurrentVersionExpiration::builder().noncurrent_days(*days);
                let markers = LifecycleExpiration::builder().expired_object_delete_marker(true);
                let uploads =
                    AbortIncompleteMultipartUpload::builder().days_after_initiation(UPLOAD_DAYS);
                let rule = LifecycleRule::builder()
                    .noncurrent_version_expiration(old.build())
                    .expiration(markers.build())
                    .abort_incomplete_multipart_upload(uploads.build());
                self.put_rule(CLEANUP_RULE, "", rule).boxed()
            }
            Change::ExpireCarriers => {
                let rule = LifecycleRule::builder()
                    .expiration(LifecycleExpiration::builder().days(1).build());
                self.put_rule(EXPIRY_RULE, CARRIERS, rule).boxed()
            }
            Change::MoveToClasses(transitions) => {
                let rule = transitions.iter().fold(LifecycleRule::builder(), |rule, to| {
                    let to =
                        Transition::builder().days(to.days).storage_class(to.class.as_str().into());
                    rule.transitions(to.build())
                });
                self.put_rule(CLASSES_RULE, "", rule).boxed()
            }
        }
    }

    async fn create(&self) -> Result<(), BucketError> {
        let region = self.aws_region().filter(|region| *region != DEFAULT_REGION);
        let place = region.map(|region| {
            CreateBucketConfiguration::builder().location_constraint(region.into()).build()
        });
        let request = self.client.create_bucket().bucket(&self.bucket);
        match request.set_create_bucket_configuration(place).send().await {
            Err(error) if error.code() != Some("BucketAlreadyOwnedByYou") => {
                Err(failure("s3:CreateBucket", &error))
            }
            _ => Ok(()),
        }
    }

    async fn block_public_access(&self) -> Result<(), BucketError> {
        // MinIO admits only to a GET that it lacks this feature.
        self.blocks_public_access().await?;
        let block = PublicAccessBlockConfiguration::builder()
            .block_public_acls(true)
            .ignore_public_acls(true)
            .block_public_policy(true)
            .restrict_public_buckets(true);
        let request = self.client.put_public_access_block().bucket(&self.bucket);
        let answer = request.public_access_block_configuration(block.build()).send().await;
        answer.map(drop).map_err(|error| failure("s3:PutBucketPublicAccessBlock", &error))
    }

    async fn encrypt(&self, kms_key: Option<String>) -> Result<(), BucketError> {
        const ACTION: &str = "s3:PutEncryptionConfiguration";
        let invalid = |error| BucketError::failed(ACTION, &error);
        let (algorithm, has_bucket_key) = match kms_key {
            Some(_) => (ServerSideEncryption::AwsKms, Some(true)),
            None => (ServerSideEncryption::Aes256, None),
        };
        let default = ServerSideEncryptionByDefault::builder()
            .sse_algorithm(algorithm)
            .set_kms_master_key_id(kms_key);
        let rule = ServerSideEncryptionRule::builder()
            .apply_server_side_encryption_by_default(default.build().map_err(invalid)?)
            .set_bucket_key_enabled(has_bucket_key);
        let all = ServerSideEncryptionConfiguration::builder().rules(rule.build());
        let request = self.client.put_bucket_encryption().bucket(&self.bucket);
        let request = request.server_side_encryption_configuration(all.build().map_err(invalid)?);
        request.send().await.map(drop).map_err(|error| failure(ACTION, &error))
    }

    async fn enable_versioning(&self) -> Result<(), BucketError> {
        let enabled = VersioningConfiguration::builder().status(BucketVersioningStatus::Enabled);
        let request = self.client.put_bucket_versioning().bucket(&self.bucket);
        let answer = request.versioning_configuration(enabled.build()).send().await;
        answer.map(drop).map_err(|error| failure("s3:PutBucketVersioning", &error))
    }

    /// Adds or replaces one of our rules. S3 only accepts all rules of a bucket at once, so the
    /// others are written back as they were read.
    async fn put_rule(
        &self,
        name: &str,
        folder: &str,
        rule: LifecycleRuleBuilder,
    ) -> Result<(), BucketError> {
        const ACTION: &str = "s3:PutLifecycleConfiguration";
        let invalid = |error| BucketError::failed(ACTION, &error);
        let filter = LifecycleRuleFilter::builder().prefix(self.absolute(folder)).build();
        let rule =
            rule.id(rule_id(name, &self.prefix)).filter(filter).status(ExpirationStatus::Enabled);
        let rule = rule.build().map_err(invalid)?;
        let former = self.lifecycle(Default::default()).await?;
        let former = former
            .map(|of| (of.rules.unwrap_or_default(), of.transition_default_minimum_object_size));
        let (mut rules, minimum_size) = former.unwrap_or_default();
        rules.retain(|other| other.id != rule.id);
        rules.iter_mut().for_each(move_prefix_into_filter);
        let all = BucketLifecycleConfiguration::builder().set_rules(Some(rules)).rules(rule);
        let request = self.client.put_bucket_lifecycle_configuration().bucket(&self.bucket);
        let request = request.set_transition_default_minimum_object_size(minimum_size);
        let request = request.lifecycle_configuration(all.build().map_err(invalid)?);
        request.send().await.map(drop).map_err(|error| failure(ACTION, &error))
    }
}

/// S3 rejects rules with a filter beside rules of the older form.
#[expect(deprecated, reason = "it converts the deprecated form")]
fn move_prefix_into_filter(rule: &mut LifecycleRule) {
    if let Some(prefix) = rule.prefix.take_if(|_| rule.filter.is_none()) {
        rule.filter = Some(LifecycleRuleFilter::builder().prefix(prefix).build());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[expect(deprecated, reason = "it converts the deprecated form")]
    fn an_old_rule_keeps_its_prefix() {
        let rule = || LifecycleRule::builder().status(ExpirationStatus::Enabled);
        let mut old = rule().prefix("logs/").build().unwrap();
        move_prefix_into_filter(&mut old);
        let filter = LifecycleRuleFilter::builder().prefix("logs/").build();
        assert_eq!(old, rule().filter(filter).build().unwrap());
    }
}
