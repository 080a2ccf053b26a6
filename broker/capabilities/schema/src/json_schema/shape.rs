//! A JSON Schema as a shape. Only types count: what else the schema demands is left to validation.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::JsonSchema;
use super::graph::{Graph, Node};
use crate::Result;
use crate::rows::{Member, SHAPE_DEPTH_MAX, Shape, Types};

/// The last member of an open object: the properties that the schema does not declare, as JSON.
pub(super) const OTHER_PROPERTIES: &str = "_other";

impl JsonSchema {
    pub(crate) fn shape(&self, types: &mut Types) -> Result<Shape> {
        self.graph.shape(&[self.graph.root], &mut Vec::new(), types)
    }
}

impl Graph {
    /// The shape of a value that all of `schemas` apply to. `outer` has the subschemas of each value
    /// that it is inside of.
    fn shape(
        &self,
        schemas: &[usize],
        outer: &mut Vec<BTreeSet<usize>>,
        types: &mut Types,
    ) -> Result<Shape> {
        types.count()?;
        let applying = self.applying(schemas);
        let nodes: Vec<&Node> = applying.iter().map(|at| &self.nodes[*at]).collect();
        let is_recursive = applying.iter().any(|at| {
            let node = &self.nodes[*at];
            (node.has("properties") || node.has("items")) && outer.iter().any(|of| of.contains(at))
        });
        let may_nest = !is_recursive && outer.len() < SHAPE_DEPTH_MAX;
        let has = |keyword| nodes.iter().any(|node| node.has(keyword));
        let is_time =
            |node: &&Node| node.keywords.get("format").is_some_and(|of| of == "date-time");
        outer.push(applying);
        let shape = match only_type(&nodes) {
            Some("boolean") => Shape::Boolean,
            Some("integer") => Shape::Long,
            Some("number") => Shape::Double,
            Some("string") if nodes.iter().any(is_time) => types.parsed_timestamp(),
            Some("string") => Shape::Text,
            Some("array") if may_nest && !has("prefixItems") => {
                let items: Vec<_> = nodes.iter().map(|node| node.child("items")).collect();
                Shape::List(Box::new(self.shape(&items, outer, types)?))
            }
            Some("object") if may_nest => self.object(&nodes, outer, types)?,
            _ => Shape::Json,
        };
        outer.pop();
        Ok(shape)
    }

    fn object(
        &self,
        nodes: &[&Node],
        outer: &mut Vec<BTreeSet<usize>>,
        types: &mut Types,
    ) -> Result<Shape> {
        let mut properties = BTreeMap::<&str, Vec<usize>>::new();
        for (name, at) in nodes.iter().flat_map(|node| node.by_name("properties")) {
            properties.entry(name).or_default().push(*at);
        }
        // A property with the reserved name is among the other ones.
        let has_reserved = properties.remove(OTHER_PROPERTIES).is_some();
        if properties.is_empty() {
            return Ok(Shape::Json);
        }
        let mut members = Vec::new();
        for (name, schemas) in properties {
            let shape = self.shape(&schemas, outer, types)?;
            members.push(types.member(Member::new(name, shape))?);
        }
        let is_closed = |node: &&Node| {
            self.nodes[node.child("additionalProperties")].is_nothing
                && !node.has("patternProperties")
        };
        if has_reserved || !nodes.iter().any(is_closed) {
            members.push(Member::new(OTHER_PROPERTIES, Shape::Json));
        }
        Ok(Shape::Struct(members))
    }

    /// The subschemas that apply to every value but null: those of `$ref` and `allOf`, and the only
    /// alternative to null.
    fn applying(&self, schemas: &[usize]) -> BTreeSet<usize> {
        let (mut found, mut pending) = (BTreeSet::new(), schemas.to_vec());
        while let Some(at) = pending.pop() {
            if !found.insert(at) {
                continue;
            }
            pending.extend(self.nodes[at].list("allOf"));
            for keyword in ["oneOf", "anyOf"] {
                let is_null =
                    |at: usize| self.nodes[at].keywords.get("type").is_some_and(|of| of == "null");
                let mut others = self.nodes[at].list(keyword).iter().filter(|at| !is_null(**at));
                pending.extend(others.next().filter(|_| others.next().is_none()));
            }
        }
        found
    }
}

/// The type of all values but null, if they have the same.
fn only_type<'a>(nodes: &[&'a Node]) -> Option<&'a str> {
    let of_node = |node: &&'a Node| match (node.keywords.get("type"), node.keywords.get("enum")) {
        (Some(Value::String(name)), _) => Some(name.as_str()),
        (Some(Value::Array(names)), _) => {
            let mut names = names.iter().filter_map(Value::as_str).filter(|name| *name != "null");
            Some(names.next().filter(|_| names.next().is_none()).unwrap_or("any"))
        }
        (_, Some(Value::Array(symbols))) => {
            symbols.iter().all(|symbol| symbol.is_string() || symbol.is_null()).then_some("string")
        }
        _ => node.has("properties").then_some("object"),
    };
    // Any of them is right, because a valid value satisfies them all.
    nodes.iter().filter_map(of_node).min_by_key(|name| (*name == "any", *name))
}
