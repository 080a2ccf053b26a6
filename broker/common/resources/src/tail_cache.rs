//! The tail cache of the journal uses memory that other pools and other programs leave free.

use std::sync::Arc;
use std::time::Duration;

use strandline_log::Journal;

use super::machine_memory::MachineMemory;
use super::memory::{MemoryBudget, PoolName};
use super::process_memory::ProcessMemory;

/// Time between two adjustments of a cache that has more than its share. Other pools grow by less than an eighth of the
/// unused memory in it.
const BORROWING_INTERVAL: Duration = Duration::from_millis(100);

const INTERVAL: Duration = Duration::from_secs(1);

/// Changes the limit of the cache as other pools and programs grow and shrink; never ends.
pub async fn limit_tail_cache(journal: Arc<Journal>, memory: MemoryBudget) {
    let share = memory.pool(PoolName::TailCache).limit();
    loop {
        let cached = journal.tail_cache_bytes() as u64;
        // Half of the share is there for the time until the next check.
        let borrows = cached > share / 2;
        let mut limit = share;
        if borrows {
            let anonymous = ProcessMemory::read().map_or(0, |memory| memory.anonymous);
            limit = memory.tail_cache_bytes(anonymous.saturating_sub(cached));
        }
        let limit = MachineMemory::read().map(|of| of.spares(cached)).fold(limit, u64::min);
        journal.limit_tail_cache(usize::try_from(limit).unwrap_or(usize::MAX));
        tokio::time::sleep(if borrows { BORROWING_INTERVAL } else { INTERVAL }).await;
    }
}
