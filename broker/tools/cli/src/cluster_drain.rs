//! `strandline cluster drain`, `remove` and `replace`.
//!
//! With `--admin`, a broker does the work as an operation. Without it, only the port for clients is
//! known, and the command runs the same code itself.

use anyhow::Result;
use serde_json::json;
use strandline_admin::departure::{self, Departing};
use strandline_admin_api::Reporter;
use strandline_admin_api::types::{DrainBroker, Operation, RemoveBroker, ReplaceBroker, UndoDrain};

use super::admin::AdminPort;
use super::arguments::DepartureTarget;
use super::operation::{Interrupt, follow, follow_here};
use super::output::{note, result};

impl DepartureTarget {
    fn admin(&self) -> Result<Option<AdminPort>> {
        let open = |address| AdminPort::new(Some(address), &self.bootstrap.config);
        self.admin.clone().map(open).transpose()
    }

    fn report(&self, broker: i32, state: &str) -> Result<()> {
        Ok(result(self.output.output, &json!({ "broker": broker, "state": state }))?)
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
    match target.admin()? {
        Some(admin) => {
            let started = admin.call(DrainBroker { broker }).await?;
            follow(&admin, started, Interrupt::Leaves).await?.check()?;
        }
        None => target.run(broker, async |departing| departing.drain().await).await?,
    }
    target.report(broker, "drained")
}

/// Lets a drained broker have partitions again.
pub(super) async fn undo(broker: i32, target: DepartureTarget) -> Result<()> {
    match target.admin()? {
        Some(admin) => admin.call(UndoDrain { broker }).await?,
        None => departure::set_drain(&target.bootstrap.connect().await?, broker, false).await?,
    }
    note(format!("broker {broker} can be assigned partitions again"));
    target.report(broker, "active")
}

/// Removes a stopped broker that has no replicas.
pub(super) async fn remove(broker: i32, target: DepartureTarget) -> Result<()> {
    match target.admin()? {
        Some(admin) => admin.call(RemoveBroker { broker }).await?,
        None => {
            let client = target.bootstrap.connect().await?;
            departure::remove(&client, &client, broker).await?;
        }
    }
    note(format!("broker {broker} is removed; its id must not be used again"));
    target.report(broker, "removed")
}

/// Removes a lost broker and waits until other brokers have its replicas.
pub(super) async fn replace(broker: i32, unclean: bool, target: DepartureTarget) -> Result<()> {
    match target.admin()? {
        Some(admin) => {
            let started = admin.call(ReplaceBroker { broker, unclean }).await?;
            follow(&admin, started, Interrupt::Leaves).await?.check()?;
        }
        None => target.run(broker, async |departing| departing.replace(unclean).await).await?,
    }
    target.report(broker, "removed")
}
