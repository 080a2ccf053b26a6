//! Copies the ACLs of the source cluster. Runs only on the controller.
//!
//! All ACLs for topics, groups and transactional ids are copied, not only those of linked
//! resources: an ACL that allows access to many names must not arrive without the one that denies
//! it for one of them. ACLs on the cluster resource are not copied, so that administrators of the
//! source do not become administrators of this cluster.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use strandline_client::Client;
use strandline_metadata::records::{AclRecord, AddAcls};
use strandline_protocol::messages::{DescribeAclsRequest, DescribeAclsResponse};
use strandline_security::SUBJECT_PREFIX;

use crate::links::Inner;
use crate::problems::check_answer;

// Codes of the Kafka protocol.
const ANY: i8 = 1;
const TOPIC: i8 = 2;
const GROUP: i8 = 3;
pub(crate) const CLUSTER: i8 = 4;
const TRANSACTIONAL_ID: i8 = 5;
const LITERAL: i8 = 3;
const PREFIXED: i8 = 4;
const DENY: i8 = 2;
const ALLOW: i8 = 3;

/// Keeps a command small enough for one entry of the metadata log.
const RULES_PER_COMMAND: usize = 300;

/// The texts of one ACL from the source of a tenant.
const RULE_BYTES_MAX: usize = 1_024;

pub(crate) const PERMISSION: &str = "Describe permission on the cluster";

/// Asks for all ACLs.
pub(crate) async fn describe(client: &Client) -> Result<DescribeAclsResponse> {
    let request = DescribeAclsRequest {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    };
    Ok(client.request(&request).await?)
}

/// Those of the rules that this cluster lacks.
pub(crate) fn missing(mut rules: Vec<AclRecord>, inner: &Inner) -> Vec<AclRecord> {
    let topology = inner.options.metadata.topology();
    let mut known = BTreeSet::new();
    for (pattern, rules) in topology.acls(inner.tenant.name()).iter().flat_map(|acls| acls.iter()) {
        known.extend(rules.iter().map(|rule| key(&pattern.record(rule))));
    }
    rules.retain(|rule| !known.contains(&key(rule)));
    rules
}

/// Whether a rule can apply to the clients of these topics and groups. Any transactional id may be
/// that of their producers.
pub(crate) fn concerns(
    rule: &AclRecord,
    topics: &BTreeSet<String>,
    groups: &BTreeSet<String>,
) -> bool {
    let names = match rule.resource_type {
        TOPIC => topics,
        GROUP => groups,
        _ => return true,
    };
    let name = &*rule.resource_name;
    match rule.pattern_type {
        PREFIXED => names.range(name.to_owned()..).next().is_some_and(|it| it.starts_with(name)),
        _ => name == "*" || names.contains(name),
    }
}

/// Adds the ACLs that this cluster lacks.
pub(crate) async fn copy(client: &Client, prefix: &str, inner: &Inner) -> Result<()> {
    let (metadata, tenant) = (&inner.options.metadata, inner.tenant.name());
    let answer = describe(client).await?;
    check_answer(answer.error_code, PERMISSION)?;
    let rules = missing(local_rules(&answer, prefix), inner);
    ensure!(
        tenant.is_empty() || rules.iter().all(is_plausible),
        "the source has an ACL that is invalid, or longer than {RULE_BYTES_MAX} bytes"
    );
    for acls in rules.chunks(RULES_PER_COMMAND) {
        let added = metadata.propose(AddAcls { tenant: tenant.into(), acls: acls.to_vec() }).await;
        added.map_err(|error| inner.explain(&error))?;
        tracing::info!(rules = acls.len(), "copied ACLs from the source cluster of a link");
    }
    Ok(())
}

/// Whether a client could have created the rule, and so can delete it.
fn is_plausible(rule: &AclRecord) -> bool {
    rule.resource_name.len() + rule.principal.len() + rule.host.len() <= RULE_BYTES_MAX
        && matches!((rule.pattern_type, rule.permission), (LITERAL | PREFIXED, DENY | ALLOW))
        && rule.operation > ANY
        && rule.principal.contains(':')
}

fn key(rule: &AclRecord) -> ([i8; 4], [String; 3]) {
    (
        [rule.resource_type, rule.pattern_type, rule.operation, rule.permission],
        [&rule.resource_name, &rule.principal, &rule.host].map(ToString::to_string),
    )
}

/// Translates the ACLs to this cluster's names. Deny rules come first, so that an interrupted copy
/// never grants too much.
pub(crate) fn local_rules(answer: &DescribeAclsResponse, prefix: &str) -> Vec<AclRecord> {
    let mut rules = Vec::new();
    for resource in &answer.resources {
        let (pattern_type, name) = (resource.pattern_type, &*resource.resource_name);
        let (pattern_type, name) = match resource.resource_type {
            TOPIC if !prefix.is_empty() && (pattern_type, name) == (LITERAL, "*") => {
                (PREFIXED, prefix.to_owned())
            }
            TOPIC if name.starts_with(SUBJECT_PREFIX) => (pattern_type, name.to_owned()),
            TOPIC => (pattern_type, format!("{prefix}{name}")),
            GROUP | TRANSACTIONAL_ID => (pattern_type, name.to_owned()),
            _ => continue,
        };
        rules.extend(resource.acls.iter().map(|acl| AclRecord {
            resource_type: resource.resource_type,
            pattern_type,
            resource_name: name.as_str().into(),
            principal: acl.principal.clone(),
            host: acl.host.clone(),
            operation: acl.operation,
            permission: acl.permission_type,
        }));
    }
    rules.sort_by_key(|rule| rule.permission != DENY);
    rules
}

#[cfg(test)]
mod tests {
    use strandline_protocol::messages::describe_acls_response::{
        AclDescription, DescribeAclsResource,
    };

    use super::*;

    #[test]
    fn a_rule_concerns_the_names_that_it_matches() {
        let topics = ["clicks", "orders"].map(str::to_owned).into();
        let applies = |resource_type, pattern_type, name: &str| {
            let resource_name = name.into();
            let rule =
                AclRecord { resource_type, pattern_type, resource_name, ..Default::default() };
            concerns(&rule, &topics, &BTreeSet::new())
        };
        assert_eq!(
            ["orders", "*", "ord"].map(|it| applies(TOPIC, LITERAL, it)),
            [true, true, false]
        );
        assert_eq!(["ord", "d"].map(|it| applies(TOPIC, PREFIXED, it)), [true, false]);
        assert!(!applies(GROUP, LITERAL, "orders") && applies(TRANSACTIONAL_ID, LITERAL, "any"));
    }

    #[test]
    fn rules_follow_the_prefix_and_those_that_deny_are_first() {
        let (allow, cluster) = (ALLOW, 4);
        let resource =
            |(resource_type, name, permission_type): (i8, &str, i8)| DescribeAclsResource {
                resource_type,
                resource_name: name.into(),
                pattern_type: LITERAL,
                acls: vec![AclDescription { permission_type, ..Default::default() }],
            };
        let resources =
            [(TOPIC, "*", allow), (cluster, "c", allow), (GROUP, "*", allow), (TOPIC, "t", DENY)];
        let answer = DescribeAclsResponse {
            resources: resources.map(resource).into(),
            ..Default::default()
        };
        let names = |prefix| {
            let name = |rule: &AclRecord| format!("{} {}", rule.pattern_type, rule.resource_name);
            local_rules(&answer, prefix).iter().map(name).collect::<Vec<_>>()
        };
        assert_eq!(names(""), ["3 t", "3 *", "3 *"]);
        assert_eq!(names("old-"), ["3 old-t", "4 old-", "3 *"]);
    }
}
