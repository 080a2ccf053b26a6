//! The checks of a batch before a leader appends it.
//!
//! | check | when | refusal |
//! |---|---|---|
//! | exactly one batch of format 2, base offset 0 | always | INVALID_RECORD |
//! | zstd | Produce below version 7 | UNSUPPORTED_COMPRESSION_TYPE |
//! | size against `max.message.bytes` | always | MESSAGE_TOO_LARGE |
//! | CRC-32C | always | CORRUPT_MESSAGE |
//! | as many records as offsets, no control records, sequence with a producer id, a producer id in a transaction | always | INVALID_RECORD |
//! | timestamps within the topic's window, as the producer's | CreateTime | INVALID_TIMESTAMP |
//! | well-formed records, offsets 0, 1, 2, ... | uncompressed, or records have to be read | INVALID_RECORD |
//! | a key in every record | compacted topics | INVALID_RECORD |
//! | size of each record against `max.decompressed.message.bytes` | compressed, and the topic sets it | INVALID_RECORD |
//! | 256 MiB of records at most, and 64 for each byte of the batch | records have to be read | MESSAGE_TOO_LARGE |
//!
//! Compressed batches are decompressed only for a compacted topic, another `compression.type` or a
//! `max.decompressed.message.bytes`, piece by piece. Otherwise the header is sufficient.

use bytes::{Bytes, BytesMut};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::Records;
use strandline_protocol::compression::{Codec, CompressionError, recompress};
use strandline_protocol::record_batch::{
    BatchError, BatchHeader, HEADER_LEN, LENGTH_PREFIX_LEN, NO_TIMESTAMP, RecordBatch,
    TimestampType as BatchTimestampType, patch_max_timestamp,
};
use strandline_settings::{CompressionType, TimestampType, TopicConfig};

/// Records of one batch whose errors are named. Clients assign the error of the batch to all others, and
/// send at most this many records in a batch unless configured otherwise.
pub const RECORD_ERRORS_MAX: usize = 10_000;

/// Bits of the attributes that hold the codec.
const CODEC_MASK: i16 = 0x07;

/// Where the attributes of a batch are.
const ATTRIBUTES_AT: usize = 21;

/// What the records of a batch may take after decompression, for each of its bytes and at least. Kafka's clients compress
/// the records of a batch as they come, and send it long before it has so many. More is a bomb: Kafka would work on it for
/// minutes.
const EXPANSION_MAX: usize = 64;
const RECORDS_BYTES_MAX: usize = 256 << 20;

/// The most memory of an encoder.
pub const ENCODER_BYTES: usize = 4 << 20;

/// The most bytes that the records of a batch of `bytes` may take. It is the same on every machine: what one broker accepts,
/// all can compact.
fn records_max(bytes: usize) -> usize {
    RECORDS_BYTES_MAX + EXPANSION_MAX * bytes
}

/// The rules for a batch.
#[derive(Debug, Clone, Copy)]
pub struct Rules<'a> {
    pub config: &'a TopicConfig,
    pub produce_version: i16,
    pub now_ms: i64,
    /// The time of the cluster. A leader whose own clock is behind must not refuse current records.
    pub cluster_ms: i64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Validated {
    /// Its bytes; nearly always unchanged.
    pub batch: Bytes,
    pub records: u32,
    /// The timestamp of all records, if the broker sets it.
    pub log_append_time: Option<i64>,
    /// Id and epoch of the producer, if the batch is part of a transaction.
    pub transactional: Option<(i64, i16)>,
}

/// A refused batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rejected {
    pub code: ErrorCode,
    pub message: String,
    /// Invalid records by index, with the reason.
    pub records: Vec<(i32, String)>,
}

impl Rejected {
    /// A refusal of the whole batch.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), records: Vec::new() }
    }
}

impl From<BatchError> for Rejected {
    fn from(error: BatchError) -> Self {
        let code = match &error {
            // Kafka does not find a batch then, or one of the formats 0 and 1.
            BatchError::Truncated { .. } | BatchError::UnsupportedMagic(0 | 1) => {
                ErrorCode::InvalidRecord
            }
            BatchError::UnsupportedMagic(_) => ErrorCode::CorruptMessage,
            other => other.error_code(),
        };
        let mut rejected = Self::new(code, error.to_string());
        if let BatchError::InvalidRecord { index, reason } = error {
            let index = i32::try_from(index).unwrap_or(i32::MAX);
            rejected.records.push((index, reason.to_owned()));
        }
        rejected
    }
}

/// The memory that [`validate`] takes to decompress the first batch of `records`, which the caller
/// reserves. `None` if it does not decompress it.
pub fn decompression_bytes(records: &Records, config: &TopicConfig) -> Option<usize> {
    let batch = records.slices().first()?;
    let header = BatchHeader::parse(batch).ok()?;
    let codec = header.attributes.codec().ok().filter(|codec| *codec != Codec::None)?;
    if !must_decompress(&header, codec, config) {
        return None;
    }
    // The result of another codec grows in a vector, and is copied once.
    let is_recoded = target(config.compression_type, codec) != codec;
    let result = if is_recoded { 3 * config.max_message_bytes + ENCODER_BYTES } else { 0 };
    let data = if records.len() == batch.len() { batch.get(HEADER_LEN..) } else { None };
    Some(data.map_or(usize::MAX, |data| codec.reader_bytes(data)).saturating_add(result))
}

/// Whether compressed records are checked: only if every record needs a key, the size of records is
/// limited, the batch is stored in another codec, or its header cannot have the largest timestamp.
fn must_decompress(header: &BatchHeader, codec: Codec, config: &TopicConfig) -> bool {
    header.max_timestamp < header.base_timestamp.max(0)
        || config.cleanup_compact
        || config.decompressed_record_max.is_some()
        || target(config.compression_type, codec) != codec
}

/// Checks the records of one partition in a Produce request against `rules`.
///
/// # Errors
/// [`Rejected`]; nothing may be appended.
pub fn validate(records: Option<&Records>, rules: Rules<'_>) -> Result<Validated, Rejected> {
    let batch = one_batch(records)?;
    let header = *batch.header();
    let codec = header.attributes.codec().map_err(BatchError::from)?;
    if codec == Codec::Zstd && rules.produce_version < 7 {
        let message = "zstd requires Produce version 7 or later";
        let code = ErrorCode::UnsupportedCompressionType;
        return Err(Rejected::new(code, message));
    }
    check_size(batch.bytes().len(), rules.config)?;
    if header.base_offset != 0 {
        let message = format!("the base offset of a batch must be 0, not {}", header.base_offset);
        return Err(Rejected::new(ErrorCode::InvalidRecord, message));
    }
    batch.verify_crc()?;
    header.validate_for_produce()?;
    if header.attributes.is_transactional() && !header.has_producer() {
        let message = "a transactional batch requires a producer id";
        return Err(Rejected::new(ErrorCode::InvalidRecord, message));
    }
    let log_append_time = match rules.config.timestamp_type {
        TimestampType::CreateTime => None,
        TimestampType::LogAppendTime => Some(rules.now_ms),
    };
    check_header_timestamps(&header, rules, log_append_time)?;
    let batch = check_records(batch, codec, rules, log_append_time)?;
    let wanted = target(rules.config.compression_type, codec);
    let batch =
        if wanted == codec { batch } else { recode(&batch, (codec, wanted), rules.config)? };
    let producer = (header.producer_id, header.producer_epoch);
    Ok(Validated {
        batch,
        records: header.records_count.unsigned_abs(),
        log_append_time,
        transactional: header.attributes.is_transactional().then_some(producer),
    })
}

fn one_batch(records: Option<&Records>) -> Result<RecordBatch, Rejected> {
    let none = || Rejected::new(ErrorCode::InvalidRecord, "the request contains no record batch");
    let bytes = records.filter(|r| !r.is_empty()).ok_or_else(none)?.to_bytes();
    let batch = RecordBatch::parse(&bytes)?;
    if batch.bytes().len() != bytes.len() {
        let message = "a Produce request must contain exactly one record batch per partition";
        return Err(Rejected::new(ErrorCode::InvalidRecord, message));
    }
    Ok(batch)
}

fn check_size(bytes: usize, config: &TopicConfig) -> Result<(), Rejected> {
    let limit = config.max_message_bytes;
    if bytes <= limit {
        return Ok(());
    }
    let message = format!("the batch has {bytes} bytes, but max.message.bytes is {limit}");
    Err(Rejected::new(ErrorCode::MessageTooLarge, message))
}

fn check_header_timestamps(
    header: &BatchHeader,
    rules: Rules<'_>,
    log_append_time: Option<i64>,
) -> Result<(), Rejected> {
    if header.attributes.timestamp_type() == BatchTimestampType::LogAppendTime {
        let message = "producers may not set the timestamp type to LogAppendTime";
        return Err(Rejected::new(ErrorCode::InvalidTimestamp, message));
    }
    if log_append_time.is_some() {
        return Ok(());
    }
    let mut claimed = [header.base_timestamp, header.max_timestamp].into_iter();
    match claimed.find(|timestamp| !is_inside(*timestamp, rules)) {
        Some(timestamp) => {
            Err(Rejected::new(ErrorCode::InvalidTimestamp, outside(timestamp, rules)))
        }
        None => Ok(()),
    }
}

fn is_inside(timestamp: i64, rules: Rules<'_>) -> bool {
    let (first, last) = window(rules);
    timestamp == NO_TIMESTAMP || (first..=last).contains(&timestamp)
}

fn outside(timestamp: i64, rules: Rules<'_>) -> String {
    let (first, last) = window(rules);
    format!("timestamp {timestamp} is not within [{first}, {last}]")
}

/// The first and the last timestamp that the topic accepts now, in milliseconds.
fn window(rules: Rules<'_>) -> (i64, i64) {
    let ms = |d: std::time::Duration| i64::try_from(d.as_millis()).unwrap_or(i64::MAX);
    let before = rules.config.timestamp_before_max.map_or(i64::MAX, ms);
    let after = rules.config.timestamp_after_max.map_or(i64::MAX, ms);
    (rules.now_ms.saturating_sub(before), rules.now_ms.max(rules.cluster_ms).saturating_add(after))
}

/// Checks the records where necessary. Returns the batch with the true maximum timestamp in its header.
fn check_records(
    batch: RecordBatch,
    codec: Codec,
    rules: Rules<'_>,
    log_append_time: Option<i64>,
) -> Result<Bytes, Rejected> {
    if codec != Codec::None && !must_decompress(batch.header(), codec, rules.config) {
        return Ok(batch.into_bytes());
    }
    let compact = rules.config.cleanup_compact;
    let record_max = rules.config.decompressed_record_max;
    let record_max = record_max.filter(|_| codec != Codec::None);
    let mut errors = Errors::default();
    let mut max_timestamp = NO_TIMESTAMP;
    let (mut reader, mut next) = (batch.reader(records_max(batch.bytes().len()))?, 0);
    while let Some(record) = reader.next_record()? {
        let has_key = reader.fields(|_| ())?.has_key;
        if record.offset_delta != next {
            let index = usize::try_from(next).unwrap_or(usize::MAX);
            return Err(
                BatchError::InvalidRecord { index, reason: "offsets are not consecutive" }.into()
            );
        }
        max_timestamp = max_timestamp.max(record.timestamp);
        if compact && !has_key {
            errors.add(next, ErrorCode::InvalidRecord, || {
                "a compacted topic needs a key in every record".to_owned()
            });
        } else if let Some(limit) = record_max.filter(|limit| record.size > *limit) {
            errors.add(next, ErrorCode::InvalidRecord, || {
                let size = record.size;
                format!(
                    "the record has {size} bytes, but max.decompressed.message.bytes is {limit}"
                )
            });
        } else if log_append_time.is_none() && !is_inside(record.timestamp, rules) {
            let message = || outside(record.timestamp, rules);
            errors.add(next, ErrorCode::InvalidTimestamp, message);
        }
        next += 1;
    }
    drop(reader);
    errors.finish()?;
    if max_timestamp == batch.header().max_timestamp || log_append_time.is_some() {
        return Ok(batch.into_bytes());
    }
    // Lookups by time rely on the header. Kafka corrects it, too.
    let mut corrected = BytesMut::from(&batch.bytes()[..]);
    patch_max_timestamp(&mut corrected, max_timestamp);
    Ok(corrected.freeze())
}

/// Errors of single records.
#[derive(Debug, Default)]
struct Errors {
    count: usize,
    code: Option<ErrorCode>,
    first: Vec<(i32, String)>,
}

impl Errors {
    fn add(&mut self, index: i32, code: ErrorCode, message: impl FnOnce() -> String) {
        self.count += 1;
        // A wrong timestamp takes precedence, as in Kafka.
        if self.code.is_none() || code == ErrorCode::InvalidTimestamp {
            self.code = Some(code);
        }
        if self.first.len() < RECORD_ERRORS_MAX {
            self.first.push((index, message()));
        }
    }

    fn finish(self) -> Result<(), Rejected> {
        let Some(code) = self.code else {
            return Ok(());
        };
        Err(Rejected {
            code,
            message: format!("{} records are invalid; the whole batch was rejected", self.count),
            records: self.first,
        })
    }
}

/// The codec that a batch is stored with.
fn target(wanted: CompressionType, sent: Codec) -> Codec {
    match wanted {
        CompressionType::Producer => sent,
        CompressionType::Uncompressed => Codec::None,
        CompressionType::Gzip => Codec::Gzip,
        CompressionType::Snappy => Codec::Snappy,
        CompressionType::Lz4 => Codec::Lz4,
        CompressionType::Zstd => Codec::Zstd,
    }
}

/// The batch with its records in another codec, if it does not become too large.
fn recode(
    batch: &Bytes,
    (from, to): (Codec, Codec),
    config: &TopicConfig,
) -> Result<Bytes, Rejected> {
    let limit = config.max_message_bytes;
    let records_limit = limit.saturating_sub(HEADER_LEN);
    let recoded =
        recompress((from, &batch[HEADER_LEN..]), to, records_max(batch.len()), records_limit);
    let records = recoded.map_err(|error| match error {
        CompressionError::TooLarge { .. } => {
            let message = format!(
                "after recompression with {to}, the batch exceeds max.message.bytes ({limit})"
            );
            Rejected::new(ErrorCode::MessageTooLarge, message)
        }
        error => BatchError::from(error).into(),
    })?;
    let total = HEADER_LEN + records.len();
    let length =
        i32::try_from(total - LENGTH_PREFIX_LEN).map_err(|_| BatchError::TooLong(total))?;
    let mut recoded = BytesMut::with_capacity(total);
    recoded.extend_from_slice(&batch[..HEADER_LEN]);
    recoded.extend_from_slice(&records);
    recoded[8..12].copy_from_slice(&length.to_be_bytes());
    let header = BatchHeader::parse(batch)?;
    let attributes = (header.attributes.0 & !CODEC_MASK) | i16::from(to.id());
    recoded[ATTRIBUTES_AT..ATTRIBUTES_AT + 2].copy_from_slice(&attributes.to_be_bytes());
    // Keeps the timestamp, and updates the checksum.
    patch_max_timestamp(&mut recoded, header.max_timestamp);
    Ok(recoded.freeze())
}
