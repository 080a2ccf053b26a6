//! The operator helps a tenant: it inspects its state, and both see the limits that are close.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::broker::refuses;
use strandline_protocol::compression::Codec;

use crate::shared::common::strandline;
use crate::suite::Run;
use crate::suites::admin::Api;
use crate::suites::model::PASSWORD;
use crate::suites::tenants::kafka::batch;
use crate::suites::tenants::site::{OPERATOR, Site, Store, eventually};

const OWNER: &str = "acme/admin";
const RECORD: &str = "a-private-record";
const INSPECTING: &str = "Strandline-Tenant: acme";

pub(super) fn run(run: &mut Run) -> Result<()> {
    let site = Site::start(
        &run.dir().join("support"),
        3,
        Store::Directory,
        &[("tenant.usage.interval", "300ms")],
    )?;
    site.create_tenant("acme", None)?;
    site.create_tenant("beta", None)?;
    let api = site.api(OWNER);
    for name in ["orders", "salaries"] {
        api.expect(201, "POST /v1/topics", &json!({ "name": name, "partitions": 3 }))?;
    }
    eventually(|| site.kafka(OWNER)?.produce("orders", 0, batch(Codec::None, &[RECORD])?))?;
    let offsets = json!({ "topic": "orders", "to": "earliest" });
    eventually(|| api.expect(200, "POST /v1/groups/shop/offsets", &offsets))?;
    run.check("support: commands show a tenant's state, with audit lines", commands(&site));
    run.check("support: an inspection reads no records, and changes nothing", only_looks(&site));
    run.check("support: the operator's ACLs decide who inspects what", rights(&site));
    run.check("support: the operator repairs a tenant's topic", repair(&site));
    run.check("support: a tenant's names do not control a terminal", escapes(&site));
    run.check("support: the console enters and leaves a tenant", console(&site));
    run.check("support: a suspended tenant is inspected, and not billed", unbilled(&site));
    run.check("support: both see a limit that is close", close_limits(&site));
    run.check("support: an error names its limit", typed_errors(&site));
    site.check_logs(&[])
}

/// Runs a command that finds the admin port by itself.
fn command(site: &Site, user: &str, words: &str) -> Result<(bool, String)> {
    let ended =
        site.client(user, words)?.env("STRANDLINE_ADMIN", site.admin_address(2)).finish()?;
    Ok((ended.is_success(), ended.all()))
}

fn shows(site: &Site, words: &str, part: &str) -> Result<()> {
    eventually(|| {
        let (is_success, text) = command(site, OPERATOR, words)?;
        ensure!(is_success && text.contains(part), "`{words}` lacks `{part}`: {text}");
        Ok(())
    })
}

fn commands(site: &Site) -> Result<()> {
    for (words, part) in [
        ("topic list --tenant acme", "salaries"),
        ("topic describe acme/orders", "orders"),
        ("group list --tenant acme", "shop"),
        ("group describe acme/shop", "orders"),
        ("group explain acme/shop", "lag      1"),
        ("user list --tenant acme", "admin"),
        ("acl list --tenant acme", ""),
        ("quota list --tenant acme", ""),
        ("client list --tenant acme", ""),
        ("top --count 1 --interval 1s", "acme/orders"),
        ("top --count 1 --interval 1s", "acme/shop"),
        ("top --count 1 --interval 1s --tenant acme", "1 of 1 groups"),
    ] {
        shows(site, words, part)?;
    }
    let exported = |user, words| site.admin(user, words)?.output();
    ensure!(exported(OPERATOR, "export --tenant acme")? == exported(OWNER, "export")?);
    ensure!(site.api("beta/admin").column("/v1/topic-traffic", "topic")?.is_empty());
    let (is_success, text) = command(site, OPERATOR, "topic list --tenant amce")?;
    ensure!(!is_success && text.contains("no tenant `amce`"), "{text}");
    let links = strandline("link status --tenant amce")?.args(["--admin", site.admin_address(1)]);
    refuses(links.arg("--admin-config").arg(site.properties(OPERATOR)?), "no tenant")?;
    let is_logged = |detail: &str| {
        let is_it = |line: &Value| {
            line["event"] == "inspection"
                && (&line["principal"], &line["resource"]) == (&json!("User:op"), &json!("acme"))
                && line["detail"] == detail
        };
        site.audit()?.iter().any(is_it).then_some(()).context(format!("no audit line has {detail}"))
    };
    eventually(|| is_logged("GET /v1/groups/shop/explanation"))?;
    eventually(|| is_logged("DescribeConfigs"))
}

fn only_looks(site: &Site) -> Result<()> {
    for words in [
        "consume orders --max-records 1",
        "topic delete orders",
        "topic create x",
        "group delete shop",
    ] {
        let (is_success, text) = command(site, OPERATOR, &format!("{words} --tenant acme"))?;
        ensure!(!is_success && !text.contains(RECORD), "`{words}`: {text}");
    }
    refuses(site.client(OPERATOR, "consume acme/orders")?, "only a user of tenant `acme`")?;
    let records = site.http_at(1, OPERATOR).with(INSPECTING);
    records.expect(403, "POST /v1/topics/orders/records", &json!(1))?;
    let token = std::fs::read_to_string(site.data(1).join("admin.token"))?;
    let local = format!("Authorization: Local {}", token.lines().nth(1).context("no token")?);
    for api in [site.api(OPERATOR), Api::new(site.admin_address(1)).with(&local)] {
        api.expect(400, "POST /kafka", &Value::Null)?;
        let api = api.with(INSPECTING);
        ensure!(api.column("/v1/topics", "name")? == ["orders", "salaries"]);
        api.expect(403, "DELETE /v1/topics/orders", &Value::Null)?;
        api.expect(403, "PUT /v1/users/admin", &json!({ "password": "mine" }))?;
        api.expect(403, "POST /v1/linked-topics/verify", &json!({ "topics": ["*"] }))?;
        let registered =
            api.send("POST /registry/subjects/s/versions", r#"{"schema":"\"int\""}"#)?;
        ensure!(registered.status == 403, "{registered:?}");
    }
    Ok(())
}

fn rights(site: &Site) -> Result<()> {
    let (operator, helper) = (site.api(OPERATOR), site.api("helper").with(INSPECTING));
    let allow = |kind: &str, name: &str| {
        let acl = json!({ "user": "helper", "effect": "allow", "operation": "describe", "resource_type": kind, "name": name });
        operator.expect(204, "POST /v1/acls", &acl)
    };
    operator.expect(204, "PUT /v1/users/helper", &json!({ "password": PASSWORD }))?;
    allow("topic", "acme/orders")?;
    helper.expect(403, "GET /v1/topics", &Value::Null)?;
    site.api("beta/admin").with(INSPECTING).expect(403, "GET /v1/topics", &Value::Null)?;
    allow("cluster", "kafka-cluster")?;
    eventually(|| {
        ensure!(helper.column("/v1/topics", "name")? == ["orders"]);
        ensure!(site.api("helper").column("/v1/topic-traffic", "topic")? == ["acme/orders"]);
        Ok(())
    })
}

/// `helper` may describe the cluster and the topic.
fn repair(site: &Site) -> Result<()> {
    let words = "topic repair acme/orders --partition 0";
    let fails = |user, words: &str, part: &str| {
        let (is_success, text) = command(site, user, words)?;
        ensure!(!is_success && text.contains(part), "{user}, `{words}`: {text}");
        Ok(())
    };
    fails("helper", words, "Alter on the cluster")?;
    fails("beta/admin", words, "Alter on the cluster")?;
    fails(OPERATOR, "topic repair orders --partition 0 --tenant acme", "name acme/orders")?;
    fails(OPERATOR, "topic repair acme/none --partition 0", "none")?;
    let (line, body) =
        ("POST /v1/topics/acme%2Forders/partitions/0/repair", json!({ "dry_run": true }));
    site.api(OPERATOR).with(INSPECTING).expect(403, line, &body)?;
    shows(site, &format!("{words} --dry-run"), "Would verify acme/orders-0")?;
    let acl = json!({ "user": "helper", "effect": "allow", "operation": "alter", "resource_type": "cluster", "name": "kafka-cluster" });
    site.api(OPERATOR).expect(204, "POST /v1/acls", &acl)?;
    for (options, detail) in [("", "/repair"), (" --execute", "name=acme/orders partition=0")] {
        eventually(|| {
            let (is_success, text) = command(site, "helper", &format!("{words}{options}"))?;
            ensure!(is_success && text.contains("acme/orders-0 is intact"), "{text}");
            let is_it = |line: &Value| {
                line["principal"] == "User:helper"
                    && line["event"] != "denied"
                    && line["detail"].as_str().is_some_and(|text| text.ends_with(detail))
            };
            site.audit()?
                .iter()
                .any(is_it)
                .then_some(())
                .context(format!("no audit line has {detail}"))
        })?;
    }
    Ok(())
}

fn escapes(site: &Site) -> Result<()> {
    let (owner, user) = (site.api(OWNER), "/v1/users/bob%1B%5B2J%C2%9B");
    owner.expect(204, &format!("PUT {user}"), &json!({ "password": PASSWORD }))?;
    let file = site.dir.join("no-users.yaml");
    std::fs::write(&file, "users: {}\n")?;
    let apply = format!("apply -f {} --prune --dry-run", file.display());
    for words in [apply.as_str(), "user list", "user list --output json", "export"] {
        let text = eventually(|| {
            let (_, text) = command(site, OWNER, words)?;
            ensure!(text.contains("bob"), "`{words}`: {text}");
            Ok(text)
        })?;
        ensure!(!text.contains(['\x1b', '\u{9b}']), "`{words}`: {text:?}");
    }
    owner.expect(204, &format!("DELETE {user}"), &Value::Null).map(drop)
}

/// A browser without scripts.
struct Browser<'a>(&'a str, Vec<String>);

impl Browser<'_> {
    fn send(&mut self, line: &str, form: &str) -> Result<(u16, String)> {
        let api = Api::new(self.0).with(&format!("Cookie: {}", self.1.join("; ")));
        let answer =
            api.with("Content-Type: application/x-www-form-urlencoded").send(line, form)?;
        if let Some((cookie, _)) = answer.header("set-cookie").and_then(|it| it.split_once(';')) {
            // The first of a name counts.
            self.1.insert(0, cookie.to_owned());
        }
        Ok((answer.status, answer.body))
    }

    fn post(&mut self, path: &str, fields: &str) -> Result<u16> {
        let (_, page) = self.send(&format!("GET {path}?{fields}"), "")?;
        let token =
            page.split("name=\"csrf\" value=\"").nth(1).and_then(|rest| rest.split('"').next());
        let token = token.with_context(|| format!("{path} has no form: {page}"))?;
        Ok(self.send(&format!("POST {path}"), &format!("csrf={token}&{fields}"))?.0)
    }
}

fn console(site: &Site) -> Result<()> {
    let mut browser = Browser(site.admin_address(1), Vec::new());
    browser.post(
        "/console/login",
        &format!("user={OPERATOR}&password={PASSWORD}").replace(' ', "+"),
    )?;
    ensure!(browser.send("GET /console/inspect?tenant=amce", "")?.0 == 404);
    ensure!(browser.send("GET /console/inspect?tenant=acme", "")?.0 == 303);
    for (page, part) in
        [("topics", "salaries"), ("group?group=shop", "orders"), ("limits", "stored.bytes")]
    {
        let (status, text) = browser.send(&format!("GET /console/{page}"), "")?;
        ensure!(
            status == 200 && text.contains(part) && text.contains("Leave acme"),
            "{page}: {text}"
        );
    }
    let (_, text) = browser.send("GET /console/topic/records?topic=orders", "")?;
    ensure!(!text.contains(RECORD), "the page shows the record");
    ensure!(browser.post("/console/topic/delete", "topic=orders&confirm=orders")? == 403);
    browser.send("GET /console/inspect", "")?;
    let (status, text) = browser.send("GET /console/topics", "")?;
    ensure!(status == 200 && !text.contains("salaries"), "{text}");
    Ok(())
}

fn unbilled(site: &Site) -> Result<()> {
    let operator = site.api(OPERATOR);
    site.create_tenant("gamma", None)?;
    operator.expect(204, "POST /v1/tenants/gamma/suspend", &Value::Null)?;
    let requests = || {
        let of = |id| anyhow::Ok(site.api_at(id, OPERATOR).send("GET /metrics", "")?.body);
        let metrics = (1..=3).map(of).collect::<Result<String>>()?;
        let own = metrics
            .lines()
            .filter(|line| line.contains("tenant_requests") && line.contains("gamma"));
        anyhow::Ok(own.collect::<String>())
    };
    let before = requests()?;
    shows(site, "user list --tenant gamma", "admin")?;
    ensure!(!before.is_empty() && requests()? == before, "{before} became {}", requests()?);
    Ok(())
}

fn set_limits(site: &Site, limits: &Value) -> Result<()> {
    site.api(OPERATOR).expect(204, "PATCH /v1/tenants/acme", &json!({ "limits": limits })).map(drop)
}

fn close_limits(site: &Site) -> Result<()> {
    // It has 2 topics and 6 partitions.
    set_limits(site, &json!({ "topics": "3", "partitions": "7" }))?;
    for user in [OPERATOR, OWNER] {
        eventually(|| {
            let health = site.api_at(3, user).get("/v1/health")?;
            let notices = health["notices"].as_array().map(Vec::as_slice);
            ensure!(
                matches!(notices, Some([only]) if only["subject"] == "partitions close"),
                "{health}"
            );
            ensure!(health["is_healthy"] == true, "{health}");
            Ok(())
        })?;
        for words in ["status", "tenant describe acme"] {
            eventually(|| {
                let text = site.admin(user, words)?.output()?;
                ensure!(text.contains("85% of its limit `partitions`"), "{words}: {text}");
                Ok(())
            })?;
        }
    }
    ensure!(site.api("beta/admin").get("/v1/health")?["notices"] == json!([]));
    let metrics = (1..=3).map(|id| Ok(site.api_at(id, OPERATOR).send("GET /metrics", "")?.body));
    let metrics = metrics.collect::<Result<String>>()?;
    ensure!(metrics.matches("tenant_limit_used_ratio{tenant=\"acme\"} 0.857").count() == 1);
    Ok(())
}

fn typed_errors(site: &Site) -> Result<()> {
    set_limits(site, &json!({ "users": "1", "acls": "0", "groups": "1", "retention.ms": "1d" }))?;
    let acl = json!({ "user": "u", "effect": "allow", "operation": "read", "resource_type": "topic", "name": "t" });
    for (line, body, name, value) in [
        ("POST /v1/topics", json!({ "name": "x", "partitions": 2 }), "partitions", 7),
        ("POST /v1/topics/orders/partitions", json!({ "total": 5 }), "partitions", 7),
        ("POST /v1/topics/orders/clone", json!({ "name": "x" }), "partitions", 7),
        (
            "PATCH /v1/topics/orders/configs",
            json!({ "configs": { "retention.ms": "2d" } }),
            "retention.ms",
            86_400_000,
        ),
        ("PUT /v1/users/second", json!({ "password": PASSWORD }), "users", 1),
        ("POST /v1/acls", acl, "acls", 0),
        (
            "POST /v1/groups/second/offsets",
            json!({ "topic": "orders", "to": "latest" }),
            "groups",
            1,
        ),
    ] {
        let answer = site.api(OWNER).send(line, &body.to_string())?;
        let limit = serde_json::from_str::<Value>(&answer.body)?["limit"].take();
        ensure!(limit == json!({ "name": name, "value": value }), "{line}: {}", answer.body);
    }
    let invalid = site.api(OWNER).expect(400, "POST /v1/topics", &json!({ "name": "a b" }))?;
    ensure!(invalid["limit"].is_null(), "{invalid}");
    Ok(())
}
