//! Decides how a journal makes room, if it treats uploaded records as a cache. No I/O.
//!
//! | when | then |
//! |---|---|
//! | live records take more than the target share | the oldest uploaded ones are dropped |
//! | dead bytes fill the files | the same, until copy-forward begins while it is cheap |
//! | records that wait for upload exceed their budget | their segments are sealed early |
//! | they fill the disk all the same | their producers are throttled |

use std::collections::VecDeque;
use std::time::Duration;

use strandline_log::LocalPart;

/// The smallest segment that is sealed early.
const SEAL_BYTES_MIN: u64 = 64 << 10;
/// Throttled producers would take this long to fill the remaining space: a second for each GiB of
/// capacity, within these bounds.
const HORIZON_SECONDS: (u64, u64) = (4, 600);
/// The time over which growth is measured, and the least that is meaningful.
const GROWTH_WINDOW: Duration = Duration::from_secs(600);
const GROWTH_WINDOW_MIN: Duration = Duration::from_secs(5);

/// The space of a journal, in bytes. See [`strandline_log::JournalStats`].
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Disk {
    pub(super) capacity: u64,
    pub(super) room: u64,
    pub(super) reserve: u64,
    pub(super) files: u64,
    pub(super) live: u64,
    /// `tier.local.disk.percent`
    pub(super) percent: u64,
    /// Of the live bytes, those that are uploaded and may go, and those that are to be uploaded.
    pub(super) uploaded: u64,
    pub(super) waiting: u64,
}

/// What the leader of a partition is to do, because a replica's disk is short of space.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct UploadLimit {
    /// The active segment is sealed from this size on.
    pub(crate) seal_bytes: u64,
    /// The bytes per second that producers may write.
    pub(crate) produce_rate: Option<u64>,
}

impl Disk {
    fn target(&self) -> u64 {
        self.capacity / 100 * self.percent
    }

    /// The bytes that can never leave the disk.
    fn pinned(&self) -> u64 {
        self.live.saturating_sub(self.uploaded + self.waiting)
    }

    /// The bytes that may wait for upload. The rest of the space is for an outage of the store.
    fn budget(&self) -> u64 {
        self.target().min(self.capacity.saturating_sub(self.pinned())) / 4
    }

    /// Whether uploads are behind, although segments are sealed early.
    fn is_behind(&self) -> bool {
        self.waiting > 2 * self.budget()
    }

    /// The uploaded bytes to drop now. They are a tenth more than needed, so that it is not done for
    /// every file.
    pub(super) fn excess(&self) -> u64 {
        let mut goal = self.target();
        // A few pinned records keep a whole file. Copy-forward frees such files once they are twice
        // as large as the live bytes, and four reserves more.
        let is_clogged = self.files > self.capacity / 100 * 85
            && self.files.saturating_sub(self.live) > self.capacity / 4;
        if is_clogged {
            goal = goal.min(self.files.saturating_sub(4 * self.reserve) / 2);
        }
        if self.percent < 100 && self.live > goal { self.live - goal / 10 * 9 } else { 0 }
    }

    /// The limit for a partition of which `waiting` bytes are to be uploaded, as one of `count`.
    pub(super) fn limit(&self, waiting: u64, count: usize) -> Option<UploadLimit> {
        let seal_bytes = (self.budget() / (2 * count.max(1) as u64)).max(SEAL_BYTES_MIN);
        let is_filling = self.live > self.target() / 2 && self.waiting > self.budget();
        if self.percent >= 100 || !is_filling || waiting < seal_bytes {
            return None;
        }
        let left = self.capacity.saturating_sub(self.pinned() + self.waiting).min(self.room);
        let produce_rate = (self.is_behind() && left < self.capacity / 4).then(|| {
            let rate = left / (self.capacity >> 30).clamp(HORIZON_SECONDS.0, HORIZON_SECONDS.1);
            let share = u128::from(rate) * u128::from(waiting) / u128::from(self.waiting.max(1));
            u64::try_from(share).unwrap_or(u64::MAX).max(1)
        });
        Some(UploadLimit { seal_bytes, produce_rate })
    }
}

/// The uploaded parts of one log, by offset.
#[derive(Debug)]
pub(super) struct Candidate {
    /// Its topic has asked for a local retention.
    pub(super) goes_last: bool,
    pub(super) parts: Vec<LocalPart>,
}

/// For each candidate, the offset below which it is to be dropped, so that `bytes` are freed in the
/// oldest files.
pub(super) fn choose(candidates: &[Candidate], bytes: u64) -> Vec<Option<i64>> {
    let mut order = Vec::new();
    for (index, candidate) in candidates.iter().enumerate() {
        // A copied or compacted part is in a newer file than the parts after it, and no newer.
        let mut age = u64::MAX;
        for part in candidate.parts.iter().rev() {
            age = age.min(part.file);
            order.push((candidate.goes_last, age, part.end_offset, index, part.bytes));
        }
    }
    order.sort_unstable();
    let (mut ends, mut freed) = (vec![None; candidates.len()], 0);
    for (_, _, end_offset, index, part_bytes) in order {
        if freed >= bytes {
            break;
        }
        ends[index] = Some(end_offset);
        freed += part_bytes;
    }
    ends
}

/// Predicts when a disk is full.
#[derive(Debug, Default)]
pub(super) struct Growth {
    /// Times on the monotonic clock, with the pinned and the waiting bytes.
    samples: VecDeque<(Duration, u64, u64)>,
}

/// The net growth in bytes per second, and the seconds until producers are refused.
pub(super) type Forecast = (f64, Option<f64>);

impl Growth {
    /// Adds a measurement. Records that wait for upload count only while uploads do not keep up.
    pub(super) fn forecast(
        &mut self,
        disk: &Disk,
        is_store_down: bool,
        now: Duration,
    ) -> Option<Forecast> {
        // Without eviction, uploaded records stay as well.
        let pinned = if disk.percent < 100 {
            disk.pinned()
        } else {
            disk.live - disk.waiting.min(disk.live)
        };
        if self.samples.back().is_none_or(|(at, ..)| now >= *at + GROWTH_WINDOW_MIN) {
            self.samples.push_back((now, pinned, disk.waiting));
        }
        while self.samples.pop_front_if(|(at, ..)| *at + GROWTH_WINDOW < now).is_some() {}
        let (since, pinned_then, waiting_then) = *self.samples.front()?;
        let span = Some(now - since).filter(|span| *span >= GROWTH_WINDOW_MIN)?;
        let mut grown = pinned as f64 - pinned_then as f64;
        if is_store_down || disk.is_behind() || disk.percent >= 100 {
            grown += disk.waiting as f64 - waiting_then as f64;
        }
        let rate = grown / span.as_secs_f64();
        let left = (disk.capacity + disk.reserve).saturating_sub(pinned + disk.waiting);
        Some((rate, (rate >= 1.0).then(|| left as f64 / rate)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    /// A journal of 100 GiB without dead bytes; sizes are in GiB.
    fn disk(pinned: u64, uploaded: u64, waiting: u64) -> Disk {
        let live = (pinned + uploaded + waiting) * GIB;
        let (capacity, uploaded, waiting) = (100 * GIB, uploaded * GIB, waiting * GIB);
        Disk {
            capacity,
            room: capacity - live,
            reserve: GIB / 4,
            files: live,
            live,
            percent: 50,
            uploaded,
            waiting,
        }
    }

    #[test]
    fn records_are_dropped_above_the_target_and_before_dead_bytes_fill_the_disk() {
        assert_eq!(disk(5, 40, 5).excess(), 0);
        assert_eq!(disk(5, 45, 5).excess() / GIB, 10);
        assert_eq!(Disk { percent: 100, ..disk(5, 90, 5) }.excess(), 0);
        let clogged = Disk { files: 90 * GIB, ..disk(5, 40, 4) };
        assert!(2 * (clogged.live - clogged.excess()) + 4 * clogged.reserve < clogged.files);
        assert_eq!(Disk { percent: 95, ..disk(5, 80, 5) }.excess(), 0);
    }

    #[test]
    fn only_those_who_cause_a_backlog_are_sealed_and_then_throttled() {
        assert_eq!(disk(0, 40, 10).limit(10 * GIB, 1), None);
        let filling = disk(0, 30, 20);
        assert_eq!(filling.limit(19 * GIB, 2).unwrap().produce_rate, None);
        assert_eq!(filling.limit(GIB, 2), None);
        let rate = |waiting| disk(0, 0, waiting).limit(waiting * GIB, 1).unwrap().produce_rate;
        assert_eq!((rate(75), rate(80), rate(95)), (None, Some(GIB / 5), Some(GIB / 20)));
        assert_eq!(disk(0, 0, 90).limit(GIB, 2), None);
        // Uploads keep up, and other topics fill the disk.
        assert_eq!(disk(84, 0, 5).limit(5 * GIB, 1).unwrap().produce_rate, None);
        assert_eq!(Disk { percent: 100, ..disk(0, 0, 95) }.limit(95 * GIB, 1), None);
    }

    #[test]
    fn the_oldest_files_go_first_and_explicit_retentions_last() {
        let log = |goes_last, files: &[u64]| {
            let part =
                |(file, end_offset): (&u64, i64)| LocalPart { file: *file, end_offset, bytes: 10 };
            Candidate { goes_last, parts: files.iter().zip(1..).map(part).collect() }
        };
        // The first part of the second log was copied forward.
        let logs = [log(false, &[3, 5]), log(false, &[9, 2, 6]), log(true, &[1])];
        assert_eq!(choose(&logs, 0), [None, None, None]);
        assert_eq!(choose(&logs, 25), [Some(1), Some(2), None]);
        assert_eq!(choose(&logs, 50), [Some(2), Some(3), None]);
        assert_eq!(choose(&logs, 500), [Some(2), Some(3), Some(1)]);
    }

    #[test]
    fn only_what_cannot_leave_fills_a_disk() {
        let after = |later: Disk, is_store_down| {
            let mut growth = Growth::default();
            assert_eq!(growth.forecast(&disk(10, 10, 2), false, Duration::ZERO), None);
            growth
                .forecast(&later, is_store_down, Duration::from_secs(100))
                .unwrap()
                .1
                .map(f64::round)
        };
        assert_eq!(after(disk(10, 35, 5), false), None);
        assert_eq!(after(disk(20, 10, 2), false), Some(783.0));
        assert_eq!(after(disk(10, 10, 12), true), Some(783.0));
    }
}
