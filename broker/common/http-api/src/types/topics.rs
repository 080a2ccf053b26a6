//! Topics and their partitions.

use std::collections::BTreeMap;
use std::fmt;

use super::CopyOutcome;
use crate::page::lists;
use crate::shape::objects;

lists! {
    /// Lists the topics.
    struct ListTopics {
        /// If true, a broker responds with 503 unless it can confirm that its metadata is current.
        current: Option<bool>,
    }

    /// Lists the partitions of a topic, with their replicas and offsets.
    struct ListPartitions {
        /// The topic.
        name: String,
    }

    /// Lists all configs of a topic.
    struct ListTopicConfigs {
        /// The topic.
        name: String,
    }

    /// Lists the configs that are set on each topic. It omits topics whose configs the user may not read.
    struct ListSetConfigs {}
}

objects! {
    /// Creates a topic.
    struct CreateTopic {
        /// Its name.
        name: String,
        /// The number of partitions; `num.partitions` by default.
        partitions: Option<i32>,
        /// The number of replicas; `default.replication.factor` by default.
        replication_factor: Option<i16>,
        /// Topic configs. Values may have units, such as `7d` or `1GiB`.
        configs: BTreeMap<String, String> = default,
    }

    /// Fails as the creation of this topic would, but creates nothing.
    struct CheckTopic {
        /// Its name.
        name: String,
        /// The number of partitions.
        partitions: Option<i32>,
        /// The number of replicas.
        replication_factor: Option<i16>,
        /// Topic configs.
        configs: BTreeMap<String, String> = default,
    }

    /// Describes a topic.
    struct GetTopic {
        /// The topic.
        name: String,
    }

    /// Deletes a topic.
    struct DeleteTopic {
        /// The topic.
        name: String,
    }

    /// Adds partitions to a topic.
    struct AddPartitions {
        /// The topic.
        name: String,
        /// The number of partitions afterwards.
        total: i32,
        /// Only check the request.
        dry_run: bool = default,
    }

    /// Changes configs of a topic. Set `tier.local.copy` to download its history to the local
    /// disks.
    struct AlterTopicConfigs {
        /// The topic.
        name: String,
        /// The new values, which may have units. Null resets a config to its default.
        configs: BTreeMap<String, Option<String>>,
        /// Only check the request.
        dry_run: bool = default,
    }

    /// Creates a topic that shares the history of another one in the bucket.
    struct CloneTopic {
        /// The topic to clone. The operator calls the topic of a tenant `TENANT/NAME`.
        source: String,
        /// The new topic, with the same tenant.
        name: String,
        /// Clone the topic as it was at this time, in milliseconds since 1970.
        at_ms: Option<i64>,
    }

    /// Recovers a deleted topic from the bucket.
    struct UndeleteTopic {
        /// The topic. The operator calls the topic of a tenant `TENANT/NAME`.
        name: String,
        /// Recover the topic that had the name at this time, in milliseconds since 1970. By default
        /// the one that was deleted last.
        at_ms: Option<i64>,
    }

    /// Verifies a partition, restores damaged records from other copies, and discards the offsets
    /// that have no copy.
    struct RepairPartition {
        /// The topic. The operator names a tenant's topic `TENANT/NAME`, and then needs Alter on the
        /// cluster and Describe on the topic instead of the other rights.
        name: String,
        /// The partition.
        partition: i32,
        /// Discard nothing.
        dry_run: bool,
        /// Discard offsets even if a replica or the bucket cannot be asked for them.
        force: bool = default,
        /// Whether to keep or to discard the `unproven` offsets. Required if there are any.
        keep_unproven: Option<bool>,
    }

    /// A topic.
    struct Topic {
        /// Its name.
        name: String,
        /// Its id, which is never reused.
        id: String,
        /// The number of its partitions.
        partitions: usize,
        /// The number of replicas that each partition has once all of them have moved or returned.
        replication_factor: Option<usize>,
        /// Whether it is one of Kafka's internal topics.
        is_internal: bool,
    }

    /// A new topic.
    struct CreatedTopic {
        /// Its name.
        name: String,
        /// The number of its partitions; null without DescribeConfigs on the topic.
        partitions: Option<i32>,
    }

    /// A partition of a topic.
    struct Partition {
        /// Its number.
        partition: i32,
        /// The broker that leads it.
        leader: Option<i32>,
        /// The leader epoch.
        leader_epoch: i32,
        /// The brokers that have a replica.
        replicas: Vec<i32>,
        /// The in-sync replicas.
        isr: Vec<i32>,
        /// Null if no leader responds.
        offsets: Option<PartitionOffsets>,
    }

    /// Where the records of a partition are.
    struct PartitionOffsets {
        /// The log start offset.
        start: i64,
        /// The first offset on the leader's disk.
        local_start: i64,
        /// The first offset that is on the disks of all replicas; null while one is unavailable.
        all_disks_start: Option<i64>,
        /// The offset after the last segment in the bucket.
        tiered_end: Option<i64>,
        /// The high watermark.
        end: i64,
    }

    /// A config of a topic.
    struct Config {
        /// Its name.
        name: String,
        /// Its value.
        value: Option<String>,
        /// Whether it is set on the topic, and not a default.
        is_set: bool,
        /// The value that the topic policy sets again if the config is deleted.
        policy_default: Option<String>,
    }

    /// The configs that are set on a topic.
    struct SetConfigs {
        /// The topic.
        topic: String,
        /// Its configs, without those that have their defaults.
        configs: Vec<Config>,
    }

    /// A topic that was created from the bucket.
    struct StoredTopic {
        /// Its name.
        name: String,
        /// The number of its partitions.
        partitions: usize,
        /// The number of offsets that can be read.
        offsets: i64,
        /// The number of offsets that existed but are not in the bucket.
        missing: i64,
        /// The time whose state it has, in RFC 3339 format.
        as_of: String,
        /// What it lacks. The topic exists even if it is incomplete.
        outcome: CopyOutcome = default,
    }

    /// The result of a repair.
    struct Repair {
        /// The offsets that could not be read, and for which no copy was found.
        damaged: Vec<OffsetRange>,
        /// The damaged offsets that have readable batches, which may be another topic's.
        unproven: Vec<OffsetRange> = default,
        /// Replicas that are down, and may still have these records.
        followers: Vec<i32>,
        /// The number of offsets that were restored from other copies.
        repaired_offsets: u64 = default,
        /// Why a copy could not be verified or asked, or is not usable yet.
        obstacles: Vec<String> = default,
        /// Whether the offsets were discarded.
        is_discarded: bool,
    }

    /// A range of offsets.
    struct OffsetRange {
        /// The first offset.
        start: i64,
        /// The offset after the last one.
        end: i64,
    }
}

impl CloneTopic {
    /// A clone that gets the tenant of its source, whatever `name` says.
    pub fn beside(source: &str, name: &str, at_ms: Option<i64>) -> Self {
        let tenant = source.rfind('/').map_or("", |at| &source[..=at]);
        let name = format!("{tenant}{}", name.rsplit('/').next().unwrap_or(name));
        Self { source: source.to_owned(), name, at_ms }
    }
}

impl StoredTopic {
    /// The whole report as one text, for a page. It is the error if the topic is incomplete.
    pub fn summary(&self) -> Result<String, String> {
        let outcome = &self.outcome;
        let gaps: String = outcome.gaps.iter().flat_map(|gap| [". ", &gap.detail]).collect();
        match outcome.failure("topic") {
            None => Ok(format!("{self}{gaps}")),
            Some(failure) => Err(format!("{failure}, but it was created: {self}{gaps}")),
        }
    }
}

impl fmt::Display for StoredTopic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, partitions, offsets, as_of, .. } = self;
        let partitions = crate::counted(partitions, "partition");
        write!(
            f,
            "{name} has {partitions} with {}, as of {as_of}",
            crate::counted(offsets, "offset")
        )
    }
}
