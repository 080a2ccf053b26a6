//! A customer that is managed through the admin API, and remembers what it has written.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use serde_json::json;
use strandline_client::{Offsets, TransactionalProducer};
use strandline_protocol::compression::Codec;

use super::kafka::batch;
use super::site::{Site, eventually};
use crate::suites::model::{PASSWORD, Session};

pub(super) const TOPIC: &str = "orders";
pub(super) const GROUP: &str = "billing";
const PARTITIONS: i32 = 3;

const CODECS: [Codec; 5] = [Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd];
const TRANSACTIONAL: &str = "transactional";
const RECORDS_PER_BATCH: usize = 5;

#[derive(Debug, Clone)]
pub(super) struct Customer {
    pub(super) name: &'static str,
    /// The values of its acknowledged records.
    pub(super) values: BTreeSet<String>,
    /// The size of their batches.
    pub(super) sent_bytes: u64,
    /// The size of the batches that it has read, with markers and with batches that a retry repeated.
    pub(super) received_bytes: u64,
    random: SmallRng,
}

impl Customer {
    /// Creates a tenant, which then creates a topic and a user who may read it.
    pub(super) fn sign_up(
        site: &Site,
        name: &'static str,
        plan: &str,
        random: SmallRng,
    ) -> Result<Self> {
        site.create_tenant(name, Some(plan))?;
        let customer =
            Self { name, values: BTreeSet::new(), sent_bytes: 0, received_bytes: 0, random };
        let api = site.api(&customer.admin());
        api.expect(201, "POST /v1/topics", &json!({ "name": TOPIC, "partitions": PARTITIONS }))?;
        api.expect(204, "PUT /v1/users/reader", &json!({ "password": PASSWORD }))?;
        let acl = json!({
            "user": "reader", "effect": "allow", "operation": "read", "resource_type": "topic",
            "name": TOPIC,
        });
        api.expect(204, "POST /v1/acls", &acl)?;
        Ok(customer)
    }

    pub(super) fn admin(&self) -> String {
        format!("{}/admin", self.name)
    }

    pub(super) fn reader(&self) -> String {
        format!("{}/reader", self.name)
    }

    /// The text that all of its records contain.
    pub(super) fn marker(&self) -> String {
        format!("secret-of-{}", self.name)
    }

    /// One text for each kind of batch, which only the records of that kind contain.
    pub(super) fn markers(&self) -> Vec<String> {
        let kinds = CODECS.map(|codec| format!("{codec:?}")).into_iter();
        let kinds = kinds.chain([TRANSACTIONAL.to_owned()]);
        kinds.map(|kind| format!("{}-{kind}", self.marker())).collect()
    }

    /// Writes batches with all codecs to all partitions, also while leaders change.
    pub(super) fn write(&mut self, bootstrap: &str, batches: usize) -> Result<()> {
        let session = eventually(|| Session::connect(bootstrap, Some((&self.admin(), PASSWORD))))?;
        for (codec, partition) in CODECS.iter().cycle().zip((0..PARTITIONS).cycle()).take(batches) {
            let values = self.draw(&format!("{codec:?}"));
            let bytes = batch(*codec, &values)?;
            eventually(|| session.produce(TOPIC, partition, bytes.clone()))?;
            self.sent_bytes += bytes.len() as u64;
            self.values.extend(values);
        }
        Ok(())
    }

    /// Commits a transaction with a batch for each partition, and an offset of [`GROUP`].
    pub(super) fn transact(&mut self, site: &Site, offset: i64) -> Result<()> {
        let session = site.kafka(&self.admin())?;
        let (client, timeout) = (Arc::clone(session.client()), Duration::from_secs(300));
        let mut producer =
            session.block_on(TransactionalProducer::start(client, "till", timeout))?;
        for partition in 0..PARTITIONS {
            let values = self.draw(TRANSACTIONAL);
            let bytes = batch(Codec::Zstd, &values)?;
            session.block_on(producer.send(TOPIC, partition, bytes[..].into()))?;
            self.sent_bytes += bytes.len() as u64;
            self.values.extend(values);
        }
        let offsets = Offsets::from([((TOPIC.to_owned(), 0), offset)]);
        Ok(session.block_on(producer.commit(GROUP, &offsets, ""))?)
    }

    /// Fails unless `user` reads exactly its records from a topic. A retry may have repeated some.
    pub(super) fn check_records(&mut self, site: &Site, user: &str, topic: &str) -> Result<()> {
        let session = eventually(|| site.kafka(user))?;
        let mut found = BTreeSet::new();
        for partition in 0..PARTITIONS {
            let received = &mut self.received_bytes;
            found.extend(eventually(|| session.values_counting((topic, partition), received))?);
        }
        let (missing, extra) = (self.values.difference(&found), found.difference(&self.values));
        let (missing, extra) = (missing.count(), extra.count());
        ensure!(missing + extra == 0, "{topic} of {user}: {missing} missing, {extra} too many");
        Ok(())
    }

    /// Fails unless it has its records, its user with its right, and this offset.
    pub(super) fn check_whole(&mut self, site: &Site, offset: i64) -> Result<()> {
        self.check_records(site, &self.reader(), TOPIC)?;
        let path = format!("/v1/groups/{GROUP}/offsets");
        let offsets = eventually(|| site.api(&self.admin()).column(&path, "offset"))?;
        ensure!(offsets == [offset], "the offsets of {} are {offsets:?}", self.name);
        Ok(())
    }

    fn draw(&mut self, kind: &str) -> Vec<String> {
        let marker = self.marker();
        let value = |_| format!("{marker}-{kind}-{:032x}", self.random.random::<u128>());
        (0..RECORDS_PER_BATCH).map(value).collect()
    }
}
