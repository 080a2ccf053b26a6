//! `strandline consume`. The doc comments are the `--help` texts.

use clap::{Args, ValueEnum};
use strandline_admin::timestamp::timestamp;

use super::filter::Filter;
use super::replay::{Bound, Position};
use super::{Bootstrap, DataFormat};
use crate::record_format::RecordFormat;

#[derive(Debug, Args)]
pub(crate) struct Consume {
    #[command(flatten)]
    pub(crate) bootstrap: Bootstrap,
    /// Topic to read
    pub(crate) topic: String,
    /// Only this partition
    #[arg(long, short)]
    pub(crate) partition: Option<i32>,
    /// Where to read, as in rpk: start, end (waits for new records), an offset, -COUNT, FROM:UNTIL
    /// or @TIME. `-o json` is short for --output json
    #[arg(long, short, value_parser = short, allow_hyphen_values = true)]
    pub(crate) offset: Vec<Short>,
    /// Start at this offset, age (1h) or date, as in `replay`
    #[arg(long, value_name = "TIME-or-OFFSET", value_parser = Bound::parse, allow_hyphen_values = true)]
    #[arg(conflicts_with_all = ["from_offset", "from_timestamp", "from_beginning", "group"])]
    from: Option<Bound>,
    /// Stop before this offset, age or date
    #[arg(long, value_name = "TIME-or-OFFSET", value_parser = Bound::parse)]
    #[arg(conflicts_with_all = ["until_offset", "until_timestamp", "group"])]
    to: Option<Bound>,
    /// Start at this offset; a negative value counts from the end
    #[arg(long, allow_hyphen_values = true, conflicts_with_all = ["from_timestamp", "group"])]
    pub(crate) from_offset: Option<i64>,
    /// Print only records at or after this time: an age (1h), a date, or Unix time in milliseconds
    #[arg(long, value_name = "TIME", value_parser = timestamp, conflicts_with = "group")]
    pub(crate) from_timestamp: Option<i64>,
    /// Stop before this offset in each partition
    #[arg(long, value_name = "OFFSET", conflicts_with = "group")]
    pub(crate) until_offset: Option<i64>,
    /// Print only records before this time: an age, a date, or Unix time in milliseconds
    #[arg(long, value_name = "TIME", value_parser = timestamp, conflicts_with = "group")]
    pub(crate) until_timestamp: Option<i64>,
    /// Read as a member of this group, and commit the offsets of printed records
    #[arg(long, short, conflicts_with = "partition")]
    pub(crate) group: Option<String>,
    #[command(flatten)]
    pub(crate) filter: Filter,
    /// With --key, print only its newest committed record; fails if there is none, or it is a
    /// tombstone
    #[arg(long, requires = "key", conflicts_with_all = [
        "group", "follow", "isolation", "max_records", "key_contains", "value_contains",
        "with_header", "condition",
    ])]
    pub(crate) current: bool,
    /// Which records of transactions to print [default: read_uncommitted]
    #[arg(long, value_enum, alias = "isolation-level", value_name = "LEVEL")]
    pub(crate) isolation: Option<Isolation>,
    /// Accepted for compatibility with Kafka's console consumer; this is the default
    #[arg(long, hide = true, conflicts_with_all = ["from_offset", "from_timestamp"])]
    pub(crate) from_beginning: bool,
    /// Wait for more records at the end, up to the time in --to
    #[arg(long, short)]
    pub(crate) follow: bool,
    /// Stop after this many records
    #[arg(long, short = 'n')]
    pub(crate) max_records: Option<u64>,
    /// Also print partition, offset, timestamp, key and headers
    #[arg(long, short)]
    pub(crate) verbose: bool,
    /// Output format: the record value, or JSON from which `produce --input json` recreates the
    /// records
    #[arg(long, value_enum, default_value_t = DataFormat::Text, conflicts_with = "verbose")]
    pub(crate) output: DataFormat,
    /// Print each record with this kcat format string: %t topic, %p partition, %o offset, %T
    /// timestamp, %k key, %K key length, %s value, %S value length, %h headers, and \n, \t
    #[arg(long, value_name = "TEXT", value_parser = RecordFormat::parse, conflicts_with_all = ["verbose", "output"])]
    pub(crate) format: Option<RecordFormat>,
    /// Print keys and values that have a schema id as JSON, which is what filters search. Except
    /// with --output json, also print binary data of 4, 8 or 16 bytes as an integer or a UUID
    #[arg(long)]
    pub(crate) decode: bool,
    /// Admin port of any broker, for schemas [default: found through -b, or 127.0.0.1:9644]
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) admin: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "snake_case")]
pub(crate) enum Isolation {
    /// All records, including those of aborted and open transactions
    #[value(alias = "read-uncommitted")]
    ReadUncommitted,
    /// No records of aborted transactions, and none from the first open transaction on
    #[value(alias = "read-committed")]
    ReadCommitted,
}

/// The value of `-o`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Short {
    /// As for all other commands.
    Output(DataFormat),
    /// As in rpk: where to start, and the offset to stop before.
    Offset(Option<i64>, Option<i64>),
    Time(i64),
    End,
}

fn short(text: &str) -> Result<Short, String> {
    let offset = |text: &str| match text {
        "" | "start" | "oldest" | "beginning" | "end" => Ok(None),
        _ => text.parse().map(Some).map_err(|_| {
            "expected start, end, an offset, -COUNT, FROM:UNTIL, @TIME, json or text".to_owned()
        }),
    };
    if let Ok(format) = DataFormat::from_str(text, true) {
        return Ok(Short::Output(format));
    }
    if let Some(time) = text.strip_prefix('@') {
        return timestamp(time.strip_prefix('-').unwrap_or(time)).map(Short::Time);
    }
    match text.split_once(':').unwrap_or((text, "end")) {
        ("end" | "newest", "end") => Ok(Short::End),
        ("end" | "newest", _) => Err("nothing comes after the end".to_owned()),
        (from, until) => Ok(Short::Offset(offset(from)?, offset(until)?)),
    }
}

impl Consume {
    /// Replaces `--from`, `--to` and `-o` with the options that they stand for. Only [`Short::End`] remains.
    pub(crate) fn expanded(mut self) -> anyhow::Result<Self> {
        for (bound, offset, time) in [
            (self.from.take(), &mut self.from_offset, &mut self.from_timestamp),
            (self.to.take(), &mut self.until_offset, &mut self.until_timestamp),
        ] {
            match bound.map(|bound| bound.position) {
                Some(Position::Offset(at)) => *offset = Some(at),
                Some(Position::Time(at)) => *time = Some(at),
                None => {}
            }
        }
        self.offset.clone().into_iter().try_for_each(|short| self.expand(short))?;
        anyhow::ensure!(
            self.times().is_none_or(|times| times.start <= times.end),
            "the range of time ends before it starts"
        );
        Ok(self)
    }

    fn expand(&mut self, short: Short) -> anyhow::Result<()> {
        let has_start = self.from_offset.is_some() || self.from_timestamp.is_some();
        let is_conflict = match short {
            Short::Output(_) => self.verbose || self.format.is_some(),
            _ => has_start || self.group.is_some(),
        };
        anyhow::ensure!(!is_conflict, "this value of -o contradicts another option");
        match short {
            Short::Output(format) => self.output = format,
            Short::Offset(from, until) => {
                (self.from_offset, self.until_offset) = (from, until.or(self.until_offset));
            }
            Short::Time(time) => self.from_timestamp = Some(time),
            Short::End => self.follow = true,
        }
        Ok(())
    }

    /// The timestamps that the options name.
    pub(crate) fn times(&self) -> Option<std::ops::Range<i64>> {
        strandline_admin::time_range::times(self.from_timestamp, self.until_timestamp)
    }

    pub(crate) fn isolation(&self) -> strandline_client::Isolation {
        match self.isolation {
            _ if self.current => strandline_client::Isolation::ReadCommitted,
            Some(Isolation::ReadCommitted) => strandline_client::Isolation::ReadCommitted,
            _ => strandline_client::Isolation::ReadUncommitted,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_are_read_as_in_rpk() {
        for (text, expected) in [
            ("start", Short::Offset(None, None)),
            ("-10", Short::Offset(Some(-10), None)),
            ("5:9", Short::Offset(Some(5), Some(9))),
            (":end", Short::Offset(None, None)),
            ("@2026-12-24", Short::Time(1_798_070_400_000)),
            ("end", Short::End),
            ("json", Short::Output(DataFormat::Json)),
        ] {
            assert_eq!(short(text), Ok(expected), "{text}");
        }
        assert!(short("soon").is_err());
    }
}
