//! Log compaction: keeps only the last record of each key.
//!
//! A pass reads a log twice. First it records the last offset of every key in the part that was
//! never compacted ([`KeyMap`]), then it rewrites everything up to that point without the
//! superseded records ([`Cleaner`]). [`Compaction`] is such a pass over a log in the journal; a
//! pass over objects uses the same two parts.
//!
//! # Rules
//!
//! 1. A record is removed if a later record with its key is committed, or if its transaction was
//!    aborted. Records without a key are removed: they were written before the topic became
//!    compacted. So are records below the log start.
//! 2. A tombstone gets a delete horizon in the first pass that writes it (KIP-534), and is removed
//!    after that time. By then, everything that it deletes is gone. The same applies to transaction
//!    markers.
//! 3. Tombstones and markers are kept while another copy of the log, on a replica or in the object
//!    store, may still have the records that they delete: a consumer that started on that copy
//!    would otherwise keep those records. They also survive the first pass that sees them.
//! 4. Offsets are preserved without gaps: a batch also covers the offsets of the dropped records
//!    around it, and an empty batch covers a range in which no batch is left. Every offset
//!    therefore belongs to a batch, as in a log that is not compacted.
//! 5. Every batch ends where a batch ended before, and no batch crosses a segment or epoch
//!    boundary.
//! 6. Batches that are part of the producer state keep their header. All others lose their producer
//!    id, and small ones are merged.
//! 7. A committed transaction becomes plain data, so that it does not depend on its marker. A
//!    transaction that has no marker yet is left unchanged.
//! 8. Outcomes come from markers alone. The records of a transaction whose marker is lost supersede
//!    nothing, and stay until a later record supersedes them.

mod cleaner;
mod empty_batches;
mod key_map;
mod pass;
mod spilled_keys;

pub use cleaner::{Cleaner, CleanerOptions, batch_from, batch_until, first_record_offset};
pub use empty_batches::empty_batches;
pub use key_map::KeyMap;
pub use pass::{Compacted, Compaction, CompactionError, CompactionOptions, Progress, record_below};
