//! Opens the inputs of `produce` in turn, and passes their records to the batcher.

use std::cell::{OnceCell, RefCell};
use std::fs::File;
use std::io::{self, IsTerminal as _, Read};
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use strandline_input::{CsvOptions, Encoding, Fields, Format, Quoting, Record, Sink, unescaped};

use super::batcher::Batcher;
use super::pipe::Pipe;
use crate::arguments::{Input, Produce};
use crate::output::note;
use crate::schema::Encoders;

const STANDARD_INPUT: &str = "-";

pub(super) struct Reading {
    paths: Vec<PathBuf>,
    format: Format,
    encoding: Option<Encoding>,
    first_header: OnceCell<Vec<String>>,
}

impl Reading {
    /// Checks the options and the files, before anything is written.
    pub(super) fn new(arguments: &Produce) -> Result<Self> {
        let Produce { input, date_order, text_encoding: encoding, .. } = *arguments;
        let fields = Fields {
            key: arguments.key_field.clone(),
            timestamp: arguments.timestamp_field.clone(),
            date_order,
        };
        let csv = csv_options(arguments);
        ensure!(
            matches!(input, Input::Csv | Input::JsonValues)
                || fields.key.is_none() && fields.timestamp.is_none(),
            "--key-field and --timestamp-field need --input csv or --input json-values"
        );
        ensure!(
            input == Input::Csv || csv == CsvOptions::default(),
            "--delimiter, --header-line and the other CSV options need --input csv"
        );
        ensure!(
            date_order.is_none()
                || fields.timestamp.is_some()
                || input == Input::Csv && arguments.encoding.schema.is_some(),
            "--date-order needs --timestamp-field, or --input csv with --schema"
        );
        ensure!(input != Input::Whole || encoding.is_none(), "--input whole has no --encoding");
        let mut paths = [&arguments.file[..], &arguments.files].concat();
        for path in paths.iter().filter(|path| *path != STANDARD_INPUT) {
            let (shown, kind) = (path.display(), path.metadata());
            let kind = kind.with_context(|| format!("cannot read {shown}"))?;
            ensure!(!kind.is_dir(), "{shown} is a directory; name its files, as in {shown}/*");
            let name = shown.to_string().to_ascii_lowercase();
            let name = name.trim_end_matches(".gz").trim_end_matches(".zst");
            if input == Input::Text && [".csv", ".tsv"].iter().any(|end| name.ends_with(end)) {
                note(format!(
                    "warning: each line of {shown} becomes a record; --input csv reads rows"
                ));
            }
        }
        if paths.is_empty() {
            paths.push(STANDARD_INPUT.into());
        }
        let format = match input {
            Input::Text => Format::Text(arguments.key_separator.as_deref().map(unescaped)),
            Input::Csv => Format::Csv(fields, csv),
            Input::JsonValues => Format::JsonValues(fields),
            Input::Json => Format::Export,
            Input::Kcat => Format::Kcat,
            Input::Whole => Format::Whole,
        };
        Ok(Self { paths, format, encoding, first_header: OnceCell::new() })
    }

    /// Whether a person types an input.
    pub(super) fn is_interactive(&self) -> bool {
        let is_standard = |path: &PathBuf| path == STANDARD_INPUT || path == "/dev/stdin";
        io::stdin().is_terminal() && self.paths.iter().any(is_standard)
    }

    pub(super) fn type_cells(&mut self, encoders: &Encoders) {
        if let Format::Csv(_, options) = &mut self.format {
            options.schema = encoders.cell_types();
        }
    }

    /// The records before an error are sent too.
    pub(super) fn run(self, batcher: Batcher) -> Result<()> {
        let batcher = RefCell::new(batcher);
        let read = self.paths.iter().try_for_each(|path| match path == STANDARD_INPUT {
            true => self.read(path, &batcher),
            false => self.read(path, &batcher).with_context(|| path.display().to_string()),
        });
        let flushed = batcher.borrow_mut().flush();
        read.and(flushed)
    }

    fn read(&self, path: &Path, batcher: &RefCell<Batcher>) -> Result<()> {
        let (file, name) = match path == STANDARD_INPUT {
            true => (io::stdin().as_fd().try_clone_to_owned()?.into(), String::new()),
            false => (File::open(path)?, format!("{}: ", path.display())),
        };
        batcher.borrow_mut().input_name = name;
        let read = |input: &mut dyn Read, pipe: Option<&Pipe<'_>>| {
            strandline_input::read(
                input,
                &self.format,
                self.encoding,
                &mut Shared { batcher, pipe, first_header: &self.first_header },
            )
        };
        if file.metadata()?.is_file() {
            return read(&mut &file, None);
        }
        let pipe = Pipe::new(file, batcher);
        read(&mut &pipe, Some(&pipe))
    }
}

fn csv_options(Produce { csv, .. }: &Produce) -> CsvOptions {
    CsvOptions {
        delimiter: csv.delimiter,
        quoting: if csv.no_quotes { Some(Quoting::Off) } else { csv.escape.map(Quoting::Escape) },
        spaces: csv.spaces,
        decimal_mark: csv.decimal_mark,
        null: csv.null.clone(),
        header_line: csv.header_line,
        skip_lines: csv.skip_lines.unwrap_or(0),
        no_header: csv.no_header,
        columns: csv.columns.clone(),
        ignored: csv.ignore_columns.clone(),
        schema: Vec::new(),
    }
}

struct Shared<'a> {
    batcher: &'a RefCell<Batcher>,
    pipe: Option<&'a Pipe<'a>>,
    first_header: &'a OnceCell<Vec<String>>,
}

impl Sink for Shared<'_> {
    fn record(&mut self, record: Record<'_>) -> Result<()> {
        self.batcher.borrow_mut().add(record)
    }

    fn warn(&mut self, text: String) {
        note(format!("warning: {}{text}", self.batcher.borrow().input_name));
    }

    fn note(&mut self, text: String) {
        note(format!("{}{text}", self.batcher.borrow().input_name));
    }

    fn header(&mut self, names: &[&str]) {
        let mut names: Vec<_> = names.iter().map(|name| name.to_lowercase()).collect();
        names.sort();
        if *self.first_header.get_or_init(|| names.clone()) != names {
            let text = "its header differs from that of the first file; if that row is a record, as \
                        after `split`, join the files with `cat`, or load this one with --columns";
            self.warn(text.to_owned());
        }
    }

    fn is_input_slow(&mut self) -> bool {
        self.pipe.is_some_and(Pipe::is_slow)
    }
}
