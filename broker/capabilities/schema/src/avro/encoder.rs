//! Writes JSON in Avro's binary encoding. It takes what the decoder prints, Avro's own JSON
//! encoding, and values of unions without the name of their branch.

use std::collections::HashSet;

use serde_json::{Map, Value};

use super::{Avro, Field, Kind, Type, decimal, split_name};
use crate::error::refuse;
use crate::json_schema::read_document;
use crate::limits::{Budget, deeper};
use crate::wire::write_zigzag;
use crate::{Error, Result};

/// The values that may be tried: defaults add some, and so does each branch of a union.
const ATTEMPTS_BASE: usize = 100_000;
const ATTEMPTS_PER_BYTE: usize = 16;

struct Encoder<'a> {
    schema: &'a Avro,
    out: &'a mut Vec<u8>,
    attempts: Budget,
    /// Within a default, the bytes of a decimal are not a number in text.
    is_default: bool,
}

impl Avro {
    pub(crate) fn encode(&self, json: &[u8], out: &mut Vec<u8>) -> Result<()> {
        let (value, _) = read_document(json)?;
        let attempts = Budget(ATTEMPTS_BASE + ATTEMPTS_PER_BYTE * json.len());
        let mut encoder = Encoder { schema: self, out, attempts, is_default: false };
        let root = &self.types[self.root];
        if !matches!(root.kind, Kind::Bytes) {
            return encoder.value(self.root, &value, 0);
        }
        // Serializers write such a record without a length.
        let bytes = encoder.bytes(root, &value, None).ok_or_else(|| mismatch(root, &value))?;
        out.extend(bytes);
        Ok(())
    }
}

impl Encoder<'_> {
    fn value(&mut self, at: usize, value: &Value, depth: usize) -> Result<()> {
        if !self.attempts.spend(1) {
            refuse!("too many branches of unions were tried; name them, as in {{\"TYPE\": VALUE}}");
        }
        let of_type = &self.schema.types[at];
        match (&of_type.kind, value) {
            (Kind::Union(branches), _) => self.union(branches, value, depth),
            (Kind::Record { fields, .. }, Value::Object(members)) => {
                self.record(of_type, fields, members, deeper(depth)?)
            }
            (Kind::Array(of), Value::Array(items)) => {
                self.blocks(*of, items.iter().map(|item| (None, item)), deeper(depth)?)
            }
            (Kind::Map(of), Value::Object(members)) => {
                let entries = members.iter().map(|(key, value)| (Some(key), value));
                self.blocks(*of, entries, deeper(depth)?)
            }
            _ => self.scalar(of_type, value).ok_or_else(|| mismatch(of_type, value)),
        }
    }

    fn scalar(&mut self, of_type: &Type, value: &Value) -> Option<()> {
        let float = || value.as_f64().or_else(|| value.as_str()?.parse().ok().filter(is_special));
        match &of_type.kind {
            Kind::Null => value.as_null()?,
            Kind::Boolean => self.out.push(value.as_bool()?.into()),
            Kind::Int => write_zigzag(i32::try_from(value.as_i64()?).ok()?.into(), self.out),
            Kind::Long => write_zigzag(value.as_i64()?, self.out),
            Kind::Float => {
                let fits = |number: &f64| !number.is_finite() || (*number as f32).is_finite();
                self.out.extend((float().filter(fits)? as f32).to_le_bytes());
            }
            Kind::Double => self.out.extend(float()?.to_le_bytes()),
            Kind::String => self.sized(value.as_str()?.as_bytes()),
            Kind::Bytes => self.sized(&self.bytes(of_type, value, None)?),
            Kind::Fixed(size) => {
                let bytes = self.bytes(of_type, value, Some(*size))?;
                self.out.extend(bytes);
            }
            Kind::Enum { symbols, .. } => {
                let index = symbols.iter().position(|symbol| value == symbol)?;
                write_zigzag(index as i64, self.out);
            }
            Kind::Array(_) | Kind::Map(_) | Kind::Union(_) | Kind::Record { .. } => return None,
        }
        Some(())
    }

    fn bytes(&self, of_type: &Type, value: &Value, size: Option<usize>) -> Option<Vec<u8>> {
        let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        if let Some(scale) = of_type.scale.filter(|_| !self.is_default) {
            return decimal::from_text(&text, scale, size);
        }
        let bytes: Vec<u8> =
            value.as_str()?.chars().map(|of| of.try_into().ok()).collect::<Option<_>>()?;
        size.is_none_or(|size| size == bytes.len()).then_some(bytes)
    }

    fn sized(&mut self, bytes: &[u8]) {
        write_zigzag(bytes.len() as i64, self.out);
        self.out.extend_from_slice(bytes);
    }

    /// Takes the first branch that accepts the value.
    fn union(&mut self, branches: &[usize], value: &Value, depth: usize) -> Result<()> {
        let types = &self.schema.types;
        let only = value.as_object().filter(|of| of.len() == 1).and_then(|of| of.iter().next());
        let named = only.and_then(|(name, inner)| {
            let position =
                |has: &dyn Fn(&str) -> bool| branches.iter().position(|of| has(types[*of].label()));
            let index = position(&|label| label == name)
                .or_else(|| position(&|label| split_name(label).1 == name))?;
            Some((index, inner))
        });
        let mut attempts: Vec<_> = (0..branches.len()).map(|index| (index, value)).collect();
        // The decoder names a branch only where it must, so a record or map whose only key looks
        // like a branch is otherwise meant as it is.
        let place = if self.schema.needs_branch_name(branches) { 0 } else { attempts.len() };
        attempts.splice(place..place, named);
        let (start, mut errors) = (self.out.len(), Vec::new());
        for (index, value) in attempts {
            write_zigzag(index as i64, self.out);
            let Err(error) = self.value(branches[index], value, depth) else { return Ok(()) };
            self.out.truncate(start);
            if !matches!(types[branches[index]].kind, Kind::Null) {
                errors.push(error);
            }
        }
        if errors.len() == 1 || named.is_some() {
            return Err(errors.into_iter().next().unwrap_or_else(|| Error::new("expected null")));
        }
        let labels: Vec<_> = branches.iter().map(|of| types[*of].label()).collect();
        refuse!("expected one of {}, found {value}", labels.join(", "))
    }

    fn record(
        &mut self,
        record: &Type,
        fields: &[Field],
        members: &Map<String, Value>,
        depth: usize,
    ) -> Result<()> {
        if fields.iter().filter(|field| members.contains_key(&field.name)).count() < members.len() {
            let names: HashSet<_> = fields.iter().map(|field| &field.name).collect();
            let unknown = members.keys().find(|name| !names.contains(name));
            refuse!("`{}` has no field `{}`", record.label(), unknown.map_or("", String::as_str));
        }
        for field in fields {
            let written = match (members.get(&field.name), &field.default) {
                (Some(value), _) => self.value(field.of_type, value, depth),
                (None, Some(default)) => {
                    let was_default = std::mem::replace(&mut self.is_default, true);
                    let written = self.value(field.of_type, &default.to_value(), depth);
                    self.is_default = was_default;
                    written
                }
                (None, None) => Err(Error::new("it is missing, and has no default")),
            };
            written.map_err(|error| error.in_field(record.label(), &field.name))?;
        }
        Ok(())
    }

    fn blocks<'b>(
        &mut self,
        of_type: usize,
        entries: impl ExactSizeIterator<Item = (Option<&'b String>, &'b Value)>,
        depth: usize,
    ) -> Result<()> {
        if entries.len() > 0 {
            write_zigzag(entries.len() as i64, self.out);
        }
        for (key, value) in entries {
            if let Some(key) = key {
                self.sized(key.as_bytes());
            }
            self.value(of_type, value, depth)?;
        }
        self.out.push(0);
        Ok(())
    }
}

/// Whether JSON has no number for it.
fn is_special(number: &f64) -> bool {
    !number.is_finite()
}

fn mismatch(of_type: &Type, value: &Value) -> Error {
    Error::new(match (&of_type.kind, of_type.scale) {
        (Kind::Bytes | Kind::Fixed(_), Some(scale)) => {
            format!("expected a decimal with at most {scale} digits after the point, found {value}")
        }
        (Kind::Enum { symbols, .. }, _) => format!("{value} is not one of {}", symbols.join(", ")),
        _ => format!("expected {}, found {value}", of_type.label()),
    })
}
