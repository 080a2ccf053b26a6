//! Runs the first section of `docs/operations/queues.md`, and checks the files for monitoring.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::command::Cmd;
use strandline_harness::{tools, workspace};

use super::TIMEOUT;
use crate::suite::Run;
use crate::suites::admin::Api;

fn page(name: &str) -> Result<String> {
    Ok(std::fs::read_to_string(workspace::root().join("docs/operations").join(name))?)
}

pub(super) fn check(run: &Run, cluster: &Cluster) -> Result<()> {
    let (dir, admin) = (run.dir().join("manual"), cluster.admin_address(NODES[0])?);
    std::fs::create_dir(&dir)?;
    let text = page("queues.md")?
        .replace("localhost:9092", cluster.bootstrap())
        .replace("localhost:9644", admin);
    let section = text.split("\n## ").nth(1).context("the page has no section")?;
    let programs =
        [workspace::broker_program()?, tools::python()?].into_iter().chain(tools::curl_and_jq()?);
    let folders: Vec<_> = programs.filter_map(|it| it.parent().map(Path::to_owned)).collect();
    let path = std::env::join_paths(
        folders.into_iter().chain(std::env::split_paths(&std::env::var("PATH")?)),
    )?;
    let mut printed = String::new();
    for (language, block) in
        section.split("```").skip(1).step_by(2).filter_map(|it| it.split_once('\n'))
    {
        match language {
            "python" => std::fs::write(dir.join("worker.py"), block)?,
            "console" => {
                let shell = Cmd::new("bash")
                    .args(["-euo", "pipefail", "-c", block])
                    .dir(&dir)
                    .env("PATH", &path);
                let shell = shell
                    .env("BOOTSTRAP_SERVERS", cluster.bootstrap())
                    .env("STRANDLINE_ADMIN", admin);
                printed = shell.timeout(TIMEOUT).output().with_context(|| block.to_owned())?;
            }
            // The lines of different keys come in any order.
            _ => ensure!(
                sorted(&printed) == sorted(block),
                "instead of\n{block}it has printed\n{printed}"
            ),
        }
    }
    let marker = json!({ "partition": 0, "offset": 4 });
    let refusal = Api::new(admin).expect(409, "POST /v1/queues/payments/skip", &marker)?;
    ensure!(
        refusal.to_string().contains("marker"),
        "the marker of put-back is taken for a record: {refusal}"
    );
    let (metrics, monitoring) = (
        cluster.admin(NODES[1], "/metrics/queues")?,
        page("queue-alerts.yml")? + &page("queue-dashboard.json")?,
    );
    for name in monitoring
        .split(|c: char| !c.is_ascii_alphanumeric() && c != '_')
        .filter(|it| it.starts_with("strandline_"))
    {
        ensure!(
            metrics.contains(&format!("{name}{{group=\"payments\"}}")),
            "{name} is missing in {metrics}"
        );
    }
    Ok(())
}

fn sorted(text: &str) -> Vec<&str> {
    let mut lines: Vec<_> = text.lines().collect();
    lines.sort_by_key(|line| line.split(' ').next());
    lines
}
