//! The topics of the cluster, as far as groups need them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use regex::{Regex, RegexBuilder};
use strandline_metadata::{Topic, Topology};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::{StrBytes, Uuid};
use strandline_security::{Authorizer, Caller, Namespace, Operation, Principal, Resource, Tenant};

use super::member::Member;

/// The longest pattern and the memory of a compiled one.
const PATTERN_BYTES_MAX: usize = 4 << 10;
const COMPILED_BYTES_MAX: usize = 1 << 20;

/// A topic that members subscribe to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SubscribedTopic {
    pub id: Uuid,
    pub partitions: i32,
    /// The racks of each partition's replicas; empty if brokers have none.
    pub racks: Vec<BTreeSet<StrBytes>>,
}

/// Read access to the topics of a group's tenant. [`TenantTopics`] in a broker, a map in tests.
pub trait Topics {
    /// Changes with every change of a topic.
    fn version(&self) -> u64;
    fn find(&self, name: &str) -> Option<SubscribedTopic>;
    fn name(&self, id: &Uuid) -> Option<StrBytes>;
    /// Names of all topics that match.
    fn matching(&self, pattern: &Regex) -> Vec<StrBytes>;
    /// Those of `names` that a member may know of.
    fn visible(&self, names: Vec<StrBytes>, _member: &Member) -> Vec<StrBytes> {
        names
    }
}

/// Compiles a pattern that has to match the whole name (RE2 syntax).
///
/// # Errors
/// INVALID_REGULAR_EXPRESSION, also for a pattern that would take too much memory.
pub(super) fn compile(pattern: &str) -> Result<Regex, ErrorCode> {
    if pattern.len() > PATTERN_BYTES_MAX {
        return Err(ErrorCode::InvalidRegularExpression);
    }
    let anchored = format!(r"\A(?:{pattern})\z");
    let mut builder = RegexBuilder::new(&anchored);
    let builder = builder.size_limit(COMPILED_BYTES_MAX).dfa_size_limit(COMPILED_BYTES_MAX);
    // Alone first: `a)(b` is valid only between the anchors.
    let valid = regex_is_closed(pattern).then(|| builder.build().ok()).flatten();
    valid.ok_or(ErrorCode::InvalidRegularExpression)
}

fn regex_is_closed(pattern: &str) -> bool {
    RegexBuilder::new(pattern).size_limit(COMPILED_BYTES_MAX).build().is_ok()
}

/// The topics of one tenant.
#[derive(Debug, Clone, Copy)]
pub struct TenantTopics<'a> {
    topology: &'a Topology,
    tenant: &'a str,
    /// Hides topics; `None` shows all.
    authorizer: Option<&'a dyn Authorizer>,
}

impl<'a> TenantTopics<'a> {
    /// The topics that members of the group with this key can see.
    pub fn of_group(topology: &'a Topology, key: &'a str) -> Self {
        let (tenant, _) = Namespace.split_key(key);
        Self { topology, tenant, authorizer: None }
    }

    /// The same topics, as far as `authorizer` shows them to each member.
    pub fn shown_by(self, authorizer: &'a dyn Authorizer) -> Self {
        Self { authorizer: Some(authorizer), ..self }
    }

    fn is_own(&self, topic: &Topic) -> bool {
        *topic.tenant == *self.tenant
    }
}

impl Topics for TenantTopics<'_> {
    fn version(&self) -> u64 {
        self.topology.index
    }

    fn find(&self, name: &str) -> Option<SubscribedTopic> {
        let topic = self.topology.topic_by_name(self.tenant, name)?;
        Some(SubscribedTopic {
            id: topic.id,
            partitions: i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX),
            racks: racks(self.topology, topic),
        })
    }

    fn name(&self, id: &Uuid) -> Option<StrBytes> {
        let topic = self.topology.topic(id).filter(|topic| self.is_own(topic))?;
        Some(topic.name.clone())
    }

    fn matching(&self, pattern: &Regex) -> Vec<StrBytes> {
        let own = self.topology.topics().filter(|topic| self.is_own(topic));
        let matching = own.filter(|topic| pattern.is_match(&topic.name));
        matching.map(|topic| topic.name.clone()).collect()
    }

    fn visible(&self, mut names: Vec<StrBytes>, member: &Member) -> Vec<StrBytes> {
        // A former version stored no principal; the next heartbeat of the member brings it.
        let principal = Principal::decode(&member.principal);
        let host = member.client_host.trim_start_matches('/').parse::<IpAddr>();
        if let (Some(authorizer), Some(principal), Ok(host)) = (self.authorizer, principal, host) {
            let tenant = Tenant::new(self.tenant);
            let caller = Caller { principal: &principal, tenant: &tenant, host };
            names.retain(|name| {
                authorizer.check(caller, Operation::Describe, Resource::topic(name))
            });
        }
        names
    }
}

fn racks(topology: &Topology, topic: &Topic) -> Vec<BTreeSet<StrBytes>> {
    let with_rack = topology.brokers.iter().filter_map(|(id, b)| Some((*id, b.rack.clone()?)));
    let by_broker: BTreeMap<i32, StrBytes> = with_rack.collect();
    if by_broker.is_empty() {
        return Vec::new();
    }
    let of_partition = topic.partitions.iter().map(|partition| {
        partition.replicas.iter().filter_map(|replica| by_broker.get(replica).cloned()).collect()
    });
    of_partition.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_whole_names() {
        let pattern = compile("orders|clicks-.*").unwrap();
        for (name, matches) in
            [("orders", true), ("orders2", false), ("my-orders", false), ("clicks-eu", true)]
        {
            assert_eq!(pattern.is_match(name), matches, "{name}");
        }
    }

    #[test]
    fn malformed_and_huge_patterns_are_refused() {
        let huge = "a".repeat(PATTERN_BYTES_MAX + 1);
        for pattern in ["(", "a)(b", "[", r"(?<!a)b", "(a{1000}){1000}", &huge] {
            assert!(compile(pattern).is_err(), "{}", &pattern[..pattern.len().min(20)]);
        }
    }
}
