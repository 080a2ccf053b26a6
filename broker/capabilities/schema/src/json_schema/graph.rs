//! A schema and its subschemas with every `$ref` resolved, for comparing schemas and for checking
//! their limits.

use std::collections::{BTreeMap, HashMap};

use jsonschema::{PatternOptions, Validator};
use referencing::{Draft, Registry, Resolver, uri};
use serde_json::{Map, Value, json};

use super::{BACKTRACKS_MAX, BASE_URI, PATTERN_BYTES_MAX, References};
use crate::error::refuse;
use crate::limits::with_stack;
use crate::{Error, Result};

/// The subschemas that a schema may reach.
const NODES_MAX: usize = 20_000;

/// The different regular expressions in them.
const PATTERNS_MAX: usize = 256;

/// The subschemas that apply to one value through `$ref`, `allOf` and the like: their number, and
/// the length of a chain of them.
const COMBINATIONS_MAX: usize = 10_000;
const COMBINATION_DEPTH_MAX: usize = 64;

/// The schema `true`, which stands for every subschema that is missing.
pub(super) const ANYTHING: usize = 0;

/// The keywords that have one subschema, a list of them, and subschemas by name.
const SINGLE: [&str; 11] = [
    "additionalItems",
    "additionalProperties",
    "contains",
    "else",
    "if",
    "items",
    "not",
    "propertyNames",
    "then",
    "unevaluatedItems",
    "unevaluatedProperties",
];
const LISTS: [&str; 5] = ["allOf", "anyOf", "items", "oneOf", "prefixItems"];
const NAMED: [&str; 4] = ["dependencies", "dependentSchemas", "patternProperties", "properties"];

/// The keywords whose subschemas apply to the same value as their parent.
const IN_PLACE: [&str; 9] =
    ["allOf", "anyOf", "dependencies", "dependentSchemas", "else", "if", "not", "oneOf", "then"];

/// The keywords that drafts before 2019-09 ignore.
const NEWER_KEYWORDS: [&str; 4] =
    ["maxContains", "minContains", "unevaluatedItems", "unevaluatedProperties"];

const REFERENCE_KEYWORDS: [&str; 3] = ["$ref", "$dynamicRef", "$recursiveRef"];

#[derive(Debug)]
pub(super) struct Graph {
    pub(super) nodes: Vec<Node>,
    pub(super) root: usize,
    /// For those of `patternProperties`, a validator that accepts the strings which match.
    pub(super) patterns: BTreeMap<String, Option<Validator>>,
    /// The longest chain of subschemas that apply to one value.
    pub(super) combination_depth: usize,
}

/// One subschema. Others are named by their position in the graph.
#[derive(Debug, Default)]
pub(super) struct Node {
    /// The schema `false`.
    pub(super) is_nothing: bool,
    /// The keywords without subschemas. Those of `dependencies` are in `dependentRequired`.
    pub(super) keywords: Map<String, Value>,
    pub(super) single: BTreeMap<&'static str, usize>,
    /// The targets of references are in `allOf`.
    pub(super) lists: BTreeMap<&'static str, Vec<usize>>,
    pub(super) named: BTreeMap<&'static str, BTreeMap<String, usize>>,
}

struct Builder {
    graph: Graph,
    /// The nodes by the addresses of their JSON.
    known: HashMap<*const Value, usize>,
}

impl Graph {
    pub(super) fn build(root: &Value, draft: Draft, references: References) -> Result<Self> {
        let resource = draft.create_resource_ref(root);
        let base = resource.id().map_or_else(
            || Ok(BASE_URI.to_owned()),
            |id| uri::from_str(id).map(|uri| uri.strip_fragment().to_string()),
        );
        let base = base.map_err(Error::new)?;
        let registry = Registry::new().retriever(references).draft(draft).add(&base, resource);
        let registry = registry.and_then(|builder| builder.prepare()).map_err(Error::new)?;
        let resolver = registry.resolver(uri::from_str(&base).map_err(Error::new)?);
        let (nodes, patterns) = (vec![Node::default()], BTreeMap::new());
        let graph = Self { nodes, root: ANYTHING, patterns, combination_depth: 1 };
        let mut builder = Builder { graph, known: HashMap::new() };
        builder.graph.root = builder.node(root, &resolver, draft)?;
        let (mut graph, mut sizes) = (builder.graph, HashMap::new());
        for at in 0..graph.nodes.len() {
            let (_, depth) = graph.combinations(at, 1, &mut sizes)?;
            graph.combination_depth = graph.combination_depth.max(depth);
        }
        Ok(graph)
    }

    /// The properties that a schema declares itself, or in the subschemas that apply to its value.
    pub(super) fn declared<'a>(&'a self, node: &'a Node) -> BTreeMap<&'a str, usize> {
        let children = IN_PLACE.iter().filter(|keyword| **keyword != "not");
        let children = children.flat_map(|keyword| node.children(keyword));
        let inner = children.flat_map(|at| self.declared(&self.nodes[at]));
        inner.chain(node.by_name("properties").iter().map(|(name, at)| (&**name, *at))).collect()
    }

    /// The number of subschemas that apply to one value, and the longest chain of them.
    fn combinations(
        &self,
        at: usize,
        depth: usize,
        known: &mut HashMap<usize, (usize, usize)>,
    ) -> Result<(usize, usize)> {
        let (node, mut size) = (&self.nodes[at], (1, 1));
        if let Some(size) = known.get(&at) {
            return Ok(*size);
        }
        for child in IN_PLACE.iter().flat_map(|keyword| node.children(keyword)) {
            let (count, chain) = match depth < COMBINATION_DEPTH_MAX {
                true => self.combinations(child, depth + 1, known)?,
                false => (0, depth),
            };
            size = (size.0 + count, size.1.max(chain + 1));
            if size.1 > COMBINATION_DEPTH_MAX {
                refuse!(
                    "`$ref`, `allOf` and the like form a cycle, or a chain of more than \
                     {COMBINATION_DEPTH_MAX} schemas, without a property or an item in between"
                );
            }
            if size.0 > COMBINATIONS_MAX {
                refuse!("more than {COMBINATIONS_MAX} subschemas apply to one value");
            }
        }
        known.insert(at, size);
        Ok(size)
    }
}

impl Node {
    pub(super) fn list(&self, keyword: &str) -> &[usize] {
        self.lists.get(keyword).map_or(&[], Vec::as_slice)
    }

    pub(super) fn by_name(&self, keyword: &str) -> &BTreeMap<String, usize> {
        static NONE: BTreeMap<String, usize> = BTreeMap::new();
        self.named.get(keyword).unwrap_or(&NONE)
    }

    /// The subschemas of a keyword, whatever its form.
    fn children(&self, keyword: &str) -> impl Iterator<Item = usize> {
        let single = self.single.get(keyword).into_iter();
        single.chain(self.list(keyword)).chain(self.by_name(keyword).values()).copied()
    }

    pub(super) fn child(&self, keyword: &str) -> usize {
        self.single.get(keyword).copied().unwrap_or(ANYTHING)
    }

    pub(super) fn has(&self, keyword: &str) -> bool {
        self.keywords.contains_key(keyword)
            || self.single.contains_key(keyword)
            || self.lists.contains_key(keyword)
            || self.named.contains_key(keyword)
    }
}

impl Builder {
    /// `resolver` has the base address of `json` itself.
    fn node(&mut self, json: &Value, resolver: &Resolver<'_>, draft: Draft) -> Result<usize> {
        if let Some(at) = self.known.get(&std::ptr::from_ref(json)) {
            return Ok(*at);
        }
        let at = self.graph.nodes.len();
        if at > NODES_MAX {
            refuse!("the schema has more than {NODES_MAX} subschemas");
        }
        self.known.insert(json, at);
        self.graph.nodes.push(Node::default());
        self.graph.nodes[at] = match json {
            Value::Bool(accepts) => Node { is_nothing: !accepts, ..Node::default() },
            Value::Object(members) => with_stack(|| self.object(members, resolver, draft))?,
            other => refuse!("a schema is an object or a boolean, but this is {other}"),
        };
        Ok(at)
    }

    fn child(&mut self, json: &Value, resolver: &Resolver<'_>, draft: Draft) -> Result<usize> {
        let resolver = resolver.in_subresource(draft.create_resource_ref(json));
        self.node(json, &resolver.map_err(Error::new)?, draft)
    }

    fn object(
        &mut self,
        members: &Map<String, Value>,
        resolver: &Resolver<'_>,
        draft: Draft,
    ) -> Result<Node> {
        let mut node = Node::default();
        let is_old = matches!(draft, Draft::Draft4 | Draft::Draft6 | Draft::Draft7);
        // The older drafts ignore what stands beside a `$ref`.
        let is_only_reference = is_old && members.contains_key("$ref");
        for (keyword, value) in members {
            let among =
                |keywords: &[&'static str]| keywords.iter().copied().find(|of| of == keyword);
            if let Some(reference) = among(&REFERENCE_KEYWORDS).and_then(|_| value.as_str()) {
                let (target, resolver, draft) =
                    resolver.lookup(reference).map_err(Error::new)?.into_inner();
                let target = self.node(target, &resolver, draft)?;
                node.lists.entry("allOf").or_default().push(target);
            } else if (is_only_reference && keyword != "default")
                || (is_old && among(&NEWER_KEYWORDS).is_some())
            {
                continue;
            } else if let Some((keyword, items)) = among(&LISTS).zip(value.as_array()) {
                let children = items.iter().map(|item| self.child(item, resolver, draft));
                node.lists
                    .entry(keyword)
                    .or_default()
                    .extend(children.collect::<Result<Vec<_>>>()?);
            } else if let Some(keyword) = among(&SINGLE) {
                node.single.insert(keyword, self.child(value, resolver, draft)?);
            } else if let Some((keyword, members)) = among(&NAMED).zip(value.as_object()) {
                self.named(&mut node, (keyword, members), resolver, draft)?;
            } else if !matches!(&**keyword, "$defs" | "definitions") {
                node.keywords.insert(keyword.clone(), value.clone());
            }
        }
        if let Some(pattern) = node.keywords.get("pattern").and_then(Value::as_str) {
            self.add_pattern(pattern)?;
        }
        Ok(node)
    }

    fn named(
        &mut self,
        node: &mut Node,
        (keyword, members): (&'static str, &Map<String, Value>),
        resolver: &Resolver<'_>,
        draft: Draft,
    ) -> Result<()> {
        for (name, value) in members {
            if keyword == "dependencies" && value.is_array() {
                let required =
                    node.keywords.entry("dependentRequired").or_insert_with(|| json!({}));
                required.as_object_mut().map(|all| all.insert(name.clone(), value.clone()));
                continue;
            }
            if keyword == "patternProperties" {
                let matcher = self.add_pattern(name)?;
                if matcher.is_none() {
                    *matcher = Some(matcher_of(name)?);
                }
            }
            let child = self.child(value, resolver, draft)?;
            let keyword = if keyword == "dependencies" { "dependentSchemas" } else { keyword };
            node.named.entry(keyword).or_default().insert(name.clone(), child);
        }
        Ok(())
    }

    fn add_pattern(&mut self, pattern: &str) -> Result<&mut Option<Validator>> {
        let patterns = &mut self.graph.patterns;
        if patterns.len() >= PATTERNS_MAX && !patterns.contains_key(pattern) {
            refuse!("the schema has more than {PATTERNS_MAX} different patterns");
        }
        Ok(patterns.entry(pattern.to_owned()).or_default())
    }
}

fn matcher_of(pattern: &str) -> Result<Validator> {
    let limits = PatternOptions::fancy_regex().backtrack_limit(BACKTRACKS_MAX);
    let options = jsonschema::options().offline();
    let options = options.with_pattern_options(limits.size_limit(PATTERN_BYTES_MAX));
    options.build(&json!({ "pattern": pattern })).map_err(Error::new)
}
