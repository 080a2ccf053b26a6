//! The results of recent hashes.

use std::collections::HashMap;

use strandline_auth::ScramCredential;

/// Entries in each of the two generations.
const GENERATION_MAX: usize = 8_192;

/// An HMAC of everything that a result depends on. Passwords themselves are never kept.
pub(super) type Fingerprint = [u8; 32];

/// Forgets the entries that were not used during a whole generation.
#[derive(Default)]
pub(super) struct Cache {
    young: HashMap<Fingerprint, ScramCredential>,
    old: HashMap<Fingerprint, ScramCredential>,
}

impl Cache {
    pub(super) fn get(&mut self, key: &Fingerprint) -> Option<ScramCredential> {
        if let Some(hashed) = self.old.remove(key) {
            self.insert(*key, hashed);
        }
        self.young.get(key).cloned()
    }

    pub(super) fn insert(&mut self, key: Fingerprint, hashed: ScramCredential) {
        if self.young.len() >= GENERATION_MAX {
            self.old = std::mem::take(&mut self.young);
        }
        // Only the stored key is compared, and a client chooses the length of its salt.
        self.young
            .insert(key, ScramCredential { salt: Vec::new(), server_key: Vec::new(), ..hashed });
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
        for _ in 0..3 * GENERATION_MAX {
            cache.insert(random_bytes(), hashed.clone());
            assert!(cache.get(&[0; 32]).unwrap().is_same(&hashed));
            assert!(cache.young.len() + cache.old.len() <= 2 * GENERATION_MAX);
        }
    }
}
