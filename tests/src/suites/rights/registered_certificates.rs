//! A registered certificate has the rights of its user on every port, and none after its end.
//!
//! Most certificates here have a trusted issuer and the subject of a super user, which they would
//! become if a broker forgot their registration.

use std::path::PathBuf;
use std::time::UNIX_EPOCH;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::command::Cmd;
use strandline_harness::ports::free_port;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::{Body, Wire};

use crate::suite::Run;
use crate::suites::security::authority::{Authority, Holder, TIMEOUT};

const OPERATOR: &str = "operator";
const REGISTER: &str = "POST /v1/certificates";
const API_VERSIONS: i16 = 18;

struct Site {
    dir: PathBuf,
    broker: Broker,
    authority: Authority,
    operator: Holder,
    kafka: String,
    sasl: String,
    registry: String,
}

/// One connection to each port: SSL, `SASL_SSL`, the admin port and the registry.
struct Connections([Wire; 4]);

pub(super) fn run(run: &mut Run) -> Result<()> {
    let mut site = Site::start(run.dir().join("registered"))?;
    run.check("a certificate means only its user", only_its_user(&site));
    run.check("only the operator registers certificates", refusals(&site));
    run.check("a certificate ends with its registration, user or tenant", endings(&site));
    run.check("a tenant inherits pins only on request", pins(&site));
    run.check("certificates in a file for apply", apply(&site));
    run.check("an unusable file of certificates is a finding", finding(&site));
    run.check("no restore revives a certificate", restores(&mut site));
    site.broker.stop()?;
    site.broker.check_diagnostics()
}

fn only_its_user(site: &Site) -> Result<()> {
    site.create_tenant("acme")?;
    let admin = site.registered("acme/admin")?;
    for topic in ["orders", "payroll"] {
        admin.expect(site.admin(), 201, "POST /v1/topics", &json!({ "name": topic }))?;
    }
    site.call(201, "POST /v1/topics", &json!({ "name": "operators" }))?;
    let acl = json!({ "user": "shop", "effect": "allow", "operation": "read", "resource_type": "topic", "name": "orders" });
    admin.expect(site.admin(), 204, "POST /v1/acls", &acl)?;
    site.set_user("acme/shop")?;

    let issued = site.authority.issue(OPERATOR)?;
    let mut as_operator = site.connect(&issued)?;
    as_operator.are([true; 4])?;
    site.register(&issued, "acme/shop")?;
    as_operator.wait_for([false, true, false, false])?;
    let self_signed = site.authority.self_signed(OPERATOR)?;
    site.check_refused(&self_signed)?;
    site.register(&self_signed, "acme/shop")?;
    site.connect(&self_signed)?.are([true, false, true, true])?;

    for shop in [issued, self_signed] {
        site.check_user(&shop, "acme/shop")?;
        let mut wire = shop.connect(&site.kafka)?;
        let page = shop.expect(site.admin(), 200, "GET /console/topics", &Value::Null)?.to_string();
        for (topic, is_visible) in [("orders", true), ("payroll", false), ("operators", false)] {
            ensure!(wire.placements(topic).is_ok() == is_visible, "{topic} by Kafka's protocol");
            ensure!(page.contains(topic) == is_visible, "{topic} in the console");
        }
        shop.expect(site.admin(), 403, "GET /v1/tenants", &Value::Null)?;
        let schema = json!({ "schema": "\"long\"" });
        shop.expect(&site.registry, 403, "POST /subjects/payroll-value/versions", &schema)?;
    }
    Ok(())
}

fn refusals(site: &Site) -> Result<()> {
    site.create_tenant("strict")?;
    site.set_user("strict/shop")?;
    site.set_user(OPERATOR)?;
    let admin = site.registered("strict/admin")?;
    let new = site.authority.self_signed("new")?;
    admin.expect(site.admin(), 403, REGISTER, &json!({ "user": "strict/shop", "pem": new.pem }))?;
    for (status, user, pem) in [
        (400, OPERATOR, &new.pem),
        (400, "strict/shop", &new.key),
        (404, "strict/nobody", &new.pem),
        (409, "strict/shop", &admin.pem),
    ] {
        site.call(status, REGISTER, &json!({ "user": user, "pem": pem }))?;
    }
    site.check_refused(&new)
}

fn endings(site: &Site) -> Result<()> {
    site.create_tenant("ending")?;
    let mut bystander = site.connect(&site.operator)?;
    for ending in ["registration", "user", "tenant"] {
        let holder = site.authority.issue(OPERATOR)?;
        let id = site.register(&holder, "ending/admin")?;
        let mut open = site.connect(&holder)?;
        site.set_user("ending/admin")?;
        open.are([true; 4])?;
        match ending {
            "registration" => site.delete(&format!("certificates/{id}"))?,
            "user" => {
                site.delete("users/ending%2Fadmin").and_then(|()| site.set_user("ending/admin"))?
            }
            _ => site.delete_tenant("ending").and_then(|_| site.create_tenant("ending"))?,
        }
        open.wait_for([false; 4]).context(ending)?;
        site.check_refused(&holder).context(ending)?;
        let again = |reinstate| json!({ "user": "ending/admin", "pem": holder.pem, "reinstate": reinstate });
        site.call(409, REGISTER, &again(false))?;
        site.call(201, REGISTER, &again(true))?;
        site.check_user(&holder, "ending/admin")?;
        bystander.0[0].brokers()?;
    }
    Ok(())
}

fn pins(site: &Site) -> Result<()> {
    site.create_tenant("pinned")?;
    let former = site.authority.self_signed("pinned/admin")?;
    let registered = site.authority.self_signed("pinned/shop")?;
    site.pin(&[&*former.pem, &registered.pem].concat())?;
    site.register(&registered, "pinned/admin")?;
    site.check_user(&former, "pinned/admin")?;
    let named = site.delete_tenant("pinned")?["pins"]["certificates"].take();
    ensure!(named[0]["user"] == "pinned/admin" && named[1].is_null(), "{named}");
    let file = "tenants: {pinned: {password: {env: PASSWORD}}}";
    for creation in [site.command("tenant create pinned")?, site.apply(file)?] {
        let refused = creation.finish()?;
        ensure!(
            !refused.is_success() && refused.all().contains("CN=pinned/admin"),
            "{}",
            refused.all()
        );
    }
    site.create_tenant("pin")?;
    let created =
        site.command("tenant create pinned --accept-pinned")?.finish()?.succeeded()?.all();
    ensure!(created.contains("CN=pinned/admin"), "{created}");
    site.check_user(&former, "pinned/admin")?;
    site.check_refused(&registered)
}

fn apply(site: &Site) -> Result<()> {
    let holder = site.authority.issue(OPERATOR)?;
    std::fs::write(site.dir.join("customer.pem"), &holder.pem)?;
    let file = "tenants: {filed: {initial_password: {env: PASSWORD}}}\n\
                certificates: [{user: filed/admin, file: customer.pem}]";
    site.apply(file)?.output()?;
    // The user is locked while its password and the ACLs change.
    let locking = "users: {filed/admin: {password: {env: OTHER}}}\n\
                   acls: [{user: a, allow: [read], resource: topic, name: a}]";
    site.apply(locking)?.env("OTHER", "other").output()?;
    let exported = site.command("export")?.output()?;
    ensure!(exported.contains("user: filed/admin"), "{exported}");
    site.apply(&exported)?.arg("--prune").output()?;
    site.check_user(&holder, "filed/admin")?;
    site.apply("certificates: []")?.arg("--prune").output()?;
    ensure!(!site.apply(file)?.finish()?.is_success(), "an outdated file was applied");
    site.check_refused(&holder)?;
    site.apply(&file.replace(".pem", ".pem, reinstate: true"))?.output()?;
    site.check_user(&holder, "filed/admin")
}

fn finding(site: &Site) -> Result<()> {
    for (content, listeners) in [("damaged", 3), ("", 0)] {
        site.pin(content)?;
        wait_until(&format!("{listeners} listeners report the file"), TIMEOUT, || {
            let health = site.call(200, "GET /v1/health", &Value::Null)?;
            let findings = health["findings"].as_array().context("no findings")?;
            let subjects = findings.iter().filter_map(|it| it["subject"].as_str());
            Ok(subjects.filter(|it| it.starts_with("ssl.pinned")).count() == listeners)
        })?;
    }
    Ok(())
}

fn restores(site: &mut Site) -> Result<()> {
    site.create_tenant("back")?;
    site.create_tenant("reused")?;
    site.set_user("back/gone")?;
    let kept = site.registered("back/admin")?;
    let of_deleted_user = site.registered("back/gone")?;
    let of_former_tenant = site.registered("reused/admin")?;
    site.command("tier snapshot")?.output()?;
    let at = UNIX_EPOCH.elapsed()?.as_millis();
    site.delete_tenant("reused")?;
    site.create_tenant("reused")?;
    site.delete("users/back%2Fgone")?;
    site.set_user("back/new")?;
    let later = site.registered("back/admin")?;
    let of_later_user = site.registered("back/new")?;
    let of_next_tenant = site.registered("reused/admin")?;

    for words in ["suspend back", &format!("restore back --at {at} --old-access"), "resume back"] {
        site.command(&format!("tenant {words}"))?.output()?;
    }
    site.check_user(&later, "back/admin")?;
    site.check_refused(&of_deleted_user)?;
    site.check_refused(&of_later_user)?;

    site.command("tenant suspend back")?.output()?;
    site.command("tier snapshot")?.output()?;
    site.broker.stop()?;
    std::fs::remove_dir_all(site.broker.data())?;
    let restore = format!(
        "cluster restore --yes --at {at} --old-access --set data.dir=data --from store --set journal.prealloc=64MiB"
    );
    let restored = Broker::command_line()?.dir(&site.dir).args(restore.split(' ')).finish()?;
    let report = restored.all();
    ensure!(restored.is_success() && report.contains("tenant suspend back"), "{report}");
    ensure!(report.matches("for back/admin has ended").count() == 1, "{report}");
    site.broker.start_again()?;
    site.check_user(&kept, "back/admin")?;
    let ended = [later, of_deleted_user, of_later_user, of_former_tenant, of_next_tenant];
    ended.iter().zip(1..).try_for_each(|(it, number)| site.check_refused(it).context(number))
}

impl Site {
    fn start(dir: PathBuf) -> Result<Self> {
        let authority = Authority::create(&dir)?;
        let operator = authority.issue(OPERATOR)?;
        let login = "security.protocol=SSL\nssl.truststore.location=ca.pem\nssl.keystore.location=operator.pem\n";
        std::fs::write(dir.join("operator.properties"), login)?;
        std::fs::write(dir.join("operator.pem"), [&*operator.key, &operator.pem].concat())?;
        std::fs::write(dir.join("pins"), "")?;
        let path = |name: &str| dir.join(name).display().to_string();
        let [kafka, sasl, registry] =
            [free_port()?, free_port()?, free_port()?].map(|port| format!("127.0.0.1:{port}"));
        let broker = BrokerOptions::new(dir.join("data"))
            .tier(path("store"))
            .listeners(format!("SSL://{kafka},SASL://{sasl}"))
            .set("listener.security.protocol.map", "SSL:SSL,SASL:SASL_SSL,ADMIN:SSL")
            .set("schema.registry.listener", &registry)
            .set("ssl.client.auth", "required")
            .set("listener.name.sasl.ssl.client.auth", "required")
            .set("ssl.keystore.location", path("broker.pem"))
            .set("ssl.truststore.location", path("ca.pem"))
            .set("ssl.pinned.certificates.location", path("pins"))
            .set("ssl.principal.mapping.rules", "RULE:^CN=(.*)$/$1/")
            .set("authorizer.class.name", "acl")
            .set("super.users", "User:operator")
            .set("tenant.users", true)
            .set("authentication.timeout.ms", 600_000)
            .allow_warnings()
            .start()?;
        Ok(Self { dir, broker, authority, operator, kafka, sasl, registry })
    }

    fn admin(&self) -> &str {
        self.broker.admin()
    }

    fn call(&self, status: u16, line: &str, body: &Value) -> Result<Value> {
        self.operator.expect(self.admin(), status, line, body)
    }

    fn delete(&self, resource: &str) -> Result<()> {
        self.call(204, &format!("DELETE /v1/{resource}"), &Value::Null).map(drop)
    }

    fn command(&self, words: &str) -> Result<Cmd> {
        let words =
            format!("{words} --admin {} --command-config operator.properties", self.admin());
        Ok(Broker::command_line()?.dir(&self.dir).args(words.split(' ')).timeout(TIMEOUT))
    }

    fn apply(&self, text: &str) -> Result<Cmd> {
        std::fs::write(self.dir.join("file.yaml"), text)?;
        Ok(self.command("apply -f file.yaml")?.env("PASSWORD", "sesame"))
    }

    fn pin(&self, text: &str) -> Result<()> {
        std::fs::write(self.dir.join("next"), text)?;
        Ok(std::fs::rename(self.dir.join("next"), self.dir.join("pins"))?)
    }

    fn create_tenant(&self, name: &str) -> Result<()> {
        self.call(201, "POST /v1/tenants", &json!({ "name": name })).map(drop)
    }

    fn delete_tenant(&self, name: &str) -> Result<Value> {
        let command = self.command(&format!("tenant delete {name} --yes --wait --output json"))?;
        Ok(serde_json::from_str(&command.output()?)?)
    }

    fn set_user(&self, user: &str) -> Result<()> {
        let line = format!("PUT /v1/users/{}", user.replace('/', "%2F"));
        self.call(204, &line, &json!({ "password": "sesame" })).map(drop)
    }

    /// Returns the certificate's id.
    fn register(&self, holder: &Holder, user: &str) -> Result<String> {
        let mut answer = self.call(201, REGISTER, &json!({ "user": user, "pem": holder.pem }))?;
        Ok(serde_json::from_value(answer["id"].take())?)
    }

    fn registered(&self, user: &str) -> Result<Holder> {
        let holder = self.authority.issue(OPERATOR)?;
        self.register(&holder, user).map(|_| holder)
    }

    fn connect(&self, holder: &Holder) -> Result<Connections> {
        let [kafka, sasl, admin, registry] =
            [&self.kafka, &self.sasl, self.admin(), &self.registry].map(|it| holder.connect(it));
        Ok(Connections([kafka?, sasl?, admin?, registry?]))
    }

    fn check_user(&self, holder: &Holder, user: &str) -> Result<()> {
        let found = holder.expect(self.admin(), 200, "GET /v1/identity", &Value::Null)?;
        ensure!(
            found["tenant"].as_str().zip(found["user"].as_str()) == user.split_once('/'),
            "{found}"
        );
        holder.connect(&self.kafka)?.brokers().map(drop)
    }

    fn check_refused(&self, holder: &Holder) -> Result<()> {
        self.connect(holder)?.are([false; 4])
    }
}

impl Connections {
    /// Which of them answer a request.
    fn served(&mut self) -> [bool; 4] {
        let by_kafka = |wire: &mut Wire| wire.call(API_VERSIONS, 0, &Body::new()).is_ok();
        let by_http = |wire: &mut Wire| {
            wire.send_raw(b"HEAD /healthz HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n").is_ok()
                && wire.receive_raw(&mut [0; 4_096]).is_ok_and(|count| count > 0)
        };
        let [kafka, sasl, admin, registry] = &mut self.0;
        [by_kafka(kafka), by_kafka(sasl), by_http(admin), by_http(registry)]
    }

    fn are(&mut self, expected: [bool; 4]) -> Result<()> {
        let served = self.served();
        ensure!(served == expected, "served are {served:?}, and not {expected:?}");
        Ok(())
    }

    fn wait_for(&mut self, expected: [bool; 4]) -> Result<()> {
        wait_until(&format!("served are {expected:?}"), TIMEOUT, || Ok(self.served() == expected))
    }
}
