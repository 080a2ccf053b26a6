//! Brings the backup up to date while a broker stops, so that a restore after a clean stop has every
//! committed record. No client waits for the store meanwhile:
//!
//! ```text
//! restore point ──> appends stop ──> note the ends ──> other brokers take over ──> last tails
//! ```
//!
//! The broker then records its stop in the store. If all have, a restore knows that no offset is lost.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use strandline_tiering::TierError;

use crate::points::restore_points::{Effort, RestorePoints};
use crate::tails::tail_packer::Unstored;
use crate::tails::tail_uploads::TailUploads;

/// An unavailable store must not keep a broker from stopping.
const STORE_TIMEOUT: Duration = Duration::from_secs(10);

/// The last brokers of a cluster have no quorum for a restore point, and always wait this long.
const CLUSTER_POINT_TIMEOUT: Duration = Duration::from_secs(3);

/// The uploads of a broker that is stopping.
#[derive(Debug)]
pub struct LastBackup {
    uploads: Arc<TailUploads>,
    handed_over: Vec<Unstored>,
}

impl LastBackup {
    /// Tries to make a restore point. The broker must still serve its partitions.
    pub async fn begin(points: &RestorePoints) -> Self {
        let timeout =
            if points.service.link.is_some() { CLUSTER_POINT_TIMEOUT } else { STORE_TIMEOUT };
        match tokio::time::timeout(timeout, points.take(Effort::Last).boxed()).await {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => tracing::info!("stopping without a new restore point: {error}"),
            Err(_) => tracing::info!("stopping without a new restore point: it has timed out"),
        }
        Self { uploads: Arc::clone(&points.service.uploads), handed_over: Vec::new() }
    }

    /// Notes the records that the store lacks, because the next leaders may be stopping too. Must be
    /// called after appends have stopped, and before the leaderships move.
    pub fn note_ends(&mut self) {
        self.handed_over = self.uploads.unstored();
    }

    /// Uploads those records, and those of the partitions that this broker still leads.
    pub async fn finish(self) {
        let Self { uploads, handed_over } = self;
        let uploading = async {
            let is_complete = uploads.upload_unstored(handed_over).await?;
            let is_complete = uploads.upload_unstored(uploads.unstored()).await? && is_complete;
            if is_complete && let Err(error) = uploads.record_stop().await {
                tracing::info!("cannot record the stop in the object store: {}", error.explain());
            }
            Ok::<_, TierError>(is_complete)
        };
        let reason = match tokio::time::timeout(STORE_TIMEOUT, uploading.boxed()).await {
            Ok(Ok(true)) => return,
            Ok(Ok(false)) => "a log cannot be read".to_owned(),
            Ok(Err(error)) => error.explain(),
            Err(_) => "the upload has timed out".to_owned(),
        };
        tracing::warn!(
            "the object store may lack the newest records, so keep this data directory: {reason}"
        );
    }
}
