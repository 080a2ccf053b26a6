//! `strandline replay`.

use std::path::PathBuf;

use clap::Args;
use serde::{Deserialize, Serialize};

use super::filter::Filter;
use super::{Bootstrap, Output};
use crate::timestamp::timestamp;

#[derive(Debug, Args)]
pub(crate) struct Replay {
    #[command(flatten)]
    pub(crate) bootstrap: Bootstrap,
    #[command(flatten)]
    pub(crate) output: Output,
    /// Topic to replay; it is not modified
    pub(crate) topic: String,
    /// Start at this offset in each partition, or take the records from this age (1h) or date on
    /// [default: the beginning]
    #[arg(long, value_name = "TIME-or-OFFSET", value_parser = Bound::parse)]
    pub(crate) from: Option<Bound>,
    /// Stop before this offset, or take the records before this time [default: the current end]
    #[arg(long, value_name = "TIME-or-OFFSET", value_parser = Bound::parse)]
    pub(crate) to: Option<Bound>,
    #[command(flatten)]
    pub(crate) filter: Filter,
    /// Speed relative to the rate at which the records were written, such as 1x or 10x; max replays
    /// without pauses
    #[arg(long, value_name = "SPEED", default_value = "max", value_parser = speed)]
    pub(crate) speed: Speed,
    /// Write to this topic. Each record keeps its partition and timestamp, and none is lost or
    /// repeated if you interrupt the command and run it again
    #[arg(long, value_name = "TOPIC", conflicts_with = "out")]
    pub(crate) into: Option<String>,
    /// Write to this file, as `consume --output json` prints records
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
    /// With --out, write keys and values that have a schema id as JSON
    #[arg(long, conflicts_with = "into")]
    pub(crate) decode: bool,
    /// Admin port of any broker, for schemas [default: found through -b, or 127.0.0.1:9644]
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) admin: Option<String>,
    /// Also write records that are older than the retention.ms of the topic in --into, although
    /// retention soon deletes them
    #[arg(long, requires = "into")]
    pub(crate) allow_expired: bool,
    /// Keep the partition of each record although the topic has more, so that keys are not where
    /// producers put them
    #[arg(long, requires = "into")]
    pub(crate) keep_partitions: bool,
    /// Start over instead of resuming an interrupted replay
    #[arg(long)]
    pub(crate) restart: bool,
}

/// Speed relative to the original rate; `None` replays without pauses.
pub(crate) type Speed = Option<f64>;

fn speed(text: &str) -> Result<Speed, String> {
    if text.eq_ignore_ascii_case("max") {
        return Ok(None);
    }
    let number = text.trim_end_matches(['x', 'X']).parse::<f64>().ok();
    let number = number.filter(|number| number.is_finite() && *number > 0.0);
    number.map(Some).ok_or_else(|| "expected 1x, 10x, 0.5x or max".to_owned())
}

/// One end of a range.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Bound {
    /// As it was typed. An age means another time at every run.
    pub(crate) text: String,
    pub(crate) position: Position,
}

/// A position in a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Position {
    /// An offset of each partition.
    Offset(i64),
    /// Milliseconds since 1970.
    Time(i64),
}

impl Bound {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let position = match text.parse() {
            Ok(offset) => Position::Offset(offset),
            Err(_) => Position::Time(timestamp(text.trim_start_matches('@'))?),
        };
        Ok(Self { text: text.to_owned(), position })
    }
}
