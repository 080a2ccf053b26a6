//! Commands and routes that work on many topics and ACLs at once.

use anyhow::{Result, ensure};
use serde_json::{Map, Value, json};
use strandline_harness::http::metric_sum;

use crate::suites::tenants::site::{OPERATOR, Site};

/// The requests of a command may grow by one for this many topics.
const TOPICS_PER_REQUEST: f64 = 10.0;

pub(super) fn few_requests(site: &Site) -> Result<()> {
    let (few, many) = (requests(site, "few", 20)?, requests(site, "many", 200)?);
    for ((command, few), (_, many)) in few.into_iter().zip(many) {
        let is_flat = few > 0.0 && many <= few + 180.0 / TOPICS_PER_REQUEST;
        ensure!(is_flat, "`{command}` sends {few} requests for 20 topics, and {many} for 200");
    }
    Ok(())
}

/// Kafka's requests of each command, in a new tenant with so many topics.
fn requests(site: &Site, tenant: &str, count: usize) -> Result<Vec<(&'static str, f64)>> {
    site.create_tenant(tenant, None)?;
    let (user, names) = (format!("{tenant}/admin"), (0..count).map(|it| format!("svc-{it}")));
    let topic = |name: String| (name, json!({ "configs": { "retention.ms": "3600000" } }));
    let acl = |name| json!({ "user": "app", "allow": ["read"], "resource": "topic", "name": name });
    let topics: Map<_, _> = names.clone().map(topic).collect();
    let file = json!({ "topics": topics, "acls": names.map(acl).collect::<Value>() });
    let total = || {
        let metrics = site.api(OPERATOR).send("GET /metrics", "")?.body;
        anyhow::Ok(metric_sum(&metrics, "strandline_request_duration_seconds_count", &[]))
    };
    let mut counts = Vec::new();
    for (words, mentions) in [
        ("apply -f -", "create topic svc-"),
        ("export", "retention.ms"),
        ("topic describe svc-*", "retention.ms"),
        ("tier ls", "svc-"),
    ] {
        let command = match words {
            "apply -f -" => site.admin(&user, words)?.input(file.to_string()),
            "export" => site.admin(&user, words)?,
            _ => site.client(&user, words)?,
        };
        let (before, output) = (total()?, command.output()?);
        counts.push((words, total()? - before));
        ensure!(output.matches(mentions).count() == count, "`{words}` has printed: {output}");
    }
    Ok(counts)
}

pub(super) fn mixed_results(site: &Site) -> Result<()> {
    site.create_tenant("mixed", None)?;
    let api = site.api("mixed/admin");
    api.expect(201, "POST /v1/topics", &json!({ "name": "there" }))?;
    let request = json!({ "items": [
        { "name": "first" }, { "name": "there" }, { "name": "twice" }, { "name": "twice" },
        { "name": "typo", "configs": { "retention.msec": "1" } }, { "name": "last" },
    ] });
    for (path, topics) in [("/check", &["there"][..]), ("", &["first", "last", "there"])] {
        let result = api.expect(200, &format!("POST /v1/batches/topics{path}"), &request)?;
        let failures = result["failures"].as_array().into_iter().flatten();
        let failed: Value = failures.map(|it| json!([it["index"], it["error"]["code"]])).collect();
        let expected = json!([[1, "conflict"], [2, "invalid"], [3, "invalid"], [4, "invalid"]]);
        ensure!(failed == expected, "{result}");
        let listed = api.column("/v1/topics", "name")?;
        ensure!(listed == topics, "there are the topics {listed:?}");
    }
    api.expect(201, "POST /v1/topics", &json!({ "name": "wide", "partitions": 50 }))?;
    let offsets = api.column("/v1/topics/wide/partitions", "offsets")?;
    let is_empty = |it: &Value| it["end"] == 0 && it["all_disks_start"] == 0;
    ensure!(offsets.len() == 50 && offsets.iter().all(is_empty), "a new topic has {offsets:?}");
    let too_many = json!({ "items": vec![json!({ "name": "many" }); 1_001] });
    api.expect(400, "POST /v1/batches/topics", &too_many).map(drop)
}
