//! Avro's types as shapes, and its binary encoding as rows.

use std::borrow::Cow;

use super::decoder::Decoder;
use super::{Avro, Kind, Type, decimal, split_name};
use crate::Result;
use crate::error::refuse;
use crate::ordered_json::Json;
use crate::rows::{self, Datum, MICROS_PER_DAY, Member, SHAPE_DEPTH_MAX, Shape, Types, Values};
use crate::wire::{read_zigzag, take, utf8};

/// The digits of the largest decimal that a table can hold.
const PRECISION_MAX: u32 = 38;

struct Reader<'a, 'b> {
    schema: &'a Avro,
    decoder: Decoder<'a>,
    values: &'b mut Values,
}

impl Avro {
    pub(crate) fn shape(&self, types: &mut Types) -> Result<Shape> {
        self.shape_of(self.root, &mut Vec::new(), types)
    }

    /// `outer` has the types that this one is inside of.
    fn shape_of(&self, at: usize, outer: &mut Vec<usize>, types: &mut Types) -> Result<Shape> {
        types.count()?;
        let of_type = &self.types[at];
        if let Some(scalar) = of_type.scalar() {
            return Ok(scalar);
        }
        if let Some(only) = self.optional(of_type) {
            return self.shape_of(only, outer, types);
        }
        if outer.contains(&at) || outer.len() >= SHAPE_DEPTH_MAX {
            return Ok(Shape::Json);
        }
        outer.push(at);
        let mut inner = |at: usize| self.shape_of(at, outer, types);
        let members = match &of_type.kind {
            Kind::Array(items) => Err(Shape::List(Box::new(inner(*items)?))),
            Kind::Map(values) => Err(Shape::Map(Box::new(inner(*values)?))),
            Kind::Record { fields, .. } => Ok(fields
                .iter()
                .map(|field| {
                    let member = Member::new(&field.name, inner(field.of_type)?);
                    Ok(Member { aliases: field.aliases.clone(), ..member })
                })
                .collect::<Result<Vec<_>>>()?),
            _ => Ok(self
                .choices(of_type)
                .map(|at| Ok(Member::new(split_name(self.types[at].label()).1, inner(at)?)))
                .collect::<Result<Vec<_>>>()?),
        };
        outer.pop();
        Ok(match members {
            Ok(members) if members.is_empty() => Shape::Json,
            Ok(members) => Shape::Struct(members),
            Err(container) => container,
        })
    }

    /// The branches of a union, without null.
    fn choices<'a>(&'a self, union: &'a Type) -> impl Iterator<Item = usize> + 'a {
        let branches = if let Kind::Union(branches) = &union.kind { &branches[..] } else { &[] };
        branches.iter().copied().filter(|at| !matches!(self.types[*at].kind, Kind::Null))
    }

    /// The branch of a union that has only one besides null.
    fn optional(&self, union: &Type) -> Option<usize> {
        let mut choices = self.choices(union);
        choices.next().filter(|_| choices.next().is_none())
    }

    pub(crate) fn read_row<'a>(
        &'a self,
        shape: &Shape,
        body: &'a [u8],
        values: &mut Values,
    ) -> Result<Datum<'a>> {
        // Serializers write such a record without a length.
        if matches!(self.types[self.root].kind, Kind::Bytes) {
            return bytes(body, shape);
        }
        let mut reader = Reader { schema: self, decoder: Decoder::new(self, body, None), values };
        let row = reader.value(self.root, shape)?;
        reader.decoder.check_end().map(|()| row)
    }
}

impl Type {
    fn property(&self, name: &str) -> Option<&Json> {
        self.properties.iter().find(|(key, _)| key == name).map(|(_, value)| value)
    }

    fn logical_type(&self) -> &str {
        self.property("logicalType").and_then(Json::as_str).unwrap_or_default()
    }

    /// Nanoseconds stay numbers, because a table's timestamps would round them.
    fn scalar(&self) -> Option<Shape> {
        Some(match (&self.kind, self.logical_type()) {
            (Kind::Boolean, _) => Shape::Boolean,
            (Kind::Int, "date") => Shape::Date,
            (Kind::Int, "time-millis") | (Kind::Long, "time-micros") => Shape::Time,
            (Kind::Int, _) => Shape::Int,
            (Kind::Long, "timestamp-millis" | "timestamp-micros") => Shape::Timestamp,
            (Kind::Long, "local-timestamp-millis" | "local-timestamp-micros") => {
                Shape::LocalTimestamp
            }
            (Kind::Long, _) => Shape::Long,
            (Kind::Float, _) => Shape::Float,
            (Kind::Double, _) => Shape::Double,
            (Kind::Bytes | Kind::Fixed(_), _) => self.decimal().unwrap_or(Shape::Bytes),
            (Kind::Null | Kind::String | Kind::Enum { .. }, _) => Shape::Text,
            _ => return None,
        })
    }

    fn decimal(&self) -> Option<Shape> {
        let scale = self.scale?;
        let precision = u32::try_from(self.property("precision")?.to_value().as_u64()?).ok()?;
        (scale.max(1)..=PRECISION_MAX)
            .contains(&precision)
            .then_some(Shape::Decimal { precision, scale })
    }
}

impl<'a> Reader<'a, '_> {
    fn value(&mut self, at: usize, shape: &Shape) -> Result<Datum<'a>> {
        self.values.count(1)?;
        self.decoder.count_value()?;
        let (of_type, decoder) = (&self.schema.types[at], &mut self.decoder);
        Ok(match (&of_type.kind, shape) {
            (Kind::Union(branches), _) => self.union(of_type, branches, shape)?,
            (_, Shape::Json) => Datum::Text(decoder.json(at)?.into()),
            (Kind::Record { fields, .. }, Shape::Struct(members)) => {
                let mut row = Vec::with_capacity(fields.len());
                for (field, member) in fields.iter().zip(members) {
                    let value = self.value(field.of_type, &member.shape);
                    row.push(value.map_err(|e| e.in_field(of_type.label(), &field.name))?);
                }
                Datum::Struct(row)
            }
            (Kind::Array(items), Shape::List(item)) => {
                Datum::List(self.blocks(|reader| reader.value(*items, item))?)
            }
            (Kind::Map(values), Shape::Map(value)) => rows::map(self.blocks(|reader| {
                Ok((utf8(reader.decoder.sized()?)?.into(), reader.value(*values, value)?))
            })?),
            (Kind::Boolean, _) => Datum::Boolean(decoder.boolean()?),
            (Kind::Int, Shape::Int) => Datum::Int(decoder.int()?),
            (Kind::Int, Shape::Date) => rows::date(decoder.int()?)?,
            (Kind::Long, Shape::Long) => Datum::Long(read_zigzag(&mut decoder.rest)?),
            (Kind::Int | Kind::Long, _) => time(read_zigzag(&mut decoder.rest)?, of_type, shape)?,
            (Kind::Float, _) => Datum::Float(f32::from_le_bytes(decoder.array()?)),
            (Kind::Double, _) => Datum::Double(f64::from_le_bytes(decoder.array()?)),
            (Kind::Bytes, _) => bytes(decoder.sized()?, shape)?,
            (Kind::Fixed(size), _) => bytes(take(&mut decoder.rest, *size)?, shape)?,
            (Kind::String, _) => Datum::Text(utf8(decoder.sized()?)?.into()),
            (Kind::Enum { symbols, .. }, _) => {
                Datum::Text(Cow::Borrowed(decoder.choice(symbols, "symbol")?.as_str()))
            }
            (Kind::Null, _) => Datum::Null,
            _ => refuse!("the shape is not that of this schema"),
        })
    }

    fn union(&mut self, union: &Type, branches: &[usize], shape: &Shape) -> Result<Datum<'a>> {
        let at = *self.decoder.choice(branches, "union branch")?;
        let Some(index) = self.schema.choices(union).position(|choice| choice == at) else {
            return Ok(Datum::Null);
        };
        match shape {
            Shape::Struct(members) if self.schema.optional(union).is_none() => {
                self.values.count(members.len())?;
                let mut row = vec![Datum::Null; members.len()];
                row[index] = self.value(at, &members[index].shape)?;
                Ok(Datum::Struct(row))
            }
            _ => self.value(at, shape),
        }
    }

    fn blocks<T>(&mut self, mut item: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = Vec::new();
        while let count @ 1.. = self.decoder.block()? {
            for _ in 0..count {
                items.push(item(self)?);
            }
        }
        Ok(items)
    }
}

fn time(number: i64, of_type: &Type, shape: &Shape) -> Result<Datum<'static>> {
    let is_millis = of_type.logical_type().ends_with("millis");
    match (number.checked_mul(if is_millis { 1_000 } else { 1 }), shape) {
        (Some(micros @ 0..MICROS_PER_DAY), Shape::Time) => Ok(Datum::Long(micros)),
        (_, Shape::Time) => refuse!("{number} is not a time of day"),
        (micros, _) => rows::timestamp(micros),
    }
}

fn bytes<'a>(bytes: &'a [u8], shape: &Shape) -> Result<Datum<'a>> {
    let Shape::Decimal { precision, .. } = shape else { return Ok(Datum::Bytes(bytes.into())) };
    match decimal::unscaled(bytes).filter(|number| number.unsigned_abs() < 10_u128.pow(*precision))
    {
        Some(number) => Ok(Datum::Decimal(number)),
        None => refuse!("the bytes are not a decimal of at most {precision} digits"),
    }
}
