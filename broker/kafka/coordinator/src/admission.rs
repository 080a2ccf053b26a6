//! Admits new groups and offsets: within the limits of their tenant, and within
//! `offsets.memory.max` (I25).
//!
//! `apply` enforces the limits of tenants again. The memory is a setting of each broker, so it is
//! checked here only, and commits that are in flight together can exceed it. As with the memory of
//! members, a tenant may have as much as remains free.

use std::sync::LazyLock;

use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource};
use strandline_metadata::records::{OffsetCommit, OffsetCommitTopic};
use strandline_metadata::{
    Limit, Metadata, ProposeError, Refusal, commit_bytes_max, tenant_of_key,
};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::Uuid;
use strandline_resources::LogRateLimit;
use strandline_security::{Namespace, explain_refusal};
use strandline_settings::own_settings::{MEMORY, OFFSETS_MEMORY_MAX};
use strandline_settings::{Settings, humane_bytes};
use tokio::time::Instant;

use super::group_coordinator::GroupCoordinator;
use super::modern::HeartbeatError;

/// Metadata that an existing offset can always get, in bytes.
const SHORT_METADATA_BYTES: usize = 64;

/// The memory counts as full when less than one part in this many is free.
const FULL_SHARE: u64 = 20;

/// Most responses of coordinators have no message, so the log names the limit.
static REFUSALS: LazyLock<(Instant, LogRateLimit<1>)> =
    LazyLock::new(|| (Instant::now(), LogRateLimit::default()));

/// The memory for stored groups and their offsets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OffsetMemory {
    pub bytes_max: u64,
}

impl OffsetMemory {
    pub fn from_settings(settings: &Settings) -> Self {
        let bytes = settings.get(&OFFSETS_MEMORY_MAX).unwrap_or_else(|| settings.get(&MEMORY) / 4);
        Self { bytes_max: u64::try_from(bytes).unwrap_or_default() }
    }

    /// Whether the group with this key may take `bytes` more.
    pub(super) fn has_room(self, metadata: &Metadata, key: &str, bytes: u64) -> bool {
        let tenant = tenant_of_key(key);
        let (total, own) = metadata.tables().offset_bytes(tenant);
        let left_free = if tenant.is_empty() { 0 } else { own + bytes };
        total + bytes + left_free <= self.bytes_max
    }

    /// Checks that the group with this key may begin something that is stored.
    ///
    /// # Errors
    /// A message that names the limit.
    pub(super) fn check(self, metadata: &Metadata, key: &str) -> Result<(), String> {
        let has_room = self.has_room(metadata, key, commit_bytes_max(key, &[]));
        has_room.then_some(()).ok_or_else(|| self.exhausted(key))
    }

    fn exhausted(self, key: &str) -> String {
        let whose = match tenant_of_key(key) {
            "" => "groups and their offsets have".to_owned(),
            tenant => format!("the groups and offsets of tenant `{tenant}` have their share of"),
        };
        let bytes = humane_bytes(i64::try_from(self.bytes_max).unwrap_or(i64::MAX));
        format!(
            "no room for more: {whose} all the memory that {} allows ({bytes}); delete unused \
             groups, or have the setting raised",
            OFFSETS_MEMORY_MAX.name
        )
    }
}

impl HealthSource for GroupCoordinator {
    fn local_findings(&self) -> Vec<HealthFinding> {
        // Commits of many partitions are refused before the last byte is taken.
        let (metadata, memory) = (&self.inner().metadata, self.options().offset_memory);
        let is_full = !memory.has_room(metadata, "", memory.bytes_max / FULL_SHARE);
        let refusal = is_full.then(|| memory.exhausted(""));
        let finding = |reason| {
            let finding = HealthKind::RefusesCommits.finding(
                "the memory for groups and offsets is full",
                "Consumers cannot commit offsets of partitions that they have not committed before.",
                "List the groups with: strandline group list",
            );
            finding.about("memory").caused_by(reason)
        };
        refusal.into_iter().map(finding).collect()
    }
}

/// Logs why a request about the group or transactional id with this key was refused.
pub(super) fn log_refusal(key: &str, reason: &str) {
    let (tenant, id) = Namespace.split_key(key);
    let (start, limit) = &*REFUSALS;
    if let Some(suppressed) = limit.admit(start.elapsed()) {
        tracing::warn!(tenant, id, suppressed, "rejected a request: {reason}");
    }
}

/// Logs a failed proposal if a limit of its tenant was the reason.
pub(super) fn log_if_limit(metadata: &Metadata, key: &str, error: &ProposeError) {
    if let ProposeError::Refused(Refusal::TenantLimit(_)) = error {
        log_refusal(key, &explain_refusal(&metadata.topology(), tenant_of_key(key), error));
    }
}

/// The code for a refusal by the limits of a tenant. Clients retry none of them.
pub(super) fn limit_error(error: &ProposeError) -> Option<ErrorCode> {
    match error.refusal()? {
        Refusal::TenantLimit(Limit::Groups) => Some(ErrorCode::GroupMaxSizeReached),
        Refusal::TenantLimit(Limit::TransactionalIds) => {
            Some(ErrorCode::TransactionalIdAuthorizationFailed)
        }
        Refusal::TenantLimit(_) => Some(ErrorCode::InvalidCommitOffsetSize),
        Refusal::TenantDeleted => Some(ErrorCode::GroupAuthorizationFailed),
        _ => None,
    }
}

impl GroupCoordinator {
    /// Checks that a group that does not exist may be created.
    pub(super) fn admit_group(&self, key: &str) -> Result<(), HeartbeatError> {
        let (metadata, tenant) = (&self.inner().metadata, tenant_of_key(key));
        if metadata.tables().has_group(key) {
            return Ok(());
        }
        let topology = metadata.topology();
        metadata
            .tables()
            .admit_group(&topology, key)
            .map_err(|refusal| explain_refusal(&topology, tenant, &refusal.into()))
            .and_then(|()| self.options().offset_memory.check(metadata, key))
            .map_err(|reason| {
                log_refusal(key, &reason);
                HeartbeatError::new(ErrorCode::GroupMaxSizeReached, reason)
            })
    }

    /// Checks that there is memory for a commit. Offsets that exist need none.
    pub(super) fn admit_offsets(
        &self,
        key: &str,
        topics: &[OffsetCommitTopic],
        in_transaction: bool,
    ) -> Result<(), ErrorCode> {
        let (metadata, memory) = (&self.inner().metadata, self.options().offset_memory);
        if memory.has_room(metadata, key, commit_bytes_max(key, topics)) {
            return Ok(());
        }
        let exist = |topic: &OffsetCommitTopic| {
            topic.partitions.iter().all(|offset| self.replaces(key, &topic.topic_id, offset))
        };
        // Each open transaction holds copies, which must not be unbounded either.
        let doubled = OffsetMemory { bytes_max: memory.bytes_max.saturating_mul(2) };
        if topics.iter().all(exist) && (!in_transaction || doubled.has_room(metadata, key, 0)) {
            return Ok(());
        }
        log_refusal(key, &memory.exhausted(key));
        Err(ErrorCode::InvalidCommitOffsetSize)
    }

    /// Removes the offsets from a commit that a limit might refuse, and returns them. The caller
    /// commits them separately, so that their refusal does not affect the offsets that exist.
    pub fn split_off_new_offsets(
        &self,
        key: &str,
        topics: &mut Vec<OffsetCommitTopic>,
    ) -> Vec<OffsetCommitTopic> {
        let (metadata, tenant) = (&self.inner().metadata, tenant_of_key(key));
        let is_counted =
            !tenant.is_empty() && metadata.topology().limit(tenant, Limit::Offsets).is_some();
        let memory = self.options().offset_memory;
        let mut new = Vec::new();
        if !is_counted && memory.has_room(metadata, key, commit_bytes_max(key, topics)) {
            return new;
        }
        for OffsetCommitTopic { topic_id, partitions } in topics.iter_mut() {
            let is_new = |offset: &mut OffsetCommit| !self.replaces(key, topic_id, offset);
            let partitions: Vec<_> = partitions.extract_if(.., is_new).collect();
            if !partitions.is_empty() {
                new.push(OffsetCommitTopic { topic_id: *topic_id, partitions });
            }
        }
        topics.retain(|topic| !topic.partitions.is_empty());
        new
    }

    /// Whether an offset replaces one of about its size.
    fn replaces(&self, key: &str, topic_id: &Uuid, offset: &OffsetCommit) -> bool {
        let stored =
            self.inner().metadata.tables().committed_offset(key, topic_id, offset.partition);
        stored.is_some_and(|stored| {
            offset.metadata.len() <= stored.metadata.len().max(SHORT_METADATA_BYTES)
        })
    }
}
