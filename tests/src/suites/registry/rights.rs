//! Logins, ACLs, tenants and the audit log, on the admin port and on the registry's own port.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::broker::BrokerOptions;
use strandline_harness::http;
use strandline_harness::ports::free_port;

use super::site::{Registry, record_schema};
use crate::suites::admin::Api;

const NULL: Value = Value::Null;
const PASSWORD: &str = "correct horse";

pub(super) fn run(dir: &Path) -> Result<()> {
    let (own_port, audit) = (format!("127.0.0.1:{}", free_port()?), dir.join("audit.jsonl"));
    let mut broker = BrokerOptions::new(dir.join("rights"))
        .listeners("SASL_PLAINTEXT://127.0.0.1:0")
        .set("sasl.enabled.mechanisms", "SCRAM-SHA-256")
        .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .set("super.users", "User:acme/admin;User:beta/admin")
        .set("tenant.users", true)
        .set("schema.registry.listener", &own_port)
        .set("audit.file", audit.display())
        .allow_warnings()
        .start()?;
    let token = std::fs::read_to_string(broker.data().join("admin.token"))?;
    let owner = Api::new(broker.admin())
        .with(&format!("Authorization: Local {}", token.lines().nth(1).context("no token")?));
    for user in ["ann", "acme%2Fadmin", "beta%2Fadmin"] {
        let answer = owner
            .send(&format!("PUT /v1/users/{user}"), &json!({ "password": PASSWORD }).to_string())?;
        ensure!(answer.status < 300, "{answer:?}");
    }
    for (effect, operation, kind, name) in [
        ("allow", "write", "topic", "orders"),
        ("allow", "describe", "subject", "*"),
        ("deny", "describe", "subject", "secret"),
    ] {
        let acl = json!({ "user": "ann", "effect": effect, "operation": operation, "resource_type": kind, "name": name });
        owner.expect(204, "POST /v1/acls", &acl)?;
    }
    let login = |user| Registry(Api::new(broker.admin()).login(user, PASSWORD));
    check_acls(&Registry(owner), &login("ann"))?;
    check_tenants(&login("acme/admin"), &login("beta/admin"))?;
    Registry(Api::new(broker.admin())).refuses("GET /subjects", &NULL, 40101, "login")?;
    for path in ["/subjects", "/metrics"] {
        ensure!(http::get(&own_port, path)?.0 == 401, "{path} is open on the registry's port");
    }
    let listed = Api::new(&own_port).login("ann", PASSWORD).get("/subjects")?;
    ensure!(listed == json!(["orders-value", "public"]), "ann sees {listed}");
    broker.stop()?;
    let lines = std::fs::read_to_string(audit)?;
    let is_recorded =
        |parts: &[&str]| lines.lines().any(|line| parts.iter().all(|part| line.contains(part)));
    ensure!(is_recorded(&["User:ann", "POST /subjects/orders-value/versions", "Write"]), "{lines}");
    ensure!(is_recorded(&["User:ann", "DELETE /subjects/orders-value"]), "{lines}");
    Ok(())
}

fn check_acls(owner: &Registry, ann: &Registry) -> Result<()> {
    let secret = owner.register("secret", &record_schema([1]))?;
    let public = owner.register("public", &record_schema([2]))?;
    ann.register("orders-value", &record_schema([3]))?;
    owner.refuses("GET /tenants/nosuch/subjects", &NULL, 404, "no tenant")?;
    ann.get(&format!("/schemas/ids/{public}"))?;
    let schema = json!({ "schema": record_schema([4]).to_string() });
    ann.refuses("POST /subjects/public/versions", &schema, 40301, "public")?;
    ann.refuses("DELETE /subjects/orders-value", &NULL, 40301, "Delete")?;
    ann.refuses("PUT /config", &json!({ "compatibility": "NONE" }), 40301, "cluster")?;
    ann.refuses("GET /subjects/secret/versions/1", &NULL, 40301, "secret")?;
    ann.refuses(&format!("GET /schemas/ids/{secret}"), &NULL, 40301, "")
}

fn check_tenants(acme: &Registry, beta: &Registry) -> Result<()> {
    acme.has("/subjects", &json!([]))?;
    ensure!(acme.register("secret", &record_schema([5]))? == 1, "a tenant has no ids of its own");
    acme.has("/schemas/ids/1/schema", &record_schema([5]))?;
    let guid = acme.get("/subjects/secret/versions/1")?["guid"].take();
    beta.refuses("GET /schemas/ids/1", &NULL, 40403, "")?;
    beta.refuses(
        &format!("GET /schemas/guids/{}", guid.as_str().unwrap_or_default()),
        &NULL,
        40403,
        "",
    )?;
    beta.refuses("GET /tenants/acme/subjects", &NULL, 40301, "operator")
}
