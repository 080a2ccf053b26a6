//! Prints results and messages, as text or JSON.
//!
//! All text is [`escaped`] here, so commands need not know which of their words others have chosen.
//! Only the contents of records are printed elsewhere.

use std::fmt::Display;
use std::io::{self, IsTerminal as _, Write as _};
use std::process::ExitCode;

use serde::Serialize;
use serde_json::Value;
pub(super) use strandline_admin::answer::assignment;
use strandline_admin::terminal::escaped;
use strandline_client::ClientError;
use unicode_width::UnicodeWidthStr as _;

use super::arguments::{BOOTSTRAP, DataFormat};

/// The exit statuses that shells use for SIGINT and SIGTERM.
pub(super) const INTERRUPTED: u8 = 130;
pub(super) const TERMINATED: u8 = 143;

/// Prints a line of the result.
///
/// # Errors
/// If standard output is closed.
pub(super) fn line(text: impl AsRef<str>) -> io::Result<()> {
    self::text(&format!("{}\n", text.as_ref()))
}

/// Prints text without adding a line end.
///
/// # Errors
/// If standard output is closed.
pub(super) fn text(text: &str) -> io::Result<()> {
    io::stdout().lock().write_all(escaped(text).as_bytes())
}

/// Moves the cursor to the top of the screen, and clears it.
pub(super) fn clear_screen() -> io::Result<()> {
    io::stdout().lock().write_all(b"\x1b[H\x1b[J")
}

/// Prints a message that is not part of the result.
pub(super) fn note(text: impl AsRef<str>) {
    to_standard_error(&format!("{}\n", text.as_ref()));
}

/// Replaces the current line of standard error, which must be a terminal.
pub(super) fn overwrite(text: &str) {
    let _ = io::stderr().write_all(b"\r");
    to_standard_error(text);
    let _ = io::stderr().write_all(b"\x1b[K");
}

fn to_standard_error(text: &str) {
    // Ignored: standard error is closed.
    let _ = io::stderr().write_all(escaped(text).as_bytes());
}

/// Prints the command's error on one line and returns the exit code. A closed output pipe, as with
/// `head`, is not an error.
pub(super) fn failure(error: &anyhow::Error) -> ExitCode {
    let is_closed_output = |cause: &(dyn std::error::Error + 'static)| {
        cause.downcast_ref::<io::Error>().is_some_and(|e| e.kind() == io::ErrorKind::BrokenPipe)
    };
    let is_of_client = error.chain().any(|cause| cause.is::<ClientError>());
    if !is_of_client && error.chain().any(is_closed_output) {
        return ExitCode::SUCCESS;
    }
    note(format!("strandline: {error:#}"));
    ExitCode::FAILURE
}

/// Asks a yes-or-no question. Anything but yes means no, as does closed or redirected input.
pub(super) fn confirm(question: &str) -> bool {
    if !io::stdin().is_terminal() {
        return false;
    }
    to_standard_error(&format!("{question} [y/N] "));
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).is_ok()
        && matches!(answer.trim().to_ascii_lowercase().as_str(), "y" | "yes")
}

/// Rows under a heading: in aligned columns, or as JSON, a list of objects whose keys are the
/// columns in lower case.
pub(super) fn table(format: DataFormat, columns: &[&str], rows: &[Vec<Value>]) -> io::Result<()> {
    if let DataFormat::Json = format {
        return json(&objects(columns, rows));
    }
    let texts = rows.iter().map(|row| row.iter().map(cell).collect());
    let heading = columns.iter().map(|column| (*column).to_owned()).collect();
    let lines: Vec<Vec<String>> = std::iter::once(heading).chain(texts).collect();
    aligned(&lines).try_for_each(line)
}

/// Pads the cells to the columns that they take in a terminal, where a character takes up to two.
fn aligned(lines: &[Vec<String>]) -> impl Iterator<Item = String> {
    let width = |at: usize| lines.iter().map(|line| line[at].width()).max().unwrap_or(0);
    let widths: Vec<usize> = (0..lines[0].len()).map(width).collect();
    lines.iter().map(move |cells| {
        let padded =
            |(cell, width): (&String, &usize)| cell.clone() + &" ".repeat(width - cell.width());
        let cells: Vec<_> = cells.iter().zip(&widths).map(padded).collect();
        cells.join("  ").trim_end().to_owned()
    })
}

/// The rows of a table as JSON.
pub(super) fn objects(columns: &[&str], rows: &[Vec<Value>]) -> Value {
    let key = |column: &&str| column.to_ascii_lowercase().replace([' ', '-'], "_");
    let object = |row: &Vec<Value>| columns.iter().map(key).zip(row.iter().cloned()).collect();
    Value::Array(rows.iter().map(object).collect())
}

/// Prints a page as text, or as JSON on one line.
pub(super) fn show_page(
    format: DataFormat,
    page: &(impl Serialize + Display),
) -> anyhow::Result<()> {
    Ok(text(&match format {
        DataFormat::Json => serde_json::to_string(page)?,
        DataFormat::Text => page.to_string(),
    })?)
}

/// Prints a value as JSON.
pub(super) fn json(value: &Value) -> io::Result<()> {
    line(serde_json::to_string_pretty(value)?)
}

/// Prints the result of a command: `result` as JSON, with the message on standard error, or else only
/// the message.
pub(super) fn report(format: DataFormat, result: &Value, text: impl AsRef<str>) -> io::Result<()> {
    self::result(format, result)?;
    changed(format, text)
}

/// Prints the result of a dry run. `action` continues the sentence "Would ...".
pub(super) fn would(format: DataFormat, action: impl AsRef<str>) -> anyhow::Result<()> {
    let action = action.as_ref();
    let text = format!("Would {action}.\nNothing was changed (--dry-run).");
    Ok(report(format, &serde_json::json!({ "dry_run": true, "would": action }), text)?)
}

/// As [`report`], for a command that has only messages as text.
pub(super) fn result(format: DataFormat, result: &Value) -> io::Result<()> {
    match format {
        DataFormat::Json => json(result),
        DataFormat::Text => Ok(()),
    }
}

/// Changes one item after the other, up to the first error. Each change gives its result and its
/// message. JSON output is one list of the results, also after an error.
pub(super) async fn report_each<T>(
    format: DataFormat,
    items: impl IntoIterator<Item = T>,
    mut change: impl AsyncFnMut(T) -> anyhow::Result<(Value, String)>,
) -> anyhow::Result<()> {
    let (mut results, mut outcome) = (Vec::new(), Ok(()));
    for item in items {
        match change(item).await {
            Ok((result, text)) => {
                // A closed pipe must not end the command as a success before all changes are made.
                let _ = changed(format, text);
                results.push(result);
            }
            Err(error) => {
                outcome = Err(error);
                break;
            }
        }
    }
    let printed = result(format, &results.into());
    outcome.and_then(|()| Ok(printed?))
}

/// Prints a message beside the result. With JSON output, it goes to standard error.
pub(super) fn changed(format: DataFormat, text: impl AsRef<str>) -> io::Result<()> {
    match format {
        DataFormat::Text => line(text),
        DataFormat::Json => {
            note(text);
            Ok(())
        }
    }
}

/// Text from clients that has to stay on one line, or whose width must be known.
pub(super) fn printable(text: &str) -> String {
    escaped(&text.replace('\n', "\\n").replace('\t', "\\t")).into_owned()
}

/// A value as a table cell.
fn cell(value: &Value) -> String {
    match value {
        Value::Null => "-".to_owned(),
        Value::String(text) => printable(text),
        Value::Array(items) => {
            format!("[{}]", items.iter().map(cell).collect::<Vec<_>>().join(", "))
        }
        other => other.to_string(),
    }
}

/// The option, after a space, with which a suggested command reaches the same brokers.
pub(super) fn bootstrap_option(bootstrap: &str) -> String {
    if bootstrap == BOOTSTRAP {
        return String::new();
    }
    format!(" -b {bootstrap}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wide_and_combining_characters_keep_the_columns_aligned() {
        let lines =
            ["GROUP", "日本", "gru\u{308}n"].map(|name| vec![name.to_owned(), "x".to_owned()]);
        assert_eq!(Vec::from_iter(aligned(&lines)), ["GROUP  x", "日本   x", "gru\u{308}n   x"]);
    }
}
