//! Finds the copies that lose records at their start which the source keeps. Each cluster deletes whole
//! segments of its own, so the copy of a full topic routinely starts a little later.

use std::collections::BTreeMap;
use std::ops::Range;

use strandline_client::EARLIEST;
use strandline_metadata::level;
use strandline_replica::packer;
use strandline_settings::TopicConfig;
use strandline_settings::topic_settings::PACKING_ENABLE;

use super::{Difference, DifferenceKind as Kind, Pair};
use crate::configs::Defaults;
use crate::ends::Bounds;
use crate::groups::SourceGroup;
use crate::session::{REQUESTS_MAX, Session, concurrently};
use crate::sizes::Sizes;
use crate::topics::{Catalog, follows_start};

/// Sizes are estimates, so a copy may lack this part of what the source has to keep. A cluster packs
/// only batches that shrink to half, so a real difference is far larger.
const TOLERANCE: f64 = 0.1;

/// A partition with `retention.bytes`, in both clusters.
#[derive(Debug)]
struct Limited {
    limit: f64,
    source: Range<i64>,
    copy_start: i64,
    /// The bytes of one offset in the source.
    source_density: f64,
    copy_density: f64,
}

impl Limited {
    /// The part of the source's newest `retention.bytes` that the copy keeps, once its own retention
    /// has run. Sizes are taken to be even across offsets.
    fn kept_share(&self) -> f64 {
        let newest = |offsets: i64, density: f64| (offsets as f64).min(self.limit / density);
        let wanted = newest(self.source.end - self.source.start, self.source_density);
        let kept = newest(self.source.end - self.copy_start, self.copy_density);
        if wanted > 0.0 { kept / wanted } else { 1.0 }
    }

    fn loses_records(&self) -> bool {
        let source_bytes = (self.source.end - self.source.start) as f64 * self.source_density;
        let is_far_from_full = source_bytes < self.limit * (1.0 - TOLERANCE);
        (is_far_from_full && self.copy_start > self.source.start)
            || self.kept_share() < 1.0 - TOLERANCE
    }
}

/// What is known about the topic of a pair.
struct Context<'a> {
    pair: &'a Pair,
    config: TopicConfig,
    follows_start: bool,
    source_can_pack: bool,
}

impl Session {
    /// Compares the log starts of the topics that are not writable yet.
    pub(super) async fn start_differences(
        &self,
        pairs: &[Pair],
        catalog: &Catalog,
        defaults: &Defaults<'_>,
    ) -> Vec<Difference> {
        let mut topics = Vec::new();
        for pair in pairs.iter().filter(|pair| !pair.linked.is_open()) {
            let source = catalog.get(pair.linked.name()).and_then(|it| it.configs.as_ref().ok());
            topics.push(Context {
                pair,
                config: self.inner.options.settings.topic(&pair.linked.topic.configs),
                follows_start: follows_start(&pair.linked, defaults),
                source_can_pack: source.is_some_and(|source| source.can_pack),
            });
        }
        let (mut there, mut here) = (Vec::new(), Vec::new());
        for topic in topics.iter().filter(|topic| topic.config.retention_bytes.is_some()) {
            let name = topic.pair.linked.name();
            there.extend(topic.source_can_pack.then(|| self.definition.source_name(name)));
            here.push(name);
        }
        let source_sizes = Box::pin(Sizes::in_source(self, &there)).await;
        let sizes = match (source_sizes, Box::pin(Sizes::here(self, &here)).await) {
            (Ok(source), Ok(copy)) => [source, copy],
            (Err(error), _) | (_, Err(error)) => {
                let detail = format!("cannot read its size: {error}");
                return here
                    .iter()
                    .map(|it| Difference::new(Kind::Unchecked, it, &detail))
                    .collect();
            }
        };
        let mut checks = Vec::new();
        for topic in &topics {
            let count = topic.pair.source.start.len().min(topic.pair.copy.start.len());
            checks.extend(
                (0..).zip(0..count).map(|place| self.start_difference(topic, place, &sizes)),
            );
        }
        concurrently(REQUESTS_MAX, checks).await.into_iter().flatten().collect()
    }

    async fn start_difference(
        &self,
        topic: &Context<'_>,
        (partition, at): (i32, usize),
        sizes: &[Sizes; 2],
    ) -> Option<Difference> {
        let Context { pair, config, .. } = topic;
        let (name, there, here) = (pair.linked.name(), pair.source.start[at], pair.copy.start[at]);
        let starts = format!("starts at offset {here}, and at {there} in the source");
        let difference = |kind, detail| Some(Difference::new(kind, name, detail).at(partition));
        if here < there && topic.follows_start {
            return difference(Kind::Starts, starts);
        }
        let is_explained =
            here <= there || Box::pin(self.has_expired(name, partition, here, config)).await;
        if config.retention_bytes.is_none() {
            return difference(Kind::Starts, starts).filter(|_| !is_explained);
        }
        let Some(mut limited) = self.limited(topic, (partition, at), sizes) else {
            return difference(
                Kind::Unchecked,
                "its leader does not tell its size, and may need an upgrade".to_owned(),
            );
        };
        if is_explained {
            limited.source.start = there.max(here);
        }
        let share = limited.kept_share() * 100.0;
        let detail = match limited.copy_density * (1.0 - TOLERANCE) > limited.source_density {
            true => format!(
                "{starts}; retention.bytes keeps only about {share:.0}% of the source's records \
                 here, where they are not packed. {}, and then delete the topic here so that it is \
                 copied again",
                self.remedy(topic)
            ),
            false => format!("{starts}, which keeps these records within its retention.bytes"),
        };
        difference(Kind::Starts, detail).filter(|_| limited.loses_records())
    }

    /// How a new copy can keep as much as its source. It gets the configs of the source again, so a
    /// change of the present copy would not last.
    fn remedy(&self, topic: &Context<'_>) -> String {
        let is_overridden = topic.pair.linked.topic.configs.contains_key(PACKING_ENABLE.name);
        let topology = self.inner.options.metadata.topology();
        let packing = if topology.stored_level() < level::PACKING_OF_ALL_TOPICS {
            ", or create a restore point of this cluster, which begins the packing"
        } else if !topic.config.packs && is_overridden {
            ", or set packing.enable=true in the source"
        } else if !topic.config.packs {
            ", or set default.packing.enable=true in this cluster"
        } else if !packer::is_enabled(&topic.config, self.inner.tenant.name(), &topology) {
            ", or have the operator set tenant.packing.enable=true in this cluster"
        } else {
            ""
        };
        format!("Raise retention.bytes in the source{packing}")
    }

    fn limited(
        &self,
        topic: &Context<'_>,
        (partition, at): (i32, usize),
        [source_sizes, copy_sizes]: &[Sizes; 2],
    ) -> Option<Limited> {
        let Pair { linked, source, copy } = topic.pair;
        let density = |sizes: &Sizes, name, bounds: &Bounds| {
            let offsets = (bounds.end[at] - bounds.start[at]).max(1);
            Some(sizes.bytes(name, partition, bounds)? / offsets as f64)
        };
        let copy_density = density(copy_sizes, linked.name(), copy)?;
        let topology = self.inner.options.metadata.topology();
        let copy_packs = topology.stored_level() >= level::PACKING_OF_ALL_TOPICS
            && packer::is_enabled(&topic.config, self.inner.tenant.name(), &topology);
        // A source that hides its sizes may have packed every batch to half its size or less.
        let may_be_smaller = topic.source_can_pack && !copy_packs;
        let assumed = if may_be_smaller { copy_density / 2.0 } else { copy_density };
        let source_name = self.definition.source_name(linked.name());
        Some(Limited {
            limit: topic.config.retention_bytes? as f64,
            source: source.start[at]..source.end[at].min(copy.end[at]),
            copy_start: copy.start[at],
            source_density: density(source_sizes, source_name, source).unwrap_or(assumed),
            copy_density,
        })
    }

    /// Whether the source's records below `start` are older than the retention, or gone by now.
    async fn has_expired(
        &self,
        name: &str,
        partition: i32,
        start: i64,
        config: &TopicConfig,
    ) -> bool {
        let retention = config.retention.and_then(|time| i64::try_from(time.as_millis()).ok());
        let oldest = retention.map_or(0, |ms| self.inner.options.clock.unix_millis() - ms).max(0);
        let kept = self.source.offset_at(self.definition.source_name(name), partition, oldest);
        kept.await.is_ok_and(|first| first.is_none_or(|first| first >= start))
    }

    /// A difference for each partition in which a copied group has not read records that only the
    /// source still has.
    pub(crate) async fn unread_differences(
        &self,
        groups: &[SourceGroup],
        pairs: &[Pair],
    ) -> Vec<Difference> {
        let linked = pairs.iter().filter(|pair| !pair.linked.is_open());
        let pairs: BTreeMap<_, _> =
            linked.map(|pair| (self.definition.source_name(pair.linked.name()), pair)).collect();
        let mut checks = Vec::new();
        for group in groups {
            for (topic, offset) in &group.offsets {
                let (Some(pair), Ok(at)) = (pairs.get(&**topic), usize::try_from(offset.partition))
                else {
                    continue;
                };
                let here = self.offset_here(group, topic, offset.partition);
                let next = offset.offset.max(here.unwrap_or(0));
                if let (Some(there), Some(here)) =
                    (pair.source.start.get(at), pair.copy.start.get(at))
                    && next.max(*there) < *here
                {
                    checks.push(self.unread_difference(group, pair, offset.partition, next..*here));
                }
            }
        }
        concurrently(REQUESTS_MAX, checks).await.into_iter().flatten().collect()
    }

    async fn unread_difference(
        &self,
        group: &SourceGroup,
        pair: &Pair,
        partition: i32,
        unread: Range<i64>,
    ) -> Option<Difference> {
        let name = pair.linked.name();
        let topic = self.definition.source_name(name);
        // The copy may have followed a deletion in the source since its start was read.
        let start = Box::pin(self.source.offset_at(topic, partition, EARLIEST)).await;
        let unread = unread.start.max(start.ok().flatten().unwrap_or(0))..unread.end;
        if unread.is_empty()
            || !Box::pin(self.may_have_records(topic, partition, unread.clone())).await
        {
            return None;
        }
        let detail = format!(
            "group {} has not read the offsets {} to {}, which only the source still has; let it \
             read them there first",
            group.id,
            unread.start,
            unread.end - 1
        );
        Some(Difference::new(Kind::Starts, name, detail).at(partition).of(&group.id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_loses_records_only_within_the_newest_bytes_of_the_source() {
        for (case, source, copy_start, densities, loses) in [
            ("a full topic", 0..1_500, 480, [1.0, 1.0], false),
            ("the same, before retention has run here", 0..1_500, 0, [1.0, 1.0], false),
            ("only the copy is packed", 0..1_500, 0, [1.0, 0.2], false),
            ("only the source is packed", 0..2_500, 1_400, [0.2, 1.0], true),
            ("the same, before retention has run here", 0..2_500, 0, [0.2, 1.0], true),
            ("the same, while all records fit here", 0..900, 0, [0.2, 1.0], false),
            ("the limit was lower before", 0..1_500, 900, [1.0, 1.0], true),
            ("the source is far from its limit", 0..500, 1, [1.0, 1.0], true),
            ("an empty partition", 7..7, 7, [0.0, 0.0], false),
            ("an empty copy", 0..100, 100, [1.0, 0.0], true),
        ] {
            let [source_density, copy_density] = densities;
            let limited =
                Limited { limit: 1_000.0, source, copy_start, source_density, copy_density };
            assert_eq!(limited.loses_records(), loses, "{case}");
        }
    }
}
