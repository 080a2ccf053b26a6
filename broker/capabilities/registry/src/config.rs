//! The config and the mode of a subject. What it does not set comes from its context, and then from
//! the global context.

use serde_json::{Map, Value, json};
use strandline_metadata::{Schemas, SettingKind};
use strandline_schema::{Level, Policy, Schema};

use crate::Result;
use crate::document::read_json;
use crate::error::refuse;
use crate::subject::{GLOBAL, context_of, join, qualify};

pub(crate) const LEVEL: &str = "compatibilityLevel";
const VALIDATE_NEW: &str = "validateNewSchemas";

/// The fields of a config that are stored as they come, and whether a value has their type.
type Field = (&'static str, fn(&Value) -> bool);
const FIELDS: [Field; 11] = [
    ("alias", Value::is_string),
    ("compatibilityGroup", Value::is_string),
    ("compatibilityPolicy", |value| value == "STRICT" || value == "LENIENT"),
    ("defaultMetadata", Value::is_object),
    ("defaultRuleSet", Value::is_object),
    ("normalize", Value::is_boolean),
    ("overrideMetadata", Value::is_object),
    ("overrideRuleSet", Value::is_object),
    ("validateFields", Value::is_boolean),
    (VALIDATE_NEW, Value::is_boolean),
    ("validateRules", Value::is_boolean),
];

pub(crate) const READWRITE: &str = "READWRITE";
pub(crate) const READONLY: &str = "READONLY";
/// The same for a whole context, whatever the modes of its subjects are.
pub(crate) const READONLY_OVERRIDE: &str = "READONLY_OVERRIDE";
pub(crate) const IMPORT: &str = "IMPORT";

/// The fields as a GET returns them.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Config(pub(crate) Map<String, Value>);

impl Config {
    /// What a subject or context sets itself.
    pub(crate) fn own(schemas: &Schemas, subject: &str) -> Option<Self> {
        match read_json(schemas.setting(SettingKind::Config, subject)?)? {
            Value::Object(fields) => Some(Self(fields)),
            _ => None,
        }
    }

    pub(crate) fn effective(schemas: &Schemas, subject: &str) -> Self {
        let mut fields = Map::from_iter([(LEVEL.to_owned(), json!(Level::default().name()))]);
        for scope in scopes(subject).iter().rev() {
            fields.remove("alias");
            fields.extend(Self::own(schemas, scope).unwrap_or_default().0);
        }
        Self(fields)
    }

    /// Takes the known fields of a PUT, or of another registry's GET. Null removes one.
    pub(crate) fn update(&mut self, request: &Value) -> Result<()> {
        let level =
            [&request["compatibility"], &request[LEVEL]].into_iter().find(|of| !of.is_null());
        if let Some(level) = level {
            let Some(level) = level.as_str().and_then(Level::from_name) else {
                let names = Level::ALL.map(Level::name).join(", ");
                refuse!(InvalidLevel, "invalid compatibility level {level}; use one of {names}");
            };
            self.0.insert(LEVEL.to_owned(), level.name().into());
        }
        for (name, is_valid) in FIELDS {
            match request.get(name) {
                None => {}
                Some(value) if value.is_null() || value == "" => drop(self.0.remove(name)),
                Some(value) if is_valid(value) => {
                    drop(self.0.insert(name.to_owned(), value.clone()))
                }
                Some(value) => refuse!(InvalidLevel, "invalid value {value} for `{name}`"),
            }
        }
        Ok(())
    }

    pub(crate) fn level(&self) -> Level {
        self.text(LEVEL).and_then(Level::from_name).unwrap_or_default()
    }

    pub(crate) fn policy(&self) -> Policy {
        if self.text("compatibilityPolicy") == Some("LENIENT") {
            Policy::Lenient
        } else {
            Policy::Strict
        }
    }

    pub(crate) fn normalizes(&self) -> bool {
        self.flag("normalize") == Some(true)
    }

    /// Applies the rules for new schemas, which older registries did not have, unless they are off.
    pub(crate) fn check_new(&self, schema: &Schema) -> Result<()> {
        if self.flag(VALIDATE_NEW) != Some(false)
            && let Err(error) = schema.check_new()
        {
            refuse!(
                InvalidSchema,
                "{error}; to allow that, send {{\"{VALIDATE_NEW}\": false}} with PUT /config/SUBJECT"
            );
        }
        Ok(())
    }

    pub(crate) fn flag(&self, name: &str) -> Option<bool> {
        self.0.get(name)?.as_bool()
    }

    /// The group of a version with this metadata. Only versions of one group must be compatible.
    pub(crate) fn group(&self, metadata: Option<&Value>) -> Option<Value> {
        metadata?["properties"].get(self.text("compatibilityGroup")?).cloned()
    }

    /// The `Metadata` or `RuleSet` of a new version that has `own`.
    pub(crate) fn merged(&self, what: &str, own: Option<Value>) -> Option<Value> {
        let of_config = |prefix: &str| self.0.get(&format!("{prefix}{what}")).cloned();
        [of_config("default"), own, of_config("override")].into_iter().flatten().reduce(merge)
    }

    fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_str()
    }
}

/// The subject that `subject` is an alias of, or else itself.
pub(crate) fn dealiased(schemas: &Schemas, subject: String) -> String {
    let config = Config::own(schemas, &subject).unwrap_or_default();
    config.text("alias").map(|alias| qualify(context_of(&subject), alias)).unwrap_or(subject)
}

pub(crate) fn own_mode(schemas: &Schemas, subject: &str) -> Option<String> {
    Some(read_json(schemas.setting(SettingKind::Mode, subject)?)?["mode"].as_str()?.to_owned())
}

pub(crate) fn effective_mode(schemas: &Schemas, subject: &str) -> String {
    let modes: Vec<_> = scopes(subject).iter().filter_map(|of| own_mode(schemas, of)).collect();
    let overriding = modes.iter().find(|mode| *mode == READONLY_OVERRIDE);
    overriding.or_else(|| modes.first()).map_or_else(|| READWRITE.to_owned(), String::clone)
}

/// The most specific comes first.
fn scopes(subject: &str) -> [String; 3] {
    let context = if subject == GLOBAL { GLOBAL.to_owned() } else { join(context_of(subject), "") };
    [subject.to_owned(), context, GLOBAL.to_owned()]
}

/// Of rules with the same name, and of other values, the later one wins. Lists of tags add up.
fn merge(earlier: Value, later: Value) -> Value {
    match (earlier, later) {
        (Value::Object(mut members), Value::Object(more)) => {
            for (key, later) in more {
                let earlier = members.remove(&key).unwrap_or_default();
                members.insert(key, merge(earlier, later));
            }
            Value::Object(members)
        }
        (Value::Array(mut items), Value::Array(more)) => {
            let key = |item: &Value| item.get("name").unwrap_or(item).to_string();
            let replaced: std::collections::HashSet<_> = more.iter().map(key).collect();
            items.retain(|item| !replaced.contains(&key(item)));
            Value::Array([items, more].concat())
        }
        (earlier, Value::Null) => earlier,
        (_, later) => later,
    }
}
