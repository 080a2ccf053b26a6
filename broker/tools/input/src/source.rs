//! Removes compression and a byte order mark, and converts text to UTF-8.

use std::io::{self, BufRead, BufReader, Cursor, Read};

use anyhow::{Result, bail};
use encoding_rs::{Decoder, DecoderResult, UTF_8, UTF_16BE, UTF_16LE};
use flate2::read::MultiGzDecoder;

const GZIP: &[u8] = b"\x1f\x8b\x08";
/// `pzstd` begins with a skippable frame.
const ZSTD: [&[u8]; 2] = [b"\x28\xb5\x2f\xfd", b"\x50\x2a\x4d\x18"];
/// That of `zstd --long=31`. A file takes only as much memory as its own window needs.
const ZSTD_WINDOW_LOG_MAX: u32 = 31;
const MARKS: [&[u8]; 3] = [b"\xef\xbb\xbf", b"\xff\xfe", b"\xfe\xff"];

/// Containers that are not read, by their first bytes.
const OTHERS: [(&[u8], &str); 6] = [
    (b"PK\x03\x04", "a ZIP archive or a spreadsheet; unpack it, or save it as CSV"),
    (b"\xd0\xcf\x11\xe0", "an Excel file; save it as CSV"),
    (b"\xfd7zXZ", "compressed with xz; unpack it"),
    (b"BZh91AY", "compressed with bzip2; unpack it"),
    (b"PAR1\x15", "a Parquet file; convert it to JSON lines"),
    (b"Obj\x01", "an Avro container; convert it to JSON lines"),
];

pub(crate) const BUFFER_BYTES: usize = 256 << 10;

pub(crate) type Source<'a> = Box<dyn Read + 'a>;

pub type Encoding = &'static encoding_rs::Encoding;

/// The encoding with a name such as `windows-1252`.
pub fn encoding(name: &str) -> Result<Encoding, &'static str> {
    encoding_rs::Encoding::for_label_no_replacement(name.as_bytes())
        .ok_or("expected a name such as windows-1252, latin1, shift_jis or utf-16le")
}

pub(crate) fn open(input: &mut dyn Read, encoding: Option<Encoding>) -> Result<Source<'_>> {
    let (magic, input) = recognize(Box::new(input), &[GZIP, ZSTD[0], ZSTD[1]])?;
    let input: Source<'_> = match magic {
        None => input,
        Some(0) => Box::new(Unpacked(MultiGzDecoder::new(input), "gzip")),
        Some(_) => {
            let mut decoder = zstd::Decoder::new(input)?;
            decoder.window_log_max(ZSTD_WINDOW_LOG_MAX)?;
            Box::new(Unpacked(decoder, "zstd"))
        }
    };
    let (mark, mut input) = recognize(input, &MARKS)?;
    if let Some(mark) = mark {
        input.read_exact(&mut [0; 3][..MARKS[mark].len()])?;
    }
    match mark.map(|mark| [UTF_8, UTF_16LE, UTF_16BE][mark]).or(encoding) {
        Some(encoding) if encoding != UTF_8 => Ok(Box::new(Transcoded {
            input: BufReader::with_capacity(BUFFER_BYTES, input),
            decoder: encoding.new_decoder_without_bom_handling(),
            output: Cursor::default(),
            state: DecoderResult::InputEmpty,
            has_ended: false,
        })),
        _ => Ok(input),
    }
}

/// Which of `magics` the input begins with. It reads only as far as one of them can still match,
/// because the input may be a person who types.
fn recognize<'a>(mut input: Source<'a>, magics: &[&[u8]]) -> Result<(Option<usize>, Source<'a>)> {
    let mut start = Vec::new();
    while magics.iter().any(|magic| magic.len() > start.len() && magic.starts_with(&start)) {
        if input.by_ref().take(1).read_to_end(&mut start)? == 0 {
            // A terminal would wait for a second end of input.
            input = Box::new(io::empty());
            break;
        }
    }
    let found = magics.iter().position(|magic| *magic == start);
    Ok((found, Box::new(Cursor::new(start).chain(input))))
}

/// What an input that begins with `line` is, if it is a container.
pub(crate) fn container(line: &[u8]) -> Option<&'static str> {
    OTHERS.iter().find(|(magic, _)| line.starts_with(magic)).map(|(_, what)| *what)
}

/// Why a line is not text in UTF-8, and what to do.
pub(crate) fn encoding_problem(line: &[u8]) -> Option<String> {
    let is_utf16 = |skip| line.len() > 2 && line.iter().skip(skip).step_by(2).all(|it| *it == 0);
    let name = match container(line) {
        Some(what) => return Some(format!("the input is {what}")),
        None if is_utf16(1) => "utf-16le",
        None if is_utf16(0) => "utf-16be",
        None if line.contains(&0) => {
            return Some("the input is binary; --input whole sends it as one record".to_owned());
        }
        None if str::from_utf8(line).is_err() => "windows-1252",
        None => return None,
    };
    Some(format!("the input is not UTF-8; name its encoding, as in --encoding {name}"))
}

/// A line as text.
pub(crate) fn as_text(line: &[u8], number: u64) -> Result<&str> {
    match str::from_utf8(line) {
        Ok(text) if memchr::memchr(0, line).is_none() => Ok(text),
        _ => bail!("line {number}: {}", encoding_problem(line).unwrap_or_default()),
    }
}

/// Names the compression in its errors.
struct Unpacked<R>(R, &'static str);

impl<R: Read> Read for Unpacked<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        self.0.read(out).map_err(|error| {
            io::Error::new(error.kind(), format!("cannot read the {} data: {error}", self.1))
        })
    }
}

/// Fails at malformed input, where other adapters would write replacement characters.
struct Transcoded<'a> {
    input: BufReader<Source<'a>>,
    decoder: Decoder,
    output: Cursor<Vec<u8>>,
    state: DecoderResult,
    has_ended: bool,
}

impl Read for Transcoded<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while self.output.fill_buf()?.is_empty() {
            if matches!(self.state, DecoderResult::Malformed(..)) {
                let text = format!("the input is not valid {}", self.decoder.encoding().name());
                return Err(io::Error::new(io::ErrorKind::InvalidData, text));
            }
            if self.has_ended {
                break;
            }
            let (input, output) = (self.input.fill_buf()?, self.output.get_mut());
            output.resize(3 * input.len() + 16, 0);
            self.has_ended = input.is_empty();
            let (state, read, written) =
                self.decoder.decode_to_utf8_without_replacement(input, output, self.has_ended);
            output.truncate(written);
            self.output.set_position(0);
            self.input.consume(read);
            self.state = state;
        }
        self.output.read(out)
    }
}
