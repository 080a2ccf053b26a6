//! Reads the JSON of an Avro schema.

use std::collections::{HashMap, HashSet};

use super::{Avro, Field, Kind, Type, split_name};
use crate::decimal::Decimal;
use crate::error::refuse;
use crate::limits::Names;
use crate::ordered_json::Json;
use crate::schema::{Texts, in_reference};
use crate::{Result, Source};

/// The attributes of a type that are not properties.
const OF_TYPE: [&str; 10] =
    ["doc", "fields", "items", "name", "namespace", "size", "symbols", "values", "type", "aliases"];

const OF_FIELD: [&str; 6] = ["default", "doc", "name", "order", "type", "aliases"];

/// A namespace is repeated in the name of every type within it.
const NAME_BYTES_MAX: usize = 1_000;

#[derive(Default)]
struct Parser {
    schema: Avro,
    named: HashMap<String, usize>,
    /// Whether a reference is being read. Several of them may define the same type.
    is_reference: bool,
    names: Names,
}

impl Avro {
    pub(crate) fn parse(text: &str, references: &[Source]) -> Result<(Self, Texts, Names)> {
        let mut parser = Parser { is_reference: true, ..Parser::default() };
        for source in references {
            parser.document(&source.text).map_err(in_reference(source))?;
        }
        parser.is_reference = false;
        (parser.schema.first_own, parser.schema.illegal_name) = (parser.schema.types.len(), None);
        parser.schema.root = parser.document(text)?;
        let texts = parser.schema.texts();
        Ok((parser.schema, texts, parser.names))
    }
}

impl Parser {
    fn document(&mut self, text: &str) -> Result<usize> {
        self.any(&Json::parse(&without_comments(text))?, "")
    }

    fn any(&mut self, json: &Json, namespace: &str) -> Result<usize> {
        match json {
            Json::Text(name) => self.by_name(name, namespace),
            Json::List(branches) => self.union(branches, namespace),
            Json::Object(_) => self.object(json, namespace),
            value => refuse!("{value} is not a type; the null type is \"null\""),
        }
    }

    fn add(&mut self, of_type: Type) -> usize {
        self.schema.types.push(of_type);
        self.schema.types.len() - 1
    }

    fn by_name(&mut self, name: &str, namespace: &str) -> Result<usize> {
        if let Some(kind) = Kind::primitive(name) {
            return Ok(self.add(Type { kind, ..Type::default() }));
        }
        match self.named.get(&full_name(name, namespace)).or_else(|| self.named.get(name)) {
            Some(found) => Ok(*found),
            None => refuse!("the type `{name}` is not defined here or in a reference"),
        }
    }

    fn union(&mut self, branches: &[Json], namespace: &str) -> Result<usize> {
        let branches = branches.iter().map(|branch| self.any(branch, namespace));
        let (branches, mut labels) = (branches.collect::<Result<Vec<_>>>()?, HashSet::new());
        for branch in branches.iter().map(|of| &self.schema.types[*of]) {
            if matches!(branch.kind, Kind::Union(_)) {
                refuse!("a union must not directly contain another union");
            }
            if !labels.insert(branch.label()) {
                refuse!("a union has the type `{}` twice", branch.label());
            }
        }
        Ok(self.add(Type { kind: Kind::Union(branches), ..Type::default() }))
    }

    fn object(&mut self, json: &Json, namespace: &str) -> Result<usize> {
        let word = text(json, "type")?;
        let kind = match word {
            "record" | "error" | "enum" | "fixed" => return self.named(json, word, namespace),
            "array" => Kind::Array(self.any(required(json, "items")?, namespace)?),
            "map" => Kind::Map(self.any(required(json, "values")?, namespace)?),
            _ => match Kind::primitive(word) {
                Some(kind) => kind,
                None => return self.by_name(word, namespace),
            },
        };
        let (properties, decimal) = (properties(json, &OF_TYPE), decimal(json));
        Ok(self.add(Type { kind, properties, decimal, ..Type::default() }))
    }

    fn named(&mut self, json: &Json, word: &str, outer: &str) -> Result<usize> {
        let namespace = json.get("namespace").and_then(Json::as_str).unwrap_or(outer);
        let name = full_name(text(json, "name")?, namespace);
        let (namespace, simple) = split_name(&name);
        self.note_name(simple);
        if name.len() > NAME_BYTES_MAX || simple.is_empty() || Kind::primitive(&name).is_some() {
            refuse!("a type cannot have the name `{name}`");
        }
        match self.named.get(&name) {
            Some(known) if self.is_reference => return Ok(*known),
            Some(known) if *known >= self.schema.first_own => {
                refuse!("the type `{name}` is defined twice")
            }
            _ => {}
        }
        let mut properties = properties(json, &OF_TYPE);
        properties.retain(|(key, _)| word != "enum" || key != "default");
        let aliases = texts(json, "aliases")?;
        self.names.count(name.len() + aliases.len() * namespace.len())?;
        let at = self.add(Type {
            // Until its fields are read, which may name it.
            kind: Kind::Record { fields: Vec::new(), is_error: false },
            full_name: name.clone(),
            doc: json.get("doc").and_then(Json::as_str).map(str::to_owned),
            aliases: aliases.iter().map(|alias| full_name(alias, namespace)).collect(),
            properties,
            decimal: decimal(json),
        });
        self.named.insert(name.clone(), at);
        self.schema.types[at].kind = match word {
            "enum" => self.enumeration(json, &name)?,
            "fixed" => match number(json, "size") {
                Some(size) => Kind::Fixed(size as usize),
                None => refuse!("the fixed `{name}` needs a `size`"),
            },
            _ => Kind::Record { fields: self.fields(json, &name)?, is_error: word == "error" },
        };
        Ok(at)
    }

    fn enumeration(&mut self, json: &Json, name: &str) -> Result<Kind> {
        required(json, "symbols")?;
        let (symbols, mut seen) = (texts(json, "symbols")?, HashSet::new());
        for symbol in &symbols {
            self.note_name(symbol);
            if !seen.insert(symbol.as_str()) {
                refuse!("the enum `{name}` has the symbol `{symbol}` twice");
            }
        }
        let default = json.get("default").and_then(Json::as_str).map(str::to_owned);
        if let Some(default) = default.as_deref().filter(|default| !seen.contains(default)) {
            refuse!("the default `{default}` is not a symbol of the enum `{name}`");
        }
        Ok(Kind::Enum { symbols, default })
    }

    fn fields(&mut self, json: &Json, record: &str) -> Result<Vec<Field>> {
        let Some(Json::List(list)) = json.get("fields") else {
            refuse!("the record `{record}` needs a list of `fields`");
        };
        let (mut fields, mut seen) = (Vec::new(), HashSet::new());
        for (at, json) in list.iter().enumerate() {
            let name =
                text(json, "name").map_err(|e| e.in_field(record, &format!("#{}", at + 1)))?;
            if !seen.insert(name) {
                refuse!("the record `{record}` has the field `{name}` twice");
            }
            let field = self.field(json, name, split_name(record).0);
            fields.push(field.map_err(|error| error.in_field(record, name))?);
        }
        Ok(fields)
    }

    fn field(&mut self, json: &Json, name: &str, namespace: &str) -> Result<Field> {
        self.note_name(name);
        let order = json.get("order").and_then(Json::as_str).map(str::to_ascii_lowercase);
        if !matches!(order.as_deref(), None | Some("ascending" | "descending" | "ignore")) {
            refuse!("`order` must be ascending, descending or ignore");
        }
        Ok(Field {
            name: name.to_owned(),
            of_type: self.any(required(json, "type")?, namespace)?,
            doc: json.get("doc").and_then(Json::as_str).map(str::to_owned),
            default: json.get("default").cloned(),
            order: order.filter(|order| order != "ascending"),
            aliases: texts(json, "aliases")?,
            properties: properties(json, &OF_FIELD),
        })
    }

    fn note_name(&mut self, name: &str) {
        let is_legal = name.starts_with(|first: char| first.is_alphabetic() || first == '_')
            && name.chars().all(|next| next.is_alphanumeric() || next == '_');
        if !is_legal {
            self.schema.illegal_name.get_or_insert_with(|| name.to_owned());
        }
    }
}

fn full_name(name: &str, namespace: &str) -> String {
    match name.contains('.') || namespace.is_empty() {
        true => name.strip_prefix('.').unwrap_or(name).to_owned(),
        false => format!("{namespace}.{name}"),
    }
}

fn required<'a>(json: &'a Json, key: &str) -> Result<&'a Json> {
    json.get(key).map_or_else(|| refuse!("`{key}` is missing in {json}"), Ok)
}

fn text<'a>(json: &'a Json, key: &str) -> Result<&'a str> {
    required(json, key)?.as_str().map_or_else(|| refuse!("`{key}` must be a string in {json}"), Ok)
}

/// Empty if the attribute is missing.
fn texts(json: &Json, key: &str) -> Result<Vec<String>> {
    let list = match json.get(key) {
        None => Some(Vec::new()),
        Some(Json::List(items)) => items.iter().map(|of| of.as_str().map(str::to_owned)).collect(),
        Some(_) => None,
    };
    list.map_or_else(|| refuse!("`{key}` must be a list of strings"), Ok)
}

fn number(json: &Json, key: &str) -> Option<u32> {
    let Json::Scalar(value) = json.get(key)? else { return None };
    value.as_u64()?.try_into().ok()
}

fn properties(json: &Json, reserved: &[&str]) -> Vec<(String, Json)> {
    json.members().iter().filter(|(key, _)| !reserved.contains(&key.as_str())).cloned().collect()
}

fn decimal(json: &Json) -> Option<Decimal> {
    let is_decimal = json.get("logicalType").and_then(Json::as_str) == Some("decimal");
    is_decimal
        .then(|| Decimal::new(number(json, "precision"), number(json, "scale").unwrap_or(0)))?
}

/// Replaces comments, which Java's parser allows, by spaces, so that errors keep their positions.
fn without_comments(text: &str) -> String {
    let (mut out, mut rest) = (String::with_capacity(text.len()), text);
    while let Some(start) = rest.find(['"', '/']) {
        let (before, from) = rest.split_at(start);
        let (length, is_comment) = match from.as_bytes() {
            [b'/', b'/', ..] => (from.find('\n').unwrap_or(from.len()), true),
            [b'/', b'*', ..] => {
                from[2..].find("*/").map_or((from.len(), false), |end| (end + 4, true))
            }
            [b'/', ..] => (1, false),
            _ => (string_length(from), false),
        };
        let (part, after) = from.split_at(length);
        out.push_str(before);
        out.extend(part.chars().map(|of| if is_comment && of != '\n' { ' ' } else { of }));
        rest = after;
    }
    out + rest
}

/// The length of the JSON string at the start of `text`, with its quotes.
fn string_length(text: &str) -> usize {
    let mut is_escaped = false;
    let end = text.bytes().skip(1).position(|byte| {
        let is_end = byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_end
    });
    end.map_or(text.len(), |end| end + 2)
}
