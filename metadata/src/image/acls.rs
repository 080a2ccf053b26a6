//! The ACLs of one tenant, indexed by resource.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use strandline_protocol::codec::StrBytes;

use crate::records::AclRecord;

/// The name of a literal pattern that covers all resources of its type.
pub const WILDCARD: &str = "*";

/// An ACL for a subject is stored as one for a topic whose name has this prefix. No real topic can
/// have it, and Kafka's tools can list, copy and delete such ACLs.
pub const SUBJECT_PREFIX: &str = ":subject:";

/// One ACL: allows or denies an operation to a principal from a host.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct AclRule {
    /// `TYPE:NAME`; `User:*` is everybody.
    pub principal: StrBytes,
    /// An address, or `*`.
    pub host: StrBytes,
    /// Kafka's number of the operation.
    pub operation: i8,
    /// Kafka's number of the permission: 2 denies, 3 allows.
    pub permission: i8,
}

impl AclRule {
    pub(crate) fn of(record: &AclRecord) -> Self {
        Self {
            principal: record.principal.detached(),
            host: record.host.detached(),
            operation: record.operation,
            permission: record.permission,
        }
    }
}

/// How the name of a pattern is compared, with Kafka's numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(i8)]
pub enum PatternType {
    /// The name itself, or any for [`WILDCARD`].
    Literal = 3,
    /// All names that begin with it.
    Prefixed = 4,
}

impl PatternType {
    /// The type with Kafka's number `code`.
    pub fn from_code(code: i8) -> Option<Self> {
        match code {
            3 => Some(Self::Literal),
            4 => Some(Self::Prefixed),
            _ => None,
        }
    }
}

/// The resources that rules are for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ResourcePattern<'a> {
    /// Kafka's number of the resource type.
    pub resource_type: i8,
    /// How the name is compared.
    pub pattern_type: PatternType,
    /// Name or prefix.
    pub name: &'a str,
}

impl<'a> ResourcePattern<'a> {
    /// The pattern of a record; `None` if its type is unknown.
    pub(crate) fn of(record: &'a AclRecord) -> Option<Self> {
        Some(Self {
            resource_type: record.resource_type,
            pattern_type: PatternType::from_code(record.pattern_type)?,
            name: &record.resource_name,
        })
    }

    /// The record of a rule with this pattern.
    pub fn record(self, rule: &AclRule) -> AclRecord {
        AclRecord {
            resource_type: self.resource_type,
            pattern_type: self.pattern_type as i8,
            resource_name: StrBytes::from(self.name),
            principal: rule.principal.clone(),
            host: rule.host.clone(),
            operation: rule.operation,
            permission: rule.permission,
        }
    }
}

/// The rules of one pattern, sorted: those of a principal stand together.
type Rules = Arc<Vec<AclRule>>;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Patterns {
    literal: BTreeMap<StrBytes, Rules>,
    prefixed: BTreeMap<StrBytes, Rules>,
}

impl Patterns {
    fn of(&self, pattern_type: PatternType) -> &BTreeMap<StrBytes, Rules> {
        match pattern_type {
            PatternType::Literal => &self.literal,
            PatternType::Prefixed => &self.prefixed,
        }
    }

    fn of_mut(&mut self, pattern_type: PatternType) -> &mut BTreeMap<StrBytes, Rules> {
        match pattern_type {
            PatternType::Literal => &mut self.literal,
            PatternType::Prefixed => &mut self.prefixed,
        }
    }
}

/// The ACLs of a tenant.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Acls {
    by_type: BTreeMap<i8, Patterns>,
    len: usize,
}

impl Acls {
    /// How many rules there are.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there is no rule.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Adds a rule. Answers whether it is new.
    pub fn insert(&mut self, pattern: ResourcePattern<'_>, rule: AclRule) -> bool {
        let patterns = self.by_type.entry(pattern.resource_type).or_default();
        let patterns = patterns.of_mut(pattern.pattern_type);
        if !patterns.contains_key(pattern.name) {
            patterns.insert(StrBytes::from(pattern.name), Rules::default());
        }
        let rules = patterns.get_mut(pattern.name).expect("it was just inserted");
        let Err(at) = rules.binary_search(&rule) else {
            return false;
        };
        Arc::make_mut(rules).insert(at, rule);
        self.len += 1;
        true
    }

    /// Removes a rule. Answers whether it was there.
    pub fn remove(&mut self, pattern: ResourcePattern<'_>, rule: &AclRule) -> bool {
        let Some(of_type) = self.by_type.get_mut(&pattern.resource_type) else {
            return false;
        };
        let patterns = of_type.of_mut(pattern.pattern_type);
        let Some(rules) = patterns.get_mut(pattern.name) else {
            return false;
        };
        let Ok(at) = rules.binary_search(rule) else {
            return false;
        };
        if rules.len() == 1 {
            patterns.remove(pattern.name);
        } else {
            Arc::make_mut(rules).remove(at);
        }
        if of_type.literal.is_empty() && of_type.prefixed.is_empty() {
            self.by_type.remove(&pattern.resource_type);
        }
        self.len -= 1;
        true
    }

    /// All patterns with their rules, sorted by type and name.
    pub fn iter(&self) -> impl Iterator<Item = (ResourcePattern<'_>, &[AclRule])> {
        self.by_type.keys().flat_map(move |resource_type| self.of_type(*resource_type))
    }

    /// The patterns of one resource type with their rules.
    pub fn of_type(
        &self,
        resource_type: i8,
    ) -> impl Iterator<Item = (ResourcePattern<'_>, &[AclRule])> {
        let patterns = self.by_type.get(&resource_type);
        [PatternType::Literal, PatternType::Prefixed].into_iter().flat_map(move |pattern_type| {
            let named = patterns.into_iter().flat_map(move |patterns| patterns.of(pattern_type));
            named.map(move |(name, rules)| {
                (ResourcePattern { resource_type, pattern_type, name }, rules.as_slice())
            })
        })
    }

    /// The patterns that cover a resource with their rules. Costs a step for each, and a few for prefixes that nearly
    /// do.
    pub fn covering<'a>(
        &'a self,
        resource_type: i8,
        name: &'a str,
    ) -> impl Iterator<Item = (ResourcePattern<'a>, &'a [AclRule])> {
        let patterns = self.by_type.get(&resource_type);
        patterns.into_iter().flat_map(move |patterns| {
            let literal = [Some(name), Some(WILDCARD).filter(|all| *all != name)];
            let literal = literal.into_iter().flatten();
            let literal = literal.filter_map(move |name| Some((name, patterns.literal.get(name)?)));
            let prefixes =
                Prefixes { patterns: &patterns.prefixed, name, bound: Some(Bound::Included(name)) };
            let of = move |pattern_type| {
                move |(name, rules): (&'a str, &'a Rules)| {
                    (ResourcePattern { resource_type, pattern_type, name }, rules.as_slice())
                }
            };
            literal.map(of(PatternType::Literal)).chain(prefixes.map(of(PatternType::Prefixed)))
        })
    }
}

/// Looks for prefixes of a name, the longest first.
struct Prefixes<'a> {
    patterns: &'a BTreeMap<StrBytes, Rules>,
    name: &'a str,
    /// Where longer ones were looked for already.
    bound: Option<Bound<&'a str>>,
}

impl<'a> Iterator for Prefixes<'a> {
    type Item = (&'a str, &'a Rules);

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let range = (Bound::Unbounded, self.bound?);
            let Some((found, rules)) = self.patterns.range::<str, _>(range).next_back() else {
                self.bound = None;
                return None;
            };
            let common = common_prefix(self.name, found);
            if common.len() == found.len() {
                self.bound = Some(Bound::Excluded(common));
                return Some((common, rules));
            }
            // Everything between is larger than `found`, but no prefix of the name.
            self.bound = Some(Bound::Included(common));
        }
    }
}

fn common_prefix<'a>(name: &'a str, other: &str) -> &'a str {
    let equal = name.bytes().zip(other.bytes()).take_while(|(a, b)| a == b).count();
    let boundary = (0..=equal).rev().find(|at| name.is_char_boundary(*at));
    &name[..boundary.unwrap_or(0)]
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const TOPIC: i8 = 2;

    fn rule(principal: &str) -> AclRule {
        AclRule { principal: principal.into(), host: "*".into(), operation: 3, permission: 3 }
    }

    fn pattern(pattern_type: PatternType, name: &str) -> ResourcePattern<'_> {
        ResourcePattern { resource_type: TOPIC, pattern_type, name }
    }

    #[test]
    fn a_rule_exists_once() {
        let mut acls = Acls::default();
        let at = pattern(PatternType::Literal, "t");
        assert!(acls.insert(at, rule("User:b")) && acls.insert(at, rule("User:a")));
        assert!(!acls.insert(at, rule("User:a")));
        assert_eq!(acls.len(), 2);
        assert_eq!(acls.iter().next().unwrap().1, [rule("User:a"), rule("User:b")]);
        assert!(acls.remove(at, &rule("User:a")) && !acls.remove(at, &rule("User:a")));
        assert!(acls.remove(at, &rule("User:b")));
        assert_eq!(acls, Acls::default());
    }

    proptest! {
        #[test]
        fn the_patterns_that_cover_a_name_are_found(
            prefixes in proptest::collection::vec("[aäb]{1,4}", 0..12),
            names in proptest::collection::vec("[aäb]{1,3}|[*]", 0..6),
            name in "[aäb]{1,5}",
        ) {
            let mut acls = Acls::default();
            let mut expected = Vec::new();
            let covers = |kind, of: &str| match kind {
                PatternType::Literal => of == name || of == WILDCARD,
                PatternType::Prefixed => name.starts_with(of),
            };
            let all = prefixes.iter().map(|p| (PatternType::Prefixed, p));
            for (kind, of) in all.chain(names.iter().map(|n| (PatternType::Literal, n))) {
                let principal = format!("User:{kind:?}{of}");
                if acls.insert(pattern(kind, of), rule(&principal)) && covers(kind, of) {
                    expected.push(principal);
                }
            }
            let found = acls.covering(TOPIC, &name).flat_map(|(_, rules)| rules);
            let mut found: Vec<_> = found.map(|rule| rule.principal.to_string()).collect();
            found.sort_unstable();
            expected.sort_unstable();
            prop_assert_eq!(found, expected);
            prop_assert_eq!(acls.covering(3, &name).count(), 0);
        }
    }
}
