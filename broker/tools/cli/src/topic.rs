//! `strandline topic`.

use std::collections::BTreeMap;

use anyhow::{Error, Result, ensure};
use serde_json::{Map, Value, json};
use strandline_admin::answer::{assignment, check_partition, error_code};
use strandline_admin::extents::extents;
use strandline_admin::previews::{Preview, warning_of_creation};
use strandline_admin::topics;
use strandline_admin_api::counted;
use strandline_admin_api::types::{
    CloneTopic, DeletingChange, ForgetValues, RepairPartition, StoredTopic, UndeleteTopic,
};
use strandline_client::Client;
use strandline_protocol::messages::metadata_response::MetadataResponsePartition;
use strandline_security::check_topic_name;

use super::admin::AdminPort;
use super::arguments::{AdminTarget, Consent, DataFormat, Topic, TopicCommand};
use super::configs::{self, Owner};
use super::copy_outcome::conclude;
use super::erasure::erase_topics;
use super::output::{json as json_output, line, note, objects, report, report_each, table, would};
use super::patterns::{NameKind, expand, is_pattern, select};
use super::{preview, repair};

const INCOMPLETE_ADVICE: &str = "It was created with the records that the object store has. If the \
    bucket has versioning, `strandline tier recover` may bring back the others: then delete the \
    topic, and repeat the command with --at.";

pub(super) async fn run(arguments: Topic) -> Result<()> {
    let Topic { mut target, output, mut command } = arguments;
    if let TopicCommand::List { names } | TopicCommand::Describe { names } = &mut command
        && let Some((within, name)) = names.first().and_then(|name| target.within(name))
    {
        let prefix = names[0][..names[0].len() - name.len()].to_owned();
        let own = names.iter().map(|name| name.strip_prefix(&prefix).map(str::to_owned));
        let own = own.collect::<Option<_>>();
        (target, *names) =
            (within, own.ok_or_else(|| Error::msg("name the topics of one tenant at a time"))?);
    }
    let bootstrap = &target.bootstrap;
    let format = output.output;
    let made = |made: StoredTopic| {
        // A closed pipe must not hide that the topic is incomplete.
        let printed = report(format, &json!(made), made.to_string());
        conclude(&made.outcome, "topic", INCOMPLETE_ADVICE)?;
        Ok(printed?)
    };
    match command {
        TopicCommand::Clone { source, name, at } => {
            check_topic_name(&name).map_err(Error::msg)?;
            let request = CloneTopic::beside(&source, &name, at);
            made(StoredTopic { name, ..AdminPort::of(&target).await?.call(request).await? })
        }
        TopicCommand::Undelete { name, at } => {
            made(AdminPort::of(&target).await?.call(UndeleteTopic { name, at_ms: at }).await?)
        }
        TopicCommand::Forget { name, key, before, wait, except_clones, except_table } => {
            let request = ForgetValues {
                name,
                before_ms: before,
                wait,
                except_clones,
                except_table,
                dry_run: None,
            };
            Box::pin(super::forget::run(&target, request, key, format)).await
        }
        TopicCommand::Delete { mut names, consent, erase } if erase.erase => {
            // The operator has no Kafka listener for the topics of a tenant.
            if names.iter().any(|name| is_pattern(name)) {
                names = selected(&bootstrap.connect().await?, &names).await?;
            }
            let admin = AdminPort::of(&target).await?;
            erase_topics(&admin, &names, (&erase, consent), format).await
        }
        TopicCommand::Repair { name, partition, dry_run: true, .. } => {
            preview_repair(&target, &name, partition, format).await
        }
        TopicCommand::Repair {
            name,
            partition,
            execute,
            force,
            keep_unproven,
            discard_unproven,
            ..
        } => {
            let keep_unproven = (keep_unproven || discard_unproven).then_some(keep_unproven);
            let request =
                RepairPartition { name, partition, dry_run: !execute, force, keep_unproven };
            Box::pin(repair::run(&target, request, format)).await
        }
        command => with_brokers(&target.connect().await?, command, format).await,
    }
}

/// Whether the error is a final refusal. A broker without a majority gives a retriable error instead, and
/// its metadata may still list a topic that was deleted.
fn is_definite(error: &Error) -> bool {
    error_code(error).is_some_and(|code| !code.is_retriable())
}

/// A verification already restores damaged records, so a dry run cannot start one.
async fn preview_repair(
    target: &AdminTarget,
    name: &str,
    partition: i32,
    format: DataFormat,
) -> Result<()> {
    repair::check_not_inspecting(target, name)?;
    let (within, own) = target.within(name).unzip();
    if within.is_some() {
        let what = format!("cannot repair {name}");
        strandline_admin::rights::check_alter_cluster(&target.connect().await?, &what).await?;
    }
    let client = within.as_ref().unwrap_or(target).connect().await?;
    check_partition(name, &client.partitions(own.unwrap_or(name)).await?, partition)?;
    let action = format!(
        "verify {name}-{partition}, restore its damaged records from other copies, and list those \
         without a copy, which only --execute discards"
    );
    would(format, action)
}

/// The commands that need no admin port.
async fn with_brokers(client: &Client, command: TopicCommand, format: DataFormat) -> Result<()> {
    match command {
        TopicCommand::Clone { .. }
        | TopicCommand::Undelete { .. }
        | TopicCommand::Forget { .. }
        | TopicCommand::Repair { .. } => Ok(()),
        TopicCommand::Create { names, partitions, replication_factor, set, if_not_exists } => {
            let create = async |name: String| {
                let count =
                    match topics::create(client, &name, partitions, replication_factor, &set).await
                    {
                        // A conflict may also be a name that differs only in `.` and `_`.
                        Err(error) if if_not_exists && is_definite(&error) => {
                            let count = client.partitions(&name).await.map_err(|_| error)?.len();
                            let result =
                                json!({ "topic": name, "partitions": count, "existed": true });
                            return Ok((
                                result,
                                format!(
                                    "{name} exists already, with {}",
                                    counted(count, "partition")
                                ),
                            ));
                        }
                        count => count?,
                    };
                warning_of_creation(&name, &set).into_iter().for_each(note);
                // The user may be allowed to create the topic but not to describe it.
                let count = (count >= 0).then_some(count);
                let with = count
                    .map(|count| format!(" with {}", counted(count, "partition")))
                    .unwrap_or_default();
                Ok((json!({ "topic": name, "partitions": count }), format!("created {name}{with}")))
            };
            report_each(format, names, create).await
        }
        TopicCommand::List { names } => list(client, format, &names).await,
        TopicCommand::Describe { names } => {
            describe(client, format, &selected(client, &names).await?).await
        }
        TopicCommand::Alter { names, partitions, set, unset, consent } => {
            let names = selected(client, &names).await?;
            let change =
                Change { partitions, configs: changes(&set, &unset)?, dry_run: consent.dry_run };
            change.check()?;
            let preview = match change.configs.is_empty() {
                true => Preview::default(),
                false => {
                    show_losses(client, &names, (DeletingChange::Alter, &change.configs), consent)
                        .await?
                }
            };
            let alter =
                async |name: String| Ok(with_loss(change.apply(client, &name).await?, &preview));
            report_each(format, names, alter).await
        }
        TopicCommand::Empty { names, consent } => {
            empty(client, selected(client, &names).await?, consent, format).await
        }
        TopicCommand::Delete { names, consent, .. } => {
            delete(client, selected(client, &names).await?, consent, format).await
        }
    }
}

async fn empty(
    client: &Client,
    names: Vec<String>,
    consent: Consent,
    format: DataFormat,
) -> Result<()> {
    if let Some(name) = names.iter().find(|name| name.contains('/')) {
        anyhow::bail!("only a user of its tenant can empty {name}");
    }
    let (preview, dry_run) = (
        show_losses(client, &names, (DeletingChange::Empty, &[]), consent).await?,
        consent.dry_run,
    );
    let empty = async |name: String| {
        let offsets = topics::empty(client, &name, dry_run).await?;
        let verb = if dry_run { "would delete" } else { "deleted" };
        let result = json!({ "topic": name, "offsets": offsets, "dry_run": dry_run });
        Ok(with_loss(
            (result, format!("{verb} {} of {name}", counted(offsets, "offset"))),
            &preview,
        ))
    };
    report_each(format, names, empty).await
}

async fn delete(
    client: &Client,
    names: Vec<String>,
    consent: Consent,
    format: DataFormat,
) -> Result<()> {
    let (mut preview, dry_run) = (
        show_losses(client, &names, (DeletingChange::Delete, &[]), consent).await?,
        consent.dry_run,
    );
    let delete = async |name: String| {
        match dry_run {
            true => preview.refusals.remove(&name).map_or(Ok(()), Err)?,
            false => topics::delete(client, &name).await?,
        }
        let verb = if dry_run { "would delete" } else { "deleted" };
        Ok(with_loss(
            (json!({ "topic": name, "dry_run": dry_run }), format!("{verb} {name}")),
            &preview,
        ))
    };
    report_each(format, names, delete).await
}

async fn show_losses(
    client: &Client,
    names: &[String],
    change: (DeletingChange, &[(String, Option<String>)]),
    consent: Consent,
) -> Result<Preview> {
    let owners: Vec<_> = names.iter().map(|name| Owner::Topic(name)).collect();
    preview::show(client, &owners, change, consent).await
}

/// Adds to the result for a topic what it loses, if anything.
fn with_loss((mut result, text): (Value, String), preview: &Preview) -> (Value, String) {
    if let Some(loss) = preview.losses.iter().find(|loss| result["topic"] == loss.topic) {
        result["loss"] = json!(loss);
    }
    (result, text)
}

/// The topics that names and patterns select. Patterns leave out internal topics.
async fn selected(client: &Client, wanted: &[String]) -> Result<Vec<String>> {
    let existing = async || {
        let topics = client.metadata(None).await?.topics;
        let own = topics.into_iter().filter(|topic| !topic.is_internal);
        let mut names: Vec<String> =
            own.filter_map(|topic| Some(topic.name?.to_string())).collect();
        names.sort();
        Ok(names)
    };
    expand(NameKind::Topic, wanted, existing).await
}

async fn list(client: &Client, format: DataFormat, wanted: &[String]) -> Result<()> {
    let topics = client.metadata(None).await?.topics.into_iter();
    let topics: BTreeMap<String, _> =
        topics.map(|topic| (topic.name.as_deref().unwrap_or_default().to_owned(), topic)).collect();
    let mut names: Vec<String> = topics.keys().cloned().collect();
    if !wanted.is_empty() {
        names = select(NameKind::Topic, wanted, &names)?;
    }
    let rows = names.iter().filter_map(|name| {
        let topic = topics.get(name)?;
        Some(vec![json!(name), json!(topic.partitions.len()), json!(topic.topic_id.to_string())])
    });
    Ok(table(format, &["TOPIC", "PARTITIONS", "ID"], &rows.collect::<Vec<_>>())?)
}

const PARTITION_COLUMNS: [&str; 9] = [
    "PARTITION",
    "LEADER",
    "EPOCH",
    "REPLICAS",
    "ISR",
    "START",
    "END",
    "LOCAL-BYTES",
    "TIERED-BYTES",
];

async fn describe(client: &Client, format: DataFormat, names: &[String]) -> Result<()> {
    let mut described = Vec::new();
    let names: Vec<_> = names.iter().map(String::as_str).collect();
    let all = topics::describe_each(client, &names).await?;
    let extents = extents(client, &all.iter().flatten().collect::<Vec<_>>()).await;
    let all_configs = topics::set_configs(client, &names).await?;
    for ((name, topic), configs) in names.into_iter().zip(all).zip(all_configs) {
        let topic = topic?;
        let row = |partition: &MetadataResponsePartition| {
            let extent = extents
                .get(&(name.to_owned(), partition.partition_index))
                .copied()
                .unwrap_or_default();
            vec![
                json!(partition.partition_index),
                json!(partition.leader_id),
                json!(partition.leader_epoch),
                json!(partition.replica_nodes),
                json!(partition.isr_nodes),
                json!(extent.start),
                json!(extent.end),
                json!(extent.local_bytes),
                json!(extent.tiered_bytes),
            ]
        };
        let rows: Vec<Vec<Value>> = topic.partitions.iter().map(row).collect();
        let configs = configs?
            .into_iter()
            .map(|it| (it.name.to_string(), it.value.unwrap_or_default().to_string()));
        let id = topic.topic_id.to_string();
        if let DataFormat::Json = format {
            let partitions = objects(&PARTITION_COLUMNS, &rows);
            let configs: Map<String, Value> =
                configs.map(|(name, value)| (name, json!(value))).collect();
            described.push(
                json!({ "topic": name, "id": id, "partitions": partitions, "configs": configs }),
            );
            continue;
        }
        line(format!("{name}  id {id}"))?;
        table(format, &PARTITION_COLUMNS, &rows)?;
        for (name, value) in configs {
            line(format!("{name}={value}"))?;
        }
    }
    if let DataFormat::Json = format {
        json_output(&Value::Array(described))?;
    }
    Ok(())
}

/// The options `--set` and `--unset` as names with their new values.
pub(super) fn changes(set: &[String], unset: &[String]) -> Result<Vec<(String, Option<String>)>> {
    let set = set
        .iter()
        .map(|text| assignment(text).map(|(name, value)| (name.into(), Some(value.into()))));
    set.chain(unset.iter().map(|name| Ok((name.clone(), None)))).collect()
}

/// What to change of topics.
struct Change {
    partitions: Option<i32>,
    configs: Vec<(String, Option<String>)>,
    dry_run: bool,
}

impl Change {
    fn check(&self) -> Result<()> {
        ensure!(
            self.partitions.is_some() || !self.configs.is_empty(),
            "nothing to alter: give --partitions, --set NAME=VALUE or --unset NAME"
        );
        Ok(())
    }

    async fn apply(&self, client: &Client, name: &str) -> Result<(Value, String)> {
        let Self { partitions, configs, dry_run } = self;
        let mut lines = Vec::new();
        if let Some(count) = partitions.filter(|_| !configs.is_empty()) {
            // Otherwise an invalid number would be refused only after the configs have changed.
            topics::add_partitions(client, name, count, true).await?;
        }
        if !configs.is_empty() {
            configs::alter_humane(client, Owner::Topic(name), configs.clone(), *dry_run).await?;
            let verb = if *dry_run { "would alter" } else { "altered" };
            lines.push(format!("{verb} configs of {name}"));
        }
        if let Some(count) = *partitions {
            topics::add_partitions(client, name, count, *dry_run).await?;
            let has = if *dry_run { "would have" } else { "has" };
            lines.push(format!("{name} {has} {}", counted(count, "partition")));
        }
        let configs: BTreeMap<_, _> = configs.iter().cloned().collect();
        let result = json!({ "topic": name, "partitions": partitions, "configs": configs, "dry_run": dry_run });
        Ok((result, lines.join("\n")))
    }
}

/// Sets one config of a topic.
pub(super) async fn set_config(
    client: &Client,
    topic: &str,
    name: &str,
    value: &str,
) -> Result<()> {
    let change = (name.to_owned(), Some(value.to_owned()));
    configs::alter_humane(client, Owner::Topic(topic), [change], false).await
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;
    use strandline_admin::topics::config;

    use super::super::arguments::{Arguments, Command};
    use super::*;

    #[test]
    fn values_may_carry_units() {
        assert_eq!(config("retention.ms=5m").unwrap().1, "300000");
        assert_eq!(config("retention.ms=7days").unwrap().1, "604800000");
        assert_eq!(config("segment.bytes=64MiB").unwrap().1, "67108864");
        assert_eq!(config("cleanup.policy=compact").unwrap().1, "compact");
        assert_eq!(config("retention.ms=soon").unwrap().1, "soon");
        assert_eq!(config("from.the.future=5m").unwrap().1, "5m");
        assert!(config("retention.ms").is_err());
    }

    #[test]
    fn the_broker_is_named_anywhere_and_configs_as_kafka_does() {
        for words in [
            "topic -b h:1 create t --config a=1 --set b=2",
            "topic create -b h:1 t --config a=1 --set b=2",
            "topic create t u -r 1 -c a=1 --set b=2 -b h:1 -o json",
        ] {
            let words = ["strandline"].into_iter().chain(words.split(' '));
            let parsed = Arguments::try_parse_from(words).unwrap().command;
            let Command::Topic(topic) = parsed else {
                panic!("no topic command");
            };
            assert_eq!(topic.target.bootstrap.bootstrap.as_deref(), Some("h:1"));
            let TopicCommand::Create { set, .. } = topic.command else {
                panic!("not create");
            };
            assert_eq!(set, ["a=1", "b=2"]);
        }
    }
}
