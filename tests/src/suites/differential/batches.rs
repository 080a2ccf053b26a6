//! Record batches as values: a request says what they hold and what is wrong with them, an answer what came back.

use bytes::{Bytes, BytesMut};
use serde_json::{Value, json};
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::{
    BatchIter, RecordBatch, RecordBatchBuilder, TimestampType,
};

/// Largest batch that an answer may hold, decompressed.
const BATCH_BYTES_MAX: usize = 16 << 20;

/// Where the fields of a batch lie.
const MAGIC: usize = 16;
const CRC: usize = 17;
const ATTRIBUTES: usize = 21;
const LAST_OFFSET_DELTA: usize = 23;
const RECORDS_COUNT: usize = 57;

/// The bytes of the batches in `value`; nothing if it is null.
pub(super) fn write(value: &Value) -> Option<Bytes> {
    let mut bytes = BytesMut::new();
    for batch in value.as_array()? {
        bytes.extend_from_slice(&write_batch(batch));
    }
    Some(bytes.freeze())
}

fn write_batch(value: &Value) -> Vec<u8> {
    let number = |name: &str, default: i64| value[name].as_i64().unwrap_or(default);
    let codec = value["codec"].as_str().and_then(Codec::from_name).unwrap_or_default();
    let mut builder = RecordBatchBuilder::new(codec);
    if !value["producer"].is_null() {
        let (epoch, sequence) = (number("epoch", 0) as i16, number("sequence", 0) as i32);
        builder = builder.producer(number("producer", -1), epoch, sequence);
    }
    if value["transactional"] == true {
        builder = builder.transactional();
    }
    if value["control"] == true {
        builder = builder.control();
    }
    if value["append_time"] == true {
        builder = builder.timestamp_type(TimestampType::LogAppendTime);
    }
    for index in 0..number("count", 1).max(1) {
        let key = value["key"].as_str().map(str::as_bytes);
        let text = value["value"].as_str().map(|text| text.repeat(number("times", 1) as usize));
        let time = number("time", -1) + index;
        builder
            .append(time, key, text.as_deref().map(str::as_bytes), &[])
            .expect("a small record fits");
    }
    damage(builder.build().expect("there is a record").to_vec(), value["flaw"].as_str())
}

/// Makes a batch wrong in one way; its checksum is right but for the flaw `crc`.
fn damage(mut batch: Vec<u8>, flaw: Option<&str>) -> Vec<u8> {
    match flaw.unwrap_or_default() {
        "crc" => batch[CRC] ^= 0xff,
        "cut" => batch.truncate(batch.len() - 3),
        "header only" => batch.truncate(30),
        "magic 0" => batch[MAGIC] = 0,
        "magic 1" => batch[MAGIC] = 1,
        "magic 3" => batch[MAGIC] = 3,
        "garbage behind" => batch.extend_from_slice(b"garbage"),
        "codec" => change(&mut batch, ATTRIBUTES + 1, 7),
        "not compressed" => change(&mut batch, ATTRIBUTES + 1, 1),
        "last offset" => change(&mut batch, LAST_OFFSET_DELTA + 3, 99),
        "count" => change(&mut batch, RECORDS_COUNT + 3, 99),
        "no records" => change(&mut batch, RECORDS_COUNT + 3, 0),
        "base offset" => batch[7] = 9,
        _ => {}
    }
    batch
}

fn change(batch: &mut [u8], at: usize, value: u8) {
    batch[at] = value;
    let crc = strandline_checksum::crc32c(&batch[ATTRIBUTES..]);
    batch[CRC..ATTRIBUTES].copy_from_slice(&crc.to_be_bytes());
}

/// What the batches in `bytes` hold. A cut one at the end is left out, as clients do.
pub(super) fn read(bytes: Bytes) -> Value {
    BatchIter::new(bytes).map_while(Result::ok).map(|batch| read_batch(&batch)).collect()
}

fn read_batch(batch: &RecordBatch) -> Value {
    let header = batch.header();
    let codec = header.attributes.codec().map_or("unknown", Codec::name);
    let records: Value = match batch.records(BATCH_BYTES_MAX) {
        Err(error) => error.to_string().into(),
        Ok(records) => records
            .iter()
            .map_while(Result::ok)
            .map(|record| {
                let text =
                    |bytes: Option<&[u8]>| bytes.map(|b| String::from_utf8_lossy(b).into_owned());
                // The value of a marker is for brokers.
                let value = record.value.filter(|_| !header.attributes.is_control());
                json!([record.offset, record.timestamp, text(record.key), text(value)])
            })
            .collect(),
    };
    json!({
        "BaseOffset": header.base_offset,
        "LastOffset": header.last_offset(),
        "Codec": codec,
        "IsAppendTime": header.attributes.timestamp_type() == TimestampType::LogAppendTime,
        "IsControl": header.attributes.is_control(),
        "IsTransactional": header.attributes.is_transactional(),
        "ProducerId": header.producer_id,
        "ProducerEpoch": header.producer_epoch,
        "BaseSequence": header.base_sequence,
        "IsCrcRight": batch.verify_crc().is_ok(),
        "Records": records,
    })
}
