//! Writes JSON in Avro's binary encoding. It takes what the decoder prints, Avro's own JSON
//! encoding, values of unions without the name of their branch, and dates and times in ISO 8601.

use std::collections::{HashMap, HashSet};

use serde_json::Value;

use super::times::TimeType;
use super::{Avro, Field, Kind, Type, split_name};
use crate::decimal::Number;
use crate::error::refuse;
use crate::json_schema::read_exactly;
use crate::limits::{Budget, GROWTH_BYTES_MAX, deeper};
use crate::ordered_json::Json;
use crate::wire::write_zigzag;
use crate::{Error, Result};

/// The values that may be tried: defaults add some, and so does each branch of a union.
const ATTEMPTS_BASE: usize = 100_000;
const ATTEMPTS_PER_BYTE: usize = 16;

/// The bytes of a text that count as one more attempt, because each branch may copy them.
const BYTES_PER_ATTEMPT: usize = 1 << 10;

struct Encoder<'a> {
    schema: &'a Avro,
    out: &'a mut Vec<u8>,
    bytes_max: usize,
    attempts: Budget,
    /// Within a default, the bytes of a decimal are not a number in text.
    is_default: bool,
    /// Within a union of several types, text is not a date, because another branch may want it.
    is_choice: bool,
    /// Whether Avro's own JSON encoding wins where it differs from what the decoder prints.
    is_standard: bool,
}

impl Avro {
    pub(crate) fn encode(&self, json: &[u8], is_standard: bool, out: &mut Vec<u8>) -> Result<()> {
        let value = read_exactly(json)?;
        let attempts = Budget(ATTEMPTS_BASE + ATTEMPTS_PER_BYTE * json.len());
        let mut encoder = Encoder {
            schema: self,
            out,
            bytes_max: json.len() + GROWTH_BYTES_MAX,
            attempts,
            is_default: false,
            is_choice: false,
            is_standard,
        };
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
    fn value(&mut self, at: usize, value: &Json, depth: usize) -> Result<()> {
        if !self.attempts.spend(1 + value.as_str().map_or(0, str::len) / BYTES_PER_ATTEMPT) {
            refuse!("too many branches of unions were tried; name them, as in {{\"TYPE\": VALUE}}");
        }
        let of_type = &self.schema.types[at];
        match (&of_type.kind, value) {
            (Kind::Union(branches), _) => {
                let was_choice = self.is_choice;
                self.is_choice |= self.schema.optional(of_type).is_none();
                let written = self.union(branches, value, depth);
                self.is_choice = was_choice;
                written
            }
            (Kind::Int | Kind::Long, _)
                if value.as_str().is_some() && !self.is_choice && !self.is_default =>
            {
                self.time(of_type, value)
            }
            (Kind::Record { fields, .. }, Json::Object(members)) => {
                self.record(of_type, fields, members, deeper(depth)?)
            }
            (Kind::Array(of), Json::List(items)) => {
                self.blocks(*of, items.iter().map(|item| (None, item)), deeper(depth)?)
            }
            (Kind::Map(of), Json::Object(members)) => {
                let entries = members.iter().map(|(key, value)| (Some(key), value));
                self.blocks(*of, entries, deeper(depth)?)
            }
            _ => self.scalar(of_type, value).ok_or_else(|| mismatch(of_type, value)),
        }?;
        if self.out.len() > self.bytes_max {
            return Err(Error::too_large(format_args!(
                "defaults or decimals make the record more than {} MiB larger than its JSON",
                GROWTH_BYTES_MAX >> 20
            )));
        }
        Ok(())
    }

    fn time(&mut self, of_type: &Type, value: &Json) -> Result<()> {
        let time = TimeType::new(of_type).ok_or_else(|| mismatch(of_type, value))?;
        let number = value.as_str().and_then(|text| time.parse(text));
        let is_in_range =
            |number: &i64| matches!(of_type.kind, Kind::Long) || i32::try_from(*number).is_ok();
        let Some(number) = number.filter(is_in_range) else {
            refuse!("expected {} or {}, found {value}", of_type.label(), time.expected());
        };
        write_zigzag(number, self.out);
        Ok(())
    }

    fn scalar(&mut self, of_type: &Type, value: &Json) -> Option<()> {
        let integer = || value.as_number()?.parse::<i64>().ok();
        match &of_type.kind {
            Kind::Null => (*value == Json::Scalar(Value::Null)).then_some(())?,
            Kind::Boolean => {
                let Json::Scalar(Value::Bool(value)) = value else { return None };
                self.out.push((*value).into());
            }
            Kind::Int => write_zigzag(i32::try_from(integer()?).ok()?.into(), self.out),
            Kind::Long => write_zigzag(integer()?, self.out),
            Kind::Float => self.out.extend(self.float::<f32>(value)?.to_le_bytes()),
            Kind::Double => self.out.extend(self.float::<f64>(value)?.to_le_bytes()),
            Kind::String => self.sized(value.as_str()?.as_bytes()),
            Kind::Bytes => self.sized(&self.bytes(of_type, value, None)?),
            Kind::Fixed(size) => {
                let bytes = self.bytes(of_type, value, Some(*size))?;
                self.out.extend(bytes);
            }
            Kind::Enum { symbols, .. } => {
                let index = symbols.iter().position(|symbol| value.as_str() == Some(symbol))?;
                write_zigzag(index as i64, self.out);
            }
            Kind::Array(_) | Kind::Map(_) | Kind::Union(_) | Kind::Record { .. } => return None,
        }
        Some(())
    }

    /// A fraction is rounded to the nearest float, but a whole number must keep its value.
    fn float<F: Float>(&self, value: &Json) -> Option<F> {
        let Some(text) = value.as_number() else {
            return value
                .as_str()?
                .parse()
                .ok()
                .filter(|special: &F| !(*special).into().is_finite());
        };
        let is_whole = !text.contains(['.', 'e', 'E']) && !self.is_default;
        let number: F = text.parse().ok()?;
        (number.into().is_finite() && (!is_whole || is_exact::<F>(&text))).then_some(number)
    }

    fn bytes(&self, of_type: &Type, value: &Json, size: Option<usize>) -> Option<Vec<u8>> {
        let is_raw = self.is_default || (self.is_standard && value.as_str().is_some());
        if let Some(decimal) = of_type.decimal.filter(|_| !is_raw) {
            return decimal
                .encode(&value.as_number().or_else(|| Some(value.as_str()?.into()))?, size);
        }
        let bytes: Vec<u8> =
            value.as_str()?.chars().map(|of| of.try_into().ok()).collect::<Option<_>>()?;
        size.is_none_or(|size| size == bytes.len()).then_some(bytes)
    }

    fn sized(&mut self, bytes: &[u8]) {
        write_zigzag(bytes.len() as i64, self.out);
        self.out.extend_from_slice(bytes);
    }

    /// Takes the first branch that accepts the value, and one that rounds it only as a last resort.
    fn union(&mut self, branches: &[usize], value: &Json, depth: usize) -> Result<()> {
        let types = &self.schema.types;
        let only = value.members().first().filter(|_| value.members().len() == 1);
        let named = only.and_then(|(name, inner)| {
            let position =
                |has: &dyn Fn(&str) -> bool| branches.iter().position(|of| has(types[*of].label()));
            let index = position(&|label| label == name)
                .or_else(|| position(&|label| split_name(label).1 == name))?;
            Some((index, inner))
        });
        let mut attempts: Vec<_> = (0..branches.len()).map(|index| (index, value)).collect();
        if let Json::Number(text) = value {
            attempts.sort_by_key(|(index, _)| match types[branches[*index]].kind {
                Kind::Float if !is_exact::<f32>(text) => 2,
                Kind::Double if !is_exact::<f64>(text) => 1,
                _ => 0,
            });
        }
        // The decoder names a branch only where it must, so a record or map whose only key looks
        // like a branch is otherwise meant as it is.
        let is_named = self.is_standard || self.schema.needs_branch_name(branches);
        let place = if is_named { 0 } else { attempts.len() };
        attempts.splice(place..place, named);
        let (start, mut errors) = (self.out.len(), Vec::new());
        for (index, value) in attempts {
            write_zigzag(index as i64, self.out);
            let Err(error) = self.value(branches[index], value, depth) else { return Ok(()) };
            if error.is_too_large() {
                return Err(error);
            }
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
        members: &[(String, Json)],
        depth: usize,
    ) -> Result<()> {
        let members: HashMap<_, _> = members.iter().map(|(name, value)| (name, value)).collect();
        if fields.iter().filter(|field| members.contains_key(&field.name)).count() < members.len() {
            let names: HashSet<_> = fields.iter().map(|field| &field.name).collect();
            let unknown = members.into_keys().filter(|name| !names.contains(name)).min();
            refuse!("`{}` has no field `{}`", record.label(), unknown.map_or("", String::as_str));
        }
        for field in fields {
            let written = match (members.get(&field.name), &field.default) {
                (Some(value), _) => self.value(field.of_type, value, depth),
                (None, Some(default)) => {
                    let was_default = std::mem::replace(&mut self.is_default, true);
                    let written = self.value(field.of_type, default, depth);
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
        entries: impl ExactSizeIterator<Item = (Option<&'b String>, &'b Json)>,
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

trait Float: Copy + std::str::FromStr + std::fmt::LowerExp + Into<f64> {}

impl Float for f32 {}
impl Float for f64 {}

/// Whether the nearest float is the same number, or is printed as it.
fn is_exact<F: Float>(text: &str) -> bool {
    let (Ok(float), wanted) = (text.parse::<F>(), Number::parse(text)) else { return false };
    // No whole number in a double has more digits.
    [format!("{float:e}"), format!("{float:.309e}")].iter().any(|of| Number::parse(of) == wanted)
}

fn mismatch(of_type: &Type, value: &Json) -> Error {
    Error::new(match (&of_type.kind, of_type.decimal) {
        (Kind::Bytes | Kind::Fixed(_), Some(decimal)) => {
            let digits =
                decimal.precision.map(|of| format!("{of} digits, and ")).unwrap_or_default();
            let scale = decimal.scale;
            format!(
                "expected a decimal with at most {digits}{scale} digits after the point, found {value}"
            )
        }
        (Kind::Float | Kind::Double, _) if value.as_number().is_some() => {
            format!("a {} cannot hold {value}", of_type.label())
        }
        (Kind::Enum { symbols, .. }, _) => format!("{value} is not one of {}", symbols.join(", ")),
        _ => format!("expected {}, found {value}", of_type.label()),
    })
}

#[cfg(test)]
mod tests {
    use crate::{Format, Framed, Part, Schema};

    #[test]
    fn the_standard_encoding_has_raw_decimals_and_named_branches() {
        let decimal = r#"{"type": "bytes", "logicalType": "decimal", "precision": 6, "scale": 2}"#;
        let map = r#"["null", {"type": "map", "values": {"type": "map", "values": "int"}}]"#;
        for (text, standard, own) in [(decimal, r#""09""#, "123.45"), (map, r#"{"map": {}}"#, "{}")]
        {
            let schema = Schema::parse(Format::Avro, text, &[]).unwrap();
            let encoded = schema.encode_standard(1, None, standard.as_bytes()).unwrap();
            assert_eq!(encoded, schema.encode(1, None, own.as_bytes()).unwrap());
        }
    }

    #[test]
    fn a_number_keeps_its_value_or_is_refused() {
        let decimal =
            r#"{"type": "bytes", "logicalType": "decimal", "precision": 38, "scale": 18}"#;
        for (of_type, number, read) in [
            (decimal, "1.123456789012345678", Some(r#""1.123456789012345678""#)),
            (decimal, "1e-6", Some(r#""0.000001000000000000""#)),
            (decimal, "1e20", None),
            (r#"["double", "long"]"#, "9007199254740993", Some(r#"{"long":9007199254740993}"#)),
            (r#"["float", "double"]"#, "0.123456789012", Some(r#"{"double":0.123456789012}"#)),
            (r#"["float", "double"]"#, "0.1", Some(r#"{"float":0.1}"#)),
            (r#""double""#, "9007199254740993", None),
            (r#""double""#, "1152921504606846976", Some("1.152921504606847e18")),
            (r#""float""#, "3.14159265358979", Some("3.1415927")),
            (r#""float""#, "1e39", None),
        ] {
            let schema = Schema::parse(Format::Avro, of_type, &[]).unwrap();
            let decoded = schema.encode(1, None, number.as_bytes()).ok().map(|record| {
                schema.decode(&Framed::read(Part::Value, &record, [].into_iter()).unwrap()).unwrap()
            });
            assert_eq!(decoded.as_deref(), read, "{number} as {of_type}");
        }
    }
}
