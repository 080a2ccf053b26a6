//! One sealed segment, one immutable object.
//!
//! ```text
//! 0                                                                object_bytes
//! +-----------------+-------------------+--------------------+----------+
//! | batches         | producer snapshot | footer record      | head     |
//! | as in the log   | opaque            | zstd, CRC-32C      | 36 bytes |
//! +-----------------+-------------------+--------------------+----------+
//!  one CRC-32C per     one CRC-32C         CRC in the head      see `format::envelope`
//!  256 KiB block
//! ```
//!
//! The blocks, each decompressed if it is stored so, are a valid Kafka segment file.
//! The footer (`SegmentFooter` in
//! `schema/tiering.facts`) holds where everything is, the sparse index, leader epochs, aborted
//! transactions and all checksums; it is a few KiB, so that the last 64 KiB of an object hold
//! footer and index. A manifest entry repeats its place and checksum.

mod batch;
mod blocks;
mod builder;
mod chunks;
mod entry;
mod footer;
mod key;
mod put;
mod requests;
mod verify;

pub(crate) use batch::{BATCH_HEADER_BYTES, parse_batch};
pub(crate) use blocks::{Blocks, ZSTD_LEVEL, is_worth_compressing};
pub(crate) use builder::{Encoding, Merged, ObjectIdentity};
pub(crate) use chunks::ObjectHandle;
pub(crate) use footer::{Footer, TAIL_BYTES};
pub use key::{EPOCHS_PER_LIFE, Keys, ParsedKey, is_same_life};
pub(crate) use put::put_object;
pub(crate) use requests::RequestLimits;
pub(crate) use verify::{verify_object, verify_stored};
