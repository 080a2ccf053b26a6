//! The progress indicator of long-running commands.

use std::io::{self, IsTerminal as _};
use std::time::{Duration, Instant};

use super::output::overwrite;

/// Time between two updates of a count of records.
const PERIOD: Duration = Duration::from_secs(1);

/// A line on standard error that is overwritten, and removed at the end. It is hidden if standard
/// error is not a terminal.
#[derive(Debug, Default)]
pub(super) struct ProgressLine {
    is_shown: bool,
}

impl ProgressLine {
    pub(super) fn show(&mut self, text: &str) {
        self.is_shown = io::stderr().is_terminal();
        if self.is_shown {
            overwrite(&format!("{text} "));
        }
    }

    pub(super) fn clear(&mut self) {
        if std::mem::take(&mut self.is_shown) {
            overwrite("");
        }
    }
}

impl Drop for ProgressLine {
    fn drop(&mut self) {
        self.clear();
    }
}

/// Counts records on a [`ProgressLine`], unless they are printed to the terminal or typed there.
#[derive(Debug)]
pub(super) struct Progress {
    started: Instant,
    shown: Instant,
    records: u64,
    line: Option<ProgressLine>,
}

impl Progress {
    pub(super) fn new(uses_terminal: bool) -> Self {
        let now = Instant::now();
        let line = (!uses_terminal && io::stderr().is_terminal()).then(ProgressLine::default);
        Self { started: now, shown: now, records: 0, line }
    }

    pub(super) fn add(&mut self, records: u64) {
        self.records += records;
        if let Some(line) = &mut self.line
            && self.shown.elapsed() >= PERIOD
        {
            self.shown = Instant::now();
            let per_second = self.records as f64 / self.started.elapsed().as_secs_f64();
            line.show(&format!("{} records, {per_second:.0} per second", self.records));
        }
    }
}
