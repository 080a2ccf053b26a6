//! Logins, ACLs and tenants in the catalog.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::tools::table_program;
use strandline_harness::wait::wait_until;

use super::Setting;
use super::site::{Site, TIMEOUT, options};
use crate::suites::admin::Api;

const PASSWORD: &str = "correct horse";
const TABLES: &str = "/iceberg/v1/namespaces/topics/tables";

pub(super) fn run(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir)
        .listeners("SASL_PLAINTEXT://127.0.0.1:0")
        .set("sasl.enabled.mechanisms", "SCRAM-SHA-256")
        .set("authorizer.class.name", "acl")
        .set("super.users", "User:acme/admin")
        .set("tenant.users", true)
        .allow_warnings()
        .start()?;
    let token = std::fs::read_to_string(broker.data().join("admin.token"))?;
    let api = || Api::new(broker.admin());
    let owner =
        api().with(&format!("Authorization: Local {}", token.lines().nth(1).context("no token")?));
    for user in ["ann", "acme%2Fadmin"] {
        owner.expect(204, &format!("PUT /v1/users/{user}"), &json!({ "password": PASSWORD }))?;
    }
    for (operation, name) in [("read", "open"), ("describe", "listed")] {
        let acl = json!({"user": "ann", "effect": "allow", "operation": operation, "resource_type": "topic", "name": name});
        owner.expect(204, "POST /v1/acls", &acl)?;
    }
    let (ann, acme) = (api().login("ann", PASSWORD), api().login("acme/admin", PASSWORD));
    for (user, name) in
        [(&owner, "open"), (&owner, "listed"), (&owner, "secret"), (&acme, "secret")]
    {
        user.expect(
            201,
            "POST /v1/topics",
            &json!({"name": name, "configs": {"table.mode": "raw"}}),
        )?;
        wait_until("the table exists", TIMEOUT, || {
            Ok(user.send(&format!("GET {TABLES}/{name}"), "")?.status == 200)
        })?;
    }
    ensure!(names(&ann, TABLES)? == ["listed", "listed_rejected", "open", "open_rejected"]);
    ensure!(names(&acme, TABLES)? == ["secret", "secret_rejected"]);
    ensure!(
        names(&owner, "/iceberg/v1/namespaces/tenant_acme/tables")?
            == ["secret", "secret_rejected"]
    );
    ensure!(acme.get("/iceberg/v1/namespaces")?["namespaces"] == json!([["topics"]]));
    let location =
        |user: &Api| anyhow::Ok(user.get(&format!("{TABLES}/secret"))?["metadata-location"].take());
    ensure!(location(&acme)? != location(&owner)?, "a tenant has the operator's table");
    for (user, status, line) in [
        (&api(), 401, "GET /iceberg/v1/config".to_owned()),
        (&ann, 403, format!("GET {TABLES}/listed")),
        (&ann, 403, format!("GET {TABLES}/listed_rejected")),
        (&ann, 404, format!("GET {TABLES}/secret")),
        (&ann, 404, "GET /iceberg/v1/namespaces/tenant_acme/tables/secret".to_owned()),
        (&owner, 403, format!("DELETE {TABLES}/open")),
    ] {
        let answer = user.send(&line, "")?;
        let body: Value = serde_json::from_str(&answer.body)?;
        ensure!(answer.status == status && body["error"]["code"] == status, "{line}: {answer:?}");
    }
    let form = "grant_type=client_credentials&client_id=ann&client_secret=wrong";
    ensure!(
        api().send("POST /iceberg/v1/oauth/tokens", form)?.status == 401,
        "a wrong password gets a token"
    );
    engines_log_in(setting, &Site::of(&broker))?;

    acme.expect(202, "POST /v1/topics/secret/erase", &json!({}))?;
    let erased = acme.send(&format!("GET {TABLES}/secret"), "")?;
    ensure!(erased.status == 404, "{erased:?}");
    broker.stop()
}

fn names(user: &Api, path: &str) -> Result<Vec<Value>> {
    let listed = user.get(path)?["identifiers"].take();
    Ok(listed.as_array().into_iter().flatten().map(|of| of["name"].clone()).collect())
}

fn engines_log_in(setting: Setting<'_>, site: &Site) -> Result<()> {
    let (properties, login) =
        (setting.dir.join("ann.properties"), format!("username=\"ann\" password=\"{PASSWORD}\""));
    let module = "org.apache.kafka.common.security.scram.ScramLoginModule";
    let text = format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config={module} required {login};\n"
    );
    std::fs::write(&properties, text)?;
    for engine in setting.engines {
        let lines = site
            .command(&format!("table connect --for {engine}"))?
            .arg("--command-config")
            .arg(&properties)
            .output()?;
        ensure!(!lines.contains(PASSWORD), "{lines}");
        let read = table_program("check", engine)?
            .args(["-", engine, "topics.open"])
            .env("STRANDLINE_PASSWORD", PASSWORD);
        ensure!(read.input(lines).output()?.trim().ends_with("[[]]"), "{engine} has found rows");
    }
    Ok(())
}
