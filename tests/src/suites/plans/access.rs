//! Going back in time revives no login and no right, and a copy is as closed as its original.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_auth::{SaltedPassword, ScramHash};
use strandline_harness::command::Cmd;
use strandline_harness::ports::free_port;
use strandline_harness::process::Process;
use strandline_protocol::compression::Codec;
use strandline_protocol::messages::AlterUserScramCredentialsRequest;
use strandline_protocol::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;

use super::bucket::point;
use crate::suite::Run;
use crate::suites::admin::Api;
use crate::suites::model::{PASSWORD, Session};
use crate::suites::tenants::kafka::batch;
use crate::suites::tenants::site::{OPERATOR, Site, Store, TIMEOUT, eventually, strandline};

const ADMIN: &str = "acme/admin";
const STOLEN: &str = "the stolen password";

pub(super) fn run(run: &mut Run) -> Result<()> {
    let mut site = Site::start(&run.dir().join("access"), 1, Store::Directory, &[])?;
    run.check("two requests give a user two credentials", mechanisms(&site));
    let at = incident(&site)?;
    run.check("a replica starts only with the cluster's logins and ACLs", replica(&site));
    run.check("so does a copy, and it has the newest logins", copy(&site, at));
    run.check("a tenant's restore keeps its logins, unless told otherwise", tenant(&site, at));
    run.check("an undeleted topic gets back its denials", undelete(&site));
    run.check(
        "the cluster's restore keeps its logins, unless told otherwise",
        cluster(&mut site, at),
    );
    Ok(())
}

fn mechanisms(site: &Site) -> Result<()> {
    let operator = site.kafka(OPERATOR)?;
    let set = |hash: ScramHash, password: &str| {
        let salted = SaltedPassword::generate(hash, password);
        let upsertions = vec![ScramCredentialUpsertion {
            name: "alice".into(),
            mechanism: hash.code(),
            iterations: salted.iterations.try_into()?,
            salt: salted.salt.into(),
            salted_password: salted.bytes.into(),
        }];
        let answer = operator
            .ask(&AlterUserScramCredentialsRequest { deletions: Vec::new(), upsertions })?;
        ensure!(answer.results.iter().all(|result| result.error_code == 0), "{answer:?}");
        Ok(())
    };
    let scram_512 = |password| Session::connect(site.address(1), Some(("alice", password)));
    let plain = |password: &str| {
        let api = Api::new(site.admin_address(1)).login("alice", password);
        anyhow::Ok(api.send("GET /v1/topics", "")?.status != 401)
    };
    set(ScramHash::Sha512, "first")?;
    let open = scram_512("first")?;
    set(ScramHash::Sha256, "second")?;
    open.topics().context("the connection with the first credential")?;
    scram_512("first").context("the first credential")?;
    ensure!(plain("second")? && !plain("first")?, "PLAIN does not use only the second password");
    set(ScramHash::Sha512, "third")?;
    ensure!(plain("third")? && !plain("second")?, "PLAIN does not use only the third password");

    site.client(OPERATOR, "user create alice")?.input("pair\n").output()?;
    set(ScramHash::Sha256, "alone")?;
    ensure!(scram_512("pair").is_err() && plain("alone")?, "half of a pair has outlived the other");
    Ok(())
}

/// Returns a time before the password of `shop` was changed, `leaver` was deleted, and the topic
/// `wages` was deleted with its denial.
fn incident(site: &Site) -> Result<i64> {
    site.create_tenant("acme", None)?;
    let set_user = |name: &str, password: &str| {
        let line = format!("PUT /v1/users/{name}");
        site.api(ADMIN).expect(204, &line, &json!({ "password": password }))
    };
    for topic in ["orders", "wages"] {
        site.client(ADMIN, &format!("topic create {topic} -p 1"))?.output()?;
        site.kafka(ADMIN)?.produce(topic, 0, batch(Codec::None, &[topic])?)?;
    }
    set_user("shop", STOLEN)?;
    set_user("leaver", PASSWORD)?;
    for words in ["acl allow shop read --topic *", "acl deny shop all --topic wages"] {
        site.client(ADMIN, words)?.output()?;
    }
    let at = point(site)?;
    set_user("shop", PASSWORD)?;
    site.api(ADMIN).expect(204, "DELETE /v1/users/leaver", &Value::Null)?;
    site.api(ADMIN).expect(204, "DELETE /v1/topics/wages", &Value::Null)?;
    site.client(ADMIN, "acl delete shop --topic wages")?.output()?;
    point(site).map(|_| at)
}

/// The broker at `address` has the topics of before the incident, and the logins of before it if
/// `is_old`, or else those of after it.
fn check_access(address: &str, is_old: bool) -> Result<()> {
    let log_in = |user, password| Session::connect(address, Some((user, password)));
    let (valid, invalid) = if is_old { (STOLEN, PASSWORD) } else { (PASSWORD, STOLEN) };
    let shop = log_in("acme/shop", valid)?;
    ensure!(log_in("acme/shop", invalid).is_err(), "`{invalid}` is accepted");
    ensure!(log_in("acme/leaver", PASSWORD).is_ok() == is_old, "the deleted user");
    ensure!(shop.topics()?.into_keys().eq(["orders"]), "shop sees {:?}", shop.topics()?.keys());
    let wages = eventually(|| log_in(ADMIN, PASSWORD)?.values("wages", 0))?;
    ensure!(wages == ["wages"], "the topic has returned with {wages:?}");
    Ok(())
}

fn says(command: Cmd, parts: &[&str]) -> Result<()> {
    let said = command.finish()?.succeeded()?.all();
    ensure!(parts.iter().all(|part| said.contains(part)), "expected {parts:?} in: {said}");
    Ok(())
}

/// A broker outside the cluster.
struct Outsider {
    data: PathBuf,
    address: String,
    admin: String,
}

impl Outsider {
    fn new(site: &Site, name: &str) -> Result<Self> {
        let [address, admin] = [free_port()?, free_port()?].map(|it| format!("127.0.0.1:{it}"));
        Ok(Self { data: site.dir.join(name), address, admin })
    }

    fn command(&self, words: &str, store: &Path, is_secured: bool) -> Result<Cmd> {
        let protocol = if is_secured { "SASL_PLAINTEXT" } else { "PLAINTEXT" };
        let authorizer = is_secured.then_some("authorizer.class.name=acl");
        let own = [
            format!("data.dir={}", self.data.display()),
            format!("tier.url={}", store.display()),
            format!("listeners={protocol}://{}", self.address),
            format!("admin.listener={}", self.admin),
        ];
        let sizes = ["memory=128MiB", "journal.prealloc=16MiB", "metadata.reserve=16MiB"];
        let settings = own.iter().map(String::as_str).chain(sizes).chain(authorizer);
        let settings = settings.chain(["tenant.users=true", "tier.cache.size=16MiB"]);
        Ok(strandline(words)?.args(settings.flat_map(|setting| ["--set", setting])))
    }

    /// A service manager starts a broker again after a refusal, which must change nothing.
    fn is_refused(&self, words: &str, store: &Path) -> Result<()> {
        for _ in 0..2 {
            let ended = self.command(words, store, false)?.finish()?;
            let names = ["listeners", "authorizer.class.name", "allow.unsecured.copy"];
            let is_named = names.iter().all(|name| ended.stderr.contains(name));
            ensure!(!ended.is_success() && is_named, "{ended:?}");
        }
        Ok(())
    }

    fn start(&self, words: &str, store: &Path, is_secured: bool) -> Result<Process> {
        let process = Process::start(words, self.command(words, store, is_secured)?)?;
        process
            .wait_for("it was ready", TIMEOUT, |line| line.starts_with("ready ").then_some(()))?;
        Ok(process)
    }
}

fn replica(site: &Site) -> Result<()> {
    let (replica, store) = (Outsider::new(site, "replica")?, site.dir.join("store"));
    replica.is_refused("server --read-only", &store)?;
    replica.start("server --read-only --set allow.unsecured.copy=true", &store, false)?.kill()?;
    let mut secured = replica.start("server --read-only", &store, true)?;
    let shop = Session::connect(&replica.address, Some(("acme/shop", PASSWORD)))?;
    ensure!(shop.values("orders", 0)? == ["orders"]);
    secured.kill()?;
    // This is what the directory of an older version looks like.
    std::fs::remove_dir(replica.data.join("read-only/guarded"))?;
    replica.start("server --read-only", &store, false).context("after an upgrade")?.kill()
}

fn copy(site: &Site, at: i64) -> Result<()> {
    let (copy, store) = (Outsider::new(site, "copy")?, site.dir.join("store-of-copy"));
    let restore = copy.command(&format!("cluster restore --yes --at {at}"), &store, false)?;
    says(restore.arg("--copy-of").arg(site.dir.join("store")), &["start will be refused"])?;
    copy.is_refused("server", &store)?;
    let mut secured = copy.start("server", &store, true)?;
    check_access(&copy.address, false)?;
    secured.kill()?;
    copy.start("server", &store, false).context("the second start")?.kill()
}

fn tenant(site: &Site, at: i64) -> Result<()> {
    let restore = format!("tenant restore acme --at {at}");
    let expected = ["passwords changed: shop", "users deleted: leaver", "ACLs deleted: 1"];
    says(site.admin(OPERATOR, &format!("{restore} --dry-run"))?, &expected)?;
    let now = point(site)?;
    let run = |restore: &str| {
        ["tenant suspend acme", restore, "tenant resume acme"]
            .into_iter()
            .try_for_each(|words| site.admin(OPERATOR, words)?.output().map(drop))
    };
    run(&restore)?;
    check_access(site.address(1), false)?;
    run(&format!("{restore} --old-access"))?;
    check_access(site.address(1), true)?;
    run(&format!("tenant restore acme --at {now} --old-access"))
}

fn undelete(site: &Site) -> Result<()> {
    let run = |words: &str| site.client(OPERATOR, words)?.output();
    run("topic create ledger -p 1")?;
    run("acl deny bob all --topic ledger")?;
    site.kafka(OPERATOR)?.produce("ledger", 0, batch(Codec::None, &["entry"])?)?;
    point(site)?;
    site.api(OPERATOR).expect(204, "DELETE /v1/topics/ledger", &Value::Null)?;
    run("acl delete bob")?;
    site.admin(OPERATOR, "topic undelete ledger")?.output()?;
    let acls = run("acl list bob")?;
    ensure!(acls.contains("deny") && acls.contains("ledger"), "bob has: {acls}");
    Ok(())
}

fn cluster(site: &mut Site, at: i64) -> Result<()> {
    site.admin(OPERATOR, "tenant suspend acme")?.output()?;
    point(site)?;
    let (words, at) = (format!("cluster restore --dry-run --at {at}"), at.to_string());
    let preview = Outsider::new(site, "preview")?.command(&words, &site.dir.join("store"), true)?;
    let expected = [
        "password changed: acme/shop",
        "user deleted: acme/leaver",
        "tenant suspended: acme",
        "returns gets the ACL: deny shop all on topic wages",
    ];
    says(preview, &expected)?;
    site.found(1, &["cluster", "restore", "--yes", "--at", &at])?;
    ensure!(site.kafka(ADMIN).is_err(), "the suspension has ended");
    site.admin(OPERATOR, "tenant resume acme")?.output()?;
    check_access(site.address(1), false)?;
    site.found(1, &["cluster", "restore", "--yes", "--at", &at, "--old-access"])?;
    check_access(site.address(1), true)
}
