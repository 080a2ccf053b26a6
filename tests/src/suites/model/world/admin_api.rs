//! Reads the cluster through the admin API of every broker, as every user.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::{GROUPS, Node, PASSWORD, World, persist, strandline};
use crate::suites::admin::Api;
use crate::suites::model::reference::{Mismatch, Reference, Topic, qualified, split};

impl Node {
    /// The admin port for whoever may do everything with the topics of `tenant`.
    pub(crate) fn api_of(&self, tenant: &str) -> Result<Api> {
        if !tenant.is_empty() {
            return Ok(self.api_as(&qualified(tenant, "admin")));
        }
        Ok(Api::new(&self.ports.admin()).with(&format!("Authorization: Local {}", self.token()?)))
    }

    fn token(&self) -> Result<String> {
        let file = std::fs::read_to_string(self.dir.join("admin.token"))?;
        Ok(file.lines().nth(1).context("admin.token has no token")?.to_owned())
    }

    /// The lines that connect `PyIceberg` as the operator, who has no password.
    pub(crate) fn table_lines(&self) -> Result<String> {
        let connect = strandline("table connect --for pyiceberg --admin")?.arg(self.ports.admin());
        let login = format!(
            r#", auth={{"type": "noop"}}, **{{"header.Authorization": "Local {}"}}, type="#,
            self.token()?
        );
        Ok(connect.output()?.replace(", type=", &login))
    }

    fn api_as(&self, user: &str) -> Api {
        Api::new(&self.ports.admin()).login(user, PASSWORD)
    }
}

impl World {
    /// Compares what each broker says through the admin API with the reference.
    pub(crate) fn compare_api(&self) -> Result<()> {
        let reference = self.reference();
        self.cluster.live().try_for_each(|node| {
            let compared = persist(|| {
                for (name, topic) in &reference.topics {
                    compare_topic(&node.api_of(split(name).0)?, name, topic)?;
                }
                reference.users.iter().try_for_each(|user| compare_rights(node, user, reference))
            });
            compared.with_context(|| format!("in the admin API of broker {}", node.id))
        })
    }
}

fn compare_topic(api: &Api, name: &str, topic: &Topic) -> Result<()> {
    let local = split(name).1;
    let partitions = api.get(&format!("/v1/topics/{local}"))?["partitions"].take();
    Mismatch::unless_equal("other partitions", name, &json!(topic.logs.len()), &partitions)?;
    let configs = items(api, &format!("/v1/topics/{local}/configs"))?;
    for (config, value) in &topic.configs {
        let found = configs.iter().find(|it| it["name"] == **config).map(|it| &it["value"]);
        let subject = format!("{config} of {name}");
        Mismatch::unless_equal("another config", &subject, &Some(&json!(value)), &found)?;
    }
    // A link copies offsets when it likes.
    for group in GROUPS.into_iter().filter(|_| !topic.is_linked) {
        let of_group = topic.offsets.iter().filter(|((of, _), _)| of == group);
        let expected: BTreeMap<_, _> = of_group
            .map(|((_, partition), (at, _))| (Some(i64::from(*partition)), Some(*at)))
            .collect();
        if !expected.is_empty() {
            let offsets = items(api, &format!("/v1/groups/{group}/offsets"))?;
            let own = offsets.iter().filter(|it| it["topic"] == local);
            let found = own.map(|it| (it["partition"].as_i64(), it["offset"].as_i64())).collect();
            Mismatch::unless_equal("other group offsets", name, &expected, &found)?;
        }
    }
    Ok(())
}

/// A user lists exactly the topics that it may read, and cannot describe any other of its tenant.
fn compare_rights(node: &Node, user: &str, reference: &Reference) -> Result<()> {
    let (api, tenant) = (node.api_as(user), split(user).0);
    let own = reference.topics.keys().filter(|topic| split(topic).0 == tenant);
    let (readable, hidden): (BTreeSet<_>, _) =
        own.cloned().partition(|topic| reference.may_read(user, topic));
    // A user without any right is refused the list.
    let is_refused = readable.is_empty() && api.send("GET /v1/topics", "")?.status == 403;
    if !is_refused {
        let topics = items(&api, "/v1/topics")?;
        let names = topics.iter().filter(|it| it["is_internal"] == false);
        let listed = names.filter_map(|it| Some(qualified(tenant, it["name"].as_str()?))).collect();
        Mismatch::unless_equal("other listed topics", user, &readable, &listed)?;
    }
    for topic in hidden {
        api.expect(403, &format!("GET /v1/topics/{}", split(&topic).1), &Value::Null)?;
    }
    Ok(())
}

fn items(api: &Api, path: &str) -> Result<Vec<Value>> {
    Ok(serde_json::from_value(api.get(path)?["items"].take())?)
}
