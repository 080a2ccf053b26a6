//! Imports and links. The source is another broker's registry.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use strandline_harness::broker::BrokerOptions;
use strandline_harness::wait::wait_until;

use super::site::{Site, fails, record_schema};

const TIMEOUT: Duration = Duration::from_secs(60);

fn start(dir: &Path, name: &str) -> Result<Site> {
    Site::start(BrokerOptions::new(dir.join(name)).allow_warnings())
}

fn everything(site: &Site) -> Result<Value> {
    site.registry.get("/schemas?deleted=true")
}

pub(super) fn import(dir: &Path) -> Result<()> {
    let (source, target) = (start(dir, "import-source")?, start(dir, "import-target")?);
    let ids = (1..=4).map(|number| source.registry.register("z", &record_schema([number])));
    let last = ids.collect::<Result<Vec<_>>>()?.pop();
    for line in [
        "DELETE /subjects/z/versions/1",
        "DELETE /subjects/z/versions/4",
        "DELETE /subjects/z/versions/4?permanent=true",
    ] {
        source.registry.call(line, &Value::Null)?;
    }
    source.registry.call("PUT /config/z", &json!({ "compatibility": "FULL" }))?;
    source.registry.register(":.other:c", &record_schema([5]))?;
    let words = format!("schema import --from {}", source.url());
    target.run(&format!("{words} --dry-run"))?;
    target.registry.has("/subjects", &json!([]))?;
    for _ in 0..2 {
        target.run(&words)?;
        ensure!(
            everything(&target)? == everything(&source)?,
            "the copy is {}",
            everything(&target)?
        );
    }
    target.registry.has("/config/z", &source.registry.get("/config/z")?)?;
    ensure!(
        Some(target.registry.register("own", &record_schema([6]))?) > last,
        "an id of the source was used again"
    );
    source.registry.register("own", &record_schema([7]))?;
    let before = everything(&target)?;
    fails(target.command(&words)?, "--context")?;
    ensure!(everything(&target)? == before, "a refused import has changed something");
    target.run(&format!("{words} --context old"))?;
    target.registry.has("/subjects/:.old:own/versions/1/schema", &record_schema([7]))?;
    source.stop()?;
    target.stop()
}

pub(super) fn import_topic(dir: &Path) -> Result<()> {
    let site = start(dir, "import-topic")?;
    let schema = |version: u64, is_deleted: bool| {
        let key = json!({ "keytype": "SCHEMA", "subject": "t", "version": version, "magic": 1 });
        let text = record_schema([version]).to_string();
        (
            key,
            json!({ "subject": "t", "version": version, "id": 40 + version, "schema": text, "deleted": is_deleted }),
        )
    };
    let config = (
        json!({ "keytype": "CONFIG", "subject": "t", "magic": 0 }),
        json!({ "compatibilityLevel": "NONE" }),
    );
    let noop = (json!({ "keytype": "NOOP", "magic": 0 }), Value::Null);
    let removal = (schema(3, true).0, Value::Null);
    let records = [
        noop,
        schema(1, false),
        schema(2, false),
        schema(3, false),
        config,
        schema(1, true),
        removal,
    ];
    let line = |(key, value): &(Value, Value)| {
        json!({ "key": key.to_string(), "value": (!value.is_null()).then(|| value.to_string()) })
            .to_string()
            + "\n"
    };
    site.run("topic create _schemas --partitions 1")?;
    site.command("produce _schemas --input json")?
        .input(records.iter().map(line).collect::<String>())
        .output()?;
    site.run("schema import --from-topic _schemas")?;
    site.registry.has("/subjects/t/versions", &json!([2]))?;
    site.registry.has("/schemas/ids/41/schema", &record_schema([1]))?;
    site.registry.has("/config/t", &json!({ "compatibilityLevel": "NONE" }))?;
    ensure!(
        site.registry.register("t", &record_schema([4]))? > 43,
        "an id of the source was used again"
    );
    site.stop()
}

pub(super) fn link(dir: &Path) -> Result<()> {
    let (source, target) = (start(dir, "link-source")?, start(dir, "link-target")?);
    source.run("topic create t --partitions 1 --config schema.validation=full")?;
    let write = |site: &Site, number: u64| {
        let id = site.registry.register("t-value", &record_schema([number]))?;
        site.command("produce t --schema t-value")?
            .input(format!("{{\"f{number}\":1}}"))
            .output()
            .map(|_| id)
    };
    write(&source, 1)?;
    let create = format!(
        "link create old --from {} --topics t --schema-registry",
        source.broker.bootstrap()
    );
    fails(target.command(&format!("{create} {}/nothing", source.url()))?, "not a schema registry")?;
    target.run(&format!("{create} {}", source.url()))?;
    write(&source, 2)?;
    wait_until("the link has copied the schemas", TIMEOUT, || {
        Ok(everything(&target)? == everything(&source)?)
    })?;
    wait_until("the link has copied the records", TIMEOUT, || {
        Ok(target.run("consume t").is_ok_and(|records| records.lines().count() == 2))
    })?;
    target.run("link verify")?;
    // Both clusters now have a version 1 of this subject.
    target.registry.register("u-value", &record_schema([8]))?;
    source.registry.register("u-value", &record_schema([9]))?;
    fails(target.command("link verify")?, "u-value")?;
    fails(target.command("link cutover t")?, "u-value")?;
    for line in ["DELETE /subjects/u-value", "DELETE /subjects/u-value?permanent=true"] {
        target.registry.call(line, &Value::Null)?;
    }
    // The source begins the subject again, with the same version number.
    wait_until("the link has copied u-value", TIMEOUT, || {
        Ok(everything(&target)? == everything(&source)?)
    })?;
    let purge = |site: &Site| {
        site.registry.send("DELETE /subjects/u-value", &Value::Null)?;
        site.registry.send("DELETE /subjects/u-value?permanent=true", &Value::Null).map(drop)
    };
    purge(&source)?;
    source.registry.register("u-value", &record_schema([10]))?;
    wait_until("the link reports the conflict", TIMEOUT, || {
        Ok(target.command("link status")?.finish()?.all().contains("u-value"))
    })?;
    purge(&target)?;
    source.registry.call("PUT /config", &json!({ "compatibility": "FULL" }))?;
    let last = write(&source, 3)?;
    target.run("link cutover t")?;
    target.registry.has("/subjects/u-value/versions/1/schema", &record_schema([10]))?;
    target.registry.has("/config", &source.registry.get("/config")?)?;
    ensure!(write(&target, 4)? > last, "an id of the source was used again");
    let read = target.run("consume t --decode")?;
    ensure!(read.lines().eq((1..=4).map(|number| format!("{{\"f{number}\":1}}"))), "t has {read}");
    source.stop()?;
    target.stop()
}

/// The id of the source's schema belongs to another one here.
pub(super) fn link_into_context(dir: &Path) -> Result<()> {
    let source = start(dir, "context-source")?;
    let tier = dir.join("context-tier").display().to_string();
    let target =
        Site::start(BrokerOptions::new(dir.join("context-target")).tier(tier).allow_warnings())?;
    target.registry.register("own-value", &record_schema([1]))?;
    source.registry.register("t-value", &record_schema([2]))?;
    source.run("topic create t --partitions 1 --config schema.validation=full")?;
    source.command("produce t --schema t-value")?.input("{}").output()?;
    let create = format!(
        "link create old --from {} --topics t --schema-registry {}",
        source.broker.bootstrap(),
        source.url()
    );
    fails(target.command(&create)?, "--schema-context")?;
    target.run(&format!("{create} --schema-context old"))?;
    target.run("link cutover t")?;
    source.registry.register("late-value", &record_schema([3]))?;
    target.run("link verify")?;
    target.command("topic clone t copy")?.args(["--admin", target.broker.admin()]).output()?;
    for topic in ["t", "copy"] {
        target
            .command(&format!("produce {topic} --schema :.old:{topic}-value"))?
            .input("{}")
            .output()?;
        let read = target.run(&format!("consume {topic} --decode"))?;
        ensure!(read == "{\"f2\":0}\n".repeat(2), "{topic} has {read}");
    }
    source.stop()?;
    target.stop()
}
