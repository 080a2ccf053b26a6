//! Drives the [`Inbox`] of one stream: reads its sections from the bucket, in parallel.

use std::sync::Arc;

use bytes::Bytes;
use strandline_resources::Reservation;
use strandline_supervisor::host::spawn_blocking;
use tokio::task::JoinSet;

use crate::carriers::Carriers;
use crate::inbox::Inbox;
use crate::records::SectionPointer;
use crate::seal::open;

/// What a request to the bucket takes besides the section.
const REQUEST_BYTES: usize = 64 << 10;

/// The follower's end of a stream.
#[derive(Debug)]
pub struct Inlet {
    /// The sections that have arrived.
    pub inbox: Inbox,
    leader: i32,
    carriers: Option<Arc<Carriers>>,
    fetches: JoinSet<Fetched>,
}

#[derive(Debug)]
struct Fetched {
    number: i64,
    frames: Result<Bytes, String>,
    memory: Reservation,
}

impl Inlet {
    /// Without `carriers`, the leader has to send each section itself.
    pub fn new(leader: i32, carriers: Option<Arc<Carriers>>) -> Self {
        Self { inbox: Inbox::default(), leader, carriers, fetches: JoinSet::new() }
    }

    /// Starts to read a section.
    pub fn fetch(&mut self, pointer: SectionPointer) {
        let number = pointer.number;
        let Some(carriers) = &self.carriers else {
            return self.inbox.failed(number, "the follower has no replication.store.url");
        };
        let bytes = pointer.length.unsigned_abs() as usize + REQUEST_BYTES;
        let Some(memory) = carriers.memory.try_reserve(bytes) else {
            let cause = "the follower's memory pool `replication` is full: raise `memory`";
            return self.inbox.failed(number, cause);
        };
        let reading = read(Arc::clone(carriers), self.leader, pointer);
        let fetch = async move { Fetched { number, frames: reading.await, memory } };
        // Not on the stream's thread, which also serves topics that are replicated directly.
        self.fetches.spawn_on(fetch, &carriers.runtime);
    }

    /// Waits until a read ends, and gives its result to the inbox. Cancel safe.
    pub async fn next_fetch(&mut self) {
        match self.fetches.join_next().await {
            Some(Ok(Fetched { number, frames: Ok(frames), memory })) => {
                self.inbox.fetched(number, frames, memory);
            }
            Some(Ok(Fetched { number, frames: Err(cause), .. })) => {
                self.inbox.failed(number, &cause);
            }
            // The leader sends a section that gets no receipt.
            Some(Err(_)) => {}
            None => std::future::pending().await,
        }
    }
}

async fn read(
    carriers: Arc<Carriers>,
    leader: i32,
    pointer: SectionPointer,
) -> Result<Bytes, String> {
    let sealed = carriers.store.get(leader, &pointer).await?;
    let opened = spawn_blocking(move || open(&pointer, sealed)).await;
    opened.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}
