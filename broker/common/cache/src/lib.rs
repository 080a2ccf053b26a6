//! A cache in memory whose entries have weights, such as their sizes.

use std::hash::Hash;

use lru::LruCache;

/// Evicts the least recently used entries when their total weight exceeds its capacity.
#[derive(Debug)]
pub struct BoundedCache<K: Eq + Hash, V> {
    capacity: usize,
    weight: usize,
    entries: LruCache<K, (V, usize)>,
}

impl<K: Eq + Hash, V: Clone> BoundedCache<K, V> {
    /// An empty cache.
    #[must_use]
    pub fn new(capacity: usize) -> Self {
        Self { capacity, weight: 0, entries: LruCache::unbounded() }
    }

    /// The total weight of its entries.
    #[must_use]
    pub fn weight(&self) -> usize {
        self.weight
    }

    /// The value of a key, which becomes the most recently used one.
    pub fn get(&mut self, key: &K) -> Option<V> {
        self.entries.get(key).map(|(value, _)| value.clone())
    }

    /// Replaces the entry of a key. A value that alone exceeds the capacity is not kept.
    pub fn insert(&mut self, key: K, value: V, weight: usize) {
        self.remove(&key);
        if weight <= self.capacity {
            self.weight += weight;
            self.entries.put(key, (value, weight));
            self.evict();
        }
    }

    /// Removes the entry of a key, if there is one.
    pub fn remove(&mut self, key: &K) {
        self.weight -= self.entries.pop(key).map_or(0, |(_, weight)| weight);
    }

    /// Changes the capacity, and evicts what no longer fits.
    pub fn resize(&mut self, capacity: usize) {
        self.capacity = capacity;
        self.evict();
    }

    fn evict(&mut self) {
        while self.weight > self.capacity
            && let Some((_, (_, weight))) = self.entries.pop_lru()
        {
            self.weight -= weight;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weight_is_bounded_and_the_least_used_goes_first() {
        let mut cache = BoundedCache::new(100);
        cache.insert(1, 'a', 40);
        cache.insert(2, 'b', 40);
        assert_eq!(cache.get(&1), Some('a'));
        cache.insert(3, 'c', 40);
        assert_eq!((cache.get(&1), cache.get(&2), cache.get(&3)), (Some('a'), None, Some('c')));
        cache.insert(4, 'd', 101);
        assert_eq!(cache.get(&4), None);
        cache.insert(1, 'e', 10);
        assert_eq!((cache.get(&1), cache.weight()), (Some('e'), 50));
        cache.resize(49);
        assert_eq!((cache.get(&3), cache.weight()), (None, 10));
    }
}
