//! What commands refuse and say about protected topics.

use std::path::Path;

use anyhow::{Result, ensure};

use super::shell::Shell;

const PROTECT: &str = "--set deletion.protection=true";

pub(super) fn warnings(dir: &Path) -> Result<()> {
    let (shell, mut broker) = Shell::with_broker(dir)?;
    shell.run("topic create week plain")?;
    ensure!(shell.says(&format!("topic alter week {PROTECT}"), "retention.ms=7d")?);
    ensure!(shell.says(&format!("topic create new {PROTECT}"), "retention.ms")?);
    ensure!(
        !shell.says(&format!("topic create forever {PROTECT} -c retention.ms=-1"), "retention")?
    );
    for (topic, is_named) in [("week", true), ("forever", false), ("plain", false)] {
        let says = shell.says("cluster config --set log.retention.ms=-1 --dry-run", topic)?;
        ensure!(says == is_named, "{topic}");
    }
    shell.refuses("topic alter week --set remote.log.copy.disable=true", "is protected")?;
    ensure!(
        shell.says("topic alter plain --set remote.log.copy.disable=true --dry-run", "restore")?
    );

    shell.run("topic create keyed -c cleanup.policy=compact -c min.compaction.lag.ms=1d")?;
    shell.produce("keyed --key-separator :", "a:1\na:2\n")?;
    let preview = shell.json("topic alter keyed --unset min.compaction.lag.ms --dry-run")?;
    ensure!(preview[0]["loss"]["offsets"] == 2, "{preview}");
    broker.stop()
}

pub(super) fn lifted_by_file(dir: &Path) -> Result<()> {
    let (shell, mut broker) = Shell::with_broker(dir)?;
    shell.run(&format!("topic create events --set retention.ms=-1 {PROTECT}"))?;
    shell.produce("events --input json", r#"{"value": "old", "timestamp": 1000000000000}"#)?;
    let file = "topics:\n  added: {}\n  events:\n    configs:\n      deletion.protection: false\n";
    std::fs::write(dir.join("lift.yaml"), file)?;
    for option in ["--dry-run", "--yes", "--yes"] {
        shell.refuses(&format!("apply -f lift.yaml --prune {option}"), "deletes 1 of 1 offsets")?;
    }
    ensure!(!shell.run("topic list")?.contains("added"), "a part of the plan was applied");
    shell.refuses("topic delete events", "is protected")?;

    std::fs::write(dir.join("lift.yaml"), format!("{file}      retention.ms: -1\n"))?;
    shell.run("apply -f lift.yaml --prune")?;
    let left = shell.json("apply -f lift.yaml --prune")?;
    ensure!(left.as_array().is_some_and(Vec::is_empty), "{left}");
    shell.expect("consume events", "old\n")?;
    shell.run("topic delete events")?;
    broker.stop()
}
