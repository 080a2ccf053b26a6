//! A transaction that stays open for as long as a test wants.

use std::sync::Arc;

use anyhow::Result;
use strandline_client::{Client, ClientOptions, Offsets, TransactionalProducer};
use strandline_harness::batch::batch;
use strandline_harness::clients::Topic;
use tokio::runtime::{Builder, Runtime};

use super::TIMEOUT;

pub(super) struct Transaction {
    producer: TransactionalProducer,
    runtime: Runtime,
}

impl Transaction {
    /// Aborts the transaction that this id had before.
    pub(super) fn begin(bootstrap: &str, id: &str) -> Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let producer = runtime.block_on(async {
            let client = Client::connect(bootstrap, ClientOptions::default()).await?;
            TransactionalProducer::start(Arc::new(client), id, 5 * TIMEOUT).await
        })?;
        Ok(Self { producer, runtime })
    }

    /// Writes records to the first partition.
    pub(super) fn write(&mut self, topic: &Topic, records: usize) -> Result<()> {
        Ok(self.runtime.block_on(self.producer.send(
            &topic.name,
            0,
            batch(records, 20, 1).into(),
        ))?)
    }

    pub(super) fn commit(mut self) -> Result<()> {
        Ok(self.runtime.block_on(self.producer.commit("", &Offsets::new()))?)
    }
}
