//! Whether one JSON Schema accepts the documents of another.
//!
//! A schema is a conjunction of [`Part`]s. The reader is compatible if the writer implies each of
//! its parts. As in Confluent's registry, conditionals, `propertyNames` and `format` are not
//! compared.

use std::collections::{HashMap, HashSet};

use serde_json::Value;

use super::JsonSchema;
use super::graph::{ANYTHING, Graph, Node};
use super::scalars::{self, Type};
use crate::compatibility::ISSUES_MAX;
use crate::limits::{Budget, COMPARISONS_MAX, with_stack};
use crate::{Issue, Policy};

#[derive(Debug, Clone, Copy)]
enum Part<'a> {
    Nothing,
    /// The keywords of a node that are about types: for this type, or for any.
    Typed(&'a Node, Option<Type>),
    /// The same for a list of types.
    Types(&'a Node),
    Values(&'a [Value]),
    /// `oneOf` is exclusive, `anyOf` is not.
    Union {
        branches: &'a [usize],
        is_exclusive: bool,
    },
    Not(usize),
}

pub(super) struct Check<'a> {
    pub(super) reader: &'a Graph,
    pub(super) writer: &'a Graph,
    pub(super) policy: Policy,
    /// The issues of pairs of nodes, and whether the roles were swapped. A pair that is being
    /// compared has none, which ends a recursion.
    known: HashMap<(usize, usize, bool), Vec<Issue>>,
    is_swapped: bool,
    pub(super) budget: Budget,
}

impl JsonSchema {
    pub(crate) fn issues_reading(&self, writer: &Self, policy: Policy) -> Vec<Issue> {
        let (reader, writer, budget) = (&self.graph, &writer.graph, Budget(COMPARISONS_MAX));
        let mut check =
            Check { reader, writer, policy, known: HashMap::new(), is_swapped: false, budget };
        let issues = within("#", check.nodes(reader.root, writer.root));
        if check.budget.spend(1) { issues } else { vec![Issue::too_complex()] }
    }
}

impl<'a> Check<'a> {
    pub(super) fn nodes(&mut self, reader: usize, writer: usize) -> Vec<Issue> {
        let pair = (reader, writer, self.is_swapped);
        if let Some(known) = self.known.get(&pair) {
            return known.clone();
        }
        self.known.insert(pair, Vec::new());
        let (wanted, given) = (self.parts(self.reader, reader), self.parts(self.writer, writer));
        let issues = with_stack(|| self.conjunctions(&wanted, &given));
        self.known.insert(pair, issues.clone());
        issues
    }

    /// Whether a node of the reader accepts everything.
    pub(super) fn is_open(&mut self, reader: usize) -> bool {
        self.nodes(reader, ANYTHING).is_empty()
    }

    fn parts(&mut self, graph: &'a Graph, at: usize) -> Vec<Part<'a>> {
        let (mut parts, mut pending) = (Vec::new(), vec![at]);
        while let Some(node) = pending.pop().map(|at| &graph.nodes[at])
            && self.budget.spend(1)
        {
            pending.extend(node.list("allOf"));
            parts.extend(node.is_nothing.then_some(Part::Nothing));
            parts.extend(match scalars::types(node)[..] {
                [] => scalars::has_typed_keyword(node).then_some(Part::Typed(node, None)),
                [only] => Some(Part::Typed(node, Some(only))),
                _ => Some(Part::Types(node)),
            });
            let listed = node.keywords.get("enum").and_then(Value::as_array).map(Vec::as_slice);
            let constant = node.keywords.get("const").map(std::slice::from_ref);
            parts.extend(listed.into_iter().chain(constant).map(Part::Values));
            for (keyword, is_exclusive) in [("anyOf", false), ("oneOf", true)] {
                let branches = node.lists.get(keyword);
                parts.extend(branches.map(|branches| Part::Union { branches, is_exclusive }));
            }
            parts.extend(node.single.get("not").map(|not| Part::Not(*not)));
        }
        parts
    }

    /// The alternatives of a part; `None` unless it is a union or has several types.
    fn alternatives(&mut self, graph: &'a Graph, part: Part<'a>) -> Option<Vec<Vec<Part<'a>>>> {
        Some(match part {
            Part::Union { branches, .. } => {
                branches.iter().map(|at| self.parts(graph, *at)).collect()
            }
            Part::Types(node) => scalars::types(node)
                .into_iter()
                .map(|of| vec![Part::Typed(node, Some(of))])
                .collect(),
            _ => return None,
        })
    }

    fn conjunctions(&mut self, wanted: &[Part<'a>], given: &[Part<'a>]) -> Vec<Issue> {
        if !self.budget.spend(1 + given.len()) || given.iter().any(|of| matches!(of, Part::Nothing))
        {
            return Vec::new();
        }
        wanted.iter().flat_map(|part| self.implied(*part, given)).take(ISSUES_MAX).collect()
    }

    fn implied(&mut self, wanted: Part<'a>, given: &[Part<'a>]) -> Vec<Issue> {
        let is_union = |exclusive| move |part: &Part<'_>| matches!(part, Part::Union { is_exclusive, .. } if *is_exclusive == exclusive);
        if is_union(true)(&wanted)
            && given.iter().any(is_union(false))
            && !given.iter().any(is_union(true))
        {
            return issue("COMBINED_TYPE_CHANGED", "`oneOf` cannot read the data of `anyOf`");
        }
        let splittable =
            given.iter().position(|of| matches!(of, Part::Union { .. } | Part::Types(_)));
        let issues = match self.alternatives(self.reader, wanted) {
            // Each alternative of the data needs a branch of its own.
            Some(_) if splittable.is_some() => None,
            Some(branches) => Some(self.any_branch(&branches, given)),
            None => Some(self.directly(wanted, given)),
        };
        let Some(at) = splittable.filter(|_| issues.as_ref().is_none_or(|of| !of.is_empty()))
        else {
            return issues.unwrap_or_default();
        };
        let alternatives = self.alternatives(self.writer, given[at]).unwrap_or_default();
        let others = [&given[..at], &given[at + 1..]].concat();
        let check = |alternative: Vec<_>| {
            with_stack(|| self.conjunctions(&[wanted], &[alternative, others.clone()].concat()))
        };
        alternatives.into_iter().map(check).find(|issues| !issues.is_empty()).unwrap_or_default()
    }

    fn any_branch(&mut self, branches: &[Vec<Part<'a>>], given: &[Part<'a>]) -> Vec<Issue> {
        let mut alike = Vec::new();
        for branch in branches {
            let issues = with_stack(|| self.conjunctions(branch, given));
            if issues.is_empty() {
                return issues;
            }
            if issues.iter().all(|of| !of.place.is_empty() || of.rule != scalars::TYPE_CHANGED) {
                alike.push(issues);
            }
        }
        // With a single branch of the data's type, the reason is in that branch.
        match <[_; 1]>::try_from(alike) {
            Ok([issues]) => issues,
            Err(_) => issue("SUM_TYPE_NARROWED", "no alternative accepts one of the data's types"),
        }
    }

    fn directly(&mut self, wanted: Part<'a>, given: &[Part<'a>]) -> Vec<Issue> {
        let mut closest = None;
        for part in given {
            let issues = match (wanted, *part) {
                (Part::Typed(reader, of_type), Part::Typed(writer, written)) => {
                    self.typed((reader, of_type), (writer, written))
                }
                (Part::Values(values), Part::Values(written)) => self.values(values, written),
                (Part::Not(reader), Part::Not(writer)) => self.negations(reader, writer),
                _ => continue,
            };
            if issues.is_empty() {
                return issues;
            }
            closest.get_or_insert(issues);
        }
        closest.unwrap_or_else(|| match wanted {
            Part::Typed(reader, of_type) => {
                self.typed((reader, of_type), (&self.writer.nodes[ANYTHING], None))
            }
            Part::Values(_) => issue("ENUM_ADDED", "only some values are allowed"),
            Part::Not(_) => issue("NOT_TYPE_ADDED", "`not` excludes values of the data"),
            _ => issue("SCHEMA_REMOVED", "no value is allowed"),
        })
    }

    fn values(&mut self, values: &[Value], written: &[Value]) -> Vec<Issue> {
        self.budget.spend(values.len() + written.len());
        let values: HashSet<&Value> = values.iter().collect();
        let missing = written.iter().find(|value| !values.contains(value));
        missing.map_or_else(Vec::new, |value| {
            issue("ENUM_ARRAY_NARROWED", format!("the value {value} is not allowed"))
        })
    }

    /// The reader may exclude only what the writer excludes.
    fn negations(&mut self, reader: usize, writer: usize) -> Vec<Issue> {
        match self.is_subset(reader, writer) {
            true => Vec::new(),
            false => issue("NOT_TYPE_EXTENDED", "`not` excludes more values"),
        }
    }

    /// Whether a node of the writer accepts all that one of the reader does.
    pub(super) fn is_subset(&mut self, reader: usize, writer: usize) -> bool {
        let swap = |check: &mut Self| {
            (check.reader, check.writer) = (check.writer, check.reader);
            check.is_swapped = !check.is_swapped;
        };
        swap(self);
        let is_subset = self.nodes(writer, reader).is_empty();
        swap(self);
        is_subset
    }

    fn typed(
        &mut self,
        (reader, of_type): (&'a Node, Option<Type>),
        (writer, written): (&'a Node, Option<Type>),
    ) -> Vec<Issue> {
        let written = written.or_else(|| scalars::implied_type(writer));
        let mut issues = scalars::compare_types(of_type, written);
        if issues.is_empty() {
            let applies = |wanted| written.is_none_or(|written| written.is_within(wanted));
            issues.extend(scalars::compare_keywords(reader, writer, applies));
            if applies(Type::Object) {
                issues.extend(self.objects(reader, writer));
            }
            if applies(Type::Array) {
                issues.extend(self.arrays(reader, writer));
            }
        }
        issues.truncate(ISSUES_MAX);
        issues
    }
}

pub(super) fn issue(rule: &'static str, detail: impl std::fmt::Display) -> Vec<Issue> {
    vec![Issue::new(rule, "", detail)]
}

/// Puts `path` in front of the places of issues.
pub(super) fn within(path: &str, issues: Vec<Issue>) -> Vec<Issue> {
    let moved = |of: Issue| Issue::new(of.rule, &format!("{path}{}", of.place), of.detail);
    issues.into_iter().map(moved).collect()
}
