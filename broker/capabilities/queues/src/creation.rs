//! Creates a queue. The group comes last, so the same request completes one that was interrupted.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use strandline_admin::configs::{self, Owner};
use strandline_admin::{offsets, topics};
use strandline_admin_api::Code;
use strandline_admin_api::types::CreateQueue;
use strandline_client::Client;
use strandline_metadata::{Metadata, group_key};
use strandline_settings::Settings;
use strandline_settings::broker_settings::ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX;
use strandline_settings::group_settings::{GROUP_DEAD_LETTER_TOPIC, GROUP_SHARE_ORDERING};
use strandline_settings::topic_settings::{ERRORS_DEADLETTERQUEUE_GROUP_ENABLE, MAX_MESSAGE_BYTES};

use crate::view::{QueueView, partitions_of};

/// A record is tried for eight and a half minutes. Putting dead letters back uses transactions.
const DEFAULTS: [(&str, &str); 6] = [
    ("share.auto.offset.reset", "earliest"),
    ("share.isolation.level", "read_committed"),
    ("share.delivery.count.limit", "10"),
    ("share.release.delay.ms", "1s"),
    ("share.release.delay.max.ms", "5m"),
    ("errors.deadletterqueue.copy.record.enable", "true"),
];

/// A dead letter is larger than its record by the headers that the broker adds.
const HEADER_BYTES: usize = 64 << 10;

/// The configs that a group already has replace the defaults.
fn wanted_configs(
    settings: &Settings,
    existing: Option<QueueView>,
    request: &CreateQueue,
) -> Result<BTreeMap<String, String>> {
    let mut wanted: BTreeMap<_, _> =
        DEFAULTS.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let prefix = settings.get(&ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX);
    wanted.insert(GROUP_DEAD_LETTER_TOPIC.name.to_owned(), format!("{prefix}{}", request.queue));
    wanted.extend(existing.into_iter().flat_map(|it| it.configs));
    wanted.extend(request.configs.clone());
    if request.ordered {
        let ordering = GROUP_SHARE_ORDERING.name;
        ensure!(
            request.configs.get(ordering).is_none_or(|it| it == "key"),
            "an ordered queue needs {ordering}=key"
        );
        wanted.insert(ordering.to_owned(), "key".to_owned());
    }
    Ok(wanted)
}

/// `client` has the user's rights, and `metadata` is current.
///
/// # Errors
/// The group exists, or a broker refuses a step.
pub async fn create(
    client: &Client,
    (metadata, tenant): (&Metadata, &str),
    settings: &Settings,
    request: &CreateQueue,
) -> Result<()> {
    let (queue, existing) = (&request.queue, QueueView::of(metadata, tenant, &request.queue));
    ensure!(
        ![".", ".."].contains(&queue.as_str()),
        "`{queue}` cannot be part of a URL; choose another name"
    );
    let taken = |what: &str| Code::Conflict.because(format!("`{queue}` is {what} already"));
    ensure!(
        existing.is_some() || !metadata.tables().has_group(&group_key(tenant, queue)),
        taken("a group of another kind")
    );
    ensure!(existing.as_ref().is_none_or(|it| it.topics.is_empty()), taken("a queue"));

    let wanted = wanted_configs(settings, existing, request)?;
    let (topic, dead_letters) =
        (request.topic.as_ref().unwrap_or(queue), wanted[GROUP_DEAD_LETTER_TOPIC.name].trim());
    ensure!(topic != dead_letters, "a queue cannot read its own dead-letter topic");
    let find = |name: &str| metadata.topology().topic_by_name(tenant, name).cloned();
    if let Some((found, count)) = find(topic).zip(request.partitions) {
        let has = found.partitions.len();
        ensure!(
            Ok(has) == count.try_into(),
            Code::Conflict.because(format!("topic `{topic}` exists with {has} partitions"))
        );
    }
    let flag = ERRORS_DEADLETTERQUEUE_GROUP_ENABLE.name;
    ensure!(
        find(dead_letters).is_none_or(|it| it.configs.get(flag).is_some_and(|set| set == "true")),
        Code::Conflict.because(format!(
            "topic `{dead_letters}` exists, and needs {flag}=true to get dead letters"
        ))
    );

    let source = find(topic).map_or_default(|it| it.configs.clone());
    let room = settings.topic(&source).max_message_bytes + HEADER_BYTES;
    let changes: Vec<_> =
        wanted.iter().map(|(name, value)| (name.clone(), Some(value.clone()))).collect();
    let new = [
        (&**topic, request.partitions, Vec::new()),
        (
            dead_letters,
            Some(1),
            vec![format!("{flag}=true"), format!("{}={room}", MAX_MESSAGE_BYTES.name)],
        ),
    ];
    let new: Vec<_> =
        new.into_iter().filter(|(name, ..)| !name.is_empty() && find(name).is_none()).collect();
    for is_check in [true, false] {
        configs::alter_humane(client, Owner::Group(queue), changes.clone(), is_check).await?;
        for (name, partitions, set) in &new {
            topics::create_or_check(client, name, *partitions, None, set, is_check).await?;
        }
    }
    metadata.catch_up().await?;
    let found = find(topic)
        .ok_or_else(|| Code::NotFound.because(format!("topic `{topic}` was deleted meanwhile")))?;
    let start = |tp| (tp, metadata.tables().partition_state(&tp).log_start_offset);
    let starts: Vec<_> =
        partitions_of(&found).map(start).map(|(tp, offset)| (tp.partition, offset)).collect();
    offsets::reset_share_group(client, queue, topic, &starts).await
}
