//! `strandline topic`.

use anyhow::{Error, Result, ensure};
use serde_json::{Map, Value, json};
use strandline_admin::topics::{self, SET_ON_TOPIC, config, delete};
use strandline_admin_api::types::{CloneTopic, StoredTopic, UndeleteTopic};
use strandline_client::Client;
use strandline_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use strandline_protocol::messages::metadata_response::{
    MetadataResponsePartition, MetadataResponseTopic,
};
use strandline_security::check_topic_name;

use super::admin::AdminPort;
use super::arguments::{DataFormat, Topic, TopicCommand};
use super::configs::{self, TOPIC};
use super::erasure::erase_topics;
use super::output::{changed, json as json_output, line, objects, table};
use super::patterns::{NameKind, expand, is_pattern, select};
use super::repair;

pub(super) async fn run(arguments: Topic) -> Result<()> {
    let format = arguments.output.output;
    let config = &arguments.bootstrap.config;
    match arguments.command {
        TopicCommand::Clone { source, name, at, admin } => {
            check_topic_name(&name).map_err(Error::msg)?;
            let request = CloneTopic::beside(&source, &name, at);
            let made = AdminPort::new(admin, config)?.call(request).await?;
            return Ok(changed(format, StoredTopic { name, ..made }.to_string())?);
        }
        TopicCommand::Undelete { name, at, admin } => {
            let made =
                AdminPort::new(admin, config)?.call(UndeleteTopic { name, at_ms: at }).await?;
            return Ok(changed(format, made.to_string())?);
        }
        TopicCommand::Delete { mut names, dry_run, erase } if erase.erase => {
            // The operator has no Kafka listener for the topics of a tenant.
            if names.iter().any(|name| is_pattern(name)) {
                names = selected(&arguments.bootstrap.connect().await?, &names).await?;
            }
            let admin = AdminPort::new(erase.admin.clone(), config)?;
            return erase_topics(&admin, &names, (&erase, dry_run), format).await;
        }
        _ => {}
    }
    let client = arguments.bootstrap.connect().await?;
    match arguments.command {
        TopicCommand::Clone { .. } | TopicCommand::Undelete { .. } => Ok(()),
        TopicCommand::Create { name, partitions, replication_factor, set } => {
            create(&client, format, &name, partitions, replication_factor, &set).await
        }
        TopicCommand::List { names } => list(&client, format, &names).await,
        TopicCommand::Describe { names } => {
            describe(&client, format, &selected(&client, &names).await?).await
        }
        TopicCommand::Alter { names, partitions, set, unset, dry_run } => {
            let names = selected(&client, &names).await?;
            let change = Change { partitions, set: &set, unset: &unset, dry_run };
            change.check()?;
            for name in names {
                change.apply(&client, format, &name).await?;
            }
            Ok(())
        }
        TopicCommand::Delete { names, dry_run, .. } => {
            for name in selected(&client, &names).await? {
                if dry_run {
                    changed(format, format!("would delete {name}"))?;
                } else {
                    delete(&client, &name).await?;
                    changed(format, format!("deleted {name}"))?;
                }
            }
            Ok(())
        }
        TopicCommand::Repair { name, partition, execute } => {
            repair::run(&client, &name, partition, execute).await
        }
    }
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

async fn create(
    client: &Client,
    format: DataFormat,
    name: &str,
    partitions: Option<i32>,
    replication_factor: Option<i16>,
    set: &[String],
) -> Result<()> {
    let created = topics::create(client, name, partitions, replication_factor, set).await?;
    // The user may be allowed to create the topic but not to describe it.
    let said = match created {
        ..0 => format!("created {name}"),
        count => format!("created {name} with {count} partitions"),
    };
    Ok(changed(format, said)?)
}

async fn list(client: &Client, format: DataFormat, wanted: &[String]) -> Result<()> {
    let topics = client.metadata(None).await?.topics;
    let name = |topic: &MetadataResponseTopic| topic.name.as_deref().unwrap_or_default().to_owned();
    let mut names: Vec<String> = topics.iter().map(name).collect();
    names.sort();
    if !wanted.is_empty() {
        names = select(NameKind::Topic, wanted, &names)?;
    }
    let rows = names.iter().filter_map(|name| {
        let topic = topics.iter().find(|topic| topic.name.as_deref() == Some(name))?;
        Some(vec![json!(name), json!(topic.partitions.len()), json!(topic.topic_id.to_string())])
    });
    Ok(table(format, &["TOPIC", "PARTITIONS", "ID"], &rows.collect::<Vec<_>>())?)
}

const PARTITION_COLUMNS: [&str; 5] = ["PARTITION", "LEADER", "EPOCH", "REPLICAS", "ISR"];

async fn describe(client: &Client, format: DataFormat, names: &[String]) -> Result<()> {
    let mut described = Vec::new();
    for name in names {
        let topic = topics::describe(client, name).await?;
        let row = |partition: &MetadataResponsePartition| {
            vec![
                json!(partition.partition_index),
                json!(partition.leader_id),
                json!(partition.leader_epoch),
                json!(partition.replica_nodes),
                json!(partition.isr_nodes),
            ]
        };
        let rows: Vec<Vec<Value>> = topic.partitions.iter().map(row).collect();
        let configs = configs_of(client, name).await?;
        let id = topic.topic_id.to_string();
        if let DataFormat::Json = format {
            let partitions = objects(&PARTITION_COLUMNS, &rows);
            let configs: Map<String, Value> =
                configs.into_iter().map(|(name, value)| (name, json!(value))).collect();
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

/// The configs that are set on a topic.
async fn configs_of(client: &Client, topic: &str) -> Result<Vec<(String, String)>> {
    let configs = topics::configs(client, topic).await?;
    let set = configs.iter().filter(|config| config.config_source == SET_ON_TOPIC);
    let pair = |config: &DescribeConfigsResourceResult| {
        (config.name.to_string(), config.value.as_deref().unwrap_or_default().to_owned())
    };
    Ok(set.map(pair).collect())
}

/// What to change of topics.
struct Change<'a> {
    partitions: Option<i32>,
    set: &'a [String],
    unset: &'a [String],
    dry_run: bool,
}

impl Change<'_> {
    fn check(&self) -> Result<()> {
        ensure!(
            self.partitions.is_some() || !self.set.is_empty() || !self.unset.is_empty(),
            "nothing to alter: give --partitions, --set NAME=VALUE or --unset NAME"
        );
        Ok(())
    }

    async fn apply(&self, client: &Client, format: DataFormat, name: &str) -> Result<()> {
        let mut changes = Vec::new();
        for text in self.set {
            let (name, value) = config(text)?;
            changes.push(configs::change(name, Some(value)));
        }
        changes.extend(self.unset.iter().map(|name| configs::change(name, None)));
        if !changes.is_empty() {
            let what = format!("alter `{name}`");
            configs::alter(client, TOPIC, name, changes, self.dry_run, &what).await?;
            let text = match self.dry_run {
                true => format!("would alter configs of {name}"),
                false => format!("altered configs of {name}"),
            };
            changed(format, text)?;
        }
        if let Some(count) = self.partitions {
            topics::add_partitions(client, name, count, self.dry_run).await?;
            let has = if self.dry_run { "would have" } else { "has" };
            changed(format, format!("{name} {has} {count} partitions"))?;
        }
        Ok(())
    }
}

/// Sets one config of a topic.
pub(super) async fn set_config(
    client: &Client,
    topic: &str,
    name: &str,
    value: &str,
) -> Result<()> {
    let changes = vec![configs::change(name, Some(value.to_owned()))];
    configs::alter(client, TOPIC, topic, changes, false, &format!("alter `{topic}`")).await
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::super::arguments::{Arguments, Command};
    use super::*;

    #[test]
    fn values_may_carry_units() {
        assert_eq!(config("retention.ms=5m").unwrap().1, "300000");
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
            "topic create t --config a=1 --set b=2 -b h:1",
        ] {
            let words = ["strandline"].into_iter().chain(words.split(' '));
            let parsed = Arguments::try_parse_from(words).unwrap().command;
            let Command::Topic(topic) = parsed else {
                panic!("no topic command");
            };
            assert_eq!(topic.bootstrap.bootstrap.as_deref(), Some("h:1"));
            let TopicCommand::Create { set, .. } = topic.command else {
                panic!("not create");
            };
            assert_eq!(set, ["a=1", "b=2"]);
        }
    }
}
