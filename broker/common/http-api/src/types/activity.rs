//! What clients, topics and groups are doing now.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt;

use super::GroupKind;
use crate::page::lists;
use crate::shape::{choices, objects};

lists! {
    /// Lists the groups with their lag and rates. Only topics that the user may describe count. The
    /// operator also gets the groups of tenants, as `TENANT/NAME`.
    struct ListGroupLags {
        /// Only this group.
        group: Option<String>,
        /// Only the groups that read this topic, with their lag in it.
        topic: Option<String>,
        /// Only the groups that this broker coordinates.
        broker: Option<i32>,
    }

    /// Lists the partitions in which records of a share group with `share.ordering=key` wait for
    /// earlier ones. Only topics that the user may describe count.
    struct ListHeldPartitions {
        /// The group.
        group: String,
        /// Only the partitions that this broker leads.
        broker: Option<i32>,
    }

    /// Lists the bytes and records that topics have received and sent since the brokers started.
    /// The operator also gets the topics of tenants, as `TENANT/NAME`.
    struct ListTopicTraffic {
        /// Only the traffic of this broker.
        broker: Option<i32>,
    }

    /// Lists the connected clients. The users of a tenant see only its clients.
    struct ListClients {
        /// Only the connections to this broker.
        broker: Option<i32>,
        /// Only the clients that a quota has delayed recently.
        throttled: bool = default,
    }
}

choices! {
    /// Why a group is slow or stuck.
    enum Cause {
        /// A partition has no leader, or its leader does not respond.
        OfflinePartition = "offline-partition",
        /// An open transaction holds back consumers with `isolation.level=read_committed`.
        OpenTransaction = "open-transaction",
        /// A quota delays a member.
        Quota = "quota",
        /// A member leaves and joins repeatedly.
        FlappingMember = "flapping-member",
        /// A rebalance waits for a member.
        BlockedRebalance = "blocked-rebalance",
        /// The queue is paused.
        Paused = "paused",
        /// In a share group, an unfinished record waits for long, or holds back others.
        HeldPartition = "held-partition",
        /// A member's committed offset does not advance although records are waiting.
        StuckPartition = "stuck-partition",
        /// A member processes its partitions too slowly.
        SlowMember = "slow-member",
        /// Records are waiting, and no member reads them.
        NoConsumer = "no-consumer",
        /// Records were deleted before the group read them.
        DeletedRecords = "deleted-records",
        /// A committed offset is beyond the end of its partition.
        OffsetOutOfRange = "offset-out-of-range",
    }

    /// What started a rebalance, or happened during it.
    enum RebalanceCause {
        Joined = "joined",
        Left = "left",
        /// The member's session ended, or it did not take part in a rebalance in time.
        Expired = "expired",
        /// A subscription or the topics changed, or the member asked for a new assignment.
        Changed = "changed",
    }
}

objects! {
    /// Finds out why a group is slow or stuck.
    struct ExplainGroup {
        /// The group.
        group: String,
    }

    /// The lag of a group. Rates are means of about a minute, and null until they are measured.
    struct GroupLag {
        /// Its id.
        group: String,
        /// Its kind.
        kind: GroupKind,
        /// Its state, as Kafka names it.
        state: String,
        /// The number of its members.
        members: usize,
        /// The number of partitions that it reads.
        partitions: usize,
        /// The offsets that it has not committed yet; null if a leader does not respond.
        lag: Option<i64>,
        /// Offsets that it commits per second.
        consumed_per_second: Option<f64>,
        /// Offsets that are added to its partitions per second.
        produced_per_second: Option<f64>,
        /// The time until the lag is zero at these rates; null if the lag is not shrinking.
        catch_up_seconds: Option<f64>,
    }

    /// The state of a group, and the reasons why it is slow or stuck.
    struct Explanation {
        /// Its lag and rates.
        summary: GroupLag,
        /// The most likely cause first. At most 10 of each cause.
        findings: Vec<Finding>,
        /// What could not be checked.
        unchecked: Vec<String>,
        /// Up to 20 events since its coordinator took over the group, newest first.
        rebalances: Vec<Rebalance>,
    }

    /// One reason why a group is slow or stuck.
    struct Finding {
        /// Its kind.
        cause: Cause,
        /// What was observed.
        message: String,
        /// What to do.
        advice: String,
        /// The member that it concerns.
        member: Option<Participant>,
        /// The topic that it concerns.
        topic: Option<String>,
        /// The partition that it concerns.
        partition: Option<i32>,
    }

    /// A partition of a share group whose oldest record waits, or holds back others.
    struct HeldPartition {
        /// Its topic.
        topic: String,
        /// Its number.
        partition: i32,
        /// The oldest record that is not finished.
        offset: i64,
        /// How often that record has been delivered.
        deliveries: i32,
        /// How long it has been the oldest.
        age_ms: u64,
        /// What is left of its delay, if a worker has released it.
        delay_ms: u64,
        /// Whether it waits to be written to the dead-letter queue.
        is_dead_letter: bool,
        /// Why that cannot be written.
        dead_letter_problem: Option<String>,
        /// The records that cannot be delivered before it is finished, as far as they were read.
        waiting: i64,
        /// Whether other keys wait too, because `share.partition.max.record.locks` is reached.
        is_window_full: bool,
        /// Whether the window is smaller than that, because the broker lacks memory.
        lacks_memory: bool = default,
    }

    /// A present or former member of a group.
    struct Participant {
        /// Its member id.
        id: String,
        /// Its `client.id`.
        client: String,
        /// Its IP address.
        host: String,
    }

    /// An event that started a rebalance or became part of one.
    struct Rebalance {
        /// When it happened, in milliseconds since 1970.
        at_ms: i64,
        /// What happened.
        cause: RebalanceCause,
        /// The member that caused it.
        member: Option<Participant>,
        /// The time until the group was stable again; null while it is not.
        duration_ms: Option<u64>,
        /// The member that the group waited for longest.
        awaited: Option<Participant>,
        /// How long the group waited for that member.
        awaited_ms: u64,
    }

    /// The counters of a topic.
    struct TopicTraffic {
        /// The topic.
        topic: String,
        /// Bytes from producers.
        in_bytes: u64,
        /// Records from producers.
        in_records: u64,
        /// Bytes to consumers.
        out_bytes: u64,
        /// Records to consumers.
        out_records: u64,
    }

    /// The connections that share a client id, user, address and software. Rates are means of the
    /// last 10 to 20 seconds.
    struct ConnectedClient {
        /// Its `client.id`.
        client_id: String,
        /// Its tenant.
        tenant: Option<String>,
        /// Its user, as `TYPE:NAME`.
        user: String,
        /// Its IP address.
        host: String,
        /// The name of its library; empty if it has not sent one.
        software: String,
        /// The version of its library.
        version: String,
        /// The number of its connections.
        connections: usize,
        /// Its rate of requests.
        requests_per_second: f64,
        /// The rate of the bytes that it sends.
        in_bytes_per_second: f64,
        /// The rate of the bytes that it receives.
        out_bytes_per_second: f64,
        /// The pause that a quota has imposed within the last 30 seconds.
        throttle: Option<Throttle>,
    }

    /// A pause that a quota has imposed on a client.
    struct Throttle {
        /// The request that exceeded the quota, such as `Fetch`.
        request: String,
        /// The length of the pause.
        pause_ms: u64,
    }
}

impl fmt::Display for Participant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = if self.client.is_empty() { &self.id } else { &self.client };
        write!(f, "{name} on {}", self.host)
    }
}

impl ConnectedClient {
    /// Adds up the entries that belong to one client.
    pub fn merged(entries: impl IntoIterator<Item = Self>) -> Vec<Self> {
        let mut clients = BTreeMap::new();
        for entry in entries {
            match clients.entry(entry.key()) {
                Entry::Vacant(vacant) => drop(vacant.insert(entry)),
                Entry::Occupied(mut occupied) => {
                    let sum = occupied.get_mut();
                    sum.connections += entry.connections;
                    sum.requests_per_second += entry.requests_per_second;
                    sum.in_bytes_per_second += entry.in_bytes_per_second;
                    sum.out_bytes_per_second += entry.out_bytes_per_second;
                    let throttles = sum.throttle.take().into_iter().chain(entry.throttle);
                    sum.throttle = throttles.max_by_key(|throttle| throttle.pause_ms);
                }
            }
        }
        clients.into_values().collect()
    }

    /// Its user as `TYPE:TENANT/NAME`, or `TYPE:NAME` without a tenant.
    pub fn qualified_user(&self) -> String {
        match &self.tenant {
            Some(tenant) => self.user.replacen(':', &format!(":{tenant}/"), 1),
            None => self.user.clone(),
        }
    }

    /// The name and version of its library.
    pub fn library(&self) -> Option<String> {
        (!self.software.is_empty()).then(|| format!("{} {}", self.software, self.version))
    }

    /// What makes its connections one client.
    pub fn key(&self) -> String {
        let Self { client_id, tenant, user, host, software, version, .. } = self;
        [client_id, tenant.as_deref().unwrap_or_default(), user, host, software, version].join("\n")
    }
}
