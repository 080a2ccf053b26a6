//! The Apache Kafka that links copy from. All histories of a run share one.

use std::path::Path;

use anyhow::Result;
use serde_json::Value;
use strandline_harness::apache_kafka::ApacheKafka;
use strandline_harness::broker::Broker;

use super::{Address, Ports, Producer};
use crate::suites::admin::Api;
use crate::suites::model::reference::{Mismatch, Topic};
use crate::suites::registry::{Registry, record_schema};

const SETTINGS: [(&str, &str); 3] = [
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
    ("auto.create.topics.enable", "false"),
];

#[derive(Debug)]
pub(crate) struct Kafka(ApacheKafka);

/// The topic that one history has in Kafka. Restores do not affect it.
#[derive(Debug)]
pub(crate) struct Source {
    pub(crate) address: Address,
    pub(crate) name: String,
    pub(crate) topic: Topic,
    /// The producer whose transaction is open.
    pub(crate) transaction: Option<Producer>,
    /// Stands in for the source's schema registry, which Apache Kafka does not have.
    pub(crate) registry: Broker,
    /// What it has: each id with its schema.
    pub(crate) schemas: Vec<(i64, Value)>,
}

/// The context that the link copies schemas into.
pub(crate) const CONTEXT: &str = "old";

impl Source {
    /// A group that only this history has. It has read nothing of the first partition.
    pub(crate) fn reader(&self) -> String {
        format!("{}-reader", self.name)
    }

    pub(crate) fn register_schema(&mut self) -> Result<()> {
        let schema = record_schema([1_000 + self.schemas.len() as u64]);
        let id = Registry(Api::new(self.registry.admin()))
            .register(&format!("{}-value", self.name), &schema)?;
        self.schemas.push((id, schema));
        Ok(())
    }

    /// Fails unless a cluster has all schemas of the source under their ids.
    pub(crate) fn check_schemas(&self, copy: Ports) -> Result<()> {
        for (id, schema) in &self.schemas {
            let found =
                copy.registry()?.get(&format!("/contexts/.{CONTEXT}/schemas/ids/{id}/schema"))?;
            Mismatch::unless_equal("another schema", &id.to_string(), schema, &found)?;
        }
        Ok(())
    }
}

impl Kafka {
    pub(crate) fn start(dir: &Path) -> Result<Self> {
        Ok(Self(ApacheKafka::start(dir, "512m", &SETTINGS)?))
    }

    pub(crate) fn address(&self) -> Address {
        Address { plain: self.0.bootstrap(), sasl: String::new() }
    }
}
