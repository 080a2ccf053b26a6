//! The first commands of docs/operations/tables.md, in an empty directory.

use anyhow::{Context as _, Result, ensure};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::{tools, workspace};

use super::Setting;

const PAGE: &str = "docs/operations/tables.md";

pub(super) fn run(Setting { dir, .. }: Setting<'_>) -> Result<()> {
    let page = std::fs::read_to_string(workspace::root().join(PAGE))?;
    let (block, after) = page
        .split("```sh\n")
        .nth(1)
        .and_then(|rest| rest.split_once("```\n"))
        .context("no commands")?;
    let shown = after
        .strip_prefix("\n```text\n")
        .and_then(|text| text.split_once("```"))
        .context("no output")?
        .0;
    let (first, rest) = block.split_once('\n').context("one command")?;
    ensure!(
        first.starts_with("strandline dev")
            && block.lines().filter(|line| !line.starts_with(' ')).count() == 5,
        "{block}"
    );
    // The page uses the default ports, which other suites may need.
    let mut broker = BrokerOptions::new(dir.join("data")).start()?;
    let bin = dir.join("bin");
    std::fs::create_dir(&bin)?;
    std::os::unix::fs::symlink(workspace::broker_program()?, bin.join("strandline"))?;
    tools::duckdb_shell(&bin.join("duckdb"))?;
    let (bootstrap, admin) = (broker.bootstrap(), broker.admin());
    let script = format!(
        "strandline profile set here -b {bootstrap} --admin {admin}; strandline profile use here\n{rest}"
    );
    let shell =
        Broker::command_of("bash".as_ref()).args(["-e", "-o", "pipefail", "-c", &script]).dir(dir);
    let searched = format!("{}:{}", bin.display(), std::env::var("PATH").unwrap_or_default());
    let printed = shell
        .env("XDG_CONFIG_HOME", dir)
        .env_remove("BOOTSTRAP_SERVERS")
        .env("PATH", searched)
        .output()?;
    ensure!(printed.ends_with(shown), "{block}has printed\n{printed}and not\n{shown}");
    broker.stop()
}
