//! Avro's types as shapes, and its binary encoding as rows.

use std::borrow::Cow;

use super::decoder::Decoder;
use super::{Avro, Field, Kind, Type, split_name};
use crate::Result;
use crate::error::refuse;
use crate::rows::{self, Datum, Member, SHAPE_DEPTH_MAX, Shape, Types, Values};
use crate::wire::{read_zigzag, take, utf8};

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
        if let Some(scalar) = self.scalar(of_type, types) {
            return Ok(scalar);
        }
        if let Some(only) = self.optional(of_type) {
            return self.shape_of(only, outer, types);
        }
        if outer.contains(&at) || outer.len() >= SHAPE_DEPTH_MAX {
            return Ok(Shape::Json);
        }
        outer.push(at);
        let mut inner = |at: usize, types: &mut Types| self.shape_of(at, outer, types);
        let members = match &of_type.kind {
            Kind::Array(items) => Err(Shape::List(Box::new(inner(*items, types)?))),
            Kind::Map(values) => Err(Shape::Map(Box::new(inner(*values, types)?))),
            Kind::Record { fields, .. } => Ok(fields
                .iter()
                .map(|field| {
                    let shape = inner(field.of_type, types)?;
                    types.member(self.field_member(of_type, field, shape))
                })
                .collect::<Result<Vec<_>>>()?),
            _ => Ok(self
                .choices(of_type)
                .map(|at| {
                    let shape = inner(at, types)?;
                    types.member(self.branch_member(of_type, at, shape))
                })
                .collect::<Result<Vec<_>>>()?),
        };
        outer.pop();
        Ok(match members {
            Ok(members) if members.is_empty() => Shape::Json,
            Ok(members) => Shape::Struct(members),
            Err(container) => container,
        })
    }

    fn field_member(&self, record: &Type, field: &Field, shape: Shape) -> Member {
        let of_type = &self.types[field.of_type];
        let of_type = self.optional(of_type).map_or(of_type, |only| &self.types[only]);
        let unit = of_type.connect_name().filter(|_| matches!(shape, Shape::Int | Shape::Long));
        Member {
            aliases: field.aliases.clone(),
            owner: Some(record.full_name.clone()),
            unit: unit.map(str::to_owned),
            ..Member::new(&field.name, shape)
        }
    }

    /// It has the short name of its type, unless another branch has that too.
    fn branch_member(&self, union: &Type, at: usize, shape: Shape) -> Member {
        let (short, branch) = (|at: usize| split_name(self.types[at].label()).1, &self.types[at]);
        let is_unique = self.choices(union).all(|other| other == at || short(other) != short(at));
        Member {
            branch: [&[branch.label().to_owned()], &branch.aliases[..]].concat(),
            ..Member::new(if is_unique { short(at) } else { branch.label() }, shape)
        }
    }

    /// The branches of a union, without null.
    fn choices<'a>(&'a self, union: &'a Type) -> impl Iterator<Item = usize> + 'a {
        let branches = if let Kind::Union(branches) = &union.kind { &branches[..] } else { &[] };
        branches.iter().copied().filter(|at| !matches!(self.types[*at].kind, Kind::Null))
    }

    /// The branch of a union that has only one besides null.
    pub(super) fn optional(&self, union: &Type) -> Option<usize> {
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
            return bytes(body, &self.types[self.root], shape);
        }
        let mut reader = Reader { schema: self, decoder: Decoder::new(self, body, None), values };
        let row = reader.value(self.root, shape)?;
        reader.decoder.check_end().map(|()| row)
    }
}

impl<'a> Reader<'a, '_> {
    fn value(&mut self, at: usize, shape: &Shape) -> Result<Datum<'a>> {
        self.values.count(1)?;
        self.decoder.count_value()?;
        let (of_type, decoder) = (&self.schema.types[at], &mut self.decoder);
        let datum = match (&of_type.kind, shape) {
            (Kind::Union(branches), _) => return self.union(of_type, branches, shape),
            (_, Shape::Json) => Datum::Text(decoder.json(at)?.into()),
            (Kind::Record { fields, .. }, Shape::Struct(members)) => {
                let mut row = Vec::with_capacity(fields.len());
                for (field, member) in fields.iter().zip(members) {
                    let value = self.value(field.of_type, &member.shape);
                    row.push(value.map_err(|e| e.in_field(of_type.label(), &field.name))?);
                }
                Datum::Struct(row)
            }
            (Kind::Record { .. }, Shape::DecimalText) => {
                let scale = decoder.int()?;
                rows::decimal(decoder.sized()?, scale.into(), shape)?
            }
            (Kind::Array(items), Shape::List(item)) => {
                Datum::List(self.blocks(|reader| reader.value(*items, item))?)
            }
            (Kind::Map(values), Shape::Map(value)) => rows::map(self.blocks(|reader| {
                Ok((utf8(reader.decoder.sized()?)?.into(), reader.value(*values, value)?))
            })?),
            (Kind::Boolean, _) => Datum::Boolean(decoder.boolean()?),
            (Kind::Int, Shape::Int) => Datum::Int(decoder.int()?),
            (Kind::Long, Shape::Long) => Datum::Long(read_zigzag(&mut decoder.rest)?),
            (Kind::Int | Kind::Long, _) => match of_type.temporal() {
                Some(temporal) => temporal.read(read_zigzag(&mut decoder.rest)?, shape)?,
                None => refuse!("the shape is not that of this schema"),
            },
            (Kind::Float, _) => Datum::Float(f32::from_le_bytes(decoder.array()?)),
            (Kind::Double, _) => Datum::Double(f64::from_le_bytes(decoder.array()?)),
            (Kind::Bytes, _) => bytes(decoder.sized()?, of_type, shape)?,
            (Kind::Fixed(size), _) => bytes(take(&mut decoder.rest, *size)?, of_type, shape)?,
            (Kind::String, Shape::Timestamp | Shape::NanosText) => {
                rows::parse_timestamp(utf8(decoder.sized()?)?, shape)?
            }
            (Kind::String, _) => Datum::Text(utf8(decoder.sized()?)?.into()),
            (Kind::Enum { symbols, .. }, _) => {
                Datum::Text(Cow::Borrowed(decoder.choice(symbols, "symbol")?.as_str()))
            }
            (Kind::Null, _) => Datum::Null,
            _ => refuse!("the shape is not that of this schema"),
        };
        self.values.count_text(datum)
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

fn bytes<'a>(bytes: &'a [u8], of_type: &Type, shape: &Shape) -> Result<Datum<'a>> {
    match (*shape != Shape::Bytes).then(|| of_type.any_decimal()).flatten() {
        Some(decimal) => rows::decimal(bytes, decimal.scale.into(), shape),
        None => Ok(Datum::Bytes(bytes.into())),
    }
}
