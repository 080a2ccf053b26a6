//! Compares the types of two JSON Schemas, and their keywords that have no subschema.

use serde_json::Value;

use super::compatibility::issue;
use super::graph::Node;
use crate::Issue;

pub(super) const TYPE_CHANGED: &str = "TYPE_CHANGED";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Type {
    Null,
    Boolean,
    Integer,
    Number,
    String,
    Array,
    Object,
}

const NAMES: [(Type, &str); 7] = [
    (Type::Null, "null"),
    (Type::Boolean, "boolean"),
    (Type::Integer, "integer"),
    (Type::Number, "number"),
    (Type::String, "string"),
    (Type::Array, "array"),
    (Type::Object, "object"),
];

/// The keywords that apply to one type.
const KEYWORDS: [(Type, &[&str]); 4] = [
    (
        Type::Object,
        &[
            "properties",
            "required",
            "additionalProperties",
            "patternProperties",
            "minProperties",
            "maxProperties",
            "dependentRequired",
            "dependentSchemas",
            "unevaluatedProperties",
        ],
    ),
    (
        Type::Array,
        &[
            "items",
            "prefixItems",
            "minItems",
            "maxItems",
            "uniqueItems",
            "unevaluatedItems",
            "contains",
        ],
    ),
    (Type::String, &["minLength", "maxLength", "pattern"]),
    (Type::Number, &["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"]),
];

/// The bounds of sizes, with the rules for a bound that is new and for one that is tighter.
const SIZES: [(Type, &str, [&str; 2]); 6] = [
    (Type::String, "maxLength", ["MAX_LENGTH_ADDED", "MAX_LENGTH_DECREASED"]),
    (Type::String, "minLength", ["MIN_LENGTH_ADDED", "MIN_LENGTH_INCREASED"]),
    (Type::Array, "maxItems", ["MAX_ITEMS_ADDED", "MAX_ITEMS_DECREASED"]),
    (Type::Array, "minItems", ["MIN_ITEMS_ADDED", "MIN_ITEMS_INCREASED"]),
    (Type::Object, "maxProperties", ["MAX_PROPERTIES_ADDED", "MAX_PROPERTIES_DECREASED"]),
    (Type::Object, "minProperties", ["MIN_PROPERTIES_ADDED", "MIN_PROPERTIES_INCREASED"]),
];

/// The bounds of numbers: both keywords, the sign that makes it an upper bound, and the rules.
const RANGES: [([&str; 2], f64, [&str; 2]); 2] = [
    (["maximum", "exclusiveMaximum"], 1.0, ["MAXIMUM_ADDED", "MAXIMUM_DECREASED"]),
    (["minimum", "exclusiveMinimum"], -1.0, ["MINIMUM_ADDED", "MINIMUM_INCREASED"]),
];

impl Type {
    pub(super) fn is_within(self, other: Self) -> bool {
        self == other || (self, other) == (Self::Integer, Self::Number)
    }

    fn name(self) -> &'static str {
        NAMES[self as usize].1
    }
}

/// The types that a node names.
pub(super) fn types(node: &Node) -> Vec<Type> {
    let Some(named) = node.keywords.get("type") else { return Vec::new() };
    let named = named.as_array().map_or_else(|| std::slice::from_ref(named), Vec::as_slice);
    NAMES.iter().filter(|(_, name)| named.iter().any(|of| of == name)).map(|(of, _)| *of).collect()
}

pub(super) fn has_typed_keyword(node: &Node) -> bool {
    implied_type(node).is_some()
}

/// The type that the author of a node without `type` has meant.
pub(super) fn implied_type(node: &Node) -> Option<Type> {
    let found = KEYWORDS.iter().find(|(_, keywords)| keywords.iter().any(|of| node.has(of)));
    found.map(|(of_type, _)| *of_type)
}

pub(super) fn compare_types(reader: Option<Type>, writer: Option<Type>) -> Vec<Issue> {
    match (reader, writer) {
        (None, _) => Vec::new(),
        (Some(reader), Some(writer)) if writer.is_within(reader) => Vec::new(),
        (Some(Type::Integer), Some(Type::Number)) => {
            issue("TYPE_NARROWED", "number cannot be read as integer")
        }
        (Some(reader), writer) => {
            let written = writer.map_or("a value of any type", Type::name);
            issue(TYPE_CHANGED, format!("{written} cannot be read as {}", reader.name()))
        }
    }
}

/// `applies` says whether the data can have a type.
pub(super) fn compare_keywords(
    reader: &Node,
    writer: &Node,
    applies: impl Fn(Type) -> bool,
) -> Vec<Issue> {
    let mut issues = Vec::new();
    let mut tightened = |keyword: &str,
                         bounds: [Option<(f64, bool)>; 2],
                         rules: [&'static str; 2]| match bounds {
        [Some(_), None] => issues.extend(issue(rules[0], format!("the data has no `{keyword}`"))),
        [Some(bound), Some(written)] if bound < written => {
            issues.extend(issue(rules[1], format!("`{keyword}` is tighter than in the data")));
        }
        _ => {}
    };
    for (_, keyword, rules) in SIZES.into_iter().filter(|(of, ..)| applies(*of)) {
        let sign = if keyword.starts_with("max") { 1.0 } else { -1.0 };
        let bound = |node| number(node, keyword).map(|size| (sign * size, true));
        // No size is below zero.
        tightened(
            keyword,
            [bound(reader).filter(|of| sign > 0.0 || of.0 != 0.0), bound(writer)],
            rules,
        );
    }
    for (keywords, sign, rules) in RANGES.into_iter().filter(|_| applies(Type::Number)) {
        tightened(keywords[0], [reader, writer].map(|of| upper_bound(of, keywords, sign)), rules);
    }
    if applies(Type::Number) {
        issues.extend(multiples(number(reader, "multipleOf"), number(writer, "multipleOf")));
    }
    match [reader, writer].map(|node| node.keywords.get("pattern")) {
        _ if !applies(Type::String) => {}
        [Some(_), None] => issues.extend(issue("PATTERN_ADDED", "the data has no `pattern`")),
        [Some(pattern), Some(written)] if pattern != written => {
            issues.extend(issue("PATTERN_CHANGED", "the data has another `pattern`"));
        }
        _ => {}
    }
    let is_unique = |node: &Node| node.keywords.get("uniqueItems") == Some(&Value::Bool(true));
    if applies(Type::Array) && is_unique(reader) && !is_unique(writer) {
        issues.extend(issue("UNIQUE_ITEMS_ADDED", "the items of the data can repeat"));
    }
    issues
}

fn number(node: &Node, keyword: &str) -> Option<f64> {
    node.keywords.get(keyword)?.as_f64()
}

/// The bound times `sign`, and whether it is included. A tighter one compares as less.
fn upper_bound(node: &Node, [inclusive, exclusive]: [&str; 2], sign: f64) -> Option<(f64, bool)> {
    // In draft 4, the second keyword is a flag for the first.
    let is_included = node.keywords.get(exclusive) != Some(&Value::Bool(true));
    let bounds = [(inclusive, is_included), (exclusive, false)].into_iter();
    let bounds = bounds.filter_map(|(keyword, flag)| Some((sign * number(node, keyword)?, flag)));
    bounds.reduce(|one, other| if other < one { other } else { one })
}

fn multiples(reader: Option<f64>, writer: Option<f64>) -> Vec<Issue> {
    // Decimal fractions such as 0.3 / 0.1 have a rounding error.
    let is_whole = |ratio: f64| ratio >= 0.5 && (ratio - ratio.round()).abs() < 1e-9 * ratio;
    match (reader, writer) {
        (Some(_), None) => issue("MULTIPLE_OF_ADDED", "the data has no `multipleOf`"),
        (Some(factor), Some(written)) if !is_whole(written / factor) => {
            issue("MULTIPLE_OF_CHANGED", format!("{written} is not a multiple of {factor}"))
        }
        _ => Vec::new(),
    }
}
