//! The state of one broker.

use crate::shape::objects;

objects! {
    /// Returns the state of one broker, for the start of an incident.
    struct GetStatus {
        /// The broker; by default the one that gets the request.
        broker: Option<i32>,
    }

    /// The state of one broker. Figures are null while it starts.
    struct BrokerStatus {
        /// The broker.
        broker: i32,
        /// The time since its start.
        uptime_ms: u64,
        /// Free space in its data directory.
        disk_free_bytes: Option<u64>,
        /// The net growth, in the last ten minutes, of the records that cannot leave the disk.
        disk_growth_bytes_per_second: Option<f64> = default,
        /// The time until producers are refused at that growth; null without growth.
        disk_full_seconds: Option<f64> = default,
        /// Records on its disk.
        journal_live_bytes: Option<u64>,
        /// Deleted records whose space is not freed yet.
        journal_dead_bytes: Option<u64>,
        /// Preallocated journal files.
        journal_unused_bytes: Option<u64>,
        /// Written since the start.
        journal_written_bytes: Option<u64>,
        /// The number of journal files.
        journal_files: Option<u64>,
        /// Above 0, the disk is full and producers are refused.
        journal_space_level: Option<u64>,
        /// The size of the metadata on its disk.
        metadata_bytes: Option<u64>,
        /// Its largest topics.
        largest_topics: Vec<TopicSize>,
        /// Sealed segments that are not uploaded yet.
        tier_backlog_bytes: Option<u64>,
        /// The age of the oldest record that is not uploaded; null without a bucket.
        tier_recovery_point_seconds: Option<f64>,
        /// Whether that age is only an estimate, as after a restart or an election.
        is_recovery_point_unknown: bool = default,
        /// Why it cannot upload.
        tier_problem: Option<String>,
        /// What its last check has found wrong with the configuration of the bucket.
        bucket_problems: Vec<String> = default,
        /// What is wrong with the clocks of the brokers.
        clock_problems: Vec<String>,
        /// The erasures that are blocked, overdue, or wait for a broker that is down.
        erasure_problems: Vec<String> = default,
        /// The Iceberg tables that are blocked or behind.
        table_problems: Vec<String> = default,
        /// The number of connected clients.
        connections: Option<u64>,
        /// The number of connections that it has refused since the start.
        refused_connections: u64,
        /// The resident memory of the process.
        resident_bytes: Option<u64>,
        /// The used part of its memory pools.
        memory_used_bytes: Option<u64>,
        /// The size of its memory pools.
        memory_limit_bytes: Option<u64>,
        /// Each of those pools, and `offsets`, which has the limit `offsets.memory.max`.
        memory_pools: Vec<MemoryPool> = default,
        /// The Kafka APIs with the highest mean response time.
        slowest: Vec<ApiTime>,
        /// Its latest warnings; null unless the user may describe every topic, since they name
        /// topics.
        warnings: Option<Vec<String>>,
    }

    /// A part of a broker's memory.
    struct MemoryPool {
        /// Its name.
        name: String,
        /// The used bytes. The tail cache also uses what others leave free.
        used_bytes: u64,
        /// Its size.
        limit_bytes: u64,
    }

    /// The size of a topic on one disk.
    struct TopicSize {
        /// The topic.
        topic: String,
        /// Its size.
        bytes: u64,
    }

    /// The response time of a Kafka API.
    struct ApiTime {
        /// The API.
        api: String,
        /// The number of requests since the start.
        requests: u64,
        /// Their mean time.
        mean_ms: f64,
    }
}
