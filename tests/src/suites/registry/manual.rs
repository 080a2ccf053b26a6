//! The commands of docs/operations/schemas.md, one block after the other in an empty directory.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::workspace;

use super::site::{Site, record_schema};

const PAGE: &str = "docs/operations/schemas.md";

pub(super) fn run(dir: &Path) -> Result<()> {
    let dir = dir.join("manual");
    let settings = [
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:ANONYMOUS"),
    ];
    let builder =
        settings.iter().fold(BrokerOptions::new(dir.join("data")), |builder, (name, value)| {
            builder.set(name, value)
        });
    let (site, old) =
        (Site::start(builder.allow_warnings())?, Site::start(BrokerOptions::new(dir.join("old")))?);
    old.run("topic create clicks")?;
    old.registry.register("clicks-value", &record_schema([1]))?;
    std::fs::create_dir_all(dir.join("bin"))?;
    std::os::unix::fs::symlink(workspace::broker_program()?, dir.join("bin/strandline"))?;
    let searched = format!("{}/bin:{}", dir.display(), std::env::var("PATH").unwrap_or_default());
    let shell = |block: &str| {
        let command =
            Broker::command_of("bash".as_ref()).args(["-e", "-o", "pipefail", "-c", block]);
        let command = command.env("XDG_CONFIG_HOME", &dir).env_remove("BOOTSTRAP_SERVERS");
        command
            .env("PATH", &searched)
            .dir(&dir)
            .output()
            .with_context(|| format!("```sh\n{block}```"))
    };
    // The page uses the default ports, which other suites may need.
    let (bootstrap, admin) = (site.broker.bootstrap(), site.broker.admin());
    shell(&format!(
        "strandline profile set here -b {bootstrap} --admin {admin}; strandline profile use here"
    ))?;
    let page = std::fs::read_to_string(workspace::root().join(PAGE))?;
    let page = page
        .replace("http://old-registry:8081", &old.url())
        .replace("old-kafka:9092", old.broker.bootstrap());
    for rest in page.split("```sh\n").skip(1) {
        let (block, after) = rest.split_once("```\n").context("a block has no end")?;
        let printed = shell(block)?;
        // A block of text directly after the commands shows the end of their output.
        if let Some((shown, _)) =
            after.strip_prefix("\n```text\n").and_then(|text| text.split_once("```"))
        {
            ensure!(printed.ends_with(shown), "{block}has printed\n{printed}and not\n{shown}");
        }
    }
    site.stop()?;
    old.stop()
}
