//! Rounds in which each system has one turn, Kafka with `flush.messages=1` among them.

use anyhow::Result;

use crate::row::{Row, Target};
use crate::system::System;

/// What each system measured, round by round. A system that took no part has nothing.
pub(crate) struct Rounds<T> {
    pub(crate) ours: Vec<T>,
    pub(crate) theirs: Vec<T>,
    pub(crate) flushed: Vec<T>,
}

impl<T> Rounds<T> {
    /// Measures up to three `systems`, given in the order of the fields.
    pub(crate) fn measure(
        systems: &[&dyn System],
        count: usize,
        mut turn_of: impl FnMut(&dyn System) -> Result<T>,
    ) -> Result<Self> {
        let mut measured = [Vec::new(), Vec::new(), Vec::new()];
        for at in order(systems.len(), count) {
            measured[at].push(turn_of(systems[at])?);
        }
        let [ours, theirs, flushed] = measured;
        Ok(Self { ours, theirs, flushed })
    }

    /// The row of one `figure`.
    pub(crate) fn row(
        &self,
        metric: &str,
        unit: &'static str,
        figure: impl Fn(&T) -> f64,
        target: Target<'_>,
    ) -> Row {
        let column = |all: &[T]| all.iter().map(&figure).collect::<Vec<_>>();
        let ours = column(&self.ours);
        Row::new(metric, unit, &ours, &column(&self.theirs), target)
            .with_flushed(&ours, &column(&self.flushed))
    }
}

/// Each round starts with the next system, so that none always has the same place.
pub(crate) fn order(systems: usize, rounds: usize) -> impl Iterator<Item = usize> {
    (0..rounds).flat_map(move |round| (0..systems).map(move |turn| (round + turn) % systems))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_round_starts_with_another_system() {
        assert_eq!(order(2, 3).collect::<Vec<_>>(), [0, 1, 1, 0, 0, 1]);
        assert_eq!(order(3, 3).collect::<Vec<_>>(), [0, 1, 2, 1, 2, 0, 2, 0, 1]);
    }
}
