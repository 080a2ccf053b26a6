//! A restore takes back the schemas that were registered after its point. The columns that those have
//! renamed get their former names again, or a later field of the new name would share their column.

use std::collections::BTreeMap;

use anyhow::Result;
use iceberg::spec::{ListType, MapType, NestedField, NestedFieldRef, Schema, StructType, Type};
use serde::{Deserialize, Serialize};

use crate::columns::{Columns, Source};
use crate::task::Blocked;

/// Far more than are made in the time that restore points are kept.
const REMEMBERED_MAX: usize = 200;

/// The latest renames, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Renames(Vec<Rename>);

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Rename {
    commit: i64,
    field_id: i32,
    /// The column's name and source before the commit.
    name: String,
    source: Source,
    is_abandoned: bool,
}

impl Renames {
    /// Remembers the columns of `schema` that `commit` gives other names.
    pub(crate) fn record(
        &mut self,
        commit: i64,
        (schema, sources): (&Schema, &BTreeMap<i32, Source>),
        next: &Schema,
    ) {
        for (&field_id, source) in sources {
            if let Some((old, new)) = schema.field_by_id(field_id).zip(next.field_by_id(field_id))
                && old.name != new.name
            {
                let (name, source) = (old.name.clone(), source.clone());
                self.0.push(Rename { commit, field_id, name, source, is_abandoned: false });
            }
        }
        self.0.drain(..self.0.len().saturating_sub(REMEMBERED_MAX));
    }

    pub(crate) fn abandon_after(&mut self, commit: i64) {
        self.0.iter_mut().for_each(|rename| rename.is_abandoned |= rename.commit > commit);
    }

    /// Takes back the abandoned renames, and returns whether there were any.
    pub(crate) fn undo(&mut self, columns: &mut Columns) -> Result<bool> {
        let count = self.0.len();
        while let Some(rename) = self.0.pop_if(|rename| rename.is_abandoned) {
            columns.fields = columns.fields.iter().map(|field| rename.undo(field)).collect();
            columns.sources.insert(rename.field_id, rename.source);
        }
        let is_undone = self.0.len() < count;
        if is_undone && Schema::builder().with_fields(columns.fields.clone()).build().is_err() {
            return Err(Blocked::until_dropped(
                "a restore has taken back the rename of a column, but another column has its name now",
            ));
        }
        Ok(is_undone)
    }
}

impl Rename {
    fn undo(&self, field: &NestedFieldRef) -> NestedFieldRef {
        let field_type = match &*field.field_type {
            Type::Struct(of) => {
                StructType::new(of.fields().iter().map(|field| self.undo(field)).collect()).into()
            }
            Type::List(of) => ListType::new(self.undo(&of.element_field)).into(),
            Type::Map(of) => MapType::new(of.key_field.clone(), self.undo(&of.value_field)).into(),
            other => other.clone(),
        };
        let name = if field.id == self.field_id { &self.name } else { &field.name }.clone();
        NestedField { name, field_type: Box::new(field_type), ..(**field).clone() }.into()
    }
}
