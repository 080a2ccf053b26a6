//! Saves rows as JSON, reads them back, and prints the table and the charts.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};

use crate::chart;
use crate::row::{Row, table};

/// One row a line.
pub(crate) fn save(path: &Path, rows: &[Row]) -> Result<()> {
    let lines: Vec<String> = rows.iter().map(serde_json::to_string).collect::<Result<_, _>>()?;
    Ok(std::fs::write(path, lines.join("\n") + "\n")?)
}

/// The rows of several runs; of those with the same metric, the last.
pub(crate) fn read(paths: &[PathBuf]) -> Result<Vec<Row>> {
    let mut rows: Vec<Row> = Vec::new();
    for path in paths {
        let failed = || format!("cannot read rows from `{}`", path.display());
        let text = std::fs::read_to_string(path).with_context(failed)?;
        for row in serde_json::Deserializer::from_str(&text).into_iter::<Row>() {
            let row = row.with_context(failed)?;
            match rows.iter_mut().find(|known| known.metric == row.metric) {
                Some(known) => *known = row,
                None => rows.push(row),
            }
        }
    }
    Ok(rows)
}

#[expect(clippy::print_stdout, reason = "the table is what the command is run for")]
pub(crate) fn print(rows: &[Row], other: &str, charts: Option<&Path>) -> Result<()> {
    print!("{}", table(rows, other));
    charts.map_or(Ok(()), |dir| chart::write_all(dir, rows, other))
}
