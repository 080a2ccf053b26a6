//! The files in which a failback saves records, as `strandline produce --input json` reads them.

use std::fs::{self, File};
use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use strandline_link::failback::Loss;
use strandline_protocol::record_batch::RecordView;

use crate::json_record::JsonRecord;

/// The files of one topic. Each is created with its first record.
pub(super) struct SavedRecords {
    missing: RecordFile,
    older: RecordFile,
}

struct RecordFile {
    path: PathBuf,
    file: Option<BufWriter<File>>,
    records: u64,
}

impl SavedRecords {
    /// Fails if one of the files exists: it may have the only copy of records.
    pub(super) fn new(dir: &Path, topic: &str) -> Result<Self> {
        fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
        let file = |dir: &Path| {
            let path = dir.join(format!("{topic}.jsonl"));
            ensure!(!path.exists(), "{} already exists; choose another directory", path.display());
            Ok(RecordFile { path, file: None, records: 0 })
        };
        Ok(Self { missing: file(dir)?, older: file(&dir.join("older"))? })
    }

    pub(super) fn add(
        &mut self,
        loss: Loss,
        partition: i32,
        record: &RecordView<'_>,
    ) -> Result<()> {
        let file = match loss {
            Loss::Missing => &mut self.missing,
            Loss::Older => &mut self.older,
        };
        let written = file.add(&JsonRecord::new(partition, record));
        written.with_context(|| format!("cannot write {}", file.path.display()))
    }

    /// Syncs the files. Returns the path and record count of each file that has records.
    pub(super) fn finish(self) -> Result<Vec<(PathBuf, u64)>> {
        let mut finished = Vec::new();
        for RecordFile { path, file, records } in [self.missing, self.older] {
            if let Some(file) = file {
                sync(file, &path).with_context(|| format!("cannot write {}", path.display()))?;
                finished.push((path, records));
            }
        }
        Ok(finished)
    }
}

impl RecordFile {
    fn add(&mut self, record: &JsonRecord) -> Result<()> {
        let file = match &mut self.file {
            Some(file) => file,
            none => {
                self.path.parent().map_or(Ok(()), fs::create_dir_all)?;
                none.insert(BufWriter::new(File::create_new(&self.path)?))
            }
        };
        serde_json::to_writer(&mut *file, record)?;
        self.records += 1;
        Ok(file.write_all(b"\n")?)
    }
}

fn sync(file: BufWriter<File>, path: &Path) -> Result<()> {
    file.into_inner()?.sync_all()?;
    // The parent directories may be new as well. One that cannot be opened was not created by this
    // command.
    for folder in path.canonicalize()?.ancestors().skip(1) {
        File::open(folder).map_or(Ok(()), |folder| folder.sync_all())?;
    }
    Ok(())
}
