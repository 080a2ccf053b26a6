//! The names and types of the columns of a CSV file.

use std::collections::{HashMap, HashSet};

use anyhow::{Context as _, Result, ensure};

use super::CsvOptions;
use super::rows::Row;

/// The most names that a message lists.
const SHOWN_NAMES: usize = 20;

/// What a schema expects in a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CellType {
    Text,
    /// Text or null.
    OptionalText,
    /// Text that cannot be empty, such as a UUID.
    Symbol,
    Number,
    /// A number that the schema refuses with a decimal point.
    Integer,
    Boolean,
    /// As text, or as days since 1970.
    Date,
    /// As text, or as fractions of a second since 1970.
    Timestamp {
        per_second: i64,
    },
    /// A list or an object, written as JSON in the cell.
    Json,
}

pub(super) struct Column {
    pub(super) name: String,
    /// The name as JSON, with the colon after it.
    pub(super) label: String,
    /// `None` if the schema has no such field.
    pub(super) kind: Option<CellType>,
    pub(super) is_ignored: bool,
    /// Whether a number was appended to a repeated name.
    pub(super) is_renamed: bool,
}

pub(super) struct Columns {
    pub(super) all: Vec<Column>,
    /// Those after this number have no names, and count only in rows that use them.
    pub(super) width: usize,
}

impl Columns {
    /// `first` is the header, or else the first record. A column takes the name and type of the
    /// schema's field, whatever the letter case.
    pub(super) fn new(first: &Row, options: &CsvOptions) -> Result<Self> {
        let mut names: Vec<&str> = options.columns.iter().map(|name| name.trim()).collect();
        if names.is_empty() {
            names = if options.has_header() {
                first.trimmed().collect()
            } else {
                vec![""; first.len()]
            };
        }
        let width = names.len();
        ensure!(
            !options.has_header() || first.width <= width,
            "the header in line {} has {} names, but --columns has {width}",
            first.line,
            first.width
        );
        if options.columns.is_empty() {
            names.resize(first.len(), "");
        }
        let field =
            |name: String| match position(options.schema.iter().map(|(name, _)| &**name), &name) {
                Some(at) => (options.schema[at].0.clone(), Some(options.schema[at].1)),
                None => (name, None),
            };
        let fields = names.into_iter().zip(1..).map(|(name, number)| match name {
            "" => field(format!("column_{number}")),
            name => field(name.to_owned()),
        });
        let fields: Vec<_> = fields.collect();
        let mut taken: HashSet<String> = fields.iter().map(|(name, _)| name.clone()).collect();
        let mut counts = HashMap::new();
        let mut columns = Self { all: Vec::new(), width };
        for (name, kind) in fields {
            let count = counts.entry(name.clone()).or_insert(0);
            let (name, kind) = loop {
                *count += 1;
                if *count == 1 {
                    break (name, kind);
                }
                let numbered = field(format!("{name}_{count}"));
                if taken.insert(numbered.0.clone()) {
                    break numbered;
                }
            };
            let label = serde_json::to_string(&name)? + ":";
            columns.all.push(Column {
                name,
                label,
                kind,
                is_ignored: false,
                is_renamed: *count > 1,
            });
        }
        for name in &options.ignored {
            let at = columns.find(name.trim(), first.line)?;
            columns.all[at].is_ignored = true;
        }
        Ok(columns)
    }

    /// The index of a column that an option names.
    pub(super) fn find(&self, name: &str, line: u64) -> Result<usize> {
        position(self.all.iter().map(|column| &*column.name), name).with_context(|| {
            let names = self.names(|_| true).unwrap_or_default();
            format!(
                "line {line}: no column `{name}` among {names}; see --header-line and --columns"
            )
        })
    }

    /// Lists the selected columns for a message. `None` if there are none.
    pub(super) fn names(&self, selects: impl Fn(&Column) -> bool) -> Option<String> {
        let mut selected = self.all[..self.width].iter().filter(|column| selects(column));
        let shown = selected.by_ref().take(SHOWN_NAMES);
        let shown: Vec<_> = shown.map(|it| format!("{:?}", format!("{:.60}", it.name))).collect();
        (!shown.is_empty()).then(|| match selected.count() {
            0 => shown.join(", "),
            more => format!("{} and {more} more", shown.join(", ")),
        })
    }
}

/// The index of this name, or else of the same letters in another case.
fn position<'a>(mut names: impl Iterator<Item = &'a str> + Clone, name: &str) -> Option<usize> {
    let exact = names.clone().position(|own| own == name);
    exact.or_else(|| names.position(|own| own.to_lowercase() == name.to_lowercase()))
}
