//! Catalogs are tested with Iceberg's Java client, so our requests must have the form of its own.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};
use serde_json::Value;
use strandline_harness::ports::free_port;
use strandline_harness::process::Process;
use strandline_harness::tools::iceberg_program;
use strandline_harness::wait::wait_until;

use super::Setting;
use super::catalogs::{start, with_catalog};
use super::site::{Site, TIMEOUT};

/// The fields that are not null, for each route, update and requirement.
type Forms = BTreeMap<String, BTreeSet<String>>;

/// The client also reports metrics, and our table stays in its place.
const ONLY_JAVA: [&str; 2] = ["POST /v1/namespaces/*/tables/*/metrics", "set-location"];

pub(super) fn run(setting: Setting<'_>, pin: &str) -> Result<()> {
    let ports = [free_port()?, free_port()?];
    let catalog = iceberg_program("IcebergCatalog", pin)?.args(ports.map(|it| it.to_string()));
    let catalog = start(catalog)?;
    iceberg_program("IcebergClient", pin)?
        .arg(format!("http://127.0.0.1:{}", ports[0]))
        .output()?;
    make_all_changes(setting, &catalog, ports[1])?;
    let [theirs, ours] = ports.map(|port| requests(&catalog, port));

    let mut expected = forms(&theirs);
    expected.retain(|kind, _| !ONLY_JAVA.contains(&&**kind));
    // Lakekeeper purges by default.
    let drop = expected.entry("DELETE /v1/namespaces/*/tables/*".to_owned()).or_default();
    drop.insert("?purgeRequested=false".to_owned());
    let sent = forms(&ours);
    for kind in expected.keys().chain(sent.keys()) {
        let (sent, expected) = (sent.get(kind), expected.get(kind));
        ensure!(sent == expected, "{kind}: we send {sent:?}, and the Java client {expected:?}");
    }
    for (our, their) in ours.iter().flat_map(|our| theirs.iter().map(move |their| (our, their))) {
        let has_all = |list| kinds(their, list).all(|kind| kinds(our, list).any(|own| own == kind));
        ensure!(!has_all("updates") || has_all("requirements"), "{our} requires less than {their}");
    }
    Ok(())
}

fn make_all_changes(setting: Setting<'_>, catalog: &Process, port: u16) -> Result<()> {
    let mut broker = with_catalog(setting, port).start()?;
    let site = Site::of(&broker);
    site.create("users", 1, "table.mode=schema")?;
    site.register("users-value", "JSON", r#"{"properties": {"id": {"type": "integer"}}}"#)?;
    let commit = || {
        site.produce_json("users", "", r#"{"id": 1}"#)?;
        site.caught_up("users")
    };
    for _ in 0..3 {
        commit()?;
    }
    site.set("users", "table.partition.by=partition table.snapshot.retention.ms=1000")?;
    wait_until("one commit removes several snapshots", TIMEOUT, || {
        commit()?;
        let removals = |it| kinds(it, "updates").filter(|kind| *kind == "remove-snapshots").count();
        Ok(requests(catalog, port).iter().map(removals).max() > Some(1))
    })?;
    site.set("users", "table.name=people")?;
    commit()?;
    site.run("table drop users --yes")?;
    commit()?;
    broker.stop()
}

/// What the catalog has received on a port.
fn requests(catalog: &Process, port: u16) -> Vec<Value> {
    let lines = catalog.lines().into_iter();
    let all = lines.filter_map(|line| serde_json::from_str::<Value>(&line).ok());
    all.filter(|request| request["port"] == port).collect()
}

/// The kinds of the `updates` or `requirements` of a commit.
fn kinds<'a>(request: &'a Value, list: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    request["body"][list].as_array().into_iter().flatten().filter_map(kind)
}

fn kind(entry: &Value) -> Option<&str> {
    entry["action"].as_str().or_else(|| entry["type"].as_str())
}

fn forms(requests: &[Value]) -> Forms {
    let mut forms = Forms::new();
    for request in requests {
        let form = forms.entry(route(request)).or_default();
        form.extend(request["query"].as_str().map(|query| format!("?{query}")));
        add_fields(form, "", &request["body"]);
        let lists = ["requirements", "updates"].map(|list| request["body"][list].as_array());
        for entry in lists.into_iter().flatten().flatten() {
            add_fields(
                forms.entry(kind(entry).unwrap_or_default().to_owned()).or_default(),
                "",
                entry,
            );
        }
    }
    forms
}

/// The method and the path, without the names of namespaces and tables.
fn route(request: &Value) -> String {
    let text = |field: &str| request[field].as_str().unwrap_or_default();
    let words = ["", "v1", "config", "namespaces", "tables", "rename", "metrics"];
    let path = text("path").split('/').map(|part| if words.contains(&part) { part } else { "*" });
    format!("{} {}", text("method"), path.collect::<Vec<_>>().join("/"))
}

fn add_fields(form: &mut BTreeSet<String>, path: &str, value: &Value) {
    let name = path.rsplit('/').next().unwrap_or_default();
    match value {
        Value::Null => {}
        // These are forms of their own, or have keys that the sender chooses.
        _ if ["requirements", "updates", "properties", "summary"].contains(&name) => {
            form.insert(path.to_owned());
        }
        // The two tables have other columns.
        Value::Array(fields) if name == "fields" => {
            fields.iter().take(1).for_each(|first| add_fields(form, &format!("{path}/0"), first));
        }
        Value::Array(items) => {
            (0..).zip(items).for_each(|(at, item)| add_fields(form, &format!("{path}/{at}"), item));
        }
        Value::Object(fields) => {
            fields
                .iter()
                .for_each(|(key, field)| add_fields(form, &format!("{path}/{key}"), field));
        }
        _ => _ = form.insert(path.to_owned()),
    }
}
