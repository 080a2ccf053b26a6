//! JSON Schema, from draft 4 to 2020-12. A schema without `$schema` is of draft 7.

mod compatibility;
mod containers;
mod graph;
mod lenient;
mod metered;
mod rows;
mod scalars;
mod shape;

use std::cell::Cell;
use std::collections::HashMap;
use std::sync::Arc;

use jsonschema::{PatternOptions, Validator};
use referencing::{Draft, Retrieve, Uri};
use serde::de::IgnoredAny;
use serde_json::Value;

use self::graph::Graph;
use self::metered::{Metered, MeteredNode};
pub(crate) use self::rows::read_row;
use crate::error::refuse;
use crate::limits::{DEPTH_MAX, JSON_BYTES_MAX, Names, check_memory, deeper};
use crate::ordered_json::Json;
use crate::schema::{Texts, in_reference, json_too_large};
use crate::wire::utf8;
use crate::{Error, Result, Source};

/// The address of a schema that has no `$id`. The library gives it the same one.
const BASE_URI: &str = "json-schema:///";

/// The memory of one compiled pattern: its limit, and an estimate of a usual one.
const PATTERN_BYTES_MAX: usize = 1 << 20;
const PATTERN_MEMORY: usize = 64 << 10;

/// The steps that a pattern with look-around or back references may take on one string.
const BACKTRACKS_MAX: usize = 100_000;

/// The reads of values that validating a document may take: a base, and so many for each byte.
const READS_BASE: usize = 20_000;
const READS_PER_BYTE: usize = 256;

/// The same for finding the reason of a refusal, which allocates for every read.
const EXPLAINING_READS_MAX: usize = 50_000;

/// Upper bounds for the memory of a parsed object, and of any value, in bytes.
const OBJECT_MEMORY: usize = 700;
const VALUE_MEMORY: usize = 150;

/// The length of a location that the estimate of a schema's memory includes already.
const USUAL_LOCATION_BYTES: usize = 256;

/// An upper bound for the stack that the library takes for each schema that it is inside of.
const STACK_PER_LEVEL: usize = 24 << 10;

#[derive(Debug)]
pub(crate) struct JsonSchema {
    graph: Graph,
    /// The first ignores `format`. The last checks it, if the schema has any.
    validators: Vec<Validator<Metered>>,
    title: Option<String>,
}

/// Whether `format` is an assertion, or only an annotation as by default.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Formats {
    Ignored,
    Checked,
}

/// The documents of the references by name. It is the only source of other documents.
#[derive(Clone)]
struct References(Arc<HashMap<String, Value>>);

impl JsonSchema {
    pub(crate) fn parse(text: &str, references: &[Source]) -> Result<(Self, Texts, Names)> {
        let (json, mut names) = (Json::parse(text)?, Names::default());
        let base_bytes = count_locations(&json, 0, &mut names)?;
        let document = |source: &Source| {
            let json = Json::parse(&source.text).map_err(in_reference(source))?;
            count_locations(&json, base_bytes, &mut names)?;
            let mut value = json.to_value();
            lenient::repair(&mut value);
            Ok((lenient::escaped_uri(&source.name), value))
        };
        let references =
            References(Arc::new(references.iter().map(document).collect::<Result<_>>()?));
        let mut root = json.to_value();
        lenient::repair(&mut root);
        let draft = match Draft::Draft7.detect(&root) {
            Draft::Unknown => {
                root.as_object_mut().and_then(|members| members.remove("$schema"));
                Draft::Draft7
            }
            known => known,
        };
        let graph = Graph::build(&root, draft, references.clone())?;
        let build = |checks_formats| {
            let patterns = PatternOptions::fancy_regex().backtrack_limit(BACKTRACKS_MAX);
            let options = jsonschema::options_for::<Metered>()
                .with_draft(draft)
                .with_retriever(references.clone())
                .should_validate_formats(checks_formats)
                .with_pattern_options(patterns.size_limit(PATTERN_BYTES_MAX));
            with_levels(graph.nodes.len(), || options.build(&root))
                .map_err(|error| Error::new(format!("at `#{}`: {error}", error.instance_path())))
        };
        let mut validators = vec![build(false)?];
        if graph.nodes.iter().any(|node| node.has("format")) {
            validators.push(build(true)?);
        }
        let title = root["title"].as_str().map(str::to_owned);
        let texts = Texts {
            canonical: json.to_string(),
            normalized: json.sorted().to_string(),
            identity: None,
        };
        Ok((Self { graph, validators, title }, texts, names))
    }

    pub(crate) fn title(&self) -> Option<&str> {
        self.title.as_deref()
    }

    pub(crate) fn pattern_memory(&self) -> usize {
        self.graph.patterns.len() * self.validators.len() * PATTERN_MEMORY
    }

    pub(crate) fn has_field(&self, name: &str) -> bool {
        self.graph.declared(&self.graph.nodes[self.graph.root]).contains_key(name)
    }

    pub(crate) fn validate(&self, body: &[u8], formats: Formats) -> Result<()> {
        let (document, depth) = read_document(body)?;
        let validator = &self.validators
            [if formats == Formats::Checked { self.validators.len() - 1 } else { 0 }];
        with_levels((depth + 1) * self.graph.combination_depth, || {
            let reads = Cell::new(READS_BASE + READS_PER_BYTE * body.len());
            let is_valid = validator.is_valid(MeteredNode::new(&document, &reads));
            if reads.get() == 0 {
                refuse!("the record has too many combinations with the schema to be validated");
            }
            if is_valid {
                return Ok(());
            }
            reads.set(EXPLAINING_READS_MAX);
            match validator.validate(MeteredNode::new(&document, &reads)) {
                Err(error) if reads.get() > 0 => {
                    refuse!("at `#{}`: {}", error.instance_path(), error.masked())
                }
                _ => refuse!("the record does not match the schema"),
            }
        })
    }

    /// The document on one line. Its numbers and the order of its keys stay as they are.
    pub(crate) fn decode(body: &[u8]) -> Result<String> {
        if body.len() > JSON_BYTES_MAX {
            return Err(json_too_large());
        }
        serde_json::from_slice::<IgnoredAny>(body).map_err(invalid_json)?;
        Ok(utf8(body)?.trim().replace(['\r', '\n'], ""))
    }
}

impl Drop for JsonSchema {
    fn drop(&mut self) {
        // The validator is as deep as the longest chain of `$ref`.
        with_levels(self.graph.nodes.len(), || self.validators.clear());
    }
}

impl Retrieve for References {
    fn retrieve(
        &self,
        uri: &Uri<String>,
    ) -> Result<Value, Box<dyn std::error::Error + Send + Sync>> {
        // A relative name was resolved against the address of the schema that has it.
        let is_meant = |name: &str| {
            let relative = name.trim_start_matches(['.', '/']).trim_end_matches('#');
            uri.as_str()
                .strip_suffix(relative)
                .is_some_and(|base| base.is_empty() || base.ends_with('/'))
        };
        let found = self.0.iter().filter(|(name, _)| is_meant(name));
        let found = found.max_by_key(|(name, _)| (name.len(), *name));
        Ok(found.ok_or("the schema has no reference with this name")?.1.clone())
    }
}

/// The library keeps the location of every keyword, which has the ids and the keys of all its parents.
/// `outer` is the length of that of `json`. Returns the most that ids add to it.
fn count_locations(json: &Json, outer: usize, names: &mut Names) -> Result<usize> {
    let ids = ["$id", "id"].map(|key| json.get(key).and_then(Json::as_str).map_or(0, str::len));
    let (id, mut inner_ids) = (ids[0] + ids[1], 0);
    let items = if let Json::List(items) = json { &items[..] } else { &[] };
    let is_schema = |item: &&Json| matches!(item, Json::Object(_) | Json::Scalar(Value::Bool(_)));
    let members = json.members().iter().map(|(key, value)| (key.len(), value));
    for (key_bytes, value) in members.chain(items.iter().filter(is_schema).map(|item| (1, item))) {
        let location = outer + id + 1 + key_bytes;
        names.count(location.saturating_sub(USUAL_LOCATION_BYTES))?;
        inner_ids = inner_ids.max(count_locations(value, location, names)?);
    }
    Ok(id + inner_ids)
}

/// Runs `work` with the stack for so many levels of the library's recursion.
fn with_levels<T>(levels: usize, work: impl FnOnce() -> T) -> T {
    let bytes = (levels + 8) * STACK_PER_LEVEL;
    stacker::maybe_grow(bytes, bytes + STACK_PER_LEVEL, work)
}

/// Parses a record that is JSON, within the limits. Returns its depth too.
pub(crate) fn read_document(bytes: &[u8]) -> Result<(Value, usize)> {
    let depth = checked_depth(bytes)?;
    Ok((serde_json::from_slice(bytes).map_err(invalid_json)?, depth))
}

/// The same with all digits of its numbers.
pub(crate) fn read_exactly(bytes: &[u8]) -> Result<Json> {
    checked_depth(bytes)?;
    serde_json::from_slice(bytes).and_then(Json::parse_exactly).map_err(invalid_json)
}

/// The depth of a document, unless it is nested too deeply or would take too much memory.
fn checked_depth(bytes: &[u8]) -> Result<usize> {
    let (depth, memory) = measure(bytes)?;
    check_memory(memory).map(|()| depth)
}

/// The depth of a document, and an upper bound for its memory when it is parsed.
pub(crate) fn measure(bytes: &[u8]) -> Result<(usize, usize)> {
    let (mut depth, mut deepest, mut memory) = (0, 0, bytes.len());
    let (mut in_string, mut is_escaped) = (false, false);
    for byte in bytes {
        match byte {
            _ if in_string => {
                in_string = is_escaped || *byte != b'"';
                is_escaped = !is_escaped && *byte == b'\\';
            }
            b'"' => in_string = true,
            b'{' | b'[' => {
                depth = deeper(depth)?;
                deepest = deepest.max(depth);
                memory += if *byte == b'{' { OBJECT_MEMORY } else { VALUE_MEMORY };
            }
            b'}' | b']' => depth = depth.saturating_sub(1),
            b',' => memory += VALUE_MEMORY,
            _ => {}
        }
    }
    debug_assert!(deepest <= DEPTH_MAX);
    Ok((deepest, memory))
}

fn invalid_json(error: serde_json::Error) -> Error {
    Error::new(format!("invalid JSON: {error}"))
}
