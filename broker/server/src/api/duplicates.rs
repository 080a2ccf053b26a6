//! Keys that a request repeats.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;

use strandline_resources::TimeSlice;

/// Kafka refuses repeated keys with one error: handlers remove a key when they reach
/// it, and skip keys that are gone.
pub(super) async fn count_occurrences<K: Eq + Hash>(keys: Vec<K>) -> HashMap<K, usize> {
    let mut times = HashMap::new();
    let mut slice = TimeSlice::begin();
    for key in keys {
        *times.entry(key).or_default() += 1;
        slice.step().await;
    }
    times
}

/// Keeps the first of equal keys.
pub(super) fn deduplicate<K: Eq + Hash + Clone>(mut keys: Vec<K>) -> Vec<K> {
    let mut seen = HashSet::new();
    keys.retain(|key| seen.insert(key.clone()));
    keys
}
