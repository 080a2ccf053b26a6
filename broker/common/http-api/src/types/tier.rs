//! The bucket.

use std::collections::BTreeSet;
use std::fmt;

use super::CopyOutcome;
use crate::page::lists;
use crate::shape::{choices, objects};

lists! {
    /// Lists the objects that a manifest or the trash refers to. A page may be empty and still have
    /// a next one.
    struct ListObjects {
        /// Only those of the topics with this name, or of the one topic `TENANT/NAME`.
        topic: Option<String>,
        /// Only those that the store does not have.
        missing: bool = default,
    }

    /// Estimates what each topic costs in the bucket.
    struct ListCosts {
        /// Also estimate the cost of storage with this retention time.
        retention_ms: Option<u64>,
    }

    /// Lists what each job's requests to the bucket cost, at the rate that the brokers have
    /// counted in the last one to two days. The job `replication_store` has those to
    /// `replication.store.url`, at the rate of the list of zone costs.
    struct ListJobCosts {
        /// Only the requests of this broker.
        broker: Option<i32>,
    }

    /// Lists what the traffic between zones (`broker.rack`) costs, at the rate that the brokers have
    /// counted since their start. For replication, a change of a `replication.path` restarts that
    /// time. The list is empty for a cluster in one zone.
    struct ListZoneCosts {
        /// Only the traffic of this broker.
        broker: Option<i32>,
    }

    /// Lists what each topic replicates between zones, directly or through the store, at the rate
    /// that the brokers have counted since their start. Replicas that catch up are left out.
    struct ListZoneTraffic {
        /// Only what this broker receives.
        broker: Option<i32>,
    }

    /// Lists the times to which the cluster can be restored, oldest first.
    struct ListRestorePoints {}
}

choices! {
    /// What refers to an object.
    enum ObjectUse {
        /// Records of a partition.
        Segment = "segment",
        /// A part of a manifest.
        Page = "page",
        /// A list of objects that are deleted after `tier.trash.retention`.
        TrashList = "trash-list",
        /// An object on such a list.
        Trash = "trash",
    }

    /// What takes space in the bucket.
    enum StoredKind {
        /// Segments of topics, of restore points and in the trash.
        Segments = "segments",
        /// Backups of the newest records.
        Tails = "tails",
        /// Restore points.
        RestorePoints = "restore-points",
        /// Manifests, usage and whatever else is below the prefix.
        Other = "other-objects",
        /// Deleted and overwritten objects that the bucket still keeps, and delete markers.
        OldVersions = "old-versions",
        /// The parts of unfinished uploads.
        Uploads = "unfinished-uploads",
    }
}

objects! {
    /// Returns the prices that the cost estimates use.
    struct GetPrices {}

    /// Lists everything below the prefix of the bucket, including old versions, and returns
    /// its size and cost. It takes one request to the store for 1,000 objects.
    struct GetFootprint {}

    /// Reads every object in the store and verifies its checksums.
    struct VerifyTier {
        /// Only those of the topics with this name, or of the one topic `TENANT/NAME`.
        topic: Option<String>,
    }

    /// Adopts a store other than the one that the cluster wrote to, after the original objects were
    /// permanently lost. If the brokers have started from older copies of their disks, this keeps
    /// their history and discards the newer one in the store.
    struct AdoptStore {}

    /// Copies all objects to another store and switches to it, or resumes such a move.
    struct MoveTier {
        /// The empty destination: a bucket as in `tier.url`, or a directory that all brokers share.
        url: String,
    }

    /// Cancels the move that is in progress, even if its operation has failed.
    struct CancelTierMove {}

    /// Creates a restore point now.
    struct CreateRestorePoint {}

    /// Uploads all records of a topic and deletes their local copies, so that the next read comes
    /// from the bucket. It also empties the brokers' caches of the store.
    struct OffloadTopic {
        /// The topic. The operator calls the topic of a tenant `TENANT/NAME`.
        name: String,
        /// Only on this broker.
        broker: Option<i32>,
        /// Only make the checks, and change nothing.
        dry_run: Option<bool>,
    }

    /// The result of an offload.
    struct Offloaded {
        /// The partitions, in the order of their numbers.
        partitions: Vec<OffloadedPartition>,
    }

    /// A partition after an offload.
    struct OffloadedPartition {
        /// Its number.
        partition: i32,
        /// Records below this offset are in the bucket only.
        end: i64,
    }

    /// Makes the bucket slow or unavailable for the brokers of `strandline dev`, in place of
    /// an earlier fault. A `server` does not have this route.
    struct InjectStoreFault {
        /// How long the fault lasts, up to a day. 0 ends the current one.
        duration_ms: u64,
        /// The delay of each request. Without it, every request fails.
        delay_ms: Option<u64>,
        /// Only on this broker.
        broker: Option<i32>,
    }

    /// An object in the store.
    struct StoredObject {
        /// The tenant of its topic.
        tenant: Option<String>,
        /// Its topic.
        topic: String,
        /// Its partition.
        partition: i32,
        /// What refers to it.
        used_as: ObjectUse,
        /// Its first offset.
        start: i64,
        /// The offset after its last one.
        end: i64,
        /// Its size.
        bytes: i64,
        /// Its key below `tier.url`.
        key: String,
    }

    /// What a topic has in the store and writes there. Costs are per month.
    struct TopicCost {
        /// The topic; `TENANT/NAME` for that of a tenant.
        topic: String,
        /// The number of its segments. Those that clones share count for the oldest topic.
        objects: u64,
        /// Their size.
        bytes: u64,
        /// How much larger they would be without compression.
        saved_bytes: Option<u64>,
        /// The number of segments that it writes in a month at the present rate.
        objects_per_month: u64,
        /// Their size.
        bytes_per_month: u64,
        /// The cost of storage.
        storage: f64,
        /// The cost of requests.
        requests: f64,
        /// The cost of storage with the requested retention time.
        storage_with_retention: Option<f64>,
    }

    /// Everything that the bucket bills for storage.
    struct Footprint {
        /// By kind and storage class.
        items: Vec<StoredCost>,
        /// What is missing from `items` and why, for people.
        uncounted: Vec<String>,
    }

    /// The objects of one kind and storage class. Costs are per month.
    struct StoredCost {
        /// What they are.
        kind: StoredKind,
        /// Their storage class; null for the standard one.
        class: Option<String>,
        /// Their number.
        objects: u64,
        /// Their size.
        bytes: u64,
        /// The cost of storage.
        storage: f64,
        /// The cost of requests at the rate of the last hour. Those for segments and manifests are
        /// in the costs of the topics.
        requests: f64,
    }

    /// The requests of a job to the bucket in a month.
    struct JobCost {
        /// The job, such as `uploads` or `scrub`.
        job: String,
        /// The requests that write or list.
        puts: u64,
        /// The requests that read.
        gets: u64,
        /// Their cost.
        requests: f64,
    }

    /// One kind of traffic between zones in a month.
    struct ZoneCost {
        /// `replication`, `consumers`, `consumers_without_rack`, `share_consumers` or `producers`; or
        /// `replication_store` for the requests to `replication.store.url`, which has no `bytes`.
        traffic: String,
        /// The bytes of its records.
        bytes: u64,
        /// Whether the zones of the clients are unknown, and taken to be evenly spread.
        estimated: bool,
        /// Its cost, at the prices of `tier.price.*`.
        cost: f64,
    }

    /// What a topic replicates between zones.
    struct TopicZoneTraffic {
        /// Its name.
        topic: String,
        /// The bytes in a month, for all followers and after compression.
        bytes: u64,
        /// Up to ten of its producers that need other settings for `replication.path=store`.
        limited_producers: Vec<LimitedProducer> = default,
    }

    /// A producer that cannot keep its rate while its requests wait for the store, judging by the last
    /// 10 to 20 seconds of its busiest connection.
    struct LimitedProducer {
        /// Its `client.id`.
        client_id: String,
        /// Its user, as `TYPE:NAME`.
        user: String,
        /// Its IP address.
        host: String,
        /// The name of its library; empty if it has not sent one.
        software: String,
        /// The rate of its records.
        bytes_per_second: f64,
        /// The rate of its produce requests.
        requests_per_second: f64,
        /// The mean size of its batches.
        batch_bytes: usize,
        /// The settings that it needs, as `NAME=VALUE`.
        settings: Vec<String>,
    }

    /// Estimates what `replication.path=store` saves in a month, after the price of its requests.
    struct GetZoneSavings {}

    /// What replication between zones costs on each path.
    struct ZoneSavings {
        /// The 100 topics with the most traffic, the largest first. Each is priced with all other
        /// topics on their present paths.
        topics: Vec<ZoneSaving>,
        /// All topics on the same path. They then share objects, so this is not the sum of `topics`.
        total: ZoneSaving,
    }

    /// The monthly cost of replication between zones.
    struct ZoneSaving {
        /// The name of the topic; empty for the total.
        topic: String,
        /// Whether `replication.path` is `store` already.
        uses_store: bool,
        /// The bytes for all followers, after compression.
        bytes: u64,
        /// The cost with `direct`.
        direct: f64,
        /// The cost with `store`: requests, and traffic that is too small for an object.
        store: f64,
        /// Up to ten producers that need other settings for `store`.
        limited_producers: Vec<LimitedProducer> = default,
    }

    /// The prices of the bucket.
    struct Prices {
        /// For a gigabyte and a month.
        storage: f64,
        /// For 1,000 requests that write or list.
        put: f64,
        /// For 1,000 requests that read.
        get: f64,
        /// For a gigabyte between zones.
        transfer: Option<f64>,
    }

    /// A restore point.
    struct RestorePoint {
        /// Its time, in RFC 3339 format.
        time: String,
        /// The same in milliseconds since 1970.
        time_ms: i64,
        /// The last metadata entry that it contains.
        metadata_index: i64,
        /// Its size.
        bytes: u64,
    }

    /// A new restore point.
    struct CreatedRestorePoint {
        /// Its time, in RFC 3339 format.
        time: String,
        /// The same in milliseconds since 1970.
        time_ms: i64,
        /// The topics whose records it does not have, because they are not tiered or are `paused`.
        not_tiered: Vec<String>,
        /// Those among them whose uploads are paused. It has their records that the bucket has.
        paused: Vec<String> = default,
        /// How many offsets of the `paused` topics it lacks.
        outcome: CopyOutcome = default,
    }

    /// Restores into a scratch directory of the broker, and compares the result with the running
    /// cluster. The bucket is only read.
    struct StartDrill {
        /// Drill the state at this time, in milliseconds since 1970. By default the newest.
        at_ms: Option<i64>,
        /// Check that all objects exist, but read the records of only a few partitions.
        light: bool = default,
    }

    /// The result of a drill.
    struct DrillReport {
        /// Whether there are no `problems`.
        passed: bool,
        /// The time of the restore point.
        time: String,
        /// The number of its topics.
        topics: usize,
        /// The number of their partitions.
        partitions: usize,
        /// The number of offsets that were restored.
        offsets: i64,
        /// The number of restored batches that the running cluster has identically.
        compared_batches: usize,
        /// What a restore would lose or falsify.
        problems: Vec<String>,
        /// Topics that were not checked, because they are not tiered or are `paused`.
        not_tiered: BTreeSet<String>,
        /// Those among them whose uploads are paused. A restore has their records that were uploaded before.
        paused: BTreeSet<String> = default,
        /// Topics that were created, deleted or reconfigured since the point.
        changed_since: BTreeSet<String>,
        /// Only from `tier drill --from`: the time with which a restore selects the point.
        at_ms: Option<i64>,
        /// Only from `tier drill --from`: why newer points are not complete.
        skipped: Vec<String> = default,
    }

    /// The result of a change.
    struct Outcome {
        /// What was done and what is left to do, for people.
        message: String,
    }

    /// What a verification has found.
    struct Verification {
        /// The number of damaged objects.
        damaged: u64,
        /// The first 10,000 places.
        damage: Vec<Damage>,
    }

    /// A damaged object, or a damaged part of one.
    struct Damage {
        /// Its topic; `-` if it has none, or if the user may not describe it.
        topic: String,
        /// Its partition; -1 without a topic.
        partition: i32,
        /// Its first offset.
        start: i64,
        /// The offset after its last one.
        end: i64,
        /// What is wrong with it, for people.
        reason: String,
    }
}

impl LimitedProducer {
    /// The ten busiest producers, each with its busiest connection.
    pub fn busiest(connections: impl IntoIterator<Item = Self>) -> Vec<Self> {
        let mut all = Vec::from_iter(connections);
        all.sort_by(|one, other| other.bytes_per_second.total_cmp(&one.bytes_per_second));
        let mut seen = BTreeSet::new();
        all.retain(|one| seen.insert([&one.client_id, &one.user, &one.host].map(String::clone)));
        all.truncate(10);
        all
    }
}

/// Who it is, and what it needs.
impl fmt::Display for LimitedProducer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { client_id, user, host, requests_per_second, batch_bytes, settings, .. } = self;
        write!(
            f,
            "{client_id:?} of {user} at {host} sends {requests_per_second:.0} requests a second \
             with batches of {batch_bytes} bytes, and needs {}",
            settings.join(" ")
        )
    }
}

impl Damage {
    /// Damage that is not attributed to a topic.
    pub fn nowhere(reason: String) -> Self {
        Self { topic: "-".to_owned(), partition: -1, start: 0, end: 0, reason }
    }
}

/// A line of `strandline tier objects`.
impl fmt::Display for StoredObject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { topic, partition, used_as, start, end, bytes, key, .. } = self;
        write!(f, "{topic} {partition} {} {start} {end} {bytes} {key}", used_as.word())
    }
}
