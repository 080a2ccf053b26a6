//! Damages objects of the bucket that have another copy, and follows their repair.
//!
//! A partition has one such object at a time. If its copies are lost for another reason, such as a
//! move or a lost disk, the object is recovered, because nothing is promised then.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use object_store::path::Path;
use strandline_protocol::TopicPartition;
use strandline_tiering::inspect::decode_footer;
use strandline_tiering::{Keys, ParsedKey, SegmentEntry, is_same_life};
use strandline_transport::NodeId;

use super::mix::Mix;
use crate::cluster::node_id;
use crate::nodes::Cluster;
use crate::nodes::insight::topic_partition;
use crate::nodes::plan::Place;
use crate::nodes::progress::registration;
use crate::nodes::whole_nodes::is_whole;
use crate::simulator::random::{self, one_in, pick};
use crate::simulator::store::{Change, Harm};
use crate::simulator::trace::{self, fail};

/// One in so many checks does each kind of damage, which is every few seconds.
const RARITY: u32 = 200;

/// One in so many checks searches the manifests for segments that arrived damaged.
const SPOILED_RARITY: u32 = 25;

/// Chooses an object of a partition to damage.
type Choice = fn(&Cluster, Place) -> Option<Damage>;

#[derive(Default)]
pub(super) struct DamagedObjects {
    pub(super) unrepaired: BTreeMap<Place, Damage>,
    /// The segments that were written, and that may not be committed yet.
    uploads: Vec<Path>,
    /// Those that arrived damaged.
    spoiled: BTreeSet<Path>,
}

#[derive(Debug)]
pub(super) struct Damage {
    key: Path,
    offsets: Range<i64>,
    /// The newest version of the manifest that was seen, with its log start.
    version: (i64, i64),
    copies: Copies,
}

#[derive(Debug)]
enum Copies {
    /// These replicas have its records. If it was lost before its commit, they must keep them (I21).
    Replicas { holders: Vec<NodeId>, must_keep: bool },
    /// The trash has the segments that it was merged from.
    Trash,
    /// It is a page, which the footers of its segments can replace.
    Footers,
}

impl DamagedObjects {
    pub(super) fn is_repaired(&self) -> bool {
        self.unrepaired.is_empty()
    }

    /// Undoes all damage, also to the objects that only older restore points need.
    pub(super) fn recover_all(&mut self, cluster: &Cluster) {
        let objects = &cluster.product.store.objects;
        objects.damaged().iter().for_each(|key| objects.recover(key));
        *self = Self::default();
    }

    pub(super) fn check(&mut self, cluster: &Cluster, changes: &[Change]) {
        for change in changes {
            match change {
                Change::Written(key) if key.extension() == Some("segment") => {
                    self.uploads.push(key.clone());
                }
                Change::Spoiled(key) => drop(self.spoiled.insert(key.clone())),
                Change::Deleted(key) => drop(self.spoiled.remove(key)),
                Change::Written(_) => {}
            }
        }
        if !self.spoiled.is_empty() && one_in(SPOILED_RARITY) {
            self.check_spoiled(cluster);
        }
        self.unrepaired.retain(|place, damage| damage.lasts(cluster, *place));
    }

    /// I19: an upload is read back before it is committed.
    fn check_spoiled(&mut self, cluster: &Cluster) {
        // A request that was repeated may have arrived intact, before or after the spoiled one.
        let damaged = cluster.product.store.objects.damaged();
        self.spoiled.retain(|key| damaged.contains(key));
        for place in cluster.product.clients.plan.places() {
            if let Some((_, manifest)) = cluster.manifest(place)
                && let Some(key) = manifest.keys().find(|key| self.spoiled.contains(key))
            {
                fail(format_args!("{key} was damaged on its way, and is committed"));
            }
        }
    }

    pub(super) fn damage(&mut self, cluster: &Cluster, mix: Mix) {
        let objects = &cluster.product.store.objects;
        for key in std::mem::take(&mut self.uploads) {
            if !mix.loses_uploads || !objects.has(&key) || self.spoiled.contains(&key) {
                continue;
            } else if !objects.was_read(&key) {
                self.uploads.push(key);
            } else if one_in(6)
                && let Some((place, damage)) = fresh_upload(cluster, key)
            {
                // The check before an eviction reads only the length.
                self.add(cluster, place, damage, pick(&[Harm::Lost, Harm::Truncated]));
            }
        }
        let kinds: [(bool, Choice); 3] = [
            (mix.damages_segments, held_segment),
            (mix.damages_segments && !mix.collects(), merged_segment),
            (mix.damages_pages, page),
        ];
        for (_, choose) in kinds.into_iter().filter(|(is_on, _)| *is_on && one_in(RARITY)) {
            let place = pick(&cluster.product.clients.plan.places());
            if let Some(damage) = choose(cluster, place) {
                self.add(cluster, place, damage, Harm::draw());
            }
        }
        if mix.damages_tails && one_in(RARITY) {
            damage_tail(cluster);
        }
    }

    fn add(&mut self, cluster: &Cluster, place: Place, damage: Damage, harm: Harm) {
        let objects = &cluster.product.store.objects;
        if !self.unrepaired.contains_key(&place) && objects.has(&damage.key) {
            trace::count(&format!("{} damaged", damage.name()), 1);
            objects.damage(&damage.key, harm);
            self.unrepaired.insert(place, damage);
        }
    }
}

impl Damage {
    fn name(&self) -> &'static str {
        match self.copies {
            Copies::Replicas { must_keep: true, .. } => "fresh segments",
            Copies::Replicas { .. } => "older segments",
            Copies::Trash => "merged segments",
            Copies::Footers => "pages",
        }
    }

    fn lasts(&mut self, cluster: &Cluster, place: Place) -> bool {
        let Some((_, state)) = cluster.tier_state(place) else { return true };
        let version = (state.manifest_version, state.log_start_offset);
        if version < self.version {
            return true;
        }
        let is_new = std::mem::replace(&mut self.version, version) < version;
        let is_passed = state.tiered_end_offset.max(state.log_start_offset) > self.offsets.start;
        if is_new && is_passed && !cluster.is_in_manifest(place, &self.key) {
            trace::count(&format!("{} replaced", self.name()), 1);
            return false;
        }
        // A repeated request may have written it again.
        if !cluster.product.store.objects.damaged().contains(&self.key) {
            return false;
        }
        let Copies::Replicas { holders, must_keep } = &mut self.copies else { return true };
        let (tp, replicas) = whole_replicas(cluster, place, false).unwrap_or_default();
        holders.retain(|node| {
            let is_there = cluster.machines.get(node).is_some_and(|it| it.loss.is_none());
            is_there && replicas.contains(node)
        });
        // A replica that is new or not in sync may continue after the objects, with an empty log.
        *must_keep &= holders.len() == 3 && whole_replicas(cluster, place, true).is_some();
        let start = self.offsets.start.max(state.log_start_offset);
        let has_evicted = |node: &NodeId| {
            cluster
                .local_log(*node, tp)
                .is_some_and(|log| log.local_log_start_offset() > start.max(log.log_start_offset()))
        };
        if let Some(node) = holders.iter().find(|node| *must_keep && has_evicted(node)) {
            fail(format_args!(
                "node {node} has evicted the records of {}, which is lost",
                self.key
            ));
        }
        holders.retain(|node| !has_evicted(node));
        if holders.len() < 2 {
            cluster.product.store.objects.recover(&self.key);
        }
        holders.len() >= 2
    }
}

/// The replicas of a partition. If it `must_be_whole`, only while all are in sync.
fn whole_replicas(
    cluster: &Cluster,
    place: Place,
    must_be_whole: bool,
) -> Option<(TopicPartition, Vec<NodeId>)> {
    let topology = cluster.newest()?.topology();
    let registered = registration(&topology, place).filter(|it| !must_be_whole || is_whole(it))?;
    let replicas = registered.replicas.iter().copied().map(node_id);
    Some((topic_partition(&topology, place)?, replicas.collect()))
}

/// All replicas, if each has these offsets on its disk.
fn holders(cluster: &Cluster, place: Place, offsets: &Range<i64>) -> Option<Vec<NodeId>> {
    let (tp, replicas) = whole_replicas(cluster, place, true)?;
    let holds = |node: &NodeId| {
        cluster.local_log(*node, tp).is_some_and(|log| {
            log.queued_local_log_start_offset() <= offsets.start
                && log.durable_end_offset() >= offsets.end
        })
    };
    replicas.iter().all(holds).then_some(replicas)
}

/// A segment that its leader has read back, and that no broker knows to be committed.
fn fresh_upload(cluster: &Cluster, key: Path) -> Option<(Place, Damage)> {
    let object = cluster.product.store.objects.original(&key)?;
    let footer = decode_footer(object.len() as u64, &object).unwrap();
    let tp = TopicPartition { topic_id: footer.topic_id, partition: footer.partition };
    let (offsets, topology) = (footer.base_offset..footer.end_offset, cluster.newest()?.topology());
    let places = cluster.product.clients.plan.places();
    let place = places.into_iter().find(|place| topic_partition(&topology, *place) == Some(tp))?;
    let mut images = cluster.machines.values().filter_map(|machine| machine.metadata());
    if images.any(|it| it.tables().partition_state(&tp).tiered_end_offset > offsets.start) {
        return None;
    }
    let copies = Copies::Replicas { holders: holders(cluster, place, &offsets)?, must_keep: true };
    Some((place, Damage { key, offsets, version: (0, 0), copies }))
}

/// One of the segments of a manifest for which `copies` finds some.
fn segment(
    cluster: &Cluster,
    place: Place,
    copies: impl Fn(&SegmentEntry) -> Option<Copies>,
) -> Option<Damage> {
    let (state, manifest) = cluster.manifest(place)?;
    let damage = |(key, entry): (Path, SegmentEntry)| {
        let (offsets, version) =
            (entry.base_offset..entry.end_offset, (state.manifest_version, state.log_start_offset));
        Some(Damage { key, offsets, version, copies: copies(&entry)? })
    };
    any_of(manifest.segments.into_iter().filter_map(damage).collect())
}

fn any_of<T>(mut all: Vec<T>) -> Option<T> {
    (!all.is_empty()).then(|| all.swap_remove(random::range(0..all.len())))
}

fn held_segment(cluster: &Cluster, place: Place) -> Option<Damage> {
    segment(cluster, place, |entry| {
        let holders = holders(cluster, place, &(entry.base_offset..entry.end_offset))?;
        Some(Copies::Replicas { holders, must_keep: false })
    })
}

/// Consumers read such a segment from the bucket, and have to wait for its repair.
fn merged_segment(cluster: &Cluster, place: Place) -> Option<Damage> {
    let (objects, topology) = (&cluster.product.store.objects, cluster.newest()?.topology());
    let (keys, tp) = (Keys::new(topology.cluster_id), topic_partition(&topology, place)?);
    let epoch = registration(&topology, place)?.leader_epoch;
    let is_intact = !objects.damaged().iter().any(|key| keys.parse(tp, key).is_some());
    let is_of_this_life = |key: &Path| match keys.parse(tp, key) {
        Some(ParsedKey::Segment { leader_epoch, .. }) => is_same_life(leader_epoch, epoch),
        _ => true,
    };
    let has_sources = is_intact && objects.keys().iter().all(is_of_this_life);
    segment(cluster, place, |entry| {
        (has_sources && !entry.merged.is_empty()).then_some(Copies::Trash)
    })
}

fn page(cluster: &Cluster, place: Place) -> Option<Damage> {
    let (state, manifest) = cluster.manifest(place)?;
    let key = any_of(manifest.pages)?;
    let version = (state.manifest_version, state.log_start_offset);
    Some(Damage { key, offsets: 0..0, version, copies: Copies::Footers })
}

/// One of the newest tails, whose records the leaders upload again if a point needs them.
fn damage_tail(cluster: &Cluster) {
    let objects = &cluster.product.store.objects;
    let mut tails = objects.keys();
    tails.retain(|key| key.extension() == Some("tail"));
    tails.sort_by(|one, other| other.filename().cmp(&one.filename()));
    tails.truncate(8);
    if let Some(key) = any_of(tails) {
        trace::count("tails damaged", 1);
        objects.damage(&key, Harm::draw());
    }
}
