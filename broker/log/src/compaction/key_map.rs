//! The last offset of every key, in a fixed amount of memory and, if allowed, in a file.

use std::hash::{BuildHasher, Hasher, RandomState};
use std::io;
use std::path::PathBuf;

use siphasher::sip128::{Hasher128, SipHasher13};

use super::spilled_keys::SpilledKeys;

/// A slot: 128 bits of hash, and the offset plus one; 0 is a free slot.
pub(super) type Slot = [u64; 3];

/// Of so many slots, in tenths, no more are used.
pub(super) const LOAD_TENTHS: usize = 8;

/// A key, as a map knows it.
#[derive(Clone, Copy, Debug)]
pub struct KeyHash([u64; 2]);

/// Takes a key in pieces, so that none is held whatever its size.
#[derive(Clone, Copy, Debug)]
pub(super) struct KeyHasher(SipHasher13);

impl KeyHasher {
    /// Takes the next bytes of the key.
    pub(super) fn write(&mut self, piece: &[u8]) {
        self.0.write(piece);
    }

    /// The hash of the whole key.
    pub(super) fn finish(&self) -> KeyHash {
        let hash = self.0.finish128();
        KeyHash([hash.h1, hash.h2])
    }
}

/// Maps keys to offsets by a hash of 128 bits: that two keys share one does not happen by chance, and a key of the
/// process's own keeps others from making it happen.
#[derive(Debug)]
pub struct KeyMap {
    slots: Vec<Slot>,
    len: usize,
    secret: (u64, u64),
    /// The keys that found no room in memory.
    spilled: Option<SpilledKeys>,
}

impl KeyMap {
    /// A map for up to `keys` keys that takes at most `bytes_max` of memory.
    #[must_use]
    pub fn new(bytes_max: usize, keys: u64) -> Self {
        let slots = slots_for(keys, bytes_max as u64).try_into().unwrap_or(usize::MAX);
        let secret = || RandomState::new().build_hasher().finish();
        Self { slots: vec![[0; 3]; slots], len: 0, secret: (secret(), secret()), spilled: None }
    }

    /// Lets up to `keys` further keys take at most `bytes_max` in an unnamed file in `dir`. The file
    /// is created when the memory is full.
    #[must_use]
    pub fn spilling_to(self, dir: PathBuf, bytes_max: u64, keys: u64) -> Self {
        Self { spilled: Some(SpilledKeys::new(dir, slots_for(keys, bytes_max))), ..self }
    }

    /// Checks that all answers so far were right.
    ///
    /// # Errors
    /// If the file could not be read, or has lost a write.
    pub fn check(&self) -> io::Result<()> {
        self.spilled.as_ref().map_or(Ok(()), SpilledKeys::check)
    }

    /// Number of keys.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len + self.spilled.as_ref().map_or(0, SpilledKeys::len)
    }

    /// Whether there is no key.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// What makes hashes of keys for this map.
    pub(super) fn hasher(&self) -> KeyHasher {
        KeyHasher(SipHasher13::new_with_keys(self.secret.0, self.secret.1))
    }

    /// The slot of a key, or the free one where it belongs.
    fn slot(&self, hash: [u64; 2]) -> usize {
        let slots = self.slots.len() as u64;
        let mut at = usize::try_from(hash[0] % slots).unwrap_or(0);
        while self.slots[at][2] != 0 && self.slots[at][..2] != hash {
            at = (at + 1) % self.slots.len();
        }
        at
    }

    /// Notes an offset of a key unless a later one is known. False if there is no room for another key.
    pub fn insert(&mut self, KeyHash(hash): KeyHash, offset: i64) -> bool {
        let at = self.slot(hash);
        let noted = offset.unsigned_abs() + 1;
        if self.slots[at][2] == 0 {
            if (self.len + 1) * 10 > self.slots.len() * LOAD_TENTHS {
                return self.spilled.as_mut().is_some_and(|file| file.insert(hash, noted));
            }
            self.len += 1;
        }
        self.slots[at] = [hash[0], hash[1], self.slots[at][2].max(noted)];
        true
    }

    /// Whether a later offset than this one is known of a key.
    #[must_use]
    pub fn supersedes(&self, KeyHash(hash): KeyHash, offset: i64) -> bool {
        let noted = match (self.slots[self.slot(hash)][2], &self.spilled) {
            (0, Some(file)) => file.get(hash),
            (noted, _) => noted,
        };
        noted > offset.unsigned_abs() + 1
    }
}

fn slots_for(keys: u64, bytes_max: u64) -> u64 {
    let wanted = keys.saturating_add(1).saturating_mul(10) / LOAD_TENTHS as u64 + 1;
    wanted.min(bytes_max / size_of::<Slot>() as u64).max(2)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hash(map: &KeyMap, key: i64) -> KeyHash {
        let mut hasher = map.hasher();
        hasher.write(&key.to_be_bytes());
        hasher.finish()
    }

    #[test]
    fn the_last_offset_of_each_key_counts_until_the_map_is_full() {
        let mut map = KeyMap::new(24 * 100, 1_000);
        let mut known = 0_i64;
        while map.insert(hash(&map, known), known) {
            known += 1;
        }
        assert_eq!((map.len(), known), (80, 80));
        let seven = hash(&map, 7);
        assert!(map.insert(seven, 500) && map.insert(seven, 400));
        assert!(map.supersedes(seven, 499) && !map.supersedes(seven, 500));
        assert!(!map.supersedes(hash(&map, 8), 8) && !map.supersedes(hash(&map, 99), 0));
    }

    #[test]
    fn a_map_is_no_larger_than_its_keys() {
        let mut map = KeyMap::new(1 << 30, 3);
        assert!(map.slots.len() < 10 && map.is_empty());
        assert!((0..3).all(|key| map.insert(hash(&map, key), 0)));
    }
}
