//! Reads small text files as editors save them: settings, passwords, certificates and schemas.
//! The module [`dates`] reads and writes dates.

#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a test panics"))]

pub mod dates;

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use encoding_rs::{Encoding, UTF_8};

/// About a thousand times the size of the largest realistic settings file.
const BYTES_MAX: u64 = 16 << 20;

/// The text of a file of up to 16 MiB.
///
/// # Errors
/// As [`read_from`].
pub fn read(path: &Path) -> io::Result<String> {
    read_from(File::open(path)?, BYTES_MAX)
}

/// As [`read`], for a file of Java's properties. Their specification makes them Latin-1, but many are
/// saved as UTF-8, so this tries that first, as Java's resource bundles do.
///
/// # Errors
/// As [`read_from`].
pub fn read_properties(path: &Path) -> io::Result<String> {
    let bytes = read_bytes(File::open(path)?, BYTES_MAX)?;
    if Encoding::for_bom(&bytes).is_none() && str::from_utf8(&bytes).is_err() {
        return decode(encoding_rs::mem::decode_latin1(&bytes).as_bytes());
    }
    decode(&bytes)
}

/// The text of an input of up to `bytes_max`.
///
/// # Errors
/// If it cannot be read, is larger, or is refused by [`decode`].
pub fn read_from(input: impl Read, bytes_max: u64) -> io::Result<String> {
    decode(&read_bytes(input, bytes_max)?)
}

fn read_bytes(input: impl Read, bytes_max: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if input.take(bytes_max + 1).read_to_end(&mut bytes)? as u64 > bytes_max {
        return Err(invalid(match bytes_max >> 20 {
            0 => format!("it is larger than {bytes_max} bytes"),
            mebibytes => format!("it is larger than {mebibytes} MiB"),
        }));
    }
    Ok(bytes)
}

/// Decodes UTF-8, or UTF-16 with a byte order mark. The mark is removed. Spaces and line ends stay,
/// because they may belong to a password.
///
/// # Errors
/// If the bytes are anything else. The error does not show them, because they may be secret.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    let (encoding, mark_len) = Encoding::for_bom(bytes).unwrap_or((UTF_8, 0));
    let (text, is_malformed) = encoding.decode_without_bom_handling(&bytes[mark_len..]);
    let cause = if text.contains('\0') {
        "it is binary, UTF-32, or UTF-16 without a byte order mark".to_owned()
    } else if is_malformed {
        let valid_lines =
            text.lines().take_while(|line| !line.contains(char::REPLACEMENT_CHARACTER));
        format!("line {} is not valid {}", valid_lines.count() + 1, encoding.name())
    } else {
        return Ok(text.into_owned());
    };
    Err(invalid(format!("{cause}; save it as UTF-8")))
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
        for bytes in [text.as_bytes(), marked.as_bytes(), &little, &big] {
            assert_eq!(decode(bytes).unwrap(), text);
        }
    }

    #[test]
    fn other_bytes_are_refused_with_the_cause() {
        for (bytes, cause) in [
            (&b"a=b\nc=gr\xfcn\n"[..], "line 2 is not valid UTF-8"),
            (b"\xef\xbb\xbfgr\xfcn", "line 1 is not valid UTF-8"),
            (b"\xff\xfea\0\n\0b", "line 2 is not valid UTF-16LE"),
            (b"\xfe\xff\xd8\0\0a", "line 1 is not valid UTF-16BE"),
            (b"g\0r\0\xfc\0n\0", "without a byte order mark"),
            (b"\xff\xfe\0\0a\0\0\0", "UTF-32"),
        ] {
            let error = decode(bytes).unwrap_err().to_string();
            assert!(error.contains(cause), "{error}");
        }
    }

    #[test]
    fn only_properties_may_be_latin_1() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for bytes in ["a=grün".as_bytes(), b"a=gr\xfcn"] {
            std::fs::write(&file, bytes).unwrap();
            assert_eq!(read_properties(file.path()).unwrap(), "a=grün");
        }
        assert!(read(file.path()).is_err());
        std::fs::write(&file, b"\xef\xbb\xbfa=gr\xfcn").unwrap();
        assert!(read_properties(file.path()).is_err());
    }

    #[test]
    fn an_endless_file_is_refused() {
        let error = read(Path::new("/dev/zero")).unwrap_err();
        assert_eq!(error.to_string(), "it is larger than 16 MiB");
    }
}
