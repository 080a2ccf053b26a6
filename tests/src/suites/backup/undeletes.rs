//! An undelete after further deletions, transactions and restores.

use anyhow::{Result, ensure};

use super::eventually;
use super::node::Node;
use super::promises::expect_failure;
use super::site::Site;
use super::topic::{Topic, batch};
use super::used_offsets::start;
use crate::shared::records::{self, Isolation};
use crate::shared::transaction::Transaction;

fn delete(node: &Node) -> Result<()> {
    node.client("topic delete orders")?.output().map(drop)
}

pub(super) fn namesakes(site: &mut Site) -> Result<()> {
    let (node, orders) = start(site)?;
    let original = orders.write(&node, "original")?;
    let at = node.snapshot()?;
    delete(&node)?;
    Topic::create(&node, orders.0, &[])?.write(&node, "recreated")?;
    for _ in 0..2 {
        delete(&node)?;
        node.admin(&format!("topic undelete orders --at {at}"))?.output()?;
        orders.expect(&node, &original)?;
    }
    Ok(())
}

pub(super) fn transactions(site: &mut Site) -> Result<()> {
    let (node, orders) = start(site)?;
    let credits = Topic::create(&node, "credits", &[])?;
    let begin = |id| {
        let mut transaction = Transaction::begin(&node.bootstrap(), id)?;
        transaction.send(orders.0, 0, batch("debit")?)?;
        transaction.send(credits.0, 0, batch("credit")?)?;
        delete(&node).map(|()| transaction)
    };
    let open = begin("open")?;
    node.admin("topic undelete orders")?.output()?;
    ensure!(open.commit().is_err(), "the other half of an aborted transaction was committed");
    let committed = eventually(|| {
        node.with_client(async |client| {
            records::read(client, credits.0, 0, Isolation::ReadCommitted).await
        })
    })?;
    ensure!(committed.is_empty(), "{committed:?} is committed");

    begin("decided")?.commit()?;
    expect_failure(&node.admin("topic undelete orders")?.finish()?, "1 transactions were open")
}

/// The restored metadata has the topic as deleted, and knows nothing of its later records.
pub(super) fn after_restore(site: &mut Site) -> Result<()> {
    let (node, orders) = start(site)?;
    orders.write(&node, "kept")?;
    delete(&node)?;
    node.snapshot()?;
    node.admin("topic undelete orders")?.output()?;
    let lost_end = orders.append(&node, "lost")?;
    node.destroy()?;
    let node = site.start_restored(None)?;
    eventually(|| node.admin("restore-point list")?.output())?;
    node.admin("topic undelete orders")?.output()?;
    let end = orders.append(&node, "new")?;
    ensure!(end >= lost_end + 20, "the new records end at {end}, and the lost ones at {lost_end}");
    Ok(())
}
