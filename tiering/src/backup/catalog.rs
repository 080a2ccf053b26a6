//! The restore points in a store: their order, the one for a given time, and which have expired.
//!
//! Points are ordered by life and metadata index. Their times are only labels, which a wrong clock
//! may have written, so a label never moves a point before an earlier one, and a label in the future
//! counts for nothing.

use std::collections::HashMap;

use object_store::path::Path;
use strandline_protocol::Uuid;

use super::{BackupKind, BackupObject, name};

/// All points of the last hour are kept. Older ones are thinned until they are an hour apart.
const HOUR_MS: i64 = 3_600_000;

/// By how much a correct clock may be ahead of ours.
const CLOCK_ERROR_MAX_MS: i64 = 60_000;

/// The lives of a cluster and their restore points.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Catalog {
    store_ids: Vec<Uuid>,
    points: Vec<BackupObject>,
    lives: Vec<BackupObject>,
    stops: Vec<BackupObject>,
    unindexed_tails: Vec<BackupObject>,
    pub(super) erasures: Vec<Path>,
}

impl Catalog {
    pub(crate) fn new(store_ids: Vec<Uuid>, objects: Vec<BackupObject>) -> Self {
        let mut catalog = Self { store_ids, ..Self::default() };
        let mut numbers = HashMap::new();
        for object in objects {
            match object.kind {
                BackupKind::Tail => catalog.unindexed_tails.push(object),
                BackupKind::RestorePoint => catalog.points.push(object),
                BackupKind::Stop { .. } => catalog.stops.push(object),
                BackupKind::Life { number } => {
                    numbers.insert(object.store_id, number);
                    catalog.lives.push(object);
                }
            }
        }
        // The first life has no number, and neither have those that an older version began. They
        // precede all others, and only their times can order them.
        let mut began: HashMap<Uuid, i64> = HashMap::new();
        for point in &catalog.points {
            let time = began.entry(point.store_id).or_insert(point.created_ms);
            *time = point.created_ms.min(*time);
        }
        catalog.points.sort_by_key(|point| {
            let life = (numbers.get(&point.store_id), began[&point.store_id], point.store_id);
            (life, point.metadata_index, point.created_ms)
        });
        catalog
    }

    /// Every life that has objects.
    #[must_use]
    pub fn store_ids(&self) -> &[Uuid] {
        &self.store_ids
    }

    /// The restore points of all lives, oldest first.
    #[must_use]
    pub fn points(&self) -> &[BackupObject] {
        &self.points
    }

    /// The restore points of one life, oldest first.
    pub fn points_of(&self, store_id: Uuid) -> impl DoubleEndedIterator<Item = &BackupObject> {
        self.points.iter().filter(move |point| point.store_id == store_id)
    }

    /// The keys of the entries in the list of erasures.
    #[must_use]
    pub fn erasures(&self) -> &[Path] {
        &self.erasures
    }

    /// The records of the lives that have one.
    #[must_use]
    pub fn lives(&self) -> &[BackupObject] {
        &self.lives
    }

    /// The record of the beginning of a life.
    #[must_use]
    pub fn life(&self, store_id: Uuid) -> Option<&BackupObject> {
        self.lives.iter().find(|life| life.store_id == store_id)
    }

    /// The number of lives that began after this one.
    #[must_use]
    pub fn lives_after(&self, store_id: Uuid) -> usize {
        let own = self.life(store_id).map_or(0, number);
        self.lives.iter().filter(|life| number(life) > own).count()
    }

    /// The records of the brokers that have stopped cleanly, and have not started since.
    #[must_use]
    pub fn stops(&self) -> &[BackupObject] {
        &self.stops
    }

    /// Whether that holds for the process of a broker.
    #[must_use]
    pub fn has_stopped(&self, store_id: Uuid, incarnation: Uuid) -> bool {
        self.stops.iter().any(|stop| stop.store_id == store_id && name::ends(stop, incarnation))
    }

    /// Whether the last restore of a point's life went back to an earlier point.
    #[must_use]
    pub fn is_abandoned(&self, point: &BackupObject) -> bool {
        let children = self.lives.iter().filter(|life| name::continues(life, point.store_id));
        let Some(child) = children.max_by_key(|life| number(life)) else { return false };
        // Points share an index if only records were written between them.
        let mut earlier = self.points_of(point.store_id).take_while(|other| *other != point);
        point.metadata_index > child.metadata_index
            || earlier.any(|other| other.metadata_index == child.metadata_index)
    }

    /// The tail objects that a life wrote before level 4.
    pub fn unindexed_tails(&self, store_id: Uuid) -> impl Iterator<Item = &BackupObject> {
        self.unindexed_tails.iter().filter(move |tail| tail.store_id == store_id)
    }

    /// The number for a new life whose metadata has leader epochs of life `parent`.
    #[must_use]
    pub fn next_life(&self, parent: i32) -> i32 {
        // Each life without a record may have taken the next range of leader epochs.
        let unnumbered = self.store_ids.iter().filter(|id| self.life(**id).is_none()).count();
        let unnumbered = i32::try_from(unnumbered).unwrap_or(i32::MAX).max(1);
        let highest = self.lives.iter().map(number).max().unwrap_or(0);
        highest.saturating_add(1).max(parent.saturating_add(unnumbered))
    }

    /// The points whose labels are not in the future, oldest first, each with its time. That
    /// is its label, unless the label is far behind an earlier one.
    pub fn timeline(&self, now_ms: i64) -> impl Iterator<Item = (i64, &BackupObject)> {
        let horizon = now_ms.saturating_add(CLOCK_ERROR_MAX_MS);
        let dated = self.points.iter().filter(move |point| point.created_ms <= horizon);
        dated.scan(i64::MIN, |latest, point| {
            *latest = point.created_ms.max(*latest);
            // Two brokers may make points at once, so labels can be slightly out of order.
            let is_behind = latest.saturating_sub(point.created_ms) > CLOCK_ERROR_MAX_MS;
            Some((if is_behind { *latest } else { point.created_ms }, point))
        })
    }

    /// The points that can stand for the state at `at_ms`, or for the newest state, the best first.
    #[must_use]
    pub fn candidates(&self, at_ms: Option<i64>, now_ms: i64) -> Vec<&BackupObject> {
        let mut points: Vec<_> = match at_ms {
            None => self.points.iter().collect(),
            Some(at) => {
                let in_time = self.timeline(now_ms.max(at)).filter(|(time, _)| *time <= at);
                in_time.map(|(_, point)| point).collect()
            }
        };
        points.reverse();
        points
    }

    /// The points that are too old or too close to others. The newest readable point before the
    /// window stays, because it is the state at the window's start.
    pub fn expired(
        &self,
        now_ms: i64,
        retention_ms: i64,
        is_readable: impl Fn(&BackupObject) -> bool,
    ) -> Vec<&BackupObject> {
        let timeline: Vec<_> = self.timeline(now_ms).filter(|(_, p)| is_readable(p)).collect();
        let is_old = |time: i64, age: i64| now_ms.saturating_sub(time) >= age;
        let anchor = timeline.iter().rposition(|(time, _)| is_old(*time, retention_ms));
        let mut expired: Vec<_> = match anchor {
            Some(at) => self.points.iter().take_while(|point| *point != timeline[at].1).collect(),
            None => Vec::new(),
        };
        let mut window = timeline[anchor.unwrap_or(0)..].iter().peekable();
        let Some((mut kept_ms, _)) = window.next().copied() else {
            return expired;
        };
        while let Some((time, point)) = window.next() {
            // Without this point, every time until the next one still has a point that is at most
            // an hour older. The last point of a life is its final state, and stays.
            let is_close = window.peek().is_some_and(|(next_ms, next)| {
                next.store_id == point.store_id
                    && next_ms.saturating_sub(kept_ms) <= HOUR_MS
                    && is_old(*next_ms, HOUR_MS)
            });
            if is_close {
                expired.push(point);
            } else {
                kept_ms = *time;
            }
        }
        expired
    }
}

fn number(life: &BackupObject) -> i32 {
    match life.kind {
        BackupKind::Life { number } => number,
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: i64 = 60_000;
    const DAY: i64 = 24 * HOUR_MS;
    const NOW: i64 = 100 * DAY;

    fn point(life: u8, metadata_index: i64, created_ms: i64) -> BackupObject {
        let (store_id, kind) = (Uuid([life; 16]), BackupKind::RestorePoint);
        BackupObject { store_id, kind, metadata_index, created_ms, ..BackupObject::default() }
    }

    /// One life, whose points have these times.
    fn of_times(times: &[i64]) -> Catalog {
        let points = (0..).zip(times).map(|(index, time)| point(1, index, *time));
        Catalog::new(vec![Uuid([1; 16])], points.collect())
    }

    fn indexes(points: Vec<&BackupObject>) -> Vec<i64> {
        points.into_iter().map(|point| point.metadata_index).collect()
    }

    #[test]
    fn lives_and_indexes_order_points_whatever_their_clocks_say() {
        let second = BackupObject { kind: BackupKind::Life { number: 1 }, ..point(2, 5, 0) };
        let objects = vec![point(2, 6, 10), point(1, 9, 20), second, point(1, 5, NOW + DAY)];
        let catalog = Catalog::new(vec![Uuid([1; 16]), Uuid([2; 16])], objects);
        assert_eq!(indexes(catalog.candidates(None, NOW)), [6, 9, 5]);
        assert_eq!(catalog.next_life(0), 2);
    }

    #[test]
    fn the_points_after_the_last_restored_one_are_abandoned() {
        let abandoned = |restored: &[i64]| {
            let mut objects =
                vec![point(1, 5, 10), point(1, 5, 20), point(1, 9, 30), point(2, 12, 40)];
            objects.extend((1..).zip(restored).map(|(number, index)| BackupObject {
                key: name::life(0, number, *index, Uuid([1; 16])).into(),
                kind: BackupKind::Life { number },
                ..point(2, *index, 0)
            }));
            let catalog = Catalog::new(Vec::new(), objects);
            let points = catalog.points().iter().filter(|point| catalog.is_abandoned(point));
            points.map(|point| point.created_ms).collect::<Vec<_>>()
        };
        assert_eq!(abandoned(&[]), [0; 0]);
        assert_eq!(abandoned(&[5]), [20, 30]);
        assert_eq!(abandoned(&[5, 9]), [0; 0]);
    }

    #[test]
    fn a_wrong_label_does_not_stand_for_another_time() {
        let catalog = of_times(&[NOW - 9, NOW + 30 * DAY, NOW - 5, NOW - 30 * DAY, NOW - 1]);
        assert_eq!(indexes(catalog.candidates(Some(NOW - 7), NOW)), [0]);
        assert_eq!(indexes(catalog.candidates(Some(NOW - 2), NOW)), [3, 2, 0]);
        assert_eq!(indexes(catalog.expired(NOW, DAY, |_| true)), [0; 0]);
    }

    #[test]
    fn the_state_at_the_start_of_the_window_stays() {
        let catalog = of_times(&[NOW - 9 * DAY, NOW - 5 * DAY, NOW - 3 * DAY, NOW - MINUTE]);
        assert_eq!(indexes(catalog.expired(NOW, DAY, |_| true)), [0, 1]);
        assert_eq!(indexes(catalog.expired(NOW, DAY, |point| point.metadata_index != 2)), [0]);
    }

    #[test]
    fn thinning_leaves_a_point_within_an_hour_of_any_time() {
        let mut times = Vec::new();
        for now in (0..3 * DAY).step_by(usize::try_from(7 * MINUTE).unwrap()) {
            times.push(now);
            let catalog = of_times(&times);
            let expired = catalog.expired(now, DAY, |_| true);
            times.retain(|time| expired.iter().all(|point| point.created_ms != *time));
            assert!(times[0] <= (now - DAY).max(0), "{times:?}");
            assert!(times.windows(2).all(|pair| pair[1] - pair[0] <= HOUR_MS), "{times:?}");
            assert!(times.len() <= 40, "{} points", times.len());
        }
    }
}
