//! The end of every command that copies from or to the object store: its report and its exit status
//! follow from one [`CopyOutcome`].

use anyhow::{Result, bail};
use strandline_admin_api::types::CopyOutcome;

use super::output::note;

/// Says what the `copy`, such as "clone", lacks. It fails with the `advice` unless the copy has all
/// records that were promised.
pub(super) fn conclude(outcome: &CopyOutcome, copy: &str, advice: &str) -> Result<()> {
    outcome.gaps.iter().for_each(|gap| note(&gap.detail));
    match outcome.failure(copy) {
        Some(failure) => bail!("{failure}. {advice}"),
        None => Ok(()),
    }
}
