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
use std::time::Duration;

use parking_lot::Mutex;
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::{StrBytes, Uuid};
use strandline_protocol::messages::FetchRequest;
use strandline_protocol::messages::fetch_response::PartitionData;
use strandline_resources::{TENANT_SHARE_PERCENT, random_bytes};
use strandline_security::Tenant;

use crate::api::topic_ref::TopicRef;

/// Epoch of a request that opens a session.
const INITIAL_EPOCH: i32 = 0;

/// Epoch of a request that wants no session, or closes one.
const FINAL_EPOCH: i32 = -1;

/// Minimum age before a session can be evicted, as in Kafka.
const EVICTION_AGE_MIN: Duration = Duration::from_secs(120);

/// Partitions of all sessions together: about 10 MB, or 35 MB if every topic name has the maximum length.
const PARTITIONS_MAX: usize = 100_000;

/// A partition in a fetch request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wanted {
    pub topic: TopicRef,
    pub partition: i32,
    /// The client's leader epoch, -1 for none, which all negative ones stand for.
    pub current_leader_epoch: i32,
    pub fetch_offset: i64,
    /// The epoch of the record before the offset, -1 if unknown.
    pub last_fetched_epoch: i32,
    pub max_bytes: i32,
}

/// A partition in a session.
#[derive(Debug, Clone)]
struct Cached {
    wanted: Wanted,
    high_watermark: i64,
    log_start_offset: i64,
}

#[derive(Debug)]
struct Session {
    /// Others cannot use it.
    tenant: Tenant,
    /// Epoch of the next request.
    next_epoch: i32,
    by_id: bool,
    created: Duration,
    last_used: Duration,
    /// In the order of reading; partitions that had data move to the end.
    partitions: Vec<Cached>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// All partitions, without a session.
    Sessionless,
    /// All partitions, and a new session.
    Full,
    /// Changes since the last response of a session.
    Incremental {
        id: i32,
        /// Its epoch after this request.
        next_epoch: i32,
    },
}

impl Kind {
    /// The session that continues after a response without any partition; 0 if there is none.
    pub(super) fn session_id(self) -> i32 {
        match self {
            Self::Sessionless | Self::Full => 0,
            Self::Incremental { id, .. } => id,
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

    /// The partitions to read, with the state of the session applied.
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
        if session.next_epoch != epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        if session.by_id != by_id {
            return Err(ErrorCode::FetchSessionTopicIdError);
        }
        session.last_used = now;
        session.next_epoch = following(epoch);
        let before = session.partitions.len();
        let held = cache.by_tenant.get_mut(tenant).ok_or(ErrorCode::FetchSessionIdNotFound)?;
        let room = share(tenant, PARTITIONS_MAX).saturating_sub(held.partitions);
        session.update(request, by_id, room.min(PARTITIONS_MAX.saturating_sub(cache.partitions)));
        cache.partitions = cache.partitions - before + session.partitions.len();
        held.partitions = held.partitions - before + session.partitions.len();
        let next_epoch = session.next_epoch;
        let all = session.partitions.iter().map(|c| c.wanted.clone()).collect();
        Ok((Kind::Incremental { id, next_epoch }, all))
    }

    /// The session id of the response. Removes unchanged partitions from the `results` of an incremental
    /// fetch, which are in the order of [`begin`](Self::begin).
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
            Kind::Incremental { id, next_epoch } => {
                let mut cache = self.cache.lock();
                let session = cache.sessions.get_mut(&id);
                // Another connection has used the session in between.
                if let Some(session) = session.filter(|s| s.next_epoch == next_epoch) {
                    session.keep_news(results);
                }
                id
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
        let mut names = Names::default();
        let partitions = results.iter().map(|(wanted, data)| {
            let mut cached = Cached::new(names.keep(wanted.clone()));
            cached.is_news(data);
            cached
        });
        let session = Session {
            tenant: tenant.clone(),
            next_epoch: following(INITIAL_EPOCH),
            by_id,
            created: now,
            last_used: now,
            partitions: partitions.collect(),
        };
        cache.partitions += session.partitions.len();
        let held = cache.by_tenant.entry(tenant.clone()).or_default();
        held.sessions += 1;
        held.partitions += session.partitions.len();
        cache.sessions.insert(id, session);
        id
    }
}

impl Cache {
    fn remove(&mut self, id: i32) {
        let Some(session) = self.sessions.remove(&id) else { return };
        self.partitions -= session.partitions.len();
        if let Some(held) = self.by_tenant.get_mut(&session.tenant) {
            held.sessions -= 1;
            held.partitions -= session.partitions.len();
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
            let smaller = lived.filter(|(_, s)| s.partitions.len() < partitions);
            smaller.min_by_key(|(_, s)| s.partitions.len()).map(|(id, _)| *id)
        };
        if let Some(id) = idle.or_else(smaller) {
            self.remove(id);
        }
        fits(self)
    }
}

impl Session {
    /// Applies additions, changes and removals of a request; adds at most `room` partitions.
    fn update(&mut self, request: &FetchRequest, by_id: bool, room: usize) {
        if request.topics.is_empty() && request.forgotten_topics_data.is_empty() {
            return;
        }
        let mut at: HashMap<(TopicRef, i32), usize> = HashMap::new();
        for (index, cached) in self.partitions.iter().enumerate() {
            at.insert((cached.wanted.topic.clone(), cached.wanted.partition), index);
        }
        let most = self.partitions.len() + room;
        let mut names = Names::default();
        for wanted in wanted(request, by_id) {
            match at.get(&(wanted.topic.clone(), wanted.partition)) {
                Some(index) => self.partitions[*index].change(wanted),
                None if self.partitions.len() < most && wanted.topic.is_possible() => {
                    let wanted = names.keep(wanted);
                    let key = (wanted.topic.clone(), wanted.partition);
                    at.insert(key, self.partitions.len());
                    self.partitions.push(Cached::new(wanted));
                }
                None => {}
            }
        }
        let mut forgotten = std::collections::HashSet::new();
        for topic in &request.forgotten_topics_data {
            let topic_ref = topic_ref(by_id, &topic.topic, topic.topic_id);
            for partition in &topic.partitions {
                forgotten.insert((topic_ref.clone(), *partition));
            }
        }
        if !forgotten.is_empty() {
            self.partitions
                .retain(|c| !forgotten.contains(&(c.wanted.topic.clone(), c.wanted.partition)));
        }
    }

    /// Keeps only changes in `results`, and moves partitions with records after the others, so that
    /// none is starved.
    fn keep_news(&mut self, results: &mut Vec<(Wanted, PartitionData)>) {
        let mut at = 0;
        let mut had_data = Vec::new();
        let cached = &mut self.partitions;
        results.retain(|(wanted, data)| {
            let index = at;
            at += 1;
            let Some(cached) = cached.get_mut(index) else {
                return true;
            };
            debug_assert_eq!(cached.wanted, *wanted);
            if has_records(data) {
                had_data.push(index);
            }
            cached.is_news(data)
        });
        if !had_data.is_empty() && had_data.len() < self.partitions.len() {
            let mut index = 0;
            let mut moved = had_data.iter().peekable();
            let (behind, front): (Vec<_>, Vec<_>) =
                std::mem::take(&mut self.partitions).into_iter().partition(|_| {
                    let moves = moved.next_if_eq(&&index).is_some();
                    index += 1;
                    moves
                });
            self.partitions = front;
            self.partitions.extend(behind);
        }
    }
}

/// Copies names out of the request's frame, so that the session does not hold it: one copy for adjacent
/// partitions of a topic.
#[derive(Default)]
struct Names {
    last: Option<StrBytes>,
}

impl Names {
    fn keep(&mut self, wanted: Wanted) -> Wanted {
        let topic = match wanted.topic {
            TopicRef::Name(name) => {
                let known = self.last.take().filter(|last| *last == name);
                let kept = known.unwrap_or_else(|| name.detached());
                self.last = Some(kept.clone());
                TopicRef::Name(kept)
            }
            id => id,
        };
        Wanted { topic, ..wanted }
    }
}

impl Cached {
    fn new(wanted: Wanted) -> Self {
        Self { wanted, high_watermark: -1, log_start_offset: -1 }
    }

    /// Applies new positions of a known partition. The name stays, because the new one is a slice of the
    /// request's frame.
    fn change(&mut self, wanted: Wanted) {
        let topic = self.wanted.topic.clone();
        self.wanted = Wanted { topic, ..wanted };
    }

    /// Whether the response must include the partition; records that it did.
    fn is_news(&mut self, data: &PartitionData) -> bool {
        let moved = self.high_watermark != data.high_watermark
            || self.log_start_offset != data.log_start_offset;
        self.high_watermark = data.high_watermark;
        self.log_start_offset = data.log_start_offset;
        if data.error_code != 0 {
            // A recovered partition counts as changed.
            self.high_watermark = -1;
            return true;
        }
        moved
            || has_records(data)
            || data.preferred_read_replica != -1
            || data.diverging_epoch.epoch != -1
    }
}

fn has_records(data: &PartitionData) -> bool {
    data.records.as_ref().is_some_and(|r| !r.is_empty())
}

fn following(epoch: i32) -> i32 {
    if epoch == i32::MAX { 1 } else { epoch + 1 }
}

fn topic_ref(by_id: bool, name: &StrBytes, id: Uuid) -> TopicRef {
    if by_id { TopicRef::Id(id) } else { TopicRef::Name(name.clone()) }
}

fn wanted(request: &FetchRequest, by_id: bool) -> Vec<Wanted> {
    let count = request.topics.iter().map(|t| t.partitions.len()).sum();
    let mut all = Vec::with_capacity(count);
    for topic in &request.topics {
        let topic_ref = topic_ref(by_id, &topic.topic, topic.topic_id);
        for partition in &topic.partitions {
            all.push(Wanted {
                topic: topic_ref.clone(),
                partition: partition.partition,
                current_leader_epoch: partition.current_leader_epoch.max(-1),
                fetch_offset: partition.fetch_offset,
                last_fetched_epoch: partition.last_fetched_epoch,
                max_bytes: partition.partition_max_bytes,
            });
        }
    }
    all
}

#[cfg(test)]
#[path = "session_test.rs"]
mod tests;
