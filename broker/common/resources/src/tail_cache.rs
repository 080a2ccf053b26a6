//! The tail cache of the journal uses memory that other pools and other programs leave free.

use std::time::Duration;

use tokio::time::Instant;

use super::heap::return_free_memory;
use super::machine_memory::MachineMemory;
use super::memory::{MemoryBudget, PoolName};
use super::process_memory::ProcessMemory;

/// Time between two adjustments of a cache that has more than its share. Other pools grow by less than an eighth of the
/// unused memory in it.
const BORROWING_INTERVAL: Duration = Duration::from_millis(100);

const INTERVAL: Duration = Duration::from_secs(1);

/// Changes the limit of the cache as other pools and programs grow and shrink; never ends.
pub async fn limit_tail_cache(
    memory: MemoryBudget,
    cached: impl Fn() -> usize,
    set_limit: impl Fn(usize),
) {
    let share = memory.pool(PoolName::TailCache).limit();
    let mut trimmed = Instant::now();
    loop {
        let cached = cached() as u64;
        let held = ProcessMemory::read().map_or(0, |of| of.anonymous).saturating_sub(cached);
        if trimmed.elapsed() >= INTERVAL && memory.has_much_outside_pools(held) {
            return_free_memory();
            trimmed = Instant::now();
        }
        // Half of the share is there for the time until the next check.
        let borrows = cached > share / 2;
        let limit = if borrows { memory.tail_cache_bytes(held) } else { share };
        let limit = MachineMemory::read().map(|of| of.spares(cached)).fold(limit, u64::min);
        set_limit(usize::try_from(limit).unwrap_or(usize::MAX));
        tokio::time::sleep(if borrows { BORROWING_INTERVAL } else { INTERVAL }).await;
    }
}
