//! Reads settings files in the encodings that editors use, and writes files atomically.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};

/// Size limit, about a thousand times the size of the largest realistic settings file.
const BYTES_MAX: u64 = 16 << 20;

/// The text of a file in UTF-8, UTF-16 with a byte order mark, or Latin-1, which Java's properties
/// are in.
pub(super) fn read(path: &Path) -> Result<String> {
    let mut bytes = Vec::new();
    let text = File::open(path)
        .and_then(|file| file.take(BYTES_MAX + 1).read_to_end(&mut bytes))
        .map_err(anyhow::Error::from)
        .and_then(|_| decode(&bytes));
    text.with_context(|| format!("cannot read {}", path.display()))
}

/// Writes to a temporary file of this process and renames it, so that readers never see a part.
pub(super) fn write_whole(path: &Path, content: &str) -> std::io::Result<()> {
    let partial = path.with_extension(format!("{}.partial", std::process::id()));
    std::fs::write(&partial, content)?;
    std::fs::rename(&partial, path)
}

fn decode(bytes: &[u8]) -> Result<String> {
    ensure!(bytes.len() as u64 <= BYTES_MAX, "it is larger than {} MiB", BYTES_MAX >> 20);
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = bytes.as_chunks().0.iter().copied().map(unit).collect();
        String::from_utf16(&units)
            .context("it has a UTF-16 byte order mark but is not valid UTF-16")
    };
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes)?,
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes)?,
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => match str::from_utf8(rest) {
            Ok(text) => text.to_owned(),
            Err(_) => rest.iter().copied().map(char::from).collect(),
        },
    };
    ensure!(
        !text.contains('\0'),
        "it is binary, or UTF-16 without a byte order mark; save it as UTF-8"
    );
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_encodings_give_the_same_text() {
        let (text, marked) = ("a=grün\r\n", "\u{feff}a=grün\r\n");
        let little: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();
        for bytes in [text.as_bytes(), marked.as_bytes(), b"a=gr\xfcn\r\n", &little, &big] {
            assert_eq!(decode(bytes).unwrap(), text);
        }
        assert!(decode(&little[2..]).unwrap_err().to_string().contains("byte order mark"));
    }

    #[test]
    fn an_endless_file_is_refused() {
        let error = read(Path::new("/dev/zero")).unwrap_err();
        assert_eq!(format!("{error:#}"), "cannot read /dev/zero: it is larger than 16 MiB");
    }
}
