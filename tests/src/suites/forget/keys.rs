//! Which key `topic forget --key` deletes, and which topic its messages name.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use strandline_harness::command::Finished;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;

use crate::suites::model::now;
use crate::suites::tenants::site::{OPERATOR, Site, eventually};

const OWNER: &str = "acme/admin";

/// Creates a compacted topic with one record for each key. Its value is the key's position.
fn create(site: &Site, user: &str, topic: &str, keys: &[&[u8]]) -> Result<()> {
    let configs = json!({ "cleanup.policy": "compact" });
    let body = json!({ "name": topic, "partitions": 1, "configs": configs });
    site.api(user).expect(201, "POST /v1/topics", &body)?;
    let mut builder = RecordBatchBuilder::new(Codec::None);
    for (position, key) in keys.iter().enumerate() {
        builder.append(now(), Some(key), Some(position.to_string().as_bytes()), &[])?;
    }
    site.kafka(user)?.produce(topic, 0, builder.build()?).map(drop)
}

fn forget(site: &Site, user: &str, words: &str) -> Result<Finished> {
    site.client(user, &format!("topic forget {words} --admin {}", site.admin_address(1)))?.finish()
}

fn expect_failure(ended: &Finished, parts: &[&str]) -> Result<()> {
    let said = ended.all();
    ensure!(!ended.is_success() && parts.iter().all(|part| said.contains(part)), "{said}");
    Ok(())
}

/// Checks the keys of all tombstones, which show a deletion before compaction does.
fn expect_deleted(site: &Site, user: &str, topic: &str, expected: &[&[u8]]) -> Result<()> {
    let records = site.kafka(user)?.read_log(topic, 0)?.uncommitted.records;
    let tombstones = records.into_iter().filter(|(_, record)| record.value.is_none());
    let found: Vec<_> = tombstones.map(|(_, record)| record.key).collect();
    let expected: Vec<_> = expected.iter().map(|key| String::from_utf8_lossy(key)).collect();
    ensure!(found == expected, "{topic} has tombstones for {found:?}");
    Ok(())
}

pub(super) fn integers(site: &Site) -> Result<()> {
    let [five, asked, other] = [5, 1234, 825_373_492].map(i32::to_be_bytes);
    create(site, OPERATOR, "both", &[&five, &asked, &other])?;
    create(site, OPERATOR, "absent", &[&five, &other])?;
    let run = |words: &str| forget(site, OPERATOR, words);
    expect_failure(&run("both --key 1234")?, &["000004d2", "825373492", "--key-encoding"])?;
    expect_failure(&run("absent --key 1234")?, &["825373492", "--key-encoding"])?;
    expect_failure(&run("absent --key 1234 --key-encoding int32")?, &["no record of absent"])?;
    expect_deleted(site, OPERATOR, "absent", &[])?;

    let shown = run("both --key 1234 --key-encoding int32 --dry-run -o json")?.succeeded()?;
    let keys =
        json!([{ "key": "1234", "encoding": "int32", "hex": "000004d2", "partitions": [0] }]);
    ensure!(serde_json::from_str::<Value>(&shown.stdout)?["keys"] == keys, "{}", shown.all());
    expect_deleted(site, OPERATOR, "both", &[])?;

    let said = run("both --key 1234 --key-encoding int32 --wait")?.succeeded()?.all();
    ensure!(said.contains("both-0 for 1234 as int32"), "{said}");
    expect_deleted(site, OPERATOR, "both", &[&asked])
}

pub(super) fn schemas(site: &Site) -> Result<()> {
    let schema = json!({ "schema": "\"long\"" });
    let line = "POST /registry/subjects/avro-key/versions";
    let registered = site.api(OPERATOR).expect(200, line, &schema)?;
    ensure!(registered["id"] == 1, "{registered}");
    // In Avro, this is 8192 with the schema id 1.
    let [asked, other] = [8192, 25_198_593].map(i64::to_be_bytes);
    create(site, OPERATOR, "longs", &[&asked, &other])?;
    expect_failure(&forget(site, OPERATOR, "longs --key 8192")?, &["25198593 as int64"])?;
    expect_deleted(site, OPERATOR, "longs", &[])?;

    create(site, OPERATOR, "avro", &[b"\0\0\0\0\x01\x02", &other])?;
    forget(site, OPERATOR, "avro --key 8192 --wait")?.succeeded()?;
    expect_deleted(site, OPERATOR, "avro", &[&other])
}

pub(super) fn equal_as_json(site: &Site) -> Result<()> {
    let [java, python, other] = [r#"{"id":17}"#, r#"{"id": 17}"#, r#"{"id":18}"#];
    create(site, OPERATOR, "spaced", &[java, python, other].map(str::as_bytes))?;
    let run = |options: &str| forget(site, OPERATOR, &format!("spaced --key {java} {options}"));
    for options in ["--dry-run", "--wait"] {
        expect_failure(&run(options)?, &[python, "--equal-keys delete"])?;
    }
    expect_deleted(site, OPERATOR, "spaced", &[])?;
    run("--equal-keys delete --wait")?.succeeded()?;
    expect_deleted(site, OPERATOR, "spaced", &[python, java].map(str::as_bytes))
}

pub(super) fn of_tenant(site: &Site) -> Result<()> {
    site.create_tenant("acme", None)?;
    create(site, OWNER, "people", &[b"ann", b"bob"])?;
    expect_failure(&forget(site, OPERATOR, "acme/people --key ann")?, &["acme/people"])?;
    let rest = "strandline topic forget acme/people";
    expect_failure(&forget(site, OWNER, "people")?, &["nothing was removed", rest])?;
    expect_failure(&forget(site, OWNER, "people --key ann")?, &["the key is deleted", rest])?;
    expect_deleted(site, OWNER, "people", &[b"ann"])?;
    forget(site, OPERATOR, "acme/people --wait")?.succeeded()?;
    Ok(())
}

/// The operator has a topic `people` too.
pub(super) fn full_names(site: &Site) -> Result<()> {
    let fails =
        |words: &str, text: &str| expect_failure(&site.admin(OPERATOR, words)?.finish()?, &[text]);
    site.admin(OPERATOR, "topic clone acme/people people-test")?.output()?;
    eventually(|| site.kafka(OWNER)?.values("people-test", 0))?;
    fails("topic forget acme/people", "the topic acme/people-test,")?;
    fails("topic undelete acme/people", "topic acme/people already exists")?;
    fails("topic undelete acme/none", "no topic acme/none")?;
    fails("topic clone acme/none copy", "no topic acme/none")?;
    site.client(OWNER, "topic alter people-test --set deletion.protection=true")?.output()?;
    fails("tenant delete acme --yes", "acme/people-test")
}
