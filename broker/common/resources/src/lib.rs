//! What all connections share: memory, threads for work that blocks, clocks, randomness.
//!
//! The lowest layer of the broker: request handlers, sockets, coordinators
//! and the tier use it, and it uses none of them.

#![allow(missing_docs, reason = "the library of one binary, not of others")]
#![cfg_attr(
    test,
    allow(
        clippy::unwrap_used,
        clippy::too_many_lines,
        clippy::type_complexity,
        reason = "a test panics, and tells one story"
    )
)]

mod blocking;
mod computing_time;
mod decompression;
mod descriptors;
mod gate;
mod heap;
mod log_rate_limit;
mod machine_memory;
mod memory;
mod panics;
mod process_memory;
mod random;
mod tail_cache;
mod time_slice;
mod token_bucket;
mod wake_relay;

pub use blocking::{Blocking, INLINE_BYTES_MAX};
pub use computing_time::computing_time;
pub use decompression::Decompression;
pub use descriptors::Descriptors;
pub use gate::Gate;
pub use heap::limit_free_memory;
pub use log_rate_limit::LogRateLimit;
pub use memory::{
    Charge, MEMORY_TIMEOUT, MemoryBudget, MemoryError, Pool, PoolName, Reservation,
    SMALL_RESPONSE_BYTES, TENANT_SHARE_PERCENT, upload_memory,
};
pub use panics::end_on_panic;
pub use process_memory::ProcessMemory;
pub use random::{random_bytes, random_id};
pub use tail_cache::limit_tail_cache;
pub use time_slice::{TIME_SLICE, TimeSlice, yield_now};
pub use token_bucket::TokenBucket;
pub use wake_relay::WakeRelay;
