//! The suites and seeds that CI runs, from the file `tests/gate`.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};

use crate::suite::{Class, Suite};
use crate::suites::find;

/// Suites by seed. The seeds run one after another.
pub(crate) type Rounds = BTreeMap<u64, Vec<&'static Suite>>;

pub(crate) fn rounds() -> Result<Rounds> {
    parse(include_str!("../gate")).context("in tests/gate")
}

fn parse(text: &str) -> Result<Rounds> {
    let mut rounds = Rounds::new();
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let mut words = line.split_whitespace();
        let Some(seed) = words.next() else {
            continue;
        };
        let seed = seed.parse().with_context(|| format!("`{line}` must start with a seed"))?;
        let suites = rounds.entry(seed).or_default();
        for name in words {
            let suite = find(name)?;
            ensure!(suite.class != Class::Timed, "`{name}` depends on the machine's speed");
            ensure!(suites.iter().all(|other| other.name != name), "`{seed} {name}` is repeated");
            suites.push(suite);
        }
    }
    Ok(rounds)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_with_the_same_seed_form_one_round() {
        let rounds = parse("# Comment\n1 tidy\n\n7 crash\n1 crash\n").unwrap();
        let names = |seed| rounds[&seed].iter().map(|suite| suite.name).collect::<Vec<_>>();
        assert_eq!((names(1), names(7)), (vec!["tidy", "crash"], vec!["crash"]));
    }

    #[test]
    fn timed_unknown_and_repeated_suites_are_refused() {
        for text in ["1 stall", "1 nosuch", "1 tidy\n1 tidy", "tidy"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }
}
