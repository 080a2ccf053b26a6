//! The sticky assignor: a pure function from members and tasks to targets. Active tasks are spread evenly and stay where they
//! are if they can. One that has to move waits at its member until a warm-up has copied its state.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use strandline_protocol::codec::StrBytes;

use super::member::Member;
use super::options::StreamsOptions;
use super::tasks::{Role, Task, Tasks};
use super::topology::ConfiguredTopology;

pub(super) const NAME: &str = "sticky";

/// The input of the assignor. Members are known by their index.
pub(super) struct Assignor<'a> {
    pub(super) topology: &'a ConfiguredTopology,
    pub(super) options: &'a StreamsOptions,
    pub(super) members: Vec<&'a Member>,
    pub(super) is_caught_up: &'a dyn Fn(&Member, &Task) -> bool,
    pub(super) on_disk: OnDisk<'a>,
}

/// The offsets of the state that each process has reported, by process id. Its members share the
/// state directory, which outlives them.
pub(super) type OnDisk<'a> = BTreeMap<&'a StrBytes, BTreeMap<&'a Task, i64>>;

/// The members that have each task in their target.
type Holders<'a> = BTreeMap<&'a Task, Vec<usize>>;

impl Assignor<'_> {
    /// The new target of each member, in their order.
    pub(super) fn assign(&self) -> Vec<Tasks> {
        if self.members.is_empty() {
            return Vec::new();
        }
        let (mut owners, mut copies) = (BTreeMap::new(), Holders::new());
        for (member, at) in self.members.iter().zip(0..) {
            for (task, role) in &member.target {
                match role {
                    Role::Active => drop(owners.insert(task, at)),
                    Role::Standby | Role::Warmup => copies.entry(task).or_default().push(at),
                }
            }
        }
        let mut planned = self.place(&owners, &copies);
        let before: BTreeMap<Task, usize> = holders(&planned).collect();
        self.balance(&mut planned);
        let mut targets = vec![Tasks::new(); self.members.len()];
        let mut waiting = Vec::new();
        for (task, to) in holders(&planned) {
            let from = before[&task];
            // Without an owner or a copy there is no state that could be used meanwhile.
            let has_state = owners.contains_key(&task)
                || copies.get(&task).is_some_and(|copies| copies.contains(&from))
                || self.offset_on_disk(from, &task).is_some();
            let waits = has_state && self.needs_warmup(&task, from, to);
            targets[if waits { from } else { to }].insert(task.clone(), Role::Active);
            waiting.extend(waits.then_some((task, to)));
        }
        // Warm-ups that have begun continue.
        waiting.sort_by_key(|(task, to)| !self.members[*to].target.contains_key(task));
        for (task, to) in waiting.into_iter().take(self.options.warmups) {
            targets[to].insert(task, Role::Warmup);
        }
        self.add_standbys(&mut targets, &copies);
        targets
    }

    /// Leaves tasks with their owners. Others go to a member with a copy, then to one with the
    /// newest state on its disk, and otherwise to the one with the fewest tasks.
    fn place(&self, owners: &BTreeMap<&Task, usize>, copies: &Holders<'_>) -> Vec<BTreeSet<Task>> {
        let mut planned = vec![BTreeSet::new(); self.members.len()];
        let mut homeless = Vec::new();
        for task in self.topology.all_tasks() {
            let copy = || {
                let rank = |at: &&usize| {
                    (!(self.is_caught_up)(self.members[**at], &task), planned[**at].len())
                };
                copies.get(&task)?.iter().min_by_key(rank)
            };
            match owners.get(&task).or_else(copy) {
                Some(at) => drop(planned[*at].insert(task)),
                None => homeless.push(task),
            }
        }
        let reporters = self.reporters();
        homeless.retain(|task| {
            let rank =
                |at: &&usize| (Reverse(self.offset_on_disk(**at, task)), planned[**at].len());
            let best = reporters.get(task).and_then(|members| members.iter().min_by_key(rank));
            best.map(|at| planned[*at].insert(task.clone())).is_none()
        });
        let mut loads = loads(&planned);
        for task in homeless {
            if let Some((load, at)) = loads.pop_first() {
                planned[at].insert(task);
                loads.insert((load + 1, at));
            }
        }
        planned
    }

    /// The members whose process has state of each task on its disk.
    fn reporters(&self) -> Holders<'_> {
        let mut reporters = Holders::new();
        for (member, at) in self.members.iter().zip(0..) {
            for task in self.tasks_on_disk(member) {
                reporters.entry(task).or_default().push(at);
            }
        }
        reporters
    }

    fn tasks_on_disk(&self, member: &Member) -> impl Iterator<Item = &Task> {
        self.on_disk.get(&member.process_id).into_iter().flat_map(BTreeMap::keys).copied()
    }

    fn offset_on_disk(&self, at: usize, task: &Task) -> Option<i64> {
        self.on_disk.get(&self.members[at].process_id)?.get(task).copied()
    }

    /// Moves tasks from the fullest member to the emptiest, until they differ by one at most.
    fn balance(&self, planned: &mut [BTreeSet<Task>]) {
        let mut loads = loads(planned);
        // Taken from the end, these come from one subtopology after the other: subtopologies differ in their work.
        let by_partition = |tasks: &BTreeSet<Task>| {
            let mut tasks: Vec<Task> = tasks.iter().cloned().collect();
            tasks.sort_by_key(|(_, partition)| *partition);
            tasks
        };
        let mut spare: Vec<Vec<Task>> = planned.iter().map(by_partition).collect();
        let mut copied: Vec<Vec<&Task>> = self.members.iter().map(|m| self.copies_of(m)).collect();
        while let (Some(&(least, to)), Some(&(most, from))) = (loads.first(), loads.last())
            && most > least + 1
        {
            let copy = copied[to].iter().position(|task| planned[from].contains(*task));
            let task = copy.map(|at| copied[to].remove(at).clone()).or_else(|| {
                std::iter::from_fn(|| spare[from].pop()).find(|task| planned[from].contains(task))
            });
            let Some(task) = task else { break };
            planned[from].remove(&task);
            planned[to].insert(task);
            loads.remove(&(least, to));
            loads.remove(&(most, from));
            loads.extend([(least + 1, to), (most - 1, from)]);
        }
    }

    /// The copies that a member has, the most useful ones first.
    fn copies_of<'m>(&'m self, member: &'m Member) -> Vec<&'m Task> {
        let mut copies: Vec<_> =
            member.target.iter().filter(|(_, r)| **r != Role::Active).collect();
        copies.sort_by_key(|(task, role)| {
            (!(self.is_caught_up)(member, task), **role != Role::Warmup)
        });
        copies.into_iter().map(|(task, _)| task).chain(self.tasks_on_disk(member)).collect()
    }

    fn needs_warmup(&self, task: &Task, from: usize, to: usize) -> bool {
        self.options.warmups > 0
            && self.topology.is_stateful(task)
            && self.members[from].process_id != self.members[to].process_id
            && !(self.is_caught_up)(self.members[to], task)
    }

    /// Each standby goes to another process, with other tags if there is one.
    fn add_standbys(&self, targets: &mut [Tasks], former: &Holders<'_>) {
        if self.options.standbys == 0 {
            return;
        }
        let mut holders: BTreeMap<Task, Vec<usize>> = BTreeMap::new();
        for (target, at) in targets.iter().zip(0..) {
            for task in target.keys().filter(|task| self.topology.is_stateful(task)) {
                holders.entry(task.clone()).or_default().push(at);
            }
        }
        let share = (holders.len() * self.options.standbys).div_ceil(self.members.len());
        let mut counts = vec![0; self.members.len()];
        for (task, mut holders) in holders {
            while holders.len() <= self.options.standbys {
                let process = |at: &usize| &self.members[*at].process_id;
                let is_apart =
                    |at: &usize| holders.iter().all(|other| process(other) != process(at));
                let rank = |at: &usize| {
                    let shared: usize =
                        holders.iter().map(|other| self.shared_tags(*at, *other)).sum();
                    let keeps =
                        counts[*at] < share && former.get(&task).is_some_and(|f| f.contains(at));
                    (shared, !keeps, counts[*at], targets[*at].len())
                };
                let Some(at) = (0..self.members.len()).filter(is_apart).min_by_key(rank) else {
                    break;
                };
                targets[at].insert(task.clone(), Role::Standby);
                counts[at] += 1;
                holders.push(at);
            }
        }
    }

    fn shared_tags(&self, one: usize, other: usize) -> usize {
        let tag = |at: usize, key: &str| -> Option<&StrBytes> { self.members[at].tags.get(key) };
        self.options.rack_tags.iter().filter(|key| tag(one, key) == tag(other, key)).count()
    }
}

/// Members by the number of their tasks.
fn loads(planned: &[BTreeSet<Task>]) -> BTreeSet<(usize, usize)> {
    planned.iter().map(BTreeSet::len).zip(0..).collect()
}

fn holders(planned: &[BTreeSet<Task>]) -> impl Iterator<Item = (Task, usize)> {
    planned.iter().zip(0..).flat_map(|(tasks, at)| tasks.iter().map(move |task| (task.clone(), at)))
}
