//! The results of recent hashes.

use strandline_auth::ScramCredential;
use strandline_cache::BoundedCache;

const ENTRIES_MAX: usize = 16_384;

/// An HMAC of everything that a result depends on. Passwords themselves are never kept.
pub(super) type Fingerprint = [u8; 32];

pub(super) struct Cache(BoundedCache<Fingerprint, ScramCredential>);

impl Default for Cache {
    fn default() -> Self {
        Self(BoundedCache::new(ENTRIES_MAX))
    }
}

impl Cache {
    pub(super) fn get(&mut self, key: &Fingerprint) -> Option<ScramCredential> {
        self.0.get(key)
    }

    pub(super) fn insert(&mut self, key: Fingerprint, hashed: ScramCredential) {
        // Only the stored key is compared, and a client chooses the length of its salt.
        let hashed = ScramCredential { salt: Vec::new(), server_key: Vec::new(), ..hashed };
        self.0.insert(key, hashed, 1);
    }
}

impl std::fmt::Debug for Cache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("[hidden]")
    }
}

#[cfg(test)]
mod tests {
    use strandline_auth::ScramHash;
    use strandline_resources::random_bytes;

    use super::*;

    #[test]
    fn it_is_bounded_and_keeps_what_is_used() {
        let hashed = ScramCredential::generate(ScramHash::Sha256, "pw", 1);
        let mut cache = Cache::default();
        cache.insert([0; 32], hashed.clone());
        for _ in 0..2 * ENTRIES_MAX {
            cache.insert(random_bytes(), hashed.clone());
            assert!(cache.get(&[0; 32]).unwrap().is_same(&hashed));
            assert!(cache.0.weight() <= ENTRIES_MAX);
        }
    }
}
