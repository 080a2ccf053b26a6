//! A line of JSON for each record, as `consume --output json` prints it. The file gets its name
//! when it is complete.

use std::fs::{self, File, OpenOptions};
use std::io::{BufRead as _, BufReader, BufWriter, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use strandline_client::Offsets;

use super::history::Part;
use crate::json_record::JsonRecord;

/// The file, until it is complete.
pub(super) struct IntoFile {
    path: PathBuf,
    partial: PathBuf,
    out: BufWriter<File>,
    done: Offsets,
}

impl IntoFile {
    pub(super) fn open(topic: &str, path: &Path, restart: bool) -> Result<Self> {
        ensure!(!path.exists(), "{} exists already", path.display());
        let mut partial = path.as_os_str().to_owned();
        partial.push(".partial");
        let partial = PathBuf::from(partial);
        let cannot = || format!("cannot write to {}", partial.display());
        let mut file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(restart)
            .open(&partial)
            .with_context(cannot)?;
        let (done, end) = written(topic, &file).with_context(cannot)?;
        file.set_len(end).with_context(cannot)?;
        file.seek(SeekFrom::End(0)).with_context(cannot)?;
        Ok(Self { path: path.to_owned(), partial, out: BufWriter::new(file), done })
    }

    pub(super) fn done(&self) -> &Offsets {
        &self.done
    }

    pub(super) fn write(&mut self, part: &Part) -> Result<()> {
        part.for_each(|record| {
            serde_json::to_writer(&mut self.out, &JsonRecord::new(part.partition, record))?;
            Ok(self.out.write_all(b"\n")?)
        })
    }

    pub(super) fn flush(&mut self) -> Result<()> {
        Ok(self.out.flush()?)
    }

    pub(super) fn finish(mut self) -> Result<()> {
        self.flush()?;
        self.out.get_ref().sync_all()?;
        let renamed = fs::rename(&self.partial, &self.path);
        renamed.with_context(|| format!("cannot write to {}", self.path.display()))
    }
}

/// The next offset of each partition in a partial file, and the end of its last complete line.
fn written(topic: &str, file: &File) -> Result<(Offsets, u64)> {
    let (mut done, mut end) = (Offsets::new(), 0);
    let (mut reader, mut line) = (BufReader::new(file), Vec::new());
    loop {
        line.clear();
        let length = reader.read_until(b'\n', &mut line)?;
        if line.last() != Some(&b'\n') {
            return Ok((done, end));
        }
        let record: JsonRecord = serde_json::from_slice(&line).context(
            "the file contains lines that are not records; use --restart to overwrite it",
        )?;
        if let (Some(partition), Some(offset)) = (record.partition, record.offset) {
            done.insert((topic.to_owned(), partition), offset + 1);
        }
        end += length as u64;
    }
}
