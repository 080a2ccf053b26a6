//! The bodies of log shippers, in which each line or each item of JSON is a value.

use serde_json::value::RawValue;

use super::{Record, check_count};
use crate::error::{Error, Kind, Result};
use crate::json::{items, without_bom};

const GZIP_ADVICE: &str = "gzip; send it with Content-Encoding: gzip";
const WIDE_ADVICE: &str = "UTF-16 or UTF-32; convert it to UTF-8";

/// The first bytes of what has no lines, although it has bytes that look like line breaks.
const NOT_LINES: [(&[u8], &str); 14] = [
    (b"\x1f\x8b", GZIP_ADVICE),
    (b"\xff\xfe", WIDE_ADVICE),
    (b"\xfe\xff", WIDE_ADVICE),
    (b"\0\0\xfe\xff", WIDE_ADVICE),
    (b"\x28\xb5\x2f\xfd", "compressed with zstd"),
    (b"\x50\x2a\x4d\x18", "compressed with zstd"),
    (b"\x78\x9c", "compressed with zlib"),
    (b"\x04\x22\x4d\x18", "compressed with lz4"),
    (b"\xff\x06\0\0sNaPpY", "compressed with snappy"),
    (b"\xfd7zXZ", "compressed with xz"),
    (b"BZh91AY", "compressed with bzip2"),
    (b"PK\x03\x04", "a ZIP archive"),
    (b"PAR1\x15", "a Parquet file"),
    (b"Obj\x01", "an Avro container"),
];

/// The bytes at the start of a body by which wide characters without a byte order mark are recognized.
const SAMPLE_BYTES: usize = 16;

/// A copy of `shared` for each value, which keeps its bytes and so is never a tombstone. A body without
/// values is no error, because a shipper would send it again forever.
pub(super) fn split(
    body: &[u8],
    is_json: bool,
    shared: &Record,
    records_max: usize,
) -> Result<Vec<Record>> {
    check_start(body)?;
    let body = without_bom(body);
    let values: Vec<&[u8]> = if is_json {
        json_values(body, records_max)?.into_iter().map(|json| json.get().as_bytes()).collect()
    } else {
        let lines = body.split(|byte| *byte == b'\n');
        let lines = lines.map(|line| line.strip_suffix(b"\r").unwrap_or(line));
        lines.filter(|line| !line.is_empty()).take(records_max + 1).collect()
    };
    if !values.is_empty() {
        check_count(values.len(), records_max)?;
    }
    let record = |value: &[u8]| Record { value: Some(value.to_vec()), ..shared.clone() };
    Ok(values.into_iter().map(record).collect())
}

/// Refuses the character sets in which a line break is more than one byte.
pub(super) fn check_charset(content_type: &str) -> Result<()> {
    let parameters = content_type.to_ascii_lowercase().replace([' ', '"', '-'], "");
    let mut charsets = parameters.split(';').filter_map(|it| it.strip_prefix("charset="));
    let is_wide = |name: &str| ["utf16", "utf32", "ucs"].iter().any(|it| name.starts_with(it));
    if charsets.any(is_wide) { Err(not_lines(WIDE_ADVICE)) } else { Ok(()) }
}

/// Senders often name no type or a wrong one, so the bytes decide. A log can have stray zeros.
fn check_start(body: &[u8]) -> Result<()> {
    if let Some((_, what)) = NOT_LINES.iter().find(|(magic, _)| body.starts_with(magic)) {
        return Err(not_lines(what));
    }
    let sample = &body[..body.len().min(SAMPLE_BYTES)];
    let is_wide = |width: usize| {
        let is_padded = |unit: &[u8]| unit.iter().filter(|byte| **byte != 0).count() == 1;
        sample.len() >= 2 * width && sample.chunks_exact(width).all(is_padded)
    };
    if is_wide(2) || is_wide(4) { Err(not_lines(WIDE_ADVICE)) } else { Ok(()) }
}

fn not_lines(what: &str) -> Error {
    Kind::UnsupportedMediaType.because(format!("split=true needs text, but the body is {what}"))
}

/// The items of an array, or else the values that follow each other.
fn json_values(body: &[u8], max: usize) -> Result<Vec<&RawValue>> {
    if body.trim_ascii_start().starts_with(b"[") {
        return items(body, max);
    }
    let values = serde_json::Deserializer::from_slice(body).into_iter::<&RawValue>();
    Ok(values.take(max + 1).collect::<serde_json::Result<Vec<_>>>()?)
}

#[cfg(test)]
mod tests {
    use strandline_protocol::compression::{Codec, compress};

    use super::*;

    /// The values joined by `|`, or the status of the error.
    fn values(body: &str, is_json: bool) -> Result<String, u16> {
        let records = split(body.as_bytes(), is_json, &Record::default(), 3);
        let records = records.map_err(|error| error.kind.status())?;
        let values: Vec<_> = records.into_iter().map(|record| record.value.unwrap()).collect();
        Ok(String::from_utf8(values.join(&b'|')).unwrap())
    }

    #[test]
    fn values_keep_their_bytes() {
        for (body, is_json, expected) in [
            ("\u{feff}a, b\r\n\n {\"c\n", false, "a, b| {\"c"),
            ("[1, 2]", false, "[1, 2]"),
            (" [{\"a\": 1.50},\n\"b\", null] ", true, "{\"a\": 1.50}|\"b\"|null"),
            ("{\"a\":\n1}{}\n{\"value\": null}", true, "{\"a\":\n1}|{}|{\"value\": null}"),
            ("[]", true, ""),
            ("\n", false, ""),
        ] {
            assert_eq!(values(body, is_json), Ok(expected.to_owned()), "{body}");
        }
    }

    #[test]
    fn compressed_and_wide_text_is_not_cut_into_pieces() {
        let status = |body: &[u8]| {
            let records = split(body, false, &Record::default(), 9);
            records.map(|records| records.len()).map_err(|error| error.kind.status())
        };
        for codec in [Codec::Gzip, Codec::Zstd, Codec::Lz4] {
            assert_eq!(status(&compress(codec, b"a\nb\n").unwrap()), Err(415), "{codec:?}");
        }
        for text in ["\u{feff}日本\nb", "one\ntwo"] {
            for unit in [u16::to_le_bytes, u16::to_be_bytes] {
                assert_eq!(status(&Vec::from_iter(text.encode_utf16().flat_map(unit))), Err(415));
            }
            let wide = text.chars().flat_map(|it| u32::from(it).to_be_bytes());
            assert_eq!(status(&Vec::from_iter(wide)), Err(415));
        }
        for log in [&b"gr\xfcn\nb"[..], b"\0\0\0\0\0\0\0\0a\nb"] {
            assert_eq!(status(log), Ok(2));
        }
        assert!(check_charset("text/plain; Charset=\"UTF-16LE\"").is_err());
        assert!(check_charset("text/plain; charset=utf-8").is_ok());
    }

    #[test]
    fn no_value_is_dropped_silently() {
        for (body, is_json, status) in [
            ("a\nb\nc\nd\ne", false, 413),
            ("[1, 2, 3, 4, 5]", true, 413),
            ("1 2 3 4 5", true, 413),
            ("[1] [2]", true, 400),
            ("[1, 2", true, 400),
            ("{} {", true, 400),
        ] {
            assert_eq!(values(body, is_json), Err(status), "{body}");
        }
    }
}
