//! Tracks the usage of quota entities in bounded memory.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;

/// Entities of one owner whose use is counted. Client ids are free to choose.
pub(super) const ENTITIES_MAX: usize = 10_000;

/// The entry that all further entities of an owner share.
const SHARED: u64 = 0;

/// Stands for an entity.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Key {
    /// The party that can create such entities, tracked so that it cannot use up the room of
    /// others.
    pub(super) owner: u64,
    pub(super) entity: u64,
}

/// One `T` for each entity that was active lately.
#[derive(Debug, Default)]
pub(super) struct Usage<T> {
    table: Mutex<Table<T>>,
}

#[derive(Debug, Default)]
struct Table<T> {
    owners: HashMap<u64, HashMap<u64, Entry<T>>>,
    swept: Duration,
}

#[derive(Debug, Default)]
struct Entry<T> {
    /// When it is as good as new.
    expires: Duration,
    value: T,
}

impl<T: Default> Usage<T> {
    /// Changes the entry of an entity. `change` answers how long the entity has to pause; `span` later nothing of its use
    /// counts any more.
    pub(super) fn change(
        &self,
        key: Key,
        now: Duration,
        span: Duration,
        change: impl FnOnce(&mut T) -> Duration,
    ) -> Duration {
        let mut table = self.table.lock();
        if now.saturating_sub(table.swept) >= span {
            table.swept = now;
            table.owners.retain(|_, entities| {
                entities.retain(|_, entry| entry.expires > now);
                !entities.is_empty()
            });
        }
        let entities = table.owners.entry(key.owner).or_default();
        let has_room = entities.len() < ENTITIES_MAX || entities.contains_key(&key.entity);
        let entry = entities.entry(if has_room { key.entity } else { SHARED }).or_default();
        let pause = change(&mut entry.value);
        entry.expires = now.saturating_add(pause).saturating_add(span);
        pause
    }

    /// How many entities are counted.
    pub(super) fn len(&self) -> usize {
        self.table.lock().owners.values().map(HashMap::len).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SPAN: Duration = Duration::from_secs(10);

    /// Counts a use. Answers how many there were.
    fn count(usage: &Usage<u64>, owner: u64, entity: u64, seconds: u64) -> u64 {
        let mut uses = 0;
        usage.change(Key { owner, entity }, Duration::from_secs(seconds), SPAN, |count| {
            *count += 1;
            uses = *count;
            Duration::ZERO
        });
        uses
    }

    #[test]
    fn entities_without_room_share_one_entry_until_others_are_idle() {
        let usage = Usage::default();
        let entities = ENTITIES_MAX as u64;
        for entity in 1..=entities {
            assert_eq!(count(&usage, 1, entity, 15), 1);
        }
        assert_eq!(
            (count(&usage, 1, entities + 1, 16), count(&usage, 1, entities + 2, 16)),
            (1, 2)
        );
        assert_eq!(count(&usage, 1, 7, 16), 2);
        assert_eq!(usage.len(), ENTITIES_MAX + 1);
        assert_eq!(count(&usage, 1, entities + 1, 25), 1);
        assert_eq!(usage.len(), 3);
    }

    #[test]
    fn others_keep_their_room() {
        let usage = Usage::default();
        for entity in 1..=2 * ENTITIES_MAX as u64 {
            count(&usage, 1, entity, 15);
        }
        for entity in 1..100 {
            assert_eq!(count(&usage, 2, entity, 15), 1);
        }
    }

    #[test]
    fn a_debt_is_not_forgotten() {
        let usage: Usage<u64> = Usage::default();
        let key = |entity| Key { owner: 1, entity };
        let owe = |_: &mut u64| Duration::from_secs(100);
        usage.change(key(1), Duration::from_secs(15), SPAN, owe);
        count(&usage, 1, 2, 110);
        assert_eq!(usage.len(), 2);
        count(&usage, 1, 2, 125);
        assert_eq!(usage.len(), 1);
    }
}
