//! `strandline produce`. The doc comments are the `--help` texts.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use strandline_input::{DateOrder, DecimalMark, Spaces};
use strandline_protocol::compression::Codec;

use super::{Acks, Bootstrap, Encoding, Output, codec};

#[derive(Debug, Args)]
pub(crate) struct Produce {
    #[command(flatten)]
    pub(crate) bootstrap: Bootstrap,
    #[command(flatten)]
    pub(crate) output: Output,
    /// Topic to write to
    pub(crate) topic: String,
    /// Files to read, which may be compressed with gzip or zstd [default: standard input]
    pub(crate) files: Vec<PathBuf>,
    /// Read this file instead of standard input; may be repeated
    #[arg(long, value_name = "FILE")]
    pub(crate) file: Vec<PathBuf>,
    /// What a record is in the input
    #[arg(long, value_enum, default_value_t = Input::Text, conflicts_with = "key_separator")]
    pub(crate) input: Input,
    /// Partition to write to [default: by key, otherwise the next one every 64 KiB]
    #[arg(long, short)]
    pub(crate) partition: Option<i32>,
    /// The key of every record
    #[arg(long, short, value_name = "TEXT", conflicts_with_all = ["key_separator", "key_field"])]
    pub(crate) key: Option<String>,
    /// Separator between key and value in each line; \t is a tab [default: lines are values without
    /// a key]
    #[arg(long, value_name = "TEXT")]
    pub(crate) key_separator: Option<String>,
    /// The column or JSON field that has the key, such as customer.id
    #[arg(long, value_name = "NAME")]
    pub(crate) key_field: Option<String>,
    /// The column or JSON field that has the timestamp: a date, or Unix time in seconds or
    /// milliseconds [default: now]
    #[arg(long, value_name = "NAME")]
    pub(crate) timestamp_field: Option<String>,
    /// The order in dates such as 01/02/2026: dmy or mdy; ymd reads 202612240830 as a date
    /// [default: dmy if they have dots]
    #[arg(long, value_name = "ORDER", value_parser = date_order)]
    pub(crate) date_order: Option<DateOrder>,
    /// Also write records that are older than the topic's retention.ms, although retention soon
    /// deletes them
    #[arg(long)]
    pub(crate) allow_expired: bool,
    /// Check the whole input and show its first records, but write nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// The encoding of text without a byte order mark, such as windows-1252 [default: utf-8]
    #[arg(long = "encoding", value_name = "NAME", value_parser = strandline_input::encoding)]
    pub(crate) text_encoding: Option<strandline_input::Encoding>,
    /// Add this header to every record; may be repeated
    #[arg(long = "header", value_name = "NAME=VALUE")]
    pub(crate) headers: Vec<String>,
    /// Send lines with an empty value as tombstones (null values), which delete their key from a
    /// compacted topic
    #[arg(long)]
    pub(crate) tombstones: bool,
    /// Compression codec
    #[arg(long, default_value = "none", value_parser = codec(), alias = "compression-codec")]
    pub(crate) compression: Codec,
    /// Required acknowledgements: from all in-sync replicas, or from the leader only
    #[arg(long, value_enum, default_value_t = Acks::All)]
    pub(crate) acks: Acks,
    /// Maximum number of records per second
    #[arg(long, value_name = "RECORDS", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) rate: Option<u32>,
    #[command(flatten)]
    pub(crate) encoding: Encoding,
    #[command(flatten)]
    pub(crate) csv: CsvFlags,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "CSV options")]
pub(crate) struct CsvFlags {
    /// The character between cells; \t is a tab [default: detected]
    #[arg(long, value_name = "CHARACTER", value_parser = delimiter)]
    pub(crate) delimiter: Option<u8>,
    /// The character before a quote within a quoted cell, such as " or \ [default: detected]
    #[arg(long, value_name = "CHARACTER", value_parser = escape)]
    pub(crate) escape: Option<u8>,
    /// Read quotes as ordinary text
    #[arg(long, conflicts_with = "escape")]
    pub(crate) no_quotes: bool,
    /// What happens to spaces around cells: trim or keep [default: trim if the header has a space
    /// after each delimiter]
    #[arg(long, value_name = "WHAT", value_parser = spaces)]
    pub(crate) spaces: Option<Spaces>,
    /// The decimal mark in the numbers of --schema: . or , [default: detected]
    #[arg(long, value_name = "CHARACTER", value_parser = decimal_mark, requires = "schema")]
    pub(crate) decimal_mark: Option<DecimalMark>,
    /// Read cells with this text and without quotes as null, such as '\N' or ''
    #[arg(long, value_name = "TEXT")]
    pub(crate) null: Option<String>,
    /// The line that has the names of the columns [default: detected]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) header_line: Option<u64>,
    /// The names of the columns in a file without a header. With --header-line, they replace those
    /// in the header
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    pub(crate) columns: Vec<String>,
    /// The file has no header, and its columns are column_1, column_2 and so on
    #[arg(long, conflicts_with = "header_line")]
    pub(crate) no_header: bool,
    /// Leave out this many lines at the beginning
    #[arg(long, value_name = "N", conflicts_with = "header_line")]
    pub(crate) skip_lines: Option<u64>,
    /// Leave these columns out of the value. They can still be the key or the timestamp
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    pub(crate) ignore_columns: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Input {
    /// Each line
    Text,
    /// Each row under the header, as a JSON object
    Csv,
    /// Each JSON value, or each item of one array
    #[value(alias = "jsonl", alias = "ndjson")]
    JsonValues,
    /// Each line that `consume --output json` has printed
    Json,
    /// Each line that `kcat -C -J` has printed
    Kcat,
    /// Each file, byte for byte
    Whole,
}

fn delimiter(text: &str) -> Result<u8, &'static str> {
    match strandline_input::unescaped(text)[..] {
        [byte] if !b"\"\r\n".contains(&byte) => Ok(byte),
        _ => Err("expected one ASCII character, such as ; or \\t"),
    }
}

fn escape(text: &str) -> Result<u8, &'static str> {
    match strandline_input::unescaped(text)[..] {
        [byte] if byte.is_ascii_punctuation() => Ok(byte),
        _ => Err("expected one punctuation character, such as \" or \\"),
    }
}

fn spaces(text: &str) -> Result<Spaces, &'static str> {
    match text {
        "trim" => Ok(Spaces::Trim),
        "keep" => Ok(Spaces::Keep),
        _ => Err("expected trim or keep"),
    }
}

fn decimal_mark(text: &str) -> Result<DecimalMark, &'static str> {
    match text {
        "." => Ok(DecimalMark::Point),
        "," => Ok(DecimalMark::Comma),
        _ => Err("expected a point or a comma"),
    }
}

fn date_order(text: &str) -> Result<DateOrder, &'static str> {
    match text {
        "dmy" => Ok(DateOrder::DayFirst),
        "mdy" => Ok(DateOrder::MonthFirst),
        "ymd" => Ok(DateOrder::YearFirst),
        _ => Err("expected dmy, mdy or ymd"),
    }
}
