//! Deletes everything. Once retention has passed, the disks must have no records, and the store only
//! the cluster's identity, its last restore point, its bills and its list of erasures.

use anyhow::{Context, Result};
use rand::rngs::SmallRng;
use serde_json::Value;

use super::cutover::delete_link;
use super::delete::delete;
use super::replication_path::wait_for_sweep;
use super::transact::decide_all;
use super::{Done, Needs, Operation, Role};
use crate::shared::common::files;
use crate::suites::model::reference::Mismatch;
use crate::suites::model::world::{Node, World, persist, strandline};

pub(super) const OPERATION: Operation =
    Operation { name: "empty", role: Role::Closing, needs: Needs::Everything, after: None, run };

const RETENTION_MS: i64 = 1_000;

/// One object of each kind stays: the owner, the lineage of a restored cluster, and its last point.
const KEPT: [&str; 4] = ["/owner", ".life", ".point", ".stop"];

/// These stay as well: the bills, and the erasures that every restore must honour.
const RECORDS: [&str; 2] = ["usage", "erasure"];

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    decide_all(world, random)?;
    if world.reference().topics.values().any(|topic| topic.is_linked) {
        delete_link(world)?;
    }
    let names: Vec<String> = world.reference().topics.keys().cloned().collect();
    names.iter().try_for_each(|name| delete(world, name))?;
    world.cluster.retention_ms = RETENTION_MS;
    world.cluster.kill_all()?;
    world.heal()?;
    world.compare()?;
    persist(|| {
        let mut left = files(&world.cluster.store)?;
        // A broker that is killed during an upload leaves a file that is not an object.
        left.retain(|path| !path.to_string_lossy().contains('#'));
        left.retain(|path| !RECORDS.iter().any(|kind| path.extension() == Some(kind.as_ref())));
        for kept in KEPT {
            if let Some(at) = left.iter().position(|path| path.to_string_lossy().ends_with(kept)) {
                left.remove(at);
            }
        }
        if let Some(first) = left.first() {
            let detail = format!("{} objects too many, such as {}", left.len(), first.display());
            return Err(Mismatch::behind("the store is not empty", detail).into());
        }
        Ok(())
    })?;
    wait_for_sweep(world)?;
    world.cluster.kill_all()?;
    world.cluster.nodes.iter().try_for_each(check_disk)?;
    Ok(Done::Yes)
}

/// No journal file of a stopped broker may be needed by a log.
fn check_disk(node: &Node) -> Result<()> {
    let listed = strandline("journal ls --output json")?.arg(&node.dir).output()?;
    let files: Vec<Value> = serde_json::from_str(&listed)?;
    let logs = files.iter().map(|file| file["logs"].as_u64().context("a file has no `logs`"));
    let (logs, subject) = (logs.sum::<Result<u64>>()?, format!("logs of broker {}", node.id));
    Ok(Mismatch::unless_equal("a disk is not empty", &subject, &0, &logs)?)
}
