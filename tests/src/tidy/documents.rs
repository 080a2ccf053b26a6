//! What documents repeat from the code must agree with it.

use anyhow::{Context, Result};
use strandline_harness::workspace;

/// The commands of README.md that a newcomer runs, and that the suite `quickstart` runs.
pub(crate) fn commands() -> Result<Vec<String>> {
    let readme = std::fs::read_to_string(workspace::root().join("README.md"))
        .context("failed to read `README.md`")?;
    let fenced = fenced_lines(&readme);
    let mut complaints = Vec::new();
    for command in ["cargo run -- dev", "cargo test"] {
        if !fenced.iter().any(|line| line == command) {
            complaints.push(format!("README.md has no fenced line `{command}`"));
        }
    }
    Ok(complaints)
}

/// mdBook builds only the pages that the table of contents lists.
pub(crate) fn contents() -> Result<Vec<String>> {
    let contents = std::fs::read_to_string(workspace::root().join("docs/SUMMARY.md"))?;
    let files = workspace::tracked_files()?;
    let pages =
        files.iter().filter_map(|path| path.to_str()?.strip_prefix("docs/")?.strip_suffix(".md"));
    let is_missing = |page: &&str| {
        !["SUMMARY", "adr/0000-template"].contains(page)
            && !contents.contains(&format!("({page}.md)"))
    };
    Ok(pages.filter(is_missing).map(|page| format!("add {page}.md to docs/SUMMARY.md")).collect())
}

/// The description of the protocol between brokers has a row for every service.
pub(crate) fn services() -> Result<Vec<String>> {
    let page = std::fs::read_to_string(workspace::root().join("docs/formats/transport.md"))?;
    let code = std::fs::read_to_string(workspace::root().join("transport/src/services.rs"))?;
    let (_, list) = code.split_once("pub enum Service {").context("no list of services")?;
    let lines = list.lines().take_while(|line| *line != "}");
    let services = lines.filter_map(|line| line.trim_matches([' ', ',']).split_once(" = "));
    let rows = services.map(|(name, number)| format!("| {number} `{name}` |"));
    let missing = rows.filter(|row| !page.contains(row));
    Ok(missing.map(|row| format!("add the row {row} to docs/formats/transport.md")).collect())
}

/// The chart and the compose files name the image of this version.
pub(crate) fn version() -> Result<Vec<String>> {
    let mut complaints = Vec::new();
    for (path, before) in [
        ("packaging/helm/strandline/Chart.yaml", "appVersion: "),
        ("packaging/compose/compose.yaml", "strandline:"),
        ("packaging/compose/cluster.yaml", "strandline:"),
    ] {
        let wanted = format!("{before}{}", env!("CARGO_PKG_VERSION"));
        if !std::fs::read_to_string(workspace::root().join(path))?.contains(&wanted) {
            complaints.push(format!("{path} lacks `{wanted}`"));
        }
    }
    Ok(complaints)
}

/// Lines within fenced blocks, without prompts and comments.
pub(crate) fn fenced_lines(markdown: &str) -> Vec<String> {
    let mut lines = Vec::new();
    let mut is_fenced = false;
    for line in markdown.lines() {
        if line.trim_start().starts_with("```") {
            is_fenced = !is_fenced;
        } else if is_fenced {
            let line = line.trim().trim_start_matches("$ ");
            let command = line.split(" #").next().unwrap_or_default().trim();
            if !command.is_empty() && !command.starts_with('#') {
                lines.push(command.to_owned());
            }
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fenced_lines_drop_prompts_and_comments() {
        let text = "a\n```sh\n$ tests/run   # everything\n# no\n```\nb\n";
        assert_eq!(fenced_lines(text), ["tests/run"]);
    }
}
