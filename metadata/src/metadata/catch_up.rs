//! Linearizable reads, by the leader's read index: the image of this node may lag behind the group.
//!
//! | method | without contact with the leader | for callers that |
//! |---|---|---|
//! | `catch_up` | waits for an election, then fails | delete, decide, or give a definite answer |
//! | `catch_up_briefly` | waits only for a late heartbeat, then fails | do so while records wait behind them |
//! | `try_catch_up` | returns at once | are right to continue with a stale image |

use std::time::Duration;

use tokio::sync::Mutex;

use super::Metadata;
use crate::error::StaleMetadata;
use crate::quorum::QuorumState;
use crate::raft::Request;
use crate::records::{ReadAnswer, ReadRequest};

/// Long enough for an election, so that the loss of the leader fails no caller.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a caller waits that can continue without current metadata.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(1);

/// Pause before the leader is asked again.
const RETRY_DELAY: Duration = Duration::from_millis(20);

/// The time on the monotonic clock before which everything that was committed is in the image. The
/// task that holds the lock asks on behalf of all others.
#[derive(Debug, Default)]
pub(super) struct CaughtUp(Mutex<Duration>);

impl Metadata {
    /// Whether the cluster is this node alone, whose image never lags.
    pub fn is_single_node(&self) -> bool {
        self.inner.options.cluster.is_none()
    }

    /// Waits until the image shows everything that was committed before this moment.
    ///
    /// # Errors
    /// If no leader has confirmed that within a few seconds. The caller fails with a retriable error.
    pub async fn catch_up(&self) -> Result<(), StaleMetadata> {
        let attempts = async {
            while !self.is_single_node() && !self.catch_up_with_leader().await {
                tokio::time::sleep(RETRY_DELAY).await;
            }
        };
        tokio::time::timeout(CATCH_UP_TIMEOUT, attempts).await.map_err(|_| StaleMetadata)
    }

    /// Like [`catch_up`](Self::catch_up), but a node that has been without a leader for a while does
    /// not wait. A broker that has outlived the others must not delay the requests that it can serve.
    ///
    /// # Errors
    /// If no leader has confirmed the image.
    pub async fn catch_up_briefly(&self) -> Result<(), StaleMetadata> {
        self.wait_for_heartbeat().await;
        self.try_catch_up().await.then_some(()).ok_or(StaleMetadata)
    }

    /// Catches up if the leader answers promptly, and returns whether it has. One late heartbeat is
    /// enough for it to fail, so the caller has to continue with the image that it has, or poll.
    pub async fn try_catch_up(&self) -> bool {
        let caught_up = tokio::time::timeout(ATTEMPT_TIMEOUT, self.catch_up_with_leader());
        self.is_single_node() || caught_up.await.unwrap_or(false)
    }

    async fn catch_up_with_leader(&self) -> bool {
        let time = self.quorum().now();
        let mut caught_up = self.inner.caught_up.0.lock().await;
        while *caught_up < time && self.quorum().read(QuorumState::is_recent) {
            let now = self.quorum().now();
            let request = Request::ReadRequest(ReadRequest::default());
            let answer: Option<ReadAnswer> = self.ask_leader(request).await;
            match answer.and_then(|answer| u64::try_from(answer.index).ok()) {
                Some(index) => {
                    self.published().reached(index).await;
                    *caught_up = now;
                }
                None => tokio::time::sleep(RETRY_DELAY).await,
            }
        }
        *caught_up >= time
    }
}
