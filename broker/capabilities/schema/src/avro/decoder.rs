//! Walks Avro's binary encoding, to check it or to print it as JSON. Checking allocates nothing.

use std::fmt::{self, Write as _};

use super::{Avro, Field, Kind, Type};
use crate::error::refuse;
use crate::limits::{Budget, JSON_BYTES_MAX, deeper};
use crate::ordered_json::write_text;
use crate::schema::json_too_large;
use crate::wire::{read_zigzag, take, utf8};
use crate::{Result, decimal};

/// The values that a record may have: a base, and so many for each of its bytes. Nulls and empty
/// records take no bytes, so a few bytes could otherwise stand for billions of them.
const VALUES_BASE: usize = 256;
const VALUES_PER_BYTE: usize = 16;

pub(super) struct Decoder<'a> {
    schema: &'a Avro,
    pub(super) rest: &'a [u8],
    values: Budget,
    /// `None` while the record is only checked.
    out: Option<String>,
}

impl Avro {
    pub(crate) fn validate(&self, body: &[u8]) -> Result<()> {
        self.walk(body, None).map(drop)
    }

    pub(crate) fn decode(&self, body: &[u8]) -> Result<String> {
        self.walk(body, Some(String::new())).map(Option::unwrap_or_default)
    }

    fn walk(&self, body: &[u8], out: Option<String>) -> Result<Option<String>> {
        let mut decoder = Decoder::new(self, body, out);
        match &self.types[self.root] {
            // Serializers write such a record without a length.
            of_type @ Type { kind: Kind::Bytes, .. } => {
                decoder.rest = &[];
                decoder.print_bytes(body, of_type)?;
            }
            _ => decoder.value(self.root, 0)?,
        }
        decoder.check_end().map(|()| decoder.out)
    }
}

impl<'a> Decoder<'a> {
    pub(super) fn new(schema: &'a Avro, body: &'a [u8], out: Option<String>) -> Self {
        Self { schema, rest: body, values: Budget(VALUES_BASE + VALUES_PER_BYTE * body.len()), out }
    }

    pub(super) fn check_end(&self) -> Result<()> {
        if !self.rest.is_empty() {
            refuse!("{} bytes follow the end of the record", self.rest.len());
        }
        Ok(())
    }

    #[inline]
    pub(super) fn count_value(&mut self) -> Result<()> {
        if !self.values.spend(1) {
            refuse!("the record has more than {VALUES_PER_BYTE} values for each of its bytes");
        }
        Ok(())
    }

    /// The next value, which has the type `at`, as JSON.
    pub(super) fn json(&mut self, at: usize) -> Result<String> {
        self.out = Some(String::new());
        self.value(at, 0).map(|()| self.out.take().unwrap_or_default())
    }

    pub(super) fn boolean(&mut self) -> Result<bool> {
        match take(&mut self.rest, 1)?[0] {
            byte @ (0 | 1) => Ok(byte == 1),
            byte => refuse!("{byte} is not a boolean"),
        }
    }

    pub(super) fn int(&mut self) -> Result<i32> {
        let number = i32::try_from(read_zigzag(&mut self.rest)?);
        number.or_else(|_| refuse!("the number is too large for an int"))
    }

    /// The number of items in the next block of an array or a map; 0 after the last one.
    pub(super) fn block(&mut self) -> Result<u64> {
        let count = read_zigzag(&mut self.rest)?;
        if count < 0 {
            // The size of the block in bytes.
            read_zigzag(&mut self.rest)?;
        }
        Ok(count.unsigned_abs())
    }

    fn value(&mut self, at: usize, depth: usize) -> Result<()> {
        self.count_value()?;
        let of_type = &self.schema.types[at];
        match &of_type.kind {
            Kind::Null => self.print("null"),
            Kind::Boolean => self.boolean().and_then(|value| self.print(value)),
            Kind::Int => self.int().and_then(|number| self.print(number)),
            Kind::Long => read_zigzag(&mut self.rest).and_then(|number| self.print(number)),
            Kind::Float => {
                let number = f32::from_le_bytes(self.array()?);
                self.print_float(number.into(), format_args!("{number:?}"))
            }
            Kind::Double => {
                let number = f64::from_le_bytes(self.array()?);
                self.print_float(number, format_args!("{number:?}"))
            }
            Kind::Bytes => self.sized().and_then(|bytes| self.print_bytes(bytes, of_type)),
            Kind::Fixed(size) => {
                take(&mut self.rest, *size).and_then(|bytes| self.print_bytes(bytes, of_type))
            }
            Kind::String => self.string(),
            Kind::Enum { symbols, .. } => {
                self.choice(symbols, "symbol").and_then(|symbol| self.print_text(symbol))
            }
            Kind::Union(branches) => self.union(branches, depth),
            Kind::Array(items) => self.blocks(*items, false, deeper(depth)?),
            Kind::Map(values) => self.blocks(*values, true, deeper(depth)?),
            Kind::Record { fields, .. } => self.record(of_type, fields, deeper(depth)?),
        }
    }

    fn union(&mut self, branches: &[usize], depth: usize) -> Result<()> {
        let at = *self.choice(branches, "union branch")?;
        let branch = &self.schema.types[at];
        let is_null = matches!(branch.kind, Kind::Null);
        if self.out.is_none() || is_null || !self.schema.needs_branch_name(branches) {
            return self.value(at, depth);
        }
        self.print('{')?;
        self.print_text(branch.label())?;
        self.print(':')?;
        self.value(at, depth)?;
        self.print('}')
    }

    fn record(&mut self, record: &Type, fields: &[Field], depth: usize) -> Result<()> {
        self.print('{')?;
        for (at, field) in fields.iter().enumerate() {
            self.print(if at == 0 { "" } else { "," })?;
            self.print_text(&field.name)?;
            self.print(':')?;
            self.value(field.of_type, depth)
                .map_err(|e| e.in_field(record.label(), &field.name))?;
        }
        self.print('}')
    }

    fn blocks(&mut self, items: usize, is_map: bool, depth: usize) -> Result<()> {
        self.print(if is_map { '{' } else { '[' })?;
        let mut separator = "";
        while let count @ 1.. = self.block()? {
            for _ in 0..count {
                self.print(std::mem::replace(&mut separator, ","))?;
                if is_map {
                    self.string()?;
                    self.print(':')?;
                }
                self.value(items, depth)?;
            }
        }
        self.print(if is_map { '}' } else { ']' })
    }

    pub(super) fn choice<'b, T>(&mut self, choices: &'b [T], what: &str) -> Result<&'b T> {
        let index = read_zigzag(&mut self.rest)?;
        let found = usize::try_from(index).ok().and_then(|index| choices.get(index));
        found.map_or_else(|| refuse!("there is no {what} with the index {index}"), Ok)
    }

    pub(super) fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        Ok(take(&mut self.rest, N)?.try_into().expect("N bytes were taken"))
    }

    pub(super) fn sized(&mut self) -> Result<&'a [u8]> {
        let length = read_zigzag(&mut self.rest)?;
        take(&mut self.rest, length)
    }

    fn string(&mut self) -> Result<()> {
        let text = utf8(self.sized()?)?;
        self.print_text(text)
    }

    /// Calls `write` if there is an output, and it has room for `bytes` more.
    #[inline]
    fn write(
        &mut self,
        bytes: usize,
        write: impl FnOnce(&mut String) -> fmt::Result,
    ) -> Result<()> {
        let Some(out) = &mut self.out else { return Ok(()) };
        if out.len() + bytes > JSON_BYTES_MAX {
            return Err(json_too_large());
        }
        write(out).map_err(|_| json_too_large())
    }

    #[inline]
    fn print(&mut self, value: impl fmt::Display) -> Result<()> {
        self.write(0, |out| write!(out, "{value}"))
    }

    #[inline]
    fn print_text(&mut self, text: &str) -> Result<()> {
        self.write(text.len(), |out| write_text(text, out))
    }

    fn print_float(&mut self, number: f64, shortest: fmt::Arguments<'_>) -> Result<()> {
        match number {
            f64::INFINITY => self.print_text("Infinity"),
            f64::NEG_INFINITY => self.print_text("-Infinity"),
            _ if number.is_nan() => self.print_text("NaN"),
            _ => self.print(shortest),
        }
    }

    /// As in Avro's JSON encoding, each byte is the character with its number.
    fn print_bytes(&mut self, bytes: &[u8], of_type: &Type) -> Result<()> {
        self.write(bytes.len(), |out| {
            let number = of_type.decimal.and_then(|of| decimal::to_text(bytes, of.scale.into()));
            write_text(
                &number.unwrap_or_else(|| bytes.iter().copied().map(char::from).collect()),
                out,
            )
        })
    }
}
