//! ACLs for the groups in a token. These checks belong to the suite `rights`.

mod member;

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::cluster::Cluster;
use strandline_harness::tools;
use strandline_protocol::messages::{ConsumerGroupHeartbeatRequest, MetadataRequest};

use self::member::{Member, eventually, lists};
use super::browser::Browser;
use super::provider::{AUDIENCE, CLIENT_ID, Kind, Provider, SECRET, new_key};
use super::{CommandLine, PASSWORD, SASL, runtime};
use crate::suite::Run;

const PAGE: &str = "/console/topics";
const CLAIM: &str = "sasl.oauthbearer.groups.claim.name";
const HOUR: u64 = 3_600;

/// The operator and each tenant have all of them.
const TOPICS: [&str; 3] = [NEWS, ORDERS, WAGES];
const NEWS: &str = "t-news";
const ORDERS: &str = "t-orders";
const WAGES: &str = "t-wages";

/// One broker.
struct Site<'a> {
    dir: &'a Path,
    provider: &'a Provider,
    bootstrap: String,
    admin: String,
}

pub(crate) fn rights_of_groups(run: &mut Run) -> Result<()> {
    let dir = run.dir().join("groups");
    runtime()?.block_on(async {
        let provider = Provider::start(Kind::Okta, &new_key()?, "alice").await?;
        provider.realm().await.lifetime = HOUR;
        if tools::mixed_program()?.is_none() {
            run.check(
                "a broker that ignores denials for groups says so",
                without_claim(&dir, &provider).await,
            );
            run.check("a claim that no token has had", unseen_claim(&dir, &provider).await);
            run.check("groups in one string, with a delimiter", delimited(&dir, &provider).await);
            run.check("groups on three brokers", in_a_cluster(&dir, &provider).await);
            run.check(
                "groups after a restore, and in a new tenant of the same name",
                restored(&dir, &provider).await,
            );
        }
        Ok(())
    })
}

fn settings(provider: &Provider) -> Vec<(&str, &str)> {
    let own = [
        ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512,OAUTHBEARER"),
        ("sasl.oauthbearer.jwks.endpoint.url", &provider.keys_url),
        ("sasl.oauthbearer.expected.issuer", &provider.issuer),
        ("sasl.oauthbearer.expected.audience", AUDIENCE),
        ("sasl.oauthbearer.clock.skew.seconds", "3600"),
        (CLAIM, "groups"),
        ("console.oidc.client.id", CLIENT_ID),
        ("console.oidc.client.secret", SECRET),
        ("authorizer.class.name", "acl"),
        ("super.users", "User:admin"),
        ("tenant.users", "true"),
    ];
    SASL.into_iter().filter(|(name, _)| *name != own[0].0).chain(own).collect()
}

fn options(dir: &Path, provider: &Provider) -> BrokerOptions {
    options_without_claim(dir, provider).set(CLAIM, "groups")
}

fn options_without_claim(dir: &Path, provider: &Provider) -> BrokerOptions {
    let settings = settings(provider).into_iter().filter(|(name, _)| *name != CLAIM);
    settings.fold(BrokerOptions::new(dir), |options, (name, value)| options.set(name, value))
}

async fn without_claim(dir: &Path, provider: &Provider) -> Result<()> {
    let mut broker = options_without_claim(&dir.join("without-claim"), provider).start()?;
    let site = Site::of(&broker, dir, provider);
    site.create_tenant("acme")?;
    site.run(
        "admin",
        &["acl allow Group:staff read --topic t-news", "acl deny bob all --topic t-news"],
    )?;
    site.run("acme/admin", &["acl deny Group:guests all --topic t-wages"])?;
    eventually(async || site.reports_claim("acme/admin", &["findings"]).await).await?;
    eventually(async || site.reports_claim("admin", &["notices"]).await).await?;
    site.run("admin", &["acl deny Group:guests all --topic t-wages"])?;
    eventually(async || site.reports_claim("admin", &["findings", "notices"]).await).await?;
    broker.stop()
}

async fn unseen_claim(dir: &Path, provider: &Provider) -> Result<()> {
    let mut broker = options(&dir.join("unseen-claim"), provider).start()?;
    let site = Site::of(&broker, dir, provider);
    site.run("admin", &["acl deny Group:guests all --topic t-wages"])?;
    let admin = Member::with_claim(&site, "admin", Value::Null).await?;
    eventually(async || admin.is_told_of_claim(&["findings"])).await?;
    Member::log_in(&site, "admin", &["staff"]).await?;
    eventually(async || admin.is_told_of_claim(&[])).await?;
    broker.stop()
}

async fn delimited(dir: &Path, provider: &Provider) -> Result<()> {
    for (delimiter, claim) in [(",", "[staff, guests]"), ("space", "staff guests")] {
        let mut broker =
            options_without_claim(&dir.join(delimiter.replace(',', "comma")), provider)
                .set(CLAIM, "$.groups")
                .set("sasl.oauthbearer.groups.claim.delimiter", delimiter)
                .start()?;
        let site = Site::of(&broker, dir, provider);
        site.create_topics("admin")?;
        site.run(
            "admin",
            &[
                "acl allow Group:staff read --topic t-*",
                "acl deny Group:guests all --topic t-wages",
            ],
        )?;
        let member = Member::with_claim(&site, "alice", json!(claim)).await?;
        member.sees(&[NEWS, ORDERS]).await.context(claim)?;
        broker.stop()?;
    }
    Ok(())
}

async fn in_a_cluster(dir: &Path, provider: &Provider) -> Result<()> {
    let mut cluster = Cluster::start(&dir.join("cluster"), &settings(provider))?;
    let mut sites = Vec::new();
    for node in cluster.live() {
        let admin = cluster.admin_address(node)?.to_owned();
        sites.push(Site { dir, provider, bootstrap: cluster.address(node)?, admin });
    }
    sites[0].fill()?;
    for site in &sites {
        eventually(async || site.check_rights().await).await?;
        // Two of the brokers have to ask the group's coordinator in the user's name.
        let guest = Member::log_in(site, "acme/alice", &["staff", "guests"]).await?;
        let offsets = guest.get("/v1/groups/billing/offsets", &[])?;
        lists(&offsets.body, &[ORDERS]).context("a forwarded Kafka request")?;
        let explained = guest.get("/v1/groups/billing/explanation", &[])?;
        ensure!(explained.status == 200 && !explained.body.contains(WAGES), "{explained:?}");
        // Without a delimiter, `staff` gets nothing here, and the denial for `guests` is forwarded.
        let joined = Member::with_claim(site, "acme/alice", json!("staff,guests")).await?;
        joined.sees(&[]).await.context("with groups in one string")?;
        let joined = Member::with_claim(site, "acme/dave", json!("staff,guests")).await?;
        let offsets = joined.get("/v1/groups/billing/offsets", &[])?;
        lists(&offsets.body, &[ORDERS]).context("a forwarded request with groups in one string")?;
    }
    sites[0].reports_claim("admin", &[]).await?;
    sites[0].run("admin", &["tier snapshot"])?;
    cluster.stop()
}

async fn restored(dir: &Path, provider: &Provider) -> Result<()> {
    let store = dir.join("cluster/tier").display().to_string();
    let data = format!("data.dir={}", dir.join("restored").display());
    Broker::command_line()?
        .args(["cluster", "restore", "--yes", "--from", &store, "--set", &data])
        .output()?;
    let options = options(&dir.join("restored"), provider).tier(store);
    let mut broker = options.set("console.oidc.scope", "openid offline_access").start()?;
    let site = Site::of(&broker, dir, provider);
    site.check_rights().await?;
    site.check_new_tokens().await?;
    site.check_pattern().await?;

    site.run("admin", &["tenant delete acme --yes --wait"])?;
    site.create_tenant("acme")?;
    let former = Member::log_in(&site, "acme/alice", &["staff", "press"]).await?;
    former.sees(&[]).await.context("in the next tenant of that name")?;
    site.run("acme/admin", &["acl allow Group:staff read --topic t-wages"])?;
    former.sees(&[WAGES]).await?;
    site.check_pruning(&former)?;
    Member::log_in(&site, "ghost/alice", &[]).await?.sees(&[]).await?;
    site.run("admin", &["export"]).context("after a login to an unknown tenant")?;
    broker.stop()
}

impl<'a> Site<'a> {
    fn of(broker: &Broker, dir: &'a Path, provider: &'a Provider) -> Self {
        let (bootstrap, admin) = (broker.bootstrap().to_owned(), broker.admin().to_owned());
        Self { dir, provider, bootstrap, admin }
    }

    fn run(&self, user: &str, commands: &[&str]) -> Result<()> {
        let line = CommandLine::new(self.dir, &self.bootstrap, user)?;
        commands.iter().try_for_each(|command| line.run(command, PASSWORD))
    }

    fn create_topics(&self, user: &str) -> Result<()> {
        TOPICS.iter().try_for_each(|topic| self.run(user, &[&format!("topic create {topic}")]))
    }

    fn create_tenant(&self, name: &str) -> Result<()> {
        self.run(
            "admin",
            &[&format!("tenant create {name}"), &format!("user create {name}/admin")],
        )?;
        self.create_topics(&format!("{name}/admin"))
    }

    fn fill(&self) -> Result<()> {
        self.create_topics("admin")?;
        self.create_tenant("acme")?;
        self.create_tenant("bolt")?;
        self.run(
            "acme/admin",
            &[
                "produce t-orders",
                "produce t-wages",
                "consume t-orders --group billing --max-records 1",
                "consume t-wages --group billing --max-records 1",
                "acl allow Group:staff read --topic t-orders --group *",
                "acl allow alice read --topic t-wages",
                "acl allow dave read --topic t-orders --topic t-wages --group billing",
                "acl deny Group:guests all --topic t-wages",
                "acl deny bob all --topic t-orders",
            ],
        )?;
        self.run(
            "admin",
            &[
                "acl allow Group:acme/press read --topic t-news",
                "acl deny Group:acme/press all --topic acme/t-orders",
                "acl allow Group:staff describe --topic t-news --topic acme/* --cluster",
                "acl deny Group:guests all --topic acme/t-wages",
            ],
        )
    }

    async fn reports_claim(&self, user: &str, expected: &[&str]) -> Result<()> {
        Member::log_in(self, user, &[]).await?.is_told_of_claim(expected)
    }

    async fn check_rights(&self) -> Result<()> {
        let cases: [(&str, &[&str], &[&str]); 9] = [
            ("acme/alice", &[], &[WAGES]),
            ("acme/alice", &["staff"], &[ORDERS, WAGES]),
            ("acme/alice", &["staff", "guests"], &[ORDERS]),
            ("acme/bob", &["staff"], &[]),
            ("acme/carol", &["staff", "press"], &[NEWS]),
            ("bolt/alice", &["staff", "press", "acme/staff", "acme/press"], &[]),
            ("alice", &["press", "acme/press"], &[]),
            ("alice", &["staff"], &[NEWS]),
            ("admin", &["guests"], &TOPICS),
        ];
        for (user, groups, topics) in cases {
            let member = Member::log_in(self, user, groups).await?;
            member.sees(topics).await.with_context(|| format!("{user} in {groups:?}"))?;
        }
        let support = Member::log_in(self, "alice", &["staff", "guests"]).await?;
        let inspected = support.get("/v1/topics", &["strandline-tenant: acme"])?;
        lists(&inspected.body, &[NEWS, ORDERS]).context("an inspection")
    }

    /// Connections and sessions have the groups of their latest token.
    async fn check_new_tokens(&self) -> Result<()> {
        let former = Member::log_in(self, "acme/alice", &[]).await?;
        former.sees(&[WAGES]).await?;
        let mut guest = Member::log_in(self, "acme/alice", &["staff", "guests"]).await?;
        guest.authenticate(&former.connection).await?;
        guest.connection = former.connection;
        guest.sees(&[ORDERS]).await.context("after re-authentication")?;

        // Such a token is renewed for each page.
        self.provider.realm().await.lifetime = 0;
        let browser = Browser::new(&self.admin)?;
        lists(&browser.sign_on(PAGE).await?.text, &[ORDERS])?;
        self.provider.realm().await.groups = json!([]);
        lists(&browser.open(PAGE).await?.text, &[WAGES]).context("after a renewal")?;
        self.provider.realm().await.groups = json!(["guests", 7]);
        browser.open(PAGE).await?.is_login().context("with groups that cannot be read")?;
        self.provider.realm().await.lifetime = HOUR;
        Ok(())
    }

    /// `apply --prune` does not lock out a user who may change ACLs as a member of `staff`.
    fn check_pruning(&self, member: &Member) -> Result<()> {
        self.run(
            "acme/admin",
            &[
                "acl allow Group:staff all --cluster",
                "acl allow Group:other all --cluster",
                "acl allow alice describe --topic *",
            ],
        )?;
        let token = self.dir.join("token");
        std::fs::write(&token, &member.token)?;
        let line = CommandLine {
            bootstrap: self.bootstrap.clone(),
            properties: self.dir.join("token.properties"),
        };
        let properties = format!(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n\
             sasl.oauthbearer.token.endpoint.url=file://{}\n",
            token.display()
        );
        std::fs::write(&line.properties, properties)?;
        line.run("apply --file - --prune --yes", "acls: []")?;
        let left = member.get("/v1/acls", &[])?;
        ensure!(left.status == 200 && left.body.matches("Group:").count() == 1, "{left:?}");
        Ok(())
    }

    /// The coordinator matches a consumer's pattern with the principal that it has stored.
    async fn check_pattern(&self) -> Result<()> {
        let guest = Member::log_in(self, "acme/alice", &["staff", "guests"]).await?;
        let join = ConsumerGroupHeartbeatRequest {
            group_id: "pattern".into(),
            member_id: "member".into(),
            rebalance_timeout_ms: 60_000,
            subscribed_topic_regex: Some("t-.*".into()),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        };
        let assignment = eventually(async || {
            let answer = guest.connection.request(&join).await?;
            answer.assignment.clone().with_context(|| format!("{answer:?}"))
        });
        let assigned = assignment.await?.topic_partitions;
        let all = MetadataRequest { topics: None, ..Default::default() };
        let visible = guest.connection.request(&all).await?.topics;
        let is_same = assigned
            .iter()
            .map(|topic| topic.topic_id)
            .eq(visible.iter().map(|topic| topic.topic_id));
        ensure!(is_same, "{assigned:?} is assigned, and {visible:?} is visible");
        Ok(())
    }
}
