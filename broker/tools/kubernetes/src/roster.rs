//! The brokers of a StatefulSet by ordinal, and the decisions that follow from them. No I/O.

use std::ops::Range;

use strandline_admin_api::types::{Broker, BrokerState};

/// The registered brokers of a cluster.
#[derive(Debug)]
pub(crate) struct Roster<'a> {
    pub(crate) stateful_set: &'a str,
    pub(crate) brokers: Vec<Broker>,
}

impl Roster<'_> {
    fn ordinal(&self, broker: &Broker) -> Option<u32> {
        broker.slot.as_ref()?.strip_prefix(self.stateful_set)?.strip_prefix('-')?.parse().ok()
    }

    pub(crate) fn within(&self, ordinals: Range<u32>) -> impl Iterator<Item = &Broker> {
        let is_within =
            move |it: &&Broker| self.ordinal(it).is_some_and(|at| ordinals.contains(&at));
        self.brokers.iter().filter(is_within)
    }

    /// The brokers whose pods go when the StatefulSet has `count` replicas.
    pub(crate) fn departing(&self, count: u32) -> impl Iterator<Item = &Broker> {
        self.within(count..u32::MAX)
    }

    /// Why the StatefulSet cannot shrink to `count` pods, as far as that is known before a drain.
    pub(crate) fn check_shrink(&self, count: u32) -> Result<(), String> {
        if let Some(broker) = self.brokers.iter().find(|broker| broker.slot.is_none()) {
            return Err(format!(
                "the pod of broker {} is not known, because it has no cluster.slot; start or remove \
                 that broker first",
                broker.id
            ));
        }
        let voters = self.brokers.iter().filter(|broker| broker.votes).count();
        let departing: Vec<i32> = self.departing(count).map(|broker| broker.id).collect();
        let staying =
            self.brokers.iter().filter(|it| is_running(it) && !departing.contains(&it.id));
        match staying.count() {
            left if left < voters => Err(format!(
                "the metadata has {voters} voters, and only {left} running brokers would remain"
            )),
            _ => Ok(()),
        }
    }

    /// The number of replicas with which every selected broker has a pod.
    pub(crate) fn pods_for(&self, is_selected: impl Fn(&Broker) -> bool) -> u32 {
        let selected = self.brokers.iter().filter(|broker| is_selected(broker));
        selected.filter_map(|broker| self.ordinal(broker)).max().map_or(0, |last| last + 1)
    }

    /// The running brokers that must be able to stop before `current` pods are updated to `wanted`.
    /// Kubernetes restarts the highest ordinal first and waits for each pod, so pods that are down
    /// at the top do no harm. That lets an upgrade fix the pod that the last one broke, or
    /// bring back those that `kubectl scale` has deleted.
    pub(crate) fn to_check(&self, current: u32, wanted: u32) -> Vec<i32> {
        let count = current.max(wanted.min(self.pods_for(|_| true)));
        let is_up = |at: &u32| self.within(*at..at + 1).any(is_running);
        let up = (0..count).take_while(is_up).count();
        let is_top_down = up < count as usize && (0..count).filter(is_up).count() == up;
        let has_slots = self.brokers.iter().all(|broker| broker.slot.is_some());
        let running = self.brokers.iter().filter(|broker| is_running(broker));
        running.filter(|_| !(is_top_down && has_slots)).map(|broker| broker.id).collect()
    }
}

pub(crate) fn is_running(broker: &Broker) -> bool {
    broker.state != BrokerState::Down
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One letter for each pod: `v` is a running voter, `l` a running learner, `d` a voter that is down.
    fn roster(pods: &str) -> Roster<'static> {
        let brokers = (0..).zip(pods.chars()).map(|(id, pod)| Broker {
            id,
            slot: Some(format!("s-{id}")),
            state: if pod == 'd' { BrokerState::Down } else { BrokerState::Up },
            votes: pod != 'l',
            ..Default::default()
        });
        Roster { stateful_set: "s", brokers: brokers.collect() }
    }

    #[test]
    fn only_pods_that_are_restarted_first_may_be_down() {
        assert_eq!(roster("vvv").to_check(3, 3), [0, 1, 2]);
        assert_eq!(roster("vvd").to_check(3, 3), [0; 0]);
        assert_eq!(roster("vdv").to_check(3, 3), [0, 2]);
        assert_eq!(roster("dvv").to_check(3, 3), [1, 2]);
    }

    #[test]
    fn deleted_pods_may_be_down_if_the_change_brings_them_back() {
        assert_eq!(roster("vvd").to_check(2, 3), [0; 0]);
        assert_eq!(roster("vvd").to_check(2, 5), [0; 0]);
        assert_eq!(roster("dvd").to_check(2, 3), [1]);
        assert_eq!(roster("vvv").to_check(3, 5), [0, 1, 2], "new pods excuse nothing");
        assert_eq!(roster("vvvdd").to_check(3, 3), [0, 1, 2]);
        assert_eq!(roster("vvvdd").pods_for(|broker| broker.id != 4), 4);
    }

    #[test]
    fn the_brokers_that_stay_must_be_able_to_take_all_votes() {
        assert_eq!(roster("llvvv").check_shrink(3), Ok(()));
        assert!(roster("dlvvl").check_shrink(3).unwrap_err().contains("only 2 running"));
        assert!(roster("vvv").check_shrink(1).is_err());
        let mut unknown = roster("vvvll");
        unknown.brokers[4].slot = None;
        assert!(unknown.check_shrink(3).unwrap_err().contains("cluster.slot"));
    }
}
