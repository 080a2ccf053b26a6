//! What a tenant does for itself, and the restore of one tenant.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_client::{Connection, Offsets, TransactionalProducer};
use strandline_protocol::compression::Codec;
use strandline_protocol::messages::ApiVersionsRequest;

use crate::suite::Run;
use crate::suites::admin::Api;
use crate::suites::model::{PASSWORD, Session, now};
use crate::suites::tenants::kafka::batch;
use crate::suites::tenants::site::{OPERATOR, Site, Store, TIMEOUT, eventually};

const ADMIN: &str = "acme/admin";
const NEIGHBOUR: &str = "beta/admin";
const OLD: &str = "the former password";

pub(super) fn run(run: &mut Run) -> Result<()> {
    let mut site = Site::start(&run.dir().join("self-service"), 1, Store::Directory, &[])?;
    for (tenant, admin) in [("acme", ADMIN), ("beta", NEIGHBOUR)] {
        site.create_tenant(tenant, None)?;
        create(&site, admin, "orders", &[tenant])?;
    }
    run.check("a tenant manages only its own users", users(&site));
    run.check("both passwords work until the overlap ends", overlap(&site));
    run.check("an overlap outlasts a restart, but not a new password", restart(&mut site));
    run.check("a tenant clones and undeletes within its plan", clones(&site));
    run.check("a tenant is restored, and the restore undone", restore(&mut site));
    run.check("a restore revives nothing that was erased", erased(&site));
    site.check_logs(&[])
}

fn create(site: &Site, user: &str, topic: &str, values: &[&str]) -> Result<()> {
    site.api(user).expect(201, "POST /v1/topics", &json!({ "name": topic, "partitions": 1 }))?;
    produce(site, user, topic, values)
}

fn produce(site: &Site, user: &str, topic: &str, values: &[&str]) -> Result<()> {
    site.kafka(user)?.produce(topic, 0, batch(Codec::None, values)?).map(drop)
}

fn has(site: &Site, user: &str, topic: &str, expected: &[&str]) -> Result<()> {
    let values = site.kafka(user)?.values(topic, 0)?;
    ensure!(values == expected, "{topic} of {user} has {values:?}");
    Ok(())
}

fn set_user(api: &Api, status: u16, name: &str, password: &str) -> Result<()> {
    api.expect(status, &format!("PUT /v1/users/{name}"), &json!({ "password": password })).map(drop)
}

/// Whether SCRAM on the client port, and the password itself on the admin port, are accepted.
fn logs_in(site: &Site, user: &str, password: &str) -> Result<[bool; 2]> {
    let scram = Session::connect(site.address(1), Some((user, password))).is_ok();
    let plain = Api::new(site.admin_address(1)).login(user, password).send("GET /v1/users", "")?;
    Ok([scram, plain.status != 401])
}

fn users(site: &Site) -> Result<()> {
    let api = site.api(ADMIN);
    site.client(ADMIN, "user create op")?.input(OLD).output()?;
    ensure!(logs_in(site, "acme/op", OLD)? == [true; 2] && logs_in(site, "op", OLD)? == [false; 2]);
    set_user(&api, 400, "beta%2Fadmin", OLD)?;
    api.expect(404, "DELETE /v1/users/beta%2Fadmin", &Value::Null)?;
    set_user(&Api::new(site.admin_address(1)).login("acme/op", OLD), 403, "admin", OLD)?;
    ensure!(api.column("/v1/users", "name")? == ["admin", "op"]);
    site.client(ADMIN, "acl allow op read --topic orders")?.output()?;
    let deleted = site.client(ADMIN, "user delete op")?.finish()?.all();
    let created = site.client(ADMIN, "user create op")?.input(OLD).finish()?.all();
    ensure!([&deleted, &created].iter().all(|of| of.contains("1 ACL names op")), "{created}");
    site.client(ADMIN, "user delete op --acls")?.output()?;
    ensure!(api.column("/v1/acls", "user")?.is_empty());
    ensure!(logs_in(site, "acme/op", OLD)? == [false; 2]);
    Ok(())
}

fn rotate(api: &Api, status: u16, password: &str, overlap_ms: i64) -> Result<Value> {
    let request = json!({ "password": password, "overlap_ms": overlap_ms });
    api.expect(status, "POST /v1/users/shop/rotate", &request)
}

fn overlap(site: &Site) -> Result<()> {
    let (api, hour) = (site.api(ADMIN), 3_600_000);
    rotate(&api, 404, PASSWORD, hour)?;
    set_user(&api, 204, "shop", OLD)?;
    let connect = |password| -> Result<_> {
        let session = Session::connect(site.address(1), Some(("acme/shop", password)))?;
        let connection = session.block_on(session.client().any())?;
        Ok((session, connection))
    };
    let is_open = |(session, connection): &(Session, std::sync::Arc<Connection>)| {
        session.block_on(connection.request_at(&ApiVersionsRequest::default(), 0)).is_ok()
    };
    let before = connect(OLD)?;
    rotate(&api, 400, PASSWORD, 31 * 24 * hour)?;
    site.admin(ADMIN, "user rotate shop --overlap 1h")?.input(PASSWORD).output()?;
    for password in [OLD, PASSWORD] {
        ensure!(logs_in(site, "acme/shop", password)? == [true; 2], "{password} is refused");
    }
    rotate(&api, 409, "a third password", hour)?;
    let (during, new) = (connect(OLD)?, connect(PASSWORD)?);
    let end = rotate(&api, 200, PASSWORD, 2_000)?["overlap_end_ms"].as_i64().context("no end")?;
    let closed = eventually(|| {
        ensure!(!is_open(&before), "the connection is still open");
        Ok(now())
    })?;
    ensure!((end..end + 5_000).contains(&closed), "closed {} ms after the end", closed - end);
    ensure!(!is_open(&during) && is_open(&new));
    ensure!(logs_in(site, "acme/shop", OLD)? == [false; 2]);
    Ok(())
}

fn restart(site: &mut Site) -> Result<()> {
    set_user(&site.api(OPERATOR), 204, "shop", OLD)?;
    rotate(&site.api(OPERATOR), 200, PASSWORD, 3_600_000)?;
    // A restore point is a snapshot, from which the broker then starts.
    snapshot(site)?;
    site.kill(1)?;
    site.start_again(&[1])?;
    ensure!(logs_in(site, "shop", OLD)? == [true; 2]);
    set_user(&site.api(OPERATOR), 204, "shop", PASSWORD)?;
    ensure!(logs_in(site, "shop", OLD)? == [false; 2]);
    Ok(())
}

fn clones(site: &Site) -> Result<()> {
    let (api, copy) = (site.api(ADMIN), json!({ "name": "copy" }));
    api.expect(400, "POST /v1/topics/beta%2Forders/clone", &json!({ "name": "beta/copy" }))?;
    site.api("acme/shop").expect(403, "POST /v1/topics/orders/clone", &copy)?;
    site.admin(ADMIN, "topic clone orders copy")?.output()?;
    api.expect(204, "DELETE /v1/topics/copy", &Value::Null)?;
    let (operator, policy) = (site.api(OPERATOR), json!({ "retention.ms.max": "7200000" }));
    let plan = json!({ "limits": { "topics": "1" }, "policy": policy });
    let change = |path: &str, body: Value| {
        let answer = operator.send(&format!("PATCH /v1/{path}"), &body.to_string())?;
        ensure!(answer.status < 300, "{answer:?}");
        Ok(())
    };
    change("plans/tight", plan)?;
    change("tenants/acme", json!({ "plan": "tight" }))?;
    let refused = api.expect(409, "POST /v1/topics/copy/undelete", &json!({}))?;
    ensure!(refused.to_string().contains("topics=1"), "{refused}");
    // There is room for what the tenant has, but not for the copy.
    let limits = operator.get("/v1/tenants/acme")?["limits"].take();
    let stored = limits.as_array().into_iter().flatten().find(|of| of["name"] == "stored.bytes");
    let stored = stored.context("no stored bytes")?["used"].to_string();
    change("tenants/acme", json!({ "limits": { "topics": "10", "stored.bytes": stored } }))?;
    let refused = api.expect(409, "POST /v1/topics/copy/undelete", &json!({}))?;
    ensure!(refused.to_string().contains("stored.bytes"), "{refused}");
    change("tenants/acme", json!({ "limits": { "stored.bytes": "plan" } }))?;
    site.admin(ADMIN, "topic undelete copy")?.output()?;
    ensure!(site.kafka(ADMIN)?.configs("copy")?["retention.ms"] == "7200000");
    has(site, ADMIN, "copy", &["acme"])
}

fn snapshot(site: &Site) -> Result<i64> {
    let point = site.api(OPERATOR).expect(201, "POST /v1/tier/restore-points", &json!({}))?;
    point["time_ms"].as_i64().context("no time")
}

fn start_restore(site: &Site, request: &Value) -> Result<Value> {
    site.api(OPERATOR).expect(202, "POST /v1/tenants/acme/restore", request)
}

fn is_refused(site: &Site, request: &Value, reason: &str) -> Result<()> {
    let ended = site.api(OPERATOR).ended(&start_restore(site, request)?)?;
    ensure!(ended["state"] == "failed" && ended["error"].to_string().contains(reason), "{ended}");
    Ok(())
}

/// Writes a record in a transaction that stays open.
fn begin(session: &Session, id: &str, value: &str) -> Result<TransactionalProducer> {
    session.block_on(async {
        let timeout = Duration::from_secs(600);
        let mut producer =
            TransactionalProducer::start(session.client().clone(), id, timeout).await?;
        producer.send("orders", 0, batch(Codec::None, &[value])?.into()).await?;
        Ok(producer)
    })
}

fn commit(site: &Site, user: &str, offset: &str) -> Result<()> {
    let reset = json!({ "topic": "orders", "to": offset });
    site.api(user).expect(200, "POST /v1/groups/readers/offsets", &reset).map(drop)
}

/// Topics, users, ACLs, quotas, offsets and records, as a tenant sees them.
fn state(site: &Site, user: &str) -> Result<Value> {
    let (api, kafka) = (site.api(user), site.kafka(user)?);
    let mut topics = Vec::new();
    for name in kafka.topics()?.into_keys() {
        topics.push(json!([name, kafka.values(&name, 0)?, kafka.configs(&name)?]));
    }
    let lists = ["users", "acls", "quotas"].map(|list| api.get(&format!("/v1/{list}")));
    let lists = lists.into_iter().collect::<Result<Vec<_>>>()?;
    Ok(json!([topics, lists, api.column("/v1/groups/readers/offsets", "offset")?]))
}

/// Changes everything that a restore brings back, for both tenants.
fn make_mistakes(site: &Site) -> Result<()> {
    site.api(ADMIN).expect(204, "DELETE /v1/topics/copy", &Value::Null)?;
    site.client(ADMIN, "user delete shop --acls")?.output()?;
    for user in [ADMIN, NEIGHBOUR] {
        produce(site, user, "orders", &["bad"])?;
        create(site, user, "later", &["later"])?;
        commit(site, user, "0")?;
        set_user(&site.api(user), 204, "late", OLD)?;
        site.client(user, "acl allow late read --topic later")?.output()?;
        site.client(user, "quota set --user late producer_byte_rate=1MB")?.output()?;
        let configs = json!({ "configs": { "max.message.bytes": "9000" } });
        site.api(user).expect(204, "PATCH /v1/topics/orders/configs", &configs)?;
    }
    Ok(())
}

fn restore(site: &mut Site) -> Result<()> {
    let kafka = site.kafka(ADMIN)?;
    commit(site, ADMIN, "1")?;
    site.client(ADMIN, "acl allow shop read --topic orders")?.output()?;
    // A partition cannot be read to its end while a transaction is open.
    let good = state(site, ADMIN)?;
    let mut straddling = begin(&kafka, "straddling", "committed after the point")?;
    let at_ms = snapshot(site)?;
    kafka.block_on(straddling.commit("readers", &Offsets::new(), ""))?;
    make_mistakes(site)?;
    let (bad, of_neighbour) = (eventually(|| state(site, ADMIN))?, state(site, NEIGHBOUR)?);
    let _open = begin(&kafka, "open", "never committed")?;
    let untiered = json!({ "name": "local", "configs": { "remote.storage.enable": "false" } });
    site.api(ADMIN).expect(201, "POST /v1/topics", &untiered)?;
    is_refused(site, &json!({ "at_ms": at_ms }), "not suspended")?;
    is_refused(site, &json!({ "at_ms": at_ms, "dry_run": true }), "--keep local")?;
    let dry_run = format!("tenant restore acme --at {at_ms} --keep local --dry-run");
    let plan = site.admin(OPERATOR, &dry_run)?.output()?;
    ensure!(["create", "replace", "delete", "keep"].iter().all(|of| plan.contains(of)), "{plan}");
    site.api(ADMIN).expect(204, "DELETE /v1/topics/local", &Value::Null)?;
    site.admin(OPERATOR, "tenant suspend acme")?.output()?;
    let undo_at_ms = interrupted_restore(site, at_ms)?;
    for (at_ms, expected) in [(at_ms, &good), (undo_at_ms, &bad)] {
        site.admin(OPERATOR, &format!("tenant restore acme --at {at_ms} --old-access"))?
            .output()?;
        site.admin(OPERATOR, "tenant resume acme")?.output()?;
        let found = state(site, ADMIN)?;
        ensure!(found == *expected, "expected {expected}, found {found}");
        // No transaction is left that would hide this from `read_committed`.
        produce(site, ADMIN, "orders", &["next"])?;
        ensure!(site.kafka(ADMIN)?.values("orders", 0)?.last().is_some_and(|of| of == "next"));
        site.admin(OPERATOR, "tenant suspend acme")?.output()?;
    }
    site.admin(OPERATOR, "tenant resume acme")?.output()?;
    ensure!(state(site, NEIGHBOUR)? == of_neighbour, "the other tenant has changed");
    Ok(())
}

/// Kills the broker once the restore has begun to change the tenant. Returns the time for the undo.
fn interrupted_restore(site: &mut Site, at_ms: i64) -> Result<i64> {
    let started = start_restore(site, &json!({ "at_ms": at_ms, "old_access": true }))?;
    let path = format!("/v1/operations/{}", started["id"].as_str().context("no id")?);
    let deadline = std::time::Instant::now() + TIMEOUT;
    let undo_at_ms = loop {
        let operation = site.api(OPERATOR).get(&path)?;
        if let Some(time) = operation["tenant_restore"]["undo_at_ms"].as_i64() {
            break time;
        }
        let is_running = operation["state"] == "running";
        ensure!(is_running && std::time::Instant::now() < deadline, "{operation}");
    };
    site.kill(1)?;
    site.start_again(&[1])?;
    // No second command is needed, and the time for the undo stays the same.
    let ended = site.api(OPERATOR).ended(&started)?;
    ensure!(ended["state"] == "succeeded", "{ended}");
    ensure!(ended["tenant_restore"]["undo_at_ms"] == undo_at_ms, "{ended}");
    let topics = ended["tenant_restore"]["topics"].to_string();
    ensure!(topics.contains("\"delete\""), "the deleted topics are not reported: {topics}");
    let tenant = site.api(OPERATOR).get("/v1/tenants/acme")?;
    ensure!(tenant["restore_at_ms"].is_null(), "{tenant}");
    Ok(undo_at_ms)
}

fn erased(site: &Site) -> Result<()> {
    let at_ms = snapshot(site)?;
    site.admin(OPERATOR, "tenant delete acme --yes")?.output()?;
    is_refused(site, &json!({ "at_ms": at_ms, "dry_run": true }), "deleted")?;
    eventually(|| site.create_tenant("acme", None))?;
    eventually(|| {
        let usage = site.admin(OPERATOR, "tenant usage acme")?.finish()?.all();
        ensure!(usage.contains("include a former tenant"), "{usage}");
        Ok(())
    })?;
    let clone = json!({ "name": "copy", "at_ms": at_ms });
    let cloned = site.api(ADMIN).send("POST /v1/topics/orders/clone", &clone.to_string())?;
    ensure!(matches!(cloned.status, 404 | 409), "{cloned:?}");
    site.admin(OPERATOR, "tenant suspend acme")?.output()?;
    is_refused(site, &json!({ "at_ms": at_ms }), "did not exist")
}
