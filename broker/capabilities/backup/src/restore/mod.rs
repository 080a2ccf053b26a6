//! Brings records back from the store: a cluster, a tenant, a topic or a read-only replica.

pub(crate) mod access_changes;
pub(crate) mod admission;
pub(crate) mod cluster_copy;
pub(crate) mod cluster_restore;
pub(crate) mod copy_guard;
pub(crate) mod deleted_tails;
pub(crate) mod deletion;
pub(crate) mod former_ends;
pub(crate) mod left_out;
pub(crate) mod log_restore;
pub(crate) mod log_source;
pub(crate) mod newer_segments;
mod paused_tails;
pub(crate) mod read_only;
mod restore_outcome;
pub(crate) mod retention_guard;
pub(crate) mod segments_alone;
pub(crate) mod stored_topics;
pub(crate) mod table_check;
pub(crate) mod tenant_restore;
pub(crate) mod transactions;
mod undelete;
