//! The limits of schemas and records. `docs/operations/schemas.md` states them for users.

use crate::Result;
use crate::error::refuse;

/// The text of one schema, in bytes.
pub const TEXT_BYTES_MAX: usize = 1 << 20;

/// The schemas that one schema references, directly or through others.
pub const REFERENCES_MAX: usize = 1_000;

/// The text of a schema and of all that it references, in bytes.
pub const TOTAL_BYTES_MAX: usize = 4 << 20;

/// The nesting of a record.
pub const DEPTH_MAX: usize = 100;

/// The memory that decoding one record may take, in bytes.
pub const MEMORY_BYTES_MAX: usize = 64 << 20;

/// A record as JSON, in bytes.
pub const JSON_BYTES_MAX: usize = 8 << 20;

/// The bytes by which an encoded record may exceed its JSON, through defaults and decimals.
pub const GROWTH_BYTES_MAX: usize = 8 << 20;

/// The full names in a schema and its references, and those in the shape of a row, in bytes.
const NAMES_BYTES_MAX: usize = 16 << 20;

/// The pairs of types that one compatibility check may compare.
pub(crate) const COMPARISONS_MAX: usize = 2_000_000;

/// A number of steps that must not be exceeded.
#[derive(Debug)]
pub(crate) struct Budget(pub(crate) usize);

impl Budget {
    /// Returns false if fewer than `steps` are left.
    pub(crate) fn spend(&mut self, steps: usize) -> bool {
        let left = self.0.checked_sub(steps);
        self.0 = left.unwrap_or(0);
        left.is_some()
    }
}

/// Counts the bytes of names before they are built. A long name that is written once can be part of
/// thousands of others.
#[derive(Debug, Clone, Default)]
pub(crate) struct Names {
    pub(crate) bytes: usize,
}

impl Names {
    pub(crate) fn count(&mut self, bytes: usize) -> Result<()> {
        self.bytes += bytes;
        if self.bytes > NAMES_BYTES_MAX {
            refuse!("the full names in the schema have more than {} MiB", NAMES_BYTES_MAX >> 20);
        }
        Ok(())
    }
}

/// The depth one level further inside a record.
pub(crate) fn deeper(depth: usize) -> Result<usize> {
    if depth >= DEPTH_MAX {
        refuse!("the record is nested more than {DEPTH_MAX} levels deep");
    }
    Ok(depth + 1)
}

/// Checks an estimate of the memory that a decoded record takes.
pub(crate) fn check_memory(bytes: usize) -> Result<()> {
    if bytes > MEMORY_BYTES_MAX {
        refuse!("decoding the record would take more than {} MiB", MEMORY_BYTES_MAX >> 20);
    }
    Ok(())
}

/// Runs one level of a recursion that follows named types, whose depth the nesting of the text does
/// not limit.
pub(crate) fn with_stack<T>(level: impl FnOnce() -> T) -> T {
    stacker::maybe_grow(128 << 10, 2 << 20, level)
}
