//! `strandline link failback`: lists and saves the records that only this cluster has, and lets its
//! topics follow the other one.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use strandline_admin_api::counted;
use strandline_link::Definition;
use strandline_link::failback::{Difference, Failback, Loss, Step};

use super::definition;
use super::saved_records::SavedRecords;
use crate::admin::AdminPort;
use crate::arguments::{self, Bootstrap, DataFormat, LinkSource};
use crate::output::{changed, note, table};
use crate::patterns::{NameKind, select};
use crate::table::warn_of_lost_rows;

/// Time between two checks for open transactions.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) async fn run(
    admin: &AdminPort,
    here: &Bootstrap,
    arguments: arguments::Failback,
    format: DataFormat,
) -> Result<()> {
    let arguments::Failback { name, from, source_config, topics, groups, save, .. } = arguments;
    let source = LinkSource { from, source_config, ..LinkSource::default() };
    let link = definition(&name, source, topics.clone(), Some(groups))?;
    let there = Definition::read(&name, &link.settings()).connect().await?;
    let here = here.connect().await?;
    let existing = here.metadata(None).await?.topics.into_iter().filter(|topic| !topic.is_internal);
    let existing: Vec<_> = existing.filter_map(|topic| Some(topic.name?.to_string())).collect();
    let (topics, mut failbacks) = (select(NameKind::Topic, &topics, &existing)?, Vec::new());
    // Check all topics before making any of them read-only.
    for topic in &topics {
        match Failback::new(&here, &there, topic).await.with_context(|| topic.clone())? {
            Some(failback) => failbacks.push((topic, failback)),
            None => note(format!("{topic} is already linked")),
        }
    }
    if save.is_some() {
        super::define(link, |link| admin.call(link)).await?;
    }
    let mut rows = Vec::new();
    for (topic, failback) in failbacks {
        let work = Work { admin, link: &name, topic, failback, format };
        rows.extend(match &save {
            Some(dir) => work.execute(dir).await.with_context(|| {
                format!(
                    "the failback of {topic} has stopped; run it again, or make the topic \
                     writable with `strandline link promote {topic}`"
                )
            })?,
            None => work.list(&work.failback.compare().await?, None).await?,
        });
    }
    table(format, &["TOPIC", "PARTITION", "MISSING", "FIRST-MISSING", "OLDER", "LOG"], &rows)?;
    if save.is_none() {
        note("nothing was changed; to perform the failback, add --execute --save DIR");
    }
    Ok(())
}

/// The failback of one topic.
struct Work<'a> {
    admin: &'a AdminPort,
    link: &'a str,
    topic: &'a str,
    failback: Failback<'a>,
    format: DataFormat,
}

impl Work<'_> {
    async fn execute(&self, dir: &Path) -> Result<Vec<Vec<Value>>> {
        let topic = self.topic;
        let mut saved = SavedRecords::new(dir, topic)?;
        self.take(&self.failback.closing()).await?;
        if !self.failback.is_settled().await? {
            note(format!("{topic} is now read-only; waiting for its open transactions to finish"));
            while !self.failback.is_settled().await? {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        }
        let differences = self.failback.compare().await?;
        let rows = self.list(&differences, Some(&mut saved)).await?;
        for (path, records) in saved.finish()? {
            changed(
                self.format,
                format!("saved {} in {}", counted(records, "record"), path.display()),
            )?;
        }
        self.take(&self.failback.linking(&differences)).await?;
        changed(self.format, format!("{topic} follows the other cluster"))?;
        Ok(rows)
    }

    async fn take(&self, step: &Step) -> Result<()> {
        Ok(self.admin.call(step.request(self.link)).await?)
    }

    /// Returns one row per partition, and writes the records that it counts to `saved`.
    async fn list(
        &self,
        differences: &[Difference],
        mut saved: Option<&mut SavedRecords>,
    ) -> Result<Vec<Vec<Value>>> {
        let (can_keep, mut rows) = (Difference::can_keep(differences), Vec::new());
        if !can_keep {
            warn_of_lost_rows(self.admin, self.topic).await;
        }
        for difference in differences {
            let (partition, mut missing, mut older) = (difference.partition, 0_u64, 0_u64);
            if !can_keep {
                let read = self.failback.read_lost(difference, |loss, record| {
                    *(if loss == Loss::Missing { &mut missing } else { &mut older }) += 1;
                    saved.as_mut().map_or(Ok(()), |saved| saved.add(loss, partition, record))
                });
                read.await?;
            }
            let log = if can_keep { "kept" } else { "copied anew" };
            let first = difference.first_missing();
            rows.push(vec![
                json!(self.topic),
                json!(partition),
                json!(missing),
                json!(first),
                json!(older),
                json!(log),
            ]);
        }
        Ok(rows)
    }
}
