//! `strandline replay`.

use std::path::PathBuf;

use clap::Args;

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
    /// Start here: an offset in each partition, an age (1h), or a date [default: the beginning]
    #[arg(long, value_name = "TIME-or-OFFSET", value_parser = Position::parse)]
    pub(crate) from: Option<Position>,
    /// Stop before this offset or time [default: the current end]
    #[arg(long, value_name = "TIME-or-OFFSET", value_parser = Position::parse)]
    pub(crate) to: Option<Position>,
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

/// A position in a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Position {
    /// An offset of each partition.
    Offset(i64),
    /// Milliseconds since 1970.
    Time(i64),
}

impl Position {
    fn parse(text: &str) -> Result<Self, String> {
        match text.parse() {
            Ok(offset) => Ok(Self::Offset(offset)),
            Err(_) => timestamp(text.trim_start_matches('@')).map(Self::Time),
        }
    }
}
