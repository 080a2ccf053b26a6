//! `strandline link status`.

use anyhow::Result;
use serde_json::{Value, json};
use strandline_admin_api::types::{LinkStatus, ListLinks};

use crate::admin::AdminPort;
use crate::arguments::DataFormat;
use crate::output::{line, note, table};

const TOPIC_COLUMNS: [&str; 8] =
    ["LINK", "TOPIC", "PARTITIONS", "LAG", "LAG-SECONDS", "RATE", "SECONDS-LEFT", "STATE"];

const GROUP_COLUMNS: [&str; 4] = ["LINK", "GROUP", "PARTITIONS", "BEHIND"];

pub(super) async fn show(
    admin: &AdminPort,
    tenant: Option<String>,
    only_groups: bool,
    format: DataFormat,
) -> Result<()> {
    let request = ListLinks { groups: true, rates: !only_groups, tenant, ..Default::default() };
    let mut links = admin.all(request).await?;
    for link in &mut links {
        if let Some(tenant) = &link.tenant {
            link.name = format!("{tenant}/{}", link.name);
            // Scripts rely on the names in the JSON.
            for it in link.topics.iter_mut().filter(|_| format == DataFormat::Text) {
                it.topic = format!("{tenant}/{}", it.topic);
            }
        }
    }
    let groups: Vec<_> = links.iter().flat_map(group_rows).collect();
    if only_groups {
        table(format, &GROUP_COLUMNS, &groups)?;
    } else {
        table(format, &TOPIC_COLUMNS, &links.iter().flat_map(topic_rows).collect::<Vec<_>>())?;
        // JSON output is one list.
        if !groups.is_empty() && !matches!(format, DataFormat::Json) {
            line("")?;
            table(format, &GROUP_COLUMNS, &groups)?;
        }
    }
    for link in links {
        if link.topics.is_empty() {
            note(format!(
                "link {} is not copying any topic: either all its topics are writable, or no \
                 topic on {} matches (the link needs the Describe permission to see topics)",
                link.name, link.bootstrap
            ));
        }
        for text in link.problems.iter().chain(&link.warnings) {
            note(format!("{}: {text}", link.name));
        }
    }
    Ok(())
}

fn topic_rows(link: &LinkStatus) -> impl Iterator<Item = Vec<Value>> {
    link.topics.iter().map(|topic| {
        vec![
            json!(link.name),
            json!(topic.topic),
            json!(topic.partitions),
            json!(topic.lag),
            json!(topic.lag_seconds),
            json!(topic.rate),
            json!(topic.caught_up_seconds),
            json!(topic.state),
        ]
    })
}

fn group_rows(link: &LinkStatus) -> impl Iterator<Item = Vec<Value>> {
    link.groups.iter().map(|group| {
        vec![json!(link.name), json!(group.group), json!(group.partitions), json!(group.behind)]
    })
}
