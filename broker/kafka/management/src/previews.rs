//! Asks a broker what a change would delete, and puts that into words.

use std::collections::BTreeMap;

use anyhow::{Error, Result};
use bytes::Bytes;
use strandline_admin_api::types::{DeletingChange, DeletionPreview, Loss};
use strandline_client::Client;
use strandline_protocol::messages::IncrementalAlterConfigsRequest;
use strandline_protocol::messages::incremental_alter_configs_request::AlterConfigsResource;
use strandline_settings::topic_settings::{CLEANUP_POLICY, DELETION_PROTECTION, RETENTION_MS};
use strandline_text::dates::date;

use crate::answer::check;
use crate::configs::{self, Owner, plain_value};
use crate::units::size;

/// The values of our own field `Preview` in IncrementalAlterConfigs.
pub const ALTER: i8 = 1;
pub const EMPTY: i8 = 2;
pub const DELETE: i8 = 3;

/// What a change would do. Apache Kafka does not tell, and leaves it empty.
#[derive(Debug, Default)]
pub struct Preview {
    pub losses: Vec<Loss>,
    /// Its other effects on what topics keep.
    pub warnings: Vec<String>,
    /// Why the change would fail, by topic.
    pub refusals: BTreeMap<String, Error>,
}

impl Preview {
    /// The preview, or the error of a change that would fail.
    pub fn allowed(self) -> Result<DeletionPreview> {
        let Self { losses, warnings, mut refusals } = self;
        match refusals.pop_first() {
            Some((_, error)) => Err(error),
            None => Ok(DeletionPreview { losses, warnings }),
        }
    }
}

/// What the same change of each of `owners` would delete. `configs` are as for
/// [`configs::alter_humane`]. Unless it `is_dry_run`, the broker makes a restore point for the undo.
pub async fn preview(
    client: &Client,
    owners: &[Owner<'_>],
    change: DeletingChange,
    configs: &[(String, Option<String>)],
    is_dry_run: bool,
) -> Result<Preview> {
    let resource = |owner: &Owner<'_>| {
        let (resource_type, name) = owner.resource();
        let change = |(name, value): &(String, Option<String>)| {
            configs::change(
                name,
                value.as_ref().map(|value| plain_value(owner.setting(name), value)),
            )
        };
        AlterConfigsResource {
            resource_type,
            resource_name: name.into(),
            configs: configs.iter().map(change).collect(),
        }
    };
    let preview = match change {
        DeletingChange::Alter => ALTER,
        DeletingChange::Empty => EMPTY,
        DeletingChange::Delete => DELETE,
    };
    let resources = owners.iter().map(resource).collect();
    let request = IncrementalAlterConfigsRequest {
        resources,
        validate_only: true,
        preview,
        preview_is_dry_run: is_dry_run,
    };
    let answer = client.request(&request).await?;
    if answer.preview.is_empty() {
        return Ok(Preview::default());
    }
    let refusals = answer.responses.iter().filter_map(|result| {
        let what = format!("{} `{}`", change.word(), result.resource_name);
        let refused = check(result.error_code, result.error_message.as_deref(), &what).err()?;
        Some((result.resource_name.to_string(), refused))
    });
    let DeletionPreview { losses, warnings } = serde_json::from_slice(&answer.preview)?;
    Ok(Preview { losses, warnings, refusals: refusals.collect() })
}

/// The field `Preview` of the response.
pub fn encode(losses: Vec<Loss>, warnings: Vec<String>) -> Bytes {
    serde_json::to_vec(&DeletionPreview { losses, warnings }).unwrap_or_default().into()
}

/// The warning for a new topic whose protection pins the default retention. `set` has its configs as
/// `NAME=VALUE`.
pub fn warning_of_creation(topic: &str, set: &[String]) -> Option<String> {
    let configs: BTreeMap<_, _> =
        set.iter().filter_map(|text| crate::topics::config(text).ok()).collect();
    let pins = configs.get(DELETION_PROTECTION.name).is_some_and(|value| value == "true")
        && configs.get(CLEANUP_POLICY.name).is_none_or(|policy| policy.contains("delete"))
        && !configs.contains_key(RETENTION_MS.name);
    pins.then(|| {
        format!(
            "{topic} gets the present default of retention.ms, usually 7 days, and as a protected \
             topic it does not follow a longer one. To keep all records, set retention.ms=-1 on the topic."
        )
    })
}

/// What would go, and how it can be brought back.
pub fn describe(loss: &Loss) -> String {
    let undo = match loss.undo.as_ref().zip(loss.undo_until_ms) {
        Some((command, until_ms)) => {
            let limits: String = loss.undo_limits.iter().flat_map(|limit| [" ", limit]).collect();
            let what =
                if limits.is_empty() { "them back" } else { "back what the object store has" };
            let until = date(until_ms);
            match loss.dry_run {
                // Without a restore point, `command` could lack records.
                true => format!(
                    "Without --dry-run, it names a command that brings {what} until about {until}.{limits}"
                ),
                false => format!("Until {until}, `{command}` brings {what}.{limits}"),
            }
        }
        None if loss.topic.is_empty() => return describe_records(loss),
        None => "That cannot be undone, because the topic is not uploaded to an object store."
            .to_owned(),
    };
    format!("{} {undo}", describe_records(loss))
}

/// What would go.
pub fn describe_records(loss: &Loss) -> String {
    let Loss { offsets, all_offsets, .. } = loss;
    let topic = if loss.topic.is_empty() { "a topic that you may not see" } else { &loss.topic };
    let dates = loss.first_ms.zip(loss.last_ms);
    let dates = dates.map(|(first, last)| format!(", dated {} to {}", date(first), date(last)));
    let unknown = match loss.unknown_partitions {
        0 => String::new(),
        count => format!(
            " Not counted, because their leaders have not answered: {count} of its partitions."
        ),
    };
    format!(
        "This deletes {}{offsets} of {all_offsets} offsets of {topic} ({}{}).{unknown}",
        if loss.is_upper_bound { "up to " } else { "" },
        size(loss.bytes as f64),
        dates.unwrap_or_default()
    )
}
