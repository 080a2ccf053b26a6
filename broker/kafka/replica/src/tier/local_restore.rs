//! Restores uploaded segments to the local log of this broker.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use strandline_log::{Backfill, LogError, PartitionLog};
use strandline_protocol::TopicPartition;
use strandline_supervisor::host::spawn_blocking;
use strandline_tiering::{LocalBackfill, TierError};

/// One part of a log that is written back to the journal, in front of what is there.
#[derive(Debug)]
pub(super) struct LocalRestore {
    tp: TopicPartition,
    end_offset: i64,
    /// `None` after a failure.
    front: Option<Backfill>,
}

impl LocalRestore {
    /// Begins a part of about `bytes`; `None` if there is no room now.
    pub(super) async fn begin(
        tp: TopicPartition,
        log: Arc<PartitionLog>,
        bytes: u64,
    ) -> Result<Option<Self>, TierError> {
        let front = blocking(tp, move || Backfill::begin(&log, bytes)).await?;
        Ok(front.map(|front| Self { tp, end_offset: front.end_offset(), front: Some(front) }))
    }
}

#[async_trait]
impl LocalBackfill for LocalRestore {
    fn end_offset(&self) -> i64 {
        self.end_offset
    }

    async fn push(&mut self, batches: Vec<Bytes>) -> Result<bool, TierError> {
        let Some(mut front) = self.front.take() else {
            return Ok(false);
        };
        let pushed = move || {
            for batch in batches {
                if !front.push(batch)? {
                    return Ok(None);
                }
            }
            Ok(Some(front))
        };
        self.front = blocking(self.tp, pushed).await?;
        Ok(self.front.is_some())
    }

    async fn finish(
        mut self: Box<Self>,
        start_offset: i64,
        created_ms: i64,
    ) -> Result<bool, TierError> {
        let Some(front) = self.front.take() else {
            return Ok(false);
        };
        blocking(self.tp, move || front.finish(start_offset, created_ms)).await
    }
}

impl Drop for LocalRestore {
    /// An unfinished part is removed from the disk.
    fn drop(&mut self) {
        if let Some(front) = self.front.take()
            && tokio::runtime::Handle::try_current().is_ok()
        {
            drop(spawn_blocking(move || drop(front)));
        }
    }
}

async fn blocking<T: Send + 'static>(
    tp: TopicPartition,
    work: impl FnOnce() -> Result<T, LogError> + Send + 'static,
) -> Result<T, TierError> {
    let reason = match spawn_blocking(work).await {
        Ok(Ok(done)) => return Ok(done),
        Ok(Err(error)) => error.to_string(),
        Err(error) => error.to_string(),
    };
    Err(TierError::CommitUnknown { tp, reason })
}
