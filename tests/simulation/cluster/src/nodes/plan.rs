//! The settings, the topics and the load that a seed draws.

use std::time::Duration;

use strandline_settings::{Loader, Machine, Profile, Settings};
use strandline_transport::NodeId;

use crate::cluster;
use crate::cluster::disk::Disk;
use crate::simulator::link::address;
use crate::simulator::random::{one_in, pick};

/// A topic and one of its partitions.
pub(super) type Place = (&'static str, i32);

/// No retention ends within a history, unless its clock jumps.
const WEEK_MS: i64 = 7 * 86_400_000;

/// Of the members of consumer groups. It is their rebalance timeout too.
pub(super) const SESSION_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a member of a share group has a record, and how often a record is delivered.
pub(super) const LOCK_DURATION: Duration = Duration::from_secs(8);
pub(super) const DELIVERIES_MAX: i16 = 10;

pub(super) const RETENTION_BYTES: usize = 3_000;

#[derive(Debug, Clone)]
pub(super) struct Topic {
    pub(super) name: &'static str,
    pub(super) partitions: i32,
    pub(super) retention_ms: i64,
    pub(super) is_compacted: bool,
    pub(super) configs: Vec<(&'static str, String)>,
}

#[derive(Debug, Clone)]
pub(super) struct Plan {
    /// The first one has neither a short retention nor compaction, and groups read it.
    pub(super) topics: Vec<Topic>,
    pub(super) min_isr: usize,
    pub(super) lag_max: Duration,
    /// Whether the cluster is destroyed and restored. All topics are tiered then.
    pub(super) has_restore: bool,
    pub(super) balances_traffic: bool,
    /// Whether only the steady producers run, which costs little.
    pub(super) is_quiet: bool,
    /// A partition with much larger records than the others.
    pub(super) hot: Option<Place>,
    /// Whether the end waits for balance and health, which can take minutes.
    pub(super) awaits_balance: bool,
    /// Whether each broker is in a zone of its own.
    pub(super) has_zones: bool,
    /// Whether a client moves partitions and deletes records.
    pub(super) has_operator: bool,
    /// Whether the share group without order has a dead-letter queue.
    pub(super) has_dead_letters: bool,
    /// Whether its members answer at once, and so seldom hold a record.
    pub(super) has_prompt_workers: bool,
    /// Whether a client adds partitions to a topic of its own. The clients must not start twice then.
    pub(super) has_growing_topic: bool,
    /// The longest pause of a client between two operations.
    pub(super) pause_ms_max: u64,
    pub(super) journal_file_bytes: u64,
    pub(super) settings: Vec<(&'static str, String)>,
}

pub(super) fn one_of(name: &'static str, values: &[&str]) -> (&'static str, String) {
    (name, pick(values).to_owned())
}

pub(super) fn override_with(
    values: &mut Vec<(&'static str, String)>,
    new: Vec<(&'static str, String)>,
) {
    values.retain(|(name, _)| new.iter().all(|(other, _)| other != name));
    values.extend(new);
}

impl Topic {
    pub(super) fn draw(name: &'static str, is_tiered: bool) -> Self {
        let retention_ms = if name == "short" { pick(&[5_000, 30_000]) } else { WEEK_MS };
        let is_compacted = name == "compacted";
        let mut configs = vec![
            ("retention.ms", retention_ms.to_string()),
            ("remote.storage.enable", is_tiered.to_string()),
            one_of("segment.ms", &["3000", "15000", "60000"]),
        ];
        if is_tiered {
            configs.push(one_of("local.retention.ms", &["1", "1", "4000", "-2"]));
        }
        if is_compacted {
            configs.extend([
                one_of("cleanup.policy", &["compact"]),
                one_of("min.cleanable.dirty.ratio", &["0.01", "0.5"]),
                one_of("delete.retention.ms", &["1000", "20000", "86400000"]),
            ]);
        }
        let partitions = pick(if name == "events" { &[1, 2, 3, 3] } else { &[1, 2] });
        Self { name, partitions, retention_ms, is_compacted, configs }
    }

    /// Its retention goes by size, so the ledger lets any record expire.
    pub(super) fn limited_by_size() -> Self {
        let mut topic =
            Self { partitions: 1, retention_ms: -WEEK_MS, ..Self::draw("sized", !one_in(6)) };
        let limit = ("retention.bytes", RETENTION_BYTES.to_string());
        override_with(&mut topic.configs, vec![one_of("segment.ms", &["1000", "3000"]), limit]);
        topic
    }

    /// Its records are compacted within seconds, and so are its tombstones.
    pub(super) fn compacted_at_once() -> Self {
        let mut topic = Self::draw("compacted", one_in(3));
        let configs = vec![
            one_of("cleanup.policy", &["compact", "compact,delete", "compact,delete"]),
            one_of("segment.ms", &["1000", "3000"]),
            one_of("delete.retention.ms", &["1000"]),
            one_of("min.cleanable.dirty.ratio", &["0.01"]),
        ];
        override_with(&mut topic.configs, configs);
        topic
    }

    /// A topic outside the ledger, whose records stay.
    pub(super) fn unchecked(name: &'static str) -> Self {
        let configs = ["remote.storage.enable", "errors.deadletterqueue.group.enable"];
        let mut configs = configs.map(|name| (name, "true".to_owned())).to_vec();
        configs.push(("retention.ms", "-1".to_owned()));
        Self { name, partitions: 1, retention_ms: i64::MAX, is_compacted: false, configs }
    }

    /// The value of a config in milliseconds, if it is set.
    pub(super) fn millis(&self, name: &str) -> Option<i64> {
        self.configs.iter().find(|it| it.0 == name)?.1.parse().ok()
    }

    pub(super) fn places(&self) -> impl Iterator<Item = Place> + use<> {
        let name = self.name;
        (0..self.partitions).map(move |partition| (name, partition))
    }
}

impl Plan {
    pub(super) fn draw() -> Self {
        let mut plan = Self::with_defaults(one_in(3));
        if one_in(5) {
            return plan;
        }
        plan.min_isr = pick(&[1, 2, 2, 2, 2]);
        plan.lag_max = Duration::from_secs(pick(&[3, 5, 10, 30]));
        plan.balances_traffic = one_in(3);
        plan.settings = vec![
            one_of("log.retention.check.interval.ms", &["2000", "10000"]),
            one_of("log.cleaner.backoff.ms", &["2000", "15000"]),
            one_of("tier.tail.interval", &["1s", "5s", "30s"]),
            one_of("tier.restore.interval", &["10s", "60s"]),
            one_of("tier.merge.min.age", &["10s", "1h"]),
            one_of("tier.trash.retention", &["30s", "1d", "1d"]),
            one_of("tier.orphan.retention", &["60s", "1h"]),
            one_of("leader.imbalance.check.interval.seconds", &["5", "30"]),
            one_of("cluster.replication.connections", &["1", "2"]),
            one_of("group.initial.rebalance.delay.ms", &["0", "3000"]),
            one_of("transaction.abort.timed.out.transaction.cleanup.interval.ms", &["2000"]),
        ];
        if plan.balances_traffic {
            plan.settings.extend([
                one_of("balancer.traffic.min", &["1"]),
                one_of("balancer.traffic.window", &["10s", "30s"]),
            ]);
        }
        plan
    }

    /// The brokers keep the product's defaults, but for `min.insync.replicas` and the timeouts of groups.
    pub(super) fn with_defaults(has_restore: bool) -> Self {
        let others = ["short", "compacted", "plain"].into_iter().filter(|_| one_in(2));
        let names: Vec<_> = ["events"].into_iter().chain(others).collect();
        let topic = |name| Topic::draw(name, has_restore || !one_in(3));
        Self {
            topics: names.into_iter().map(topic).collect(),
            min_isr: 2,
            lag_max: Duration::from_secs(30),
            has_restore,
            balances_traffic: false,
            is_quiet: false,
            hot: None,
            awaits_balance: true,
            has_zones: false,
            has_operator: one_in(2),
            has_dead_letters: one_in(2),
            has_prompt_workers: one_in(2),
            has_growing_topic: false,
            pause_ms_max: pick(&[700, 2_000, 2_000, 4_000]),
            journal_file_bytes: pick(&[256 << 10, 1 << 20, 4 << 20]),
            settings: Vec::new(),
        }
    }

    /// The partitions in which an operator deletes records.
    pub(super) fn deletable_places(&self) -> Vec<Place> {
        let policy = ("cleanup.policy", "compact,delete".to_owned());
        let is_deletable = |it: &&Topic| it.name == "plain" || it.configs.contains(&policy);
        self.topics.iter().filter(is_deletable).flat_map(Topic::places).collect()
    }

    pub(super) fn places(&self) -> Vec<Place> {
        self.topics.iter().flat_map(Topic::places).collect()
    }

    /// The settings of one broker.
    pub(super) fn settings(
        &self,
        cluster: cluster::Settings,
        (node, slot, disk): (NodeId, &str, &Disk),
        nodes: &[NodeId],
    ) -> Settings {
        let join: Vec<_> = nodes.iter().copied().map(address).collect();
        let own = [
            ("node.id", node.to_string()),
            ("data.dir", disk.dir.display().to_string()),
            ("listeners", format!("PLAINTEXT://10.0.0.{node}:9092")),
            ("cluster.listener", address(node)),
            ("cluster.join", join.join(",")),
            ("cluster.slot", slot.to_owned()),
            ("metadata.voters", cluster.voters.to_string()),
            ("broker.heartbeat.interval.ms", cluster.heartbeat_interval.as_millis().to_string()),
            ("broker.session.timeout.ms", cluster.session_timeout.as_millis().to_string()),
            ("min.insync.replicas", self.min_isr.to_string()),
            ("replica.lag.time.max.ms", self.lag_max.as_millis().to_string()),
            ("group.share.delivery.count.limit", DELIVERIES_MAX.to_string()),
            ("group.share.min.record.lock.duration.ms", LOCK_DURATION.as_millis().to_string()),
            ("group.share.record.lock.duration.ms", LOCK_DURATION.as_millis().to_string()),
            ("group.consumer.min.session.timeout.ms", SESSION_TIMEOUT.as_millis().to_string()),
            ("group.consumer.session.timeout.ms", SESSION_TIMEOUT.as_millis().to_string()),
            ("tier.url", "memory".to_owned()),
            // The chunk cache on a disk has threads of its own.
            ("tier.cache.size", "0".to_owned()),
        ];
        let mut loader = Loader::new(Profile::Server, Machine::default());
        let rack = self.has_zones.then(|| ("broker.rack", slot.to_owned()));
        for (name, value) in own.iter().chain(&rack).chain(&self.settings) {
            loader.set(&format!("{name}={value}")).unwrap();
        }
        loader.finish().unwrap()
    }
}
