//! Tells the user how a CSV file is read, what is in doubt, and which flags change that.

use anyhow::{Result, ensure};

use super::header::{filled, names_values, resembles_record};
use super::layout::Layout;
use super::rows::{Quoting, Row, Spaces};
use super::sample::{End, Sample};
use super::table::Table;
use crate::Sink;

pub(super) fn decisions(table: &Table<'_>) -> String {
    let Table { layout, columns, numbers, options, .. } = table;
    let mut flags = vec![format!("--delimiter {}", quoted(layout.dialect.delimiter))];
    flags.push(match layout.dialect.quoting {
        Quoting::Escape(escape) => format!("--escape {}", quoted(escape)),
        Quoting::Off => "--no-quotes".to_owned(),
    });
    flags.extend((layout.dialect.spaces == Spaces::Trim).then(|| "--spaces trim".to_owned()));
    flags.push(match options.has_header() {
        true => format!("--header-line {}", layout.first_line),
        false => "--no-header".to_owned(),
    });
    flags.extend(numbers.mark().map(|mark| format!("--decimal-mark '{}'", mark.character())));
    let names = columns.names(|column| !column.is_ignored);
    let names = names.as_deref().unwrap_or("all ignored");
    format!("reading with {}; the --columns are {names}", flags.join(" "))
}

/// A character as a word for the shell.
fn quoted(byte: u8) -> String {
    match byte {
        b'\'' => "\"'\"".to_owned(),
        b'"' | b'\\' => format!("'{}'", char::from(byte)),
        _ => format!("'{}'", byte.escape_ascii()),
    }
}

pub(super) fn delimiter_doubt(layout: &Layout, sink: &mut dyn Sink) {
    if let Some(rival) = layout.rival_delimiter.map(quoted) {
        let taken = quoted(layout.dialect.delimiter);
        sink.warn(format!("cells are divided at {taken}, but --delimiter {rival} would match too"));
    }
}

/// Reports what the sample leaves open about the header. `first` is the first row of the table.
pub(super) fn header_doubts(
    table: &Table<'_>,
    sample: &Sample,
    first: &Row,
    under: &[Row],
    sink: &mut dyn Sink,
) -> Result<()> {
    let Table { layout, columns, options, .. } = table;
    let line = first.line;
    let renamed = columns.names(|column| column.is_renamed && !column.is_ignored);
    let mut above = sample.lines.iter().take_while(|it| it.number < line);
    let has_title = above.any(|it| it.text.contains(char::is_alphanumeric));
    if has_title {
        sink.warn(format!(
            "the text above line {line} is left out as a title; if it belongs to the table, pass \
             --header-line, or --columns if there is no header"
        ));
    }
    // Programs write no space after a delimiter, but people do after a comma.
    if has_title && (first.is_padded(1) || layout.dialect.spaces == Spaces::Trim) {
        sink.warn(format!(
            "if the file has only one column, and {} is part of its text, pass a --delimiter that \
             does not occur in it",
            quoted(layout.dialect.delimiter)
        ));
    }
    if let Some(rival) = layout.rival_line {
        sink.warn(format!(
            "line {line} is taken as the header, but it may be a title; if the names are in line \
             {rival}, pass --header-line {rival}"
        ));
    }
    if options.detects_header() {
        record_doubts(table, first, under, sink)?;
    } else if !options.has_header() && !options.no_header {
        let mut names = options.columns.iter().zip(first.trimmed());
        if names.all(|(name, cell)| name.eq_ignore_ascii_case(cell)) || names_values(first, under) {
            sink.warn(format!(
                "line {line} becomes a record; if it is a header, pass --header-line {line}, and \
                 if it is a title, --skip-lines"
            ));
        }
    }
    if let Some(names) = renamed {
        sink.warn(format!("repeated names become {names}; see --columns and --ignore-columns"));
    }
    if sample.end == End::Pause && options.detects_header() && columns.width == 1 {
        sink.warn(
            "the input is slow, and has only one column so far; if these lines are a title, pass --header-line".to_owned(),
        );
    }
    Ok(())
}

/// Fails unless something shows that `first`, which was taken as the header, is not a record.
fn record_doubts(table: &Table<'_>, first: &Row, under: &[Row], sink: &mut dyn Sink) -> Result<()> {
    let line = first.line;
    let skip = if line > 1 { format!(" with --skip-lines {}", line - 1) } else { String::new() };
    let advice = format!(
        "if it is the header, pass --header-line {line}, and otherwise --columns NAME,... or \
         --no-header{skip}"
    );
    ensure!(!resembles_record(first, under), "line {line} looks like a record; {advice}");
    ensure!(
        names_values(first, under) || table.has_expected_names(),
        "nothing tells line {line} from a record; {advice}"
    );
    if under.iter().any(|row| (filled(first) + 1..=first.len()).contains(&filled(row))) {
        sink.warn(format!(
            "the header in line {line} has no name for some columns; see --header-line and --columns"
        ));
    }
    Ok(())
}

/// Names the likely cause if the first record is refused. Some schemas allow further fields, so
/// these columns are no error by themselves.
pub(super) fn unknown_columns(table: &Table<'_>, sink: &mut dyn Sink) {
    let unknown = table.columns.names(|column| column.kind.is_none() && !column.is_ignored);
    if let Some(names) = unknown.filter(|_| !table.options.schema.is_empty()) {
        sink.warn(format!(
            "the schema has no fields for {names}; see --ignore-columns, --columns and --header-line"
        ));
    }
}
