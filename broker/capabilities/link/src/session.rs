//! A link with clients of both clusters.

use std::ops::Range;
use std::sync::Arc;

use futures::{StreamExt as _, stream};
use strandline_client::Client;

use crate::definition::Definition;
use crate::entries::BatchLimit;
use crate::links::Inner;
use crate::opening::OpenError;
use crate::reader::{Reader, SAMPLE_BYTES};

/// Requests that a session has in flight at a time.
pub(crate) const REQUESTS_MAX: usize = 32;

/// Samples of the source that are read at a time. Each holds at least one whole batch.
pub(crate) const SAMPLES_MAX: usize = 4;

/// Each session has its own connections. Kafka serves one request per connection at a time, so a
/// request that shared a connection with a fetcher would wait behind its long poll.
pub(crate) struct Session {
    pub(crate) inner: Arc<Inner>,
    pub(crate) definition: Definition,
    pub(crate) source: Client,
    /// A client of this cluster.
    pub(crate) own: Client,
}

impl Session {
    pub(crate) async fn open(
        inner: &Arc<Inner>,
        definition: &Definition,
    ) -> Result<Self, OpenError> {
        let source = Box::pin(inner.connect(definition)).await;
        let source = source.map_err(|error| OpenError::Source(format!("{error:#}")))?;
        let own = inner.own_client().await?;
        Ok(Self { inner: Arc::clone(inner), definition: definition.clone(), source, own })
    }

    /// Reads a few committed records of the source.
    pub(crate) fn sample_source<'a>(
        &'a self,
        topic: &'a str,
        partition: i32,
        offsets: Range<i64>,
    ) -> Reader<'a> {
        let reader = Reader::new(&self.source, topic, partition, offsets).committed();
        reader.within(BatchLimit::of(&self.inner.tenant)).fetching(SAMPLE_BYTES)
    }
}

/// Runs at most `limit` futures at a time, and returns their results in order.
pub(crate) async fn concurrently<F: Future>(limit: usize, futures: Vec<F>) -> Vec<F::Output> {
    stream::iter(futures).buffered(limit).collect().await
}
