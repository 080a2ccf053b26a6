//! Digests of records, to check whether two logs are the same.
//!
//! Batches cannot be compared directly: each cluster compacts independently, and has its own leader
//! epochs and producer ids.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash as _, Hasher as _};

use strandline_protocol::record_batch::{BatchError, RecordBatch};
use strandline_security::Tenant;

/// Maximum size of a decompressed batch.
const BATCH_BYTES_MAX: usize = 256 << 20;

/// The largest batch that is compared.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BatchLimit {
    /// After decompression.
    pub(crate) bytes: usize,
    records: usize,
}

impl BatchLimit {
    pub(crate) const OPERATOR: Self = Self { bytes: BATCH_BYTES_MAX, records: usize::MAX };

    /// A small batch from a tenant's source must not expand to much of the broker's memory.
    const TENANT: Self = Self { bytes: 32 << 20, records: 250_000 };

    pub(crate) fn of(tenant: &Tenant) -> Self {
        if tenant.is_none() { Self::OPERATOR } else { Self::TENANT }
    }
}

/// A record or a transaction marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) offset: i64,
    /// Hash of its timestamp, key, value and headers.
    pub(crate) digest: u64,
    pub(crate) kind: Kind,
    /// Hash of its key.
    pub(crate) key: Option<u64>,
    pub(crate) is_tombstone: bool,
}

/// The role of an entry in a transaction, with its producer id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Plain,
    Transactional(i64),
    Marker(i64),
}

/// The entries of a batch, in the order of their offsets.
pub(crate) fn entries(batch: &RecordBatch, limit: BatchLimit) -> Result<Vec<Entry>, BatchError> {
    let header = batch.header();
    let kind = match (header.attributes.is_control(), header.attributes.is_transactional()) {
        (true, _) => Kind::Marker(header.producer_id),
        (false, true) => Kind::Transactional(header.producer_id),
        (false, false) => Kind::Plain,
    };
    let mut found = Vec::new();
    for record in &batch.records(limit.bytes)? {
        if found.len() == limit.records {
            return Err(BatchError::InvalidHeader(
                "more than the 250,000 records that are compared",
            ));
        }
        let record = record?;
        let mut hasher = DefaultHasher::new();
        (record.timestamp, record.key, record.value).hash(&mut hasher);
        record.headers().for_each(|header| header.hash(&mut hasher));
        found.push(Entry {
            offset: record.offset,
            digest: hasher.finish(),
            kind,
            key: record.key.map(|key| BuildHasherDefault::<DefaultHasher>::new().hash_one(key)),
            is_tombstone: record.value.is_none(),
        });
    }
    Ok(found)
}
