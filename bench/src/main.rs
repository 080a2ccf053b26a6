//! Measures Strandline against Apache Kafka on one machine, in one run, in alternating order.
//!
//! Every Strandline figure is with default settings and durable acknowledgements; Kafka runs with
//! its defaults, which acknowledge from page cache, and for the headline rows also with
//! `flush.messages=1`. The method is in `bench/README.md`.

#![expect(clippy::cast_precision_loss, reason = "bytes and counts of a run are far below 2^53")]

mod address;
mod apache_kafka;
mod chart;
mod cloud;
mod compare;
mod connection;
mod interrupt;
mod load;
mod machine;
mod pause;
mod process;
mod raw;
mod report;
mod rounds;
mod row;
mod server;
mod system;
mod warm;
mod workloads;

use std::io::Write as _;
use std::path::PathBuf;

use anyhow::Result;
use clap::builder::PossibleValuesParser;
use clap::{Parser, Subcommand};

#[derive(Debug, Parser)]
#[command(name = "strandline-bench", about = "Measures Strandline against Apache Kafka")]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Runs the systems in alternating order and prints a table. By default it measures the groups `production`,
    /// `headline` and `cloud`, the last not with `--against`.
    Compare {
        /// Only these groups of metrics, separated by commas.
        #[arg(long, value_delimiter = ',', value_parser = PossibleValuesParser::new(compare::names()))]
        only: Vec<String>,
        /// All groups of metrics, which takes hours.
        #[arg(long, conflicts_with = "only")]
        all: bool,
        /// Fewer rounds with less data, and no Kafka with `flush.messages=1`.
        #[arg(long)]
        quick: bool,
        /// Compare with this binary of Strandline instead of Apache Kafka. `production` compares with both.
        #[arg(long, value_name = "BINARY")]
        against: Option<PathBuf>,
        /// Write the rows to this file as JSON, one a line.
        #[arg(long)]
        json: Option<PathBuf>,
        /// Write charts as SVG into this folder.
        #[arg(long, value_name = "FOLDER")]
        charts: Option<PathBuf>,
        /// Where the brokers keep their data while measured.
        #[arg(long, default_value = "target/bench")]
        dir: PathBuf,
        #[command(flatten)]
        production: workloads::production::Options,
    },
    /// Prints the table of rows that were measured before.
    Report {
        /// Files that `compare --json` wrote beside Apache Kafka. A later row replaces an earlier one of the same metric.
        #[arg(required = true)]
        json: Vec<PathBuf>,
        /// Write charts as SVG into this folder.
        #[arg(long, value_name = "FOLDER")]
        charts: Option<PathBuf>,
    },
    /// Prints the median milliseconds of a durable write. The cloud profile runs it with its delay.
    #[command(hide = true)]
    DurableWrite { dir: PathBuf },
}

fn main() -> Result<()> {
    match Arguments::parse().command {
        Command::Compare { only, all, quick, against, json, charts, dir, production } => {
            compare::run(&compare::Options {
                only,
                all,
                quick,
                against,
                json,
                charts,
                dir,
                production,
            })
        }
        Command::Report { json, charts } => {
            report::print(&report::read(&json)?, "Apache Kafka", charts.as_deref())
        }
        Command::DurableWrite { dir } => {
            Ok(writeln!(std::io::stdout(), "{}", raw::durable_write(&dir)?)?)
        }
    }
}
