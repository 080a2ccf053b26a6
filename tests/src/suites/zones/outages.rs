//! A bucket that fails costs money, but causes no produce error and no change of the in-sync replicas.

use std::path::Path;

use anyhow::{Context as _, Result};
use strandline_harness::carriers::Route;

use super::bucket::Fault;
use super::site::Site;

pub(super) fn check(dir: &Path) -> Result<()> {
    let mut site = Site::start(dir)?;
    for fault in [Fault::Down, Fault::Silent, Fault::NoReads, Fault::WrongBytes] {
        site.undisturbed(|site, load| {
            site.wait_for_only(Route::Store, load)?;
            site.bucket.set_fault(Some(fault));
            site.wait_for_finding(true)?;
            site.wait_for_only(Route::Fallback, load)?;
            site.bucket.set_fault(None);
            site.wait_for_finding(false)
        })
        .with_context(|| format!("{fault:?}"))?;
    }
    site.compare_copies()?;
    site.cluster.stop()
}
