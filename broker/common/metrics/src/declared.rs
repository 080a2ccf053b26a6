//! All metrics of the broker. The exposition takes help and type from here, and `docs/metrics.md`
//! is generated from it. A sample without a declaration is a bug.

use std::fmt::Write as _;

/// The type of a metric.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Only grows during the life of the process.
    Counter,
    /// Goes up and down.
    Gauge,
    /// Distribution of observations in the unit of its name.
    Histogram,
}

/// An exported metric. The exposition adds the prefix `strandline_`, and the suffix `_total` for
/// counters.
#[derive(Debug, Clone, Copy)]
pub struct Declared {
    /// With the unit as suffix.
    pub name: &'static str,
    pub kind: Kind,
    /// Label name, empty if the metric has none.
    pub label: &'static str,
    /// One sentence.
    pub help: &'static str,
}

impl Declared {
    /// Whether its label has names that users have chosen.
    pub(super) fn has_names(&self) -> bool {
        matches!(self.label, "tenant" | "topic" | "group")
    }

    /// One value for those of all labels: the highest where a sum has no meaning.
    pub(super) fn combined(&self, values: impl Iterator<Item = f64>) -> f64 {
        let is_level = self.name.ends_with("_ratio") || self.name.ends_with("_seconds");
        if is_level { values.fold(0.0, f64::max) } else { values.sum() }
    }
}

const fn counter(name: &'static str, label: &'static str, help: &'static str) -> Declared {
    Declared { name, kind: Kind::Counter, label, help }
}

const fn gauge(name: &'static str, label: &'static str, help: &'static str) -> Declared {
    Declared { name, kind: Kind::Gauge, label, help }
}

/// All metrics, in the order of `docs/metrics.md`.
pub const DECLARED: &[Declared] = &[
    counter("topic_in_bytes", "topic", "Bytes of record batches appended by producers"),
    counter("topic_in_records", "topic", "Records appended by producers"),
    counter("topic_out_bytes", "topic", "Bytes of record batches sent to consumers"),
    counter("topic_out_records", "topic", "Records in the batches sent to consumers"),
    counter("tenant_in_bytes", "tenant", "Bytes of record batches appended by producers"),
    counter("tenant_out_bytes", "tenant", "Bytes of record batches sent to consumers"),
    counter("tenant_requests", "tenant", "Requests served"),
    gauge("tenant_local_bytes", "tenant", "Bytes of records on this broker's disk"),
    gauge(
        "tenant_tiered_bytes",
        "tenant",
        "Bytes of records in the bucket, for the partitions that this broker leads",
    ),
    gauge(
        "tenant_limit_used_ratio",
        "tenant",
        "Highest use of a limit on counts, connections or bytes, from 0 to 1; only on the controller, for 1,000 tenants at most",
    ),
    gauge(
        "topic_local_bytes",
        "topic",
        "Bytes of records on this broker's disk, for the 20 largest topics",
    ),
    Declared {
        name: "request_duration_seconds",
        kind: Kind::Histogram,
        label: "api",
        help: "Time from the last byte of a request until its response is ready",
    },
    counter("request_errors", "api", "Requests that ended with a closed connection"),
    gauge("connections", "", "Open client connections"),
    counter("connections_accepted", "", "Client connections accepted"),
    counter("connections_refused", "reason", "Client connections refused or closed by the broker"),
    counter("http_responses", "status", "Responses of http.listener"),
    gauge("http_streams", "", "Open streams of server-sent events"),
    counter(
        "http_readers_refused",
        "",
        "Streams and waiting reads refused for lack of connections",
    ),
    gauge(
        "certificate_seconds_left",
        "listener",
        "Time until the certificate of a listener expires, negative afterwards",
    ),
    gauge("quota_entities", "", "Users, client ids and IP addresses whose quota usage is tracked"),
    counter("audit_events", "destination", "Events written to the audit log"),
    counter(
        "audit_events_dropped",
        "destination",
        "Audit events dropped because the queue was full or the write failed",
    ),
    gauge(
        "audit_events_waiting",
        "destination",
        "Audit events that are not written yet, and are lost if the broker stops",
    ),
    gauge("partitions", "", "Partitions that this broker serves"),
    gauge(
        "partitions_under_replicated",
        "",
        "Partitions led by this broker that have a replica out of sync",
    ),
    gauge(
        "partitions_under_min_isr",
        "",
        "Partitions led by this broker with fewer in-sync replicas than min.insync.replicas: \
         acks=all is refused",
    ),
    gauge(
        "partitions_offline",
        "",
        "Partitions of the cluster without a leader, and those that this broker should lead but \
         cannot serve",
    ),
    counter(
        "partition_visits",
        "cause",
        "Partitions that replication has examined for a new `high_watermark`, a `lag_check` or \
         changed `metadata`",
    ),
    gauge("groups", "state", "Consumer groups that this broker coordinates"),
    gauge("group_members", "", "Members of the groups that this broker coordinates"),
    gauge(
        "group_lag",
        "group",
        "Offsets that a group has not committed yet, with or without members, for the groups that \
         this broker coordinates; updated every 10 s",
    ),
    gauge(
        "queue_waiting",
        "group",
        "Offsets of a queue that wait for a worker. Its coordinator updates the queue's metrics every 10 s",
    ),
    gauge("queue_in_flight", "group", "Records of a queue that workers have"),
    gauge("queue_delayed", "group", "Records of a queue that wait for their retry"),
    gauge(
        "queue_dead",
        "group",
        "Dead letters of a queue that were not put back, or are not written yet",
    ),
    gauge(
        "queue_redeliveries",
        "group",
        "Repeated deliveries of the unfinished records of a queue",
    ),
    gauge(
        "queue_oldest_age_seconds",
        "group",
        "Age of the oldest unfinished record of a queue, by its timestamp",
    ),
    gauge("queue_workers", "group", "Kafka workers of a queue"),
    gauge("queue_paused", "group", "1 if a queue is paused"),
    gauge("telemetry_series", "", "Series that clients have pushed, shown as kafka_client_*"),
    counter(
        "telemetry_dropped_series",
        "",
        "Client series dropped because of telemetry.series.max or names that are too long",
    ),
    counter("group_rebalances", "", "Completed rebalances"),
    counter(
        "share_archived_records",
        "",
        "Records that share groups rejected, or that reached the delivery count limit",
    ),
    counter(
        "follower_out_bytes",
        "",
        "Bytes of record batches sent to consumers from partitions that this broker follows",
    ),
    counter("fetch_partitions", "", "Partitions that fetches have checked for records"),
    counter("packed_batches", "", "Batches that this broker packed as their leader"),
    counter("packing_saved_bytes", "", "Bytes by which those batches became smaller"),
    counter("unpacked_batches", "", "Batches that this broker unpacked for consumers"),
    counter(
        "replication_store_bytes",
        "route",
        "Bytes of topics with replication.path=store that this broker sent to other zones: through \
         the bucket (`store`), or directly because that was cheaper (`small`), a replica or a new \
         leader could not wait (`bypass`), or the bucket failed (`fallback`)",
    ),
    counter("replication_store_requests", "operation", "Requests to replication.store.url"),
    counter(
        "zone_traffic_bytes",
        "kind",
        "Bytes of records from leaders in other racks (`replication`), to consumers in other racks \
         (`consumers`), and of clients whose rack is unknown (`consumers_without_rack`, \
         `share_consumers`, `producers`)",
    ),
    gauge("journal_files", "state", "Journal files by state"),
    gauge("journal_live_bytes", "", "Bytes in the journal that a partition still needs"),
    gauge(
        "journal_dead_bytes",
        "",
        "Bytes in the journal that are no longer needed, including padding",
    ),
    counter(
        "journal_written_bytes",
        "",
        "Bytes written to the journal, including padding and copies",
    ),
    counter("journal_acknowledged_bytes", "", "Bytes of batches made durable for producers"),
    counter("journal_groups", "", "Group commits"),
    Declared {
        name: "journal_group_write_seconds",
        kind: Kind::Histogram,
        label: "",
        help: "Time of the durable write of a group commit",
    },
    Declared {
        name: "journal_group_bytes",
        kind: Kind::Histogram,
        label: "",
        help: "Size of a group commit, including padding",
    },
    gauge(
        "journal_write_age_seconds",
        "",
        "Duration of the group commit in progress; keeps growing while the disk hangs",
    ),
    gauge("journal_unused_bytes", "", "Bytes in unused journal files"),
    gauge(
        "journal_space_level",
        "",
        "Disk space level: 0 normal, 1 produce refused, 2 replication refused, 3 critical",
    ),
    gauge(
        "compaction_dirty_ratio",
        "",
        "Highest ratio of compactable but uncompacted data in any partition, 0 to 1",
    ),
    gauge(
        "compaction_last_run_timestamp_seconds",
        "",
        "Time of the most recent compaction of a partition",
    ),
    counter("compaction_runs", "result", "Compaction passes over a partition"),
    counter("compaction_seconds", "", "Time spent in compaction passes"),
    counter("compaction_read_bytes", "", "Bytes of batches that compaction has rewritten"),
    counter("compaction_saved_bytes", "", "Bytes of batches that compaction has removed"),
    gauge("erasures_running", "", "Erasures of the cluster that are neither completed nor blocked"),
    gauge("erasures_blocked", "", "Erasures that wait for the operator to remove an obstacle"),
    gauge("erasures_overdue", "", "Erasures that are not completed after erasure.deadline"),
    gauge(
        "table_lag_seconds",
        "topic",
        "Time since an Iceberg table last had all committed records; up to a minute more than table.commit.interval is normal",
    ),
    gauge("table_blocked", "topic", "1 if an Iceberg table waits until somebody solves a problem"),
    gauge("table_rows", "topic", "Rows of an Iceberg table"),
    gauge("table_bytes", "topic", "Size of the data files of an Iceberg table"),
    gauge(
        "table_rejected_rows",
        "topic",
        "Records that did not fit into an Iceberg table, and are in its table of rejected records",
    ),
    gauge(
        "table_skipped_offsets",
        "topic",
        "Offsets that were deleted before an Iceberg table had read them",
    ),
    counter("journal_scrubbed_bytes", "", "Bytes of journal files that the scrub has verified"),
    counter(
        "repaired_offsets",
        "",
        "Offsets of damaged records that were restored from other copies",
    ),
    gauge("partitions_damaged", "", "Partitions with damage that this broker has not repaired yet"),
    gauge(
        "partitions_throttled",
        "",
        "Partitions whose producers are throttled, because their uploads are behind and the disk is short of space",
    ),
    gauge(
        "disk_growth_bytes_per_second",
        "",
        "Net growth, in the last ten minutes, of the records that cannot leave the disk",
    ),
    gauge(
        "disk_full_seconds",
        "",
        "Time until producers are refused at that growth; absent without growth",
    ),
    gauge("disk_free_bytes", "", "Free bytes on the file system of the data directory"),
    gauge("memory_limit_bytes", "pool", "Size of a pool of the memory budget"),
    gauge("memory_used_bytes", "pool", "Used bytes of a pool of the memory budget"),
    counter("producers_refused", "", "Batches of new producers that were refused at the limit"),
    counter("producers_evicted", "", "Producers that were forgotten at the limit, before expiry"),
    counter("memory_waits", "pool", "Reservations that had to wait for memory"),
    gauge(
        "metadata_bytes",
        "",
        "Bytes of the Raft log, its snapshot and the space reserved for the next one",
    ),
    gauge("metadata_applied_index", "", "Last applied Raft index"),
    gauge("health_findings", "kind", "Findings in the health report of the cluster, by kind"),
    gauge(
        "job_success_age_seconds",
        "job",
        "Time since a background job of this broker last succeeded or found nothing to do",
    ),
    gauge("controller_id", "", "Id of the metadata leader, -1 while there is none"),
    gauge("brokers", "state", "Brokers of the cluster by state"),
    gauge(
        "time_deletion_paused",
        "",
        "1 while time-based deletion is paused because the clocks cannot be trusted",
    ),
    gauge("link_connections", "lane", "Connections to and from other brokers"),
    counter("link_sent_bytes", "lane", "Bytes sent to other brokers"),
    counter("link_received_bytes", "lane", "Bytes received from other brokers"),
    counter("link_lost_packets", "lane", "Packets to other brokers that were lost"),
    gauge("link_round_trip_seconds", "lane", "Longest round trip to another broker"),
    counter("tier_requests", "operation", "Requests to the bucket"),
    counter("tier_job_requests", "job", "Requests to the bucket, by what they were for"),
    counter("tier_request_errors", "operation", "Requests to the bucket that failed"),
    counter("tier_read_bytes", "", "Bytes of record batches read from the bucket or its cache"),
    counter("tier_request_bytes", "operation", "Bytes moved to and from the bucket"),
    gauge("tier_blocked", "cause", "1 while tiering is blocked, by cause"),
    gauge(
        "tier_damaged_objects",
        "",
        "Objects in the store that this broker found damaged or missing, until they are replaced",
    ),
    gauge(
        "tier_drill_age_seconds",
        "",
        "Time since the last restore drill of the cluster, or since this broker started if there \
         was none",
    ),
    gauge("tier_drill_failed", "", "1 if the last restore drill found the backup incomplete"),
    counter(
        "tier_scrubbed_bytes",
        "",
        "Bytes in the bucket that were verified against their checksums",
    ),
    gauge(
        "tier_unknown_segments",
        "",
        "Segments in the bucket that are unknown to the metadata and kept",
    ),
    gauge(
        "tier_upload_debt_bytes",
        "",
        "Upload backlog: bytes of sealed segments that are not in the bucket yet",
    ),
    gauge(
        "tier_recovery_point_seconds",
        "",
        "Age of the oldest acknowledged record of a tiered topic that is not in the bucket",
    ),
    gauge(
        "tier_recovery_point_unknown",
        "",
        "1 while the recovery point is only an estimate, as after a restart or an election",
    ),
    gauge(
        "tier_tail_interval_seconds",
        "",
        "The setting tier.tail.interval, up to which the recovery point normally rises",
    ),
    counter("cache_hits", "cache", "Cache hits"),
    counter("cache_misses", "cache", "Cache misses"),
    gauge("process_resident_bytes", "", "Resident memory of the process"),
    gauge("process_cpu_seconds", "", "CPU time of the process"),
    gauge("process_open_files", "", "Open file descriptors"),
    gauge("process_tasks", "", "Tasks of the process"),
    gauge("start_timestamp_seconds", "", "Start time of the process, in seconds since 1970"),
];

/// The declaration of `name`.
pub(super) fn find(name: &str) -> Option<&'static Declared> {
    DECLARED.iter().find(|declared| declared.name == name)
}

/// `docs/metrics.md`, checked by a test against [`DECLARED`].
#[must_use]
pub fn markdown() -> String {
    let mut page = String::from(
        "# Metrics\n\nServed by the admin port at `/metrics` in the OpenMetrics format. In a secured cluster, the \
         labels `tenant`, `topic` and `group` need a [login or a listed network](operations/security.md#the-admin-port). \
         Generated by `strandline config --metrics-docs`.\n\n| metric | type | label | meaning |\n|---|---|---|---|\n",
    );
    for declared in DECLARED {
        let (kind, suffix) = match declared.kind {
            Kind::Counter => ("counter", "_total"),
            Kind::Gauge => ("gauge", ""),
            Kind::Histogram => ("histogram", ""),
        };
        let label = if declared.label.is_empty() { "" } else { declared.label };
        let _ = writeln!(
            page,
            "| `strandline_{}{suffix}` | {kind} | {label} | {} |",
            declared.name, declared.help
        );
    }
    page
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn names_are_unique_and_carry_no_suffix_of_the_exposition() {
        let names: BTreeSet<_> = DECLARED.iter().map(|declared| declared.name).collect();
        assert_eq!(names.len(), DECLARED.len());
        assert!(
            names.iter().all(|name| !name.ends_with("_total") && !name.starts_with("strandline"))
        );
    }

    /// A label for something else that users name must be added to `has_names`.
    #[test]
    fn all_other_labels_have_only_the_brokers_own_words() {
        let own = "api cache cause destination job kind lane listener operation pool reason result \
                   route state status";
        for declared in DECLARED.iter().filter(|it| !it.label.is_empty() && !it.has_names()) {
            assert!(own.split(' ').any(|label| label == declared.label), "{declared:?}");
        }
    }

    #[test]
    fn page_in_docs_is_up_to_date() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/metrics.md");
        let page = std::fs::read_to_string(path).expect("docs/metrics.md exists");
        assert_eq!(page, markdown(), "run: strandline config --metrics-docs > docs/metrics.md");
    }
}
