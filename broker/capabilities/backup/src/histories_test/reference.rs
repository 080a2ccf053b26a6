//! The topics as plain lists, and what a restore must make of them.

use std::ops::Range;

use super::world::{COMPACTED, TOPICS};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Record {
    pub(super) offset: i64,
    pub(super) key: u8,
    pub(super) value: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Plain,
    /// In a transaction of this producer.
    Open(i64),
    /// By the metadata entry `index`. `marker` is its offset once it is written.
    Committed {
        index: u64,
        marker: Option<i64>,
    },
    Aborted,
}

#[derive(Debug, Clone)]
struct Written {
    record: Record,
    /// The last entry of the metadata when it was acknowledged.
    index: u64,
    state: State,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Reference([Vec<Written>; TOPICS.len()]);

/// What a restore promises for one topic.
#[derive(Debug)]
pub(super) struct Promise {
    pub(super) topic: usize,
    /// The last metadata entry of the point.
    pub(super) index: u64,
    /// From the log start in that metadata to the end in the point.
    pub(super) of_point: Range<i64>,
    /// Compaction may have removed records below this offset, for later ones that are below it too.
    pub(super) tiered_end: i64,
    /// With the later records: those that are not deleted, and that the broker counts as stored.
    pub(super) later: Option<Range<i64>>,
}

impl Reference {
    pub(super) fn append(
        &mut self,
        topic: usize,
        record: Record,
        index: u64,
        producer: Option<i64>,
    ) {
        self.0[topic].push(Written {
            record,
            index,
            state: producer.map_or(State::Plain, State::Open),
        });
    }

    pub(super) fn decide(&mut self, producer: i64, committed: bool, index: u64) {
        let state =
            if committed { State::Committed { index, marker: None } } else { State::Aborted };
        let open = self.0.iter_mut().flatten().filter(|it| it.state == State::Open(producer));
        open.for_each(|written| written.state = state);
    }

    /// The marker of the decision at `index` is at `offset`.
    pub(super) fn mark(&mut self, topic: usize, index: u64, offset: i64) {
        let unmarked = State::Committed { index, marker: None };
        for written in self.0[topic].iter_mut().filter(|written| written.state == unmarked) {
            written.state = State::Committed { index, marker: Some(offset) };
        }
    }

    /// An unclean election has lost the records and markers from `end` on.
    pub(super) fn truncate(&mut self, topic: usize, end: i64) {
        self.0[topic].retain(|written| written.record.offset < end);
        for written in &mut self.0[topic] {
            if matches!(written.state, State::Committed { marker: Some(at), .. } if at >= end) {
                written.state = State::Aborted;
            }
        }
    }

    /// Checks what a consumer with `read_committed` got from a restored log.
    pub(super) fn check(&self, promise: &Promise, delivered: &[Record]) -> Result<(), String> {
        let Promise { topic, of_point, tiered_end, later, .. } = promise;
        let all = &self.0[*topic];
        let is_visible = |written: &Written| match written.state {
            State::Plain => true,
            State::Committed { index, .. } => index <= promise.index,
            State::Open(_) | State::Aborted => false,
        };
        let last_delivered = delivered.last().map_or(0, |record| record.offset);
        let mut delivered = delivered.iter().peekable();
        for (at, written) in all.iter().enumerate() {
            let Record { offset, key, .. } = written.record;
            if written.index < promise.index && offset >= of_point.end {
                return Err(format!("the point ends before {written:?}"));
            }
            let supersedes = |it: &Written| {
                it.record.key == key && it.record.offset < *tiered_end && is_visible(it)
            };
            let is_obsolete = *topic == COMPACTED && all[at + 1..].iter().any(supersedes);
            let is_owed = of_point.contains(&offset)
                || later
                    .as_ref()
                    .is_some_and(|it| (it.start..it.end.max(last_delivered)).contains(&offset));
            let is_allowed = is_visible(written) && (is_owed || later.is_some());
            match delivered.next_if_eq(&&written.record) {
                Some(_) if !is_allowed => return Err(format!("{written:?} is delivered")),
                None if is_allowed && is_owed && !is_obsolete => {
                    return Err(format!("{written:?} is missing; next is {:?}", delivered.peek()));
                }
                _ => {}
            }
        }
        delivered.next().map_or(Ok(()), |extra| Err(format!("{extra:?} was not written there")))
    }
}
