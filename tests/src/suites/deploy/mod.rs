//! `deploy`: what an operator does, done on machines with systemd: the package installed, three brokers from
//! docs/operations/README.md, three more by the script of the Terraform module, an upgrade, and the monitoring.

pub(super) mod cluster;
mod monitoring;
pub(super) mod packages;
mod rescue;

use std::path::Path;

use anyhow::{Context, Result, ensure};
use strandline_harness::workspace;

use self::cluster::Site;
use self::packages::Packages;
use super::terraform;
use crate::suite::{Class, Need, Run, Suite, When};
use crate::tidy::fenced_lines;

pub(crate) const SUITE: Suite = Suite {
    name: "deploy",
    about: "packages, three machines by hand and by Terraform's script, upgrade, monitoring",
    when: When::Changed,
    class: Class::Waiting,
    budget_seconds: 360,
    needs: &[Need::Root, Need::Git, Need::Minio, Need::Deployment],
    inputs: &["docs/operations", "packaging", "terraform"],
    run,
};

/// Number of the first machine that is set up by Terraform's script.
const FIRST_SCRIPTED: u8 = 11;

fn run(run: &mut Run) -> Result<()> {
    let packages = Packages::build(&run.dir().join("packages"), run.is_full())?;
    run.check("container image", packages.check_image(&run.dir().join("image")));
    run.check("systemd unit", packages::check_unit());
    run.check("alert rules", monitoring::check_rules());
    let site = Site::open(run.dir(), &packages)?;
    let module = terraform::check(run)?;
    let rendered = site.render(&module, "terraform", serde_json::json!({}), "")?;
    if let Some(machines) = run.attempt("three brokers by the README", by_hand(&site)) {
        run.check("upgrade", cluster::upgrade(&site, &machines, &packages));
        run.check("stop and start", cluster::stop_and_start(&machines));
    }
    let machines = run.attempt(
        "three brokers by Terraform's script",
        site.run_scripts(FIRST_SCRIPTED, &rendered),
    );
    if let Some(mut machines) = machines {
        run.check("the security group", cluster::firewall(&site, &machines));
        run.check("history in the bucket", cluster::tiering(&site, &machines));
        run.check("monitoring", monitoring::check(run.dir(), &site, &machines));
        let replaced =
            cluster::replace(&site, FIRST_SCRIPTED, &mut machines, &rendered[0], "history");
        run.check("a broker that Terraform replaces", replaced);
        run.check("two of three instances are stopped", rescue::two_stopped(&machines));
    }
    run.check("a secured broker is replaced", rescue::secured(run.dir(), &site, &module));
    Ok(())
}

/// The lines of the operator's page, on three machines at once.
fn by_hand(site: &Site) -> Result<Vec<strandline_harness::machine::Machine>> {
    let readme = operations("README.md")?;
    let config =
        block(&readme, "toml")?.replace("\"s3://my-bucket/", &format!("\"{}", site.store("hand")));
    let config: String = config.lines().map(|line| site.complete(line) + "\n").collect();
    let install = block(&readme, "sh")?;
    let machines = site.boot(1, |machine| {
        site.mount_disk(machine)?;
        machine.write("/etc/strandline/strandline.toml", config.as_str())?;
        machine.write("/tmp/strandline.deb", std::fs::read(site.package())?)?;
        machine.run(&install).output().map(drop)
    })?;
    let rest = readme.split_once(&install).context("the block is in the page")?.1;
    let mut shown = String::new();
    for line in fenced_lines(&format!("```sh{}", rest.split_once("```sh").context("a block")?.1)) {
        if !line.starts_with("strandline") && !line.starts_with("echo") {
            break;
        }
        shown += &machines[0].run(&line).output().with_context(|| format!("`{line}`"))?;
    }
    ensure!(shown.matches(" up ").count() == 3, "three brokers are up: {shown}");
    ensure!(shown.lines().any(|line| line == "hello"), "the record is read: {shown}");
    cluster::check_replicas(&machines[2], "orders")?;
    Ok(machines)
}

/// A file of docs/operations.
fn operations(name: &str) -> Result<String> {
    let path: &Path = &workspace::root().join("docs/operations").join(name);
    std::fs::read_to_string(path).with_context(|| format!("failed to read `{}`", path.display()))
}

/// The first fenced block of a language, without its indentation.
fn block(markdown: &str, language: &str) -> Result<String> {
    let begin = format!("```{language}\n");
    let (before, rest) = markdown.split_once(&begin).context("there is no such block")?;
    let indentation = before.len() - before.trim_end_matches(' ').len();
    let lines = rest.lines().take_while(|line| !line.trim_start().starts_with("```"));
    Ok(lines.map(|line| line.get(indentation..).unwrap_or_default().to_owned() + "\n").collect())
}
