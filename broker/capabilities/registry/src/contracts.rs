//! The parts of a version's metadata and rule set that the registry itself acts on.

use std::collections::{BTreeSet, HashSet};

use serde_json::Value;
use strandline_schema::Schema;

use crate::Result;
use crate::document::read_json;
use crate::error::refuse;

/// The property with the number of the version. In a request, 0 stands for any.
const VERSION: &str = "confluent:version";

/// The property with the names that no field may have, separated by commas.
const RESERVED: &str = "confluent:reserved";

/// The lists of a rule set, with the modes that their rules may have.
const RULE_MODES: [(&str, [&str; 3]); 3] = [
    ("migrationRules", ["UPGRADE", "DOWNGRADE", "UPDOWN"]),
    ("domainRules", ["WRITE", "READ", "WRITEREAD"]),
    ("encodingRules", ["WRITE", "READ", "WRITEREAD"]),
];

/// The types of the rules whose data keys Confluent keeps in its DEK registry, which this one lacks.
pub(crate) const ENCRYPTION_RULES: [&str; 2] = ["ENCRYPT", "ENCRYPT_PAYLOAD"];

fn property<'a>(metadata: Option<&'a Value>, name: &str) -> Option<&'a str> {
    metadata?["properties"][name].as_str()
}

/// The version number that a request insists on.
pub(crate) fn requested_number(metadata: Option<&Value>) -> Result<Option<i32>> {
    match property(metadata, VERSION).map(str::parse) {
        None | Some(Ok(0)) => Ok(None),
        Some(Ok(number @ 1..)) => Ok(Some(number)),
        Some(_) => refuse!(InvalidSchema, "the property {VERSION} must be 0 or a version number"),
    }
}

/// Puts the number of a new version into its metadata, if that has the property for it.
pub(crate) fn number(metadata: &mut Option<Value>, number: Option<i32>) {
    let property = metadata.as_mut().and_then(|of| of.get_mut("properties")?.get_mut(VERSION));
    if let Some((property, number)) = property.zip(number) {
        *property = number.to_string().into();
    }
}

/// Whether two stored JSON objects are equal, apart from the number of the version.
pub(crate) fn is_same(one: &[u8], other: &[u8]) -> bool {
    let unnumbered = |json| {
        let mut json = read_json(json);
        number(&mut json, Some(0));
        json
    };
    one == other || unnumbered(one) == unnumbered(other)
}

/// Why a schema breaks the reservations of its own metadata, or of the version before.
pub(crate) fn reserved_conflict(schema: &Schema, metadata: [Option<&Value>; 2]) -> Option<String> {
    let [former, own] = metadata.map(|metadata| {
        let names = property(metadata, RESERVED).unwrap_or_default().split(',').map(str::trim);
        names.filter(|name| !name.is_empty()).collect::<BTreeSet<_>>()
    });
    if let Some(name) = former.difference(&own).next() {
        return Some(format!("`{name}` must stay in {RESERVED} [RESERVED_FIELD_REMOVED]"));
    }
    let name = own.into_iter().find(|name| schema.has_field(name))?;
    Some(format!("the field `{name}` is in {RESERVED} [FIELD_CONFLICTS_WITH_RESERVED_FIELD]"))
}

/// Checks what every serializer needs of a rule. Only they know the languages of its expression.
pub(crate) fn check_rules(rule_set: Option<&Value>) -> Result<()> {
    let Some(rule_set) = rule_set else { return Ok(()) };
    for (list, modes) in RULE_MODES {
        let mut names = HashSet::new();
        for rule in rule_set[list].as_array().into_iter().flatten() {
            let text = |member: &str| rule[member].as_str().filter(|text| !text.is_empty());
            let Some(name) = text("name").filter(|name| names.insert(*name)) else {
                refuse!(InvalidSchema, "each of the {list} needs a name of its own");
            };
            if text("type").is_none() || text("mode").is_some_and(|mode| !modes.contains(&mode)) {
                let modes = modes.join(", ");
                refuse!(
                    InvalidSchema,
                    "the rule `{name}` needs a type, and one of the modes {modes}"
                );
            }
        }
    }
    Ok(())
}

/// Whether a stored rule set has a rule of this type.
pub(crate) fn has_rule_type(rule_set: &[u8], wanted: &str) -> bool {
    rule_types(&read_json(rule_set).unwrap_or_default()).any(|kind| kind == wanted)
}

/// Whether serializers encrypt records with this rule set.
pub(crate) fn encrypts(rule_set: &Value) -> bool {
    rule_types(rule_set).any(|kind| ENCRYPTION_RULES.contains(&kind))
}

fn rule_types(rule_set: &Value) -> impl Iterator<Item = &str> {
    let rules = RULE_MODES.iter().filter_map(|(list, _)| rule_set[list].as_array()).flatten();
    rules.filter_map(|rule| rule["type"].as_str())
}
