//! The seam to the metadata: where manifests are committed.
//!
//! The tier never imports the metadata. The broker implements [`ManifestLog`] over the `CommitTier`
//! command.

use async_trait::async_trait;
use bytes::Bytes;
use strandline_protocol::{TopicPartition, Uuid};

use crate::error::TierError;

/// The folded part of a manifest: its range and its root page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RootEntry {
    /// First offset it covers.
    pub start_offset: i64,
    /// End of its range, exclusive.
    pub end_offset: i64,
    /// Encoded [`crate::PageRef`] of the root page.
    pub root: Bytes,
}

/// One segment that is not in a page yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TailEntry {
    /// First offset it covers.
    pub base_offset: i64,
    /// End of its range, exclusive.
    pub end_offset: i64,
    /// Encoded [`crate::SegmentEntry`].
    pub entry: Bytes,
}

/// The committed manifest of a partition, in the compact form that the metadata stores.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ManifestState {
    /// First retained offset of the partition.
    pub log_start_offset: i64,
    /// End of the tiered range, exclusive; only grows until the topic has left the tier (I19). 0 if
    /// nothing is tiered.
    pub tiered_end_offset: i64,
    /// Counts the changes of this manifest; only grows.
    pub version: i64,
    /// `None` while everything is in the tail.
    pub root: Option<RootEntry>,
    /// Entries above the root's end, by base offset, without a gap.
    pub tail: Vec<TailEntry>,
    /// The version at which the topic began to leave the tier, from when on no replica deletes
    /// local data. 0 if it is not leaving.
    pub leaving_version: i64,
}

/// The kinds of manifest changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ManifestChangeKind {
    /// A segment was uploaded. Its base is the tiered end offset, or lies above it and at or below
    /// the log start; in the second case the manifest is empty. Moves the tiered end offset to the
    /// entry's end.
    Append(TailEntry),
    /// The first `folded` entries of the tail went into pages under a new root, which covers what
    /// the old root and those entries covered.
    Fold {
        /// The new root.
        root: RootEntry,
        /// Entries taken from the front of the tail.
        folded: usize,
    },
    /// Objects that the store has lost were uploaded again: a new root covers all that root and
    /// tail covered.
    Replace {
        /// The new root.
        root: RootEntry,
        /// Entries of the tail, which is empty afterwards.
        replaced: usize,
    },
    /// Objects were compacted or merged into one: a new root covers what the old root and the first `folded`
    /// entries of the tail covered, or more below the log start.
    Swap {
        /// The new root.
        root: RootEntry,
        /// Entries taken from the front of the tail.
        folded: usize,
    },
    /// What ends at or below the log start is gone.
    Trim {
        /// What is left in pages.
        root: Option<RootEntry>,
        /// Entries taken from the front of the tail.
        removed: usize,
    },
    /// The topic begins to leave the tier, and its log starts at `log_start_offset` at the
    /// earliest.
    Leave {
        /// Records below this offset are discarded.
        log_start_offset: i64,
    },
    /// Every replica has everything from the log start on: no object is needed any more. The tiered
    /// end is 0 again.
    HasLeft,
    /// Cancels [`Self::Leave`]: the topic stays in the tier.
    Stay,
}

/// One change of a manifest: applied as a whole or not at all. It is applied only if the
/// partition's leader epoch, tiered end offset and manifest version are exactly those it names;
/// applying it raises the version by one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ManifestChange {
    /// Epoch of the leader that proposes it; must be the current one.
    pub leader_epoch: i32,
    /// Tiered end offset the change was computed from.
    pub expected_tiered_end_offset: i64,
    /// Version the change was computed from.
    pub expected_version: i64,
    /// The change itself.
    pub kind: ManifestChangeKind,
}

/// Result of proposing a manifest change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CommitOutcome {
    /// It is applied; this is the new version.
    Committed {
        /// The manifest version after the change.
        version: i64,
    },
    /// Tiered end offset or version were different: nothing happened.
    Conflict,
    /// The leader epoch is not the current one: nothing happened.
    Fenced,
}

/// Another broker of the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Member {
    /// Its data directory.
    pub directory: Uuid,
    /// The id of its latest process start.
    pub start: Uuid,
    /// Whether it is alive.
    pub is_live: bool,
}

/// Commits and reads manifests.
#[async_trait]
pub trait ManifestLog: Send + Sync {
    /// Proposes a change and waits until it is applied here or refused.
    ///
    /// # Errors
    /// `CommitUnknown` if the outcome is not known; the change may still be applied later.
    async fn commit(
        &self,
        tp: TopicPartition,
        change: ManifestChange,
    ) -> Result<CommitOutcome, TierError>;

    /// The manifest as this broker's metadata has it now; the default for a partition without one.
    fn state(&self, tp: TopicPartition) -> ManifestState;

    /// True if the manifest of any partition refers to an object, or if a partition without a leader
    /// may have its only copy in tail objects.
    fn refers_to_objects(&self) -> bool;

    /// Whether objects may be compressed and merged: every reader knows these formats.
    fn allows_packed_objects(&self) -> bool {
        false
    }

    /// How long the topic keeps its records; `None` for no limit.
    fn retention(&self, _tp: TopicPartition) -> Option<std::time::Duration> {
        None
    }

    /// The log start offset, if the footers of new objects may record it.
    fn log_start_for_footer(&self, _tp: TopicPartition) -> Option<i64> {
        None
    }

    /// The other brokers of this cluster, which share the prefix. May wait until it is certain
    /// which are alive, because a copy of the whole cluster initially knows the same brokers.
    async fn members(&self) -> Vec<Member> {
        Vec::new()
    }

    /// Waits until [`Self::members`] reflects the current state of the cluster, if that is possible.
    async fn catch_up(&self) {}

    /// The store that manifests refer to, [`Uuid::ZERO`] if none was claimed yet.
    fn store_id(&self) -> Uuid;

    /// Replaces the store id `expected` with `store_id`.
    ///
    /// # Errors
    /// `Metadata` if another broker was first, or the outcome is unknown; retried later.
    async fn set_store_id(&self, expected: Uuid, store_id: Uuid) -> Result<(), TierError>;
}
