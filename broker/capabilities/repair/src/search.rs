//! Asks the copies of a partition for missing offsets, the cheapest first.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

use async_trait::async_trait;
use strandline_protocol::codec::Records;
use strandline_protocol::record_batch::RecordBatch;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_replica::Partition;
use strandline_replica::tier::{NO_STORE, lacks_store};
use strandline_supervisor::host::spawn_blocking;
use strandline_tiering::{
    Copies, ErrorKind, Found, Missing, ProducersAtEnd, Spares, Tier, TierError,
};
use tokio::sync::Mutex;

use crate::discard::Discard;
use crate::history::{History, Trust};
use crate::outcome::{Gap, Outcome, joined};
use crate::peers::{READ_BYTES, nothing_until, read_own};
use crate::records::{CopyAnswer, CopyRequest};
use crate::repairer::Repairer;

/// A place that may have a copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Source {
    Own,
    Replica(i32),
    /// A replica of the topic whose object a clone shares.
    Origin(Uuid, i32),
    Objects,
    Tails,
    Spares,
}

/// Verified batches.
#[derive(Debug)]
pub(crate) struct Copied {
    pub(crate) batches: Vec<RecordBatch>,
    pub(crate) source: Source,
    /// One past the last offset that is compacted there.
    pub(crate) clean_end: i64,
}

/// What a source has at an offset, not verified yet.
struct Offer {
    alternatives: Vec<Vec<RecordBatch>>,
    trust: Trust,
    /// The rest is as a replica says it.
    about: CopyAnswer,
}

/// The search of one attempt.
pub(crate) struct Search<'a> {
    pub(crate) repairer: &'a Repairer,
    pub(crate) partition: &'a Arc<Partition>,
    discard: Option<&'a Discard>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    gaps: Vec<Gap>,
    /// Those among them that wait for a choice about unproven batches.
    unproven: Vec<Gap>,
    /// Sources that have failed, with the reason. They are not asked again.
    failed: HashMap<Source, String>,
    has_listed_tails: bool,
    /// By the origin that is included.
    spares: HashMap<Option<Uuid>, Spares>,
}

impl<'a> Search<'a> {
    pub(crate) fn new(
        repairer: &'a Repairer,
        partition: &'a Arc<Partition>,
        discard: Option<&'a Discard>,
    ) -> Self {
        Self { repairer, partition, discard, state: Mutex::default() }
    }

    pub(crate) fn finish(self, outcome: &mut Outcome) {
        let State { gaps, unproven, .. } = self.state.into_inner();
        outcome.gaps = joined(gaps);
        outcome.unproven = joined(unproven).into_iter().map(|gap| gap.offsets).collect();
    }

    fn tp(&self) -> TopicPartition {
        self.partition.topic_partition()
    }

    pub(crate) fn history(&self, missing: &Missing) -> History {
        History::new(
            self.partition.log().leader_epochs().into_iter().chain(missing.epochs.iter().copied()),
        )
    }

    pub(crate) async fn add_gap(&self, gap: Gap) {
        self.state.lock().await.gaps.push(gap);
    }

    /// As [`Self::find_copy`], but discards what it may, and records any other gap. Returns the end of
    /// that gap as an error.
    pub(crate) async fn resolve(
        &self,
        missing: &Missing,
        without: Option<Source>,
    ) -> Result<Copied, i64> {
        let mut gap = match self.find_copy(missing, without).await {
            Ok(copied) => return Ok(copied),
            Err(gap) => gap,
        };
        // Empty batches in the journal would count as a copy, and replace the unproven ones.
        let awaits_choice = self
            .state
            .lock()
            .await
            .unproven
            .iter()
            .any(|it| it.offsets.start < gap.offsets.end && gap.offsets.start < it.offsets.end);
        if self.discard.is_some_and(|discard| discard.covers(&mut gap))
            && !awaits_choice
            && let Some(batches) = self.filler(missing, &gap.offsets).await
        {
            return Ok(Copied { batches, source: Source::Own, clean_end: 0 });
        }
        let end = gap.offsets.end;
        self.add_gap(gap).await;
        Err(end)
    }

    /// Batches from the start of the missing range, or how far no source has any.
    pub(crate) async fn find_copy(
        &self,
        missing: &Missing,
        without: Option<Source>,
    ) -> Result<Copied, Gap> {
        let (history, offsets) = (self.history(missing), &missing.offsets);
        let mut gap = Gap { offsets: offsets.clone(), obstacle: None, has_copy: false };
        for source in self.sources(missing).into_iter().filter(|it| Some(*it) != without) {
            let Offer { alternatives, trust, about } = match self.offer(source, missing).await {
                Ok(offer) => offer,
                Err(reason) => {
                    gap.obstacle.get_or_insert(reason);
                    continue;
                }
            };
            let mut next = about.next_offset;
            for batches in alternatives {
                let ends = batches.iter().map(|batch| batch.header().end_offset());
                next = ends.filter(|end| *end > offsets.start).fold(next, i64::min);
                let batches = history.accept(batches, offsets, trust);
                if !batches.is_empty() {
                    return Ok(Copied { batches, source, clean_end: about.clean_end });
                }
            }
            if about.is_compacting {
                gap.obstacle = Some(match source {
                    Source::Replica(broker) => format!(
                        "broker {broker} has a copy that it must compact first, and a discard cannot be forced while it runs"
                    ),
                    _ => "a copy exists, and is being compacted before it is used".to_owned(),
                });
                gap.has_copy = true;
            }
            gap.offsets.end = next.clamp(offsets.start + 1, gap.offsets.end);
        }
        Err(gap)
    }

    fn sources(&self, missing: &Missing) -> Vec<Source> {
        let (options, tp) = (&self.repairer.options, self.tp());
        let (topology, own) = (options.metadata.topology(), options.metadata.broker_id());
        let replicas = |topic_id: &Uuid| {
            let replicas = topology.partition(topic_id, tp.partition).map(|it| &*it.replicas);
            // A broker that was removed never returns.
            replicas
                .unwrap_or_default()
                .iter()
                .copied()
                .filter(|id| topology.brokers.contains_key(id))
        };
        let others = replicas(&tp.topic_id).filter(|id| *id != own).map(Source::Replica);
        let mut sources: Vec<_> = [Source::Own].into_iter().chain(others).collect();
        if let Some(origin) = missing.origin.filter(|_| missing.clean_end == 0) {
            sources.extend(replicas(&origin).map(|id| Source::Origin(origin, id)));
        }
        let is_stored = |tier: &Arc<Tier>| {
            self.partition.topic().config().tiered || tier.tiered_end_offset(tp) > 0
        };
        if options.tier.as_ref().is_some_and(is_stored)
            || lacks_store(&options.metadata, self.partition)
        {
            sources.push(Source::Objects);
            if missing.clean_end == 0 && !options.is_read_only {
                sources.extend([Source::Tails, Source::Spares]);
            }
        }
        sources
    }

    async fn offer(&self, source: Source, missing: &Missing) -> Result<Offer, String> {
        let mut state = self.state.lock().await;
        if let Some(reason) = state.failed.get(&source) {
            return Err(reason.clone());
        }
        let (tp, offset) = (self.tp(), missing.offsets.start);
        let asked = CopyRequest {
            topic_id: tp.topic_id,
            partition: tp.partition,
            start_offset: offset,
            end_offset: missing.offsets.end,
            clean_end: missing.clean_end,
        };
        let offer = match (source, &self.repairer.options.tier) {
            // Another part of the disk may be readable.
            (Source::Own, _) => {
                return Ok(Offer::of(read_own(self.partition, &asked).await?, Trust::Current));
            }
            (Source::Replica(broker), _) => {
                let topology = self.repairer.options.metadata.topology();
                let is_in_sync = topology
                    .partition(&tp.topic_id, tp.partition)
                    .is_some_and(|it| it.isr.contains(&broker));
                let trust = if is_in_sync { Trust::Current } else { Trust::Stale };
                self.repairer
                    .read_replica(broker, &asked)
                    .await
                    .map(|answer| Offer::of(answer, trust))
            }
            (Source::Origin(topic_id, broker), _) => {
                let answer =
                    self.repairer.read_replica(broker, &CopyRequest { topic_id, ..asked }).await;
                // The origin may have compacted away what the clone still has.
                answer.map(|answer| Offer::of(CopyAnswer { clean_end: 0, ..answer }, Trust::Loose))
            }
            (_, Some(tier)) => {
                let offer = Box::pin(self.offer_of_store(tier, source, missing, &mut state)).await;
                offer.map_err(|error| error.explain())
            }
            (_, None) => Err(NO_STORE.to_owned()),
        };
        offer.inspect_err(|reason| drop(state.failed.insert(source, reason.clone())))
    }

    async fn offer_of_store(
        &self,
        tier: &Tier,
        source: Source,
        missing: &Missing,
        state: &mut State,
    ) -> Result<Offer, TierError> {
        let (tp, offset) = (self.tp(), missing.offsets.start);
        let (alternatives, next) = match (source, &self.repairer.tails) {
            (Source::Tails, Some(tails)) => {
                if !std::mem::replace(&mut state.has_listed_tails, true) {
                    tails.refresh().await?;
                }
                let (ranges, next) = tails.read(tp, offset).await?;
                (ranges.iter().map(parse).collect(), next)
            }
            (Source::Spares, _) => {
                let spares = match state.spares.entry(missing.origin) {
                    Entry::Occupied(known) => known.into_mut(),
                    Entry::Vacant(new) => {
                        new.insert(tier.spares(tp, missing.origin.as_slice()).await?)
                    }
                };
                (spares.read(offset).await?, spares.next_offset(offset))
            }
            _ => return Ok(Offer::of(self.read_objects(tier, missing).await?, Trust::Current)),
        };
        Ok(Offer { alternatives, trust: Trust::Loose, about: nothing_until(next) })
    }

    async fn read_objects(&self, tier: &Tier, missing: &Missing) -> Result<CopyAnswer, TierError> {
        let (tp, offset) = (self.tp(), missing.offsets.start);
        let stored = tier.range(tp)?.map_or(0..0, |range| range.start_offset..range.end_offset);
        if !stored.contains(&offset) {
            return Ok(nothing_until(
                Some(stored.start).filter(|start| *start > offset).unwrap_or(i64::MAX),
            ));
        }
        let is_clean = tier.dirtiness(tp)?.clean_end_offset >= missing.clean_end;
        let records = match tier.read(tp, offset, READ_BYTES, i64::MAX).await {
            Err(error) if error.kind() == ErrorKind::Corrupt => {
                let object = tier.segments(tp, offset, 1).await.unwrap_or_default().pop();
                return Ok(nothing_until(object.map_or(i64::MAX, |object| object.end_offset)));
            }
            records => records?,
        };
        let answer = nothing_until(i64::MAX);
        Ok(match is_clean {
            true => {
                CopyAnswer { records, clean_end: tier.dirtiness(tp)?.clean_end_offset, ..answer }
            }
            false => CopyAnswer {
                is_compacting: self.partition.topic().config().cleanup_compact,
                ..answer
            },
        })
    }
}

impl Offer {
    fn of(about: CopyAnswer, trust: Trust) -> Self {
        Self { alternatives: vec![parse(&about.records)], trust, about }
    }
}

fn parse(records: &Records) -> Vec<RecordBatch> {
    records.batches().map_while(Result::ok).collect()
}

/// The copies for the repair of the store.
#[async_trait]
impl Copies for Search<'_> {
    async fn find(&self, missing: &Missing) -> Found {
        // Boxed: the future is large.
        match Box::pin(self.resolve(missing, Some(Source::Objects))).await {
            Ok(copied) => Found::Batches(copied.batches),
            Err(end) => Found::Gap(end),
        }
    }

    async fn peek(&self, missing: &Missing) -> Found {
        match Box::pin(self.find_copy(missing, Some(Source::Objects))).await {
            Ok(copied) => Found::Batches(copied.batches),
            Err(gap) => Found::Gap(gap.offsets.end),
        }
    }

    async fn keeps_unproven(&self, missing: &Missing) -> Option<bool> {
        let Err(mut gap) = Box::pin(self.find_copy(missing, Some(Source::Objects))).await else {
            return Some(false);
        };
        let discard = self.discard.filter(|discard| discard.covers(&mut gap));
        let choice = discard.and_then(|discard| discard.keeps_unproven);
        if choice.is_none() {
            gap.offsets = missing.offsets.clone();
            self.add_gap(gap.clone()).await;
            self.state.lock().await.unproven.push(gap);
        }
        choice
    }

    async fn producers(&self, end_offset: i64) -> Option<ProducersAtEnd> {
        let log = Arc::clone(self.partition.log());
        let checkpoint = spawn_blocking(move || log.checkpoint(end_offset)).await.ok()?.ok()?;
        ProducersAtEnd::of(&checkpoint.producers).ok()
    }

    fn origins(&self) -> Vec<Uuid> {
        let topology = self.repairer.options.metadata.topology();
        topology.topic(&self.tp().topic_id).map_or_else(Vec::new, |topic| topic.origins.to_vec())
    }
}
