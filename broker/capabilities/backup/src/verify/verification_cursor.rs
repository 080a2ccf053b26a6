//! How far an interrupted `strandline tier verify` has come on this broker.

use std::path::{Path, PathBuf};

use strandline_protocol::TopicPartition;
use strandline_supervisor::host::file_io;

/// An older cursor is ignored, because the store may have changed since.
const AGE_MAX_MS: i64 = 24 * 3_600_000;

/// Everything before this place was intact.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Cursor {
    /// When the verification began.
    pub(crate) began_ms: i64,
    pub(crate) tp: TopicPartition,
    pub(crate) offset: i64,
    /// The totals so far.
    pub(crate) objects: u64,
    pub(crate) bytes: u64,
    /// The selected topic; empty for all.
    pub(crate) topic: String,
}

impl Cursor {
    pub(crate) fn file(data_dir: &Path) -> PathBuf {
        data_dir.join("scrub/verification")
    }

    /// The cursor of a recent verification of the same `topic`.
    pub(crate) async fn read(file: &Path, topic: &str, now_ms: i64) -> Option<Self> {
        let file = file.to_owned();
        let cursor = Self::parse(&file_io(|| std::fs::read_to_string(file)).await.ok()?)?;
        (cursor.topic == topic && (0..AGE_MAX_MS).contains(&(now_ms - cursor.began_ms)))
            .then_some(cursor)
    }

    /// Without the file, the next verification only starts from the beginning.
    pub(crate) async fn write(&self, file: &Path) {
        let Self { began_ms, tp, offset, objects, bytes, topic } = self;
        let TopicPartition { topic_id, partition } = tp;
        let line =
            format!("{began_ms} {topic_id} {partition} {offset} {objects} {bytes} {topic}\n");
        let file = file.to_owned();
        let writing = file_io(move || {
            file.parent().map_or(Ok(()), std::fs::create_dir_all)?;
            std::fs::write(file, line)
        });
        let _ = writing.await;
    }

    fn parse(line: &str) -> Option<Self> {
        let mut words = line.strip_suffix('\n')?.splitn(7, ' ');
        let mut word = || words.next();
        Some(Self {
            began_ms: word()?.parse().ok()?,
            tp: TopicPartition {
                topic_id: word()?.parse().ok()?,
                partition: word()?.parse().ok()?,
            },
            offset: word()?.parse().ok()?,
            objects: word()?.parse().ok()?,
            bytes: word()?.parse().ok()?,
            topic: word()?.to_owned(),
        })
    }
}
