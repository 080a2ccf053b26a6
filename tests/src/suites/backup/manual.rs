//! The settings and commands that the manual gives for three brokers.

use anyhow::{Context, Result};
use strandline_harness::workspace;

/// The page with the configuration file, and the one with the steps of a restore.
pub(super) const PAGES: [&str; 2] = ["docs/operations/README.md", "docs/operations/backup.md"];

/// Where the manual keeps the configuration file.
pub(crate) const CONFIG_FILE: &str = "/etc/strandline/strandline.toml";

/// The names and values in the configuration file.
pub(crate) fn settings() -> Result<Vec<(String, String)>> {
    let section = section(PAGES[0], "Three brokers with a bucket")?;
    let file = section.split("```").find_map(|block| block.strip_prefix("toml"));
    let pairs =
        file.context("no configuration file")?.lines().filter_map(|line| line.split_once('='));
    let plain = |text: &str| text.trim().trim_matches('"').to_owned();
    Ok(pairs.map(|(name, value)| (plain(name), plain(value))).collect())
}

/// The arguments of each `strandline` command in the steps of a restore, in their order.
pub(super) fn restore_commands() -> Result<Vec<String>> {
    let section = section(PAGES[1], "Restore three brokers")?;
    let commands = section.split('`').filter_map(|span| span.strip_prefix("strandline "));
    Ok(commands.map(str::to_owned).collect())
}

fn section(page: &str, heading: &str) -> Result<String> {
    let text = std::fs::read_to_string(workspace::root().join(page))?;
    let (_, rest) = text
        .split_once(&format!("# {heading}\n"))
        .with_context(|| format!("{page} has no section \"{heading}\""))?;
    Ok(rest.split("\n#").next().unwrap_or(rest).to_owned())
}
