//! `strandline group`.

use std::ops::Range;
use std::time::Duration;

use anyhow::{Result, anyhow};
use serde_json::{Value, json};
pub(super) use strandline_admin::groups::delete;
use strandline_admin::groups::{self, Description};
use strandline_admin::offsets;
pub(super) use strandline_admin::offsets::committed;
use strandline_admin::{answer, lag};
use strandline_admin_api::Code;
use strandline_client::Client;
use strandline_protocol::clock::{Clock as _, SystemClock};

use super::admin::AdminPort;
use super::arguments::{AdminTarget, DataFormat, Group, GroupCommand};
use super::output::{json as json_output, line, note, objects, printable, report_each, table};
use super::patterns::{NameKind, expand};
use super::{group_explain, group_reset};

/// How long a broker may take to list its groups.
const LIST_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) async fn run(arguments: Group) -> Result<()> {
    let (target, format) = (arguments.target, arguments.output.output);
    match arguments.command {
        GroupCommand::List => list(&target.connect().await?, format).await,
        GroupCommand::Describe { group } => {
            let show = async |at: &AdminTarget, group: &str| {
                describe(&at.connect().await?, format, group).await
            };
            own_or_of_tenant(&target, &group, show).await
        }
        GroupCommand::Explain { group } => {
            let show = async |at: &AdminTarget, group: &str| {
                group_explain::run(&*AdminPort::of(at).await?, group.to_owned(), format).await
            };
            own_or_of_tenant(&target, &group, show).await
        }
        GroupCommand::Reset(reset) => {
            group_reset::run(&target.connect().await?, &reset, format).await
        }
        GroupCommand::Delete { groups, dry_run } => {
            let client = target.connect().await?;
            let existing =
                async || Ok(all(&client).await?.into_iter().map(|(id, ..)| id).collect());
            let delete = async |group: String| {
                let result = json!({ "group": group, "dry_run": dry_run });
                if dry_run {
                    groups::check_delete(&client, &group).await?;
                    return Ok((result, format!("would delete {}", printable(&group))));
                }
                delete(&client, &group).await?;
                Ok((result, format!("{} is deleted", printable(&group))))
            };
            report_each(format, expand(NameKind::Group, &groups, existing).await?, delete).await
        }
    }
}

/// A group's id may have a slash, so it means `TENANT/NAME` only if the user has no such group.
async fn own_or_of_tenant(
    target: &AdminTarget,
    group: &str,
    show: impl AsyncFn(&AdminTarget, &str) -> Result<()>,
) -> Result<()> {
    let Err(error) = Box::pin(show(target, group)).await else { return Ok(()) };
    let is_missing = answer::problem(&error).code == Code::NotFound;
    let Some((within, name)) = target.within(group).filter(|_| is_missing) else {
        return Err(error);
    };
    Box::pin(show(&within, name))
        .await
        .map_err(|other| anyhow!("{error:#}; as TENANT/NAME: {other:#}"))
}

/// Id, state and protocol of all groups.
async fn all(client: &Client) -> Result<Vec<(String, String, String)>> {
    let listing = groups::list(client, LIST_TIMEOUT).await?;
    if let Some((_, error)) = listing.silent.into_iter().next() {
        return Err(error);
    }
    let groups = listing.groups.into_iter();
    Ok(groups.map(|group| (group.id, group.state, group.protocol_type)).collect())
}

async fn list(client: &Client, format: DataFormat) -> Result<()> {
    let groups = all(client).await?.into_iter();
    let rows: Vec<Vec<Value>> = groups
        .map(|(id, state, protocol)| vec![json!(id), json!(state), json!(protocol)])
        .collect();
    Ok(table(format, &["GROUP", "STATE", "PROTOCOL"], &rows)?)
}

const MEMBER_COLUMNS: [&str; 4] = ["MEMBER", "INSTANCE", "CLIENT", "HOST"];
const OFFSET_COLUMNS: [&str; 6] = ["TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "LAG-SECONDS"];

async fn describe(client: &Client, format: DataFormat, group: &str) -> Result<()> {
    let described = groups::describe(client, group).await?;
    let mut positions = lag::positions(client, group, &described).await?;
    let Description { state, protocol_type, protocol, members, .. } = described;
    let row = |member: &groups::Member| {
        vec![json!(member.id), json!(member.instance), json!(member.client), json!(member.host)]
    };
    let members: Vec<Vec<Value>> = members.iter().map(row).collect();
    // Unlike the console, the command waits for a new leader.
    let mut outcome = Ok(());
    for at in positions.iter_mut().filter(|at| at.lag().is_none()) {
        match offsets::range(client, &at.topic, at.partition).await {
            Ok(range) => (at.start, at.end) = (Some(range.start), Some(range.end)),
            Err(error) => {
                outcome = Err(error.context("some lags are unknown; see: strandline status"));
                break;
            }
        }
    }
    lag::add_times(client, &mut positions).await?;
    let now_ms = SystemClock::default().unix_millis();
    let row = |at: &lag::Position| {
        let seconds = at.lag_seconds(now_ms).map(|seconds| seconds.round() as u64);
        let numbers = [json!(at.partition), json!(at.offset), json!(at.end), json!(at.lag())];
        [json!(at.topic)].into_iter().chain(numbers).chain([json!(seconds)]).collect()
    };
    let offsets: Vec<Vec<Value>> = positions.iter().map(row).collect();
    if let DataFormat::Json = format {
        json_output(&json!({
            "group": group,
            "state": state,
            "protocol_type": protocol_type,
            "protocol": protocol,
            "members": objects(&MEMBER_COLUMNS, &members),
            "offsets": objects(&OFFSET_COLUMNS, &offsets),
        }))?;
        return outcome;
    }
    line(printable(&format!("{group}  {state}  {protocol_type} {protocol}")))?;
    if !members.is_empty() {
        table(format, &MEMBER_COLUMNS, &members)?;
    }
    table(format, &OFFSET_COLUMNS, &offsets)?;
    outcome
}

/// The nearest existing offset of a partition.
pub(super) async fn within(
    client: &Client,
    topic: &str,
    partition: i32,
    offset: i64,
) -> Result<i64> {
    let range = offsets::range(client, topic, partition).await?;
    note_nearest(topic, partition, &range, offset);
    Ok(offset.clamp(range.start, range.end))
}

/// Prints a note if an offset is out of range.
pub(super) fn note_nearest(topic: &str, partition: i32, range: &Range<i64>, offset: i64) {
    let Range { start, end } = *range;
    let nearest = offset.clamp(start, end);
    if nearest != offset {
        note(format!(
            "{topic}-{partition} has offsets {start} to {end}: using {nearest} instead of {offset}"
        ));
    }
}
