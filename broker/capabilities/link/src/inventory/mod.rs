//! Lists what the source has besides the linked topics, and whether the link copies it. Creating,
//! verifying and cutting over all report this list. Taking it changes nothing and never fails: what
//! cannot be read is an item too.

mod access;
mod groups;
mod schemas;

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use strandline_admin_api::types::{InventoryItem, InventoryKind as Kind, InventoryState as State};

use crate::ends::{Bounds, Leaders};
use crate::session::Session;
use crate::verify::{Difference, Report};

/// Names that an item lists. More are only counted.
const NAMES_MAX: usize = 10;

/// Characters of a name, which the source chooses.
const NAME_LEN_MAX: usize = 255;

/// Topics by their names in the source, with their offsets there if all partitions have leaders.
pub(crate) type SourceTopics<'a> = BTreeMap<&'a str, Option<Bounds>>;

#[derive(Debug, Default)]
pub(crate) struct Inventory {
    link: String,
    pub(crate) items: Vec<InventoryItem>,
    /// The groups that would skip records, because the link does not copy their offsets.
    pub(crate) skipping: Vec<Difference>,
    /// The topics whose records have ids of schemas that the link does not copy.
    pub(crate) without_schemas: Vec<Difference>,
    /// Whether one of the link's names or patterns matches no group with offsets.
    pub(crate) has_unmatched_groups: bool,
}

impl Inventory {
    pub(crate) fn add_to(&self, report: &mut Report) {
        let warnings = self.items.iter().filter(|item| item.is_warning());
        report.warnings.extend(warnings.map(ToString::to_string));
        report.inventory.extend_from_slice(&self.items);
    }

    fn add(&mut self, kind: Kind, state: State, detail: String) {
        let link = self.link.clone();
        self.items.push(InventoryItem { link, kind, state, detail, ..InventoryItem::default() });
    }

    /// Adds an item if there are names. `detail` gets them as a list for people.
    fn add_named<'a>(
        &mut self,
        kind: Kind,
        state: State,
        names: impl IntoIterator<Item = &'a str>,
        detail: impl FnOnce(&str) -> String,
    ) {
        let all: BTreeSet<&str> = names.into_iter().collect();
        if all.is_empty() {
            return;
        }
        let clip = |name: &&str| name.chars().take(NAME_LEN_MAX).collect();
        let names: Vec<String> = all.iter().take(NAMES_MAX).map(clip).collect();
        let omitted = all.len() - names.len();
        let more = if omitted > 0 { format!(" and {omitted} more") } else { String::new() };
        let detail = detail(&(names.join(", ") + &more));
        let link = self.link.clone();
        self.items.push(InventoryItem { link, kind, state, names, omitted, detail });
    }

    /// Adds an item if `what` could not be read.
    fn check<T>(&mut self, kind: Kind, what: &str, read: Result<T>) -> Option<T> {
        read.map_err(|error| self.add(kind, State::Unreadable, format!("{what}: {error:#}"))).ok()
    }
}

impl Session {
    /// The inventory for topics with these names in the source. They need no copies yet.
    pub(crate) async fn inventory(&self, names: &[&str]) -> Inventory {
        let mut inventory = Inventory { link: self.definition.name.clone(), ..Default::default() };
        if names.is_empty() {
            return inventory;
        }
        let bounds = match Leaders::find(&self.source, names).await {
            Ok(leaders) => leaders.bounds().await,
            Err(_) => vec![None; names.len()],
        };
        let topics: SourceTopics<'_> = names.iter().copied().zip(bounds).collect();
        let groups = Box::pin(self.list_groups(&topics, &mut inventory)).await;
        Box::pin(self.list_schemas(&topics, &mut inventory)).await;
        let acls = self.list_acls(names, &groups, &mut inventory).await;
        inventory.check(Kind::Acls, "the ACLs", acls);
        let quotas = self.list_quotas(&mut inventory).await;
        inventory.check(Kind::Quotas, "the quotas", quotas);
        inventory
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_item_lists_few_names_and_only_what_is_not_copied_is_a_warning() {
        let names: Vec<String> = (0..500).map(|at| format!("g{at:03}")).collect();
        let mut inventory = Inventory::default();
        inventory.add_named(Kind::Acls, State::NotCopied, [], str::to_owned);
        let twice = names.iter().chain(&names).map(String::as_str);
        inventory.add_named(Kind::Groups, State::Copied, twice, str::to_owned);
        inventory.check::<()>(Kind::Quotas, "the quotas", Err(anyhow::anyhow!("denied")));
        let mut report = Report::default();
        inventory.add_to(&mut report);
        let [groups, quotas] = &report.inventory[..] else { panic!("{report:?}") };
        assert_eq!((groups.names.len(), groups.omitted), (10, 490));
        assert_eq!(report.warnings, [quotas.to_string()]);
        assert!(report.differences.is_empty());
    }
}
