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
        run.check(
            "groups are refused before an upgrade is finalized",
            former_level(&dir, &provider).await,
        );
        if tools::mixed_program()?.is_none() {
            run.check(
                "a broker that ignores denials for groups says so",
                without_claim(&dir, &provider).await,
            );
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
    let settings = settings(provider).into_iter();
    settings.fold(BrokerOptions::new(dir), |options, (name, value)| options.set(name, value))
}

async fn former_level(dir: &Path, provider: &Provider) -> Result<()> {
    let mut broker =
        options(&dir.join("former"), provider).set("metadata.initial.level", 6).start()?;
    provider.realm().await.groups = json!(["staff"]);
    Browser::new(broker.admin())?.sign_on(PAGE).await?.says(403, "--finalize")?;
    broker.stop()
}

async fn without_claim(dir: &Path, provider: &Provider) -> Result<()> {
    let settings = settings(provider).into_iter().filter(|(name, _)| *name != CLAIM);
    let options = BrokerOptions::new(dir.join("without-claim"));
    let mut broker = settings.fold(options, |all, (name, value)| all.set(name, value)).start()?;
    let site = Site {
        dir,
        provider,
        bootstrap: broker.bootstrap().to_owned(),
        admin: broker.admin().to_owned(),
    };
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
    let site = Site {
        dir,
        provider,
        bootstrap: broker.bootstrap().to_owned(),
        admin: broker.admin().to_owned(),
    };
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

impl Site<'_> {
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

    /// Checks which lists of a user's health report name the setting for groups.
    async fn reports_claim(&self, user: &str, expected: &[&str]) -> Result<()> {
        let answer = Member::log_in(self, user, &[]).await?.get("/v1/health", &[])?;
        let health: Value = serde_json::from_str(&answer.body)?;
        let mut found = vec!["findings", "notices"];
        found.retain(|list| health[*list].to_string().contains(CLAIM));
        ensure!(answer.status == 200 && found == expected, "{answer:?}");
        Ok(())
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
