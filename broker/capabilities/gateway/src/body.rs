//! Receives the body of a request, within limits on its size and time.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, BodyDataStream, HttpBody as _};
use futures::StreamExt as _;
use strandline_resources::Pool;
use tokio::time::{Instant, timeout_at};

use crate::error::{Kind, Result};
use crate::memory::Memory;

pub(crate) const BODY_BYTES_MAX: usize = 8 << 20;
pub(crate) const BODY_TIMEOUT: Duration = Duration::from_secs(30);

/// A body that is arriving. It holds memory only for what has arrived.
pub(crate) struct Upload {
    chunks: BodyDataStream,
    pub(crate) bytes: Vec<u8>,
    pub(crate) memory: Memory,
}

impl Upload {
    pub(crate) fn new(body: Body, pool: &Arc<Pool>) -> Self {
        Self { chunks: body.into_data_stream(), bytes: Vec::new(), memory: Memory::new(pool) }
    }

    pub(crate) async fn whole(body: Body, pool: &Arc<Pool>) -> Result<(Vec<u8>, Memory)> {
        check_size(usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX))?;
        let mut upload = Self::new(body, pool);
        let deadline = Instant::now() + BODY_TIMEOUT;
        while upload.receive(deadline).await? {}
        // The records and their batches. Small records take several times the size of their JSON.
        let size = upload.bytes.len();
        upload.memory.reserve_to_finish(2 * size + (4 * size).min(2 << 20)).await?;
        Ok((upload.bytes, upload.memory))
    }

    /// Appends to `bytes`. Returns false at the end of the body.
    pub(crate) async fn receive(&mut self, deadline: Instant) -> Result<bool> {
        let next = timeout_at(deadline, self.chunks.next()).await.map_err(|_| {
            Kind::TooSlow.because(format!("the body did not arrive within {BODY_TIMEOUT:?}"))
        })?;
        let Some(chunk) = next else { return Ok(false) };
        let chunk = chunk.map_err(|_| Kind::Invalid.because("the body is incomplete"))?;
        let size = self.bytes.len() + chunk.len();
        check_size(size)?;
        self.memory.reserve(size).await?;
        self.bytes.extend_from_slice(&chunk);
        Ok(true)
    }
}

pub(crate) fn check_size(bytes: usize) -> Result<()> {
    if bytes > BODY_BYTES_MAX {
        let limit = BODY_BYTES_MAX >> 20;
        return Err(
            Kind::TooLarge.because(format!("a request can have at most {limit} MiB; split it"))
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::io;

    use futures::stream;
    use strandline_resources::MemoryBudget;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn endless_slow_and_broken_bodies_are_refused() {
        let budget = MemoryBudget::new(1 << 30);
        let chunks = || stream::repeat_with(|| io::Result::Ok(vec![0u8; 1 << 20]));
        let broken = stream::iter([Err(io::Error::other("reset"))]);
        for (body, expected) in [
            (Body::from_stream(chunks().take(8)), Ok(BODY_BYTES_MAX)),
            (Body::from_stream(chunks()), Err(Kind::TooLarge)),
            (Body::from_stream(chunks().take(1).chain(stream::pending())), Err(Kind::TooSlow)),
            (Body::from_stream(chunks().take(1).chain(broken)), Err(Kind::Invalid)),
        ] {
            let read = Upload::whole(body, budget.requests()).await;
            assert_eq!(read.map(|(bytes, _)| bytes.len()).map_err(|error| error.kind), expected);
            assert_eq!(budget.requests().used(), 0);
        }
    }
}
