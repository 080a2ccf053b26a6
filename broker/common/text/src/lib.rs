//! Reads small text files as editors save them: settings, passwords, certificates and schemas.

#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a test panics"))]

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// About a thousand times the size of the largest realistic settings file.
const BYTES_MAX: u64 = 16 << 20;

/// The text of a file of up to 16 MiB.
///
/// # Errors
/// As [`read_from`].
pub fn read(path: &Path) -> io::Result<String> {
    read_from(File::open(path)?, BYTES_MAX)
}

/// The text of an input of up to `bytes_max`.
///
/// # Errors
/// If it cannot be read, is larger, or is not text.
pub fn read_from(input: impl Read, bytes_max: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    if input.take(bytes_max + 1).read_to_end(&mut bytes)? as u64 > bytes_max {
        return Err(invalid(match bytes_max >> 20 {
            0 => format!("it is larger than {bytes_max} bytes"),
            mebibytes => format!("it is larger than {mebibytes} MiB"),
        }));
    }
    decode(&bytes)
}

/// Decodes UTF-8, UTF-16 with a byte order mark, or Latin-1, which Java's properties are in. The
/// mark is removed. Spaces and line ends stay, because they may belong to a password.
///
/// # Errors
/// If the bytes are not text.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = bytes.as_chunks().0.iter().copied().map(unit).collect();
        String::from_utf16(&units)
            .map_err(|_| invalid("it has a UTF-16 byte order mark but is not valid UTF-16"))
    };
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes)?,
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes)?,
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => match str::from_utf8(rest) {
            Ok(text) => text.to_owned(),
            Err(_) => rest.iter().copied().map(char::from).collect(),
        },
    };
    if text.contains('\0') {
        return Err(invalid("it is binary, or UTF-16 without a byte order mark; save it as UTF-8"));
    }
    Ok(text)
}

fn invalid(reason: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_encodings_give_the_same_text() {
        let (text, marked) = (" a=grün \r\n", "\u{feff} a=grün \r\n");
        let little: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();
        for bytes in [text.as_bytes(), marked.as_bytes(), b" a=gr\xfcn \r\n", &little, &big] {
            assert_eq!(decode(bytes).unwrap(), text);
        }
        assert!(decode(&little[2..]).unwrap_err().to_string().contains("byte order mark"));
    }

    #[test]
    fn an_endless_file_is_refused() {
        let error = read(Path::new("/dev/zero")).unwrap_err();
        assert_eq!(error.to_string(), "it is larger than 16 MiB");
    }
}
