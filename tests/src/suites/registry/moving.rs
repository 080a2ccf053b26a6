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

pub(super) fn encryption_keys(dir: &Path) -> Result<()> {
    let (source, target) = (start(dir, "keys-source")?, start(dir, "keys-target")?);
    source.run("topic create t")?;
    for (subject, list, kind) in [
        ("cards", "domainRules", "ENCRYPT"),
        ("checked", "domainRules", "CEL"),
        ("whole", "encodingRules", "ENCRYPT_PAYLOAD"),
    ] {
        let rule = json!({ "name": "r", "kind": "TRANSFORM", "mode": "WRITEREAD", "type": kind });
        let schema = record_schema([1]).to_string();
        source.registry.register_document(
            subject,
            &json!({ "schema": schema, "ruleSet": { list: [rule] } }),
        )?;
    }
    let (from, url) = (source.broker.bootstrap(), source.url());
    for words in [
        format!("schema import --from {url} --dry-run"),
        format!("link create old --from {from} --topics t --schema-registry {url}"),
        "link cutover t".to_owned(),
        format!("schema import --from {url}"),
    ] {
        let said = target.command(&words)?.finish()?.succeeded()?.all();
        ensure!(said.contains("encryption keys of the subjects cards, whole"), "{words}: {said}");
    }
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
    target.run("topic clone t copy")?;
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

/// Topics move one after the other, each with its own link.
pub(super) fn waves(dir: &Path) -> Result<()> {
    let source = start(dir, "waves-source")?;
    let tier = dir.join("waves-tier").display().to_string();
    let target =
        Site::start(BrokerOptions::new(dir.join("waves-target")).tier(tier).allow_warnings())?;
    source.run("topic create pay clicks")?;
    source.registry.register("pay-R", &record_schema([1]))?;
    source.registry.register("pay-value", &record_schema([2]))?;
    source.registry.call("PUT /config/pay-value", &json!({ "compatibility": "NONE" }))?;
    let wave = |topic: &str, options: &str, local: &str| {
        let (from, url) = (source.broker.bootstrap(), source.url());
        target.run(&format!(
            "link create {local} --from {from} --topics {topic} --schema-registry {url}{options}"
        ))?;
        target.run(&format!("link cutover {local}"))?;
        target.run(&format!("link delete {local}"))
    };
    wave("pay", " --prefix x.", "x.pay")?;
    target.registry.has("/subjects/x.pay-R/versions", &json!([1]))?;
    wave("pay", "", "pay")?;
    target.registry.call("PUT /config/pay-value", &json!({ "compatibility": "FULL" }))?;
    source.registry.call("DELETE /subjects/pay-R", &Value::Null)?;
    source.registry.register("pay-value", &record_schema([3]))?;
    target.registry.register("pay-value", &record_schema([4]))?;
    wave("clicks", "", "clicks")?;
    target.registry.has("/subjects/pay-R/versions", &json!([1]))?;
    target.registry.has("/config/pay-value", &json!({ "compatibilityLevel": "FULL" }))?;
    target.run("topic clone pay copy")?;
    target.registry.has("/subjects/copy-R/versions", &json!([1]))?;
    source.stop()?;
    target.stop()
}

/// The id 1 means one schema here, and another one in an imported context.
pub(super) fn contexts(dir: &Path) -> Result<()> {
    let (source, target) = (start(dir, "contexts-source")?, start(dir, "contexts-target")?);
    source.registry.register("clicks-value", &record_schema([1]))?;
    target.registry.register("person", &record_schema([2]))?;
    target.run("topic create clicks")?;
    target.command("produce clicks --schema person")?.input("{}").output()?;
    let import = format!("schema import --from {} --context old", source.url());
    target.run(&import)?;
    let read = target.run("consume clicks --decode")?;
    ensure!(read == "{\"f2\":0}\n", "the import has changed a record to {read}");
    fails(target.command("produce clicks --schema :.old:clicks-value")?.input("{}"), "context")?;
    target.run("topic create moved --config confluent.schema.validation.context.name=old")?;
    fails(target.command("produce moved --schema person")?.input("{}"), "context")?;
    fails(target.command("replay clicks --into moved")?, "context")?;
    source.registry.call("DELETE /subjects/clicks-value", &Value::Null)?;
    let plan = target.run(&format!("{import} --dry-run"))?;
    ensure!(plan.contains("the deletion of version 1"), "{plan}");
    source.stop()?;
    target.stop()
}
