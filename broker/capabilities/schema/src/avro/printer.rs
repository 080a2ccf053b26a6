//! Prints an Avro schema as Java's `Schema.toString` does.

use std::collections::HashSet;

use super::{Avro, Field, Kind, Type, split_name};
use crate::ordered_json::{Json, sorted_members};
use crate::schema::Texts;

/// The nesting that a parser accepts, and that inlining references must not exceed.
const DEPTH_MAX: usize = 128;

type Members = Vec<(String, Json)>;

struct Printer<'a> {
    schema: &'a Avro,
    /// Named types that are printed only by name from now on.
    printed: HashSet<usize>,
    /// Types before this one are printed only by name.
    first: usize,
    is_normalized: bool,
    depth: usize,
    is_too_deep: bool,
}

impl Avro {
    pub(super) fn texts(&self) -> Texts {
        let print = |is_normalized| self.print(self.first_own, is_normalized).unwrap_or_default();
        Texts { canonical: print(false), normalized: print(true), identity: None }
    }

    /// `None` if the result is nested too deeply.
    pub(crate) fn resolved(&self, is_normalized: bool) -> Option<String> {
        self.print(0, is_normalized)
    }

    fn print(&self, first: usize, is_normalized: bool) -> Option<String> {
        let (printed, depth, is_too_deep) = Default::default();
        let mut printer =
            Printer { schema: self, printed, first, is_normalized, depth, is_too_deep };
        let json = printer.any(self.root, "");
        (!printer.is_too_deep).then(|| json.to_string())
    }
}

impl Printer<'_> {
    fn any(&mut self, at: usize, outer: &str) -> Json {
        let of_type = &self.schema.types[at];
        self.is_too_deep |= self.depth > DEPTH_MAX;
        let is_named = !of_type.full_name.is_empty();
        if self.is_too_deep || (is_named && (at < self.first || !self.printed.insert(at))) {
            return relative(&of_type.full_name, outer).into();
        }
        self.depth += 1;
        let json = self.definition(of_type, outer);
        self.depth -= 1;
        json
    }

    fn definition(&mut self, of_type: &Type, outer: &str) -> Json {
        let (namespace, name) = split_name(&of_type.full_name);
        let mut members = vec![member("type", of_type.kind.word())];
        if !name.is_empty() {
            members.push(member("name", name));
            members.extend((namespace != outer).then(|| member("namespace", namespace)));
            members.extend(of_type.doc.as_deref().map(|doc| member("doc", doc)));
        }
        match &of_type.kind {
            Kind::Union(branches) => {
                return Json::List(branches.iter().map(|of| self.any(*of, outer)).collect());
            }
            Kind::Array(items) => members.push(member("items", self.any(*items, outer))),
            Kind::Map(values) => members.push(member("values", self.any(*values, outer))),
            Kind::Record { fields, .. } => {
                let fields = fields.iter().map(|field| self.field(field, namespace)).collect();
                members.push(member("fields", Json::List(fields)));
            }
            Kind::Enum { symbols, default } => {
                let symbols = symbols.iter().map(|symbol| symbol.as_str().into()).collect();
                members.push(member("symbols", Json::List(symbols)));
                members.extend(default.as_deref().map(|default| member("default", default)));
            }
            Kind::Fixed(size) => members.push(member("size", Json::Scalar((*size).into()))),
            primitive if of_type.properties.is_empty() => return primitive.word().into(),
            _ => {}
        }
        members.extend(self.properties(&of_type.properties));
        let aliases = of_type.aliases.iter().map(|alias| match split_name(alias) {
            ("", _) if !namespace.is_empty() => format!(".{alias}"),
            _ => relative(alias, namespace).to_owned(),
        });
        members.extend(self.aliases(aliases.collect()));
        Json::Object(members)
    }

    fn field(&mut self, field: &Field, namespace: &str) -> Json {
        let of_type = self.any(field.of_type, namespace);
        let mut members = vec![member("name", &*field.name), member("type", of_type)];
        members.extend(field.doc.as_deref().map(|doc| member("doc", doc)));
        let default = |json: &Json| if self.is_normalized { json.sorted() } else { json.clone() };
        members.extend(field.default.as_ref().map(|json| member("default", default(json))));
        members.extend(field.order.as_deref().map(|order| member("order", order)));
        members.extend(self.aliases(field.aliases.clone()));
        members.extend(self.properties(&field.properties));
        Json::Object(members)
    }

    fn properties(&self, properties: &Members) -> Members {
        if self.is_normalized { sorted_members(properties) } else { properties.clone() }
    }

    fn aliases(&self, mut aliases: Vec<String>) -> Option<(String, Json)> {
        if self.is_normalized {
            aliases.sort_unstable();
        }
        let aliases: Vec<_> = aliases.into_iter().map(Json::Text).collect();
        (!aliases.is_empty()).then(|| member("aliases", Json::List(aliases)))
    }
}

fn member(key: &str, value: impl Into<Json>) -> (String, Json) {
    (key.to_owned(), value.into())
}

/// A name as it is written within a namespace.
fn relative<'a>(full_name: &'a str, outer: &str) -> &'a str {
    match split_name(full_name) {
        (namespace, name) if namespace == outer && Kind::primitive(name).is_none() => name,
        _ => full_name,
    }
}
