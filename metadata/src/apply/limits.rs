//! Limits that `apply` enforces.
//!
//! Nodes of different versions must refuse the same commands (I12), so changing one needs a new level.

/// The limits of all levels so far.
#[derive(Debug)]
pub(crate) struct Limits {
    /// Length of a topic name: Kafka's `Topic.MAX_NAME_LENGTH`.
    pub(crate) topic_name: usize,
    /// Partitions of one topic. Kafka has no limit; ours bounds one registration command.
    pub(crate) partitions: usize,
    /// Users with a password.
    pub(crate) users: usize,
    /// Bytes of a username, salt or key.
    pub(crate) credential_bytes: usize,
    /// Producer ids that one command hands out.
    pub(crate) producer_ids: i32,
    /// Tail entries that a partition's manifest may have. The tier folds at 16; the rest is room for a fold that takes
    /// its time.
    pub(crate) manifest_tail: usize,
    /// Bytes of one entry or root of a manifest: both travel in every snapshot.
    pub(crate) manifest_record_bytes: usize,
    /// ACLs.
    pub(crate) acls: usize,
    /// Entities with quotas.
    pub(crate) quota_entities: usize,
    /// A tenant may have this part of such limits for itself, so that it takes no room from others.
    pub(crate) tenant_part: usize,
    /// Bytes of a name in an ACL or quota.
    pub(crate) access_text: usize,
    /// Results that are kept per proposer. A repeat within them gets the first answer.
    pub(crate) results: usize,
}

pub(crate) const LIMITS: Limits = Limits {
    topic_name: 249,
    partitions: 200_000,
    users: 100_000,
    credential_bytes: 1024,
    producer_ids: 1_000_000,
    manifest_tail: 64,
    manifest_record_bytes: 16 << 10,
    acls: 100_000,
    quota_entities: 20_000,
    tenant_part: 10,
    access_text: 1024,
    results: 1024,
};

impl Limits {
    /// The part of a `limit` that counts for a tenant, or for all clients without one.
    pub(crate) fn of_tenant(&self, tenant: &str, limit: usize) -> usize {
        if tenant.is_empty() { limit } else { limit / self.tenant_part }
    }
}
