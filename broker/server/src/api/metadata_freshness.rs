//! Prevents wrong answers because of stale metadata.
//!
//! A broker's metadata image may briefly lag behind the group, and lack a topic or ACL that the
//! client has just created through another broker. A request is therefore rejected for something
//! missing only after the image has caught up. Administrative requests always wait for that first,
//! because they also depend on what the image contains.
//!
//! If the image cannot catch up, both get a retriable error. It takes the place of the authorization
//! error, which every handler already puts where its clients expect one. Whatever else the image
//! allows is still served.

use std::sync::atomic::{AtomicBool, Ordering};

use strandline_metadata::StaleMetadata;
use strandline_protocol::{ApiKey, ErrorCode};

use super::request::is_coordinated;
use super::{Broker, RequestContext};

/// Whether the image is as new as the request that is being handled.
#[derive(Debug, Default)]
pub(super) struct MetadataFreshness {
    /// The image has caught up, or has failed to. A request tries that only once.
    is_settled: AtomicBool,
    /// It has failed to.
    is_stale: AtomicBool,
    /// Something was missing in an image that may be older.
    has_missed: AtomicBool,
}

impl MetadataFreshness {
    /// The next request begins. The image of a broker alone is always current.
    pub(super) fn begin(&self, is_alone: bool) {
        self.is_settled.store(is_alone, Ordering::Relaxed);
        self.is_stale.store(false, Ordering::Relaxed);
        self.has_missed.store(false, Ordering::Relaxed);
    }

    fn settle(&self, caught_up: Result<(), StaleMetadata>) {
        self.begin(true);
        self.is_stale.store(caught_up.is_err(), Ordering::Relaxed);
    }

    fn is_settled(&self) -> bool {
        self.is_settled.load(Ordering::Relaxed)
    }

    /// Notes that the image lacks something. False if the request will be checked again.
    pub(super) fn misses(&self) -> bool {
        let is_settled = self.is_settled();
        self.has_missed.fetch_or(!is_settled, Ordering::Relaxed);
        is_settled
    }

    /// Whether the answer may be another one with newer metadata.
    pub(super) fn is_in_doubt(&self) -> bool {
        self.has_missed.load(Ordering::Relaxed)
    }
}

impl RequestContext {
    /// The error for something that the image lacks: `code`, or a retriable one if the image is stale.
    pub(super) fn missing(&self, code: ErrorCode) -> ErrorCode {
        self.freshness.misses();
        match self.freshness.is_stale.load(Ordering::Relaxed) {
            true => retriable_error(self.api_key),
            false => code,
        }
    }

    /// Whether the request needs current metadata and has none, so that it may access nothing.
    pub(super) fn lacks_current_metadata(&self) -> bool {
        self.freshness.is_stale.load(Ordering::Relaxed) && is_administrative(self.api_key)
    }
}

impl Broker {
    /// Catches up before a request whose answer depends on all that the image contains.
    pub(super) async fn prepare_metadata(&self, context: &RequestContext) {
        if is_administrative(context.api_key) {
            context.freshness.settle(self.metadata.catch_up().await);
        } else if is_description(context.api_key) {
            self.try_catch_up(context).await;
        }
    }

    /// Catches up if that is possible at once. Otherwise the request continues with the image as it is.
    pub(super) async fn try_catch_up(&self, context: &RequestContext) {
        if !context.freshness.is_settled() && self.metadata.try_catch_up().await {
            context.freshness.settle(Ok(()));
        }
    }

    /// Catches up after a refusal. True if the check has to be repeated: it then passes, or gives the
    /// final error, or a retriable one.
    pub(super) async fn reconsider(&self, context: &RequestContext) -> bool {
        if context.freshness.is_settled() {
            return false;
        }
        context.freshness.settle(self.metadata.catch_up_briefly().await);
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
            Err(_) if Box::pin(self.reconsider(context)).await => check(),
            checked => checked,
        }
    }
}

/// The error after which clients of an API try again, preferably on another broker.
fn retriable_error(api: ApiKey) -> ErrorCode {
    use ApiKey as A;
    match api {
        A::Metadata | A::DescribeTopicPartitions => ErrorCode::LeaderNotAvailable,
        A::DeleteRecords
        | A::DescribeProducers
        | A::Fetch
        | A::ListOffsets
        | A::OffsetForLeaderEpoch
        | A::Produce
        | A::ShareAcknowledge
        | A::ShareFetch
        | A::WriteTxnMarkers => ErrorCode::NotLeaderOrFollower,
        _ if api == A::FindCoordinator || is_coordinated(api) => ErrorCode::CoordinatorNotAvailable,
        // As for a change that the metadata group does not commit.
        _ => ErrorCode::RequestTimedOut,
    }
}

/// Whether an API shows brokers and topics. Like Metadata, these have to work without a controller,
/// because that is when an operator needs them.
fn is_description(api: ApiKey) -> bool {
    use ApiKey as A;
    matches!(api, A::DescribeCluster | A::DescribeConfigs | A::DescribeTopicPartitions)
}

/// Whether an API is for operators, and fails without current metadata. Most of these show or change
/// the metadata, and not all can be repeated.
fn is_administrative(api: ApiKey) -> bool {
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
            | A::DescribeUserScramCredentials
            | A::ElectLeaders
            | A::IncrementalAlterConfigs
            | A::ListPartitionReassignments
            | A::OffsetDelete
            | A::UnregisterBroker
            | A::WriteTxnMarkers
    )
}
