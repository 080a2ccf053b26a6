//! The seeds that have passed with these very programs, so that a long run can be resumed.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write as _;

use anyhow::Result;
use strandline_harness::workspace;

use super::player::Performed;

/// A file in cargo's target directory, with one line for each seed.
#[derive(Debug)]
pub(super) struct Ledger {
    file: File,
    pub(super) passed: BTreeMap<u64, Performed>,
}

impl Ledger {
    /// Results count only for the same broker, the same tests and the same `variant` of them.
    pub(super) fn open(variant: &str) -> Result<Self> {
        let mut name = format!("{:08x}", strandline_checksum::crc32c(variant.as_bytes()));
        for program in [workspace::broker_program()?, std::env::current_exe()?] {
            name += &format!("{:08x}", strandline_checksum::crc32c(&std::fs::read(program)?));
        }
        let dir = workspace::build_root().join("target/model-seeds");
        std::fs::create_dir_all(&dir)?;
        let file = File::options().read(true).append(true).create(true).open(dir.join(name))?;
        let text = std::io::read_to_string(&file)?;
        let passed = text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
        Ok(Self { file, passed })
    }

    pub(super) fn add(&self, seed: u64, performed: &Performed) -> Result<()> {
        let line = serde_json::to_string(&(seed, performed))? + "\n";
        Ok((&self.file).write_all(line.as_bytes())?)
    }
}
