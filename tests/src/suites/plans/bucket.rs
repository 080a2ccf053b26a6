//! Erasure in a bucket with old versions and with Object Lock, and the restores that follow it.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::minio::{Minio, element};
use strandline_harness::ports::free_port;
use strandline_harness::process::Process;
use strandline_protocol::compression::Codec;

use crate::suite::Run;
use crate::suites::model::{Session, now};
use crate::suites::tenants::kafka::batch;
use crate::suites::tenants::site::{
    BUCKET, OPERATOR, Site, Store, TIMEOUT, eventually, strandline,
};

const ACME: &str = "acme/admin";
const BETA: &str = "beta/admin";

/// It is in every record that must go.
const SECRET: &str = "secret-of";

/// The newest records stay in tails, which all topics share.
const SETTINGS: [(&str, &str); 2] =
    [("tier.seal.max.age", "3600000"), ("tier.tail.interval", "2000")];

pub(in crate::suites) fn run(run: &mut Run) -> Result<()> {
    let mut site = Site::start(&run.dir().join("bucket"), 1, Store::Versioned, &SETTINGS)?;
    let (early, late) = two_lives(&mut site)?;
    run.check("a tenant leaves all lives, old versions and uploads", erased(&site));
    run.check("its neighbour's points are intact", intact(&site, &[early, late]));
    run.check("restores leave it out, and spare the next of its name", restored(&mut site, late));
    run.check("the log has no errors", site.check_logs(&[]));
    drop(site);

    let (minio, site) = site_with_object_lock(&run.dir().join("lock"), &[])?;
    run.check("Object Lock blocks an erasure until it is lifted", locked(&site, &minio));
    Ok(())
}

pub(in crate::suites) fn site_with_object_lock(
    dir: &Path,
    settings: &[(&str, &str)],
) -> Result<(Minio, Site)> {
    std::fs::create_dir_all(dir.join("minio"))?;
    let minio = Minio::start(&dir.join("minio"))?;
    eventually(|| minio.request("PUT", BUCKET, &["x-amz-bucket-object-lock-enabled: true"], ""))?;
    let url = minio.tier(BUCKET, "tier");
    let site = Site::start(dir, 1, Store::Directory, &[settings, &[("tier.url", &url)]].concat())?;
    Ok((minio, site))
}

pub(in crate::suites) fn version_of(minio: &Minio, key: &str) -> Result<String> {
    let listed = minio.request("GET", &format!("{BUCKET}?versions="), &[], "")?;
    Ok(element(listed.split_once(key).context("it is gone")?.1, "VersionId")?.to_owned())
}

pub(in crate::suites) fn set_legal_hold(
    minio: &Minio,
    key: &str,
    version: &str,
    is_on: bool,
) -> Result<()> {
    let (status, md5) = match is_on {
        true => ("ON", "Content-MD5: oK1+ndJbG6HuGA87LDxznw=="),
        false => ("OFF", "Content-MD5: An8G3mv4SfhAibzslQjGDw=="),
    };
    let body = format!("<LegalHold><Status>{status}</Status></LegalHold>");
    let path = format!("{BUCKET}/{key}?legal-hold=&versionId={version}");
    minio.request("PUT", &path, &[md5], &body).map(drop)
}

fn create(site: &Site, user: &str, topic: &str, record: &str) -> Result<()> {
    let request = json!({ "name": topic, "partitions": 1 });
    site.api(user).expect(201, "POST /v1/topics", &request)?;
    produce(site, user, topic, record)
}

fn produce(site: &Site, user: &str, topic: &str, record: &str) -> Result<()> {
    site.kafka(user)?.produce(topic, 0, batch(Codec::None, &[record])?).map(drop)
}

/// Creates a restore point, and returns a time that selects it.
pub(in crate::suites) fn point(site: &Site) -> Result<i64> {
    eventually(|| site.api(OPERATOR).expect(201, "POST /v1/tier/restore-points", &Value::Null))?;
    let time = now();
    eventually(|| (now() > time).then_some(time).context("the clock stands still"))
}

pub(in crate::suites) fn restore(site: &mut Site, at_ms: i64) -> Result<()> {
    site.found(1, &["cluster", "restore", "--yes", "--at", &at_ms.to_string()])
}

pub(in crate::suites) fn key(minio: &Minio, extension: &str) -> Result<String> {
    let found = minio.objects(BUCKET)?.into_iter().find(|key| key.ends_with(extension));
    found.with_context(|| format!("the bucket has no {extension}"))
}

/// Restores the earlier of two points, so that only the former life knows the topic `late`.
fn two_lives(site: &mut Site) -> Result<(i64, i64)> {
    site.create_tenant("acme", None)?;
    site.create_tenant("beta", None)?;
    create(site, ACME, "t", "secret-of-t")?;
    create(site, BETA, "t", "first")?;
    site.api(ACME).expect(201, "POST /v1/topics/t/clone", &json!({ "name": "copy" }))?;
    let early = point(site)?;
    create(site, ACME, "late", "secret-of-late")?;
    produce(site, BETA, "t", "second")?;
    let late = point(site)?;
    restore(site, early)?;
    Ok((early, late))
}

fn erased(site: &Site) -> Result<()> {
    let minio = site.minio.as_ref().context("there is no MinIO")?;
    // What the collector leaves of tails, and a killed broker of a large segment.
    for tail in minio.objects(BUCKET)?.iter().filter(|key| key.ends_with(".tail")) {
        let life = tail.split('/').nth(3).context("a tail has no life")?;
        let copy = format!("{BUCKET}/{}", tail.replace(life, "AAAAAAAAAAAAAAAAAAAAAQ"));
        minio.request("PUT", &copy, &[&format!("x-amz-copy-source: {BUCKET}/{tail}")], "")?;
        minio.request("DELETE", &copy, &[], "")?;
    }
    let unfinished = format!("{BUCKET}/{}x", key(minio, ".segment")?);
    let begun = minio.request("POST", &format!("{unfinished}?uploads="), &[], "")?;
    let part = format!("{unfinished}?partNumber=1&uploadId={}", element(&begun, "UploadId")?);
    minio.request("PUT", &part, &[], "secret-of-upload")?;
    for marker in ["secret-of-t", "secret-of-late", "secret-of-upload"] {
        ensure!(!site.search_store(marker)?.is_empty(), "the search does not find {marker}");
    }

    let erasure = site.api(OPERATOR).expect(202, "DELETE /v1/tenants/acme", &Value::Null)?;
    wait_for(site, &erasure["id"], "completed")?;
    let found = site.search_store(SECRET)?;
    ensure!(found.is_empty(), "the records are still in {found:?}");
    Ok(())
}

fn wait_for(site: &Site, id: &Value, state: &str) -> Result<Value> {
    let path = format!("/v1/erasures/{}", id.as_str().context("the erasure has no id")?);
    eventually(|| {
        let erasure = site.api(OPERATOR).get(&path)?;
        ensure!(erasure["state"] == state, "{erasure}");
        Ok(erasure)
    })
}

fn intact(site: &Site, times: &[i64]) -> Result<()> {
    site.admin(OPERATOR, "tier verify")?.output()?;
    for time in times {
        site.admin(OPERATOR, &format!("tier drill --at {time}"))?.output()?;
    }
    Ok(())
}

fn restored(site: &mut Site, before: i64) -> Result<()> {
    site.create_tenant("acme", None)?;
    create(site, ACME, "t", "of the next customer")?;
    let clone = json!({ "name": "stolen", "at_ms": before });
    site.api(ACME).expect(404, "POST /v1/topics/t/clone", &clone)?;
    let after = point(site)?;

    // The point of the first life knows nothing of the erasure. The next life has begun later.
    restore(site, before)?;
    ensure!(site.kafka(BETA)?.values("t", 0)? == ["first", "second"]);
    ensure!(site.kafka(ACME).and_then(|kafka| kafka.topics()).is_err(), "its user is back");
    let ids = site.api(OPERATOR).column("/v1/erasures", "id")?;
    wait_for(site, ids.first().context("the erasure does not continue")?, "completed")?;

    restore(site, after)?;
    ensure!(site.kafka(ACME).is_err(), "the tenant that has returned is not suspended");
    site.admin(OPERATOR, "tenant resume acme")?.output()?;
    ensure!(site.kafka(ACME)?.values("t", 0)? == ["of the next customer"]);
    ensure!(site.kafka(BETA)?.values("t", 0)? == ["first"]);
    Ok(())
}

fn locked(site: &Site, minio: &Minio) -> Result<()> {
    create(site, OPERATOR, "held", "record-of-held")?;
    create(site, OPERATOR, "kept", "record-of-kept")?;
    let segment = eventually(|| {
        let listed = site.admin(OPERATOR, "tier objects held")?.output()?;
        let mut keys = minio.objects(BUCKET)?.into_iter();
        let is_listed = |key: &String| listed.contains(key.trim_start_matches("tier/"));
        keys.find(|key| key.ends_with(".segment") && is_listed(key)).context("it has no segment")
    })?;
    point(site)?;
    let url = minio.tier(BUCKET, "tier");
    let (_replica, replica) = start_replica(site, &url)?;
    ensure!(replica.values("held", 0)? == ["record-of-held"]);

    let path = format!("{BUCKET}/{segment}");
    let version = &version_of(minio, &segment)?;
    set_legal_hold(minio, &segment, version, true)?;
    let erasure = site.api(OPERATOR).expect(202, "POST /v1/topics/held/erase", &json!({}))?;
    let blocked = wait_for(site, &erasure["id"], "blocked")?;
    ensure!(blocked["store_reason"].to_string().contains("Object Lock"), "{blocked}");
    eventually(|| {
        ensure!(replica.values("kept", 0)? == ["record-of-kept"]);
        let topics = format!("{:?}", replica.topics()?);
        ensure!(!topics.contains("held"), "the replica still has {topics}");
        Ok(())
    })?;

    // Not even a copy that somebody has put back is shown.
    let source = format!("x-amz-copy-source: {path}?versionId={version}");
    minio.request("PUT", &path, &[&source], "")?;
    let shown = strandline("tier cat")?.arg(minio.tier(BUCKET, &segment)).finish()?;
    ensure!(!shown.is_success() && !shown.all().contains("record-of-held"), "{}", shown.all());

    set_legal_hold(minio, &segment, version, false)?;
    wait_for(site, &erasure["id"], "completed")?;
    let found =
        crate::suites::tenants::search(&site.dir.join("minio").join(BUCKET), &["record-of-held"])?;
    ensure!(found.is_empty(), "the records are still in {found:?}");
    Ok(())
}

fn start_replica(site: &Site, url: &str) -> Result<(Process, Session)> {
    let address = format!("127.0.0.1:{}", free_port()?);
    let settings = format!(
        "\"data.dir\" = {:?}\nlisteners = \"PLAINTEXT://{address}\"\n\
         \"admin.listener\" = \"127.0.0.1:{}\"\n\"journal.prealloc\" = \"16MiB\"\n\
         \"journal.file.size\" = \"4MiB\"\n\"metadata.reserve\" = \"16MiB\"\nmemory = \"128MiB\"\n\
         \"tier.tail.interval\" = \"2000\"\n\"allow.unsecured.copy\" = true\n",
        site.dir.join("replica").display().to_string(),
        free_port()?,
    );
    let file = site.dir.join("replica.toml");
    std::fs::write(&file, settings)?;
    let command = strandline("server --read-only --from")?.args([url, "--config"]).arg(file);
    let process = Process::start("the replica", command)?;
    process.wait_for("it was ready", TIMEOUT, |line| line.starts_with("ready ").then_some(()))?;
    Ok((process, Session::connect(&address, None)?))
}
