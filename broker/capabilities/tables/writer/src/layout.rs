//! The columns that every table has, whatever its records contain.

use std::sync::Arc;

use iceberg::spec::{ListType, NestedField, PrimitiveType, Schema, StructType, Type};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Layout {
    /// The record as it is.
    Raw,
    /// The columns of the value follow those of the record, which have the prefix `kafka_`.
    Decoded,
    /// As `Raw`, with the reason.
    Rejected,
}

/// The positions of the columns that all layouts begin with.
pub(crate) const PARTITION: usize = 0;
pub(crate) const OFFSET: usize = 1;
pub(crate) const TIMESTAMP: usize = 2;
pub(crate) const KEY: usize = 3;
pub(crate) const HEADERS: usize = 4;
pub(crate) const COMMON_COLUMNS: usize = 5;

/// The column that follows them if keys count across partitions.
pub(crate) const ROW_STATE: usize = COMMON_COLUMNS;

/// The position of a common column by its name in `table.partition.by`.
pub(crate) fn common_column(name: &str) -> Option<usize> {
    ["partition", "offset", "timestamp", "key"].iter().position(|known| *known == name)
}

impl Layout {
    /// The ids are in the order in which catalogs assign them.
    pub(crate) fn schema(self, has_row_state: bool) -> Schema {
        use PrimitiveType::{Binary, Int, Long, String, Timestamptz};
        let (prefix, own): (_, &[_]) = match self {
            Self::Raw => ("", &[("value", Binary)]),
            Self::Decoded => ("kafka_", &[]),
            Self::Rejected => ("", &[("value", Binary), ("reason", String)]),
        };
        let own = [has_row_state.then_some(("row_state", Binary)).as_slice(), own].concat();
        let element = (COMMON_COLUMNS + own.len() + 1) as i32;
        let header = StructType::new(vec![
            NestedField::optional(element + 1, "key", String.into()).into(),
            NestedField::optional(element + 2, "value", Binary.into()).into(),
        ]);
        let headers =
            ListType::new(NestedField::list_element(element, header.into(), false).into());
        let common: [(_, Type); COMMON_COLUMNS] = [
            ("partition", Int.into()),
            ("offset", Long.into()),
            ("timestamp", Timestamptz.into()),
            ("key", Binary.into()),
            ("headers", headers.into()),
        ];
        let all = common.into_iter().chain(own.iter().map(|(name, of)| (*name, of.clone().into())));
        let fields = all.zip(1..).map(|((name, of_type), id)| {
            let is_required = matches!(name, "partition" | "offset");
            Arc::new(NestedField::new(id, format!("{prefix}{name}"), of_type, is_required))
        });
        Schema::builder().with_fields(fields).build().expect("names and ids are distinct")
    }
}
