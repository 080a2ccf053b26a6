//! `bucket`: a bucket with versions, from which deleted and overwritten objects are recovered.

mod cost;
mod key;
mod new_bucket;
mod recovery;
pub(super) mod site;

use anyhow::Result;
use strandline_harness::clouds::Store as _;
use strandline_harness::minio::Minio;

use super::tenants::eventually;
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "bucket",
    about: "a versioned bucket of MinIO: deleted and overwritten objects are recovered; its cost",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 120,
    needs: &[Need::Minio, Need::Python],
    inputs: &[],
    run,
};

fn run(run: &mut Run) -> Result<()> {
    let (dir, minio) = (&run.dir().to_owned(), &start_minio(run, "minio")?);
    run.check("every object is deleted, recovered and restored", recovery::everything(dir, minio));
    run.check("a running broker continues after a recovery", recovery::while_running(dir, minio));
    run.check("erased records stay erased", recovery::erased(dir, minio));
    run.check("a store that was left does not pass for the newest", recovery::moved(dir, minio));
    run.check("a recovery after an incomplete restore", recovery::too_late(dir, minio));
    run.check("a later cluster loses the prefix only on request", recovery::reused(dir, minio));
    run.check("the cost is that of all versions, and tails leave none", cost::run(dir, minio));
    run.check("a record from the future leaves the local disk", cost::future_record(dir, minio));
    run.check("false 404s raise no alarm", new_bucket::run(dir, minio));
    let with_kms = start_minio(run, "kms")?;
    run.check("a KMS key that is missing for a while", key::run(dir, with_kms));
    Ok(())
}

pub(super) fn start_minio(run: &Run, name: &str) -> Result<Minio> {
    let minio = Minio::start(&run.dir().join(name))?;
    // It listens before it serves.
    eventually(|| minio.create_bucket("first"))?;
    Ok(minio)
}
