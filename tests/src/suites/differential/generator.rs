//! Random requests of any API, from its facts and the values that its fields usually have.

use std::collections::{HashMap, HashSet};

use anyhow::{Context, Result, bail};
use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use serde_json::Value;
use strandline_codegen::model::{Field, Kind, Message};
use strandline_harness::workspace;

use super::schema::{Schema, fields_of, struct_name};
use super::step::Step;
use super::tree::default;

/// Connections of a sequence.
const CONNECTIONS: u8 = 3;

/// How often a value is unusual until one is; one of them holds for a whole request. With several mistakes in a
/// request, each broker finds another one first.
const ODDS: [f64; 4] = [0.0, 0.0, 0.08, 0.25];

/// Fields that name an element of a list.
const NAMES: [&str; 13] = [
    "Name",
    "Topic",
    "TopicName",
    "TopicId",
    "ResourceName",
    "PartitionIndex",
    "Partition",
    "Index",
    "GroupId",
    "EntityType",
    "Entity",
    "TransactionalId",
    "ProducerId",
];

/// What may be wrong with a frame ([`super::connection`]).
const FLAWS: [&str; 3] = ["cut", "longer", "empty"];

/// Usual and unusual values by field.
#[derive(Debug)]
struct Values(HashMap<String, (Vec<Value>, Vec<Value>)>);

impl Values {
    fn load() -> Result<Self> {
        let path = workspace::root().join("tests/src/suites/differential/values.txt");
        let text = std::fs::read_to_string(path)?;
        let mut values: HashMap<String, (Vec<Value>, Vec<Value>)> = HashMap::new();
        for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let context = || format!("in `{line}`");
            let cells: Vec<&str> = line.split(" | ").collect();
            let [field, usual, unusual] = cells[..] else {
                bail!("`{line}` does not have 3 columns");
            };
            let list = |text| serde_json::from_str::<Vec<Value>>(text).with_context(context);
            let all = values.entry(field.to_owned()).or_default();
            all.0.extend(list(usual)?);
            all.1.extend(list(unusual)?);
        }
        Ok(Self(values))
    }

    /// The values of a field in a struct.
    fn of(&self, owner: &str, field: &Field) -> Option<&(Vec<Value>, Vec<Value>)> {
        let own = format!("{owner}.{}", field.name);
        let names = [Some(own.as_str()), Some(&field.name), field.entity.as_deref()];
        names.into_iter().flatten().find_map(|name| self.0.get(name))
    }
}

/// Makes requests.
#[derive(Debug)]
pub(super) struct Generator<'a> {
    schema: &'a Schema,
    values: Values,
    rng: SmallRng,
    /// How often the next value is unusual.
    odds: f64,
}

impl<'a> Generator<'a> {
    pub(super) fn new(schema: &'a Schema, rng: SmallRng) -> Result<Self> {
        let values = Values::load()?;
        Ok(Self { schema, values, rng, odds: 0.0 })
    }

    /// A request of one API in one version.
    pub(super) fn step(&mut self, key: i16, version: i16) -> Result<Step> {
        let request = self.schema.request(key)?;
        self.odds = *ODDS.choose(&mut self.rng).unwrap_or(&0.0);
        let near = version.clamp(request.valid.0, request.valid.1);
        let mut body = self.fields(request, &request.name, &request.fields, near);
        if self.rng.random_bool(self.odds / 8.0) {
            body["flaw"] = FLAWS.choose(&mut self.rng).copied().into();
        }
        keep_first("", &mut body);
        let connection = self.rng.random_range(1..=CONNECTIONS);
        Step::new(self.schema, connection, key, version, body)
    }

    /// A sequence in which some requests are changed, left out, repeated, or come after another one of `requests`.
    pub(super) fn vary(&mut self, steps: &[Step], requests: &[(i16, i16)]) -> Result<Vec<Step>> {
        let mut varied = Vec::new();
        for step in steps {
            let mut step = step.clone();
            match self.rng.random_range(0..20) {
                0 => continue,
                1 => varied.push(step.clone()),
                2 | 3 => {
                    let (key, version) = *requests.choose(&mut self.rng).context("no requests")?;
                    varied.push(self.step(key, version)?);
                }
                4..8 => {
                    let other = self.step(step.key, step.version)?;
                    self.mix(&mut step.body, &other.body);
                    keep_first("", &mut step.body);
                }
                _ => {}
            }
            varied.push(step);
        }
        Ok(varied)
    }

    /// Takes one value of `other`, as deep inside as both have the same form.
    fn mix(&mut self, one: &mut Value, other: &Value) {
        match (one, other) {
            (Value::Object(one), Value::Object(other)) => {
                let names = other.keys().collect::<Vec<_>>();
                if let Some(name) = names.choose(&mut self.rng) {
                    self.mix(
                        one.entry(name.as_str()).or_insert(Value::Null),
                        &other[name.as_str()],
                    );
                }
            }
            (Value::Array(one), Value::Array(other)) if !one.is_empty() && !other.is_empty() => {
                let at = self.rng.random_range(0..one.len());
                let other = &other[self.rng.random_range(0..other.len())];
                self.mix(&mut one[at], other);
            }
            (one, other) => *one = other.clone(),
        }
    }

    fn fields(&mut self, message: &Message, owner: &str, fields: &[Field], version: i16) -> Value {
        let present = fields.iter().filter(|field| field.versions.contains(version));
        let mut object = serde_json::Map::new();
        for field in present {
            let value = self.field(message, owner, field, version);
            if value != default(field) {
                object.insert(field.name.clone(), value);
            }
        }
        Value::Object(object)
    }

    fn field(&mut self, message: &Message, owner: &str, field: &Field, version: i16) -> Value {
        let is_nullable = field.nullable.is_some_and(|versions| versions.contains(version));
        let has_struct = struct_name(&field.kind).is_some();
        if has_struct && is_nullable && self.rng.random_bool(0.3) {
            return Value::Null;
        }
        if field.tag.is_some() && self.rng.random_bool(0.9) {
            return default(field);
        }
        match &field.kind {
            Kind::Array(element) => {
                let count = *[1, 1, 1, 1, 2, 2, 3, 0].choose(&mut self.rng).unwrap_or(&1);
                let elements = (0..count).map(|_| match element.as_ref() {
                    Kind::Struct(name) => {
                        self.fields(message, name, fields_of(message, field), version)
                    }
                    _ => self.value(owner, field),
                });
                elements.collect()
            }
            Kind::Struct(name) => self.fields(message, name, fields_of(message, field), version),
            _ => self.value(owner, field),
        }
    }

    fn value(&mut self, owner: &str, field: &Field) -> Value {
        let Some((usual, unusual)) = self.values.of(owner, field) else {
            return match field.kind {
                Kind::Bool => self.rng.random_bool(0.3).into(),
                _ => default(field),
            };
        };
        let is_unusual = self.rng.random_bool(self.odds);
        let values = if is_unusual { unusual } else { usual };
        if is_unusual {
            self.odds = 0.0;
        }
        values.choose(&mut self.rng).cloned().unwrap_or_else(|| default(field))
    }
}

/// Leaves out what a request names a second time: no client does that, and Kafka takes the first or the last one, or both.
fn keep_first(list: &str, value: &mut Value) {
    match value {
        Value::Array(elements) => {
            elements.iter_mut().for_each(|element| keep_first("", element));
            // Their names may be left out when they are 0 or empty.
            let always_named = list.starts_with("Partition") || list.starts_with("Topic");
            let mut seen = HashSet::new();
            elements.retain(|element| {
                let key = match element {
                    Value::Object(fields) => {
                        match NAMES.iter().find_map(|name| fields.get(*name)) {
                            Some(name) if *name != 0 && *name != "" => name.to_string(),
                            None if !always_named => element.to_string(),
                            _ => String::new(),
                        }
                    }
                    other => other.to_string(),
                };
                seen.insert(key)
            });
        }
        Value::Object(fields) => {
            fields.iter_mut().for_each(|(name, value)| keep_first(name, value));
        }
        _ => {}
    }
}

/// Fields of requests for which there are no values: they would always have their defaults.
pub(super) fn fields_without_values(schema: &Schema, keys: &[i16]) -> Result<Vec<String>> {
    fn collect(values: &Values, owner: &str, fields: &[Field], found: &mut Vec<String>) {
        for field in fields {
            match struct_name(&field.kind) {
                Some(name) => collect(values, name, &field.fields, found),
                None if field.kind == Kind::Bool || field.tag.is_some() => {}
                None if values.of(owner, field).is_some() => {}
                None => found.push(format!("{owner}.{}", field.name)),
            }
        }
    }
    let (values, mut found) = (Values::load()?, Vec::new());
    for key in keys {
        let request = schema.request(*key)?;
        collect(&values, &request.name, &request.fields, &mut found);
    }
    Ok(found)
}
