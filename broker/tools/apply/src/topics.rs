//! The section `topics`.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde::Deserialize;
use serde_json::{Value, json};
use strandline_admin::configs::plain_value;
use strandline_admin::previews::warning_of_creation;
use strandline_admin_api::types::{
    self, AddPartitions, AlterTopicConfigs, CheckTopic, Config, CreateTopic, DeleteTopic,
    DeletingChange, LinkedState, ListLinkedTopics, ListSetConfigs, ListTopicConfigs, ListTopics,
    PreviewDeletion,
};
use strandline_metadata::protection::{PINNED, is_protected};
use strandline_security::check_topic_name;
use strandline_settings::registry::{nearest, topic_setting};
use strandline_settings::topic_settings::{
    DELETION_PROTECTION, MIN_INSYNC_REPLICAS, REMOTE_STORAGE_ENABLE, TOPIC,
};

use crate::links::Selections;
use crate::order::Stage;
use crate::yaml::{self, Entries, Entry};
use crate::{CONCURRENT_READS, Change, Declaration, Target};

pub(crate) const KIND: &str = "topic";

type Configs = BTreeMap<String, String>;

/// The configs that are set on a topic.
#[derive(Debug, Default)]
struct SetConfigs {
    values: Configs,
    /// What the topic policy sets when they are reset.
    of_policy: Configs,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Topic {
    #[serde(default, deserialize_with = "yaml::number")]
    partitions: Option<std::num::NonZeroU16>,
    #[serde(default, deserialize_with = "yaml::number")]
    pub(crate) replication_factor: Option<std::num::NonZeroU8>,
    /// A config without a value has its default.
    configs: Option<Entries<Option<String>>>,
}

pub(crate) async fn compare(target: Target<'_>, file: &Declaration) -> Result<Vec<Change>> {
    let Some(declared) = &file.sections.topics else { return Ok(Vec::new()) };
    let (existing, links) = (list(target).await?, Selections::new(file));
    let is_configured =
        |it: &Entry<Topic>| it.value.configs.is_some() && existing.contains_key(&it.name);
    let configs =
        AllConfigs::list(target, declared.iter().filter(|it| is_configured(it)).count()).await;
    let compared = stream::iter(declared.iter()).map(async |entry| {
        check_topic_name(&entry.name).map_err(|error| file.error(entry.line, error))?;
        let wanted = wanted_configs(file, &entry.value)?;
        let Some(topic) = existing.get(&entry.name) else {
            return check_links(file, &links, entry, create(entry, wanted)).map(Some);
        };
        let mut change = resize(entry, topic).map_err(|text| file.error(entry.line, text))?;
        if entry.value.configs.is_some() {
            let set = configs.of(target, &entry.name).await?;
            configure(&mut change, wanted, set, target.prune);
        }
        Ok(change.at(Stage::TopicChanges).if_needed())
    });
    let changes: Vec<_> = compared.buffered(CONCURRENT_READS).try_collect().await?;
    let mut changes: Vec<Change> = changes.into_iter().flatten().collect();
    if target.prune {
        let mut kept = linked(target).await?;
        kept.extend(target.caller.audit_topic.clone());
        let omitted = existing.keys().filter(|name| !declared.has(name) && !kept.contains(*name));
        changes.extend(omitted.map(|name| delete(name)));
    }
    Ok(changes)
}

pub(crate) async fn export(target: Target<'_>) -> Result<Value> {
    let (topics, linked) = (list(target).await?, linked(target).await?);
    let configs = AllConfigs::list(target, topics.len()).await;
    let own = topics.into_values().filter(|topic| !linked.contains(&topic.name));
    let exported = stream::iter(own).map(async |topic| {
        let configs = configs.of(target, &topic.name).await?.values;
        let types::Topic { name, partitions, replication_factor, .. } = topic;
        let content =
            json!({ "partitions": partitions, "replication_factor": replication_factor, "configs": configs });
        anyhow::Ok((name, content))
    });
    Ok(Value::Object(exported.buffered(CONCURRENT_READS).try_collect().await?))
}

fn wanted_configs(file: &Declaration, topic: &Topic) -> Result<BTreeMap<String, Option<String>>> {
    let wanted = |Entry { line, name, value }: &Entry<Option<String>>| {
        let Some(setting) = topic_setting(name) else {
            let hint = nearest(name, TOPIC.iter().map(|setting| setting.name));
            let hint = hint.map(|name| format!("; did you mean `{name}`?")).unwrap_or_default();
            return Err(file.error(*line, format!("there is no topic config `{name}`{hint}")));
        };
        let parsed = value.as_ref().map(|text| setting.parse_humane(text)).transpose();
        let parsed = parsed.map_err(|error| file.error(*line, error))?;
        Ok((name.clone(), parsed.map(|value| value.to_string())))
    };
    topic.configs.iter().flat_map(|configs| configs.iter()).map(wanted).collect()
}

fn delete(name: &str) -> Change {
    let mut change = Change::delete(KIND, name, DeleteTopic { name: name.to_owned() });
    change.preview = Some(PreviewDeletion {
        name: name.to_owned(),
        change: DeletingChange::Delete,
        ..Default::default()
    });
    change
}

fn create(entry: &Entry<Topic>, wanted: BTreeMap<String, Option<String>>) -> Change {
    let Topic { partitions, replication_factor, .. } = entry.value;
    let mut change = Change::set(false, KIND, &entry.name, entry.line);
    change.partitions = partitions.map_or(1, |count| count.get().into());
    let configs: Configs =
        wanted.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
    change.details.extend(partitions.map(|count| format!("partitions: {count}")));
    change.details.extend(replication_factor.map(|count| format!("replication_factor: {count}")));
    change.details.extend(configs.iter().map(|(name, value)| format!("{name}: {value}")));
    let set: Vec<_> = configs.iter().map(|(name, value)| format!("{name}={value}")).collect();
    change.warnings.extend(warning_of_creation(&entry.name, &set));
    let (name, partitions) = (entry.name.clone(), partitions.map(|count| count.get().into()));
    let replication_factor = replication_factor.map(|count| count.get().into());
    change.add_check(CheckTopic {
        name: name.clone(),
        partitions,
        replication_factor,
        configs: configs.clone(),
    });
    change.with(CreateTopic { name, partitions, replication_factor, configs })
}

/// A link does not copy a topic that exists here. With a wildcard, the source may not have one of
/// that name, so the plan only mentions it.
fn check_links(
    file: &Declaration,
    links: &Selections<'_>,
    entry: &Entry<Topic>,
    mut creation: Change,
) -> Result<Change> {
    for (link, pattern) in links.of(&entry.name) {
        let text = format!("link {link} cannot copy topic {} if it is created here", entry.name);
        if pattern.as_name().is_some() {
            return Err(file.error(entry.line, format!("{text}; remove it from one of the two")));
        }
        creation.details.push(text);
    }
    Ok(creation)
}

fn resize(entry: &Entry<Topic>, topic: &types::Topic) -> Result<Change, String> {
    let (name, mut change) = (&entry.name, Change::set(true, KIND, &entry.name, entry.line));
    let factors = entry.value.replication_factor.zip(topic.replication_factor);
    if let Some((wanted, has)) = factors.filter(|(wanted, has)| usize::from(wanted.get()) != *has) {
        return Err(format!(
            "topic {name} has a replication factor of {has}, not {wanted}; change that with \
             kafka-reassign-partitions.sh"
        ));
    }
    let Some(total) = entry.value.partitions.map(std::num::NonZero::get) else { return Ok(change) };
    if usize::from(total) < topic.partitions {
        let has = topic.partitions;
        return Err(format!(
            "topic {name} has {has} partitions, and that number cannot be lowered"
        ));
    }
    if usize::from(total) > topic.partitions {
        change.partitions = u64::from(total) - topic.partitions as u64;
        change.note("partitions", Some(topic.partitions), total);
        let request = |dry_run| AddPartitions { name: name.clone(), total: total.into(), dry_run };
        change.add_check(request(true));
        change.request(request(false));
    }
    Ok(change)
}

/// With `prune`, the configs that the file omits are reset, unless the broker has set them itself.
fn configure(
    change: &mut Change,
    mut configs: BTreeMap<String, Option<String>>,
    SetConfigs { values, mut of_policy }: SetConfigs,
    prune: bool,
) {
    let lifts = is_protected(&values)
        && configs.get(DELETION_PROTECTION.name).is_some_and(|it| it.as_deref() == Some("false"));
    // Without the protection, nothing keeps the configs that it has pinned. Their resets belong in
    // this plan, or the next run would make them unannounced.
    of_policy.retain(|name, _| !(lifts && PINNED.contains(&name.as_str())));
    let is_kept = |name: &String| {
        [REMOTE_STORAGE_ENABLE.name, DELETION_PROTECTION.name].contains(&&**name)
            || of_policy.contains_key(name)
            // Brokers give this minimum to a topic that has the default three replicas.
            || (name == MIN_INSYNC_REPLICAS.name && values[name] == "2")
    };
    for name in values.keys().filter(|name| prune && !is_kept(name)) {
        configs.entry(name.clone()).or_default();
    }
    configs
        .retain(|name, value| value.as_ref().or_else(|| of_policy.get(name)) != values.get(name));
    for (name, value) in &configs {
        let old = values.get(name).map_or("default", String::as_str);
        change.note(name, Some(old), value.as_deref().unwrap_or("default"));
    }
    if !configs.is_empty() {
        change.preview = Some(PreviewDeletion {
            name: change.name.clone(),
            change: DeletingChange::Alter,
            configs: configs.clone(),
            dry_run: None,
        });
        let request = AlterTopicConfigs { name: change.name.clone(), configs, dry_run: false };
        change.add_check(AlterTopicConfigs { dry_run: true, ..request.clone() });
        if lifts && request.configs.values().any(Option::is_none) {
            // The request that lifts the protection is still subject to it: it is refused if it would
            // delete records, and otherwise pins the defaults. Its repetition resets them.
            change.request(request.clone());
        }
        change.request(request);
    }
}

async fn list(target: Target<'_>) -> Result<BTreeMap<String, types::Topic>> {
    // A broker without a majority would otherwise list what it knew last, which may match the file.
    let topics = target.admin.all(ListTopics { current: Some(true), ..Default::default() }).await;
    let own = topics.context("cannot list topics")?.into_iter().filter(|topic| !topic.is_internal);
    Ok(own.map(|topic| (topic.name.clone(), topic)).collect())
}

/// The configs that are set on the topics, as far as one list has them.
struct AllConfigs(BTreeMap<String, Vec<Config>>);

impl AllConfigs {
    /// The list has all topics of the cluster, so it is not worth it if only a few are `needed`.
    async fn list(target: Target<'_>, needed: usize) -> Self {
        if needed <= CONCURRENT_READS {
            return Self(BTreeMap::new());
        }
        let listed = target.admin.all(ListSetConfigs::default()).await.unwrap_or_default();
        Self(listed.into_iter().map(|it| (it.topic, it.configs)).collect())
    }

    /// A topic that is not in the list gets a request of its own, whose error says why.
    async fn of(&self, target: Target<'_>, topic: &str) -> Result<SetConfigs> {
        let configs = match self.0.get(topic) {
            Some(configs) => configs.clone(),
            None => {
                let request = ListTopicConfigs { name: topic.to_owned(), ..Default::default() };
                let configs = target.admin.all(request).await;
                configs.with_context(|| format!("cannot read the configs of topic {topic}"))?
            }
        };
        let mut set = SetConfigs::default();
        for config in configs.into_iter().filter(|config| config.is_set) {
            let plain = |value: &str| {
                (config.name.clone(), plain_value(topic_setting(&config.name), value))
            };
            set.values.extend([plain(config.value.as_deref().unwrap_or_default())]);
            set.of_policy.extend(config.policy_default.as_deref().map(plain));
        }
        Ok(set)
    }
}

/// The topics that belong to a link.
async fn linked(target: Target<'_>) -> Result<BTreeSet<String>> {
    let topics = target.admin.all(ListLinkedTopics::default()).await;
    let topics = topics.context("cannot list linked topics")?.into_iter();
    Ok(topics.filter(|it| it.state != LinkedState::Open).map(|it| it.topic).collect())
}
