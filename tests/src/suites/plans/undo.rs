//! The restore points for undos: dry runs make none, and each tenant has a share of its own.

use anyhow::{Context as _, Result, ensure};

use crate::shared::undo_points::undo_points;
use crate::suite::Run;
use crate::suites::tenants::site::{Site, Store, eventually};

/// The points that a tenant may have.
const SHARE: usize = 20;

const USED_UP: &str = "your share of those is used up";

pub(super) fn run(run: &mut Run) -> Result<()> {
    let site = Site::start(&run.dir().join("undo"), 1, Store::Directory, &[])?;
    for tenant in ["acme", "beta"] {
        site.create_tenant(tenant, None)?;
        eventually(|| command(&site, tenant, "topic create logs -p 1 --if-not-exists"))?;
    }
    run.check("dry runs make no restore point", dry_runs(&site));
    run.check("a tenant beyond its share is told so, and hurts no other", share(&site));
    Ok(())
}

/// All that a command of a tenant's administrator prints. It must succeed.
fn command(site: &Site, tenant: &str, words: &str) -> Result<String> {
    Ok(site.client(&format!("{tenant}/admin"), words)?.finish()?.succeeded()?.all())
}

fn produce(site: &Site, tenant: &str) -> Result<()> {
    let produce = site.client(&format!("{tenant}/admin"), "produce logs")?;
    produce.input("one\ntwo\n").output().map(drop)
}

fn count(site: &Site) -> Result<usize> {
    undo_points(&site.dir.join("store"))
}

fn dry_runs(site: &Site) -> Result<()> {
    produce(site, "beta")?;
    let file = site.dir.join("nothing.yaml");
    std::fs::write(&file, "topics: {}\n")?;
    let apply = format!("apply --file {} --prune --dry-run", file.display());
    let mut said = Vec::new();
    for words in ["empty logs", "delete logs", "alter logs --set cleanup.policy=compact"] {
        said.push(command(site, "beta", &format!("topic {words} --dry-run"))?);
    }
    for words in [&apply, "topic delete logs --erase --dry-run"] {
        said.push(site.admin("beta/admin", words)?.finish()?.succeeded()?.all());
    }
    ensure!(said.iter().all(|said| said.contains("2 of 2 offsets")), "{said:#?}");
    ensure!(count(site)? == 0, "the dry runs have made {} points", count(site)?);
    Ok(())
}

fn share(site: &Site) -> Result<()> {
    for number in 0..SHARE {
        produce(site, "beta")?;
        let said = command(site, "beta", "topic empty logs")?;
        ensure!(said.contains("brings them back"), "deletion {number}: {said}");
    }
    produce(site, "beta")?;
    for words in ["topic empty logs --dry-run", "topic empty logs"] {
        let said = command(site, "beta", words)?;
        ensure!(said.contains(USED_UP), "`{words}` says: {said}");
    }
    ensure!(site.client("beta/admin", "consume logs")?.output()?.is_empty(), "it has not deleted");
    ensure!(count(site)? == SHARE, "the store has {} points for undos", count(site)?);

    produce(site, "acme")?;
    let promise = command(site, "acme", "topic empty logs")?;
    ensure!(promise.contains("brings them back") && count(site)? == SHARE + 1, "{promise}");
    let undo = promise.split('`').nth(1).context("no command")?;
    site.admin("acme/admin", undo.trim_start_matches("strandline "))?.output()?;
    let back = eventually(|| site.client("acme/admin", "consume logs-recovered")?.output())?;
    ensure!(back == "one\ntwo\n", "the undo has brought back `{back}`");
    Ok(())
}
