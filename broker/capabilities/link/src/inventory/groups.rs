//! The groups with offsets in the linked topics, and their configs.

use std::collections::BTreeSet;

use strandline_settings::broker_settings::ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX as QUEUE_PREFIX;
use strandline_settings::group_settings::GROUP_DEAD_LETTER_TOPIC;

use super::{Inventory, Kind, SourceTopics, State};
use crate::groups::{GroupConfigs, SourceGroup, unmatched};
use crate::session::Session;
use crate::states::Linked;

impl Session {
    /// Returns the ids of the groups.
    pub(super) async fn list_groups(
        &self,
        topics: &SourceTopics<'_>,
        inventory: &mut Inventory,
    ) -> Vec<String> {
        if let Some(reason) = self.hidden_groups().await {
            inventory.add(Kind::Groups, State::Unreadable, format!("all groups: {reason}"));
        }
        let read = self.all_source_groups().await;
        if let Ok(groups) = &read {
            let unmatched = unmatched(&self.definition.groups, groups);
            inventory.has_unmatched_groups = !unmatched.is_empty();
            inventory.add_named(Kind::Groups, State::NotCopied, unmatched, |names| {
                format!("offsets for --groups {names}: the source shows no such group with offsets")
            });
        }
        if matches!(self.configured_groups().await, Ok(None)) {
            let detail = "the configs of groups that have never run: listing them needs the \
                          DescribeConfigs permission on the cluster";
            inventory.add(Kind::GroupConfigs, State::Unreadable, detail.to_owned());
        }
        let groups = inventory.check(Kind::Groups, "the groups", read).unwrap_or_default();
        if let Some(reason) = groups.iter().find_map(|group| group.hidden.as_ref()) {
            let hidden = ids(&groups, |group| group.hidden.is_some());
            inventory.add_named(Kind::Groups, State::Unreadable, hidden, |names| {
                format!("the offsets of the groups {names}: {reason}")
            });
        }
        let (mut unused, mut groups): (Vec<_>, Vec<_>) =
            groups.into_iter().partition(SourceGroup::is_unused);
        for group in &mut groups {
            group.offsets.retain(|(topic, _)| topics.contains_key(&**topic));
        }
        groups.retain(|group| !group.offsets.is_empty());
        let all = groups.iter().map(|group| group.id.clone()).collect();
        self.list_selected(&mut groups, inventory);
        self.list_unselected(&groups, topics, inventory).await;
        let is_copying = topics.keys().any(|topic| !self.is_writable(topic));
        unused.retain(|group| is_copying && self.definition.has_group(&group.id));
        groups.append(&mut unused);
        let read = self.group_configs(&groups.iter().collect::<Vec<_>>()).await;
        if let Some(configs) = inventory.check(Kind::GroupConfigs, "the configs of groups", read) {
            self.list_configs(&configs, topics, inventory);
        }
        all
    }

    /// `topic` is a name in the source.
    fn is_writable(&self, topic: &str) -> bool {
        self.inner.states.named(&self.definition.prefixed(topic)).is_some_and(|it| it.is_open())
    }

    /// Removes the selected groups that read only writable topics, for which nothing is copied.
    fn list_selected(&self, groups: &mut Vec<SourceGroup>, inventory: &mut Inventory) {
        let is_selected = |group: &SourceGroup| self.definition.has_group(&group.id);
        let mut open = self.inner.states.find(Linked::is_open);
        open.retain(|linked| self.definition.selects_local(linked.name()));
        let mut late = self.compare_groups(groups, &open);
        late.retain(|it| self.definition.has_group(&it.group) && !it.offsets.is_empty());
        let late = late.iter().map(|it| it.group.as_str());
        inventory.add_named(Kind::Groups, State::NotCopied, late, |names| {
            format!(
                "the offsets of the groups {names} in topics that are writable already; list them \
                 with `strandline link verify`, and set them with `strandline group reset`"
            )
        });
        for group in groups.iter_mut().filter(|group| is_selected(group)) {
            group.offsets.retain(|(topic, _)| !self.is_writable(topic));
        }
        groups.retain(|group| !group.offsets.is_empty());
        inventory.add_named(Kind::Groups, State::Copied, ids(groups, is_selected), |names| {
            format!("the offsets of the groups {names}")
        });
        let repeating = ids(groups, |group| is_selected(group) && self.repeats_records(group));
        inventory.add_named(Kind::Groups, State::NotCopied, repeating, |names| {
            format!(
                "the last acknowledgements of the share groups {names}, which will receive those \
                 records again; to avoid that, let them reach a lag of 0 in the source"
            )
        });
    }

    async fn list_unselected(
        &self,
        groups: &[SourceGroup],
        topics: &SourceTopics<'_>,
        inventory: &mut Inventory,
    ) {
        let skipping = self.skipping_groups(groups, topics).await;
        let skips: BTreeSet<&str> = skipping.iter().filter_map(|it| it.name.as_deref()).collect();
        let is_other = |group: &SourceGroup| {
            !self.definition.has_group(&group.id) && !skips.contains(&*group.id)
        };
        let mut add = |ids: Vec<&str>, effect: &str| {
            inventory.add_named(Kind::Groups, State::NotCopied, ids, |names| {
                format!("the offsets of the groups {names}{effect}")
            });
        };
        add(
            skips.iter().copied().collect(),
            ", which would skip their unread records; select them with --groups",
        );
        add(
            ids(groups, |group| is_other(group) && self.is_ahead_here(group)),
            ", which are further here than in the source. If they started here at the end, they \
             have skipped records: move them back with `strandline group reset`",
        );
        add(
            ids(groups, |group| is_other(group) && !self.is_ahead_here(group)),
            "; select them with --groups",
        );
        inventory.skipping = skipping;
    }

    fn list_configs(
        &self,
        configs: &[GroupConfigs],
        topics: &SourceTopics<'_>,
        inventory: &mut Inventory,
    ) {
        let mut add = |state, is_meant: &dyn Fn(&GroupConfigs) -> bool, what: &str, why: &str| {
            let groups = configs.iter().filter(|it| is_meant(it)).map(|it| it.group.as_str());
            inventory.add_named(Kind::GroupConfigs, state, groups, |names| {
                format!("{what} of the groups {names}{why}")
            });
        };
        let is_selected = |it: &GroupConfigs| self.definition.has_group(&it.group);
        add(State::Copied, &|it| is_selected(it) && !it.wanted.is_empty(), "the configs", "");
        add(State::NotCopied, &|it| !is_selected(it) && !it.wanted.is_empty(), "the configs", "");
        if let Some(reason) = configs.iter().find_map(|it| it.hidden.as_ref()) {
            add(
                State::Unreadable,
                &|it| it.hidden.is_some(),
                "the configs",
                &format!(": {reason}"),
            );
        }
        if let Some(reason) = configs.iter().find_map(|it| it.refusal.as_ref()) {
            let why = format!(", which this cluster refuses: {reason}");
            add(State::NotCopied, &|it| it.refusal.is_some(), "some configs", &why);
        }
        let problem = |it: &GroupConfigs| {
            let queue = it.wanted.get(GROUP_DEAD_LETTER_TOPIC.name).filter(|_| is_selected(it))?;
            self.problem_of_queue(queue, topics)
        };
        if let Some(first) = configs.iter().find_map(problem) {
            let why = format!(": {first}");
            add(State::NotCopied, &|it| problem(it).is_some(), "the dead-letter setup", &why);
        }
    }

    /// Why a dead-letter topic will accept no records once `topics` are writable.
    fn problem_of_queue(&self, queue: &str, topics: &SourceTopics<'_>) -> Option<String> {
        if queue.is_empty() {
            return None;
        }
        let prefix = self.inner.options.settings.get(&QUEUE_PREFIX);
        if !queue.starts_with(&prefix) {
            return Some(format!("{queue} does not begin with `{prefix}` ({})", QUEUE_PREFIX.name));
        }
        if queue.strip_prefix(&self.definition.prefix).is_some_and(|it| topics.contains_key(it)) {
            return None;
        }
        let topology = self.inner.options.metadata.topology();
        match topology.topic_by_name(self.inner.tenant.name(), queue) {
            Some(topic) => topic.active_link().map(|_| format!("{queue} needs a cutover too")),
            None => Some(format!("there is no topic {queue} here; link it or create it")),
        }
    }
}

fn ids(groups: &[SourceGroup], is_meant: impl Fn(&SourceGroup) -> bool) -> Vec<&str> {
    groups.iter().filter(|group| is_meant(group)).map(|group| group.id.as_str()).collect()
}
