//! Writes a row as a JSON object with the names in the header.

use std::collections::HashSet;

use anyhow::{Result, ensure};
use serde_json::value::RawValue;

use super::rows::Row;

/// What a schema expects in a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CellType {
    Text,
    Number,
    Boolean,
    /// A list or an object, written as JSON in the cell.
    Json,
}

pub(super) struct Columns {
    pub(super) line: u64,
    pub(super) columns: Vec<(String, CellType)>,
    /// Those after this number have no names, and count only in rows that use them.
    pub(super) width: usize,
    /// Spreadsheets use semicolons where the comma is the decimal mark.
    has_decimal_commas: bool,
}

impl Columns {
    /// A column takes the name and type of the schema's field, whatever the letter case.
    pub(super) fn new(header: &Row, schema: &[(String, CellType)], delimiter: u8) -> Result<Self> {
        let (mut columns, mut names) = (Vec::new(), HashSet::new());
        for (cell, number) in header.cells.iter().zip(1..) {
            let name = match cell.trim() {
                "" => format!("column_{number}"),
                name => name.to_owned(),
            };
            let field = named(schema, &name).cloned().unwrap_or((name, CellType::Text));
            ensure!(
                names.insert(field.0.clone()),
                "line {}: the header has two columns `{}`",
                header.line,
                field.0
            );
            columns.push(field);
        }
        Ok(Self {
            line: header.line,
            columns,
            width: header.width(),
            has_decimal_commas: delimiter == b';',
        })
    }

    pub(super) fn names(&self) -> String {
        let names: Vec<_> =
            self.columns[..self.width].iter().map(|(name, _)| format!("{name:?}")).collect();
        names.join(", ")
    }

    /// Cells that a short row lacks are empty.
    pub(super) fn object(&self, row: &Row) -> Result<String> {
        ensure!(
            row.width() <= self.columns.len(),
            "line {} has {} cells, but the header in line {} has {}; see --delimiter and \
             --header-line",
            row.line,
            row.width(),
            self.line,
            self.columns.len()
        );
        ensure!(
            !row.has_stray_quote,
            "line {}: text follows a closing quote; quote the whole cell, and double the quotes in it",
            row.line
        );
        let mut json = b"{".to_vec();
        for (at, (name, kind)) in self.columns.iter().take(self.width.max(row.width())).enumerate()
        {
            let cell = row.cells.get(at).map_or("", String::as_str);
            json.extend((at > 0).then_some(b','));
            serde_json::to_writer(&mut json, name)?;
            json.push(b':');
            match self.typed(cell.trim(), *kind) {
                Some(typed) => json.extend_from_slice(typed.as_bytes()),
                None => serde_json::to_writer(&mut json, cell)?,
            }
        }
        json.push(b'}');
        Ok(String::from_utf8(json)?)
    }

    /// `None` if the cell stays text. The schema then refuses it, and says what it expects.
    fn typed(&self, cell: &str, kind: CellType) -> Option<String> {
        let json = match kind {
            CellType::Text => return None,
            _ if cell.is_empty() => "null".to_owned(),
            CellType::Number if self.has_decimal_commas => cell.replacen(',', ".", 1),
            CellType::Boolean => cell.to_ascii_lowercase(),
            CellType::Number | CellType::Json => cell.to_owned(),
        };
        serde_json::from_str::<&RawValue>(&json).is_ok().then_some(json)
    }
}

/// The entry with this name, or else with the same letters in another case.
pub(super) fn named<'a>(
    entries: &'a [(String, CellType)],
    name: &str,
) -> Option<&'a (String, CellType)> {
    let exact = entries.iter().find(|(own, _)| own == name);
    exact.or_else(|| entries.iter().find(|(own, _)| own.to_lowercase() == name.to_lowercase()))
}
