//! Prints a digest of the metadata that a stopped broker has, after a replay of its log.
//!
//! ```text
//! metadata_digest DIR     prints `level=N header=CRC`, and `KIND:COUNT=CRC` for each kind of record
//! ```
//!
//! The checksums cover the records of a snapshot. Later levels add only tagged fields, which are
//! left out while they have their defaults, so a digest stays valid.

use std::collections::BTreeMap;
use std::error::Error;
use std::io::Write as _;
use std::path::Path;

use bytes::Buf as _;
use strandline_checksum::{Crc32c, crc32c};
use strandline_metadata::probe::replayed_snapshot;

/// The magic and the version, before the length of the header.
const PREFIX_LEN: usize = 8;
const TRAILER_LEN: usize = 16;

fn main() -> Result<(), Box<dyn Error>> {
    let dir = std::env::args_os().nth(1).ok_or("usage: metadata_digest DIR")?;
    let (level, snapshot) = replayed_snapshot(Path::new(&dir))?;
    let mut file = &snapshot[PREFIX_LEN..snapshot.len() - TRAILER_LEN];
    let (header_len, _crc) = (file.get_u32() as usize, file.get_u32());
    let (header, body) = file.split_at(header_len);
    let body = zstd::decode_all(body)?;
    let (mut rest, mut kinds) = (&body[..], BTreeMap::<u8, (usize, Crc32c)>::new());
    while let kind @ 1.. = rest.get_u8() {
        let length = rest.get_u32() as usize;
        let (count, crc) = kinds.entry(kind).or_default();
        *count += 1;
        crc.update(&rest[..length]);
        rest.advance(length);
    }
    let mut out = std::io::stdout().lock();
    write!(out, "level={level} header={:08x}", crc32c(header))?;
    for (kind, (count, crc)) in kinds {
        write!(out, " {kind}:{count}={:08x}", crc.finish())?;
    }
    Ok(writeln!(out)?)
}
