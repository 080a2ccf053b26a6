//! Lists, creates and deletes ACLs.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use strandline_admin_api::types::AclOperation;
use strandline_client::Client;
use strandline_metadata::{PatternType, WILDCARD};
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::create_acls_request::AclCreation;
use strandline_protocol::messages::delete_acls_request::DeleteAclsFilter;
use strandline_protocol::messages::{CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest};
use strandline_security::{ANY_HOST, AddressRange, ResourceType, SUBJECT_PREFIX};

use crate::answer::check;

/// Kafka's numbers.
const ANY: i8 = 1;
pub const TOPIC: i8 = ResourceType::Topic as i8;
pub const GROUP: i8 = ResourceType::Group as i8;
pub const CLUSTER: i8 = ResourceType::Cluster as i8;
pub const TRANSACTIONAL_ID: i8 = ResourceType::TransactionalId as i8;
pub const SUBJECT: i8 = ResourceType::Subject as i8;
pub const RESOURCE_TYPES: [&str; 9] = [
    "",
    "any",
    "topic",
    "group",
    "cluster",
    "transactional-id",
    "delegation-token",
    "user",
    "subject",
];
pub const DENY: i8 = 2;
pub const ALLOW: i8 = 3;
pub const LITERAL: i8 = PatternType::Literal as i8;
pub const PREFIXED: i8 = PatternType::Prefixed as i8;

/// The resource that an ACL applies to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Resource {
    pub kind: i8,
    pub pattern: i8,
    pub name: String,
}

/// An ACL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rule {
    pub permission: i8,
    pub principal: String,
    pub operation: i8,
    pub resource: Resource,
    pub host: String,
}

impl Resource {
    /// A name that ends with `*` is a prefix pattern.
    pub fn named(kind: i8, name: &str) -> Self {
        match name.strip_suffix(WILDCARD) {
            Some(prefix) if !prefix.is_empty() => {
                Self { kind, pattern: PREFIXED, name: prefix.to_owned() }
            }
            _ => Self { kind, pattern: LITERAL, name: name.to_owned() },
        }
    }

    /// As Kafka's requests name it: they have no subjects.
    fn stored(&self) -> Self {
        match (self.kind, self.pattern, &*self.name) {
            (SUBJECT, LITERAL, WILDCARD) => {
                Self { kind: TOPIC, pattern: PREFIXED, name: SUBJECT_PREFIX.to_owned() }
            }
            (SUBJECT, pattern, name) => {
                Self { kind: TOPIC, pattern, name: format!("{SUBJECT_PREFIX}{name}") }
            }
            _ => self.clone(),
        }
    }

    /// The reverse of [`Self::stored`].
    fn shown(self) -> Self {
        match (self.kind, self.pattern, self.name.strip_prefix(SUBJECT_PREFIX)) {
            (TOPIC, PREFIXED, Some("")) => Self::named(SUBJECT, WILDCARD),
            (TOPIC, LITERAL, Some("" | WILDCARD)) => self,
            (TOPIC, pattern, Some(name)) => Self { kind: SUBJECT, pattern, name: name.to_owned() },
            _ => self,
        }
    }
}

impl Rule {
    /// Permission, user, operation, type and name of the resource, and host, as commands take them.
    pub fn texts(&self) -> [String; 6] {
        let permission = if self.permission == DENY { "deny" } else { "allow" };
        let user = self.principal.strip_prefix("User:").unwrap_or(&self.principal);
        let operation = AclOperation::from_code(self.operation);
        let kind = usize::try_from(self.resource.kind).ok().and_then(|at| RESOURCE_TYPES.get(at));
        let star = if self.resource.pattern == PREFIXED { WILDCARD } else { "" };
        [
            permission.to_owned(),
            user.to_owned(),
            operation.map_or_else(|| self.operation.to_string(), |known| known.word().to_owned()),
            kind.copied().unwrap_or_default().to_owned(),
            format!("{}{star}", self.resource.name),
            self.host.clone(),
        ]
    }
}

/// Whether a rule can be about this host: `*`, an address or a range of them.
pub fn is_host(text: &str) -> bool {
    text == ANY_HOST || AddressRange::parse(text).is_some()
}

/// The principal for a user name. A name that contains `:` is already a principal.
pub fn principal(user: &str) -> String {
    if user.contains(':') { user.to_owned() } else { format!("User:{user}") }
}

/// The rules for a user, or all.
pub async fn list(client: &Client, user: Option<&str>) -> Result<Vec<Rule>> {
    let request = DescribeAclsRequest {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: user.map(|user| principal(user).into()),
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    };
    let answer = client.request(&request).await?;
    check(answer.error_code, answer.error_message.as_deref(), "cannot list ACLs")?;
    let mut rules = Vec::new();
    for of in &answer.resources {
        let name = of.resource_name.to_string();
        let resource = Resource { kind: of.resource_type, pattern: of.pattern_type, name }.shown();
        rules.extend(of.acls.iter().map(|acl| Rule {
            permission: acl.permission_type,
            principal: acl.principal.to_string(),
            operation: acl.operation,
            resource: resource.clone(),
            host: acl.host.to_string(),
        }));
    }
    rules.sort_by_cached_key(Rule::texts);
    Ok(rules)
}

/// Returns the broker's warnings about rules that probably match nothing.
pub async fn create(client: &Client, rules: &[Rule]) -> Result<BTreeSet<String>> {
    create_each(client, rules).await?.into_iter().filter_map(Result::transpose).collect()
}

/// The same with a result for each rule.
pub async fn create_each(client: &Client, rules: &[Rule]) -> Result<Vec<Result<Option<String>>>> {
    let stored = rules.iter().map(|rule| (rule, rule.resource.stored()));
    let creations = stored.map(|(rule, resource)| AclCreation {
        resource_type: resource.kind,
        resource_name: resource.name.into(),
        resource_pattern_type: resource.pattern,
        principal: rule.principal.as_str().into(),
        host: rule.host.as_str().into(),
        operation: rule.operation,
        permission_type: rule.permission,
    });
    let request = CreateAclsRequest { creations: creations.collect() };
    let answer = client.request(&request).await?;
    ensure!(answer.results.len() == rules.len(), "the broker has no result for some ACLs");
    let results = answer.results.iter().map(|result| {
        let message = result.error_message.as_deref();
        check(result.error_code, message, "cannot add the ACL")?;
        Ok(message.filter(|text| !text.is_empty()).map(str::to_owned))
    });
    Ok(results.collect())
}

pub async fn delete(client: &Client, rules: &[Rule]) -> Result<()> {
    let stored = rules.iter().map(|rule| (rule, rule.resource.stored()));
    let filters = stored.map(|(rule, resource)| DeleteAclsFilter {
        resource_type_filter: resource.kind,
        resource_name_filter: Some(resource.name.into()),
        pattern_type_filter: resource.pattern,
        principal_filter: Some(rule.principal.as_str().into()),
        host_filter: Some(StrBytes::from(rule.host.as_str())),
        operation: rule.operation,
        permission_type: rule.permission,
    });
    let request = DeleteAclsRequest { filters: filters.collect() };
    let answer = client.request(&request).await?;
    let mut results = answer.filter_results.iter();
    results.try_for_each(|result| {
        check(result.error_code, result.error_message.as_deref(), "cannot delete the ACL")
    })?;
    let deleted: usize =
        answer.filter_results.iter().map(|result| result.matching_acls.len()).sum();
    (deleted == rules.len()).then_some(()).context(
        "not all ACLs were deleted as requested, because they were changed concurrently; list \
         them and try again",
    )
}
