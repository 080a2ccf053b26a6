//! Reads everything that a cluster has, as the operator, as every tenant and as every user.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use strandline_client::ClientError;
use strandline_protocol::messages::describe_configs_request::DescribeConfigsResource;
use strandline_protocol::messages::{
    DescribeAclsRequest, DescribeConfigsRequest, OffsetFetchRequest,
};

use super::{Address, Session, TOPIC, To, check, tokens};
use crate::suites::model::reference::{
    Configs, Rights, Seen, SeenTopic, denial_of, qualified, split,
};

/// The user who may do everything within the one tenant.
pub(crate) const TENANT_ADMIN: &str = "acme/admin";

/// All users that a history may create. Two of them differ only in their tenant.
const USERS: [&str; 3] = [TENANT_ADMIN, "alice", "acme/alice"];

/// All groups that a history may use, in every tenant.
pub(crate) const GROUPS: [&str; 2] = ["billing", "shipping"];

/// The last version of OffsetFetch for a single group.
const ONE_GROUP: i16 = 7;

/// Matches everything in a filter of ACLs.
const ANY: i8 = 1;

type Committed = BTreeMap<(String, String, i32), (i64, String)>;

impl Address {
    pub(crate) fn observe(&self) -> Result<Seen> {
        let mut seen = Seen::default();
        self.open(None)?.observe_tenant("", &mut seen)?;
        for user in USERS {
            let session = match self.open(Some(user)) {
                Err(error) if is_refused_login(&error) => continue,
                session => session?,
            };
            let tenant = split(user).0;
            if user == TENANT_ADMIN {
                session.observe_tenant(tenant, &mut seen)?;
            }
            let rights = session.rights(tenant, &seen).with_context(|| format!("as {user}"))?;
            seen.users.insert(user.to_owned(), rights);
            for (form, login) in tokens::logins(user) {
                let rights = Session::log_in(&self.sasl, Some(login))?.rights(tenant, &seen);
                seen.members.insert(
                    (user.to_owned(), form),
                    rights.with_context(|| format!("with the token of {user}"))?,
                );
            }
        }
        Ok(seen)
    }
}

impl super::World {
    /// Accepts that a topic which came back from the store has a denial of its past again. The
    /// reference knows neither the brokers' own restore points, nor whether the topic was recreated.
    pub(crate) fn adopt_denial(&mut self, topic: &str) -> Result<()> {
        let (denial, tenant) = (denial_of(topic), split(topic).0);
        if self.reference().acls.contains(&denial) || !self.timeline.has_had_acl(&denial) {
            return Ok(());
        }
        let seen = super::persist(|| {
            let mut seen = Seen::default();
            self.cluster.address().admin_of(tenant)?.observe_acls(tenant, &mut seen).map(|()| seen)
        })?;
        if seen.acls.contains(&denial) {
            self.timeline.change().acls.insert(denial);
        }
        Ok(())
    }
}

impl Session {
    pub(crate) fn configs(&self, topic: &str) -> Result<Configs> {
        let resources = vec![DescribeConfigsResource {
            resource_type: TOPIC,
            resource_name: topic.into(),
            configuration_keys: None,
        }];
        let request = DescribeConfigsRequest { resources, ..Default::default() };
        let result = self.ask(&request)?.results.pop().context("no answer")?;
        check(result.error_code, &[]).with_context(|| format!("configs of {topic}"))?;
        let pairs = result.configs.into_iter().map(|it| (it.name, it.value.unwrap_or_default()));
        Ok(pairs.map(|(name, value)| (name.to_string(), value.to_string())).collect())
    }

    fn observe_tenant(&self, tenant: &str, seen: &mut Seen) -> Result<()> {
        for (name, partitions) in self.topics()? {
            let logs = partitions.iter().map(|it| self.read_log(&name, it.partition_index));
            let topic = SeenTopic {
                configs: self.configs(&name)?,
                replicas: partitions.iter().map(|it| it.replica_nodes.len()).collect(),
                logs: logs.collect::<Result<_>>()?,
                ..SeenTopic::default()
            };
            seen.topics.insert(qualified(tenant, &name), topic);
        }
        for group in GROUPS {
            let observed = self.observe_group(tenant, group, seen);
            observed.with_context(|| format!("offsets of {group}"))?;
        }
        self.observe_acls(tenant, seen)
    }

    fn observe_acls(&self, tenant: &str, seen: &mut Seen) -> Result<()> {
        let request = DescribeAclsRequest {
            resource_type_filter: ANY,
            resource_name_filter: None,
            pattern_type_filter: ANY,
            principal_filter: None,
            host_filter: None,
            operation: ANY,
            permission_type: ANY,
        };
        let answer = self.ask(&request)?;
        check(answer.error_code, &[]).context("list ACLs")?;
        for resource in answer.resources {
            for acl in resource.acls {
                let user = qualified(tenant, acl.principal.trim_start_matches("User:"));
                seen.acls.insert((user, qualified(tenant, &resource.resource_name)));
            }
        }
        Ok(())
    }

    fn observe_group(&self, tenant: &str, group: &str, seen: &mut Seen) -> Result<()> {
        for ((group, name, partition), offset) in self.committed(group)? {
            let topic = seen.topics.get_mut(&qualified(tenant, &name));
            let topic = topic.with_context(|| format!("there is no topic {name}"))?;
            topic.offsets.insert((group, partition), offset);
        }
        Ok(())
    }

    /// The offsets of a group and their metadata, by group, topic and partition.
    pub(crate) fn committed(&self, group: &str) -> Result<Committed> {
        let mut committed = Committed::new();
        let request =
            OffsetFetchRequest { group_id: group.into(), topics: None, ..Default::default() };
        let answer = self.send(To::Group(group), &request, ONE_GROUP)?;
        check(answer.error_code, &[])?;
        for of in answer.topics {
            for partition in of.partitions {
                check(partition.error_code, &[])?;
                let metadata = partition.metadata.unwrap_or_default().to_string();
                let key = (group.to_owned(), of.name.to_string(), partition.partition_index);
                committed.insert(key, (partition.committed_offset, metadata));
            }
        }
        Ok(committed)
    }

    fn rights(&self, tenant: &str, seen: &Seen) -> Result<Rights> {
        let listed = self.topics()?.into_keys().map(|name| qualified(tenant, &name)).collect();
        let mut rights = Rights { listed, ..Rights::default() };
        for topic in seen.topics.keys().filter(|topic| split(topic).0 == tenant) {
            if self.may_read(split(topic).1)? {
                rights.readable.insert(topic.clone());
            }
        }
        Ok(rights)
    }
}

pub(crate) fn is_refused_login(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref(), Some(ClientError::Authentication { .. }))
}
