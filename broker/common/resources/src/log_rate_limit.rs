//! Rate-limits log lines, so that persistently misbehaving clients cannot flood the diagnostics and
//! the audit log.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Allows some lines per second; the rest is counted.
#[derive(Debug, Default)]
pub struct LogRateLimit<const PER_SECOND: u64> {
    /// Second in the upper half, lines printed in it in the lower.
    window: AtomicU64,
    suppressed: AtomicU64,
}

impl<const PER_SECOND: u64> LogRateLimit<PER_SECOND> {
    /// Whether to print a line now. If so: how many were not printed before it.
    pub fn admit(&self, now: Duration) -> Option<u64> {
        let second = now.as_secs() << 32;
        let mut admitted = false;
        let _ = self.window.try_update(Ordering::Relaxed, Ordering::Relaxed, |window| {
            let lines = if window & !0xffff_ffff == second { window & 0xffff_ffff } else { 0 };
            admitted = lines < PER_SECOND;
            admitted.then_some(second | (lines + 1))
        });
        if admitted {
            Some(self.suppressed.swap(0, Ordering::Relaxed))
        } else {
            self.suppressed.fetch_add(1, Ordering::Relaxed);
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_prints_a_few_lines_a_second() {
        let limit = LogRateLimit::<5>::default();
        let at = |second: u64| Duration::from_millis(second * 1000 + 300);
        let printed = (0..100).filter(|_| limit.admit(at(7)).is_some()).count();
        assert_eq!(printed, 5);
        assert_eq!(limit.admit(at(8)), Some(95));
    }
}
