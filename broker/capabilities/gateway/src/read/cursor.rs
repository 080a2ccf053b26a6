//! A reader's position, which the client keeps. No I/O.
//!
//! As text it is base64url of varints and their checksum: the version, the history, the turn, the only
//! partition or -1, and the offsets. It grants no rights, so it needs no signature.

use std::collections::BTreeMap;
use std::hash::Hasher as _;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use siphasher::sip::SipHasher13;
use strandline_metadata::{EPOCHS_PER_LIFE, Topic};
use strandline_protocol::codec::{parse_signed_varlong, write_signed_varlong};

use crate::error::{Kind, Result};

const VERSION: i64 = 1;

/// Every event has a cursor, which must also fit into a header.
const PARTITIONS_MAX: usize = 1_024;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Cursor {
    /// A hash of everything that changes when an offset may get another record.
    history: i64,
    /// Selects the partition that is read first, so that a long backlog does not starve the others.
    pub(super) turn: u16,
    pub(super) only: Option<i32>,
    /// The next offset by partition.
    pub(super) offsets: BTreeMap<i32, i64>,
}

impl Cursor {
    /// At offset 0 of one partition, or of all.
    pub(super) fn new(topic: &Topic, only: Option<i32>) -> Result<Self> {
        let offsets = only.into_iter().map(|partition| (partition, 0)).collect();
        let mut cursor = Self { only, offsets, ..Self::default() };
        cursor.extend(topic)?;
        Ok(cursor)
    }

    /// Adds the new partitions of a topic that has passed [`Self::check`].
    pub(super) fn extend(&mut self, topic: &Topic) -> Result<()> {
        if self.only.is_none() {
            if topic.partitions.len() > PARTITIONS_MAX {
                return Err(Kind::Invalid.because(format!("the topic has more than {PARTITIONS_MAX} partitions; read each with `partition`")));
            }
            let added = self.offsets.len()..topic.partitions.len();
            self.offsets.extend(added.map(|partition| (partition as i32, 0)));
        }
        self.history = self.history_in(topic).unwrap_or_default();
        Ok(())
    }

    /// Fails unless the offsets still mean the same records.
    pub(super) fn check(&self, topic: &Topic) -> Result<()> {
        if self.history_in(topic) == Some(self.history) {
            return Ok(());
        }
        Err(Kind::Gone.because(format!(
            "the cursor is from another topic, or {} was recreated, restored or recovered since; \
             start again with `offset` or `time`",
            topic.name
        )))
    }

    fn history_in(&self, topic: &Topic) -> Option<i64> {
        let mut hash = SipHasher13::new();
        hash.write(&topic.id.0);
        // An undeleted topic has its former id.
        hash.write(&topic.created_index.to_be_bytes());
        for partition in self.offsets.keys() {
            let partition = topic.partition(*partition)?;
            hash.write(&(partition.leader_epoch / EPOCHS_PER_LIFE).to_be_bytes());
            hash.write(&partition.unclean_epoch.to_be_bytes());
        }
        Some(hash.finish().cast_signed())
    }

    pub(super) fn text(&self) -> String {
        let head = [VERSION, self.history, self.turn.into(), self.only.unwrap_or(-1).into()];
        let mut bytes = Vec::with_capacity(64);
        for number in head.iter().chain(self.offsets.values()) {
            write_signed_varlong(&mut bytes, *number);
        }
        bytes.extend(checksum(&bytes));
        BASE64_URL_SAFE_NO_PAD.encode(bytes)
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(text).ok()?;
        let (mut rest, _) =
            bytes.split_last_chunk::<4>().filter(|(rest, sum)| checksum(rest) == **sum)?;
        let mut numbers = Vec::new();
        while !rest.is_empty() {
            let (number, len) = parse_signed_varlong(rest)?;
            numbers.push(number);
            rest = &rest[len..];
        }
        let [VERSION, history, turn, only, ref offsets @ ..] = numbers[..] else { return None };
        let only = i32::try_from(only).ok().filter(|partition| *partition >= 0);
        let offsets = match (only, offsets.len()) {
            (Some(partition), 1) => BTreeMap::from([(partition, offsets[0])]),
            (None, 1..=PARTITIONS_MAX) => (0..).zip(offsets.iter().copied()).collect(),
            _ => return None,
        };
        Some(Self { history, turn: turn.try_into().ok()?, only, offsets })
    }
}

fn checksum(bytes: &[u8]) -> [u8; 4] {
    (SipHasher13::new().hash(bytes) as u32).to_be_bytes()
}

#[cfg(test)]
mod tests {
    use strandline_metadata_fixture::Cluster;

    use super::*;

    async fn topic() -> Topic {
        let cluster = Cluster::with_brokers(1).await;
        let id = cluster.create_topic("orders", 3, 1).await;
        Topic::clone(cluster.metadata.topology().topic(&id).unwrap())
    }

    #[test]
    fn only_the_exact_text_is_a_cursor() {
        for (only, offsets) in [(None, vec![(0, 0), (1, 1 << 40)]), (Some(7), vec![(7, i64::MAX)])]
        {
            let cursor =
                Cursor { history: i64::MIN, turn: 9, only, offsets: offsets.into_iter().collect() };
            let text = cursor.text();
            assert_eq!(Cursor::parse(&text), Some(cursor));
            for at in 0..text.len() {
                let other = if &text[at..=at] == "A" { "B" } else { "A" };
                assert_eq!(Cursor::parse(&text[..at]), None);
                assert_eq!(Cursor::parse(&[&text[..at], other, &text[at + 1..]].concat()), None);
            }
        }
    }

    #[tokio::test]
    async fn a_cursor_survives_elections_and_new_partitions() {
        let mut topic = topic().await;
        let mut cursor = Cursor::new(&topic, None).unwrap();
        cursor.offsets.insert(2, 5);
        topic.partitions[0].leader_epoch += 1;
        topic.partitions.push(topic.partitions[1].clone());
        cursor.check(&topic).unwrap();
        cursor.extend(&topic).unwrap();
        cursor.check(&topic).unwrap();
        assert_eq!(Vec::from_iter(cursor.offsets), [(0, 0), (1, 0), (2, 5), (3, 0)]);
    }

    #[tokio::test]
    async fn a_cursor_ends_with_its_history() {
        let topic = topic().await;
        let changes: [fn(&mut Topic); 5] = [
            |recreated| recreated.id.0[0] ^= 1,
            |undeleted| undeleted.created_index += 1,
            |restored| restored.partitions[2].leader_epoch += EPOCHS_PER_LIFE,
            |recovered| recovered.partitions[2].unclean_epoch = 4,
            |smaller| smaller.partitions.truncate(2),
        ];
        for change in changes {
            let mut changed = topic.clone();
            change(&mut changed);
            for only in [None, Some(2)] {
                let cursor = Cursor::new(&topic, only).unwrap();
                assert_eq!(cursor.check(&changed).unwrap_err().kind, Kind::Gone);
            }
        }
    }
}
