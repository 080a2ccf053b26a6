//! The hourly usage of tenants.

use crate::page::lists;
use crate::shape::{choices, objects};

lists! {
    /// Lists what all tenants have used, including deleted ones, summed over the cluster. Every hour
    /// that the range touches counts in full.
    struct ListUsage {
        /// The start of the range, in milliseconds since 1970; 24 hours before its end by default.
        from_ms: Option<i64>,
        /// The end of the range, exclusive; the end of the current hour by default.
        to_ms: Option<i64>,
        /// What an item stands for; a tenant by default.
        by: UsageGrouping = default,
    }

    /// Lists what one tenant has used, summed over the cluster. Every hour that the range touches
    /// counts in full.
    struct ListTenantUsage {
        /// The tenant.
        tenant: String,
        /// The start of the range, in milliseconds since 1970; 24 hours before its end by default.
        from_ms: Option<i64>,
        /// The end of the range, exclusive; the end of the current hour by default.
        to_ms: Option<i64>,
        /// What an item stands for; the tenant by default.
        by: UsageGrouping = default,
    }
}

choices! {
    /// How usage is divided into items.
    enum UsageGrouping {
        /// One item for each tenant.
        Tenant = "tenant",
        /// One for each topic, and one without a topic for the requests and connections.
        Topic = "topic",
        /// One for each hour and tenant.
        Hour = "hour",
        /// One for each hour and topic.
        TopicHour = "topic-hour",
    }
}

impl UsageGrouping {
    pub fn has_topics(self) -> bool {
        matches!(self, Self::Topic | Self::TopicHour)
    }

    pub fn has_hours(self) -> bool {
        matches!(self, Self::Hour | Self::TopicHour)
    }
}

objects! {
    /// What a tenant or one of its topics has used.
    struct Usage {
        /// The start of the hour, in milliseconds since 1970, if the list is by hour.
        hour_ms: Option<i64>,
        /// The tenant.
        tenant: String,
        /// The topic, if the list is by topic.
        topic: Option<String>,
        /// Bytes of record batches from producers and links.
        in_bytes: u64,
        /// Bytes of record batches to consumers.
        out_bytes: u64,
        /// The number of Kafka requests.
        requests: u64,
        /// The number of connections that were opened.
        connections: u64,
        /// The number of requests to the bucket for segments and manifests.
        store_requests: u64,
        /// Bytes on the brokers' disks, with all replicas, multiplied by hours.
        local_byte_hours: f64,
        /// Bytes in the bucket, multiplied by hours.
        tiered_byte_hours: f64,
        /// Partitions that have a leader, multiplied by hours.
        partition_hours: f64,
        /// Open connections, multiplied by hours.
        connection_hours: f64,
    }
}
