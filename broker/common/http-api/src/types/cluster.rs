//! The brokers, the metadata level, and replicas that move.

use std::fmt;

use super::Health;
use crate::page::lists;
use crate::shape::{choices, objects};

lists! {
    /// Lists the partitions whose replicas are moving between brokers.
    struct ListMoves {}

    /// Lists the brokers that are being drained, and removed ones that still have replicas.
    struct ListDepartures {}
}

choices! {
    /// The state of a broker.
    enum BrokerState {
        Up = "up",
        Draining = "draining",
        Down = "down",
    }

    /// The role of a broker in the metadata group.
    enum MetadataRole {
        Leads = "leads",
        Votes = "votes",
        Follows = "follows",
    }

    /// The kind of a fault in the cluster.
    enum FaultKind {
        /// No majority of the metadata voters is reachable.
        NoMajority = "no_majority",
        /// Partitions are not served.
        Offline = "offline",
        /// Partitions refuse writes, or a disk is full.
        RefusesWrites = "refuses_writes",
        /// A dead broker has yet to be replaced, or a new node has yet to become a broker.
        Replacement = "replacement",
        /// A clock is wrong.
        Clock = "clock",
    }

    /// Why replicas cannot leave a broker.
    enum Obstacle {
        /// There are fewer other brokers than replicas.
        Brokers = "brokers",
        /// The disks of all other brokers are nearly full.
        Disks = "disks",
    }
}

objects! {
    /// Returns the brokers, and what is wrong in the cluster.
    struct GetCluster {}

    /// Returns the metadata level, whether an upgrade can be finalized, and which topics that tiers.
    struct GetLevel {}

    /// Finalizes an upgrade. After that, no broker can be downgraded.
    struct FinalizeLevel {}

    /// Checks whether a broker can stop now without interrupting writes or the metadata.
    struct CheckStop {
        /// The broker.
        broker: i32,
    }

    /// What stopping a broker would interrupt.
    struct StopCheck {
        /// Whether both lists are empty.
        can_stop: bool,
        /// What waits for other brokers to start or catch up, for people.
        blockers: Vec<String>,
        /// What has too few replicas to ever do without the broker, for people.
        unreplicated: Vec<String>,
    }

    /// Moves all replicas off a broker. Cancelling the operation undoes the drain.
    struct DrainBroker {
        /// The broker.
        broker: i32,
        /// Only make the checks. No operation is started, and its id is empty.
        dry_run: Option<bool>,
    }

    /// Lets a drained broker be assigned partitions again.
    struct UndoDrain {
        /// The broker.
        broker: i32,
        /// Only make the checks, and change nothing.
        dry_run: Option<bool>,
    }

    /// Removes a drained and stopped broker from the cluster.
    struct RemoveBroker {
        /// The broker.
        broker: i32,
        /// Only make the checks, and change nothing.
        dry_run: Option<bool>,
    }

    /// Removes a permanently lost broker, and recreates its replicas on other brokers. The cluster
    /// continues with that if the operation is cancelled.
    struct ReplaceBroker {
        /// The broker.
        broker: i32,
        /// Recover partitions that need this broker from other replicas and the bucket, and
        /// give up the records that only this broker has.
        unclean: bool = default,
        /// Only make the checks. No operation is started, and its id is empty.
        dry_run: Option<bool>,
    }

    /// A cluster.
    struct Cluster {
        /// The broker that responds.
        broker: i32,
        /// The id of the cluster.
        cluster_id: String,
        /// The broker that leads the metadata.
        metadata_leader: Option<i32>,
        /// All brokers.
        brokers: Vec<Broker>,
        /// What is wrong with brokers and partitions. `health` has these and all other findings.
        faults: Vec<Fault>,
        /// The health report.
        health: Health,
        /// The metadata level.
        level: Level,
    }

    /// A broker.
    struct Broker {
        /// Its `node.id`.
        id: i32,
        /// The address of its first listener.
        address: Option<String>,
        /// Its state.
        state: BrokerState,
        /// Its role in the metadata group.
        metadata: Option<MetadataRole>,
        /// Whether it is a voter. The leader is none for a while after its vote has moved.
        votes: bool = default,
        /// Its `cluster.slot`.
        slot: Option<String>,
        /// Its `broker.rack`.
        rack: Option<String>,
        /// The number of metadata entries that it lacks.
        behind: Option<u64>,
        /// The number of partitions that it leads.
        partitions: usize,
        /// Its share of the groups.
        groups_percent: usize,
        /// The highest metadata level of its release.
        supported_level: i32,
    }

    /// Something that is wrong in the cluster.
    struct Fault {
        /// Its kind.
        kind: FaultKind,
        /// What is wrong and what to do, for people.
        message: String,
    }

    /// The metadata level.
    struct Level {
        /// The level in use.
        current: i32,
        /// The highest level that the responding broker supports.
        supported: i32,
        /// The brokers that do not support that level.
        outdated_brokers: Vec<i32>,
        /// Whether records keep their former formats until the bucket has a restore point of this level.
        awaits_restore_point: bool = default,
        /// The topics that get `remote.storage.enable=true` when the upgrade is finalized. Only
        /// `GET /v1/cluster/level` lists them.
        topics_to_tier: Vec<TopicToTier> = default,
    }

    /// A topic without `remote.storage.enable` in a cluster with a bucket.
    struct TopicToTier {
        /// Its name; `TENANT/TOPIC` for that of a tenant.
        topic: String,
        /// The size of its records. Absent if the leader of a partition has not answered.
        bytes: Option<u64>,
        /// Whether its tenant's usage begins to count its bytes in the bucket and their requests.
        changes_bill: bool,
    }

    /// A partition whose replicas are moving.
    struct Move {
        /// The tenant of its topic.
        tenant: Option<String>,
        /// Its topic.
        topic: String,
        /// Its number.
        partition: i32,
        /// Its replicas before the move.
        from: Vec<i32>,
        /// Its replicas after the move.
        to: Vec<i32>,
        /// What the slowest new replica has; null if there is nothing to copy.
        copied_bytes: Option<u64>,
        /// What the leader has; null without a leader.
        total_bytes: Option<u64>,
        /// Why it moves, for people.
        reason: String,
        /// Set if the partition grows faster than it may be copied. The move ends only with a
        /// `balancer.rate` above this number of bytes per second.
        needed_rate: Option<u64>,
    }

    /// A broker that is to have no replicas.
    struct Departure {
        /// The broker.
        broker: i32,
        /// Whether it was removed from the cluster, and not only drained.
        is_removed: bool,
        /// The number of replicas that are left on it.
        replicas: usize,
        /// How many of them have no leader to copy from.
        leaderless: usize,
        /// The number of other brokers that the waiting partitions need.
        brokers_needed: usize,
        /// Why replicas cannot move.
        obstacle: Option<Obstacle>,
    }
}

impl Broker {
    pub fn role(&self) -> &'static str {
        self.metadata.map_or("-", MetadataRole::word)
    }
}

impl Level {
    pub fn is_final(&self) -> bool {
        self.current >= self.supported
    }

    /// What finalizing does to topics, as lines for people. `size` formats bytes.
    pub fn preview(&self, size: fn(f64) -> String) -> Vec<String> {
        if self.topics_to_tier.is_empty() {
            return Vec::new();
        }
        let line = |it: &TopicToTier| {
            let bytes = it.bytes.map_or_else(|| "unknown size".to_owned(), |it| size(it as f64));
            let bill = if it.changes_bill { "; its tenant's bill changes" } else { "" };
            format!("  {}: {bytes}{bill}", it.topic)
        };
        let bills = match self.topics_to_tier.iter().any(|it| it.changes_bill) {
            true => {
                "Tenants are then billed for tiered_byte_hours and store_requests of these topics."
            }
            false => "No tenant's bill changes.",
        };
        let heading = "Finalizing sets remote.storage.enable=true on these topics, which uploads \
                       them to the bucket:";
        let advice = format!("{bills} To leave a topic out, first set that config to false.");
        let topics = self.topics_to_tier.iter().map(line);
        std::iter::once(heading.to_owned()).chain(topics).chain([advice]).collect()
    }

    /// The level and its [preview](Self::preview), for a terminal.
    pub fn page(&self, size: fn(f64) -> String) -> String {
        std::iter::once(self.to_string()).chain(self.preview(size)).map(|it| it + "\n").collect()
    }
}

/// What an operator can do about the level.
impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let next = self.supported;
        write!(f, "the metadata is at level {}", self.current)?;
        if self.is_final() && self.awaits_restore_point {
            return f.write_str(
                ". Its new formats wait for the next restore point, and writes continue in the \
                 former ones. To create one now, run: strandline restore-point create",
            );
        }
        if self.is_final() {
            return f.write_str(": nothing is left to do");
        }
        if self.outdated_brokers.is_empty() {
            return write!(
                f,
                ". Every broker supports level {next}. To use it, which rules out a downgrade, \
                 run: strandline cluster upgrade --finalize"
            );
        }
        let old: Vec<String> = self.outdated_brokers.iter().map(ToString::to_string).collect();
        let old = old.join(", ");
        write!(f, ". These brokers do not support level {next}: {old}. Upgrade or remove them")
    }
}

impl Move {
    /// How far it is, for people. `size` formats bytes.
    pub fn copied(&self, size: fn(f64) -> String) -> String {
        match (self.copied_bytes, self.total_bytes) {
            (None, _) => "nothing to copy".to_owned(),
            (_, None) => "no leader".to_owned(),
            (Some(least), Some(all)) => {
                let percent = least.saturating_mul(100).checked_div(all).unwrap_or(100).min(100);
                format!("{percent}% of {}", size(all as f64))
            }
        }
    }
}

/// Continues a sentence that begins with the broker.
impl fmt::Display for Departure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { replicas, leaderless, brokers_needed: needed, .. } = *self;
        if replicas == 0 {
            return f.write_str("is drained: nothing is left on it");
        }
        let state = if self.is_removed { "was removed" } else { "is being drained" };
        write!(f, "{state}, replicas left: {replicas}")?;
        if leaderless > 0 {
            write!(f, "; {leaderless} of them have no leader to copy from: start their brokers")?;
        }
        match self.obstacle {
            None => Ok(()),
            Some(Obstacle::Brokers) => {
                write!(f, "; {needed} replicas need {needed} other brokers: add brokers")
            }
            Some(Obstacle::Disks) => {
                f.write_str("; the disks of all other brokers are nearly full: add brokers")
            }
        }
    }
}
