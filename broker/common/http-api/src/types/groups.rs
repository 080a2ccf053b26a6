//! Groups and their offsets.

use std::collections::BTreeMap;

use crate::page::lists;
use crate::shape::{choices, objects};

lists! {
    /// Lists the groups of all brokers.
    struct ListGroups {}

    /// Lists the groups that have configs, also those that do not exist yet.
    struct ListGroupConfigs {}

    /// Lists the offsets of a group, with its lag.
    struct ListGroupOffsets {
        /// The group.
        group: String,
    }
}

choices! {
    /// The protocol by which a group is coordinated.
    enum GroupKind {
        Classic = "classic",
        Consumer = "consumer",
        Share = "share",
        Streams = "streams",
    }
}

objects! {
    /// Describes a group and its members.
    struct GetGroup {
        /// The group.
        group: String,
    }

    /// Deletes a group that has no members.
    struct DeleteGroup {
        /// The group.
        group: String,
    }

    /// Sets the offsets of a group that has no members, in all partitions of a topic.
    struct ResetGroupOffsets {
        /// The group.
        group: String,
        /// The topic.
        topic: String,
        /// `earliest`, `latest`, an offset, or `@` and a time.
        to: String,
        /// Only compute the offsets.
        dry_run: bool = default,
    }

    /// Changes configs of a group of any kind, which need not exist yet.
    struct AlterGroupConfigs {
        /// The group.
        group: String,
        /// The new values, which may have units. Null resets a config to its default.
        configs: BTreeMap<String, Option<String>>,
        /// Only check the request.
        dry_run: bool = default,
    }

    /// The configs that are set on a group.
    struct GroupConfigs {
        /// Its id.
        group: String,
        /// The values.
        configs: BTreeMap<String, String>,
    }

    /// A group in a list.
    struct GroupSummary {
        /// Its id.
        group: String,
        /// Its kind.
        kind: GroupKind,
        /// Its state, as Kafka names it.
        state: String,
        /// The protocol type of its members, such as `consumer` or `connect`.
        protocol_type: String,
    }

    /// A group.
    struct Group {
        /// Its id.
        group: String,
        /// Its kind.
        kind: GroupKind,
        /// Its state, as Kafka names it.
        state: String,
        /// The protocol type of its members, such as `consumer` or `connect`.
        protocol_type: String,
        /// Its assignor.
        assignor: String,
        /// Its members.
        members: Vec<Member>,
    }

    /// A member of a group.
    struct Member {
        /// Its member id.
        id: String,
        /// Its `group.instance.id`.
        instance: Option<String>,
        /// Its `client.id`.
        client: String,
        /// Its address.
        host: String,
        /// Its partitions by topic. In a streams group, its active tasks by subtopology.
        assignment: BTreeMap<String, Vec<i32>>,
    }

    /// The position of a group in a partition.
    struct GroupOffset {
        /// The topic.
        topic: String,
        /// The partition.
        partition: i32,
        /// The committed offset, or the start offset of a share group; null before the first commit.
        offset: Option<i64>,
        /// The end of the partition; null if its leader does not respond.
        end: Option<i64>,
        /// The number of offsets that are left to process. Deleted ones do not count.
        lag: Option<i64>,
    }

    /// The result of a reset.
    struct Reset {
        /// One entry for each partition.
        partitions: Vec<OffsetChange>,
    }

    /// What a reset does in one partition.
    struct OffsetChange {
        /// The partition.
        partition: i32,
        /// The previous offset.
        before: Option<i64>,
        /// The new offset.
        after: i64,
        /// At most this many records that a share group has finished are delivered again.
        repeats: i64 = default,
    }
}
