//! `strandline group reset`.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::json;
use strandline_admin::answer::error_code;
use strandline_admin::groups;
use strandline_admin::offsets::{self, Change, Target};
use strandline_client::Client;
use strandline_protocol::ErrorCode;

use super::answer::check_partition;
use super::arguments::{DataFormat, Reset};
use super::group::note_nearest;
use super::output::{changed, line, note, table};
use super::text_file;

/// By topic and partition.
type Wanted = BTreeMap<String, BTreeMap<i32, i64>>;

pub(super) async fn run(client: &Client, arguments: &Reset, format: DataFormat) -> Result<()> {
    let group = &arguments.group;
    let plans = plan(client, arguments).await?;
    let changes = plans.iter().flat_map(|(topic, plan)| plan.iter().map(move |it| (topic, it)));
    if arguments.export {
        ensure!(format == DataFormat::Text, "--export prints CSV, so it cannot print JSON");
        for (topic, change) in changes {
            // A closed pipe must not end the command as a success before the change is made.
            let printed = line(format!("{topic},{},{}", change.partition, change.after));
            printed.map_err(|error| anyhow::anyhow!("cannot print the offsets: {error}"))?;
        }
    } else {
        let row = |(topic, it): (&String, &Change)| {
            vec![json!(topic), json!(it.partition), json!(it.before), json!(it.after)]
        };
        table(
            format,
            &["TOPIC", "PARTITION", "BEFORE", "AFTER"],
            &changes.map(row).collect::<Vec<_>>(),
        )?;
    }
    if let Some(warning) = offsets::repeat_warning(plans.iter().flat_map(|(_, plan)| plan)) {
        note(format!("warning: {warning}"));
    }
    if is_unknown(client, group).await {
        let verb = if arguments.execute { "creates" } else { "would create" };
        note(format!(
            "there is no group `{group}`, so this {verb} it; `strandline group list` shows the existing ones"
        ));
    }
    let mut done = Vec::new();
    for (topic, plan) in plans.iter().filter(|_| arguments.execute) {
        let after: Vec<_> = plan.iter().map(|change| (change.partition, change.after)).collect();
        let reset = offsets::reset(client, group, topic, &after).await;
        if reset.is_err() && !done.is_empty() {
            note(format!("only the offsets in {} have been set", done.join(", ")));
        }
        done.push(reset.map(|()| &**topic)?);
    }
    let text = match arguments.execute {
        true => format!("offsets of {group} have been set"),
        false => "nothing was changed; add --execute to apply the change".to_owned(),
    };
    Ok(changed(if arguments.export { DataFormat::Json } else { format }, text)?)
}

/// Older brokers describe an unknown group as dead. Other errors are left to the reset itself.
async fn is_unknown(client: &Client, group: &str) -> bool {
    match groups::describe(client, group).await {
        Ok(described) => described.state == "Dead",
        Err(error) => error_code(&error) == Some(ErrorCode::GroupIdNotFound),
    }
}

async fn plan(client: &Client, arguments: &Reset) -> Result<Vec<(String, Vec<Change>)>> {
    let group = &arguments.group;
    if let Some(path) = &arguments.from_file {
        let wanted =
            parse(&text_file::read(path)?, group).with_context(|| path.display().to_string())?;
        let mut plans = Vec::new();
        for (topic, wanted) in wanted {
            let partitions: Vec<i32> = wanted.keys().copied().collect();
            let mut plan = select(client, group, (&topic, &partitions), Target::Latest).await?;
            for change in &mut plan {
                aim(&topic, change, wanted[&change.partition]);
            }
            plans.push((topic, plan));
        }
        return Ok(plans);
    }
    let topic = arguments.topic.as_deref().unwrap_or_default();
    let (topic, listed) = topic.split_once(':').unwrap_or((topic, ""));
    let listed = listed.split_terminator(',').map(|text| text.trim().parse());
    let mut partitions: Vec<i32> =
        listed.collect::<Result<_, _>>().context("expected --topic TOPIC:0,2")?;
    partitions.extend(&arguments.partition);
    let target = arguments.to.as_deref().map_or(Ok(Target::Latest), Target::parse)?;
    let mut plan = select(client, group, (topic, &partitions), target).await?;
    for change in &mut plan {
        match (target, arguments.shift_by, change.before) {
            (Target::Offset(wanted), ..) => aim(topic, change, wanted),
            (_, Some(shift), Some(before @ 0..)) => {
                aim(topic, change, before.saturating_add(shift))
            }
            (_, Some(_), _) => bail!(
                "{group} has no offset in {topic}-{} to shift; name the others with --partition",
                change.partition
            ),
            (_, None, _) => {}
        }
    }
    Ok(vec![(topic.to_owned(), plan)])
}

/// The plan for some partitions, or for all if none is named.
async fn select(
    client: &Client,
    group: &str,
    (topic, partitions): (&str, &[i32]),
    target: Target,
) -> Result<Vec<Change>> {
    let mut plan = offsets::plan_reset(client, group, topic, target).await?;
    let all: Vec<i32> = plan.iter().map(|change| change.partition).collect();
    partitions.iter().try_for_each(|partition| check_partition(topic, &all, *partition))?;
    plan.retain(|change| partitions.is_empty() || partitions.contains(&change.partition));
    Ok(plan)
}

fn aim(topic: &str, change: &mut Change, wanted: i64) {
    note_nearest(topic, change.partition, &change.range, wanted);
    change.after = wanted.clamp(change.range.start, change.range.end);
}

/// Kafka's export of several groups has the group as a first column.
fn parse(text: &str, group: &str) -> Result<Wanted> {
    let (mut wanted, text) = (Wanted::new(), text.replace("\r\n", "\n"));
    for (line, number) in text.split(['\n', '\r']).zip(1..) {
        let cells = line.rsplitn(4, [',', ';', '\t']).map(|cell| cell.trim().trim_matches('"'));
        let cells: Vec<&str> = cells.collect();
        let (offset, partition, topic) = match cells[..] {
            _ if cells.iter().all(|cell| cell.is_empty()) => continue,
            [_, partition, ..] if partition.eq_ignore_ascii_case("partition") => continue,
            [_, _, _, other] if other != group => continue,
            [offset, partition, topic, ..] => (offset.parse(), partition.parse(), topic),
            _ => bail!("line {number}: expected TOPIC,PARTITION,OFFSET"),
        };
        let (Ok(offset @ 0..), Ok(partition)) = (offset, partition) else {
            bail!("line {number}: the partition and the offset must be numbers from 0");
        };
        let former = wanted.entry(topic.to_owned()).or_default().insert(partition, offset);
        ensure!(
            former.is_none_or(|it| it == offset),
            "line {number}: {topic}-{partition} has two offsets"
        );
    }
    ensure!(!wanted.is_empty(), "it has no offsets for {group}");
    Ok(wanted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offset_files_are_read_as_kafka_and_spreadsheets_save_them() {
        let expected = Wanted::from([("t".to_owned(), [(0, 5), (1, 7)].into())]);
        for text in [
            "t,0,5\nt,1,7\n",
            "Topic;Partition;Offset\r\n\"t\";0;5\r\n;;\r\nt;1;7",
            "\"a,b\",t,0,5\nother,t,0,9\n\"a,b\",t,1,7\n",
        ] {
            assert_eq!(parse(text, "a,b").unwrap(), expected, "{text}");
        }
        for text in ["t,0", "t,0,-1", "t,0,1\nt,0,2", "other,t,0,1"] {
            assert!(parse(text, "g").is_err(), "{text}");
        }
    }
}
