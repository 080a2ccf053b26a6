//! The physical removal of the values that tombstones and newer records have replaced.

use crate::shape::{choices, objects};

choices! {
    /// What still has replaced values, or keeps the cluster from checking that they are gone.
    enum HolderKind {
        /// A broker that is down, or cannot clear its disk.
        Broker = "broker",
        /// An open transaction, which compaction cannot pass.
        Transaction = "transaction",
        /// Compaction has not finished.
        Compaction = "compaction",
        /// Restore points that have not expired.
        RestorePoint = "restore_point",
        /// A clone of the topic, or the topic that it was cloned from.
        Clone = "clone",
        /// The topic's Iceberg table.
        Table = "table",
        /// Object Lock, which protects an old version.
        ObjectLock = "object_lock",
        /// Old versions that the brokers cannot delete or list.
        OldVersions = "old_versions",
        /// Another object, or a failure of the bucket.
        Store = "store",
    }
}

objects! {
    /// Compacts a topic now, removes the values that tombstones and newer records have replaced from
    /// every disk, cache and object, and checks that they are gone. Restore points stay intact.
    struct ForgetValues {
        /// The topic. That of a tenant is `TENANT/NAME`.
        name: String,
        /// Only the values that were replaced before this time have to be gone, in milliseconds
        /// since 1970. The default is now.
        before_ms: Option<i64>,
        /// Continue until nothing holds the values.
        wait: bool = default,
        /// Leave out the existing clones of the topic, and the topic that it was cloned from.
        except_clones: bool = default,
        /// Leave out the topic's Iceberg table.
        except_table: bool = default,
        /// Only make the checks. No operation is started, and its id is empty.
        dry_run: Option<bool>,
    }

    /// How far the replaced values of a topic are gone.
    struct Forgotten {
        /// The topic.
        topic: String,
        /// The time that was asked for, in milliseconds since 1970.
        before_ms: i64,
        /// All values that were replaced before this time are gone. It equals `before_ms` if there
        /// are no holders, and is null if no time could be verified.
        gone_before_ms: Option<i64>,
        /// What holds the rest; at most five of each kind.
        holders: Vec<Holder>,
        /// What the request has left out, and may still have the values.
        excepted: Vec<Holder>,
    }

    /// Something that may still have replaced values.
    struct Holder {
        /// What it is.
        kind: HolderKind,
        /// Which one it is and what to do, for people.
        detail: String,
        /// When it ends by itself, if that is known.
        until_ms: Option<i64>,
    }
}

impl HolderKind {
    /// A holder of this kind that has no known end.
    pub fn because(self, detail: impl std::fmt::Display) -> Holder {
        Holder { kind: self, detail: detail.to_string(), until_ms: None }
    }
}
