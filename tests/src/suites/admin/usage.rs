//! The admin API as a control plane uses it, on three brokers and without a Kafka client.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::broker::Broker;
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::process::Process;
use strandline_harness::wait::wait_until;

use super::api::{Api, TIMEOUT};
use super::bench;
use crate::suite::Run;

const NONE: Value = Value::Null;

pub(super) fn run(run: &mut Run) -> Result<()> {
    let mut cluster = Cluster::start(&run.dir().join("cluster"), &[])?;
    cluster.wait_for_live(NODES.len())?;
    let api = |node| cluster.admin_address(node).map(Api::new);
    let apis = [api(1)?, api(2)?, api(3)?];
    run.check("topics are created, paged, changed and deleted", topics(&apis[0]));
    run.check("offsets of a group are reset", groups(&apis[0], &cluster.address(1)?));
    run.check("users and quotas are set and deleted", users_and_quotas(&apis[0]));
    run.check("errors are problem details", problems(&apis[0]));
    run.check("objects are listed in pages", objects(&apis[0]));
    run.check("any broker answers for the others", any_broker(&apis));
    run.check("bench measures, and cleans up", bench::run(&apis[0], &cluster.address(1)?));
    run.check("a drain outlives its command, and is cancelled", drain(&apis));
    run.check("the cluster stops", cluster.stop());
    Ok(())
}

fn topics(api: &Api) -> Result<()> {
    for name in ["c", "a", "b"] {
        let topic =
            json!({ "name": name, "replication_factor": 3, "configs": { "retention.ms": "2h" } });
        api.expect(201, "POST /v1/topics", &topic)?;
    }
    ensure!(api.expect(409, "POST /v1/topics", &json!({ "name": "a" }))?["code"] == "conflict");
    ensure!(api.column("/v1/topics?limit=2", "name")? == ["a", "b"]);
    let next = api.get("/v1/topics?limit=2")?["next"].as_str().context("no next page")?.to_owned();
    api.expect(204, "DELETE /v1/topics/b", &NONE)?;
    let last = api.get(&format!("/v1/topics?limit=2&after={next}"))?;
    ensure!(last["items"][0]["name"] == "c" && last["next"].is_null(), "{last}");
    for (dry_run, total) in [(true, 1), (false, 2)] {
        api.expect(
            204,
            "POST /v1/topics/c/partitions",
            &json!({ "total": 2, "dry_run": dry_run }),
        )?;
        ensure!(api.get("/v1/topics/c")?["partitions"] == total);
    }
    let changes = json!({ "configs": { "retention.ms": null, "segment.bytes": "2MiB" } });
    api.expect(204, "PATCH /v1/topics/c/configs", &changes)?;
    let configs = api.get("/v1/topics/c/configs")?;
    let configs = configs["items"].as_array().context("no configs")?;
    let config = |name: &str| configs.iter().find(|of| of["name"] == name).unwrap_or(&NONE).clone();
    ensure!(
        config("segment.bytes")["value"] == "2097152" && config("retention.ms")["is_set"] == false
    );
    Ok(())
}

fn groups(api: &Api, bootstrap: &str) -> Result<()> {
    Broker::command_line()?.args(["produce", "a", "-b", bootstrap]).input("1\n2\n3\n").output()?;
    ensure!(api.column("/v1/topics/a/partitions", "offsets")?[0]["end"] == 3);
    let path = "/v1/groups/a%20%2Fgroup";
    let reset =
        api.expect(200, &format!("POST {path}/offsets"), &json!({ "topic": "a", "to": "1" }))?;
    ensure!(
        reset["partitions"]
            == json!([{ "partition": 0, "before": null, "after": 1, "repeats": 0 }]),
        "{reset}"
    );
    ensure!(api.column(&format!("{path}/offsets"), "lag")? == [2]);
    ensure!(api.column("/v1/groups", "group")? == ["a /group"]);
    ensure!(api.get(path)?["state"] == "Empty");
    api.expect(204, &format!("DELETE {path}"), &NONE)?;
    api.expect(404, &format!("GET {path}"), &NONE).map(drop)
}

fn users_and_quotas(api: &Api) -> Result<()> {
    api.expect(204, "PUT /v1/users/alice", &json!({ "password": "other" }))?;
    ensure!(api.column("/v1/users", "name")? == ["alice"]);
    api.expect(204, "DELETE /v1/users/alice", &NONE)?;
    api.expect(404, "DELETE /v1/users/alice", &NONE)?;
    for (value, listed) in [(json!(1e6), vec![1e6]), (NONE, Vec::new())] {
        let quota = json!({ "user": "alice", "quota": "producer_byte_rate", "value": value });
        api.expect(204, "PATCH /v1/quotas", &quota)?;
        ensure!(api.column("/v1/quotas", "value")? == listed);
    }
    Ok(())
}

fn problems(api: &Api) -> Result<()> {
    for (status, code, line, body) in [
        (404, "not_found", "GET /v1/links/none", NONE),
        (404, "not_found", "DELETE /v1/links/none", NONE),
        (404, "not_found", "GET /v1/operations/2-0", NONE),
        (404, "not_found", "GET /v1/nothing", NONE),
        (405, "method_not_allowed", "PUT /v1/topics", NONE),
        (400, "invalid", "GET /v1/topics?limit=0", NONE),
        (400, "invalid", "POST /v1/topics/a/partitions", json!({ "total": 2, "dryrun": true })),
        (409, "conflict", "DELETE /v1/brokers/2", NONE),
    ] {
        let problem = api.expect(status, line, &body)?;
        ensure!(problem["code"] == code && problem["status"] == status, "{line}: {problem}");
    }
    let form = api.clone().with("Content-Type: text/plain");
    form.expect(415, "POST /v1/topics", &json!({ "name": "d" })).map(drop)
}

fn objects(api: &Api) -> Result<()> {
    // A clone has its records in segments at once.
    for name in ["first", "second", "third"] {
        api.expect(201, "POST /v1/topics/a/clone", &json!({ "name": name }))?;
    }
    let (mut keys, mut after) = (Vec::new(), String::new());
    loop {
        let page = api.get(&format!("/v1/tier/objects?limit=1{after}"))?;
        keys.extend(page["items"].as_array().into_iter().flatten().map(|of| of["key"].clone()));
        let Some(next) = page["next"].as_str() else { break };
        after = format!("&after={next}");
    }
    let all = api.column("/v1/tier/objects", "key")?;
    ensure!(keys.len() >= 3 && keys == all, "{keys:?} instead of {all:?}");
    Ok(())
}

fn any_broker([first, second, third]: &[Api; 3]) -> Result<()> {
    ensure!(first.get("/v1/status?broker=3")?["broker"] == 3);
    let started = first.expect(202, "POST /v1/tier/verify", &NONE)?;
    let ended = second.ended(&started)?;
    ensure!(ended["state"] == "succeeded" && ended["verification"]["damaged"] == 0, "{ended}");
    ensure!(ended["progress"]["done"].as_u64() >= Some(3), "{ended}");
    ensure!(third.column("/v1/operations", "id")? == [started["id"].clone()]);
    let id = started["id"].as_str().unwrap_or_default();
    let said = third.command(&format!("operation watch {id}"))?.output()?;
    ensure!(said.contains("objects are intact"), "{said}");
    let ended = third.ended(&second.expect(202, "POST /v1/tier/drill", &NONE)?)?;
    ensure!(
        ended["drill"]["passed"] == true && ended["progress"]["unit"] == "partitions",
        "{ended}"
    );
    let repair = json!({ "dry_run": true });
    let started = first.expect(202, "POST /v1/topics/a/partitions/0/repair", &repair)?;
    let ended = third.ended(&started)?;
    ensure!(ended["state"] == "succeeded" && ended["repair"]["damaged"] == json!([]), "{ended}");
    Ok(())
}

/// Three replicas cannot leave one of three brokers, so the drain never ends by itself.
fn drain([first, second, _]: &[Api; 3]) -> Result<()> {
    let mut command = Process::start("the drain", first.command("cluster drain 3")?)?;
    command.wait_for("it names the obstacle", TIMEOUT, |line| {
        line.contains("start more brokers").then_some(())
    })?;
    command.kill()?;
    let listed = second.get("/v1/operations")?;
    let drain = listed["items"].as_array().into_iter().flatten().find(|of| of["kind"] == "drain");
    let drain = drain.with_context(|| listed.to_string())?;
    ensure!(drain["state"] == "running" && drain["progress"]["unit"] == "replicas", "{drain}");
    ensure!(first.column("/v1/cluster/departures", "obstacle")? == ["brokers"]);
    second
        .command(&format!("operation cancel {}", drain["id"].as_str().unwrap_or_default()))?
        .output()?;
    ensure!(first.ended(drain)?["state"] == "cancelled");
    wait_until("the drain is undone", TIMEOUT, || {
        Ok(first.column("/v1/cluster/departures", "broker")?.is_empty())
    })?;
    let again = first.expect(202, "POST /v1/brokers/3/drain", &NONE)?;
    first.wait_for(&again, |operation| operation["progress"].is_object())?;
    second.expect(204, "DELETE /v1/brokers/3/drain", &NONE)?;
    ensure!(first.ended(&again)?["state"] == "failed");
    Ok(())
}
