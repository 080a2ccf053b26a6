//! Incremental fetch sessions (KIP-227), as state without I/O.
//!
//! A client with a session sends only changes of its partition list, and gets only partitions with news.
//! Sessions have random ids; each request carries the next epoch, so that lost and repeated requests are
//! noticed.
//!
//! **Bounds.** At most `slots` sessions with [`PARTITIONS_MAX`] partitions in total. If there is no
//! room, a session that was idle for [`EVICTION_AGE_MIN`] is evicted, or a smaller one of that age;
//! otherwise the client works without a session. A tenant has at most a third of both, and beyond
//! that it evicts only its own sessions.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::FetchRequest;
use strandline_protocol::messages::fetch_response::PartitionData;
use strandline_resources::{TENANT_SHARE_PERCENT, random_bytes};
use strandline_security::Tenant;

use super::session_partitions::{SessionPartitions, Wanted, wanted};

/// Epoch of a request that opens a session.
const INITIAL_EPOCH: i32 = 0;

/// Epoch of a request that wants no session, or closes one.
const FINAL_EPOCH: i32 = -1;

/// Minimum age before a session can be evicted, as in Kafka.
const EVICTION_AGE_MIN: Duration = Duration::from_secs(120);

/// Partitions of all sessions together: about 35 MB, or 60 MB if every topic name has the maximum length.
const PARTITIONS_MAX: usize = 100_000;

#[derive(Debug)]
struct Session {
    /// Others cannot use it.
    tenant: Tenant,
    by_id: bool,
    created: Duration,
    last_used: Duration,
    /// The number of its partitions.
    partitions: usize,
    state: Arc<Mutex<SessionState>>,
}

/// What a fetch uses without the lock of all sessions.
#[derive(Debug)]
struct SessionState {
    /// Epoch of the next request.
    next_epoch: i32,
    partitions: SessionPartitions,
}

/// One request of a session.
#[derive(Debug)]
pub struct Increment {
    id: i32,
    /// The session's epoch after this request.
    next_epoch: i32,
    state: Arc<Mutex<SessionState>>,
}

impl Increment {
    /// `None` if another connection has used the session since this request began.
    pub(super) fn with_partitions<T>(
        &self,
        act: impl FnOnce(&mut SessionPartitions) -> T,
    ) -> Option<T> {
        let mut state = self.state.lock();
        (state.next_epoch == self.next_epoch).then(|| act(&mut state.partitions))
    }
}

#[derive(Debug)]
pub enum Kind {
    /// All partitions, without a session.
    Sessionless,
    /// All partitions, and a new session.
    Full,
    /// Changes since the last response of a session.
    Incremental(Increment),
}

impl Kind {
    /// The session that continues after a response without any partition; 0 if there is none.
    pub(super) fn session_id(&self) -> i32 {
        match self {
            Self::Sessionless | Self::Full => 0,
            Self::Incremental(increment) => increment.id,
        }
    }
}

#[derive(Debug, Default)]
struct Cache {
    sessions: HashMap<i32, Session>,
    partitions: usize,
    /// Only tenants that have sessions.
    by_tenant: HashMap<Tenant, Held>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Held {
    sessions: usize,
    partitions: usize,
}

/// The part of `whole` that a tenant may have; everything for clients without one.
fn share(tenant: &Tenant, whole: usize) -> usize {
    if tenant.is_none() { whole } else { (whole * TENANT_SHARE_PERCENT as usize).div_ceil(100) }
}

#[derive(Debug)]
pub struct FetchSessions {
    slots: usize,
    cache: Mutex<Cache>,
}

impl FetchSessions {
    pub fn new(slots: usize) -> Self {
        Self { slots, cache: Mutex::default() }
    }

    /// Number of sessions.
    pub fn len(&self) -> usize {
        self.cache.lock().sessions.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Applies a request to its session. Returns the partitions to read, unless the session knows them.
    ///
    /// # Errors
    /// FETCH_SESSION_ID_NOT_FOUND, INVALID_FETCH_SESSION_EPOCH or FETCH_SESSION_TOPIC_ID_ERROR:
    /// The client starts a new session.
    pub fn begin(
        &self,
        tenant: &Tenant,
        request: &FetchRequest,
        version: i16,
        now: Duration,
    ) -> Result<(Kind, Vec<Wanted>), ErrorCode> {
        let by_id = version >= 13;
        let (id, epoch) = (request.session_id, request.session_epoch);
        if version < 7 {
            return Ok((Kind::Sessionless, wanted(request, by_id)));
        }
        if epoch == INITIAL_EPOCH || epoch == FINAL_EPOCH {
            let mut cache = self.cache.lock();
            if cache.sessions.get(&id).is_some_and(|session| session.tenant == *tenant) {
                cache.remove(id);
            }
            drop(cache);
            let opens = epoch == INITIAL_EPOCH;
            let kind = if opens { Kind::Full } else { Kind::Sessionless };
            return Ok((kind, wanted(request, by_id)));
        }
        let mut cache = self.cache.lock();
        let cache = &mut *cache;
        let session = cache.sessions.get_mut(&id).filter(|session| session.tenant == *tenant);
        let session = session.ok_or(ErrorCode::FetchSessionIdNotFound)?;
        let mut state = session.state.lock();
        if state.next_epoch != epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        if session.by_id != by_id {
            return Err(ErrorCode::FetchSessionTopicIdError);
        }
        session.last_used = now;
        state.next_epoch = following(epoch);
        let held = cache.by_tenant.get_mut(tenant).ok_or(ErrorCode::FetchSessionIdNotFound)?;
        let room = share(tenant, PARTITIONS_MAX).saturating_sub(held.partitions);
        let room = room.min(PARTITIONS_MAX.saturating_sub(cache.partitions));
        state.partitions.update(request, by_id, room);
        let before = std::mem::replace(&mut session.partitions, state.partitions.len());
        cache.partitions = cache.partitions - before + session.partitions;
        held.partitions = held.partitions - before + session.partitions;
        let (next_epoch, state) = (state.next_epoch, Arc::clone(&session.state));
        Ok((Kind::Incremental(Increment { id, next_epoch, state }), Vec::new()))
    }

    /// The session id of the response. Removes unchanged partitions from the `results` of an incremental
    /// fetch.
    pub fn finish(
        &self,
        tenant: &Tenant,
        kind: Kind,
        by_id: bool,
        results: &mut Vec<(Wanted, PartitionData)>,
        now: Duration,
    ) -> i32 {
        match kind {
            Kind::Sessionless => 0,
            Kind::Full => self.open(tenant, by_id, results, now),
            Kind::Incremental(increment) => {
                increment.with_partitions(|partitions| partitions.keep_news(results));
                increment.id
            }
        }
    }

    fn open(
        &self,
        tenant: &Tenant,
        by_id: bool,
        results: &[(Wanted, PartitionData)],
        now: Duration,
    ) -> i32 {
        // Invalid names are not remembered.
        let kept = |(wanted, _): &(Wanted, PartitionData)| wanted.topic.is_possible();
        if !results.iter().all(kept) {
            return 0;
        }
        let mut cache = self.cache.lock();
        if !cache.make_room(tenant, self.slots, results.len(), now) {
            return 0;
        }
        let id = loop {
            let id = i32::from_be_bytes(random_bytes()) & i32::MAX;
            if id != 0 && !cache.sessions.contains_key(&id) {
                break id;
            }
        };
        let partitions = SessionPartitions::new(results);
        let session = Session {
            tenant: tenant.clone(),
            by_id,
            created: now,
            last_used: now,
            partitions: partitions.len(),
            state: Arc::new(Mutex::new(SessionState {
                next_epoch: following(INITIAL_EPOCH),
                partitions,
            })),
        };
        cache.partitions += session.partitions;
        let held = cache.by_tenant.entry(tenant.clone()).or_default();
        held.sessions += 1;
        held.partitions += session.partitions;
        cache.sessions.insert(id, session);
        id
    }
}

impl Cache {
    fn remove(&mut self, id: i32) {
        let Some(session) = self.sessions.remove(&id) else { return };
        self.partitions -= session.partitions;
        if let Some(held) = self.by_tenant.get_mut(&session.tenant) {
            held.sessions -= 1;
            held.partitions -= session.partitions;
            if held.sessions == 0 {
                self.by_tenant.remove(&session.tenant);
            }
        }
    }

    /// Whether a session with `partitions` fits, after evicting at most one other.
    fn make_room(
        &mut self,
        tenant: &Tenant,
        slots: usize,
        partitions: usize,
        now: Duration,
    ) -> bool {
        let fits_share = |cache: &Self| {
            let held = cache.by_tenant.get(tenant).copied().unwrap_or_default();
            held.sessions < share(tenant, slots)
                && held.partitions + partitions <= share(tenant, PARTITIONS_MAX)
        };
        let fits = |cache: &Self| {
            cache.sessions.len() < slots
                && cache.partitions + partitions <= PARTITIONS_MAX
                && fits_share(cache)
        };
        if fits(self) {
            return true;
        }
        let old = |since: Duration| now.saturating_sub(since) > EVICTION_AGE_MIN;
        let evicts_any = tenant.is_none() || fits_share(self);
        let candidates = || self.sessions.iter().filter(|(_, s)| evicts_any || s.tenant == *tenant);
        let idle = candidates().filter(|(_, s)| old(s.last_used));
        let idle = idle.min_by_key(|(_, s)| s.last_used).map(|(id, _)| *id);
        let smaller = || {
            let lived = candidates().filter(|(_, s)| old(s.created));
            let smaller = lived.filter(|(_, s)| s.partitions < partitions);
            smaller.min_by_key(|(_, s)| s.partitions).map(|(id, _)| *id)
        };
        if let Some(id) = idle.or_else(smaller) {
            self.remove(id);
        }
        fits(self)
    }
}

fn following(epoch: i32) -> i32 {
    if epoch == i32::MAX { 1 } else { epoch + 1 }
}

#[cfg(test)]
#[path = "session_test.rs"]
mod tests;
