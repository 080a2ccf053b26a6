//! The order of changes, which makes it safe to stop after any of them.

use crate::Change;

/// ACLs are added before any is deleted, and those that deny are there for longest. So the rules in
/// force always contain the old or the new ones, and allow nothing that both forbid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    PlansAndTenants,
    /// Deleted users and replaced passwords must not get the new rights.
    OldUsers,
    AddDenials,
    AddGrants,
    DeleteGrants,
    DeleteDenials,
    /// Among them are new users, which must not get the old rights.
    Additions,
    /// A shorter retention deletes records.
    TopicChanges,
    Deletions,
}

impl Stage {
    pub(crate) fn of_acl(is_added: bool, denies: bool) -> Self {
        match (is_added, denies) {
            (true, true) => Self::AddDenials,
            (true, false) => Self::AddGrants,
            (false, false) => Self::DeleteGrants,
            (false, true) => Self::DeleteDenials,
        }
    }
}

/// Each section may depend on those before it, so deletions go through them backwards.
pub(crate) fn arrange(sections: impl IntoIterator<Item = Vec<Change>>) -> Vec<Change> {
    let numbered = (0..).zip(sections).flat_map(|(number, section): (i32, _)| {
        section.into_iter().map(move |it| (if it.is_deletion() { -number } else { number }, it))
    });
    let mut changes: Vec<_> = numbered.collect();
    changes.sort_by_key(|(number, change)| (change.stage, *number));
    changes.into_iter().map(|(_, change)| change).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Action;

    /// The bits of a state: whether a user exists, two ACLs that allow it to read a topic, two that
    /// deny it, and an ACL of somebody else on that topic.
    const USER: u8 = 1;
    const GRANTS: u8 = 0b110;
    const DENIALS: u8 = 0b1_1000;

    fn may_read(state: u8, allows_everyone: bool) -> bool {
        let is_allowed = state & GRANTS != 0 || (allows_everyone && state & !USER == 0);
        state & USER != 0 && is_allowed && state & DENIALS == 0
    }

    fn change(bit: u8, is_added: bool) -> Change {
        let action = if is_added { Action::Create } else { Action::Delete };
        let change = Change::new(action, "bit", &bit.to_string(), None);
        match (bit, is_added) {
            (USER, true) => change,
            (USER, false) => change.at(Stage::OldUsers),
            _ => change.at(Stage::of_acl(is_added, bit & DENIALS != 0)),
        }
    }

    #[test]
    fn no_step_grants_what_neither_state_grants() {
        for (old, new) in (0..64_u8).flat_map(|old| (0..64).map(move |new| (old, new))) {
            let bits = (0..6).map(|shift| 1 << shift).filter(|bit| (old ^ new) & bit != 0);
            let mut state = old;
            for change in arrange([bits.map(|bit| change(bit, new & bit != 0)).collect()]) {
                state ^= change.name.parse::<u8>().unwrap();
                for everyone in [false, true] {
                    let is_meant = may_read(old, everyone) || may_read(new, everyone);
                    assert!(is_meant || !may_read(state, everyone), "{old:b} {state:b} {new:b}");
                }
            }
            assert_eq!(state, new);
        }
    }
}
