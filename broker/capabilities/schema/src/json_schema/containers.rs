//! Compares the properties of objects and the items of arrays in two JSON Schemas.
//!
//! A content model is open if it allows any other property or item, closed if it allows none, and
//! otherwise partially open.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use serde_json::Value;

use super::compatibility::{Check, issue, within};
use super::graph::{Graph, Node};
use crate::{Issue, Policy};

/// The rules for a member that only the reader declares, and for one that only the writer does.
struct Rules {
    added_to_open: &'static str,
    removed_from_closed: &'static str,
    additional_removed: &'static str,
}

const PROPERTIES: Rules = Rules {
    added_to_open: "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
    removed_from_closed: "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
    additional_removed: "ADDITIONAL_PROPERTIES_REMOVED",
};

const ITEMS: Rules = Rules {
    added_to_open: "ITEM_ADDED_TO_OPEN_CONTENT_MODEL",
    removed_from_closed: "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL",
    additional_removed: "ADDITIONAL_ITEMS_REMOVED",
};

/// The schema of a property or item, and whether it is declared by its name or position.
#[derive(Clone, Copy)]
struct Member {
    node: usize,
    is_declared: bool,
}

impl Check<'_> {
    pub(super) fn objects(&mut self, reader: &Node, writer: &Node) -> Vec<Issue> {
        let declared = [visible(self.reader, reader), visible(self.writer, writer)];
        let mut issues = self.required(reader, writer);
        for name in declared.iter().flat_map(|of| of.keys()).collect::<BTreeSet<_>>() {
            let cost = 1 + self.reader.patterns.len() + self.writer.patterns.len();
            if !self.budget.spend(cost) {
                break;
            }
            let (wanted, given) = (
                property(self.reader, (reader, &declared[0]), name),
                property(self.writer, (writer, &declared[1]), name),
            );
            // The lenient policy overlooks only that the other side is open or closed.
            let is_overlooked = |graph: &Graph, of: Member| {
                !of.is_declared
                    && (graph.nodes[of.node].is_nothing || is_empty(&graph.nodes[of.node]))
            };
            if self.policy == Policy::Strict
                || !(is_overlooked(self.reader, wanted) || is_overlooked(self.writer, given))
            {
                let mut found = self.members(wanted, given, &PROPERTIES);
                // A new pattern applies to the declared properties too.
                for (pattern, node) in reader.by_name("patternProperties") {
                    let is_new = !writer.by_name("patternProperties").contains_key(pattern);
                    if is_new && wanted.is_declared && is_match(self.reader, pattern, name) {
                        found.extend(self.nodes(*node, given.node));
                    }
                }
                issues.extend(within(&format!("/properties/{name}"), found));
            }
        }
        let patterns = [reader, writer].map(|node| node.by_name("patternProperties"));
        let other = [reader, writer].map(|node| undeclared(other_properties(node)));
        for pattern in patterns.iter().flat_map(|of| of.keys()).collect::<BTreeSet<_>>() {
            let [wanted, given] = [0, 1]
                .map(|side| patterns[side].get(pattern).map_or(other[side], |of| declared_as(*of)));
            let found = self.members(wanted, given, &PROPERTIES);
            issues.extend(within(&format!("/patternProperties/{pattern}"), found));
        }
        let found = self.members(other[0], other[1], &PROPERTIES);
        issues.extend(within("/additionalProperties", found));
        issues.extend(self.dependencies(reader, writer));
        issues
    }

    pub(super) fn arrays(&mut self, reader: &Node, writer: &Node) -> Vec<Issue> {
        let [(wanted, wanted_rest), (given, given_rest)] = [reader, writer].map(items);
        let mut issues = Vec::new();
        for at in 0..wanted.len().max(given.len()) {
            let item = |tuple: &[usize], rest| tuple.get(at).map_or(rest, |of| declared_as(*of));
            let found = self.members(item(wanted, wanted_rest), item(given, given_rest), &ITEMS);
            issues.extend(within(&format!("/items/{at}"), found));
        }
        issues.extend(within("/items", self.members(wanted_rest, given_rest, &ITEMS)));
        issues.extend(within("/contains", self.contained(reader, writer)));
        issues
    }

    fn contained(&mut self, reader: &Node, writer: &Node) -> Vec<Issue> {
        let bounds = |node: &Node| {
            let bound = |keyword| node.keywords.get(keyword).and_then(Value::as_u64);
            match node.has("contains") {
                true => {
                    (bound("minContains").unwrap_or(1), bound("maxContains").unwrap_or(u64::MAX))
                }
                false => (0, u64::MAX),
            }
        };
        let [wanted, given] = [reader, writer].map(bounds);
        if wanted.0 > given.0 || wanted.1 < given.1 {
            return issue(
                "CONTAINS_NARROWED",
                "the data can have another number of matching items",
            );
        }
        let nodes = (reader.child("contains"), writer.child("contains"));
        let mut issues = if wanted.0 > 0 { self.nodes(nodes.0, nodes.1) } else { Vec::new() };
        if wanted.1 < u64::MAX && !self.is_subset(nodes.0, nodes.1) {
            issues.extend(issue("CONTAINS_EXTENDED", "more items count towards `maxContains`"));
        }
        issues
    }

    fn members(&mut self, reader: Member, writer: Member, rules: &Rules) -> Vec<Issue> {
        let issues = self.nodes(reader.node, writer.node);
        let is_closed = !reader.is_declared && self.reader.nodes[reader.node].is_nothing;
        match (reader.is_declared, writer.is_declared) {
            _ if issues.is_empty() => issues,
            (true, false) if is_empty(&self.writer.nodes[writer.node]) => issue(
                rules.added_to_open,
                "the content model of the data is open, so it can have any value here",
            ),
            (false, true) if is_closed => issue(
                rules.removed_from_closed,
                "the data can have it, but the content model of the reader is closed",
            ),
            (false, false) if is_closed => {
                issue(rules.additional_removed, "the data can have more than is declared")
            }
            _ => issues,
        }
    }

    fn required(&mut self, reader: &Node, writer: &Node) -> Vec<Issue> {
        let [wanted, given] = [reader, writer].map(|node| names(node.keywords.get("required")));
        self.budget.spend(wanted.len() + given.len());
        let given: HashSet<_> = given.into_iter().collect();
        let has_default = |name: &str| {
            let property = reader.by_name("properties").get(name);
            property.is_some_and(|at| self.reader.nodes[*at].keywords.contains_key("default"))
        };
        let added = wanted.into_iter().filter(|name| !given.contains(name) && !has_default(name));
        let report = |name| {
            let detail = "the data can lack this required property, and it has no default";
            Issue::new("REQUIRED_ATTRIBUTE_ADDED", &format!("/properties/{name}"), detail)
        };
        added.map(report).collect()
    }

    fn dependencies(&mut self, reader: &Node, writer: &Node) -> Vec<Issue> {
        let mut issues = Vec::new();
        let [wanted, given] = [reader, writer].map(|node| node.keywords.get("dependentRequired"));
        for (name, required) in wanted.and_then(Value::as_object).into_iter().flatten() {
            let given: HashSet<_> = names(given.and_then(|of| of.get(name))).into_iter().collect();
            if let Some(added) = names(Some(required)).into_iter().find(|of| !given.contains(of)) {
                let detail = format!("the data can have `{name}` without `{added}`");
                issues.push(Issue::new("DEPENDENCY_ARRAY_ADDED", "/dependencies", detail));
            }
        }
        for (name, wanted) in reader.by_name("dependentSchemas") {
            let found = match writer.by_name("dependentSchemas").get(name) {
                Some(given) => self.nodes(*wanted, *given),
                None if self.is_open(*wanted) => continue,
                None => issue("DEPENDENCY_SCHEMA_ADDED", "the data has no such dependency"),
            };
            issues.extend(within(&format!("/dependencies/{name}"), found));
        }
        issues
    }
}

fn declared_as(node: usize) -> Member {
    Member { node, is_declared: true }
}

fn undeclared(node: usize) -> Member {
    Member { node, is_declared: false }
}

fn is_empty(Node { is_nothing, keywords, single, lists, named }: &Node) -> bool {
    !is_nothing && keywords.len() + single.len() + lists.len() + named.len() == 0
}

/// The declared properties that [`other_properties`] does not apply to.
fn visible<'a>(graph: &'a Graph, object: &'a Node) -> BTreeMap<&'a str, usize> {
    if object.has("unevaluatedProperties") && !object.has("additionalProperties") {
        return graph.declared(object);
    }
    object.by_name("properties").iter().map(|(name, at)| (&**name, *at)).collect()
}

fn other_properties(object: &Node) -> usize {
    let additional = object.single.get("additionalProperties").copied();
    additional.unwrap_or_else(|| object.child("unevaluatedProperties"))
}

fn property(
    graph: &Graph,
    (object, declared): (&Node, &BTreeMap<&str, usize>),
    name: &str,
) -> Member {
    if let Some(node) = declared.get(name) {
        return declared_as(*node);
    }
    let mut patterns = object.by_name("patternProperties").iter();
    let by_pattern = patterns.find(|(pattern, _)| is_match(graph, pattern, name));
    undeclared(by_pattern.map_or_else(|| other_properties(object), |(_, at)| *at))
}

fn is_match(graph: &Graph, pattern: &str, name: &str) -> bool {
    let matcher = graph.patterns.get(pattern).and_then(Option::as_ref);
    matcher.is_some_and(|matcher| matcher.is_valid(&name.into()))
}

/// The schemas of the first items by position, and that of all others.
fn items(array: &Node) -> (&[usize], Member) {
    let (tuple, keyword) = match array.lists.get("items") {
        Some(tuple) => (&tuple[..], "additionalItems"),
        None => (array.list("prefixItems"), "items"),
    };
    let rest = array.single.get(keyword).copied();
    (tuple, undeclared(rest.unwrap_or_else(|| array.child("unevaluatedItems"))))
}

fn names(list: Option<&Value>) -> Vec<&str> {
    list.and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str).collect()
}
