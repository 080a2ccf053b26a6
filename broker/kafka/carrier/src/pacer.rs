//! Decides which frames wait for a carrier, so that those which go directly anyway do not (ADR 0047).
//!
//! Time passes in windows, each of which can become one carrier. A frame waits if its window, or the
//! one before it, has enough bytes. That alone would oscillate with producers that send less while
//! they wait, so nothing waits for a while after the waiting has been in vain several times.

use std::time::Duration;

use crate::outbox::OutboxOptions;

/// After this many windows were gathered in vain since the last carrier, nothing waits for a while.
const MISSES_MAX: u32 = 3;

/// The pause doubles with each further miss, because each of them delays producers.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(16);

/// A [`Pace`] describes this much of the past. It spans the longest pause.
const MEMORY: Duration = Duration::from_secs(20);

/// What a leader has recently done with the records of topics that are to use the bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pace {
    /// None has waited for a carrier.
    Direct,
    /// They wait for carriers.
    Gathering,
    /// Most are sent at once, because too few arrive while they wait.
    Paused,
}

/// The bytes in the current window and in the one before it, whether they have waited or not.
#[derive(Debug, Default)]
pub(crate) struct Volume {
    previous: usize,
    current: usize,
}

impl Volume {
    pub(crate) fn end_window(&mut self) {
        self.previous = std::mem::take(&mut self.current);
    }

    fn reaches(&self, bytes: usize) -> bool {
        self.previous.max(self.current) >= bytes
    }
}

#[derive(Debug)]
pub(crate) struct Pacer {
    options: OutboxOptions,
    /// Of the streams that have enough for a section.
    volume: Volume,
    /// When the current window ends. `None` until it has a frame.
    ends_at: Option<Duration>,
    ended_at: Option<Duration>,
    /// Holds for a whole window, so that the first one after a pause is gathered in full.
    is_paused: bool,
    misses: u32,
    pause: Duration,
    paused_until: Duration,
    waited_at: Option<Duration>,
}

impl Pacer {
    pub(crate) fn new(options: OutboxOptions) -> Self {
        Self {
            options,
            volume: Volume::default(),
            ends_at: None,
            ended_at: None,
            is_paused: false,
            misses: 0,
            pause: Duration::ZERO,
            paused_until: Duration::ZERO,
            waited_at: None,
        }
    }

    pub(crate) fn window_end(&self) -> Option<Duration> {
        self.ends_at
    }

    /// Counts a frame of a stream, and returns whether it waits. After a frame has waited, so do
    /// all others of its stream in this window.
    pub(crate) fn admit(&mut self, stream: &mut Volume, bytes: usize, now: Duration) -> bool {
        if self.ends_at.is_none() {
            // Windows follow each other without gaps, so that the number of requests, and thus their
            // estimate, does not depend on the rhythm of the producers.
            let linger = self.options.linger;
            let start = self.ended_at.filter(|ended| now < *ended + linger).unwrap_or(now);
            self.ends_at = Some(start + linger);
            self.is_paused = now < self.paused_until;
        }
        let section_bytes_min = self.options.section_bytes_min();
        let was_counted = stream.current >= section_bytes_min;
        stream.current += bytes;
        if was_counted {
            self.volume.current += bytes;
        } else if stream.current >= section_bytes_min {
            self.volume.current += stream.current;
        }
        let waits = !self.is_paused
            && self.volume.reaches(self.options.carrier_bytes_min)
            && stream.reaches(section_bytes_min);
        if waits {
            self.waited_at = Some(now);
        }
        waits
    }

    /// `pays_off` tells whether the frames that have waited are enough for a carrier.
    pub(crate) fn end_window(&mut self, pays_off: bool, now: Duration) {
        let was_gathered_in_full =
            !self.is_paused && self.volume.previous >= self.options.carrier_bytes_min;
        if pays_off {
            self.misses = 0;
            self.pause = Duration::ZERO;
        } else if was_gathered_in_full {
            self.misses = self.misses.saturating_add(1);
            if self.misses >= MISSES_MAX {
                self.pause = (self.pause * 2).clamp(PAUSE_MIN, PAUSE_MAX);
                self.paused_until = now + self.pause;
            }
        }
        self.volume.end_window();
        self.ended_at = self.ends_at.take().map(|due| due.min(now));
    }

    pub(crate) fn pace(&self, now: Duration) -> Pace {
        if self.waited_at.is_none_or(|waited| waited + MEMORY <= now) {
            Pace::Direct
        } else if self.misses >= MISSES_MAX {
            Pace::Paused
        } else {
            Pace::Gathering
        }
    }
}
