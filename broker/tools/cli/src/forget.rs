//! `strandline topic forget`.

mod keys;
mod tombstones;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use strandline_admin_api::Code;
use strandline_admin_api::types::{ForgetValues, Forgotten, GetIdentity, Operation};
use strandline_metrics::topic_label;
use strandline_registry::client::Client as Registry;
// Milliseconds matter, because a tombstone may have been written in the same second.
use strandline_text::dates::date_with_millis;

use self::keys::Match;
pub(crate) use self::keys::{EqualKeys, KeyEncoding};
use super::admin::AdminPort;
use super::arguments::{AdminTarget, DataFormat, ForgetKey};
use super::command_config::check_same_cluster;
use super::operation::{Interrupt, follow};
use super::output::{note, report, would};

pub(super) async fn run(
    target: &AdminTarget,
    request: ForgetValues,
    key: ForgetKey,
    format: DataFormat,
) -> Result<()> {
    let (port, topic) = (AdminPort::of(target).await?, &request.name);
    if let Some(text) = &key.key {
        let client = target.bootstrap.connect().await?;
        let cluster_id = Registry::new(&port, None).cluster_id().await?;
        check_same_cluster(&cluster_id, &client, "the brokers").await?;
        let finding =
            tombstones::find(&client, target, topic, text, key.key_encoding, key.equal_keys);
        let matches = Box::pin(finding).await?;
        if key.dry_run {
            return preview(topic, &matches, format);
        }
        Box::pin(tombstones::write(&client, topic, &matches)).await?;
    } else if key.dry_run {
        port.call(ForgetValues { dry_run: Some(true), ..request.clone() }).await?;
        let time = request
            .before_ms
            .map_or_else(|| "now".to_owned(), |ms| date_with_millis(ms).to_string());
        let action = format!("remove the values of {topic} that were replaced before {time}");
        return would(format, action);
    } else if request.before_ms.is_none() {
        note(
            "A tombstone removes values only from its own partition, and clients choose partitions \
             differently. To delete a key from all partitions, add --key.",
        );
    }
    let done = match key.key {
        Some(_) => "the key is deleted, but its earlier values are not removed yet",
        None => "nothing was removed",
    };
    let started = match port.call(request.clone()).await {
        Err(problem) if problem.code == Code::Forbidden => {
            let command = for_operator(&port, &request).await;
            anyhow::bail!(
                "{done}: {problem}. Compaction removes replaced values later. To remove them now \
                 and verify that, the operator of the cluster can run: {command}"
            );
        }
        Err(problem) if key.key.is_some() => return Err(problem).context(done),
        started => started?,
    };
    forgotten(&follow(&port, started, Interrupt::Cancels).await?, format)
}

fn preview(topic: &str, matches: &[Match], format: DataFormat) -> Result<()> {
    let (mut keys, mut lines) = (Vec::new(), Vec::new());
    for found in matches {
        let partitions: Vec<_> = found.partitions.keys().collect();
        lines.extend(partitions.iter().map(|partition| {
            format!("Would write a tombstone to {topic}-{partition} for {}.", found.describe())
        }));
        let (encoding, hex) = (found.encoding.name(), found.hex());
        keys.push(
            json!({ "key": found.text, "encoding": encoding, "hex": hex, "partitions": partitions }),
        );
    }
    lines.push("Nothing was changed (--dry-run).".to_owned());
    Ok(report(format, &json!({ "topic": topic, "keys": keys }), lines.join("\n"))?)
}

/// The command as the operator has to type it, who may have a topic of the same name.
async fn for_operator(port: &AdminPort, request: &ForgetValues) -> String {
    let name = &request.name;
    let topic = match port.call(GetIdentity {}).await {
        Ok(_) if name.contains('/') => name.clone(),
        Ok(user) => topic_label(user.tenant.as_deref().unwrap_or_default(), name).into_owned(),
        Err(_) => format!("[TENANT/]{name}"),
    };
    let before = request
        .before_ms
        .map(|ms| format!(" --before {}", date_with_millis(ms)))
        .unwrap_or_default();
    format!("strandline topic forget {topic}{before}")
}

/// Prints the result, and fails unless the values are gone.
pub(super) fn forgotten(ended: &Operation, format: DataFormat) -> Result<()> {
    ended.check()?;
    let result = ended.forgotten.as_ref().context("the operation has no result")?;
    report(format, &json!(result), describe(result))?;
    ensure!(
        result.holders.is_empty(),
        "not all values are gone yet. Add --wait, or check later with: strandline topic forget {} --before {}",
        result.topic,
        date_with_millis(result.before_ms)
    );
    Ok(())
}

fn describe(result: &Forgotten) -> String {
    let topic = &result.topic;
    let mut lines = vec![match result.gone_before_ms.map(date_with_millis) {
        Some(time) => format!("All values of {topic} that were replaced before {time} are gone."),
        None => format!("No replaced values of {topic} are verified to be gone yet."),
    }];
    lines.extend(result.holders.iter().map(|holder| format!("Still held: {}", holder.detail)));
    lines.extend(result.excepted.iter().map(|holder| format!("Not checked: {}", holder.detail)));
    lines.join("\n")
}
