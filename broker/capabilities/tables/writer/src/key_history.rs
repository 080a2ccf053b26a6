//! Applies a record to the state of its key. No I/O.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};

use crate::risks::Risks;
use crate::row_key::RowKey;
use crate::task::Blocked;
use crate::version::{Kind, Version};

const CONTRADICTION: &str = "a key has events in two partitions, and the newer one has the lower \
    position in the database's log. If the database has failed over or was replaced, set \
    table.upsert.order=time. Otherwise, set table.upsert.order=position";

/// A transaction's marker can come between a deletion event and its tombstone.
const TOMBSTONE_DISTANCE_MAX: i64 = 2;

/// What an upsert table knows about the order of its records, apart from the state of each key.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct KeyHistory {
    /// `table.upsert.order`, once it has decided between two events.
    pub(crate) orders_by_time: Option<bool>,
    /// By partition, the last record, if that was the event of a deletion.
    deletions: BTreeMap<i32, (RowKey, Version)>,
    pub(crate) risks: Risks,
}

/// A record, or what the records of a key have left.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct KeyState {
    pub(crate) version: Version,
    pub(crate) has_row: bool,
}

impl KeyHistory {
    /// The key's next state, whose row is that of `record`; `None` if nothing changes.
    pub(crate) fn apply(
        &mut self,
        (key, record): (RowKey, KeyState),
        state: Option<KeyState>,
        orders_by_time: Option<bool>,
    ) -> Result<Option<KeyState>> {
        let (version, current) = (self.version_of(key, record), state.map(|of| of.version));
        // After a rewind, the topic is read again.
        let is_applied =
            |of: Version| of.partition == version.partition && of.offset >= version.offset;
        if current.is_some_and(is_applied) || self.risks.is_decided(key, version) {
            return Ok(None);
        }
        if current.is_some_and(|current| version.contradicts(current)) {
            ensure!(orders_by_time.is_some(), Blocked(CONTRADICTION.to_owned()));
            self.orders_by_time = orders_by_time;
        }
        // Without the setting both orders agree here, and only times survive a failover.
        let by_time = orders_by_time.unwrap_or(true);
        let next = current.map_or(Some(version), |current| version.after(current, by_time));
        self.risks.observe((key, version), [current, next], by_time);
        Ok(match (next, state) {
            (Some(version), _) => Some(KeyState { version, ..record }),
            // A tombstone is later than each event that it deletes, whichever was read first.
            (None, Some(KeyState { version: own, has_row: false })) if !own.is_event => {
                let version = Version { source: own.max(version, by_time).source, ..own };
                (version != own).then_some(KeyState { version, has_row: false })
            }
            (None, _) => None,
        })
    }

    /// Debezium follows a deletion with a tombstone, which has no position of its own.
    fn version_of(&mut self, key: RowKey, KeyState { version, has_row }: KeyState) -> Version {
        if version.source.kind == Kind::Deletion {
            self.deletions.insert(version.partition, (key, version));
        } else if let Some((deleted, event)) = self.deletions.remove(&version.partition)
            && (deleted, has_row) == (key, false)
            && version.offset - event.offset <= TOMBSTONE_DISTANCE_MAX
        {
            return Version { is_event: true, source: event.source, ..version };
        }
        version
    }

    /// For a table that replaces this one, and is built from nothing.
    pub(crate) fn for_rebuild(self) -> Self {
        Self { risks: self.risks.for_rebuild(), ..Self::default() }
    }

    /// The topic has lost the records from `ends` on, and is about to be read again.
    pub(crate) fn rewind(&mut self, ends: &[i64]) {
        self.deletions.clear();
        self.risks.rewind(ends);
    }
}
