//! A partition as a plain list.

use std::collections::BTreeMap;
use std::ops::Range;

use strandline_replica::Isolation;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) offset: i64,
    pub(crate) key: u8,
    /// A checksum; `None` for a tombstone.
    pub(crate) value: Option<u32>,
    pub(crate) timestamp: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Committed,
    /// In a transaction of this producer.
    Open(i64),
    Aborted {
        marker_offset: i64,
    },
}

#[derive(Debug, Default)]
pub(crate) struct Reference {
    records: Vec<(Record, State)>,
    pub(crate) log_start: i64,
    pub(crate) log_end: i64,
    /// Compaction may have removed records below this offset.
    pub(crate) compacted_end: i64,
    /// What repairs have discarded, with the markers there.
    pub(crate) discarded: Vec<Range<i64>>,
    /// Leader epochs with their first offsets.
    pub(crate) epochs: Vec<(i32, i64)>,
}

impl Reference {
    pub(crate) fn append(&mut self, records: Vec<Record>, transaction: Option<i64>) {
        let state = transaction.map_or(State::Committed, State::Open);
        self.records.extend(records.into_iter().map(|record| (record, state)));
    }

    pub(crate) fn end_transaction(&mut self, producer: i64, committed: bool, marker_offset: i64) {
        let ended = if committed { State::Committed } else { State::Aborted { marker_offset } };
        let open = self.records.iter_mut().filter(|(_, state)| *state == State::Open(producer));
        open.for_each(|(_, state)| *state = ended);
    }

    pub(crate) fn visible_end(&self, isolation: Isolation) -> i64 {
        let open = self.records.iter().find(|(_, state)| matches!(state, State::Open(_)));
        let open = open.filter(|_| isolation == Isolation::ReadCommitted);
        open.map_or(self.log_end, |(record, _)| record.offset)
    }

    pub(crate) fn epoch_at(&self, offset: i64) -> Option<i32> {
        self.epochs.iter().rfind(|(_, start)| *start <= offset).map(|(epoch, _)| *epoch)
    }

    pub(crate) fn is_discarded(&self, offset: i64) -> bool {
        self.discarded.iter().any(|range| range.contains(&offset))
    }

    /// Whether compaction or a repair may have removed the record at this index.
    fn may_be_gone(&self, at: usize) -> bool {
        let (record, state) = &self.records[at];
        let supersedes = |(later, state): &(Record, State)| {
            later.key == record.key && *state == State::Committed
        };
        let is_obsolete = match state {
            State::Open(_) => false,
            State::Aborted { .. } => true,
            State::Committed => {
                record.value.is_none() || self.records[at + 1..].iter().any(supersedes)
            }
        };
        self.is_discarded(record.offset) || (record.offset < self.compacted_end && is_obsolete)
    }

    /// The largest timestamp among the records in a range that must still be there.
    pub(crate) fn newest_in(&self, offsets: &Range<i64>) -> Option<i64> {
        let kept = (0..self.records.len()).filter(|at| !self.may_be_gone(*at));
        let records = kept.map(|at| &self.records[at].0);
        records
            .filter(|record| offsets.contains(&record.offset))
            .map(|record| record.timestamp)
            .max()
    }

    /// The first record that must still be there and has at least this timestamp.
    pub(crate) fn first_since(&self, timestamp: i64) -> Option<i64> {
        let kept = (0..self.records.len()).filter(|at| !self.may_be_gone(*at));
        let mut records = kept.map(|at| &self.records[at].0);
        let found = records.find(|it| it.offset >= self.log_start && it.timestamp >= timestamp);
        found.map(|record| record.offset)
    }

    /// Checks what a consumer got from `offset` to the end.
    pub(crate) fn check(
        &self,
        offset: i64,
        isolation: Isolation,
        delivered: &[Record],
    ) -> Result<(), String> {
        let (mut delivered, end) = (delivered.iter().peekable(), self.visible_end(isolation));
        // Values that the consumer holds although the list has a later tombstone for them.
        let mut held = BTreeMap::new();
        for (at, (record, state)) in self.records.iter().enumerate() {
            if !(offset..end).contains(&record.offset) {
                continue;
            }
            let is_delivered = delivered.next_if_eq(&record).is_some();
            match (*state, isolation) {
                (State::Aborted { marker_offset }, Isolation::ReadCommitted)
                    if is_delivered && !self.is_discarded(marker_offset) =>
                {
                    return Err(format!("the aborted {record:?} is delivered"));
                }
                (State::Aborted { .. }, Isolation::ReadCommitted) => {}
                _ if !is_delivered && !self.may_be_gone(at) => {
                    return Err(format!("{record:?} is missing; next is {:?}", delivered.peek()));
                }
                (State::Committed, _) if is_delivered || self.is_discarded(record.offset) => {
                    held.insert(record.key, (record, false));
                }
                (State::Committed, _) => {
                    held.entry(record.key).and_modify(|(_, is_stale)| *is_stale = true);
                }
                _ => {}
            }
        }
        if let Some(extra) = delivered.next() {
            return Err(format!("{extra:?} is delivered, but was not written there"));
        }
        // A later record of the key may be above the end, or may have been discarded with its marker.
        let is_whole = end == self.log_end && self.discarded.is_empty();
        match held
            .values()
            .find(|(record, is_stale)| is_whole && *is_stale && record.value.is_some())
        {
            Some((record, _)) => Err(format!("{record:?} is delivered without its tombstone")),
            None => Ok(()),
        }
    }
}
