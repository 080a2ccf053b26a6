//! Who does get in: users with the declared rights, commands on the broker's machine, and everyone
//! after `admin.anonymous`.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use strandline_harness::broker::Broker;
use strandline_harness::wait::wait_until;

use super::api::{Api, TIMEOUT};
use super::site::{SECRET, Site};
use crate::suite::Run;

pub(super) fn run(run: &mut Run, site: &mut Site) {
    run.check("health, version and metrics are open", open_pages(site));
    run.check("names in the metrics need a login", names_in_metrics(site));
    run.check("a clone needs rights on both topics", clone_rights(site));
    run.check("a tenant manages its own topics", tenant(site));
    run.check("the tier's objects are selected by tenant", objects_of_tenant(site));
    run.check(
        "a linked topic gets no partitions, and no import takes its link",
        linked_topic(site),
    );
    run.check("commands on the broker's machine need no login", local_commands(site));
    run.check("admin.anonymous opens the admin API", anonymous_access(site));
    run.check("a listed network gets the names in the metrics", listed_network(site));
}

fn open_pages(site: &Site) -> Result<()> {
    for path in ["/healthz", "/readyz", "/version", "/metrics", "/v1/openapi.json"] {
        let answer = site.anonymous().send(&format!("GET {path}"), "")?;
        ensure!(answer.status == 200, "{path}: {answer:?}");
    }
    for login in ["Basic YWRtaW46d3Jvbmc=", "Local wrong", "Bearer wrong"] {
        let api = site.anonymous().with(&format!("Authorization: {login}"));
        api.expect(401, "GET /v1/topics", &Value::Null)?;
    }
    Ok(())
}

fn shows_names(api: &Api) -> Result<bool> {
    let answer = api.send("GET /metrics", "")?;
    let has_traffic = answer.body.contains("strandline_topic_in_bytes_total{");
    ensure!(answer.status == 200 && has_traffic, "{answer:?}");
    Ok(answer.body.contains(SECRET))
}

fn names_in_metrics(site: &Site) -> Result<()> {
    ensure!(!shows_names(&site.anonymous())?, "anybody gets the names");
    ensure!(shows_names(&site.user("operator"))?, "an operator gets no names");
    let wrong = site.anonymous().login("operator", "wrong");
    for (api, status) in [(wrong, 401), (site.user("nobody"), 403), (site.user("acme/admin"), 403)]
    {
        let answer = api.send("GET /metrics", "")?;
        ensure!(answer.status == status, "{answer:?}");
    }
    Ok(())
}

/// The broker still has `admin.anonymous`, which is no login.
fn listed_network(site: &mut Site) -> Result<()> {
    for (networks, is_listed) in [("10.0.0.0/8", false), ("10.0.0.0/8,127.0.0.0/8", true)] {
        site.broker.stop()?;
        site.broker
            .start_again_with(|options| options.set("metrics.allowed.networks", networks))?;
        wait_until("the topic has metrics", TIMEOUT, || {
            Ok(site.user("admin").send("GET /metrics", "")?.body.contains(SECRET))
        })?;
        for api in [site.anonymous(), site.anonymous().with("Authorization: Unknown")] {
            ensure!(shows_names(&api)? == is_listed, "the names are wrong for {networks}");
        }
        let page = site.anonymous().with("Origin: https://shop.example");
        ensure!(!shows_names(&page)?, "a foreign web page gets the names");
    }
    Ok(())
}

fn clone_rights(site: &Site) -> Result<()> {
    let (user, line) = (site.user("nobody"), "POST /v1/topics/secret/clone");
    let copy = json!({ "name": "copy" });
    for (operation, kind, name) in [
        ("alter", "cluster", "kafka-cluster"),
        ("read", "topic", "secret"),
        ("create", "topic", "copy"),
    ] {
        user.expect(403, line, &copy)?;
        site.allow("nobody", operation, kind, name)?;
    }
    user.expect(201, line, &copy)?;
    // Another spelling of a topic does not get past an ACL that denies it.
    site.allow("operator", "all", "topic", "*")?;
    let deny = json!({
        "user": "operator", "effect": "deny", "operation": "read", "resource_type": "topic",
        "name": "secret",
    });
    site.user("admin").expect(204, "POST /v1/acls", &deny)?;
    site.user("operator").expect(403, line, &json!({ "name": "stolen" }))?;
    site.user("operator").expect(
        400,
        "POST /v1/topics/%2Fsecret/clone",
        &json!({ "name": "stolen" }),
    )?;
    let audit = site.complete_audit()?;
    let is_clone = |of: &&Value| of["event"] == "change" && of["principal"] == "User:nobody";
    let found = audit.iter().find(is_clone).cloned().unwrap_or_default();
    let detail = format!("{line} source=secret name=copy");
    ensure!(found["resource"] == "copy" && found["detail"] == detail, "{found}");
    Ok(())
}

fn tenant(site: &Site) -> Result<()> {
    let tenant = site.user("acme/admin");
    tenant.expect(201, "POST /v1/topics", &json!({ "name": "secret", "partitions": 2 }))?;
    ensure!(tenant.column("/v1/topics", "partitions")? == [2]);
    ensure!(site.user("admin").get("/v1/topics/secret")?["partitions"] == 1);
    ensure!(site.user("admin").column("/v1/tenants/acme/resources", "size")? == [2]);
    Ok(())
}

fn objects_of_tenant(site: &Site) -> Result<()> {
    let admin = site.user("admin");
    let properties = std::fs::read_to_string(site.dir.join("admin.properties"))?;
    let file = site.dir.join("acme.properties");
    std::fs::write(&file, properties.replace("\"admin\"", "\"acme/admin\""))?;
    let produce =
        Broker::command_line()?.args(["produce", "secret", "-b", site.broker.bootstrap()]);
    produce.arg("--command-config").arg(file).input("one\n").output()?;
    admin.expect(201, "POST /v1/topics/acme%2Fsecret/clone", &json!({ "name": "acme/copy" }))?;
    let tenants = admin.column("/v1/tier/objects?topic=acme%2Fcopy", "tenant")?;
    ensure!(!tenants.is_empty() && tenants.iter().all(|of| of == "acme"), "{tenants:?}");
    let verify =
        |status, topic| admin.expect(status, "POST /v1/tier/verify", &json!({ "topic": topic }));
    let ended = admin.ended(&verify(202, "acme/copy")?)?;
    ensure!(ended["progress"]["done"].as_u64() >= Some(1), "{ended}");
    verify(404, "acme/typo").map(drop)
}

fn linked_topic(site: &Site) -> Result<()> {
    let (admin, source) = (site.user("admin"), Api::new(site.source.admin()));
    for name in ["followed", "imported"] {
        source.expect(201, "POST /v1/topics", &json!({ "name": name }))?;
    }
    let link = |topic| json!({ "bootstrap": site.source.bootstrap(), "topics": [topic] });
    admin.expect(204, "PUT /v1/links/old", &link("followed"))?;
    let is_linked = || Ok(admin.column("/v1/linked-topics", "topic")? == ["followed"]);
    wait_until("the topic is linked", TIMEOUT, is_linked)?;
    admin.expect(400, "POST /v1/topics/followed/partitions", &json!({ "total": 9 }))?;
    let ended =
        admin.ended(&admin.expect(202, "POST /v1/links/old/import", &link("imported"))?)?;
    ensure!(ended["state"] == "failed" && is_linked()?, "{ended}");
    admin.expect(204, "DELETE /v1/links/old", &Value::Null).map(drop)
}

fn local_commands(site: &Site) -> Result<()> {
    let api = site.anonymous();
    let made = api.command("topic clone secret local")?.output()?;
    ensure!(made.starts_with("local has 1 partition with 1 offset"), "{made}");
    let status =
        api.command("status --command-config admin.properties")?.dir(&site.dir).output()?;
    ensure!(status.starts_with("up "), "{status}");
    let is_clone = |of: &Value| of["principal"] == "Local:owner" && of["resource"] == "local";
    ensure!(site.complete_audit()?.iter().any(is_clone), "the audit log lacks the clone");
    Ok(())
}

fn anonymous_access(site: &mut Site) -> Result<()> {
    site.broker.stop()?;
    site.broker.start_again_with(|options| options.set("admin.anonymous", true))?;
    wait_until("the broker warns", TIMEOUT, || {
        Ok(site.broker.lines().iter().any(|line| line.contains("admin.anonymous is set")))
    })?;
    let api = site.anonymous();
    api.expect(201, "POST /v1/topics/secret/clone", &json!({ "name": "open" }))?;
    site.user("admin").get("/v1/topics")?;
    api.expect(404, "GET /status", &Value::Null)?;
    api.expect(401, "PUT /v1/users/intruder", &json!({ "password": "other" }))?;
    api.with("Origin: https://shop.example").expect(403, "GET /v1/cluster", &Value::Null).map(drop)
}
