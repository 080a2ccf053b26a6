//! Decides which suite starts next. It does no I/O.

use std::cmp::Reverse;

use crate::suite::{Class, Suite};

/// Slots that one core provides, and that a CPU-bound suite takes. A waiting suite takes one.
const SLOTS_PER_CORE: usize = 2;

/// The suites that have not finished.
#[derive(Debug)]
pub(crate) struct Schedule<'a> {
    waiting: Vec<&'a Suite>,
    running: Vec<&'a Suite>,
    slots: usize,
}

impl<'a> Schedule<'a> {
    /// Long suites start first, so that the run does not end with one of them alone.
    pub(crate) fn new(mut suites: Vec<&'a Suite>, cores: usize) -> Self {
        suites.sort_by_key(|suite| (suite.class, Reverse(suite.budget_seconds)));
        Self { waiting: suites, running: Vec::new(), slots: cores.max(1) * SLOTS_PER_CORE }
    }

    /// A suite that may start now. It counts as running until it is [finished](Self::finish).
    pub(crate) fn start_next(&mut self) -> Option<&'a Suite> {
        let at = self.waiting.iter().position(|suite| self.has_room_for(suite.class))?;
        let suite = self.waiting.remove(at);
        self.running.push(suite);
        Some(suite)
    }

    pub(crate) fn finish(&mut self, name: &str) {
        self.running.retain(|suite| suite.name != name);
    }

    /// Seconds that all suites take if each needs its whole budget.
    pub(crate) fn estimate_seconds(mut self) -> u64 {
        let (mut now, mut ends) = (0, Vec::new());
        loop {
            while let Some(suite) = self.start_next() {
                ends.push((Reverse(now + suite.budget_seconds), suite.name));
            }
            ends.sort_unstable();
            let Some((Reverse(end), name)) = ends.pop() else {
                return now;
            };
            self.finish(name);
            now = end;
        }
    }

    fn has_room_for(&self, class: Class) -> bool {
        let taken = |of: Option<Class>| -> usize {
            let classes = self.running.iter().map(|suite| suite.class);
            classes.filter(|class| of.is_none_or(|of| of == *class)).map(|c| self.size(c)).sum()
        };
        // CPU-bound suites use every core they get, so half of the slots stay with the others.
        let is_crowded = class == Class::Cpu && taken(Some(Class::Cpu)) * 2 >= self.slots;
        !is_crowded && taken(None) + self.size(class) <= self.slots
    }

    const fn size(&self, class: Class) -> usize {
        match class {
            Class::Cpu => SLOTS_PER_CORE,
            Class::Waiting => 1,
            Class::Exclusive | Class::Timed => self.slots,
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::SmallRng;
    use rand::{RngExt, SeedableRng};

    use super::*;
    use crate::suites::SUITES;

    #[test]
    fn every_suite_runs_once_and_exclusive_ones_run_alone() {
        for seed in 0..200 {
            let mut random = SmallRng::seed_from_u64(seed);
            let cores = random.random_range(1..=8);
            let mut schedule = Schedule::new(SUITES.iter().collect(), cores);
            let (mut running, mut finished) = (Vec::<&Suite>::new(), 0);
            loop {
                running.extend(std::iter::from_fn(|| schedule.start_next()));
                if running.is_empty() {
                    break;
                }
                let count = |class| running.iter().filter(|suite| suite.class == class).count();
                let alone = count(Class::Exclusive) + count(Class::Timed);
                assert!(alone == 0 || running.len() == 1, "seed {seed}");
                assert!(count(Class::Cpu) <= cores.div_ceil(2), "seed {seed}");
                assert!(count(Class::Cpu) * 2 + count(Class::Waiting) <= cores * 2, "seed {seed}");
                schedule.finish(running.swap_remove(random.random_range(0..running.len())).name);
                finished += 1;
            }
            assert_eq!(finished, SUITES.len(), "seed {seed}");
        }
    }

    #[test]
    fn estimate_overlaps_all_but_exclusive_suites() {
        let suite =
            |name, class, budget_seconds| Suite { name, class, budget_seconds, ..SUITES[0] };
        let suites = [
            suite("a", Class::Cpu, 100),
            suite("b", Class::Waiting, 60),
            suite("c", Class::Waiting, 70),
            suite("d", Class::Exclusive, 5),
        ];
        assert_eq!(Schedule::new(suites.iter().collect(), 2).estimate_seconds(), 105);
    }
}
