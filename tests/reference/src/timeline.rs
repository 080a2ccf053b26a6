//! Every state that the reference has had, and which of them a restore may return.
//!
//! Brokers also create restore points by themselves, at moments that the model does not know. A
//! restore to time T may therefore return any state from the last point that was acknowledged
//! before T up to the last change that had begun at T. For the time of an acknowledged point, that
//! is exactly one state.

use std::ops::Range;

use super::{Configs, Erased, Mismatch, Path, Reference, Seen, SeenTopic, Topic};

/// Times are milliseconds since 1970.
#[derive(Debug)]
pub struct Timeline {
    /// Each state with the time from which the cluster may have had it.
    states: Vec<(i64, Reference)>,
    /// Each acknowledged restore point: its time, and the index of its state.
    points: Vec<(i64, usize)>,
    /// No change that is still to be recorded has begun before this time.
    quiet_until: i64,
    has_lost_points: bool,
    has_erased_tenant: bool,
    /// The times at which the cluster had states that are not recorded.
    unknown: Vec<Range<i64>>,
}

/// The states that a restore may return, oldest first.
#[derive(Debug)]
pub struct Window<'a> {
    states: &'a [(i64, Reference)],
    /// The states that the newest point may have.
    newest: &'a [(i64, Reference)],
    has_erased_tenant: bool,
    /// Whether the restore takes the users, ACLs and suspension of its own point.
    pub takes_old_access: bool,
    /// Whether the product has claimed that even the records after the point are in the store.
    pub has_all_records: bool,
}

impl Default for Timeline {
    fn default() -> Self {
        Self::new()
    }
}

impl Timeline {
    pub fn new() -> Self {
        Self {
            states: vec![(0, Reference::default())],
            points: Vec::new(),
            quiet_until: 0,
            has_lost_points: false,
            has_erased_tenant: false,
            unknown: Vec::new(),
        }
    }

    pub fn current(&self) -> &Reference {
        &self.states[self.states.len() - 1].1
    }

    /// Begins a new state as a copy of the current one, for the caller to change.
    pub fn change(&mut self) -> &mut Reference {
        let next = self.states.len();
        self.states.push((self.quiet_until, self.current().clone()));
        &mut self.states[next].1
    }

    /// Notes that no change is in progress.
    pub fn rest(&mut self, now: i64) {
        self.quiet_until = now + 1;
    }

    /// Notes that the product has acknowledged a restore point with the current state.
    pub fn add_point(&mut self, now: i64) {
        self.points.push((now, self.states.len() - 1));
        self.rest(now);
    }

    /// The store was lost, and all restore points with it.
    pub fn lose_points(&mut self) {
        self.points.clear();
        self.has_lost_points = true;
    }

    /// An erasure changes the past too.
    pub fn erase(&mut self, erased: Erased) {
        self.has_erased_tenant |= matches!(erased, Erased::Tenant);
        self.states.iter_mut().for_each(|(_, state)| state.erase(erased));
    }

    /// Whether an erasure leaves something to make a restore point of, now and at every point.
    pub fn keeps_tiered_topic(&self, erased: Erased) -> bool {
        self.points().map(|(_, state)| state).chain([self.current()]).all(|state| {
            state.topics.iter().any(|(name, it)| it.is_tiered() && !erased.covers(name, it))
        })
    }

    /// The topics of all states.
    pub fn all_topics(&self) -> impl Iterator<Item = (&String, &Topic)> {
        self.states.iter().flat_map(|(_, state)| &state.topics)
    }

    /// Whether any state has had this ACL.
    pub fn has_had_acl(&self, acl: &(String, String)) -> bool {
        self.states.iter().any(|(_, state)| state.acls.contains(acl))
    }

    /// Notes that a restore to these times may return states that are not recorded.
    pub fn forget(&mut self, times: Range<i64>) {
        self.unknown.push(times);
    }

    pub fn is_known(&self, time: i64) -> bool {
        !self.unknown.iter().any(|times| times.contains(&time))
    }

    /// Whether a point with this time must be complete. After the store was lost, those before the
    /// first acknowledged one may precede the new uploads, and a restore then reports that.
    pub fn must_be_complete(&self, time: i64) -> bool {
        !self.has_lost_points || self.points.first().is_some_and(|(first, _)| *first <= time)
    }

    /// The acknowledged restore points, oldest first.
    pub fn points(&self) -> impl Iterator<Item = (i64, &Reference)> {
        self.points.iter().map(|(time, state)| (*time, &self.states[*state].1))
    }

    /// For a restore to the time `at`, or of the newest state.
    pub fn window(&self, at: Option<i64>) -> Window<'_> {
        let at = at.unwrap_or(i64::MAX);
        let first = self.points.iter().rfind(|(time, _)| *time <= at).map_or(0, |point| point.1);
        let end = self.states.partition_point(|(since, _)| *since <= at);
        Window {
            states: &self.states[first..end],
            newest: &self.states[self.points.last().map_or(0, |point| point.1)..],
            has_erased_tenant: self.has_erased_tenant,
            takes_old_access: false,
            has_all_records: false,
        }
    }
}

impl Window<'_> {
    /// The state that a restored cluster has, if it is one of the window. Linked topics continue to
    /// follow the `source`, whose time does not go back.
    pub fn identify(&self, seen: &Seen, source: Option<&Topic>) -> Result<Reference, Mismatch> {
        let (mut matching, mut closest) = (Vec::new(), None);
        let states = (0..self.states.len()).map(|index| self.restored(index, seen, source));
        for state in states.flat_map(|state| self.with_access(state, seen)) {
            let has_metadata = state.compare_metadata(seen, Path::SomeBrokers).is_ok();
            let Err(mismatch) = state.compare(seen, Path::SomeBrokers) else {
                matching.push(state);
                continue;
            };
            // The cluster is only wrong for good if it cannot catch up with any state.
            let rank = (has_metadata, !mismatch.is_final);
            if closest.as_ref().is_none_or(|(best, _)| rank > *best) {
                closest = Some((rank, mismatch));
            }
        }
        let Some(mut state) = matching.pop() else {
            return Err(closest.expect("a window has a state").1);
        };
        // Readers cannot see deleted topics, so only those of all matching states are certain.
        state.deleted.retain(|name, (topic, _)| {
            let history = |other: &Reference| other.deleted.get(name).map(|it| it.0.history);
            matching.iter().all(|other| history(other) == Some(topic.history))
        });
        Ok(state)
    }

    /// `state` with each set of users, ACLs and suspension that the restore may have given it.
    fn with_access(&self, state: Reference, seen: &Seen) -> Vec<Reference> {
        if self.takes_old_access {
            return vec![state];
        }
        let mut newest: Vec<_> = self.newest.iter().map(|(_, state)| state).collect();
        newest.dedup_by_key(|it| (&it.users, &it.acls, it.terms, Vec::from_iter(it.topics.keys())));
        newest
            .iter()
            .flat_map(|it| state.with_access_of(it, seen, self.has_erased_tenant))
            .collect()
    }

    /// What a restore makes of one state, given where the restored logs end.
    fn restored(&self, index: usize, seen: &Seen, source: Option<&Topic>) -> Reference {
        let mut state = self.states[index].1.clone();
        for (name, topic) in &mut state.topics {
            let mut all = self.states.iter().filter_map(|(_, state)| state.topics.get(name));
            let later = all.rfind(|later| later.history == topic.history);
            match (source.filter(|_| topic.is_linked), later, seen.topics.get(name)) {
                (Some(source), ..) => topic.logs.clone_from(&source.logs),
                (None, Some(later), Some(seen)) => self.restore_topic(topic, later, seen),
                _ => {}
            }
        }
        state
    }

    fn restore_topic(&self, topic: &mut Topic, later: &Topic, seen: &SeenTopic) {
        let is_tiered = topic.is_tiered();
        for ((log, later), seen) in topic.logs.iter_mut().zip(&later.logs).zip(&seen.logs) {
            let end = log.end_before_markers(later, &seen.uncommitted);
            // Deleted records do not wait for an upload.
            *log = match (is_tiered, self.has_all_records && later.start < later.end()) {
                (true, true) => log.restored(later, end.max(later.end())),
                (true, false) => log.restored(later, end),
                (false, _) => log.restored_without_records(later, end),
            };
            log.adopt_unanswered(&seen.uncommitted);
        }
        // Its retention applies to the records after the point as well.
        topic.configure(&Configs::new());
        if !is_tiered {
            // They are cut to the end of the empty log.
            topic.offsets.clone_from(&seen.offsets);
        }
        topic.follow_skipping_groups(seen);
    }
}
