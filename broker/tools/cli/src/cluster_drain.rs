//! `strandline cluster drain`, `remove` and `replace`.
//!
//! With `--admin`, a broker does the work as an operation. Without it, only the port for clients is
//! known, and the command runs the same code itself.

use anyhow::Result;
use serde_json::json;
use strandline_admin::departure::{self, Departing};
use strandline_admin_api::types::{
    DrainBroker, GetCluster, Operation, RemoveBroker, ReplaceBroker, UndoDrain,
};
use strandline_admin_api::{Reporter, counted};

use super::admin::AdminPort;
use super::arguments::DepartureTarget;
use super::operation::{Interrupt, follow, follow_here};
use super::output::{note, result, would};

impl DepartureTarget {
    fn admin(&self) -> Result<Option<AdminPort>> {
        let open = |address| AdminPort::new(Some(address), &self.bootstrap.config);
        self.admin.clone().map(open).transpose()
    }

    fn report(&self, broker: i32, state: &str) -> Result<()> {
        Ok(result(self.output.output, &json!({ "broker": broker, "state": state }))?)
    }

    /// Prints the state of a broker, and the `action` that a dry run leaves out.
    async fn preview(&self, node: i32, action: &str) -> Result<()> {
        let state = match self.admin()? {
            Some(admin) => {
                let brokers = admin.call(GetCluster {}).await?.brokers;
                let found = brokers.iter().find(|broker| broker.id == node);
                format!("is {}", found.map_or("not a member", |broker| broker.state.word()))
            }
            None => {
                let client = self.bootstrap.connect().await?;
                format!("has {}", counted(departure::replicas(&client, node).await?, "replica"))
            }
        };
        note(format!("Broker {node} {state}."));
        would(self.output.output, action)
    }

    /// Waits for an operation. A dry run has started none.
    async fn follow(&self, admin: &AdminPort, started: Operation) -> Result<()> {
        if !self.dry_run {
            follow(admin, started, Interrupt::Leaves).await?.check()?;
        }
        Ok(())
    }

    /// Runs `work` in this process, and shows its progress.
    async fn run(
        &self,
        node: i32,
        work: impl AsyncFnOnce(Departing<'_>) -> Result<()>,
    ) -> Result<()> {
        let (client, reporter) =
            (&self.bootstrap.connect().await?, &Reporter::new(Operation::default()));
        let departing = Departing { node, client, observer: client, reporter, names_topics: true };
        follow_here(reporter, work(departing)).await
    }
}

/// Moves all replicas off a broker.
pub(super) async fn drain(broker: i32, target: DepartureTarget) -> Result<()> {
    let dry_run = target.dry_run.then_some(true);
    match target.admin()? {
        Some(admin) => {
            let started = admin.call(DrainBroker { broker, dry_run }).await?;
            target.follow(&admin, started).await?;
        }
        None if target.dry_run => {
            departure::check_drain(&target.bootstrap.connect().await?, broker, true).await?;
        }
        None => target.run(broker, async |departing| departing.drain().await).await?,
    }
    if target.dry_run {
        return target.preview(broker, "move all replicas off the broker").await;
    }
    target.report(broker, "drained")
}

/// Lets a drained broker have partitions again.
pub(super) async fn undo(broker: i32, target: DepartureTarget) -> Result<()> {
    let dry_run = target.dry_run.then_some(true);
    match target.admin()? {
        Some(admin) => admin.call(UndoDrain { broker, dry_run }).await?,
        None if target.dry_run => {
            departure::check_drain(&target.bootstrap.connect().await?, broker, false).await?;
        }
        None => departure::set_drain(&target.bootstrap.connect().await?, broker, false).await?,
    }
    if target.dry_run {
        return target.preview(broker, "let the broker have partitions again").await;
    }
    note(format!("broker {broker} can be assigned partitions again"));
    target.report(broker, "active")
}

/// Removes a stopped broker that has no replicas.
pub(super) async fn remove(broker: i32, target: DepartureTarget) -> Result<()> {
    let dry_run = target.dry_run.then_some(true);
    match target.admin()? {
        Some(admin) => admin.call(RemoveBroker { broker, dry_run }).await?,
        None => {
            let client = target.bootstrap.connect().await?;
            departure::remove(&client, &client, broker, target.dry_run).await?;
        }
    }
    if target.dry_run {
        return target.preview(broker, "remove the broker").await;
    }
    note(format!("broker {broker} is removed; its id must not be used again"));
    target.report(broker, "removed")
}

/// Removes a lost broker and waits until other brokers have its replicas.
pub(super) async fn replace(broker: i32, unclean: bool, target: DepartureTarget) -> Result<()> {
    let dry_run = target.dry_run.then_some(true);
    match target.admin()? {
        Some(admin) => {
            let started = admin.call(ReplaceBroker { broker, unclean, dry_run }).await?;
            target.follow(&admin, started).await?;
        }
        None if target.dry_run => {
            target.run(broker, async |departing| departing.check_replace(unclean).await).await?;
        }
        None => target.run(broker, async |departing| departing.replace(unclean).await).await?,
    }
    if target.dry_run {
        let loss = if unclean { ", and discard the records that only it has" } else { "" };
        let action = format!("remove the broker, recreate its replicas{loss}");
        return target.preview(broker, &action).await;
    }
    target.report(broker, "removed")
}
