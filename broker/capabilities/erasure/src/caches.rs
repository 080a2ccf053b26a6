//! The one list of a broker's caches. Every pass of an erasure and of `forget` empties those that hold
//! records. `tests/run tidy` fails for a cache whose file is not named here.
//!
//! | cache | holds | emptied by |
//! |---|---|---|
//! | `tiering/src/cache/current.rs`, `tiering/src/cache/foyer_cache.rs` | chunks of objects | [`Caches::clear`] |
//! | `broker/kafka/replica/src/read/originals_cache.rs` | unpacked batches | [`Caches::clear`] |
//! | `broker/log/src/store/tail.rs` | the newest groups of the journal | the purge of the journal |
//!
//! These hold no records:
//!
//! | cache | holds |
//! |---|---|
//! | `broker/capabilities/registry/src/catalog.rs` | parsed schemas |
//! | `broker/kafka/replica/src/tier/disk_cache.rs` | the sizes of local segments |
//! | `broker/kafka/security/src/password_checks/cache.rs` | the results of logins |
//! | `broker/log/src/partition/epochs.rs` | the offsets of leader epochs |
//! | `broker/log/src/store/footer_cache.rs` | the indexes of journal files |
//! | `broker/server/src/api/fetch/session.rs` | the positions of consumers |
//! | `tiering/src/read/chunk_reader.rs` | the keys of chunks that have bypassed the chunk cache |
//! | `tiering/src/read/footer_reader.rs` | the indexes of objects |
//! | `tiering/src/read/manifest_reader.rs` | manifests |
//! | `tiering/src/store/credential_cache.rs` | credentials for the bucket |
//! | `tiering/src/tier/replacing.rs` | the offset of the first record of objects |

use std::path::Path;
use std::sync::Arc;

use strandline_replica::read::Originals;
use strandline_tiering::Tier;
use strandline_tiering::cache::remove_directory;

/// The caches that hold records.
#[derive(Debug)]
pub struct Caches {
    /// Has the chunk cache.
    pub tier: Option<Arc<Tier>>,
    /// Has the originals of packed batches.
    pub originals: Originals,
}

impl Caches {
    /// Empties all of them, and a chunk cache in `data_dir` that only an earlier configuration has used.
    pub(crate) async fn clear(&self, data_dir: &Path) -> Result<(), String> {
        let Self { tier, originals } = self;
        let mut cleared = Ok(());
        if let Some(tier) = tier {
            cleared = tier.clear_cache().await;
        }
        if tier.as_ref().is_none_or(|tier| tier.options().chunk_cache.files.is_none()) {
            cleared = cleared.and(remove_directory(data_dir.join("chunk-cache")).await);
        }
        // Last, because the reads that the tier has waited for add to it.
        originals.clear();
        cleared.map_err(|error| format!("cannot empty the directory chunk-cache: {error}"))
    }
}
