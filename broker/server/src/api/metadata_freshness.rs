//! Prevents requests from being rejected because of stale metadata.
//!
//! A broker's metadata image may briefly lag behind the group, and lack a topic or ACL that the
//! client has just created through another broker. A request is therefore rejected for something
//! missing only after the image has caught up. Administrative requests always wait for that first,
//! because they also depend on what the image contains.

use std::sync::atomic::{AtomicBool, Ordering};

use strandline_protocol::{ApiKey, ErrorCode};

use super::{Broker, RequestContext};

/// Whether the image is as new as the request that is being handled.
#[derive(Debug, Default)]
pub(super) struct MetadataFreshness {
    is_current: AtomicBool,
    /// Something was missing in an image that may be older.
    has_missed: AtomicBool,
}

impl MetadataFreshness {
    /// The next request begins. The image of a broker alone is always current.
    pub(super) fn begin(&self, is_alone: bool) {
        self.is_current.store(is_alone, Ordering::Relaxed);
        self.has_missed.store(false, Ordering::Relaxed);
    }

    /// Notes that the image lacks something. True if that is certain.
    pub(super) fn misses(&self) -> bool {
        let is_current = self.is_current.load(Ordering::Relaxed);
        self.has_missed.fetch_or(!is_current, Ordering::Relaxed);
        is_current
    }

    /// Whether the answer may be another one with newer metadata.
    pub(super) fn is_in_doubt(&self) -> bool {
        self.has_missed.load(Ordering::Relaxed)
    }
}

impl Broker {
    /// Waits until the image has everything that was committed before the request. False if that was certain already.
    pub(super) async fn catch_up(&self, context: &RequestContext) -> bool {
        if context.freshness.is_current.load(Ordering::Relaxed) {
            return false;
        }
        self.metadata.catch_up().await;
        context.freshness.begin(true);
        true
    }

    /// Makes a check, and again with newer metadata if it fails.
    ///
    /// # Errors
    /// The error of the check.
    pub(super) async fn check<T>(
        &self,
        context: &RequestContext,
        check: impl Fn() -> Result<T, ErrorCode>,
    ) -> Result<T, ErrorCode> {
        match check() {
            Err(_) if Box::pin(self.catch_up(context)).await => check(),
            checked => checked,
        }
    }
}

/// Whether an API is for operators. Most of these show or change the metadata, and not all can be repeated.
pub(super) fn is_administrative(api: ApiKey) -> bool {
    use ApiKey as A;
    matches!(
        api,
        A::AlterClientQuotas
            | A::AlterConfigs
            | A::AlterPartitionReassignments
            | A::AlterShareGroupOffsets
            | A::AlterUserScramCredentials
            | A::CreateAcls
            | A::CreatePartitions
            | A::CreateTopics
            | A::DeleteAcls
            | A::DeleteGroups
            | A::DeleteRecords
            | A::DeleteShareGroupOffsets
            | A::DeleteTopics
            | A::DescribeAcls
            | A::DescribeClientQuotas
            | A::DescribeCluster
            | A::DescribeConfigs
            | A::DescribeTopicPartitions
            | A::DescribeUserScramCredentials
            | A::ElectLeaders
            | A::IncrementalAlterConfigs
            | A::ListPartitionReassignments
            | A::OffsetDelete
            | A::UnregisterBroker
            | A::WriteTxnMarkers
    )
}
