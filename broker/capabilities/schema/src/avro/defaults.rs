//! Whether the default of a field has its type, by the rules of Avro's Java library.

use super::{Avro, Field, Kind};
use crate::limits::Budget;
use crate::ordered_json::Json;
use crate::{Error, Result};

/// The values that are compared. Nested unions could otherwise take exponential time.
const STEPS_MAX: usize = 100_000;

impl Avro {
    pub(super) fn has_valid_default(&self, field: &Field) -> bool {
        let steps = &mut Budget(STEPS_MAX);
        field.default.as_ref().is_some_and(|default| self.accepts(field.of_type, default, steps))
    }

    pub(crate) fn check_defaults(&self) -> Result<()> {
        let steps = &mut Budget(STEPS_MAX);
        for record in &self.types[self.first_own..] {
            let Kind::Record { fields, .. } = &record.kind else { continue };
            for (field, default) in fields.iter().filter_map(|of| Some((of, of.default.as_ref()?)))
            {
                if !self.accepts(field.of_type, default, steps) {
                    let label = self.types[field.of_type].label();
                    let error = Error::new(format!("the default {default} is not a valid {label}"));
                    return Err(error.in_field(record.label(), &field.name));
                }
            }
        }
        Ok(())
    }

    /// What exceeds the `steps` passes.
    fn accepts(&self, at: usize, value: &Json, steps: &mut Budget) -> bool {
        if !steps.spend(1 + value.members().len()) {
            return true;
        }
        match (&self.types[at].kind, value) {
            (Kind::Union(branches), _) => branches.iter().any(|of| self.accepts(*of, value, steps)),
            (Kind::Null, Json::Scalar(value)) => value.is_null(),
            (Kind::Boolean, Json::Scalar(value)) => value.is_boolean(),
            (Kind::Int, Json::Scalar(value)) => {
                value.as_i64().is_some_and(|number| i32::try_from(number).is_ok())
            }
            (Kind::Long, Json::Scalar(value)) => value.is_i64(),
            (Kind::Float | Kind::Double, Json::Scalar(value)) => value.is_number(),
            (Kind::Float | Kind::Double, Json::Text(text)) => text.parse::<f64>().is_ok(),
            (Kind::Enum { symbols, .. }, Json::Text(symbol)) => symbols.contains(symbol),
            (Kind::String | Kind::Bytes | Kind::Fixed(_), Json::Text(_)) => true,
            (Kind::Array(of), Json::List(items)) => {
                items.iter().all(|item| self.accepts(*of, item, steps))
            }
            (Kind::Map(of), Json::Object(members)) => {
                members.iter().all(|(_, member)| self.accepts(*of, member, steps))
            }
            (Kind::Record { fields, .. }, Json::Object(members)) => fields.iter().all(|field| {
                !steps.spend(1 + members.len() / 16)
                    || value.get(&field.name).map_or_else(
                        || field.default.is_some(),
                        |member| self.accepts(field.of_type, member, steps),
                    )
            }),
            _ => false,
        }
    }
}
