//! The ACLs and quotas of the source.

use std::collections::BTreeSet;

use anyhow::Result;
use strandline_client::Client;
use strandline_metadata::records::AclRecord;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::DescribeClientQuotasRequest;
use strandline_protocol::messages::describe_client_quotas_response::{EntityData, EntryData};

use super::{Inventory, Kind, State};
use crate::acls;
use crate::problems::check_answer;
use crate::session::Session;

impl Session {
    /// `topics` are names in the source.
    pub(super) async fn list_acls(
        &self,
        topics: &[&str],
        groups: &[String],
        inventory: &mut Inventory,
    ) -> Result<()> {
        let answer = acls::describe(&self.source).await?;
        if answer.error_code == ErrorCode::SecurityDisabled.code() {
            return Ok(());
        }
        check_answer(answer.error_code, acls::PERMISSION)?;
        let all = acls::local_rules(&answer, &self.definition.prefix);
        let mut missing = acls::missing(all.clone(), &self.inner);
        if self.definition.copies_acls {
            inventory.add_named(Kind::Acls, State::Copied, principals(&all), |names| {
                let here = all.len() - missing.len();
                format!("the ACLs of {names}; {here} of {} are stored here", all.len())
            });
            if acls::describe(&self.own).await?.error_code == ErrorCode::SecurityDisabled.code() {
                inventory.add_named(Kind::Acls, State::NotCopied, principals(&all), |names| {
                    format!(
                        "the authorizer, and this cluster has none: the ACLs of {names} have no \
                         effect until you set authorizer.class.name"
                    )
                });
            }
        } else {
            let topics = topics.iter().map(|name| self.definition.prefixed(name)).collect();
            let groups = groups.iter().cloned().collect();
            missing.retain(|rule| acls::concerns(rule, &topics, &groups));
            inventory.add_named(Kind::Acls, State::NotCopied, principals(&missing), |names| {
                format!("the ACLs of {names}; `link create --acls` copies them")
            });
        }
        let on_cluster = answer.resources.iter().filter(|it| it.resource_type == acls::CLUSTER);
        let users = on_cluster.flat_map(|resource| &resource.acls).map(|acl| &*acl.principal);
        inventory.add_named(Kind::Acls, State::NotCopied, users, |names| {
            format!("the cluster ACLs of {names}")
        });
        Ok(())
    }

    /// Quotas apply per broker, so the same numbers would mean other limits here.
    pub(super) async fn list_quotas(&self, inventory: &mut Inventory) -> Result<()> {
        let there = limited_clients(&self.source).await?;
        if there.is_empty() {
            return Ok(());
        }
        let here = limited_clients(&self.own).await?;
        let missing = there.difference(&here).map(String::as_str);
        inventory.add_named(Kind::Quotas, State::NotCopied, missing, |names| {
            format!("the quotas of {names}; set them with `strandline quota set`")
        });
        Ok(())
    }
}

fn principals(rules: &[AclRecord]) -> impl Iterator<Item = &str> {
    rules.iter().map(|rule| &*rule.principal)
}

/// The entities that have quotas, such as `client-id=* user=alice`.
async fn limited_clients(client: &Client) -> Result<BTreeSet<String>> {
    let answer = client.request(&DescribeClientQuotasRequest::default()).await?;
    check_answer(answer.error_code, "DescribeConfigs permission on the cluster")?;
    let part = |part: &EntityData| {
        format!("{}={}", &*part.entity_type, part.entity_name.as_deref().unwrap_or("*"))
    };
    let name = |entry: &EntryData| {
        let mut parts: Vec<String> = entry.entity.iter().map(part).collect();
        parts.sort_unstable();
        parts.join(" ")
    };
    Ok(answer.entries.iter().flatten().map(name).collect())
}
