//! `export` and `apply --prune` lead from one random state to the next, for the operator and for a
//! tenant with limits. Each state is made in a tenant of its own, and exported from there.

mod batches;
mod relay;
mod state;

use std::collections::BTreeMap;
use std::sync::Mutex;

use anyhow::{Context as _, Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use serde_json::{Value, json};
use strandline_harness::broker::Broker;

use self::state::{ACLS_MAX, Access, PARTITIONS_MAX, PASSWORDS, State, TOPICS_MAX};
use crate::suite::Run;
use crate::suites::tenants::site::{OPERATOR, Site, Store};

const TENANT: &str = "live/admin";

pub(super) fn run(run: &mut Run) -> Result<()> {
    let site = Site::start(&run.dir().join("apply"), 1, Store::Directory, &[])?;
    site.create_tenant("live", None)?;
    let limits = json!({
        "topics": TOPICS_MAX.to_string(), "partitions": PARTITIONS_MAX.to_string(), "acls": ACLS_MAX.to_string(),
    });
    site.api(OPERATOR).expect(204, "PATCH /v1/tenants/live", &json!({ "limits": limits }))?;
    for (stream, user) in [(1, OPERATOR), (2, TENANT)] {
        let (mut random, mut present) = (run.rng(stream), State::default());
        let walked = (0..run.amount(10, 100)).try_for_each(|number| {
            let next = State::draw(&mut random, &present);
            let pair = Pair { site: &site, user, states: (&present, &next) };
            let moved = pair.walk(&format!("draft-{stream}-{number}"), &mut random);
            if moved.with_context(|| format!("from {present:?} to {next:?}"))? {
                present = next;
            }
            anyhow::Ok(())
        });
        run.check(format!("apply: random pairs of states, as {user}"), walked);
    }
    run.check("apply: a quota is checked before the first change", invalid_quota(&site));
    run.check("commands send no request for each topic", batches::few_requests(&site));
    run.check("each item of a batch has its own result", batches::mixed_results(&site));
    site.check_logs(&[])
}

struct Pair<'a> {
    site: &'a Site,
    user: &'a str,
    states: (&'a State, &'a State),
}

/// The sections that the operator and a tenant both have, without the user who exports them.
fn export(site: &Site, user: &str) -> Result<Value> {
    let mut all: Value =
        serde_json::from_str(&site.admin(user, "export --output json")?.output()?)?;
    all["users"].as_object_mut().context("no users")?.retain(|name, _| !user.ends_with(name));
    Ok(["topics", "users", "acls", "quotas", "schemas"]
        .into_iter()
        .map(|name| (name, all[name].take()))
        .collect())
}

impl Pair<'_> {
    /// Returns whether the second state was reached.
    fn walk(&self, draft: &str, random: &mut SmallRng) -> Result<bool> {
        let Self { site, user, states: (present, next) } = *self;
        site.create_tenant(draft, None)?;
        next.create(&site.api(&format!("{draft}/admin")))?;
        let (before, ids, wanted) =
            (export(site, user)?, self.ids()?, export(site, &format!("{draft}/admin"))?);
        let mut file = wanted.clone();
        // An export leaves this section out if it is empty.
        file["schemas"] = wanted["schemas"].as_object().cloned().unwrap_or_default().into();
        for (name, password) in &next.access.users {
            file["users"][name] = json!({ "password": { "env": password } });
        }
        if !present.leads_to(next, user == TENANT) {
            let (is_success, text) = self.apply(&file, usize::MAX)?;
            ensure!(
                !is_success && export(site, user)? == before,
                "it was not refused at once: {text}"
            );
            ensure!(Access::read(&site.api(user))? == present.access, "a password has changed");
            return Ok(false);
        }
        if random.random_bool(0.5) {
            self.apply(&file, random.random_range(0..20))?;
        }
        let (is_success, text) = self.apply(&file, usize::MAX)?;
        ensure!(is_success, "{text}");
        let reached = export(site, user)?;
        ensure!(reached == wanted, "it has reached {reached}, not {wanted}");
        ensure!(Access::read(&site.api(user))? == next.access, "users or ACLs differ");
        let is_kept =
            |(name, id): (&String, &Value)| ids.get(name).is_none_or(|former| former == id);
        ensure!(self.ids()?.iter().all(is_kept), "a topic was recreated");
        let (is_success, text) = self.apply(&file, usize::MAX)?;
        ensure!(is_success && text.contains("nothing to change"), "a second run: {text}");
        Ok(true)
    }

    fn ids(&self) -> Result<BTreeMap<String, Value>> {
        let api = self.site.api(self.user);
        let names = api.column("/v1/topics", "name")?.into_iter().map(|name| name.to_string());
        Ok(names.zip(api.column("/v1/topics", "id")?).collect())
    }

    /// Lets `steps` requests pass, and checks before each that nothing extra is granted.
    fn apply(&self, file: &Value, steps: usize) -> Result<(bool, String)> {
        let allowed = &self.states.0.access.rights() | &self.states.1.access.rights();
        let seen = Mutex::new(Vec::new());
        let may_pass = || {
            let mut seen = seen.lock().expect("no step panics");
            seen.push(Access::read(&self.site.api(self.user)));
            seen.len() <= steps
        };
        let ended = relay::through(self.site.admin_address(1), may_pass, |address| {
            let command =
                Broker::command_line()?.args(["apply", "-f", "-", "--prune", "--admin", address]);
            let command =
                PASSWORDS.into_iter().fold(command, |it, password| it.env(password, password));
            command
                .arg("--command-config")
                .arg(self.site.properties(self.user)?)
                .input(file.to_string())
                .finish()
        })??;
        for access in seen.into_inner()? {
            let extra = &access?.rights() - &allowed;
            ensure!(extra.is_empty(), "a step grants {extra:?}: {}", ended.all());
        }
        Ok((ended.is_success(), ended.all()))
    }
}

fn invalid_quota(site: &Site) -> Result<()> {
    let file = "topics: {early: {}}\nquotas: [{ip: 10.0.0.1, limits: {producer_byte_rate: 1MB}}]";
    let ended = site.admin(OPERATOR, "apply -f -")?.input(file).finish()?;
    ensure!(!ended.is_success() && ended.all().contains("nothing was changed"), "{}", ended.all());
    site.api(OPERATOR).expect(404, "GET /v1/topics/early", &Value::Null).map(drop)
}
