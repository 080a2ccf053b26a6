//! `helm test`: writes a record to a temporary topic, and reads it back.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use strandline_admin::topics;
use strandline_client::{Client, ClientOptions};
use strandline_protocol::clock::{Clock as _, SystemClock};
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;
use strandline_resources::random_bytes;

use super::credentials::Credentials;
use crate::output::note;

const FETCH_WAIT: Duration = Duration::from_secs(10);
const FETCH_BYTES: u16 = 4096;

pub(super) async fn run(bootstrap: &str, credentials: &Path) -> Result<()> {
    let security = Credentials::read(credentials)?.properties().security()?;
    let options = ClientOptions { security, ..ClientOptions::default() };
    let client = Client::connect(bootstrap, options).await?;
    let topic = format!("strandline-test-{:016x}", u64::from_be_bytes(random_bytes()));
    // A tiered topic would leave objects in the trash.
    topics::create(&client, &topic, Some(1), None, &["remote.storage.enable=false".to_owned()])
        .await?;
    let checked = write_and_read(&client, &topic).await;
    let deleted = topics::delete(&client, &topic).await;
    checked?;
    deleted.with_context(|| format!("cannot delete the temporary topic {topic}"))?;
    note(format!("wrote a record to the temporary topic {topic}, and read it back"));
    Ok(())
}

async fn write_and_read(client: &Client, topic: &str) -> Result<()> {
    let value = random_bytes::<16>();
    let now_ms = SystemClock::default().unix_millis();
    let mut builder = RecordBatchBuilder::new(Codec::None);
    // The default cleanup policy may be compaction, which needs a key.
    builder.append(now_ms, Some(b"test"), Some(&value), &[])?;
    let offset = client.produce(topic, 0, builder.build()?).await?;
    let fetched = client.fetch(topic, 0, offset, FETCH_WAIT, FETCH_BYTES.into()).await?;
    let batch = fetched.records.batches().next().context("the record was not returned")??;
    let records = batch.records(FETCH_BYTES.into())?;
    let record = records.iter().next().context("the record was not returned")??;
    ensure!(record.value == Some(&value[..]), "another record was returned than was written");
    Ok(())
}
