//! What stands between a typing mistake and a topic's history: previews, the protection of topics,
//! and the notice. Three brokers, with a tenant.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::broker::refuses;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::AlterConfigsRequest;
use strandline_protocol::messages::alter_configs_request::{AlterConfigsResource, AlterableConfig};

use crate::suite::Run;
use crate::suites::model::{PASSWORD, now};
use crate::suites::tenants::site::{OPERATOR, Site, Store, eventually};

const OWNER: &str = "acme/admin";
const DAY_MS: i64 = 86_400_000;
const FOREVER: &str = "--set retention.ms=-1";
const PROTECTED: &str = "is protected";

pub(super) fn run(run: &mut Run) -> Result<()> {
    let settings = [("log.retention.ms", "-1"), ("tier.seal.max.age", "3600000")];
    let mut site = Site::start(&run.dir().join("deletions"), 3, Store::Directory, &settings)?;
    site.create_tenant("acme", None)?;
    run.check("a preview equals the deletion, and the notice undoes it", shortened(&site));
    run.check("a terminal is asked, and a script is not", asks(&site));

    run.check("an import refuses what retention would delete", import(&site));
    run.check("a protected topic refuses every deletion", protected(&site));
    run.check("defaults do not reach a protected topic", defaults(&site));
    run.check("apply keeps protections, administrators and suspensions", apply(&site));
    run.check("a restored tenant keeps its protections and its clones", restored_tenant(&site));
    run.check("the log has no errors", site.check_logs(&[]));
    run.check("a preview promises only what the store has", unconfirmed(&site));
    run.check("a restored cluster keeps its protections", restored_cluster(&mut site));
    Ok(())
}

fn owner(site: &Site, words: &str) -> Result<String> {
    site.client(OWNER, words)?.output()
}

/// Writes a record for each of these ages in days, and returns the command's messages.
fn write(site: &Site, topic: &str, ages: impl Iterator<Item = i64>) -> Result<String> {
    let line = |age: i64| {
        format!(
            "{}\n",
            json!({ "key": age.to_string(), "value": "x", "timestamp": now() - age * DAY_MS })
        )
    };
    let produce = site.client(OWNER, &format!("produce {topic} --input json"))?;
    Ok(produce.input(ages.map(line).collect::<String>()).finish()?.succeeded()?.all())
}

/// Creates a topic with ten records that are older than 100 days.
fn create(site: &Site, topic: &str, configs: &str) -> Result<()> {
    owner(site, &format!("topic create {topic} -p 3 {configs}"))?;
    write(site, topic, 101..111).map(drop)
}

fn count(site: &Site, topic: &str) -> Result<usize> {
    Ok(owner(site, &format!("consume {topic}"))?.lines().count())
}

fn wait_for_count(site: &Site, topic: &str, wanted: usize) -> Result<()> {
    eventually(|| {
        count(site, topic).and_then(|found| match found == wanted {
            true => Ok(()),
            false => anyhow::bail!("{topic} has {found} records, and not {wanted}"),
        })
    })
}

fn shortened(site: &Site) -> Result<()> {
    owner(site, &format!("topic create events -p 3 {FOREVER}"))?;
    for ages in [400..460, 200..220, 0..5] {
        write(site, "events", ages)?;
        site.admin(OPERATOR, "tier offload acme/events")?.output()?;
    }
    write(site, "events", 0..5)?;
    let loss = |words: &str| {
        let said: Value =
            serde_json::from_str(&owner(site, &format!("{words} --dry-run --output json"))?)?;
        anyhow::Ok(said[0]["loss"].clone())
    };
    for (words, offsets, is_upper_bound) in [
        ("topic alter events --set retention.ms=300d", 60, false),
        ("topic alter events --set retention.ms=100d", 80, false),
        ("topic alter events --set cleanup.policy=compact", 90, true),
        ("topic empty events", 90, false),
        ("topic delete events", 90, false),
    ] {
        let loss = loss(words)?;
        let found = [&loss["offsets"], &loss["all_offsets"], &loss["is_upper_bound"]];
        ensure!(found == [&json!(offsets), &json!(90), &json!(is_upper_bound)], "{words}: {loss}");
        let age = (now() - loss["first_ms"].as_i64().context("no date")?) / DAY_MS;
        ensure!(age == 459 && loss["bytes"].as_i64() > Some(offsets), "{words}: {loss}");
    }
    ensure!(
        loss("topic alter events --set retention.ms=500d")?.is_null()
            && count(site, "events")? == 90
    );

    let said =
        site.client(OWNER, "topic alter events --set retention.ms=100d")?.finish()?.succeeded()?;
    ensure!(
        said.stderr.contains("deletes 80 of 90 offsets")
            && said.stdout.trim() == "altered configs of events",
        "{}",
        said.all()
    );
    wait_for_count(site, "events", 10)?;
    let notice = eventually(|| {
        let health = site.api(OWNER).get("/v1/health")?;
        let mut notices = health["notices"].as_array().into_iter().flatten();
        notices.find(|it| it["kind"] == "deletion").cloned().with_context(|| health.to_string())
    })?;
    let status =
        eventually(|| site.admin(OPERATOR, "status --check")?.finish()?.succeeded())?.all();
    let undo =
        notice["remedy"].as_str().and_then(|text| text.split('`').nth(1)).context("no command")?;
    let in_full = undo.replace("clone events ", "clone acme/events ");
    ensure!(in_full != undo, "the tenant is told to run {undo}");
    ensure!(site.admin(OPERATOR, "status")?.output()?.contains(&in_full), "{status}");
    site.admin(OWNER, undo.trim_start_matches("strandline "))?.output()?;
    wait_for_count(site, "events-recovered", 90)
}

fn asks(site: &Site) -> Result<()> {
    create(site, "asked", FOREVER)?;
    let on_terminal = |words: &str, answer: &str| {
        let command = site.client(OWNER, words)?.into_std();
        let words = [command.get_program()].into_iter().chain(command.get_args());
        let line: Vec<_> = words.map(|word| format!("'{}'", word.display())).collect();
        let script = strandline_harness::command::Cmd::new("script").args([
            "-qec",
            &line.join(" "),
            "/dev/null",
        ]);
        script.input(answer).finish()
    };
    for words in
        ["topic alter asked --set retention.ms=1d", "topic empty asked", "topic delete asked"]
    {
        let declined = on_terminal(words, "n\n")?;
        ensure!(
            !declined.is_success() && declined.all().contains("deletes 10 of 10"),
            "{}",
            declined.all()
        );
    }
    on_terminal("topic alter asked --set segment.ms=1d", "n\n")?.succeeded()?;
    ensure!(count(site, "asked")? == 10);
    on_terminal("topic delete asked --yes", "n\n")?.succeeded()?;
    site.admin(OWNER, "topic undelete asked")?.output()?;
    on_terminal("topic empty asked", "y\n")?.succeeded()?;
    wait_for_count(site, "asked", 0)
}

fn unconfirmed(site: &Site) -> Result<()> {
    let said = |topic| {
        anyhow::Ok(
            site.client(OWNER, &format!("topic empty {topic} --dry-run"))?
                .finish()?
                .succeeded()?
                .all(),
        )
    };
    create(site, "local", "--set remote.log.copy.disable=true")?;
    let local = said("local")?;
    owner(site, "topic delete local")?;
    ensure!(local.contains("cannot be undone"), "{local}");
    let (store, away) = (site.dir.join("store"), site.dir.join("away"));
    std::fs::rename(&store, &away)?;
    std::fs::write(&store, "")?;
    let during = create(site, "unsent", FOREVER).and_then(|()| said("unsent"));
    std::fs::remove_file(&store)?;
    std::fs::rename(&away, &store)?;
    ensure!(during.as_ref().is_ok_and(|text| text.contains("may be lost for good")), "{during:?}");
    eventually(|| {
        let after = said("unsent")?;
        ensure!(after.contains("brings them back"), "{after}");
        Ok(())
    })
}

fn import(site: &Site) -> Result<()> {
    owner(site, "topic create imported -p 1 --set retention.ms=7d")?;
    write(site, "imported", 0..5)?;
    let old = json!({ "value": "x", "timestamp": now() - 8 * DAY_MS }).to_string();
    let produce = |flags: &str| {
        anyhow::Ok(
            site.client(OWNER, &format!("produce imported --input json{flags}"))?
                .input(old.clone()),
        )
    };
    for flags in ["", " --dry-run"] {
        refuses(produce(flags)?, "line 1: the record is older than the 7days")?;
    }
    ensure!(count(site, "imported")? == 5, "a refused record was written");
    let result = produce(" --allow-expired --output json")?.output()?;
    ensure!(serde_json::from_str::<Value>(&result)?["expired"] == 1, "{result}");
    Ok(())
}

fn protected(site: &Site) -> Result<()> {
    create(site, "source", FOREVER)?;
    site.admin(OWNER, "topic clone source ledger")?.output()?;
    owner(site, "topic alter ledger --set deletion.protection=true")?;
    for words in [
        "topic delete ledger --yes",
        "topic delete ledger --dry-run",
        "topic empty ledger --yes",
        "topic alter ledger --set retention.ms=10000d --yes",
        "topic alter ledger --set retention.bytes=1GiB",
        "topic alter ledger --set cleanup.policy=compact,delete",
        "topic alter ledger --set remote.storage.enable=false --set remote.log.delete.on.disable=true",
        "topic alter ledger --unset deletion.protection",
        "topic alter ledger --set deletion.protection=false --set retention.ms=1",
    ] {
        refuses(site.client(OWNER, words)?, PROTECTED).context(words)?;
    }
    refuses(site.admin(OWNER, "topic delete ledger --erase --yes")?, PROTECTED)?;
    refuses(site.admin(OWNER, "topic delete source --erase --yes")?, "ledger is protected")?;
    for words in ["tenant delete acme --dry-run", "tenant delete acme --yes"] {
        refuses(site.admin(OPERATOR, words)?, "protected topics: acme/ledger")?;
    }
    // AlterConfigs resets what it omits.
    let configs = [("segment.ms", "86400000"), ("remote.storage.enable", "true")];
    let configs = configs
        .map(|(name, value)| AlterableConfig { name: name.into(), value: Some(value.into()) });
    let resource = AlterConfigsResource {
        resource_type: 2,
        resource_name: "ledger".into(),
        configs: configs.into(),
    };
    let answer = site
        .kafka(OWNER)?
        .ask(&AlterConfigsRequest { resources: vec![resource], validate_only: false })?;
    ensure!(answer.responses[0].error_code == ErrorCode::None.code(), "{answer:?}");
    refuses(site.client(OWNER, "topic delete ledger")?, PROTECTED)?;
    ensure!(count(site, "ledger")? == 10);

    create(site, "lifted", "--set deletion.protection=true")?;
    owner(site, "topic alter lifted --set deletion.protection=false")?;
    owner(site, "topic delete lifted")?;
    eventually(|| {
        let is_lifting = |line: &Value| line.to_string().contains("deletion.protection=false");
        site.audit()?.into_iter().find(is_lifting).map(drop).context("the audit log lacks it")
    })
}

fn defaults(site: &Site) -> Result<()> {
    create(site, "inherits", "--set segment.ms=1d")?;
    create(site, "pinned", "--set deletion.protection=true")?;
    let said = site
        .client(OPERATOR, "cluster config --set log.retention.ms=1d")?
        .finish()?
        .succeeded()?
        .all();
    ensure!(
        said.contains("10 of 10 offsets of acme/inherits") && !said.contains("pinned"),
        "{said}"
    );
    wait_for_count(site, "inherits", 0)?;
    let undo =
        said.split('`').find(|text| text.contains("clone acme/inherits")).context("no command")?;
    site.admin(OPERATOR, undo.trim_start_matches("strandline "))?.output()?;
    let clone = eventually(|| owner(site, "topic describe inherits-recovered"))?;
    ensure!(clone.contains("retention.ms=-1"), "the clone has the shortened default: {clone}");
    refuses(site.client(OWNER, "topic alter pinned --unset retention.ms")?, PROTECTED)?;
    site.client(OPERATOR, "cluster config --unset log.retention.ms")?.output()?;
    wait_for_count(site, "pinned", 10)
}

fn apply(site: &Site) -> Result<()> {
    site.create_tenant("beta", None)?;
    let apply = |user, file: &str| {
        anyhow::Ok(site.admin(user, "apply --file - --prune --yes")?.input(file))
    };
    let kept = r#"{"topics": {"kept": {"configs": {"deletion.protection": "true"}}}}"#;
    apply("beta/admin", kept)?.output()?;
    apply("beta/admin", r#"{"topics": {"kept": {"configs": {}}}}"#)?.output()?;
    refuses(apply("beta/admin", r#"{"topics": {"other": {}}}"#)?, "nothing was changed")?;
    refuses(apply(OPERATOR, r#"{"tenants": {"acme": {}}}"#)?, "protected topics: beta/kept")?;

    site.api("beta/admin").expect(204, "PUT /v1/users/ci", &json!({ "password": PASSWORD }))?;
    site.client("beta/admin", "acl allow ci all --cluster")?.output()?;
    eventually(|| apply("beta/ci", r#"{"users": {}}"#)?.output())?;
    site.api("beta/admin").get("/v1/identity")?;

    let exported = site.admin(OPERATOR, "export")?.output()?;
    site.admin(OPERATOR, "tenant suspend beta")?.output()?;
    apply(OPERATOR, &exported)?.output()?;
    ensure!(site.api(OPERATOR).get("/v1/tenants/beta")?["state"] == "suspended");
    site.admin(OPERATOR, "tenant delete beta --yes --erase-protected")?.output().map(drop)
}

fn restored_tenant(site: &Site) -> Result<()> {
    create(site, "later", FOREVER)?;
    site.admin(OPERATOR, "tier snapshot")?.output()?;
    let at = now();
    owner(site, "topic alter later --set deletion.protection=true")?;
    create(site, "newer", "--set deletion.protection=true")?;
    let plan =
        site.admin(OPERATOR, &format!("tenant restore acme --at {at} --dry-run"))?.finish()?;
    ensure!(!plan.is_success() && plan.stderr.contains("--keep newer"), "{plan:?}");
    for words in [
        "tenant suspend acme",
        &format!("tenant restore acme --at {at} --keep newer"),
        "tenant resume acme",
    ] {
        site.admin(OPERATOR, words)?.output()?;
    }
    for topic in ["later", "ledger"] {
        eventually(|| {
            refuses(site.client(OWNER, &format!("topic delete {topic} --dry-run"))?, PROTECTED)
        })?;
        wait_for_count(site, topic, 10)?;
    }
    refuses(site.admin(OWNER, "topic delete source --erase --yes")?, "ledger is protected")
}

fn restored_cluster(site: &mut Site) -> Result<()> {
    create(site, "last", FOREVER)?;
    site.admin(OPERATOR, "tier snapshot")?.output()?;
    let at = now().to_string();
    owner(site, "topic alter last --set deletion.protection=true")?;
    site.admin(OPERATOR, "tier snapshot")?.output()?;
    site.found(1, &["cluster", "restore", "--yes", "--at", &at])?;
    for topic in ["last", "ledger"] {
        eventually(|| refuses(site.client(OWNER, &format!("topic delete {topic}"))?, PROTECTED))?;
    }
    Ok(())
}
