//! What a change would delete.

use std::collections::BTreeMap;

use crate::shape::{choices, objects};

choices! {
    /// A change that can delete records.
    enum DeletingChange {
        /// A change of configs.
        Alter = "alter",
        /// The deletion of all records.
        Empty = "empty",
        /// The deletion of the topic.
        Delete = "delete",
    }
}

objects! {
    /// Returns what a change of a topic would delete, and fails if the change would. It needs the
    /// rights for that change, but does not make it. If records would go, it creates a restore
    /// point that has them, within the caller's share of such points.
    struct PreviewDeletion {
        /// The topic. The operator calls the topic of a tenant `TENANT/NAME`.
        name: String,
        /// The change.
        change: DeletingChange,
        /// For `alter`, the configs as in `AlterTopicConfigs`.
        configs: BTreeMap<String, Option<String>> = default,
        /// Create no restore point, because the change will not be made.
        dry_run: Option<bool>,
    }

    /// What a change would delete.
    struct DeletionPreview {
        /// The topics that would lose records.
        losses: Vec<Loss>,
        /// Its other effects on what topics keep, in sentences.
        warnings: Vec<String> = default,
    }

    /// What one topic would lose.
    struct Loss {
        /// The topic; empty if the user may not know of it.
        topic: String,
        /// The number of offsets that would go.
        offsets: i64,
        /// The number of offsets that the topic has.
        all_offsets: i64,
        /// The bytes of their batches.
        bytes: u64,
        /// The earliest timestamp among them, as far as the indexes tell.
        first_ms: Option<i64>,
        /// The latest one.
        last_ms: Option<i64>,
        /// Whether fewer may go, as with compaction.
        is_upper_bound: bool,
        /// The number of partitions that are not counted, because no leader has answered.
        unknown_partitions: usize,
        /// The command that brings the records back; null if none does.
        undo: Option<String>,
        /// Until when it does, in milliseconds since 1970.
        undo_until_ms: Option<i64>,
        /// What that command may not bring back, in sentences.
        undo_limits: Vec<String> = default,
        /// Whether it is of a dry run. That keeps no restore point, so `undo` is only an example.
        dry_run: bool = default,
    }
}
