//! The memory budget. Everything whose size clients or the object store determine is reserved here first.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;

/// The pools that `memory` is split into.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum PoolName {
    /// Frames of requests, from the first byte until the response is ready.
    Requests,
    /// Small frames, which must not wait behind large ones.
    SmallRequests,
    /// Responses with their records, until they are written to the socket.
    Responses,
    /// Small responses, which must not wait behind large ones.
    SmallResponses,
    /// Group buffers of the last journal files.
    TailCache,
    /// Chunks of uploaded data.
    ChunkCache,
    /// Chunks that were read ahead.
    ReadAhead,
    /// Batches between brokers.
    Replication,
    /// Members, subscriptions and assignments of groups.
    Coordinators,
    /// The windows of share groups.
    Queues,
    /// The last batches of idempotent producers, by partition.
    Producers,
    /// The footers of journal files, the index of tail objects and the samples of lag.
    Indexes,
}

impl PoolName {
    /// Every pool with its share of the budget in percent; the sum is 100.
    pub const SHARES: [(Self, u64); 12] = [
        (Self::Requests, 23),
        (Self::SmallRequests, 2),
        (Self::Responses, 18),
        (Self::SmallResponses, 2),
        (Self::TailCache, 12),
        (Self::ChunkCache, 12),
        (Self::ReadAhead, 8),
        (Self::Replication, 5),
        (Self::Coordinators, 5),
        (Self::Queues, 3),
        (Self::Producers, 8),
        (Self::Indexes, 2),
    ];

    /// The label in metrics.
    pub fn label(self) -> &'static str {
        match self {
            Self::Requests => "requests",
            Self::SmallRequests => "small_requests",
            Self::Responses => "responses",
            Self::SmallResponses => "small_responses",
            Self::TailCache => "tail_cache",
            Self::ChunkCache => "chunk_cache",
            Self::ReadAhead => "read_ahead",
            Self::Replication => "replication",
            Self::Coordinators => "coordinators",
            Self::Queues => "queues",
            Self::Producers => "producers",
            Self::Indexes => "indexes",
        }
    }
}

/// Why a reservation failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum MemoryError {
    /// The request exceeds the whole pool: waiting does not help.
    #[error("a request for {asked} bytes exceeds the memory pool `{pool}` of {limit} bytes")]
    TooLarge { pool: &'static str, asked: u64, limit: u64 },
    /// The pool stayed full until the timeout.
    #[error("timed out waiting for space in the memory pool `{pool}` of {limit} bytes")]
    Exhausted { pool: &'static str, limit: u64 },
    /// The request exceeds its tenant's share, or that stayed full until the timeout.
    #[error(
        "no space for {asked} bytes in a tenant's share of the memory pool `{pool}`, which is {limit} bytes"
    )]
    Share { pool: &'static str, asked: u64, limit: u64 },
}

/// The part of a pool that the clients of one tenant may hold together.
pub const TENANT_SHARE_PERCENT: u64 = 33;

/// The size of a small response, in bytes. Every response may take this much, however little is free.
pub const SMALL_RESPONSE_BYTES: usize = 64 << 10;

/// How long requests and responses wait for memory.
pub const MEMORY_TIMEOUT: Duration = Duration::from_secs(5);

/// Pause between two evictions, in ms: one may free enough, and many at once would occupy the processors.
const EVICTION_PAUSE_MS: u64 = 5;

/// A pool. Reservations are granted in the order of requests.
#[derive(Debug)]
pub struct Pool {
    name: PoolName,
    limit: u64,
    free: Semaphore,
    /// The pool that this is a share of. A reservation counts in both.
    whole: Option<Arc<Self>>,
    /// Bytes that a cache with its own limit reported.
    reported: AtomicU64,
    waits: AtomicU64,
    waiting: AtomicUsize,
    /// Time of the last eviction, in ms after `born`.
    born: Instant,
    evicted_ms: AtomicU64,
}

impl Pool {
    fn new(name: PoolName, limit: u64) -> Self {
        let permits = usize::try_from(limit).unwrap_or(usize::MAX);
        let permits = permits.min(Semaphore::MAX_PERMITS);
        Self {
            name,
            limit: permits as u64,
            free: Semaphore::new(permits),
            whole: None,
            reported: AtomicU64::new(0),
            waits: AtomicU64::new(0),
            waiting: AtomicUsize::new(0),
            born: Instant::now(),
            evicted_ms: AtomicU64::new(0),
        }
    }

    /// A pool for one tenant, with `percent` of this one, which must not be a share itself.
    fn share(self: &Arc<Self>, percent: u64) -> Arc<Self> {
        let share = Self::new(self.name, self.limit / 100 * percent);
        Arc::new(Self { whole: Some(Arc::clone(self)), ..share })
    }

    fn release(&self, bytes: usize) {
        self.free.add_permits(bytes);
        if let Some(whole) = &self.whole {
            whole.release(bytes);
        }
    }

    /// Waits for `permits` of this pool alone.
    async fn acquire(&self, permits: u32, deadline: Instant) -> Option<SemaphorePermit<'_>> {
        if let Ok(permit) = self.free.try_acquire_many(permits) {
            return Some(permit);
        }
        let _waiting = Waiting::new(self);
        tokio::time::timeout_at(deadline, self.free.acquire_many(permits)).await.ok()?.ok()
    }

    pub fn name(&self) -> PoolName {
        self.name
    }

    pub fn limit(&self) -> u64 {
        self.limit
    }

    /// Bytes that are reserved or reported.
    pub fn used(&self) -> u64 {
        let reserved = self.limit - self.free.available_permits() as u64;
        reserved + self.reported.load(Ordering::Relaxed)
    }

    /// Bytes that are not reserved.
    pub fn available(&self) -> usize {
        let own = self.free.available_permits();
        self.whole.as_ref().map_or(own, |whole| whole.available().min(own))
    }

    /// Whether a reservation is pending.
    pub fn is_contended(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) > 0
    }

    /// Whether the caller must release memory that it holds without using it: a reservation is pending,
    /// nothing is free, and the last eviction was more than [`EVICTION_PAUSE_MS`] ago.
    pub fn must_evict(&self) -> bool {
        if self.whole.as_ref().is_some_and(|whole| whole.must_evict()) {
            return true;
        }
        let now = u64::try_from(self.born.elapsed().as_millis()).unwrap_or(u64::MAX);
        let last = self.evicted_ms.load(Ordering::Relaxed);
        self.is_contended()
            && self.available() == 0
            && now >= last + EVICTION_PAUSE_MS
            && self
                .evicted_ms
                .compare_exchange(last, now, Ordering::Relaxed, Ordering::Relaxed)
                .is_ok()
    }

    /// Number of reservations that had to wait.
    pub fn waits(&self) -> u64 {
        self.waits.load(Ordering::Relaxed)
    }

    /// Sets the size of a cache that takes its limit from this pool.
    pub fn report(&self, bytes: u64) {
        self.reported.store(bytes, Ordering::Relaxed);
    }

    /// An empty charge.
    pub fn charge(self: &Arc<Self>) -> Charge {
        Charge { pool: Arc::clone(self), bytes: AtomicU64::new(0) }
    }

    /// An empty reservation, to be grown.
    pub fn reservation(self: &Arc<Self>) -> Reservation {
        Reservation { pool: Arc::clone(self), bytes: 0 }
    }

    /// Reserves `bytes` if they are free now.
    pub fn try_reserve(self: &Arc<Self>, bytes: usize) -> Option<Reservation> {
        let mut reservation = self.reservation();
        reservation.try_grow(bytes).then_some(reservation)
    }

    /// Reserves `bytes`, waiting for them at most `timeout`.
    ///
    /// # Errors
    /// [`MemoryError`] if the pool is smaller than that, or stayed full.
    pub async fn reserve(
        self: &Arc<Self>,
        bytes: usize,
        timeout: Duration,
    ) -> Result<Reservation, MemoryError> {
        let mut reservation = self.reservation();
        reservation.grow(bytes, timeout).await?;
        Ok(reservation)
    }
}

/// The size of a table that cannot wait for memory. It counts as used even above the pool's limit, so
/// the tail cache gives way.
#[derive(Debug)]
pub struct Charge {
    pool: Arc<Pool>,
    bytes: AtomicU64,
}

impl Charge {
    pub fn set(&self, bytes: usize) {
        self.pool.reported.fetch_add(bytes as u64, Ordering::Relaxed);
        let former = self.bytes.swap(bytes as u64, Ordering::Relaxed);
        self.pool.reported.fetch_sub(former, Ordering::Relaxed);
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.set(0);
    }
}

/// Reserved bytes; released when dropped.
#[derive(Debug)]
pub struct Reservation {
    pool: Arc<Pool>,
    bytes: usize,
}

impl Reservation {
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn pool(&self) -> &Pool {
        &self.pool
    }

    /// Takes `more` bytes if they are free now.
    pub fn try_grow(&mut self, more: usize) -> bool {
        let Ok(permits) = u32::try_from(more) else {
            return false;
        };
        let Ok(own) = self.pool.free.try_acquire_many(permits) else {
            return false;
        };
        if let Some(whole) = &self.pool.whole {
            let Ok(permit) = whole.free.try_acquire_many(permits) else {
                return false;
            };
            permit.forget();
        }
        own.forget();
        self.bytes += more;
        true
    }

    /// Takes `more` bytes, waiting for them at most `timeout`. Cancel safe: a dropped call takes nothing.
    ///
    /// # Errors
    /// [`MemoryError`] if the pool is smaller than that, or stayed full.
    pub async fn grow(&mut self, more: usize, timeout: Duration) -> Result<(), MemoryError> {
        if self.try_grow(more) {
            return Ok(());
        }
        let (pool, limit) = (self.pool.name.label(), self.pool.limit);
        let asked = (self.bytes + more) as u64;
        let permits = u32::try_from(more).ok().filter(|_| asked <= limit);
        let of_share = self.pool.whole.as_ref().map(|_| MemoryError::Share { pool, asked, limit });
        let Some(permits) = permits else {
            return Err(of_share.unwrap_or(MemoryError::TooLarge { pool, asked, limit }));
        };
        let deadline = Instant::now() + timeout;
        // The share comes first, so that a tenant beyond it does not wait in front of others.
        let own = self.pool.acquire(permits, deadline).await;
        let own = own.ok_or_else(|| of_share.unwrap_or(MemoryError::Exhausted { pool, limit }))?;
        if let Some(whole) = &self.pool.whole {
            let permit = whole.acquire(permits, deadline).await;
            permit.ok_or(MemoryError::Exhausted { pool, limit: whole.limit })?.forget();
        }
        own.forget();
        self.bytes += more;
        Ok(())
    }

    /// Releases everything above `bytes`.
    pub fn shrink_to(&mut self, bytes: usize) {
        if bytes < self.bytes {
            self.pool.release(self.bytes - bytes);
            self.bytes = bytes;
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.pool.release(self.bytes);
    }
}

/// Counts a pending reservation until it is granted or cancelled.
struct Waiting<'a>(&'a Pool);

impl<'a> Waiting<'a> {
    fn new(pool: &'a Pool) -> Self {
        pool.waits.fetch_add(1, Ordering::Relaxed);
        pool.waiting.fetch_add(1, Ordering::Relaxed);
        Self(pool)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.waiting.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Memory that uploads have in addition to `memory`, in bytes.
const UPLOAD_BYTES_MIN: u64 = 128 << 20;

/// More than this allows no further uploads at once.
const UPLOAD_BYTES_MAX: u64 = 4 << 30;

/// The memory for uploads of a broker with `total` bytes: an eighth. The tail cache yields what exceeds the
/// minimum while uploads use it.
pub fn upload_memory(total: u64) -> u64 {
    (total / 8).clamp(UPLOAD_BYTES_MIN, UPLOAD_BYTES_MAX)
}

/// The setting `memory`, split into pools. Caches allocate on demand: the budget is their limit.
#[derive(Debug, Clone)]
pub struct MemoryBudget {
    pools: Arc<[Arc<Pool>; PoolName::SHARES.len()]>,
}

impl MemoryBudget {
    /// Splits `total` bytes.
    pub fn new(total: u64) -> Self {
        let pool =
            |(name, percent): (PoolName, u64)| Arc::new(Pool::new(name, total / 100 * percent));
        Self { pools: Arc::new(PoolName::SHARES.map(pool)) }
    }

    /// A budget for the connections of one tenant: a share of each pool of requests and responses.
    #[must_use]
    pub fn tenant_share(&self) -> Self {
        use PoolName::{Requests, Responses, SmallRequests, SmallResponses};
        let share = |pool: &Arc<Pool>| match pool.name {
            Requests | SmallRequests | Responses | SmallResponses => {
                pool.share(TENANT_SHARE_PERCENT)
            }
            _ => Arc::clone(pool),
        };
        Self { pools: Arc::new(self.pools.each_ref().map(share)) }
    }

    pub fn pool(&self, name: PoolName) -> &Arc<Pool> {
        let index = PoolName::SHARES.iter().position(|(n, _)| *n == name);
        &self.pools[index.expect("every name has a share")]
    }

    pub fn pools(&self) -> &[Arc<Pool>] {
        &*self.pools
    }

    /// Frames of requests.
    pub fn requests(&self) -> &Arc<Pool> {
        self.pool(PoolName::Requests)
    }

    /// Small frames of requests.
    pub fn small_requests(&self) -> &Arc<Pool> {
        self.pool(PoolName::SmallRequests)
    }

    pub fn responses(&self) -> &Arc<Pool> {
        self.pool(PoolName::Responses)
    }

    pub fn small_responses(&self) -> &Arc<Pool> {
        self.pool(PoolName::SmallResponses)
    }

    /// Bytes for the tail cache now: its share, and what other pools leave unused. An eighth of that stays free,
    /// because the cache is made smaller only after they have grown. `held` is what the process has without the cache:
    /// the allocator keeps a part of what was freed. It includes uploads, for which the cache gives up as much as seven
    /// eighths of its share.
    pub fn tail_cache_bytes(&self, held: u64) -> u64 {
        let share = self.pool(PoolName::TailCache).limit;
        let others = self.pools.iter().filter(|pool| pool.name != PoolName::TailCache);
        let unused: u64 = others.map(|pool| pool.limit.saturating_sub(pool.used())).sum();
        let total: u64 = self.pools.iter().map(|pool| pool.limit).sum();
        let least = share - (upload_memory(total) - UPLOAD_BYTES_MIN).min(share / 8 * 7);
        total.saturating_sub(held).clamp(least, share + unused / 8 * 7)
    }

    /// Whether over a quarter of the budget is in no pool, and so probably free memory that the allocator keeps.
    /// `held` is what the process has without the tail cache.
    pub(crate) fn has_much_outside_pools(&self, held: u64) -> bool {
        let others = self.pools.iter().filter(|pool| pool.name != PoolName::TailCache);
        let total: u64 = self.pools.iter().map(|pool| pool.limit).sum();
        held > others.map(|pool| pool.used()).sum::<u64>() + total / 4
    }

    /// The pool for a response of `bytes`. Slow readers occupy the large one, and small responses must not
    /// wait for them.
    pub fn response_pool(&self, bytes: usize) -> &Arc<Pool> {
        match bytes {
            ..=SMALL_RESPONSE_BYTES => self.small_responses(),
            _ => self.responses(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_add_up() {
        let sum: u64 = PoolName::SHARES.iter().map(|(_, percent)| percent).sum();
        assert_eq!(sum, 100);
        let budget = MemoryBudget::new(1000);
        assert_eq!(budget.requests().limit(), 230);
        assert_eq!(budget.pool(PoolName::Coordinators).limit(), 50);
    }

    #[test]
    fn the_tail_cache_borrows_what_others_leave() {
        let budget = MemoryBudget::new(1600);
        assert_eq!(budget.tail_cache_bytes(0), 192 + 1408 / 8 * 7);
        assert_eq!(budget.tail_cache_bytes(500), 1600 - 500);
        assert_eq!(budget.tail_cache_bytes(5000), 192);
        let requests = budget.requests().try_reserve(320);
        budget.pool(PoolName::TailCache).report(1000);
        assert_eq!(budget.tail_cache_bytes(0), 192 + 1088 / 8 * 7);
        drop(requests);
    }

    #[test]
    fn the_tail_cache_yields_to_uploads() {
        const MIB: u64 = 1 << 20;
        assert_eq!(upload_memory(64 * MIB), 128 * MIB);
        assert_eq!(upload_memory(1024 * MIB), 128 * MIB);
        assert_eq!(upload_memory(16_000 * MIB), 2_000 * MIB);
        let budget = MemoryBudget::new(16_000 * MIB);
        assert_eq!(budget.tail_cache_bytes(12_000 * MIB), 4_000 * MIB);
        assert_eq!(budget.tail_cache_bytes(13_000 * MIB), 3_000 * MIB);
        assert_eq!(budget.tail_cache_bytes(u64::MAX), 1_920 / 8 * MIB);
        for gibibytes in 1..=256 {
            assert!(MemoryBudget::new(gibibytes << 30).tail_cache_bytes(u64::MAX) >= 64 * MIB);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_tenant_waits_within_its_share() {
        let budget = MemoryBudget::new(10_000);
        let (whole, tenant) = (budget.responses(), budget.tenant_share());
        let share = tenant.responses();
        let held = share.try_reserve(share.available()).unwrap();
        assert_eq!((whole.used(), whole.limit()), (594, 1800));
        let refused = share.reserve(1, Duration::from_secs(1)).await;
        assert!(matches!(refused, Err(MemoryError::Share { .. })));
        assert_eq!(whole.waits(), 0);
        drop(held);
        let others = whole.try_reserve(1800).unwrap();
        assert!(share.try_reserve(1).is_none());
        let refused = share.reserve(1, Duration::from_secs(1)).await;
        assert!(matches!(refused, Err(MemoryError::Exhausted { .. })));
        drop(others);
        assert_eq!((share.used(), whole.used()), (0, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn reservations_wait_are_refused_and_come_back() {
        let budget = MemoryBudget::new(2_000);
        let pool = budget.pool(PoolName::Replication);
        let mut first = pool.try_reserve(60).unwrap();
        assert!(pool.try_reserve(60).is_none());
        let too_large = pool.reserve(101, Duration::from_secs(1)).await;
        assert!(matches!(too_large, Err(MemoryError::TooLarge { .. })));
        let full = pool.reserve(60, Duration::from_secs(1)).await;
        assert!(matches!(full, Err(MemoryError::Exhausted { .. })));
        let waiting = strandline_supervisor::spawn_owned({
            let pool = Arc::clone(pool);
            async move { pool.reserve(60, Duration::from_secs(9)).await }
        });
        tokio::task::yield_now().await;
        assert!(pool.is_contended());
        first.shrink_to(10);
        let second = waiting.await.unwrap().unwrap();
        assert_eq!((pool.used(), pool.waits()), (70, 2));
        assert_eq!((pool.available(), pool.is_contended()), (30, false));
        drop((first, second));
        assert_eq!(pool.used(), 0);
    }
}
