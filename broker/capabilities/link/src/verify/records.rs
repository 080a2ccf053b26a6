//! Reads a partition in both clusters for a [`Comparison`].

use std::ops::Range;

use anyhow::{Context as _, Result};
use strandline_client::{Client, EARLIEST};
use strandline_replica::Isolation;

use super::comparison::{Comparison, KeyShare, Mismatch, Rule, samples};
use crate::ends;
use crate::entries::BatchLimit;
use crate::reader::{Reader, SAMPLE_BYTES};

/// The number of equal records, or the first difference.
pub(super) type Compared = Result<u64, Mismatch>;

/// The offsets of a partition that both clusters have.
pub(super) struct SharedLog<'a> {
    /// A client and the name of the topic, for the source and for the copy.
    pub(super) sides: [(&'a Client, &'a str); 2],
    pub(super) partition: i32,
    pub(super) offsets: Range<i64>,
    /// False from the first open transaction on. No cluster says which of those records are
    /// committed, so all of them are compared, and the markers too.
    pub(super) is_stable: bool,
    pub(super) is_compacted: bool,
    /// Whether all records are compared, instead of samples.
    pub(super) is_full: bool,
    pub(super) limit: BatchLimit,
}

impl<'a> SharedLog<'a> {
    pub(super) async fn compare(&self) -> Result<Compared> {
        let mut offsets = self.offsets.clone();
        loop {
            let error = match Box::pin(self.compare_within(&offsets)).await {
                Ok(compared) => return Ok(compared),
                Err(error) => error,
            };
            // Retention may have deleted records meanwhile.
            let start = offsets.start;
            for (client, topic) in self.sides {
                let found = Box::pin(client.offset_at(topic, self.partition, EARLIEST)).await?;
                offsets.start = offsets.start.max(found.unwrap_or(0));
            }
            if offsets.start == start {
                return Err(error);
            }
        }
    }

    async fn compare_within(&self, offsets: &Range<i64>) -> Result<Compared> {
        let rule = match (self.is_compacted, self.is_full && self.is_stable) {
            (false, _) => Rule::Records,
            (true, false) => Rule::Overlap,
            (true, true) => Rule::Keys(KeyShare::ALL),
        };
        let mut passes = match self.is_full {
            true => vec![(offsets.clone(), rule)],
            false => samples(offsets).into_iter().map(|sample| (sample, rule)).collect(),
        };
        let mut equal = 0;
        while let Some((offsets, rule)) = passes.pop() {
            let mut comparison = Comparison::new(rule);
            if let Err(mismatch) = self.read(&offsets, &mut comparison).await? {
                return Ok(Err(mismatch));
            }
            if let (Rule::Keys(share), true) = (rule, comparison.is_full()) {
                passes.extend(share.halves().map(|half| (offsets.clone(), Rule::Keys(half))));
                continue;
            }
            if comparison.mismatch().is_some() {
                self.read_later(offsets.end, &mut comparison).await?;
            }
            match comparison.mismatch() {
                Some(mismatch) => return Ok(Err(mismatch)),
                None => equal += comparison.equal,
            }
        }
        Ok(Ok(equal))
    }

    async fn read(
        &self,
        offsets: &Range<i64>,
        comparison: &mut Comparison,
    ) -> Result<Result<(), Mismatch>> {
        let (mut source, mut copy) = (self.reader(0, offsets), self.reader(1, offsets));
        while !comparison.is_full() {
            let next = [source.peek().await?, copy.peek().await?];
            let Some(offset) = next.into_iter().flatten().min() else {
                break;
            };
            if let Err(mismatch) = comparison.add(source.take(offset), copy.take(offset)) {
                return Ok(Err(mismatch));
            }
        }
        Ok(Ok(()))
    }

    /// Adds the records that either cluster has received from `start` on.
    async fn read_later(&self, start: i64, comparison: &mut Comparison) -> Result<()> {
        for side in 0..self.sides.len() {
            let (client, topic) = self.sides[side];
            let stable = ends::of_source_topic(client, topic, Isolation::ReadCommitted).await?;
            let at = usize::try_from(self.partition)?;
            let end = stable.and_then(|stable| stable.get(at).copied());
            let mut reader = self.reader(side, &(start..end.context("a partition has no leader")?));
            while let Some(entry) = reader.peek().await?.and_then(|offset| reader.take(offset)) {
                comparison.supersede(entry);
            }
        }
        Ok(())
    }

    fn reader(&self, side: usize, offsets: &Range<i64>) -> Reader<'a> {
        let (client, topic) = self.sides[side];
        let reader = Reader::new(client, topic, self.partition, offsets.clone()).within(self.limit);
        let reader = if self.is_stable { reader.committed() } else { reader };
        if self.is_full { reader } else { reader.fetching(SAMPLE_BYTES) }
    }
}
