//! Remembers what each restore point owes, and checks that the bucket has it while the point is kept.
//!
//! A point with the metadata up to entry C owes all that the ledger had before C existed (I22).
//! It has nothing that the ledger lacked when the point was written.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use object_store::path::Path;
use strandline_metadata::RestoredMetadata;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_tiering::Keys;

use super::contents::{Contents, Stored, alone};
use super::manifest::Manifest;
use super::mix::Mix;
use crate::nodes::Cluster;
use crate::nodes::insight::topic_partition;
use crate::nodes::ledger::Ledger;
use crate::nodes::plan::Place;
use crate::simulator::STORE;
use crate::simulator::process::{now, true_unix_millis};
use crate::simulator::store::{Change, Objects, at_once};
use crate::simulator::trace::{self, fail};

const MARK_INTERVAL: Duration = Duration::from_millis(500);

/// A point that takes longer may name objects that a wrong clock has let expire.
const WRITING_TIME_MAX: Duration = Duration::from_secs(7);

/// The ledger at one moment.
struct Mark {
    time: Duration,
    /// No disk had a later entry of the metadata.
    last_index: u64,
    ledger: Arc<Ledger>,
}

#[derive(Debug, Clone)]
pub(super) struct Point {
    pub(super) key: Path,
    /// The number of restores before it.
    pub(super) life: u32,
    index: u64,
    /// By the clock of its writer.
    pub(super) label_ms: i64,
    pub(super) written: Duration,
    pub(super) needs: BTreeSet<Path>,
    /// From the log start to the end, for the partitions that had a working leader.
    pub(super) offsets: BTreeMap<Place, Range<i64>>,
    /// The collector does not wait for a broker that has been fenced, or has given up its request.
    is_late: bool,
    /// `None` before the clients have started.
    pub(super) ledgers: Option<Ledgers>,
    /// Set when its objects have been read. Brokers do write a point that they cannot complete.
    pub(super) has_gap: Arc<OnceLock<bool>>,
}

#[derive(Debug, Clone)]
pub(super) struct Ledgers {
    pub(super) owed: Arc<Ledger>,
    pub(super) latest: Arc<Ledger>,
}

#[derive(Default)]
pub(super) struct Points {
    /// Those in the bucket, in the order of their lives and entries.
    pub(super) kept: Vec<Point>,
    pub(super) life: u32,
    /// While the ledger does not match the cluster yet.
    pub(super) is_restoring: bool,
    marks: Vec<Mark>,
    next_mark: Duration,
    contents: Contents,
}

impl Point {
    fn order(&self) -> impl Ord + use<> {
        (self.life, self.index, self.label_ms)
    }

    /// Whether it has every partition up to its end.
    pub(super) fn is_complete(&self) -> bool {
        let has_all = |it: &Ledgers| it.owed.partitions.len() == self.offsets.len();
        self.has_gap.get() == Some(&false) && self.ledgers.as_ref().is_some_and(has_all)
    }

    /// The same, and the bucket has to keep its objects.
    pub(super) fn is_reliable(&self) -> bool {
        self.is_complete() && !self.is_late
    }

    fn read(
        key: &Path,
        objects: &Objects,
        places: &[Place],
    ) -> (Self, Vec<(Place, TopicPartition)>) {
        let backup = at_once(alone(key, objects.original(key).unwrap()));
        let store_id: Uuid = key.parts().nth(2).unwrap().as_ref().parse().unwrap();
        let object = backup.object(store_id, key.filename().unwrap()).unwrap();
        let stored = at_once(backup.read_point(&object)).unwrap();
        let metadata = RestoredMetadata::decode(&stored.snapshot, key.as_ref()).unwrap();
        let tails = stored.tails.iter().map(|name| backup.object(store_id, name).unwrap().key);
        let mut point = Self {
            key: key.clone(),
            life: 0,
            index: metadata.index(),
            label_ms: object.created_ms,
            written: now(),
            needs: tails.collect(),
            offsets: BTreeMap::new(),
            is_late: false,
            ledgers: None,
            has_gap: Arc::default(),
        };
        let keys = Keys::new(backup.cluster_id());
        let with_id = |place: &Place| Some((*place, topic_partition(metadata.topology(), *place)?));
        let partitions: Vec<_> = places.iter().filter_map(with_id).collect();
        for (place, tp) in partitions.iter().copied() {
            let state = metadata.tables().partition_state(&tp);
            point.needs.extend(Manifest::read(objects, keys, tp, &state).keys().cloned());
            let mut ends = stored.ends.iter();
            if let Some(end) =
                ends.find(|it| (it.topic_id, it.partition) == (tp.topic_id, tp.partition))
            {
                let named = end.segments.iter();
                point.needs.extend(
                    named.map(|it| keys.segment(tp, it.base_offset, it.leader_epoch, it.object_id)),
                );
                if !end.is_uncertain {
                    point.offsets.insert(place, state.log_start_offset..end.end_offset);
                }
            }
        }
        (point, partitions)
    }
}

impl Points {
    pub(super) fn check(&mut self, cluster: &Cluster, mix: Mix, changes: &[Change]) {
        let objects = &cluster.product.store.objects;
        for change in changes {
            match change {
                Change::Written(key) if key.extension() == Some("point") && objects.has(key) => {
                    self.add(cluster, key);
                }
                Change::Deleted(key) => {
                    trace::count(&format!("deleted {}s", key.extension().unwrap_or("object")), 1);
                    self.check_expiry(cluster, mix, key);
                }
                _ => {}
            }
        }
        if !changes.is_empty() {
            self.check_needs(objects);
        }
        if now() >= self.next_mark && !self.is_restoring {
            self.mark(cluster);
        }
    }

    fn mark(&mut self, cluster: &Cluster) {
        self.next_mark = now() + MARK_INTERVAL;
        let indexes = cluster.machines.values().map(|it| it.disk.log.durable().last_index);
        let last_index = indexes.max().unwrap();
        self.marks.pop_if(|last| last.last_index == last_index);
        let ledger = Arc::new(cluster.product.clients.ledger.lock().clone());
        self.marks.push(Mark { time: now(), last_index, ledger });
    }

    /// Where the known records of a partition ended at some time, if that is still remembered.
    pub(super) fn end_at(&self, place: Place, time: Duration) -> Option<i64> {
        let mark = self.marks.iter().rfind(|mark| mark.time <= time)?;
        Some(mark.ledger.partitions[&place].log.end())
    }

    /// A restore begins. Nothing of the former cluster arrives any more.
    pub(super) fn begin_life(&mut self) {
        (self.life, self.is_restoring) = (self.life + 1, true);
        self.marks.clear();
    }

    fn add(&mut self, cluster: &Cluster, key: &Path) {
        // A slow request is repeated.
        if self.kept.iter().any(|point| point.key == *key) {
            return;
        }
        trace::count("restore points", 1);
        let (objects, clients) = (&cluster.product.store.objects, &cluster.product.clients);
        // The product's reader sets a timer.
        let _runtime = cluster.simulator.runtime(STORE).enter();
        let (mut point, partitions) = Point::read(key, objects, &clients.plan.places());
        point.life = self.life;
        let at = self.kept.partition_point(|other| other.order() <= point.order());
        // A log may have been truncated, so the marks are not in the order of their indexes.
        let earlier = self.marks.iter().take_while(|it| it.last_index < point.index).count();
        self.marks.drain(..earlier.saturating_sub(1));
        let mark = self.marks.first().filter(|_| earlier > 0);
        point.is_late =
            at < self.kept.len() || mark.is_none_or(|it| now() > it.time + WRITING_TIME_MAX);
        if let Some(mark) = mark {
            let mut ledger = clients.ledger.lock();
            point.offsets.iter().for_each(|(place, it)| ledger.check_start(*place, it.start));
            let (owed, latest) = (Arc::clone(&mark.ledger), Arc::new(ledger.clone()));
            point.ledgers = Some(Ledgers { owed, latest });
        }
        let needed = point.needs.iter().filter(|key| key.extension() != Some("page"));
        let needed = needed.filter_map(|key| Some((key.clone(), objects.original(key)?))).collect();
        let comparing = compare(point.clone(), partitions, needed, self.contents.clone());
        cluster.simulator.spawn(STORE, comparing);
        self.kept.insert(at, point);
    }

    /// A point stays until a later one describes the beginning of the retention time.
    fn check_expiry(&mut self, cluster: &Cluster, mix: Mix, key: &Path) {
        let Some(at) = self.kept.iter().position(|point| point.key == *key) else { return };
        let removed = self.kept.remove(at);
        // Two points may have the same time and index, and either may stay.
        let at = self.kept.partition_point(|other| other.order() < removed.order());
        let early_ms = cluster.product.clients.ledger.lock().clock_errors.early_ms();
        let oldest_ms = true_unix_millis() + early_ms - mix.trash_retention.as_millis() as i64;
        if self.kept[at..].iter().all(|later| later.label_ms > oldest_ms) {
            fail(format_args!("the restore point {key} is deleted too early"));
        }
    }

    /// I20: nothing is deleted that a point needs.
    fn check_needs(&mut self, objects: &Objects) {
        self.kept.retain(|point| {
            let Some(missing) = point.needs.iter().find(|key| !objects.has(key)) else {
                return true;
            };
            if point.is_late {
                // A verification would rightly report it.
                trace::count("late restore points that lack objects", 1);
                objects.delete(&point.key);
            } else {
                fail(format_args!("{missing} is deleted, but {} needs it", point.key));
            }
            false
        });
    }
}

async fn compare(
    point: Point,
    partitions: Vec<(Place, TopicPartition)>,
    needed: Vec<(Path, bytes::Bytes)>,
    contents: Contents,
) {
    let (mut objects, mut has_gap) = (Vec::new(), false);
    for (key, object) in needed {
        objects.push(contents.read(&key, object).await);
    }
    for (place, tp) in partitions {
        let Some(offsets) = point.offsets.get(&place) else { continue };
        let stored = Stored::new(&objects, tp, offsets.clone());
        if stored.has_gap() {
            tracing::info!("the restore point {} has a gap in {place:?}", point.key);
            has_gap = true;
        } else if let Some(Ledgers { owed, latest }) = &point.ledgers
            && let Err(error) =
                stored.compare(&owed.partitions[&place].log, &latest.partitions[&place].log)
        {
            fail(format_args!("the restore point {}, in {place:?}: {error}", point.key));
        }
    }
    point.has_gap.get_or_init(|| has_gap);
    trace::count("restore points with a gap", has_gap.into());
    trace::count("restore points that are reliable", point.is_reliable().into());
}
