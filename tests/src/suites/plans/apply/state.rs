//! Random states of a cluster, and what they grant. It knows nothing of `apply`.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use serde_json::{Value, json};

use crate::suites::admin::Api;

const TOPICS: [&str; 4] = ["a", "ab", "b", "c"];
const USERS: [&str; 3] = ["ann", "bob", "eve"];
pub(super) const PASSWORDS: [&str; 2] = ["first", "second"];
const OPERATIONS: [&str; 2] = ["read", "write"];

/// The limits of the tenant.
pub(super) const TOPICS_MAX: usize = 4;
pub(super) const PARTITIONS_MAX: u64 = 8;
pub(super) const ACLS_MAX: usize = 9;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Acl {
    user: String,
    denies: bool,
    operation: String,
    name: String,
    is_prefix: bool,
}

/// A user with a password, an operation and a topic.
type Right = (String, &'static str, &'static str, &'static str);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Access {
    pub(super) users: BTreeMap<String, &'static str>,
    acls: BTreeSet<Acl>,
}

#[derive(Debug, Clone, Default)]
pub(super) struct State {
    pub(super) access: Access,
    /// Partitions and configs.
    topics: BTreeMap<&'static str, (u64, Value)>,
    quotas: BTreeMap<&'static str, u64>,
    subjects: Vec<&'static str>,
}

fn pick<T: Copy>(random: &mut SmallRng, all: &[T]) -> T {
    all[random.random_range(0..all.len())]
}

fn some<T: Copy>(random: &mut SmallRng, all: &[T]) -> Vec<T> {
    all.iter().copied().filter(|_| random.random_bool(0.6)).collect()
}

impl Access {
    /// What a cluster has now.
    pub(super) fn read(api: &Api) -> Result<Self> {
        let mut access = Self::default();
        let existing = api.column("/v1/users", "name")?;
        for user in USERS.into_iter().filter(|user| existing.contains(&json!(user))) {
            let line = format!("POST /v1/users/{user}/check");
            for password in PASSWORDS {
                if api.expect(200, &line, &json!({ "password": password }))?["is_current"] == true {
                    access.users.insert(user.to_owned(), password);
                }
            }
        }
        for acl in api.get("/v1/acls")?["items"].as_array().context("no ACLs")? {
            let text = |field: &str| acl[field].as_str().unwrap_or_default().to_owned();
            access.acls.insert(Acl {
                user: text("user").replace("User:", ""),
                denies: acl["effect"] == "deny",
                operation: text("operation"),
                name: text("name"),
                is_prefix: acl["is_prefix"] == true,
            });
        }
        Ok(access)
    }

    /// As Kafka's authorizer decides.
    pub(super) fn rights(&self) -> BTreeSet<Right> {
        let mut rights = BTreeSet::new();
        for (user, password) in &self.users {
            for (operation, topic) in
                OPERATIONS.into_iter().flat_map(|it| TOPICS.map(|topic| (it, topic)))
            {
                let applies = |acl: &&Acl| {
                    (acl.user == *user || acl.user == "*")
                        && (acl.operation == operation || acl.operation == "all")
                        && (["*", topic].contains(&&*acl.name)
                            || acl.is_prefix && topic.starts_with(&acl.name))
                };
                if self.acls.iter().filter(applies).map(|acl| acl.denies).max() == Some(false) {
                    rights.insert((user.clone(), *password, operation, topic));
                }
            }
        }
        rights
    }
}

impl State {
    /// Most topics that `former` has keep their partitions or gain some.
    pub(super) fn draw(random: &mut SmallRng, former: &Self) -> Self {
        let mut state = Self { subjects: some(random, &["a-value", "common"]), ..Self::default() };
        for name in some(random, &TOPICS) {
            let least =
                former.topics.get(name).filter(|_| random.random_bool(0.8)).map_or(1, |it| it.0);
            let configs =
                some(random, &[("retention.ms", "86400000"), ("cleanup.policy", "compact")]);
            let partitions = least + pick(random, &[0, 0, 1, 2]);
            state.topics.insert(name, (partitions, configs.into_iter().collect()));
        }
        for user in some(random, &USERS) {
            state.access.users.insert(user.to_owned(), pick(random, &PASSWORDS));
        }
        for user in some(random, &USERS[1..]) {
            state.quotas.insert(user, pick(random, &[1 << 20, 2 << 20]));
        }
        for _ in 0..random.random_range(2..6) {
            let (name, is_prefix) =
                pick(random, &[("*", false), ("a", true), ("a", false), ("ab", false)]);
            state.access.acls.insert(Acl {
                user: pick(random, &["*", "*", "ann", "bob", "eve"]).to_owned(),
                denies: random.random_bool(0.4),
                operation: pick(random, &["read", "write", "all"]).to_owned(),
                name: name.to_owned(),
                is_prefix,
            });
        }
        state
    }

    /// Whether no topic would lose partitions, and the limits hold before anything is deleted.
    pub(super) fn leads_to(&self, next: &Self, is_limited: bool) -> bool {
        let mut most: BTreeMap<_, _> = self.topics.iter().map(|(name, it)| (name, it.0)).collect();
        let grows =
            |(name, it): (_, &(u64, Value))| most.insert(name, it.0).is_none_or(|old| old <= it.0);
        next.topics.iter().all(grows)
            && (!is_limited
                || most.len() <= TOPICS_MAX
                    && most.values().sum::<u64>() <= PARTITIONS_MAX
                    && self.access.acls.union(&next.access.acls).count() <= ACLS_MAX)
    }

    /// Creates it in an empty tenant.
    pub(super) fn create(&self, api: &Api) -> Result<()> {
        for (name, (partitions, configs)) in &self.topics {
            api.expect(
                201,
                "POST /v1/topics",
                &json!({ "name": name, "partitions": partitions, "configs": configs }),
            )?;
        }
        for (user, password) in &self.access.users {
            api.expect(204, &format!("PUT /v1/users/{user}"), &json!({ "password": password }))?;
        }
        for Acl { user, denies, operation, name, is_prefix } in &self.access.acls {
            let acl = json!({
                "user": user, "effect": if *denies { "deny" } else { "allow" }, "operation": operation,
                "resource_type": "topic", "name": name, "is_prefix": is_prefix,
            });
            api.expect(204, "POST /v1/acls", &acl)?;
        }
        for (user, value) in &self.quotas {
            api.expect(
                204,
                "PATCH /v1/quotas",
                &json!({ "user": user, "quota": "producer_byte_rate", "value": value }),
            )?;
        }
        for subject in &self.subjects {
            let schema = json!({ "schema": "\"long\"" });
            api.expect(200, &format!("POST /registry/subjects/{subject}/versions"), &schema)?;
        }
        Ok(())
    }
}
