//! For the suite `rights`: who may use each route, and when a stream ends. Every request goes to all
//! brokers, so that two of them pass it to the leader.

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::client::ends_with;
use super::{BROKERS, create_topic};
use crate::suite::Run;
use crate::suites::admin::Api;
use crate::suites::model::PASSWORD;
use crate::suites::tenants::{OPERATOR, Site, Store, eventually};

const TOPIC: &str = "there";
const RECORDS: &str = "/v1/topics/there/records";
const EVENTS: &str = "/v1/topics/there/events?offset=latest";
const TENANT_ADMIN: &str = "acme/admin";

/// Each is also the name of a user who has only this right on the topic.
const OPERATIONS: [&str; 6] = ["all", "read", "write", "describe", "create", "alter"];

pub(crate) fn run(run: &mut Run) -> Result<()> {
    let settings = [("auto.create.topics.enable", "true")];
    let site = Site::start(&run.dir().join("http"), BROKERS.len(), Store::Directory, &settings)?;
    for operation in OPERATIONS {
        add_user(&site, operation, &[acl(operation, "allow", operation)])?;
    }
    add_user(&site, "nobody", &[])?;
    add_user(&site, "denied", &[acl("denied", "allow", "all"), acl("denied", "deny", "read")])?;
    for (user, host) in [("near", "127.0.0.1"), ("far", "192.0.2.1")] {
        let mut acl = acl(user, "allow", "all");
        acl["host"] = host.into();
        add_user(&site, user, &[acl])?;
    }
    // A broker that knows the topic also knows the users.
    create_topic(&site, OPERATOR, TOPIC, 1)?;
    for user in OPERATIONS.into_iter().chain(["nobody", "denied", "near", "far"]) {
        let status = |allowed: &[&str]| if allowed.contains(&user) { 200 } else { 403 };
        let write = status(&["all", "write", "denied", "near"]);
        let read = status(&["all", "read", "near"]);
        run.check(
            format_args!("HTTP as `{user}`"),
            routes(&site, |api| api.login(user, PASSWORD), write, read),
        );
    }
    run.check("HTTP without a login", routes(&site, |api| api, 401, 401));
    run.check(
        "HTTP with a wrong password",
        routes(&site, |api| api.login("all", "wrong"), 401, 401),
    );
    run.check("HTTP creates no topic or schema without the right", creations(&site));
    run.check("HTTP keeps tenants apart", tenants(&site));
    streams(run, &site);
    site.check_logs(&[])
}

fn acl(user: &str, effect: &str, operation: &str) -> Value {
    json!({
        "user": user, "effect": effect, "operation": operation, "resource_type": "topic",
        "name": TOPIC, "is_prefix": true,
    })
}

fn add_user(site: &Site, user: &str, acls: &[Value]) -> Result<()> {
    let api = site.api(OPERATOR);
    api.expect(204, &format!("PUT /v1/users/{user}"), &json!({ "password": PASSWORD }))?;
    acls.iter().try_for_each(|acl| api.expect(204, "POST /v1/acls", acl).map(drop))
}

/// Checks the status of all routes that write and read, and that refused records are not stored.
fn routes(site: &Site, log_in: impl Fn(Api) -> Api, write: u16, read: u16) -> Result<()> {
    let operator = site.http_at(1, OPERATOR);
    let cursor = operator.read_all(TOPIC, "offset=latest", None)?.cursor;
    let v2 = "application/vnd.kafka.json.v2+json";
    let v3 = operator.v3_path(TOPIC)?;
    let writes = [
        (RECORDS, "text/plain", "1"),
        (RECORDS, "application/x-ndjson", r#"{"value":1}"#),
        ("/topics/there", v2, r#"{"records":[{"value":1}]}"#),
        ("/topics/there/partitions/0", v2, r#"{"records":[{"value":1}]}"#),
        (&v3, "application/json", r#"{"value":{"type":"JSON","data":1}}"#),
    ];
    for api in BROKERS.map(|id| log_in(Api::new(site.http_address(id)))) {
        for (path, content_type, body) in writes {
            let answer = api.post(path, content_type, body)?;
            let is_reported =
                path == v3 && serde_json::from_str::<Value>(&answer.body)?["error_code"] == write;
            ensure!(answer.status == write || is_reported, "POST {path}: {answer:?}");
        }
        for path in [RECORDS, &format!("{RECORDS}?cursor={cursor}"), EVENTS] {
            let status = api.status_of(path)?;
            ensure!(status == read, "GET {path}: status {status}");
        }
    }
    let stored = operator.read_all(TOPIC, "", Some(&cursor))?.records.len();
    let expected = if write == 200 { writes.len() * BROKERS.len() } else { 0 };
    ensure!(stored == expected, "{stored} records were stored, not {expected}");
    Ok(())
}

fn creations(site: &Site) -> Result<()> {
    let line = "POST /v1/topics/there-too/records";
    site.http_at(1, "write").expect(404, line, &json!(1))?;
    site.http_at(1, "nobody").expect(403, "GET /v1/topics/there-too/records", &Value::Null)?;
    site.http_at(1, "all").expect(404, "GET /v1/topics/there-too/records", &Value::Null)?;
    site.http_at(1, "all").expect(200, line, &json!(1))?;
    let body = json!({ "value_schema": "\"int\"", "records": [{ "value": 1 }] }).to_string();
    let answer = site.http_at(1, "read").post(
        "/topics/there",
        "application/vnd.kafka.avro.v2+json",
        &body,
    )?;
    ensure!(answer.status == 403, "{answer:?}");
    ensure!(
        site.api(OPERATOR).get("/registry/subjects")? == json!([]),
        "a reader has added a schema"
    );
    Ok(())
}

fn tenants(site: &Site) -> Result<()> {
    site.create_tenant("acme", None)?;
    site.create_tenant("beta", None)?;
    create_topic(site, TENANT_ADMIN, TOPIC, 1)?;
    site.http_at(1, TENANT_ADMIN).write(TOPIC, &[json!({ "value": "private" })])?;
    let foreign = site.http_at(1, OPERATOR).read_all(TOPIC, "", None)?.cursor;
    for id in BROKERS {
        let acme = site.http_at(id, TENANT_ADMIN);
        let own = acme.read_all(TOPIC, "", None)?;
        ensure!(own.records.len() == 1 && own.records[0]["value"] == "private", "{own:?}");
        acme.expect(410, &format!("GET {RECORDS}?cursor={foreign}"), &Value::Null)?;
        for path in [
            RECORDS,
            &format!("{RECORDS}?cursor={}", own.cursor),
            "/v1/topics/acme%2Fthere/records",
        ] {
            let status = site.http_at(id, "beta/admin").status_of(path)?;
            ensure!((400..500).contains(&status), "another tenant gets {status} for {path}");
        }
    }
    Ok(())
}

fn streams(run: &mut Run, site: &Site) {
    for (user, line, body) in [
        ("read", "POST /v1/acls", acl("read", "deny", "read")),
        ("all", "PUT /v1/users/all", json!({ "password": "another password" })),
        ("near", "DELETE /v1/users/near", Value::Null),
        (TENANT_ADMIN, "POST /v1/tenants/acme/suspend", Value::Null),
    ] {
        let revoke = || site.api(OPERATOR).expect(204, line, &body).map(drop);
        run.check(format_args!("streams end after {line}"), streams_end(site, user, revoke));
    }
}

/// A record that is written once new requests are refused must not reach the open streams.
fn streams_end(site: &Site, user: &str, revoke: impl Fn() -> Result<()>) -> Result<()> {
    let brokers = BROKERS.map(|id| site.http_at(id, user));
    let streams = brokers.iter().map(|api| api.events(EVENTS)).collect::<Result<Vec<_>>>()?;
    revoke()?;
    for api in &brokers {
        eventually(|| {
            ensure!([401, 403].contains(&api.status_of(RECORDS)?), "{user} still reads");
            Ok(())
        })?;
    }
    site.http_at(1, OPERATOR).write(TOPIC, &[json!({ "value": "too late" })])?;
    streams.into_iter().try_for_each(|events| ends_with(events, &["unauthenticated", "forbidden"]))
}
