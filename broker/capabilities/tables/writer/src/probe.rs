//! Notices with a few requests that a table was altered or has lost files. Without this, an idle table
//! would look healthy while queries fail.

use std::time::Duration;

use anyhow::{Result, ensure};
use rand::seq::IteratorRandom as _;
use strandline_table_protocol::Definition;
use tokio::time::Instant;

use crate::session::Session;
use crate::table::Table;

/// Commit intervals between two probes, unless that is longer than [`PAUSE_MAX`].
const INTERVALS: u32 = 5;
const PAUSE_MAX: Duration = Duration::from_secs(60);

impl Session<'_> {
    /// # Errors
    /// If a table may be damaged. The next session loads it, and finds out whether it is.
    pub(crate) async fn probe(&mut self, definition: &Definition) -> Result<()> {
        if self.probed.elapsed() >= PAUSE_MAX.min(definition.commit_interval * INTERVALS) {
            self.probe_table(&self.rows).await?;
            self.probe_table(&self.rejected).await?;
            self.probed = Instant::now();
        }
        Ok(())
    }

    async fn probe_table(&self, table: &Table) -> Result<()> {
        if let Some(external) = &self.shared.catalog {
            let url = external.load(&self.assignment.namespace, &table.name).await?.map(|of| of.0);
            ensure!(url == table.url, "somebody has changed the table {}", table.name);
        }
        let list = table.metadata.current_snapshot().map(|snapshot| snapshot.manifest_list());
        let sample = table.files().choose(&mut rand::rng()).map(|file| &*file.url);
        for url in list.into_iter().chain(sample) {
            ensure!(table.directory.has(url).await?, "the store does not have the file {url}");
        }
        Ok(())
    }
}
