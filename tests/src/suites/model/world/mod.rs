//! The real processes of one history, together with the reference that they must match.

mod admin_api;
mod certificates;
mod cluster;
mod consumer;
mod http;
mod node;
mod observer;
mod producer;
mod requests;
mod schemas;
mod session;
mod source;
mod tenant;
mod tokens;
mod waiting;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs::File;
use std::io::Write as _;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;

pub(crate) use self::certificates::Certificate;
pub(crate) use self::cluster::{Cluster, report_of};
pub(crate) use self::node::{Node, OTHER_RETENTION, Ports, set, strandline};
pub(crate) use self::observer::{GROUPS, TENANT_ADMIN, is_refused_login};
pub(crate) use self::producer::{Batch, Producer, draw_records};
pub(crate) use self::requests::{TIMEOUT_MS, TOPIC, configs};
pub(crate) use self::session::{Address, PASSWORD, Session, To, check};
pub(crate) use self::source::{CONTEXT, Kafka, Source};
pub(crate) use self::tokens::issue_tokens;
pub(crate) use self::waiting::{TIMEOUT, now, past_now, persist};
use super::reference::{Configs, Mismatch, Path, Reference, Timeline, Topic, qualified, split};
use crate::suites::security::authority::Authority;

/// Few, so that names are used again.
const TOPIC_NAMES: [&str; 4] = ["a", "b", "c", "d"];

pub(crate) const PARTITIONS_MAX: usize = 3;

/// The ports of one history.
#[derive(Debug, Clone, Copy)]
pub(crate) struct WorldPorts {
    brokers: [Ports; 4],
    pub(crate) replica: Ports,
    /// For the broker that shows what a restore returns.
    pub(crate) scratch: Ports,
}

#[derive(Debug)]
pub(crate) struct World {
    pub(crate) dir: PathBuf,
    pub(crate) ports: WorldPorts,
    pub(crate) authority: Authority,
    pub(crate) certificates: Vec<Certificate>,
    pub(crate) cluster: Cluster,
    pub(crate) timeline: Timeline,
    /// The address of Apache Kafka, if the history has a link.
    pub(crate) kafka: Option<Address>,
    pub(crate) source: Option<Source>,
    pub(crate) replica: Option<Node>,
    /// The producers with an open transaction, by their number in the reference.
    pub(crate) transactions: BTreeMap<usize, Producer>,
    /// Whether there was a fault that brokers rightly log errors about.
    pub(crate) expects_errors: bool,
    /// If so, its name is no longer free for a tenant that exists only by name.
    pub(crate) has_deleted_tenant: bool,
    /// The highest schema id that was ever given, by tenant.
    pub(crate) schema_ids: BTreeMap<String, i64>,
    /// Where the last read over HTTP ended, by topic.
    bookmarks: BTreeMap<String, http::Bookmark>,
    last_number: u64,
    trace: File,
}

/// One of `items`, if there is any.
pub(crate) fn pick<T>(random: &mut SmallRng, items: impl IntoIterator<Item = T>) -> Option<T> {
    let mut items: Vec<T> = items.into_iter().collect();
    (!items.is_empty()).then(|| items.swap_remove(random.random_range(0..items.len())))
}

/// The number of a partition of `topic`, as the protocol and as an index.
pub(crate) fn pick_partition(random: &mut SmallRng, topic: &Topic) -> (i32, usize) {
    pick(random, (0..).zip(0..topic.logs.len())).unwrap_or_default()
}

impl WorldPorts {
    pub(crate) fn take() -> Result<Self> {
        let brokers = [Ports::take()?, Ports::take()?, Ports::take()?, Ports::take()?];
        Ok(Self { brokers, replica: Ports::take()?, scratch: Ports::take()? })
    }
}

impl World {
    pub(crate) fn start(
        dir: PathBuf,
        ports: WorldPorts,
        kafka: Option<Address>,
        retention_ms: i64,
    ) -> Result<Self> {
        Ok(Self {
            authority: Authority::create(&dir)?,
            certificates: Vec::new(),
            cluster: Cluster::start(&dir, ports.brokers, retention_ms)?,
            trace: File::create(dir.join("trace.txt"))?,
            dir,
            ports,
            timeline: Timeline::new(),
            kafka,
            source: None,
            replica: None,
            transactions: BTreeMap::new(),
            expects_errors: false,
            has_deleted_tenant: false,
            schema_ids: BTreeMap::new(),
            bookmarks: BTreeMap::new(),
            last_number: 0,
        })
    }

    /// A number that this history has not used yet.
    pub(crate) fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    /// Records the next state of a topic, and waits until every broker knows it.
    pub(crate) fn put_topic(&mut self, name: &str, topic: Topic) -> Result<()> {
        self.timeline.change().topics.insert(name.to_owned(), topic);
        self.wait_for_brokers(name)
    }

    pub(crate) fn configure(&mut self, name: &str, changes: &Configs) -> Result<()> {
        self.note(format_args!("configure {name}: {changes:?}"));
        persist(|| self.cluster.address().configure(name, changes))?;
        let mut topic = self.topic(name)?;
        topic.configure(changes);
        self.put_topic(name, topic)
    }

    /// Writes a batch to the cluster and to the reference. Returns its offset.
    pub(crate) fn write(&mut self, producer: &Producer, batch: &Batch) -> Result<i64> {
        let topic = self.timeline.change().topics.get_mut(&batch.topic).context("no topic")?;
        let log = &mut topic.logs[usize::try_from(batch.partition)?];
        let offset = producer.write(&self.cluster.address(), batch, log)?;
        let Batch { topic, partition, records, .. } = batch;
        self.note(format_args!("{} records at {offset} of {topic}-{partition}", records.len()));
        Ok(offset)
    }

    /// Creates a restore point, and returns a time that selects it.
    pub(crate) fn snapshot(&mut self) -> Result<i64> {
        persist(|| self.cluster.admin("tier snapshot")?.output())?;
        let time = past_now();
        self.timeline.add_point(time);
        self.note(format_args!("restore point at {time}"));
        Ok(time)
    }

    /// Ends all faults, and waits until the cluster can take the next one.
    pub(crate) fn heal(&mut self) -> Result<()> {
        self.cluster.set_store_away(false)?;
        self.cluster.start_nodes()?;
        self.cluster.wait_for_voters()?;
        self.reference().topics.iter().try_for_each(|(name, topic)| {
            persist(|| {
                let (session, local) = self.cluster.address().owner_of(name)?;
                let partitions = session.topics()?.remove(local).context("the topic is gone")?;
                let counts =
                    partitions.iter().map(|it| [it.replica_nodes.len(), it.isr_nodes.len()]);
                let expected = vec![[topic.replicas; 2]; topic.logs.len()];
                let rule = "other counts of replicas and in-sync replicas";
                Ok(Mismatch::unless_equal(rule, name, &expected, &counts.collect())?)
            })
        })
    }

    /// Reads everything from the cluster, and compares it with the reference.
    pub(crate) fn compare(&self) -> Result<()> {
        let path = if self.cluster.is_whole() { Path::WholeCluster } else { Path::SomeBrokers };
        persist(|| Ok(self.reference().compare(&self.cluster.any().observe()?, path)?))
    }

    /// Waits until every broker that is up knows a topic as the reference does, or has forgotten it.
    pub(crate) fn wait_for_brokers(&self, name: &str) -> Result<()> {
        let expected = self.reference().topics.get(name);
        let agrees = |node: &Node| {
            let (session, local) = node.ports.address().owner_of(name)?;
            let partitions = session.topics()?.get(local).map(Vec::len);
            let wanted = expected.map(|topic| topic.logs.len());
            Mismatch::unless_equal("other partitions", name, &wanted, &partitions)?;
            if let Some(topic) = expected {
                let mut found = session.configs(local)?;
                found.retain(|config, _| topic.configs.contains_key(config));
                Mismatch::unless_equal("other configs", name, &topic.configs, &found)?;
            }
            Ok(())
        };
        self.cluster.live().try_for_each(|node| persist(|| agrees(node)))
    }

    /// Fails if a broker has panicked, or has logged an error without a reason.
    pub(crate) fn check_logs(&self) -> Result<()> {
        for entry in std::fs::read_dir(&self.dir)? {
            let path = entry?.path();
            if path.extension().is_some_and(|extension| extension == "log") {
                for line in std::fs::read_to_string(&path)?.lines() {
                    let is_error = !self.expects_errors && line.contains(r#""level":"ERROR""#);
                    ensure!(!is_error && !line.contains("panicked at"), "{path:?} has: {line}");
                }
            }
        }
        Ok(())
    }

    pub(crate) fn reference(&self) -> &Reference {
        self.timeline.current()
    }

    pub(crate) fn topic(&self, name: &str) -> Result<Topic> {
        self.reference().topics.get(name).cloned().with_context(|| format!("no topic {name}"))
    }

    /// One of the topics that no link writes to and that are `wanted`.
    pub(crate) fn pick_topic(
        &self,
        random: &mut SmallRng,
        wanted: impl Fn(&Topic) -> bool,
    ) -> Option<(String, Topic)> {
        let topics = self.reference().topics.iter();
        let topics = topics.filter(|(_, topic)| !topic.is_linked && wanted(topic));
        pick(random, topics).map(|(name, topic)| (name.clone(), topic.clone()))
    }

    /// A name for a new topic of a tenant.
    pub(crate) fn pick_free_name(&self, random: &mut SmallRng, tenant: &str) -> Option<String> {
        pick(random, self.unused_names(tenant).filter(|name| self.is_free(name)))
    }

    pub(crate) fn unused_names(&self, tenant: &str) -> impl Iterator<Item = String> {
        let names = TOPIC_NAMES.map(|name| qualified(tenant, name));
        names.into_iter().filter(|name| !self.reference().topics.contains_key(name))
    }

    pub(crate) fn has_tenant(&self) -> bool {
        self.reference().users.contains(TENANT_ADMIN)
    }

    /// Whether any topic with this name can be created, and then be read by somebody.
    pub(crate) fn is_free(&self, name: &str) -> bool {
        (split(name).0.is_empty() || self.has_tenant())
            && !self.reference().topics.contains_key(name)
            && self.reference().has_room(name, 1, PARTITIONS_MAX)
    }

    /// Adds a line to `trace.txt`, which a failed history keeps.
    pub(crate) fn note(&self, text: impl Display) {
        // Ignored: the trace only helps a person to read a failure.
        let _ = writeln!(&self.trace, "{} {text}", now());
    }
}
