//! Tracks brokers whose process may have just exited.
//!
//! A client whose connection breaks asks another broker for the new leader within a millisecond,
//! and then does not ask again for a second or two. The broker that is asked therefore waits
//! briefly until it is known whether the suspect has exited.

use std::collections::BTreeMap;
use std::time::Duration;

use strandline_protocol::codec::Uuid;
use tokio::sync::watch;

use super::quorum_handle::Quorum;
use crate::image::Topology;
use crate::published::Published;

/// Longest wait for a decision.
const DECISION_TIMEOUT: Duration = Duration::from_millis(300);

#[derive(Debug, Clone, Copy)]
struct Suspect {
    incarnation: Uuid,
    since: Duration,
}

#[derive(Debug, Default)]
pub(crate) struct Suspects(watch::Sender<BTreeMap<i32, Suspect>>);

impl Suspects {
    /// Returns the process that a broker had until now, if it counts as alive.
    pub(crate) fn add(&self, broker_id: i32, topology: &Topology, now: Duration) -> Option<Uuid> {
        let incarnation = topology.live_broker(broker_id)?.incarnation;
        self.0.send_if_modified(|all| {
            let is_new = all.get(&broker_id).is_none_or(|known| known.incarnation != incarnation);
            if is_new {
                all.insert(broker_id, Suspect { incarnation, since: now });
            }
            is_new
        });
        Some(incarnation)
    }

    pub(crate) fn remove(&self, broker_id: i32) {
        self.0.send_if_modified(|all| all.remove(&broker_id).is_some());
    }

    /// How long the next decision may still take; `None` if there is nothing to decide.
    fn undecided(&self, topology: &Topology, now: Duration) -> Option<Duration> {
        let all = self.0.borrow();
        let is_live = |(id, suspect): &(&i32, &Suspect)| {
            topology
                .live_broker(**id)
                .is_some_and(|broker| broker.incarnation == suspect.incarnation)
        };
        let since = all.iter().filter(is_live).map(|(_, suspect)| suspect.since).max()?;
        (since + DECISION_TIMEOUT).checked_sub(now).filter(|left| !left.is_zero())
    }

    /// Whether it is not decided yet if the broker is gone.
    pub(crate) fn contains(&self, broker_id: i32) -> bool {
        self.0.borrow().contains_key(&broker_id)
    }

    /// Waits until it is decided of all suspects whether they are gone.
    pub(crate) async fn wait(&self, published: &Published, quorum: &Quorum) {
        if self.0.borrow().is_empty() {
            return;
        }
        let (mut changed, mut applied) = (self.0.subscribe(), published.watch());
        while let Some(left) = self.undecided(&published.topology(), quorum.now()) {
            tokio::select! {
                () = tokio::time::sleep(left) => {}
                // An error means that the node stops.
                _ = changed.changed() => {}
                _ = applied.changed() => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::controller::broker;
    use crate::image::BrokerRegistration;

    #[test]
    fn nobody_waits_for_long_nor_for_what_is_decided() {
        let ms = Duration::from_millis;
        let registration = |is_fenced, number| {
            let incarnation = Uuid([number; 16]);
            Arc::new(BrokerRegistration { incarnation, is_fenced, ..broker(1) })
        };
        let topology =
            |registration| Topology { brokers: [(1, registration)].into(), ..Topology::default() };
        let (live, suspects) = (topology(registration(false, 1)), Suspects::default());
        assert_eq!(suspects.undecided(&live, ms(1_000)), None);
        assert_eq!(suspects.add(1, &live, ms(1_000)), Some(Uuid([1; 16])));
        suspects.add(1, &live, ms(1_050));
        assert_eq!(suspects.undecided(&live, ms(1_100)), Some(ms(200)), "from the first sign on");
        assert_eq!(suspects.undecided(&live, ms(1_300)), None);
        assert_eq!(suspects.undecided(&topology(registration(true, 1)), ms(1_100)), None, "fenced");
        assert_eq!(
            suspects.undecided(&topology(registration(false, 2)), ms(1_100)),
            None,
            "restarted"
        );
        suspects.remove(1);
        assert_eq!(suspects.undecided(&live, ms(1_100)), None);
        assert_eq!(suspects.add(1, &topology(registration(true, 1)), ms(1_000)), None);
    }
}
