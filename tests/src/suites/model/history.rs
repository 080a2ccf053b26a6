//! A history: the steps that a seed draws, and their form in a file.

use std::fmt::{self, Display};
use std::str::FromStr;

use anyhow::{Context, Result};
use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};

use super::operations::{OPERATIONS, Operation, Role};

/// This many seeds, from a multiple of it on, share out all operations among them.
pub(super) const ROUND: u64 = 4;

/// The chance that a seed switches on an operation whose turn it is not.
const EXTRA: f64 = 0.15;

/// Steps between the opening and the closing ones, without comparisons.
const STEPS: usize = 24;

/// Steps between two comparisons.
const COMPARE_EVERY: usize = 4;

/// `tier.trash.retention`: restore points expire during the history, or none does.
const RETENTIONS_MS: [i64; 2] = [15_000, 3_600_000];

#[derive(Debug, Clone)]
pub(super) struct History {
    pub(super) retention_ms: i64,
    pub(super) steps: Vec<Step>,
}

/// An operation makes its choices from its own seed and the state that it finds. Any step can
/// therefore be dropped from a history.
#[derive(Debug, Clone, Copy)]
pub(super) struct Step {
    pub(super) operation: &'static Operation,
    pub(super) seed: u64,
}

impl History {
    pub(super) fn draw(seed: u64) -> Result<Self> {
        let mut random = SmallRng::seed_from_u64(seed);
        let with_role = |role| OPERATIONS.iter().filter(move |operation| operation.role == role);
        let mut optional: Vec<_> = with_role(Role::Optional).collect();
        optional.shuffle(&mut SmallRng::seed_from_u64(!(seed / ROUND)));
        let mut chosen = Vec::new();
        for (operation, turn) in optional.into_iter().zip(seed % ROUND..) {
            if random.random_bool(EXTRA) || turn % ROUND == 0 {
                chosen.push(operation);
            }
        }
        let mut opening = vec![named("create")?, named("produce")?];
        for operation in &chosen {
            opening.extend(operation.after.map(named).transpose()?);
        }
        let common: Vec<_> = with_role(Role::Common).collect();
        let mut middle = chosen.clone();
        let turns = common.iter().zip(seed % ROUND..).filter(|(_, turn)| turn % ROUND == 0);
        middle.extend(turns.map(|(operation, _)| *operation));
        while middle.len() < STEPS {
            let from = if random.random_bool(0.6) { &common } else { &chosen };
            middle.extend(from.choose(&mut random));
        }
        middle.shuffle(&mut random);
        let mut operations = opening;
        for some in middle.chunks(COMPARE_EVERY) {
            operations.extend(some);
            operations.push(named("compare")?);
        }
        operations.extend(with_role(Role::Closing));
        let step = |operation| Step { operation, seed: random.random::<u32>().into() };
        let steps = operations.into_iter().map(step).collect();
        Ok(Self { retention_ms: RETENTIONS_MS[usize::from(random.random_bool(0.5))], steps })
    }
}

pub(super) fn named(name: &str) -> Result<&'static Operation> {
    let found = OPERATIONS.iter().find(|operation| operation.name == name);
    found.with_context(|| format!("there is no operation `{name}`"))
}

impl Display for History {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "retention {}", self.retention_ms)?;
        let mut steps = self.steps.iter();
        steps.try_for_each(|step| writeln!(formatter, "{} {}", step.operation.name, step.seed))
    }
}

impl FromStr for History {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let mut history = Self { retention_ms: RETENTIONS_MS[1], steps: Vec::new() };
        for line in text.lines() {
            match line.split_once(' ').with_context(|| format!("`{line}` is not NAME NUMBER"))? {
                ("retention", ms) => history.retention_ms = ms.parse()?,
                (name, seed) => {
                    history.steps.push(Step { operation: named(name)?, seed: seed.parse()? });
                }
            }
        }
        Ok(history)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_round_of_seeds_draws_every_operation() {
        let histories = (ROUND..2 * ROUND).map(|seed| History::draw(seed).unwrap());
        let steps: Vec<_> = histories.flat_map(|history| history.steps).collect();
        for Operation { name, .. } in OPERATIONS {
            assert!(steps.iter().any(|step| step.operation.name == *name), "{name}");
        }
    }

    #[test]
    fn a_saved_history_is_read_as_it_was() {
        let text = History::draw(1).unwrap().to_string();
        assert_eq!(text.parse::<History>().unwrap().to_string(), text);
    }
}
