//! What every reader must see. It does no I/O, and knows nothing of journals or objects. The
//! suite `model` and the simulation of clusters both compare their reads with it.
//!
//! Names of topics and users are `NAME`, or `TENANT/NAME` within a tenant.

#![allow(missing_docs, reason = "a part of the tests")]

mod access;
mod log;
mod mismatch;
mod record;
mod schemas;
mod seen;
mod tenant;
mod timeline;

use std::collections::{BTreeMap, BTreeSet};

pub use self::access::denial_of;
pub use self::log::{Log, Outcome};
pub use self::mismatch::Mismatch;
pub use self::record::Record;
pub use self::schemas::{CONTEXT_CONFIG, Subjects};
pub use self::seen::{Read, Rights, Seen, SeenLog, SeenTopic};
pub use self::tenant::{Erased, TENANT, Terms, is_tenants};
pub use self::timeline::{Timeline, Window};

/// The only `retention.ms` that ends within a history.
pub const SHORT_RETENTION: &str = "1";

/// Every token lists both groups. ACLs allow reading to the first, and deny everything to the second.
pub const ALLOWED_GROUP: &str = "staff";
pub const DENIED_GROUP: &str = "guests";

/// How a token has those groups.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum GroupsForm {
    Listed,
    /// In one string. The brokers have no delimiter, so only the denial applies.
    Joined,
}

/// Topic configs by name.
pub type Configs = BTreeMap<String, String>;

/// Committed offsets and their metadata, by group and partition.
pub type Offsets = BTreeMap<(String, i32), (i64, String)>;

/// The state of a cluster at one moment.
#[derive(Debug, Clone, Default)]
pub struct Reference {
    pub topics: BTreeMap<String, Topic>,
    /// The topics that an undelete must bring back, each with the time before its deletion.
    pub deleted: BTreeMap<String, (Topic, i64)>,
    pub users: BTreeSet<String>,
    /// The user or `Group:NAME` of each ACL, and its topic. Those of users allow reading.
    pub acls: BTreeSet<(String, String)>,
    pub terms: Terms,
    pub subjects: Subjects,
}

#[derive(Debug, Clone)]
pub struct Topic {
    /// While this is unchanged, each offset keeps its record. It changes when the topic is
    /// recreated, undeleted or restored.
    pub history: u64,
    /// The same in a topic and in all copies of it.
    pub family: u64,
    /// Whether it is no copy of another topic, here or in a link's source.
    pub is_original: bool,
    /// The configs that were set. Others are not compared.
    pub configs: Configs,
    pub replicas: usize,
    pub is_linked: bool,
    pub logs: Vec<Log>,
    pub offsets: Offsets,
}

/// Who was asked. Each path promises different things.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Path {
    /// All brokers of the cluster are up, so every partition has all its replicas.
    WholeCluster,
    /// Brokers are down or have not joined yet.
    SomeBrokers,
    /// A read-only replica has only tiered topics, and its own groups.
    Replica,
}

/// The tenant, which is empty for the operator, and the name within it.
pub fn split(name: &str) -> (&str, &str) {
    name.split_once('/').unwrap_or(("", name))
}

/// The inverse of [`split`].
pub fn qualified(tenant: &str, name: &str) -> String {
    if tenant.is_empty() { name.to_owned() } else { format!("{tenant}/{name}") }
}

impl Reference {
    /// Compares everything but the records.
    pub fn compare_metadata(&self, seen: &Seen, path: Path) -> Result<(), Mismatch> {
        let names: Vec<_> = self.served(path).map(|(name, _)| name).collect();
        Mismatch::unless_equal("other topics", "", &names, &seen.topics.keys().collect())?;
        Mismatch::unless_equal("other ACLs", "", &self.acls, &seen.acls)?;
        Mismatch::unless_equal("other schemas", "", &self.subjects, &seen.subjects)?;
        if path != Path::Replica {
            Mismatch::unless_equal("other terms", TENANT, &self.terms, &seen.terms)?;
        }
        let users: Vec<_> = self.users.iter().collect();
        Mismatch::unless_equal("other users", "", &users, &seen.users.keys().collect())?;
        let expected = |may_read: &dyn Fn(&str) -> bool| {
            let topics: BTreeSet<_> =
                names.iter().copied().filter(|topic| may_read(topic)).cloned().collect();
            Rights { listed: topics.clone(), readable: topics }
        };
        for (user, rights) in &seen.users {
            let expected = expected(&|topic| self.may_read(user, topic));
            Mismatch::unless_equal("other rights", user, &expected, rights)?;
        }
        for ((user, form), rights) in &seen.members {
            let expected = expected(&|topic| self.member_may_read(user, *form, topic));
            let subject = format!("{user}, {form:?}");
            Mismatch::unless_equal("other rights by group", &subject, &expected, rights)?;
        }
        let mut topics = self.served(path).zip(seen.topics.values());
        topics.try_for_each(|((name, topic), seen)| topic.compare_metadata(name, seen, path))
    }

    pub fn compare(&self, seen: &Seen, path: Path) -> Result<(), Mismatch> {
        self.compare_metadata(seen, path)?;
        let mut mismatches = Vec::new();
        for ((name, topic), seen) in self.served(path).zip(seen.topics.values()) {
            for (partition, (log, seen)) in topic.logs.iter().zip(&seen.logs).enumerate() {
                let subject = format!("{name}-{partition}");
                mismatches.extend(log.compare(seen).err().map(|it| it.of(&subject)));
            }
        }
        // A partition that is behind must not hide one that is wrong.
        mismatches.into_iter().min_by_key(|mismatch| !mismatch.is_final).map_or(Ok(()), Err)
    }

    pub fn may_read(&self, user: &str, topic: &str) -> bool {
        let is_admin = user == qualified(split(topic).0, "admin");
        is_admin || self.acls.contains(&(user.to_owned(), topic.to_owned()))
    }

    fn member_may_read(&self, user: &str, form: GroupsForm, topic: &str) -> bool {
        let has_acl = |group: &str| {
            self.acls
                .contains(&(qualified(split(user).0, &format!("Group:{group}")), topic.to_owned()))
        };
        let is_allowed = form == GroupsForm::Listed && has_acl(ALLOWED_GROUP);
        (self.may_read(user, topic) || is_allowed) && !has_acl(DENIED_GROUP)
    }

    /// Ends the open transaction of a producer.
    pub fn decide(&mut self, producer: usize, outcome: Outcome) {
        self.topics.values_mut().for_each(|topic| topic.decide(producer, outcome));
    }

    fn served(&self, path: Path) -> impl Iterator<Item = (&String, &Topic)> {
        self.topics.iter().filter(move |(_, topic)| path != Path::Replica || topic.is_tiered())
    }
}

impl Topic {
    pub fn new(history: u64, partitions: usize, replicas: usize, configs: Configs) -> Self {
        let logs = vec![Log::default(); partitions];
        let (family, offsets) = (history, Offsets::new());
        let (is_original, is_linked) = (true, false);
        let mut topic =
            Self { history, family, is_original, configs, replicas, is_linked, logs, offsets };
        topic.configure(&Configs::new());
        topic
    }

    pub fn configure(&mut self, changes: &Configs) {
        self.configs.extend(changes.clone());
        let is_compacted = self.config("cleanup.policy").contains("compact");
        let is_expiring = self.is_expiring();
        for log in &mut self.logs {
            log.may_be_compacted |= is_compacted;
            log.start_max = if is_expiring { i64::MAX } else { log.start_max.min(log.end()) };
        }
    }

    pub fn add_partition(&mut self) {
        self.logs.push(Log::default());
        self.configure(&Configs::new());
    }

    pub fn decide(&mut self, producer: usize, outcome: Outcome) {
        self.logs.iter_mut().for_each(|log| log.decide(producer, outcome));
    }

    /// What a clone makes of the topic: it has no groups and no link, and its open transactions are
    /// aborted.
    pub fn copy(&self, history: u64) -> Self {
        let mut copy = Self { history, is_linked: false, offsets: Offsets::new(), ..self.clone() };
        copy.is_original = false;
        copy.logs.iter_mut().for_each(Log::abort_open);
        copy
    }

    /// A restore moves a group past the offsets that it has skipped, but never past a record.
    pub fn follow_skipping_groups(&mut self, seen: &SeenTopic) {
        for (key @ (_, partition), (offset, _)) in &mut self.offsets {
            let log = usize::try_from(*partition).ok().and_then(|index| seen.logs.get(index));
            let Some((log, (found, _))) = log.zip(seen.offsets.get(key)) else { continue };
            let Read { end, records, .. } = &log.uncommitted;
            if (*offset..=*end).contains(found) && records.iter().all(|(at, _)| at < offset) {
                *offset = *found;
            }
        }
    }

    /// Checks that the topic that a restore has put in its place will use none of its offsets again.
    pub fn check_offsets_are_skipped(&self, name: &str, seen: &SeenTopic) -> Result<(), Mismatch> {
        let ends =
            self.logs.iter().zip(&seen.logs).map(|(log, seen)| (log.end(), seen.uncommitted.end));
        match ends.into_iter().find(|(former, next)| next < former) {
            Some((former, next)) => {
                let detail = format!("{name} continues at {next}, and had reached {former}");
                Err(Mismatch::wrong("an offset is used twice", detail))
            }
            None => Ok(()),
        }
    }

    /// Empty if it was not set.
    pub fn config(&self, name: &str) -> &str {
        self.configs.get(name).map_or("", String::as_str)
    }

    /// Whether retention may delete its records within a history.
    pub fn is_expiring(&self) -> bool {
        self.config("retention.ms") == SHORT_RETENTION
            || !["", "-1"].contains(&self.config("retention.bytes"))
    }

    pub fn is_tiered(&self) -> bool {
        self.config("remote.storage.enable") == "true"
    }

    fn compare_metadata(&self, name: &str, seen: &SeenTopic, path: Path) -> Result<(), Mismatch> {
        Mismatch::unless_equal("other partitions", name, &self.logs.len(), &seen.replicas.len())?;
        for (config, value) in &self.configs {
            // A read-only replica never uploads.
            if path == Path::Replica && config == "remote.log.copy.disable" {
                continue;
            }
            let subject = format!("{config} of {name}");
            let found = seen.configs.get(config);
            Mismatch::unless_equal("another config", &subject, &Some(value), &found)?;
        }
        if path == Path::WholeCluster {
            let replicas = vec![self.replicas; self.logs.len()];
            Mismatch::unless_equal("other replica counts", name, &replicas, &seen.replicas)?;
        }
        // A link copies offsets when it likes. Only a cutover promises that they are here.
        if path != Path::Replica && !self.is_linked {
            Mismatch::unless_equal("other group offsets", name, &self.offsets, &seen.offsets)?;
        }
        Ok(())
    }
}
