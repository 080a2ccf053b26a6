//! Keeps a cluster whose metadata is older than the store from writing there, so that the records
//! of two histories are never joined.

use tokio::sync::watch;

use super::Tier;
use crate::error::TierError;

/// How the metadata relates to the history in the store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lineage {
    /// They have not been compared since the broker started.
    Unchecked,
    /// The store has nothing that the cluster does not know.
    Current,
    /// The store has a newer history.
    Behind,
}

impl Tier {
    /// The result of the last comparison. Uploads and deletions need [`Lineage::Current`], which a
    /// tier has until the broker sets another.
    pub fn lineage(&self) -> Lineage {
        *self.lineage.borrow()
    }

    /// Sets the result of a comparison.
    pub fn set_lineage(&self, lineage: Lineage) {
        self.lineage.send_if_modified(|known| std::mem::replace(known, lineage) != lineage);
    }

    pub(crate) fn watch_lineage(&self) -> watch::Receiver<Lineage> {
        self.lineage.subscribe()
    }

    pub(super) fn check_not_behind(&self) -> Result<(), TierError> {
        if self.lineage() == Lineage::Behind { Err(TierError::StoreAhead) } else { Ok(()) }
    }

    /// Waits for the first comparison.
    ///
    /// # Errors
    /// `StoreAhead` if that is its result, and `Metadata` if it takes too long.
    pub async fn wait_for_lineage(&self) -> Result<(), TierError> {
        if self.lineage() == Lineage::Unchecked {
            let mut lineage = self.watch_lineage();
            let checked = async { lineage.wait_for(|is| *is != Lineage::Unchecked).await.is_ok() };
            if tokio::time::timeout(self.options.request_timeout, checked).await.is_err() {
                let reason = "the object store has not been compared with it yet";
                return Err(TierError::Metadata(reason.to_owned()));
            }
        }
        self.check_not_behind()
    }
}
