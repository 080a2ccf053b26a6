//! A customer from its creation to its erasure, on three brokers with kills, beside a neighbour who
//! must notice nothing. Kafka clients only write and read; all else goes through the admin API.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::customer::{Customer, TOPIC};
use super::site::{OPERATOR, Site, Store, eventually};
use crate::suite::Run;
use crate::suites::model::now;

const BROKERS: [usize; 3] = [1, 2, 3];

/// So many that one batch, repeated after each kill, stays within the tolerance of the bill.
const BATCHES_PER_KILL: usize = 200;

const TOPICS_MAX: usize = 3;
const CLONE: &str = "orders-test";

/// The offset that both customers commit.
const OFFSET: i64 = 7;

struct Story {
    site: Site,
    acme: Customer,
    beta: Customer,
    /// The time of a restore point just before the erasure.
    before_erasure: i64,
}

type Chapter = (&'static str, fn(&mut Story) -> Result<()>);

/// Each needs the ones before it.
const CHAPTERS: [Chapter; 10] = [
    ("both tenants keep their records through kills", write_through_kills),
    ("metered bytes are those of the clients, within 1%", metered),
    ("a clone counts towards the plan, whose change applies at once", limited),
    ("a suspended tenant is locked out, and restored alone", suspended_and_restored),
    ("the search finds every kind of batch everywhere", found_everywhere),
    ("the erasure waits for a broker that is down, and names it", erased),
    ("no file and no version of an object has an erased record", found_nowhere),
    ("a new customer of that name inherits nothing", inherits_nothing),
    ("an earlier point restores the neighbour and nothing erased", cluster_restored),
    ("the name is free in the restored cluster too", inherits_nothing),
];

pub(super) fn run(run: &mut Run) -> Result<()> {
    let site = Site::start(run.dir(), 3, Store::Versioned, &[("tenant.usage.interval", "200ms")])?;
    set_topics_max(&site, json!({ "based_on": "small" }), TOPICS_MAX)?;
    let acme = Customer::sign_up(&site, "acme", "gold", run.rng(1))?;
    let beta = Customer::sign_up(&site, "beta", "small", run.rng(2))?;
    let mut story = Story { site, acme, beta, before_erasure: 0 };
    for (name, chapter) in CHAPTERS {
        let outcome = chapter(&mut story);
        if !run.check(name, outcome) {
            break;
        }
    }
    run.check("the brokers log no errors", story.site.check_logs(&[]));
    Ok(())
}

fn write_through_kills(Story { site, acme, beta, .. }: &mut Story) -> Result<()> {
    let bootstrap = site.bootstrap();
    acme.transact(site, OFFSET)?;
    beta.transact(site, OFFSET)?;
    for id in BROKERS {
        let before = ends(site, acme)?;
        let observer = acme.clone();
        std::thread::scope(|scope| {
            let writers = [&mut *acme, &mut *beta]
                .map(|customer| scope.spawn(|| customer.write(&bootstrap, BATCHES_PER_KILL)));
            eventually(|| (ends(site, &observer)? != before).then_some(()).context("no records"))?;
            site.kill(id)?;
            writers
                .into_iter()
                .try_for_each(|it| it.join().ok().context("a writer has panicked")?)
        })?;
        site.start_again(&[id])?;
        site.wait_for_voters()?;
        eventually(|| in_sync(site, acme).and_then(|()| in_sync(site, beta)))?;
    }
    acme.check_whole(site, OFFSET)?;
    beta.check_whole(site, OFFSET)
}

/// Each customer has written and read records by now.
fn metered(Story { site, acme, beta, .. }: &mut Story) -> Result<()> {
    BROKERS.into_iter().try_for_each(|id| site.kill(id))?;
    site.start_again(&BROKERS)?;
    site.wait_for_voters()?;
    for (customer, id) in [(&*acme, 1), (beta, 2), (acme, 3)] {
        eventually(|| {
            let path = format!("/v1/tenants/{}/usage", customer.name);
            let usage = site.api_at(id, &customer.admin()).get(&path)?["items"][0].take();
            let counted =
                [("in_bytes", customer.sent_bytes), ("out_bytes", customer.received_bytes)];
            for (figure, bytes) in counted {
                let is_close = |metered: u64| metered.abs_diff(bytes) * 100 <= bytes;
                ensure!(usage[figure].as_u64().is_some_and(is_close), "{figure} {bytes}: {usage}");
            }
            Ok(())
        })?;
    }
    eventually(|| in_sync(site, acme).and_then(|()| in_sync(site, beta)))
}

fn limited(Story { site, acme, .. }: &mut Story) -> Result<()> {
    let api = site.api(&acme.admin());
    api.expect(201, &format!("POST /v1/topics/{TOPIC}/clone"), &json!({ "name": CLONE }))?;
    acme.check_records(site, &acme.admin(), CLONE)?;
    api.expect(201, "POST /v1/topics", &json!({ "name": "third" }))?;
    let fourth = json!({ "name": "fourth" });
    for id in BROKERS {
        let refused =
            site.api_at(id, &acme.admin()).send("POST /v1/topics", &fourth.to_string())?;
        ensure!((400..500).contains(&refused.status), "{refused:?}");
        ensure!(refused.body.contains("topics=3"), "the limit is not named: {refused:?}");
    }
    set_topics_max(site, json!({}), TOPICS_MAX + 1)?;
    api.expect(201, "POST /v1/topics", &fourth).map(drop)
}

fn suspended_and_restored(Story { site, acme, beta, .. }: &mut Story) -> Result<()> {
    let (operator, api, at_ms) = (site.api(OPERATOR), site.api(&acme.admin()), point(site)?);
    // The records, the offset and the deletions that the restore must undo.
    let mut careless = acme.clone();
    careless.transact(site, OFFSET + 1)?;
    api.expect(204, "DELETE /v1/users/reader?acls=true", &Value::Null)?;
    api.expect(204, &format!("DELETE /v1/topics/{CLONE}"), &Value::Null)?;
    let open = site.kafka(&acme.admin())?;
    operator.expect(204, "POST /v1/tenants/acme/suspend", &Value::Null)?;
    eventually(|| {
        ensure!(open.topics().is_err(), "a connection is still open");
        ensure!(site.kafka(&acme.admin()).is_err(), "the administrator logs in");
        Ok(())
    })?;
    beta.write(&site.bootstrap(), 10)?;
    let body = json!({ "at_ms": at_ms, "old_access": true });
    let ended = operator.ended(&operator.expect(202, "POST /v1/tenants/acme/restore", &body)?)?;
    ensure!(ended["state"] == "succeeded", "{ended}");
    operator.expect(204, "POST /v1/tenants/acme/resume", &Value::Null)?;
    acme.check_whole(site, OFFSET)?;
    acme.check_records(site, &acme.admin(), CLONE)?;
    beta.check_whole(site, OFFSET)
}

fn found_everywhere(Story { site, acme, beta, before_erasure }: &mut Story) -> Result<()> {
    // Its newest records share journal files and tail objects with those of the neighbour.
    for customer in [&mut *acme, beta] {
        customer.write(&site.bootstrap(), 15)?;
        customer.transact(site, OFFSET)?;
    }
    *before_erasure = point(site)?;
    for marker in acme.markers() {
        let files = site.search_disks(&marker)?;
        let has_one = |id| files.iter().any(|file| file.starts_with(site.data(id)));
        ensure!(BROKERS.into_iter().all(has_one), "{marker} is only in {files:?}");
        ensure!(!site.search_store(&marker)?.is_empty(), "{marker} is not in the bucket");
    }
    Ok(())
}

fn erased(Story { site, acme, beta, .. }: &mut Story) -> Result<()> {
    site.kill(3)?;
    let operator = site.api(OPERATOR);
    eventually(|| operator.get("/v1/tenants/acme"))?;
    let erasure = operator.expect(202, "DELETE /v1/tenants/acme", &Value::Null)?;
    let id = erasure["id"].as_str().context("no id")?;
    let wait_for = |is_wanted: fn(&Value) -> bool| {
        eventually(|| {
            let erasure = operator.get(&format!("/v1/erasures/{id}"))?;
            if is_wanted(&erasure) { Ok(erasure) } else { Err(anyhow::anyhow!("{erasure}")) }
        })
    };
    let waiting = wait_for(|erasure| {
        let left = erasure["brokers_left"].as_array().map(Vec::as_slice);
        matches!(left, Some([only]) if only["broker"] == 3 && only["is_down"] == true)
    })?;
    ensure!(waiting["state"] == "running", "{waiting}");
    let files = site.search_disks(&acme.marker())?;
    ensure!(!files.is_empty() && files.iter().all(|it| it.starts_with(site.data(3))), "{files:?}");
    operator.expect(409, "POST /v1/tenants", &json!({ "name": acme.name }))?;
    beta.check_whole(site, OFFSET)?;
    site.start_again(&[3])?;
    wait_for(|erasure| erasure["state"] == "completed")?;
    eventually(|| {
        let is_it = |line: &Value| line["event"] == "erasure completed" && line["tenant"] == "acme";
        site.audit()?.iter().any(is_it).then_some(()).context("the audit log has no line")
    })
}

fn found_nowhere(Story { site, acme, beta, .. }: &mut Story) -> Result<()> {
    check_gone(site, acme)?;
    ensure!(!site.search_store(&beta.marker())?.is_empty(), "the search finds nothing at all");
    beta.check_whole(site, OFFSET)
}

fn inherits_nothing(Story { site, acme, .. }: &mut Story) -> Result<()> {
    ensure!(site.kafka(&acme.admin()).is_err(), "the former administrator logs in");
    // A restored cluster repeats the erasure first.
    eventually(|| {
        let states = site.api(OPERATOR).column("/v1/erasures", "state")?;
        ensure!(states.iter().all(|state| state == "completed"), "{states:?}");
        Ok(())
    })?;
    site.create_tenant(acme.name, None)?;
    let api = site.api(&acme.admin());
    for (list, count) in [("topics", 0), ("groups", 0), ("acls", 0), ("users", 1)] {
        let page = api.get(&format!("/v1/{list}"))?;
        ensure!(page["items"].as_array().map(Vec::len) == Some(count), "{list}: {page}");
    }
    ensure!(site.kafka(&acme.reader()).is_err(), "a former user logs in");
    let undeleted = api.send(&format!("POST /v1/topics/{TOPIC}/undelete"), "{}")?;
    ensure!((400..500).contains(&undeleted.status), "{undeleted:?}");
    api.expect(201, "POST /v1/topics", &json!({ "name": TOPIC }))?;
    let values = eventually(|| site.kafka(&acme.admin())?.values(TOPIC, 0))?;
    ensure!(values.is_empty(), "the new topic has {} records", values.len());
    Ok(())
}

fn cluster_restored(Story { site, acme, beta, before_erasure }: &mut Story) -> Result<()> {
    site.check_logs(&[])?;
    site.set("default.replication.factor", "1");
    site.found(1, &["cluster", "restore", "--yes", "--at", &before_erasure.to_string()])?;
    beta.check_whole(site, OFFSET)?;
    let left = site.api(OPERATOR).get("/v1/tenants/acme/resources")?;
    ensure!(left["items"] == json!([]), "the erased tenant has {left}");
    check_gone(site, acme)
}

fn check_gone(site: &Site, customer: &Customer) -> Result<()> {
    let marker = customer.marker();
    let files = [site.search_disks(&marker)?, site.search_store(&marker)?].concat();
    ensure!(files.is_empty(), "erased records are in {files:?}");
    Ok(())
}

fn set_topics_max(site: &Site, mut plan: Value, max: usize) -> Result<()> {
    plan["limits"] = json!({ "topics": max.to_string() });
    site.api(OPERATOR).expect(200, "PATCH /v1/plans/gold", &plan).map(drop)
}

/// Creates a restore point, and returns a time that selects it.
fn point(site: &Site) -> Result<i64> {
    eventually(|| site.api(OPERATOR).expect(201, "POST /v1/tier/restore-points", &Value::Null))?;
    let time = now();
    eventually(|| (now() > time).then_some(time).context("the clock stands still"))
}

fn ends(site: &Site, customer: &Customer) -> Result<Vec<Value>> {
    site.api(&customer.admin()).column(&format!("/v1/topics/{TOPIC}/partitions"), "offsets")
}

fn in_sync(site: &Site, customer: &Customer) -> Result<()> {
    let partitions = site.kafka(&customer.admin())?.topics()?.into_values().flatten();
    let counts: Vec<usize> = partitions.map(|partition| partition.isr_nodes.len()).collect();
    ensure!(counts.iter().all(|count| *count == BROKERS.len()), "in-sync replicas: {counts:?}");
    Ok(())
}
