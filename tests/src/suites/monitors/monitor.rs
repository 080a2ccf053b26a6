//! Reads `__consumer_offsets` as Burrow does: every partition without a group, from where it left off.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use bytes::Bytes;
use strandline_protocol::codec::{CodecError, Reader};

use crate::suites::model::Session;

pub(crate) const OFFSETS_TOPIC: &str = "__consumer_offsets";

/// A topic and a partition.
pub(crate) type Place = (String, i32);

#[derive(Debug, Default)]
pub(crate) struct Monitor {
    pub(crate) groups: BTreeMap<String, Group>,
    /// The next offset of each partition. Burrow orders commits by it, so it must never go back.
    positions: BTreeMap<i32, i64>,
}

#[derive(Debug, Default)]
pub(crate) struct Group {
    /// Offsets with their metadata.
    pub(crate) offsets: BTreeMap<Place, (i64, String)>,
    /// The client id that reads each partition.
    pub(crate) owners: BTreeMap<Place, String>,
    /// Commits that have moved an offset back.
    pub(crate) rewinds: usize,
}

impl Monitor {
    /// Reads all partitions to their ends.
    pub(crate) fn poll(&mut self, session: &Session) -> Result<()> {
        let client = session.client();
        for partition in session.block_on(client.partitions(OFFSETS_TOPIC))? {
            let mut next = match self.positions.get(&partition) {
                Some(next) => *next,
                None => session.offset(OFFSETS_TOPIC, partition, strandline_client::EARLIEST)?,
            };
            loop {
                let fetch = client.fetch(OFFSETS_TOPIC, partition, next, Duration::ZERO, 1 << 20);
                let (fetched, from) = (session.block_on(fetch)?, next);
                for (batch, _) in fetched.batches()? {
                    for record in &batch.records(usize::MAX)? {
                        let record = record?;
                        if record.offset >= from {
                            self.take(record.key.context("no key")?, record.value)?;
                        }
                    }
                    next = batch.header().end_offset();
                    self.positions.insert(partition, next);
                }
                if next >= fetched.high_watermark {
                    break;
                }
                ensure!(next > from, "no records at {next} of partition {partition}");
            }
        }
        Ok(())
    }

    fn take(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<()> {
        let reader = |bytes: &[u8]| Reader::new(Bytes::copy_from_slice(bytes));
        let (mut key, mut value) = (reader(key), value.map(reader));
        let (kind, name) = (key.i16()?, string(&mut key)?);
        if let Some(value) = &mut value {
            ensure!(value.i16()? == 3, "Burrow may not know the version of a value");
        }
        match (kind, &mut value) {
            (1, Some(value)) => {
                let place = (string(&mut key)?, key.i32()?);
                let (offset, _epoch, metadata) = (value.i64()?, value.i32()?, string(value)?);
                ensure!(value.i64()? > 0, "Burrow drops commits without a recent time");
                let group = self.groups.entry(name).or_default();
                let former = group.offsets.insert(place, (offset, metadata));
                group.rewinds += usize::from(former.is_some_and(|(former, _)| former > offset));
            }
            // Burrow skips these, and notices by itself that a topic is gone.
            (1, None) => {
                let place = (string(&mut key)?, key.i32()?);
                self.groups.get_mut(&name).map(|group| group.offsets.remove(&place));
            }
            (2, Some(value)) => self.groups.entry(name).or_default().owners = owners(value)?,
            (2, None) => drop(self.groups.remove(&name)),
            _ => bail!("a key has version {kind}"),
        }
        key.finish()?;
        Ok(value.as_ref().map_or(Ok(()), Reader::finish)?)
    }
}

fn string(reader: &mut Reader) -> Result<String, CodecError> {
    Ok(reader.nullable_string(false)?.unwrap_or_default().to_string())
}

fn owners(value: &mut Reader) -> Result<BTreeMap<Place, String>> {
    let (protocol_type, _generation) = (string(value)?, value.i32()?);
    let (_protocol, _leader, _time) = (string(value)?, string(value)?, value.i64()?);
    let mut owners = BTreeMap::new();
    for _ in 0..value.i32()? {
        let (_member, _instance, client) = (string(value)?, string(value)?, string(value)?);
        let (_host, _rebalance, _session) = (string(value)?, value.i32()?, value.i32()?);
        let _subscription = value.bytes(false, "subscription")?;
        let mut assignment = Reader::new(value.bytes(false, "assignment")?);
        if protocol_type != "consumer" || assignment.remaining() == 0 {
            continue;
        }
        ensure!(assignment.i16()? >= 0, "an assignment has a negative version");
        for _ in 0..assignment.i32()? {
            let topic = string(&mut assignment)?;
            for _ in 0..assignment.i32()? {
                owners.insert((topic.clone(), assignment.i32()?), client.clone());
            }
        }
        let _user_data = assignment.nullable_bytes(false)?;
    }
    Ok(owners)
}
