//! The zones in which a topic wants its leaders (ADR 0047).
//!
//! They act only through the order of a partition's replicas, which placement and the balancer
//! set. Elections follow that order and know nothing of zones, so the two cannot disagree.

use std::collections::BTreeMap;

use crate::image::Topology;

/// The topic config.
const LEADER_ZONES: &str = "leader.zones";

/// Values of `broker.rack`, the most preferred first. Empty if any zone will do.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LeaderZones<'a>(Vec<&'a str>);

impl<'a> LeaderZones<'a> {
    /// The zones of a topic with these `configs`, in a cluster with this `default`.
    pub fn new(configs: &'a BTreeMap<String, String>, default: &'a [String]) -> Self {
        match configs.get(LEADER_ZONES) {
            Some(list) => Self::parse(list),
            None => Self(default.iter().map(String::as_str).collect()),
        }
    }

    /// Reads names that are separated by commas.
    pub fn parse(list: &'a str) -> Self {
        Self(list.split(',').map(str::trim).filter(|zone| !zone.is_empty()).collect())
    }

    /// The zones in which no broker is registered.
    pub fn unknown(&self, topology: &Topology) -> Vec<&'a str> {
        let gaps = self.0.iter().zip(self.gaps(topology, topology.brokers.keys()));
        gaps.filter_map(|(zone, is_gap)| is_gap.then_some(*zone)).collect()
    }

    /// Whether a broker that accepts replicas is in a better zone than all of `replicas`.
    pub fn are_missed_by(&self, topology: &Topology, replicas: &[i32]) -> bool {
        let best = replicas.iter().map(|id| self.rank(topology, *id)).min().unwrap_or(0);
        let is_better = |id: &i32| self.rank(topology, *id) < best && !topology.is_draining(*id);
        best > 0 && topology.brokers.keys().any(is_better)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The position of a broker's zone. All zones that are not listed share the last one.
    pub(super) fn rank(&self, topology: &Topology, broker: i32) -> usize {
        self.0.iter().take_while(|zone| topology.rack(broker) != Some(**zone)).count()
    }

    /// For each zone, whether none of `brokers` is in it. Of two results, the lower is better.
    pub(super) fn gaps<'b>(
        &self,
        topology: &Topology,
        brokers: impl Iterator<Item = &'b i32> + Clone,
    ) -> Vec<bool> {
        let is_gap = |zone: &&str| brokers.clone().all(|id| topology.rack(*id) != Some(*zone));
        self.0.iter().map(is_gap).collect()
    }
}
