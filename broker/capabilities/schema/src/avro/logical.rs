//! What the properties of an Avro type say about its values.

use super::{Avro, Kind, Type};
use crate::connect::{self, Temporal};
use crate::decimal::Decimal;
use crate::ordered_json::Json;
use crate::rows::{Shape, Types, decimal_shape};

impl Type {
    fn property(&self, name: &str) -> Option<&Json> {
        self.properties.iter().find(|(key, _)| key == name).map(|(_, value)| value)
    }

    pub(super) fn text(&self, property: &str) -> Option<&str> {
        self.property(property)?.as_str()
    }

    pub(super) fn connect_name(&self) -> Option<&str> {
        self.text("connect.name")
    }

    /// Nanoseconds stay numbers, because a table's timestamps would round them.
    fn logical_time(&self) -> Option<Temporal> {
        Some(match (&self.kind, self.text("logicalType")?) {
            (Kind::Int, "date") => Temporal::Days,
            (Kind::Int, "time-millis") => Temporal::Time(1_000),
            (Kind::Long, "time-micros") => Temporal::Time(1),
            (Kind::Long, "timestamp-millis") => Temporal::Timestamp(1_000),
            (Kind::Long, "timestamp-micros") => Temporal::Timestamp(1),
            (Kind::Long, "local-timestamp-millis") => Temporal::LocalTimestamp(1_000),
            (Kind::Long, "local-timestamp-micros") => Temporal::LocalTimestamp(1),
            _ => return None,
        })
    }

    pub(super) fn temporal(&self) -> Option<Temporal> {
        self.logical_time().or_else(|| Temporal::named(self.connect_name()?))
    }

    /// Also from Connect's parameters, which some converters write alone.
    pub(super) fn any_decimal(&self) -> Option<Decimal> {
        self.decimal.or_else(|| {
            let parameters = self.property("connect.parameters")?;
            let number = |name| parameters.get(name)?.as_str()?.parse().ok();
            Decimal::new(number(connect::PRECISION), number("scale")?)
                .filter(|_| self.connect_name() == Some(connect::DECIMAL))
        })
    }
}

impl Avro {
    /// `None` for a type that has other types inside.
    pub(super) fn scalar(&self, of_type: &Type, types: &Types) -> Option<Shape> {
        let (temporal, decimal, name) = match types.typing.of_connect {
            true => (of_type.temporal(), of_type.any_decimal(), of_type.connect_name()),
            false => (of_type.logical_time(), of_type.decimal, None),
        };
        Some(match &of_type.kind {
            Kind::Boolean => Shape::Boolean,
            Kind::Int => temporal.map_or(Shape::Int, |of| of.shape(types)),
            Kind::Long => temporal.map_or(Shape::Long, |of| of.shape(types)),
            Kind::Float => Shape::Float,
            Kind::Double => Shape::Double,
            Kind::Bytes | Kind::Fixed(_) => {
                decimal.map_or(Shape::Bytes, |of| decimal_shape(of.precision, of.scale))
            }
            Kind::String if name == Some(connect::ZONED_TIMESTAMP) => types.parsed_timestamp(),
            Kind::Null | Kind::String | Kind::Enum { .. } => Shape::Text,
            Kind::Record { fields, .. } if name == Some(connect::VARIABLE_DECIMAL) => {
                let kinds: Vec<_> = fields.iter().map(|of| &self.types[of.of_type].kind).collect();
                matches!(kinds[..], [Kind::Int, Kind::Bytes]).then_some(Shape::DecimalText)?
            }
            _ => return None,
        })
    }
}
