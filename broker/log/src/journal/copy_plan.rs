//! Which files a copy empties, and how large it becomes.

use std::sync::Arc;

use strandline_protocol::TopicPartition;

use super::logs::Logs;
use crate::format::entry::padded_entry_len;
use crate::format::footer::{FileIndex, cost};
use crate::format::group::GROUP_HEADER_LEN;
use crate::format::round_up;
use crate::format::run::Run;
use crate::partition::extents::Extent;
use crate::store::files::FilePin;

/// A file with more live bytes than this, in thousandths, is copied only when space is short.
pub(super) const LIVE_PERMILLE_MAX: u64 = 500;
/// A copy frees at least this part of the files that it empties.
pub(super) const GAIN_PART: u64 = 64;

/// A file that can be emptied, with what lives in it.
#[derive(Debug)]
pub(super) struct Victim {
    pub(super) pin: FilePin,
    pub(super) index: Arc<FileIndex>,
    /// With the first offset of each that lives.
    runs: Vec<(TopicPartition, i64, Run)>,
    /// Bytes of its entries in a copy.
    entries: u64,
    /// Bytes that it adds to the footer of a copy at most.
    footer: u64,
}

impl Victim {
    /// Looks up the runs of a file that live at least in part.
    pub(super) fn new(logs: &Logs, pin: FilePin, index: Arc<FileIndex>) -> Self {
        let (mut runs, mut footer) = (Vec::new(), 0);
        for row in index.rows() {
            let Some(extents) = live_in(logs, &row.topic_partition, pin.0.number) else {
                continue;
            };
            let known = runs.len();
            let overlaps = |run: &Run, e: &Extent| {
                e.base_offset < run.end_offset() && run.base_offset < e.end_offset
            };
            let live = index.runs(&row).iter().filter_map(|run| {
                let parts = extents.iter().filter(|e| overlaps(&run, e));
                let start = parts.map(|e| e.base_offset.max(run.base_offset)).min()?;
                Some((row.topic_partition, start, run))
            });
            runs.extend(live);
            footer += cost::PARTITION + (runs.len() - known) * cost::RUN;
            if let Some(details) = index.details(&row) {
                let batches: usize = details.producers.iter().map(|p| 1 + p.batches.len()).sum();
                let facts = batches
                    + details.aborted.len()
                    + details.segments.len()
                    + details.compacted.len();
                footer += facts * cost::PRODUCER;
            }
        }
        let entries = runs.iter().map(|(_, _, run)| entry_len(run) as u64).sum();
        Self { pin, index, runs, entries, footer: footer as u64 }
    }

    fn is_mostly_live(&self) -> bool {
        self.pin.0.live_permille() > LIVE_PERMILLE_MAX
    }
}

/// The extents that a log has in a file; `None` without any.
pub(super) fn live_in(logs: &Logs, tp: &TopicPartition, file: u64) -> Option<Vec<Extent>> {
    let extents = logs.get(tp)?.extents_in(file);
    (!extents.is_empty()).then_some(extents)
}

fn entry_len(run: &Run) -> usize {
    padded_entry_len(run.length as usize)
}

/// A run to be copied.
#[derive(Clone, Copy, Debug)]
pub(super) struct RunToCopy {
    pub(super) tp: TopicPartition,
    /// Index of its file among the victims.
    pub(super) victim: usize,
    /// The first offset of the run that lives. Producers are folded in this order.
    start: i64,
    pub(super) run: Run,
}

/// What a copy may be like, in bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct CopyLimits {
    pub(super) block: u64,
    /// Size of a group.
    pub(super) group: usize,
    /// Size of a copy of one file.
    pub(super) one: u64,
    /// Size of a copy of several.
    pub(super) several: u64,
}

/// Files to be emptied into one.
#[derive(Debug)]
pub(super) struct CopyPlan {
    pub(super) victims: Vec<Victim>,
    /// Their live runs in the order of the copy: by partition, then by offset.
    pub(super) items: Vec<RunToCopy>,
    /// Size of the copy.
    pub(super) bytes: u64,
}

impl CopyPlan {
    /// Empties the first of the victims that are worth their cost, and as many of those after it as
    /// fit into the copy.
    pub(super) fn choose(mut victims: Vec<Victim>, limits: CopyLimits) -> Option<Self> {
        while !victims.is_empty() {
            let (mut chosen, estimate) = limits.fill(&victims);
            if limits.gain(&victims, &chosen, estimate) > 0 {
                let (mut items, mut bytes) = limits.lay_out(&victims, &chosen);
                while bytes > limits.size(chosen.len()) && !chosen.is_empty() {
                    let _ = chosen.pop();
                    (items, bytes) = limits.lay_out(&victims, &chosen);
                }
                if limits.gain(&victims, &chosen, bytes) > 0 {
                    let mut index = 0..;
                    victims.retain(|_| index.next().is_some_and(|at| chosen.contains(&at)));
                    return Some(Self { victims, items, bytes });
                }
            }
            // What is small and nearly empty may still be as small as a copy of it.
            let _ = victims.remove(0);
        }
        None
    }

    /// Empties the first of the victims even if that frees nothing, and as many of those after it
    /// as fit into the copy. `None` if there is no room for a copy of the first.
    pub(super) fn at_any_price(mut victims: Vec<Victim>, limits: CopyLimits) -> Option<Self> {
        let (mut chosen, _) = limits.fill(&victims);
        if chosen.first() != Some(&0) {
            chosen = vec![0];
        }
        let (mut items, mut bytes) = limits.lay_out(&victims, &chosen);
        while bytes > limits.size(chosen.len()) {
            let _ = chosen.pop().filter(|last| *last > 0)?;
            (items, bytes) = limits.lay_out(&victims, &chosen);
        }
        let mut index = 0..;
        victims.retain(|_| index.next().is_some_and(|at| chosen.contains(&at)));
        Some(Self { victims, items, bytes })
    }

    /// Bytes that the copy frees.
    pub(super) fn gain(&self) -> u64 {
        let sizes = self.victims.iter().map(|v| v.pin.0.size());
        sizes.sum::<u64>().saturating_sub(self.bytes)
    }
}

impl CopyLimits {
    fn size(&self, victims: usize) -> u64 {
        if victims > 1 { self.several } else { self.one }
    }

    /// Bytes that a copy of some victims frees; 0 if that is not worth its price.
    fn gain(&self, victims: &[Victim], chosen: &[usize], copy: u64) -> u64 {
        let size: u64 = chosen.iter().map(|at| victims[*at].pin.0.size()).sum();
        let gain = size.saturating_sub(copy);
        if gain < (size / GAIN_PART).max(self.block) { 0 } else { gain }
    }

    /// The first victim and those after it that fit as well, by an estimate of the size of the
    /// copy.
    fn fill(&self, victims: &[Victim]) -> (Vec<usize>, u64) {
        let (mut chosen, mut bytes) = (Vec::new(), 0);
        let (mut entries, mut footer) = (0, 0);
        for (at, victim) in victims.iter().enumerate() {
            // A file that is mostly live is copied only if there is nothing better.
            if victim.is_mostly_live() && 2 * bytes > self.several {
                break;
            }
            let groups = (entries + victim.entries) / self.group as u64 + 1;
            let padding = groups * (self.block / 2 + GROUP_HEADER_LEN as u64);
            let more = entries + victim.entries + padding;
            let estimate = self.total(more, footer + victim.footer);
            if estimate > self.size(chosen.len() + 1) {
                continue;
            }
            entries += victim.entries;
            footer += victim.footer;
            bytes = estimate;
            chosen.push(at);
        }
        (chosen, bytes)
    }

    /// The runs of some victims in the order of their copy, and its size.
    fn lay_out(&self, victims: &[Victim], chosen: &[usize]) -> (Vec<RunToCopy>, u64) {
        let mut items = Vec::new();
        for (victim, at) in chosen.iter().enumerate() {
            let runs = victims[*at].runs.iter();
            items.extend(runs.map(|(tp, start, run)| RunToCopy {
                tp: *tp,
                victim,
                start: *start,
                run: *run,
            }));
        }
        items.sort_by_key(|item| (item.tp, item.start));
        let (mut groups, mut group) = (0, GROUP_HEADER_LEN);
        for item in &items {
            let len = entry_len(&item.run);
            if group > GROUP_HEADER_LEN && group + len > self.group {
                groups += round_up(group as u64, self.block);
                group = GROUP_HEADER_LEN;
            }
            group += len;
        }
        groups += round_up(group as u64, self.block);
        let footer = chosen.iter().map(|at| victims[*at].footer).sum();
        (items, self.total(groups, footer))
    }

    /// Size of a file with so many bytes in groups and in its footer.
    fn total(&self, groups: u64, footer: u64) -> u64 {
        let footer = footer + cost::BASE as u64;
        self.block + round_up(groups, self.block) + round_up(footer, self.block)
    }
}
