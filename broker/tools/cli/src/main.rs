//! The `strandline` binary: one file per command.
//!
//! Results go to standard output, progress and diagnostics to standard error.
//! An error is one line with cause and hint, and a non-zero exit code.

#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a test panics"))]

mod acl;
mod add_scram;
mod admin;
mod apply;
mod arguments;
mod bench;
mod can_stop;
mod clients;
mod cluster;
mod cluster_config;
mod cluster_drain;
mod command_config;
mod config;
mod consume;
mod copy_outcome;
mod descriptors;
mod dev;
mod directory_owner;
mod drained;
mod erasure;
mod expiry;
mod forget;
mod group;
mod group_explain;
mod group_reset;
mod help;
mod home;
mod interrupt;
mod join;
mod journal;
mod kubernetes;

mod link;
mod operation;
mod output;
mod patterns;
mod plan;
mod preview;
mod produce;
mod profile;
mod progress;
mod queue;
mod quota;
mod range_notes;
mod record_format;
mod recover;
mod repair;
mod replay;
mod replication_bucket;
mod restore;
mod restore_access;
mod routes;
mod schema;
mod security;
mod selector;
mod serve;
mod server;
mod service;
mod setup;
mod slow_read;
mod status;
mod table;
mod tenant;
mod tenant_restore;
mod tenant_usage;
mod text_file;
mod tier;
mod tier_bucket;
mod tier_cat;
mod tier_cost;
mod tier_drill;
mod tier_recover;
mod tier_setup;
mod tier_stored;
mod top;
mod topic;
mod topic_advice;
mod user;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::FromArgMatches as _;
use clap::error::{ContextKind, ErrorKind};
use strandline_admin::{answer, configs, json_record, timestamp};

use arguments::{Arguments, Command, Dev};

const TOPIC: &str = "--topic";

fn main() -> ExitCode {
    let arguments = match parse(std::env::args_os().collect()) {
        Ok(arguments) => arguments,
        Err(error) => {
            // Help and version are not errors; clap selects the stream.
            let code = if error.use_stderr() { 2 } else { 0 };
            let _ = error.print();
            return ExitCode::from(code);
        }
    };
    match execute(arguments) {
        Ok(code) => code,
        Err(error) => output::failure(&error),
    }
}

/// Kafka's tools name a topic with `--topic`. Commands that have no such option take the name
/// alone.
fn parse(mut words: Vec<OsString>) -> Result<Arguments, clap::Error> {
    loop {
        let error = match help::command().try_get_matches_from(&words) {
            Ok(matches) => return Arguments::from_arg_matches(&matches),
            Err(error) => error,
        };
        let is_unknown = error.kind() == ErrorKind::UnknownArgument
            && error.get(ContextKind::InvalidArg).is_some_and(|word| word.to_string() == TOPIC);
        let is_option = |word: &OsString| word.to_string_lossy().split('=').next() == Some(TOPIC);
        let Some(at) = words.iter().position(is_option).filter(|_| is_unknown) else {
            return Err(error);
        };
        let option = words.remove(at);
        if let Some((_, name)) = option.to_string_lossy().split_once('=') {
            words.insert(at, name.into());
        }
    }
}

fn execute(arguments: Arguments) -> anyhow::Result<ExitCode> {
    match arguments.command {
        Command::Dev(Dev { command: Some(command), .. }) => client(dev::fault::run(command)),
        Command::Dev(dev) => dev::run(&dev),
        Command::Server(server) => server::run(&server),
        Command::Config(config) => config::run(&config).map(|()| ExitCode::SUCCESS),
        Command::Journal(journal) => journal::run(&journal),
        Command::Topic(topic) => client(topic::run(topic)),
        Command::Produce(produce) => produce::run(&produce),
        Command::Consume(consume) => client(consume::run(consume)),
        Command::Schema(schema) => client(schema::run(schema)),
        Command::Replay(replay) => client(replay::run(replay)),
        Command::Bench(bench) => bench::run(&bench),
        Command::Group(group) => client(group::run(group)),
        Command::Queue(queue) => client(queue::run(queue)),
        Command::Client(clients) => client(clients::run(clients)),
        Command::Top(top) => client(top::run(top)),
        Command::User(user) => client(user::run(user)),
        Command::Acl(acl) => client(acl::run(acl)),
        Command::Quota(quota) => client(quota::run(quota)),
        Command::Tenant(tenant) => client(tenant::run(tenant)),
        Command::Plan(plan) => client(plan::run(plan)),
        Command::Apply(apply) => client(apply::run(apply)),
        Command::Export(export) => client(apply::export(export)),
        Command::Kubernetes { command } => kubernetes::run(command),
        Command::Security(security) => security::run(security).map(|()| ExitCode::SUCCESS),
        Command::Link(link) => client(link::run(link)),
        Command::Import(import) => client(link::import(import)),
        Command::RestorePoint(point) => client(tier::run(point.into())),
        Command::Restore(restore) => restore::run(restore),
        Command::Tier(tier) => client(tier::run(tier)),
        Command::Table(table) => client(table::run(table)),
        Command::Erasure(erasure) => client(erasure::run(erasure)),
        Command::Operation(operation) => client(operation::run(operation)),
        Command::Status(status) => client(status::run(status)),
        Command::Cluster(cluster) => cluster::run(cluster),
        Command::Profile { output, command } => {
            profile::run(command, output.output).map(|()| ExitCode::SUCCESS)
        }
        Command::Completion { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut help::command(), "strandline", &mut script);
            output::text(&String::from_utf8_lossy(&script))?;
            Ok(ExitCode::SUCCESS)
        }
    }
}

/// Runs a command that connects to a broker. One thread is sufficient for a client.
fn client(command: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<ExitCode> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(command)?;
    Ok(ExitCode::SUCCESS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_may_be_named_as_in_the_tools_of_kafka() {
        let parsed = |line: &str| {
            let arguments = parse(line.split(' ').map(OsString::from).collect());
            arguments.map(|arguments| format!("{arguments:?}")).map_err(|error| error.kind())
        };
        for (kafka, ours) in [
            ("s consume --topic t --bootstrap-server b:1", "s consume t -b b:1"),
            ("s produce --topic=t", "s produce t"),
            ("s topic create --partitions 3 --topic t", "s topic create t -p 3"),
        ] {
            assert!(parsed(ours).is_ok());
            assert_eq!(parsed(kafka), parsed(ours));
        }
        assert_eq!(parsed("s consume --topic"), Err(ErrorKind::MissingRequiredArgument));
    }

    #[test]
    fn consume_takes_the_bounds_of_replay() {
        let expanded = |options: &str| {
            let line = format!("s consume t {options}");
            let arguments = parse(line.split(' ').map(OsString::from).collect()).unwrap();
            let Command::Consume(consume) = arguments.command else { panic!("{line}") };
            format!("{:?}", consume.expanded().unwrap())
        };
        assert_eq!(
            expanded("--from 5 --to @9000"),
            expanded("--from-offset 5 --until-timestamp 9000")
        );
        assert_eq!(
            expanded("--from 2026-12-01 --to 7"),
            expanded("--from-timestamp 2026-12-01 --until-offset 7")
        );
    }

    #[test]
    fn the_properties_of_a_source_have_two_names() {
        for command in ["link create l", "link failback l", "import"] {
            let parsed = |option: &str| {
                let line = format!("s {command} --from h:1 --topics t {option} file");
                format!("{:?}", parse(line.split(' ').map(OsString::from).collect()).unwrap())
            };
            assert!(parsed("--source-config").contains("source_config: Some(\"file\")"));
            assert_eq!(parsed("--command-config"), parsed("--source-config"));
        }
    }
}
