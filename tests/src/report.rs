//! The closing table: the time of each suite beside its budget, and what failed or was skipped.

use std::time::Duration;

use strandline_harness::say;

use crate::suite::{Amount, Outcome, Suite};

/// The outcomes of a run.
#[derive(Debug)]
pub(crate) struct Report {
    /// In CI everything must run, so whatever is skipped counts as failed.
    skips_fail: bool,
    /// Each suite that ran, with its seed.
    rows: Vec<(&'static Suite, u64, Outcome)>,
    /// Suites that did not run, each with the seed of its earlier result.
    reused: Vec<(&'static Suite, u64)>,
}

impl Report {
    pub(crate) const fn new(skips_fail: bool) -> Self {
        Self { skips_fail, rows: Vec::new(), reused: Vec::new() }
    }

    pub(crate) fn add(&mut self, suite: &'static Suite, seed: u64, mut outcome: Outcome) {
        if self.skips_fail {
            let skipped = outcome.skipped.drain(..);
            outcome.failures.extend(skipped.map(|skip| format!("skipped with CI=true: {skip}")));
        }
        self.rows.push((suite, seed, outcome));
    }

    pub(crate) fn add_reused(&mut self, suite: &'static Suite, seed: u64) {
        self.reused.push((suite, seed));
    }

    pub(crate) fn is_success(&self) -> bool {
        self.rows.iter().all(|(.., outcome)| outcome.failures.is_empty())
    }

    /// `build` is the part of `total` before the first suite.
    pub(crate) fn print(&mut self, amount: Amount, build: Duration, total: Duration) {
        self.rows.sort_by_key(|(suite, ..)| suite.name);
        say(
            "\nsuite                   class      passed  failed  skipped  seconds  budget  CPU seconds",
        );
        for (suite, _, outcome) in &self.rows {
            let Outcome { passed, failures, skipped, elapsed, cpu } = outcome;
            let (failed, skipped, seconds) = (failures.len(), skipped.len(), elapsed.as_secs());
            let has_budget = amount == Amount::Ci;
            let budget = if has_budget { suite.budget_seconds.to_string() } else { "-".into() };
            let is_over = has_budget && seconds > suite.budget_seconds;
            say(format_args!(
                "{:<24}{:<10}{passed:>7}{failed:>8}{skipped:>9}{seconds:>9}{budget:>8}{:>13}{}",
                suite.name,
                suite.class.name(),
                cpu.as_secs(),
                if is_over { "  over budget" } else { "" }
            ));
        }
        for (suite, seed) in &self.reused {
            say(format_args!("{:<24}reused from a run on the same files, seed {seed}", suite.name));
        }
        let [build, total] = [build, total].map(|time| time.as_secs_f64() / 60.0);
        say(format_args!("{total:.1} min in all, {build:.1} of them to build and install."));
        let full = if amount == Amount::Full { "full " } else { "" };
        for (suite, seed, outcome) in &self.rows {
            for skip in &outcome.skipped {
                say(format_args!("SKIPPED {}: {skip}", suite.name));
            }
            for failure in &outcome.failures {
                let first_line = failure.lines().next().unwrap_or_default();
                say(format_args!("FAILED {}: {first_line}", suite.name));
            }
            if !outcome.failures.is_empty() {
                say(format_args!("  repeat it with: tests/run {full}{} --seed {seed}", suite.name));
            }
        }
        say(self.closing_line());
    }

    fn closing_line(&self) -> String {
        let outcomes = || self.rows.iter().map(|(.., outcome)| outcome);
        let passed: u64 = outcomes().map(|outcome| outcome.passed).sum();
        let failed: usize = outcomes().map(|outcome| outcome.failures.len()).sum();
        let skipped: usize = outcomes().map(|outcome| outcome.skipped.len()).sum();
        let mut line = format!("{passed} passed, {failed} failed");
        for (count, what) in [(skipped, "skipped"), (self.reused.len(), "suites reused")] {
            if count > 0 {
                line = format!("{line}, {count} {what}");
            }
        }
        line
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::suites::SUITES;

    #[test]
    fn a_reused_suite_does_not_count_as_passed() {
        let mut report = Report::new(true);
        SUITES[..2].iter().for_each(|suite| report.add_reused(suite, 7));
        assert_eq!(report.closing_line(), "0 passed, 0 failed, 2 suites reused");
    }

    #[test]
    fn a_skip_is_counted_and_fails_only_in_ci() {
        for (is_ci, line) in
            [(false, "2 passed, 0 failed, 1 skipped"), (true, "2 passed, 1 failed")]
        {
            let mut report = Report::new(is_ci);
            let skipped = vec!["needs root".to_owned()];
            report.add(&SUITES[0], 7, Outcome { passed: 2, skipped, ..Outcome::default() });
            assert_eq!((report.is_success(), &*report.closing_line()), (!is_ci, line));
        }
    }
}
