//! Reads every topic over HTTP: from its start, from the cursor of the last such read, and as every user.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use strandline_client::EARLIEST;

use super::{PASSWORD, World, persist, tokens};
use crate::suites::admin::Api;
use crate::suites::http::Page;
use crate::suites::model::reference::{Mismatch, Read, Record, Topic, qualified, split};

/// Pages are so small that they end within batches and transactions.
const COMMITTED: &str = "limit=17";
const UNCOMMITTED: &str = "limit=17&isolation=read_uncommitted";

#[derive(Debug)]
pub(super) struct Bookmark {
    history: u64,
    cursor: String,
    /// For each partition, the offset after the last record that was read.
    offsets: Vec<i64>,
}

impl World {
    /// The port of the next broker, for a user who may do everything with the topics of `tenant`.
    /// A mixed cluster may have no such broker or user.
    pub(crate) fn http_of(&self, tenant: &str) -> Result<Option<Api>> {
        let Some(api) = self.http()? else { return Ok(None) };
        Ok(match tenant {
            "" => tokens::of_operator().map(|it| api.with(&format!("Authorization: Bearer {it}"))),
            _ => Some(api.login(&qualified(tenant, "admin"), PASSWORD)),
        })
    }

    pub(crate) fn compare_http(&mut self) -> Result<()> {
        for (name, topic) in self.reference().topics.clone() {
            let Some(api) = self.http_of(split(&name).0)? else { continue };
            let bookmark = persist(|| {
                let bookmark = self.read_from_start(&api, &name, &topic)?;
                self.read_from_bookmark(&api, &name, &topic).context("from a cursor")?;
                self.read_as_users(&name)?;
                Ok(bookmark)
            });
            let bookmark = bookmark.with_context(|| format!("{name} over HTTP"))?;
            self.bookmarks.insert(name, bookmark);
        }
        Ok(())
    }

    fn http(&self) -> Result<Option<Api>> {
        let next = self.cluster.any();
        for node in
            self.cluster.live().skip_while(|node| node.ports != next).chain(self.cluster.live())
        {
            if node.former_program()?.is_none() {
                return Ok(Some(Api::new(&node.ports.http())));
            }
        }
        Ok(None)
    }

    fn read_from_start(&self, api: &Api, name: &str, topic: &Topic) -> Result<Bookmark> {
        let (session, local) = self.cluster.address().owner_of(name)?;
        // Only Kafka's protocol tells where each log starts and ends.
        let seen = (0..).take(topic.logs.len()).map(|partition| session.read_log(local, partition));
        let seen = seen.collect::<Result<Vec<_>>>()?;
        let committed = api.read_all(local, COMMITTED, None)?;
        let uncommitted = api.read_all(local, UNCOMMITTED, None)?;
        let mut offsets = Vec::new();
        for ((log, mut seen), partition) in topic.logs.iter().zip(seen).zip(0..) {
            let start = session.offset(local, partition, EARLIEST)?;
            ensure!(start == seen.uncommitted.start, "the log start has moved during the read");
            seen.committed.records = records_of(&committed, partition)?;
            seen.uncommitted.records = records_of(&uncommitted, partition)?;
            log.compare(&seen).map_err(|it| it.of(&format!("partition {partition}")))?;
            offsets.push(seen.uncommitted.records.last().map_or(start, |(offset, _)| offset + 1));
        }
        Ok(Bookmark { history: topic.history, cursor: uncommitted.cursor, offsets })
    }

    /// A cursor is refused, or continues in the same history without a gap or a repetition.
    fn read_from_bookmark(&self, api: &Api, name: &str, topic: &Topic) -> Result<()> {
        let Some(Bookmark { history, cursor, offsets }) = self.bookmarks.get(name) else {
            return Ok(());
        };
        let local = split(name).1;
        let line = format!("GET /v1/topics/{local}/records?{UNCOMMITTED}&cursor={cursor}");
        if api.send(&line, "")?.status == 410 {
            self.note(format_args!("the cursor of {name} is gone"));
            return Ok(());
        }
        let page = api.read_all(local, UNCOMMITTED, Some(cursor))?;
        if *history != topic.history {
            return Err(Mismatch::wrong("a cursor outlives its history", cursor.clone()).into());
        }
        let starts = offsets.iter().copied().chain(std::iter::repeat(0));
        for ((log, start), partition) in topic.logs.iter().zip(starts).zip(0..) {
            let read = Read { start, end: log.end(), records: records_of(&page, partition)? };
            log.compare_continued(&read).map_err(|it| it.of(&format!("partition {partition}")))?;
        }
        Ok(())
    }

    fn read_as_users(&self, name: &str) -> Result<()> {
        let (tenant, local) = split(name);
        for user in self.reference().users.iter().filter(|user| split(user).0 == tenant) {
            let api = self.http()?.context("no broker")?.login(user, PASSWORD);
            let found = api.send(&format!("GET /v1/topics/{local}/records?limit=1"), "")?.status;
            let expected = if self.reference().may_read(user, name) { 200 } else { 403 };
            Mismatch::unless_equal("other rights", user, &expected, &found)?;
        }
        Ok(())
    }
}

fn records_of(page: &Page, partition: i32) -> Result<Vec<(i64, Record)>> {
    let text = |value: &Value| value.as_str().map(str::to_owned);
    let parse = |json: &Value| {
        let record = Record {
            key: text(&json["key"])?,
            value: text(&json["value"]),
            timestamp: json["timestamp"].as_i64()?,
            id: text(&json["headers"][0][1]).unwrap_or_default(),
        };
        Some((json["offset"].as_i64()?, record))
    };
    let own = page.records.iter().filter(|record| record["partition"] == partition);
    own.map(|json| parse(json).with_context(|| format!("an incomplete record: {json}"))).collect()
}
