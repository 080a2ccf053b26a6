//! Earlier results, so that `tests/run full` can be resumed, and so that plain `tests/run` can
//! leave out suites whose [files have not changed](When::Changed).
//!
//! A result is kept by seed and by the content of all [code](workspace::code) and the suite's
//! inputs. Suites run the whole broker, so they depend on every crate and on `Cargo.lock`. The file
//! is in cargo's target directory.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::PathBuf;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use strandline_harness::broker::test_variables;
use strandline_harness::workspace;

use crate::suite::{Amount, Outcome, Suite, When};

/// The suites that have passed before this run.
#[derive(Debug)]
pub(crate) struct Results {
    lines: Vec<Line>,
    /// By suite, a name for the content of its files. Suites with uncommitted changes have none.
    contents: BTreeMap<&'static str, String>,
}

/// One line of the file: a suite that passed.
#[derive(Debug, Serialize, Deserialize)]
struct Line {
    suite: String,
    content: String,
    seed: u64,
}

impl Results {
    pub(crate) fn open(suites: &[&'static Suite], amount: Amount) -> Result<Self> {
        let code = workspace::code()?;
        let mut contents = BTreeMap::new();
        // A run with other checks or programs neither reuses nor keeps a result.
        if test_variables().next().is_some() {
            return Ok(Self { lines: Vec::new(), contents });
        }
        for suite in
            suites.iter().filter(|suite| amount == Amount::Full || suite.when == When::Changed)
        {
            let paths = code.iter().map(String::as_str).chain(suite.inputs.iter().copied());
            let content = workspace::content_of(&paths.collect::<Vec<_>>())?;
            // A pass of the short form says nothing about the long one.
            contents.extend(content.map(|content| (suite.name, format!("{amount:?} {content}"))));
        }
        let text = match std::fs::read_to_string(path()) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => String::new(),
            read => read.context("failed to read earlier results")?,
        };
        let lines = text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
        Ok(Self { lines, contents })
    }

    /// A seed with which `suite` passed on the same files. If `wanted` names one, only that counts.
    pub(crate) fn passed_with(&self, suite: &Suite, wanted: Option<u64>) -> Option<u64> {
        let content = self.contents.get(suite.name)?;
        let lines = self.lines.iter();
        let same = lines.filter(|line| line.suite == suite.name && line.content == *content);
        same.map(|line| line.seed).find(|seed| wanted.is_none_or(|wanted| wanted == *seed))
    }

    /// Keeps the result of a suite that passed completely on committed files.
    pub(crate) fn keep(&self, suite: &Suite, seed: u64, outcome: &Outcome) -> Result<()> {
        let is_complete = outcome.failures.is_empty() && outcome.skipped.is_empty();
        let Some(content) = self.contents.get(suite.name).filter(|_| is_complete) else {
            return Ok(());
        };
        let line = Line { suite: suite.name.to_owned(), content: content.clone(), seed };
        let text = serde_json::to_string(&line)? + "\n";
        let mut file = std::fs::OpenOptions::new().append(true).create(true).open(path())?;
        file.write_all(text.as_bytes()).context("failed to keep a result")
    }
}

fn path() -> PathBuf {
    workspace::build_root().join("target/test-results.jsonl")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::suites::SUITES;

    #[test]
    fn a_result_counts_only_for_its_files_and_for_a_seed_that_is_asked_for() {
        let suite = &SUITES[0];
        let line =
            |content: &str, seed| Line { suite: suite.name.into(), content: content.into(), seed };
        let lines = vec![line("old", 1), line("new", 2)];
        let results = Results { lines, contents: [(suite.name, "new".to_owned())].into() };
        let found = [None, Some(1), Some(2)].map(|wanted| results.passed_with(suite, wanted));
        assert_eq!(found, [Some(2), None, Some(2)]);
    }
}
