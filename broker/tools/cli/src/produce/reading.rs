//! Opens the inputs of `produce` in turn, and passes their records to the batcher.

use std::cell::RefCell;
use std::fs::File;
use std::io::{self, Cursor, Read};
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, sync_channel};

use anyhow::{Context as _, Result, ensure};
use strandline_input::{CsvOptions, Encoding, Fields, Format, Record, Sink, unescaped};

use super::batcher::Batcher;
use crate::arguments::{Input, Produce};
use crate::output::note;
use crate::schema::Encoders;

const STANDARD_INPUT: &str = "-";

/// The most that is read from a pipe at once, and the reads that may wait for the batcher.
const CHUNK_BYTES: usize = 64 << 10;
const CHUNKS_MAX: usize = 16;

pub(super) struct Reading {
    paths: Vec<PathBuf>,
    format: Format,
    encoding: Option<Encoding>,
}

impl Reading {
    /// Checks the options and the files, before anything is written.
    pub(super) fn new(arguments: &Produce) -> Result<Self> {
        let Produce { input, delimiter, header_line, text_encoding: encoding, .. } = *arguments;
        let fields = Fields {
            key: arguments.key_field.clone(),
            timestamp: arguments.timestamp_field.clone(),
        };
        ensure!(
            matches!(input, Input::Csv | Input::JsonValues)
                || fields.key.is_none() && fields.timestamp.is_none(),
            "--key-field and --timestamp-field need --input csv or --input json-values"
        );
        ensure!(
            input == Input::Csv || delimiter.is_none() && header_line.is_none(),
            "--delimiter and --header-line need --input csv"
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
            Input::Csv => {
                Format::Csv(fields, CsvOptions { delimiter, header_line, schema: Vec::new() })
            }
            Input::JsonValues => Format::JsonValues(fields),
            Input::Json => Format::Export,
            Input::Kcat => Format::Kcat,
            Input::Whole => Format::Whole,
        };
        Ok(Self { paths, format, encoding })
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
        let mut input: Box<dyn Read> = match file.metadata()?.is_file() {
            true => Box::new(file),
            false => Box::new(Pipe::new(file, batcher)),
        };
        batcher.borrow_mut().input_name = name;
        strandline_input::read(&mut input, &self.format, self.encoding, &mut Shared(batcher))
    }
}

struct Shared<'a>(&'a RefCell<Batcher>);

impl Sink for Shared<'_> {
    fn record(&mut self, record: Record<'_>) -> Result<()> {
        self.0.borrow_mut().add(record)
    }

    fn warn(&mut self, text: String) {
        note(format!("warning: {}{text}", self.0.borrow().input_name));
    }
}

/// An input that can pause. The records so far are then sent.
struct Pipe<'a> {
    chunks: Receiver<io::Result<Vec<u8>>>,
    chunk: Cursor<Vec<u8>>,
    batcher: &'a RefCell<Batcher>,
}

impl<'a> Pipe<'a> {
    fn new(mut file: File, batcher: &'a RefCell<Batcher>) -> Self {
        let (sender, chunks) = sync_channel(CHUNKS_MAX);
        std::thread::spawn(move || {
            let mut buffer = vec![0; CHUNK_BYTES];
            loop {
                let read = match file.read(&mut buffer) {
                    Ok(0) => return,
                    Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                    read => read.map(|len| buffer[..len].to_vec()),
                };
                if sender.send(read).is_err() {
                    return;
                }
            }
        });
        Self { chunks, chunk: Cursor::default(), batcher }
    }
}

impl Read for Pipe<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.chunk.position() == self.chunk.get_ref().len() as u64 {
            let linger = self.batcher.borrow().linger();
            let mut next = self.chunks.recv_timeout(linger).ok();
            if next.is_none() {
                self.batcher.borrow_mut().flush().map_err(io::Error::other)?;
                next = self.chunks.recv().ok();
            }
            self.chunk = Cursor::new(next.transpose()?.unwrap_or_default());
        }
        self.chunk.read(out)
    }
}
