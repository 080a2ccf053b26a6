//! Chooses the voters of the metadata group.

use std::collections::BTreeSet;

use crate::image::Topology;

/// Whether `holds` is true for most voters of each set. There are two sets while the voters change.
pub(crate) fn is_majority(voters: &[BTreeSet<u64>], holds: impl Fn(u64) -> bool) -> bool {
    voters.iter().all(|set| set.iter().filter(|id| holds(**id)).count() > set.len() / 2)
}

/// Whether a learner may get a vote. A node must register first: one that dies before that, or waits
/// for a slot and is stopped, would take its vote along, and nothing would notice.
pub(crate) fn may_vote(topology: &Topology, node_id: u64) -> bool {
    i32::try_from(node_id).is_ok_and(|id| topology.is_live(id, None))
}

/// Learners that become voters now: the group has 1, 3 or 5 voters and at most `wanted`. An even number is no safer than
/// the odd one below it.
pub(crate) fn missing_voters(
    voters: &BTreeSet<u64>,
    learners: &BTreeSet<u64>,
    wanted: usize,
) -> BTreeSet<u64> {
    let possible = (voters.len() + learners.len()).min(wanted);
    let target = if possible.is_multiple_of(2) { possible.saturating_sub(1) } else { possible };
    learners.iter().copied().take(target.saturating_sub(voters.len())).collect()
}

/// A voter, and the learner that should take its vote: the voter is drained, or its rack has at
/// least two votes more than that of the learner. `learners` have caught up.
pub(crate) fn exchange_voter(
    topology: &Topology,
    voters: &BTreeSet<u64>,
    learners: &BTreeSet<u64>,
) -> Option<(u64, u64)> {
    let broker = |id: u64| topology.brokers.get(&i32::try_from(id).ok()?);
    let is_draining = |id: u64| broker(id).is_some_and(|it| topology.is_draining(it.broker_id));
    let rack = |id: u64| broker(id)?.rack.as_ref();
    let votes =
        |id: u64| rack(id).map(|of| voters.iter().filter(|it| rack(**it) == Some(of)).count());
    let stays = |id: &u64| broker(*id).is_some() && !is_draining(*id);
    let best =
        learners.iter().copied().filter(stays).min_by_key(|id| votes(*id).unwrap_or(usize::MAX));
    if let Some(drained) = voters.iter().copied().find(|id| is_draining(*id)) {
        // Any learner is better than a dead voter.
        let is_dead = broker(drained).is_some_and(|it| it.is_fenced);
        return Some((drained, best.or_else(|| learners.first().copied().filter(|_| is_dead))?));
    }
    let (crowded, best) = (voters.iter().copied().max_by_key(|id| votes(*id))?, best?);
    (votes(crowded)? >= votes(best)? + 2).then_some((crowded, best))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::controller::broker;
    use crate::image::BrokerRegistration;

    #[test]
    fn votes_spread_over_racks() {
        let exchange = |racks: &str| {
            let brokers = (1..).zip(racks.chars()).map(|(id, rack)| {
                let rack = (rack != '-').then(|| rack.to_string().into());
                (id, Arc::new(BrokerRegistration { rack, ..broker(id) }))
            });
            let topology = Topology { brokers: brokers.collect(), ..Topology::default() };
            exchange_voter(&topology, &[1, 2, 3].into(), &[4, 5].into())
        };
        assert_eq!(exchange("aabbc"), Some((2, 5)));
        for settled in ["abcab", "aabab", "-----", "aab--"] {
            assert_eq!(exchange(settled), None, "{settled}");
        }
    }

    #[test]
    fn a_node_that_may_be_waiting_for_a_slot_gets_no_vote() {
        let eligible = |slot: Option<&'static str>| {
            let live = BrokerRegistration { slot: slot.map(Into::into), ..broker(1) };
            let fenced = BrokerRegistration { is_fenced: true, ..broker(2) };
            let brokers = [(1, Arc::new(live)), (2, Arc::new(fenced))].into_iter().collect();
            let topology = Topology { brokers, ..Topology::default() };
            [1, 2, 3].map(|id| may_vote(&topology, id))
        };
        assert_eq!(eligible(None), [true, false, false]);
        assert_eq!(eligible(Some("a")), [true, false, false]);
    }

    #[test]
    fn the_number_of_voters_is_odd() {
        let missing = |voters: &[u64], learners: &[u64], wanted| {
            let set = |ids: &[u64]| ids.iter().copied().collect();
            let missing = missing_voters(&set(voters), &set(learners), wanted);
            missing.into_iter().collect::<Vec<u64>>()
        };
        let none: [u64; 0] = [];
        assert_eq!(missing(&[1], &[2], 3), none);
        assert_eq!(missing(&[1], &[2, 3], 3), [2, 3]);
        assert_eq!(missing(&[1], &[2, 3], 1), none);
        assert_eq!(missing(&[1, 2, 3], &[4, 5, 6], 3), none);
        assert_eq!(missing(&[1, 2, 3], &[4, 5, 6], 5), [4, 5]);
        // One was removed.
        assert_eq!(missing(&[1, 3], &[4], 3), [4]);
    }
}
