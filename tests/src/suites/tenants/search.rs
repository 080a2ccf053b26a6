//! Searches files for a text, as somebody would who has found the disks.
//!
//! The search knows nothing of journals or objects, so it also finds what is left in recycled
//! space. It decompresses every record batch and every zstd frame, wherever one begins.

use std::collections::HashSet;
use std::io::{ErrorKind, Read as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use bytes::Bytes;
use memchr::{memchr_iter, memmem};
use strandline_protocol::record_batch::RecordBatch;

use crate::shared::common::files;

/// The position and the value of the version in a record batch.
const MAGIC_AT: usize = 16;
const MAGIC: u8 = 2;

const ZSTD_MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];

const DECOMPRESSED_BYTES_MAX: usize = 64 << 20;

/// The files below `dir` that contain any of the `markers`.
pub(crate) fn search(dir: &Path, markers: &[impl AsRef<str>]) -> Result<Vec<PathBuf>> {
    let markers: Vec<_> = markers.iter().map(|it| memmem::Finder::new(it.as_ref())).collect();
    let (mut found, mut seen) = (Vec::new(), HashSet::new());
    // A broker may move records to a new file during the search, so list again until none is new.
    loop {
        let mut unread = files(dir)?;
        unread.retain(|file| seen.insert(file.clone()));
        if unread.is_empty() {
            found.sort();
            return Ok(found);
        }
        for file in unread {
            let bytes = match std::fs::read(&file) {
                // Brokers delete files meanwhile.
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                read => read.with_context(|| format!("failed to read {}", file.display()))?,
            };
            found.extend(contains(&trimmed(bytes), &markers).then_some(file));
        }
    }
}

/// Most of the files of a broker are space that it has reserved.
fn trimmed(mut bytes: Vec<u8>) -> Bytes {
    const ZEROS: [u8; 8192] = [0; 8192];
    while bytes.ends_with(&ZEROS) {
        // Half of them stay, because a batch can end with zeros.
        bytes.truncate(bytes.len() - ZEROS.len() / 2);
    }
    bytes.into()
}

fn contains(bytes: &Bytes, markers: &[memmem::Finder<'_>]) -> bool {
    let has_marker = |bytes: &[u8]| markers.iter().any(|marker| marker.find(bytes).is_some());
    let is_in_batch = |start: usize| {
        let records = RecordBatch::parse(&bytes.slice(start..))
            .and_then(|batch| batch.records(DECOMPRESSED_BYTES_MAX));
        records.is_ok_and(|records| has_marker(records.bytes()))
    };
    let is_in_frame = |start: usize| {
        let mut plain = Vec::new();
        if let Ok(frame) = zstd::Decoder::with_buffer(&bytes[start..]) {
            // Ignored: the beginning of a damaged frame is readable too.
            let _ =
                frame.single_frame().take(DECOMPRESSED_BYTES_MAX as u64).read_to_end(&mut plain);
        }
        // Frames are nested: a restore point has a snapshot, which has schemas.
        contains(&plain.into(), markers)
    };
    has_marker(bytes)
        || memchr_iter(MAGIC, bytes).filter_map(|at| at.checked_sub(MAGIC_AT)).any(is_in_batch)
        || memmem::find_iter(bytes, &ZSTD_MAGIC).any(is_in_frame)
}
