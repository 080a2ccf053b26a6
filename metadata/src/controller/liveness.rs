//! Detects dead brokers by their heartbeats. No I/O, and time is passed in.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use strandline_protocol::codec::Uuid;

use crate::image::Topology;

/// Why a broker may have to be fenced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Suspicion {
    /// It missed two heartbeats: its process may be gone.
    Silent,
    /// It was silent for the whole session timeout.
    Dead,
    /// It reports that its disk finishes no write.
    DiskStalled,
    /// Its process has exited, as reported by the kernel of its machine.
    Ended,
}

/// The heartbeats that the leader of the metadata group has received.
#[derive(Debug)]
pub(crate) struct Liveness {
    interval: Duration,
    session: Duration,
    grace: Duration,
    heard: BTreeMap<i32, HeartbeatState>,
    /// The processes that are being fenced. The heartbeats of a successor must not end that, or each
    /// would cause another entry, and a controller with a slow disk would never catch up.
    fencing: BTreeSet<(i32, Uuid)>,
    /// The last exited process of each broker, also kept for the next leader.
    ended: BTreeMap<i32, Uuid>,
}

#[derive(Debug, Clone, Copy)]
struct HeartbeatState {
    incarnation: Uuid,
    at: Duration,
    /// When it was suspected last.
    suspected: Duration,
    /// Its disk finishes no write.
    is_disk_stalled: bool,
}

impl HeartbeatState {
    fn new(incarnation: Uuid, at: Duration) -> Self {
        Self { incarnation, at, suspected: Duration::ZERO, is_disk_stalled: false }
    }
}

impl Liveness {
    /// Heartbeats come every `interval`; a broker without one for `session` is dead. A new leader assumes `grace` of
    /// silence.
    pub(crate) fn new(interval: Duration, session: Duration, grace: Duration) -> Self {
        Self {
            interval,
            session,
            grace,
            heard: BTreeMap::new(),
            fencing: BTreeSet::new(),
            ended: BTreeMap::new(),
        }
    }

    /// Forgets everything: heartbeats that another leader received do not count here.
    pub(crate) fn reset(&mut self) {
        self.heard.clear();
        self.fencing.clear();
    }

    /// Returns whether the heartbeat counts: not while the broker is being fenced.
    pub(crate) fn heartbeat(&mut self, broker_id: i32, incarnation: Uuid, now: Duration) -> bool {
        if self.fencing.contains(&(broker_id, incarnation)) {
            return false;
        }
        self.heard.insert(broker_id, HeartbeatState::new(incarnation, now));
        true
    }

    /// The broker cannot write: it is alive, and others are to take over all the same.
    pub(crate) fn report_disk_stall(&mut self, broker_id: i32, incarnation: Uuid, now: Duration) {
        let unknown = HeartbeatState::new(incarnation, now);
        let heard = self.heard.entry(broker_id).or_insert(unknown);
        if heard.incarnation != incarnation {
            *heard = HeartbeatState::new(incarnation, now);
        }
        heard.is_disk_stalled = true;
    }

    /// The process of a broker has exited.
    pub(crate) fn report_ended(&mut self, broker_id: i32, incarnation: Uuid) {
        self.ended.insert(broker_id, incarnation);
    }

    fn has_ended(&self, broker_id: i32, incarnation: Uuid) -> bool {
        self.ended.get(&broker_id) == Some(&incarnation)
    }

    /// Whether a suspect is to be fenced: no heartbeat has come since it was suspected. From now on none counts.
    pub(crate) fn begin_fencing(
        &mut self,
        broker_id: i32,
        incarnation: Uuid,
        now: Duration,
    ) -> bool {
        let has_ended = self.has_ended(broker_id, incarnation);
        let silent = |heard: &HeartbeatState| {
            // Also after the report of a stalled disk, which a heartbeat may have overtaken (I13).
            heard.incarnation == incarnation && (has_ended || now >= heard.at + 2 * self.interval)
        };
        self.heard.get(&broker_id).is_some_and(silent)
            && self.fencing.insert((broker_id, incarnation))
    }

    /// The broker is fenced, or this node leads no more.
    pub(crate) fn end_fencing(&mut self, broker_id: i32, incarnation: Uuid) {
        self.fencing.remove(&(broker_id, incarnation));
    }

    /// Live brokers that do not answer, and when to check again. Silent ones are named again after
    /// half an interval.
    pub(crate) fn suspects(
        &mut self,
        topology: &Topology,
        now: Duration,
    ) -> (Vec<(i32, Uuid, Suspicion)>, Duration) {
        let mut suspects = Vec::new();
        let mut next = now + self.interval;
        for broker in topology.live_brokers() {
            let (id, incarnation) = (broker.broker_id, broker.incarnation);
            // Unknown to a new leader: some silence is assumed, so that a broker that died with the former leader is
            // found soon.
            let unknown = HeartbeatState::new(incarnation, now.saturating_sub(self.grace));
            let has_ended = self.has_ended(id, incarnation);
            let heard = self.heard.entry(id).or_insert(unknown);
            if heard.incarnation != incarnation {
                // A new process: its first heartbeat is on its way.
                *heard = HeartbeatState::new(incarnation, now);
            }
            let silent_at = (heard.at + 2 * self.interval).max(heard.suspected + self.interval / 2);
            let dead_at = heard.at + self.session;
            if has_ended {
                suspects.push((id, incarnation, Suspicion::Ended));
                next = next.min(now + self.interval / 2);
            } else if heard.is_disk_stalled {
                suspects.push((id, incarnation, Suspicion::DiskStalled));
                next = next.min(now + self.interval / 2);
            } else if now >= dead_at {
                suspects.push((id, incarnation, Suspicion::Dead));
                next = next.min(now + self.interval / 2);
            } else if now >= silent_at {
                heard.suspected = now;
                suspects.push((id, incarnation, Suspicion::Silent));
                next = next.min(now + self.interval / 2);
            } else {
                next = next.min(silent_at).min(dead_at);
            }
        }
        (suspects, next)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::controller::broker;
    use crate::image::BrokerRegistration;

    fn topology(brokers: &[(i32, u8)]) -> Topology {
        let registration = |&(broker_id, incarnation): &(i32, u8)| {
            let incarnation = Uuid([incarnation; 16]);
            let registration = BrokerRegistration { incarnation, ..broker(broker_id) };
            (broker_id, Arc::new(registration))
        };
        Topology { brokers: brokers.iter().map(registration).collect(), ..Topology::default() }
    }

    #[test]
    fn a_process_is_fenced_once_although_its_successor_sends_heartbeats() {
        let ms = Duration::from_millis;
        let mut liveness = Liveness::new(ms(200), ms(3_000), ms(200));
        let (all, former) = (topology(&[(1, 1)]), Uuid([1; 16]));
        liveness.report_ended(1, former);
        for (now, begins) in [(ms(1_000), true), (ms(1_200), false)] {
            assert!(liveness.heartbeat(1, Uuid([2; 16]), now));
            assert_eq!(liveness.suspects(&all, now).0, [(1, former, Suspicion::Ended)]);
            assert_eq!(liveness.begin_fencing(1, former, now), begins);
        }
    }

    #[test]
    fn silence_is_noticed_after_two_heartbeats_and_ends_with_the_session() {
        let ms = Duration::from_millis;
        let mut liveness = Liveness::new(ms(200), ms(3_000), ms(200));
        let all = topology(&[(1, 1), (2, 2)]);
        let one = (1, Uuid([1; 16]));
        liveness.heartbeat(1, one.1, ms(1_000));
        liveness.heartbeat(2, Uuid([2; 16]), ms(1_000));
        let (none, next) = liveness.suspects(&all, ms(1_100));
        assert_eq!((none, next), (vec![], ms(1_300)));
        liveness.heartbeat(2, Uuid([2; 16]), ms(1_400));
        let silent = vec![(one.0, one.1, Suspicion::Silent)];
        assert_eq!(liveness.suspects(&all, ms(1_400)), (silent.clone(), ms(1_500)));
        assert_eq!(liveness.suspects(&all, ms(1_450)).0, vec![]);
        assert_eq!(liveness.suspects(&all, ms(1_500)).0, silent);
        liveness.heartbeat(2, Uuid([2; 16]), ms(3_900));
        let dead = vec![(one.0, one.1, Suspicion::Dead)];
        assert_eq!(liveness.suspects(&all, ms(4_000)).0, dead);
        // A new process of the same broker starts with a clean state.
        assert_eq!(liveness.suspects(&topology(&[(1, 3)]), ms(4_001)).0, vec![]);
        // A new leader finds the silent ones after one more interval.
        liveness.reset();
        assert_eq!(liveness.suspects(&all, ms(9_000)), (vec![], ms(9_200)));
        assert_eq!(liveness.suspects(&all, ms(9_200)).0.len(), 2);
    }

    #[test]
    fn a_broker_whose_disk_hangs_is_suspected_until_it_writes_again() {
        let ms = Duration::from_millis;
        let mut liveness = Liveness::new(ms(200), ms(3_000), ms(200));
        let (all, incarnation) = (topology(&[(1, 1)]), Uuid([1; 16]));
        liveness.heartbeat(1, incarnation, ms(1_000));
        assert!(!liveness.begin_fencing(1, incarnation, ms(1_001)));
        liveness.report_disk_stall(1, incarnation, ms(1_001));
        let stalled = vec![(1, incarnation, Suspicion::DiskStalled)];
        assert_eq!(liveness.suspects(&all, ms(1_001)).0, stalled);
        assert!(!liveness.begin_fencing(1, incarnation, ms(1_001)), "its heartbeat is valid");
        assert!(liveness.begin_fencing(1, incarnation, ms(1_400)));
        liveness.report_disk_stall(1, incarnation, ms(1_402));
        assert!(!liveness.begin_fencing(1, incarnation, ms(1_402)), "once is enough");
        liveness.end_fencing(1, incarnation);
        liveness.heartbeat(1, incarnation, ms(1_403));
        assert_eq!(liveness.suspects(&all, ms(1_403)).0, vec![]);
        // What a former process said does not count.
        liveness.report_disk_stall(1, Uuid([9; 16]), ms(1_404));
        assert_eq!(liveness.suspects(&all, ms(1_404)).0, vec![]);
    }

    #[test]
    fn a_broker_whose_process_has_ended_is_fenced_at_once_by_any_leader() {
        let ms = Duration::from_millis;
        let mut liveness = Liveness::new(ms(200), ms(3_000), ms(200));
        let (all, incarnation) = (topology(&[(1, 1)]), Uuid([1; 16]));
        liveness.heartbeat(1, incarnation, ms(1_000));
        liveness.report_ended(1, incarnation);
        let ended = vec![(1, incarnation, Suspicion::Ended)];
        assert_eq!(liveness.suspects(&all, ms(1_001)).0, ended);
        assert!(liveness.begin_fencing(1, incarnation, ms(1_001)));
        liveness.reset();
        assert_eq!(liveness.suspects(&all, ms(1_002)).0, ended, "the next leader knows it, too");
        assert_eq!(liveness.suspects(&topology(&[(1, 2)]), ms(1_403)).0, vec![], "a new process");
    }

    #[test]
    fn no_heartbeat_counts_while_others_take_over() {
        let ms = Duration::from_millis;
        let mut liveness = Liveness::new(ms(200), ms(3_000), ms(200));
        let (id, incarnation) = (1, Uuid([1; 16]));
        assert!(liveness.heartbeat(id, incarnation, ms(1_000)));
        assert!(!liveness.begin_fencing(id, incarnation, ms(1_399)), "it came after the suspicion");
        assert!(liveness.begin_fencing(id, incarnation, ms(1_400)));
        assert!(!liveness.begin_fencing(id, incarnation, ms(1_401)), "once is enough");
        assert!(!liveness.heartbeat(id, incarnation, ms(1_500)));
        assert!(liveness.heartbeat(id, Uuid([2; 16]), ms(1_500)), "another process");
        assert!(!liveness.heartbeat(id, incarnation, ms(1_500)), "it is still being fenced");
        liveness.end_fencing(id, incarnation);
        assert!(liveness.heartbeat(id, incarnation, ms(1_950)));
    }
}
