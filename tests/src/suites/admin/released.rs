//! The CLI of the former version against the current broker: every command that uses the admin
//! port works, and prints what the current CLI prints.

use anyhow::{Result, ensure};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::tools;
use strandline_harness::wait::wait_until;

use super::api::{Api, TIMEOUT};
use crate::suite::Run;

/// Commands whose output does not change by itself.
const STEADY: [&str; 9] = [
    "cluster status",
    "cluster status --output json",
    "cluster moves",
    "cluster moves --output json",
    "cluster upgrade",
    "tier objects copy",
    "tier objects copy --output json",
    "tier verify copy",
    "tier move --cancel",
];

/// `cluster status` has gained lines and a field, whose rates change by themselves.
fn without_traffic(output: &str) -> String {
    if let Ok(serde_json::Value::Object(mut fields)) = serde_json::from_str(output) {
        fields.remove("traffic");
        return serde_json::Value::Object(fields).to_string();
    }
    output.split_inclusive('\n').filter(|line| !line.starts_with("traffic ")).collect()
}

pub(super) fn run(run: &Run) -> Result<()> {
    let (dir, program) = (run.dir().join("released"), tools::previous_program()?);
    let source = BrokerOptions::new(dir.join("source")).start()?;
    let mut broker = BrokerOptions::new(dir.join("data")).start()?;
    let command = |words: &str| Broker::command_of(&program).args(words.split(' '));
    let former = |words: &str| command(words).args(["--admin", broker.admin()]).output();
    let says = |words: &str, part: &str| {
        let said = former(words)?;
        ensure!(said.contains(part), "{words}: {said}");
        Ok(())
    };
    for (topic, at) in
        [("orders", &broker), ("linked", &source), ("lost", &source), ("once", &source)]
    {
        command(&format!("topic create {topic} -b {}", at.bootstrap())).output()?;
        command(&format!("produce {topic} -b {}", at.bootstrap())).input("one\n").output()?;
    }
    says("topic clone orders copy", "copy has 1 partition with 1 offset")?;
    for words in STEADY {
        let (then, now) = (former(words)?, Api::new(broker.admin()).command(words)?.output()?);
        ensure!(
            without_traffic(&then) == without_traffic(&now),
            "{words} prints\n{now}\ninstead of\n{then}"
        );
    }
    // The rows for the rest of the bucket follow those of the topics.
    let words = "tier cost --retention 30days --output json";
    let [then, now] = [former(words)?, Api::new(broker.admin()).command(words)?.output()?];
    let rows = serde_json::from_str::<Vec<serde_json::Value>>;
    ensure!(rows(&now)?.starts_with(&rows(&then)?), "{words} prints\n{now}\ninstead of\n{then}");
    says("status", "\nwarnings")?;
    says("status --output json", "\"journal_space_level\":0.0")?;
    says("cluster upgrade --finalize", "nothing is left to do")?;
    says("tier adopt", "0 objects are missing")?;
    says("tier snapshot", "can be restored")?;
    says("tier snapshots", "TIME METADATA-INDEX BYTES\n2")?;
    command(&format!("topic delete copy -b {}", broker.bootstrap())).output()?;
    says("topic undelete copy", "copy has 1 partition with 1 offset")?;
    says(
        &format!("link create old --from {} --topics l*", source.bootstrap()),
        "created link old",
    )?;
    wait_until("both topics are linked", TIMEOUT, || {
        let status = former("link status")?;
        Ok(status.contains("linked") && status.contains("lost"))
    })?;
    says("link cutover linked", "linked is open")?;
    says("link promote lost", "lost is open")?;
    says("link delete old", "deleted link old")?;
    says(&format!("import --from {} --topics once", source.bootstrap()), "imported once")?;
    says(&format!("tier move {}", dir.join("other-store").display()), "objects were copied")?;
    broker.stop()
}
