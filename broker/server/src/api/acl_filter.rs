//! Filters that select the ACLs of a request, using Kafka's numeric codes.

use strandline_admin_api::types::AclOperation;
use strandline_metadata::records::AclRecord;
use strandline_metadata::{AclRule, Acls, PatternType, ResourcePattern, WILDCARD};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_security::{Operation, Resource};

use super::api_error::ApiError;
use super::{Broker, RequestContext, authorization};

/// `ANY` of every enumeration in a filter; 0 is unknown.
const ANY: i8 = 1;

/// `PatternType.MATCH`: patterns that cover the name.
const MATCH: i8 = 2;

/// The largest numbers that Kafka has: `USER`, `PREFIXED`, `TWO_PHASE_COMMIT`, `ALLOW`.
pub(super) const RESOURCE_TYPE_MAX: i8 = 7;
const PATTERN_TYPE_MAX: i8 = 4;
pub(super) const OPERATION_MAX: i8 = 15;
const PERMISSION_MAX: i8 = 3;

/// Checks that the client may do `operation` to the cluster, and that there are rules.
pub(super) fn require(
    broker: &Broker,
    context: &RequestContext,
    operation: Operation,
) -> Result<(), ApiError> {
    authorization::require(broker, context, operation, Resource::CLUSTER)
        .map_err(ApiError::plain)?;
    if broker.authorizer.has_rules() {
        return Ok(());
    }
    Err(ApiError::new(ErrorCode::SecurityDisabled, "No Authorizer is configured."))
}

/// Selects rules. A part that is `None` or [`ANY`] selects all.
#[derive(Debug, Clone, Default)]
pub(super) struct AclFilter {
    pub(super) resource_type: i8,
    pub(super) name: Option<StrBytes>,
    pub(super) pattern_type: i8,
    pub(super) principal: Option<StrBytes>,
    pub(super) host: Option<StrBytes>,
    pub(super) operation: i8,
    pub(super) permission: i8,
}

impl AclFilter {
    /// # Errors
    /// INVALID_REQUEST for numbers that Kafka does not have.
    pub(super) fn check(&self) -> Result<(), ApiError> {
        let is_pattern = (ANY..=RESOURCE_TYPE_MAX).contains(&self.resource_type)
            && (ANY..=PATTERN_TYPE_MAX).contains(&self.pattern_type);
        if !is_pattern {
            return Err(ApiError::new(ErrorCode::InvalidRequest, "Unknown patternFilter."));
        }
        let is_entry = (ANY..=OPERATION_MAX).contains(&self.operation)
            && (ANY..=PERMISSION_MAX).contains(&self.permission);
        if !is_entry {
            return Err(ApiError::new(ErrorCode::InvalidRequest, "Unknown entryFilter."));
        }
        Ok(())
    }

    /// The patterns with rules that are selected, and those rules.
    pub(super) fn select<'a>(
        &'a self,
        acls: &'a Acls,
    ) -> impl Iterator<Item = (ResourcePattern<'a>, impl Iterator<Item = &'a AclRule>)> {
        let patterns = acls.iter().filter(move |(pattern, _)| self.selects(*pattern));
        patterns.map(move |(pattern, rules)| {
            (pattern, rules.iter().filter(move |rule| self.selects_rule(rule)))
        })
    }

    fn selects(&self, pattern: ResourcePattern<'_>) -> bool {
        if self.resource_type != ANY && self.resource_type != pattern.resource_type {
            return false;
        }
        let is_type = self.pattern_type == pattern.pattern_type as i8;
        if !is_type && !matches!(self.pattern_type, ANY | MATCH) {
            return false;
        }
        let Some(name) = self.name.as_deref() else {
            return true;
        };
        match pattern.pattern_type {
            PatternType::Literal if self.pattern_type == MATCH => {
                name == pattern.name || pattern.name == WILDCARD
            }
            PatternType::Prefixed if self.pattern_type == MATCH => name.starts_with(pattern.name),
            _ => name == pattern.name,
        }
    }

    fn selects_rule(&self, rule: &AclRule) -> bool {
        self.principal.as_ref().is_none_or(|principal| *principal == rule.principal)
            && self.host.as_ref().is_none_or(|host| *host == rule.host)
            && (self.operation == ANY || self.operation == rule.operation)
            && (self.permission == ANY || self.permission == rule.permission)
    }
}

/// Names of Kafka's numbers, for the audit log.
const RESOURCE_TYPES: [&str; 8] =
    ["", "", "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User"];

/// A rule for the audit log, such as `allow User:alice to Read Topic logs-* from *`.
pub(super) fn detail(acl: &AclRecord) -> String {
    let name = |names: &[&'static str], number: i8| {
        usize::try_from(number).ok().and_then(|at| names.get(at).copied()).unwrap_or_default()
    };
    format!(
        "{} {} to {} {} {}{} from {}",
        if acl.permission == PERMISSION_MAX { "allow" } else { "deny" },
        acl.principal,
        AclOperation::from_code(acl.operation)
            .map(|known| format!("{known:?}"))
            .unwrap_or_default(),
        name(&RESOURCE_TYPES, acl.resource_type),
        acl.resource_name,
        if acl.pattern_type == PATTERN_TYPE_MAX { "*" } else { "" },
        acl.host,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selected(filter: &AclFilter) -> Vec<String> {
        let mut acls = Acls::default();
        for (pattern_type, name) in [
            (PatternType::Literal, "orders"),
            (PatternType::Literal, "*"),
            (PatternType::Prefixed, "ord"),
            (PatternType::Prefixed, "x"),
        ] {
            let pattern = ResourcePattern { resource_type: 2, pattern_type, name };
            for (principal, operation) in [("User:a", 3), ("User:b", 4)] {
                let principal = principal.into();
                let rule = AclRule { principal, host: "*".into(), operation, permission: 3 };
                acls.insert(pattern, rule);
            }
        }
        let selected = filter.select(&acls);
        selected.map(|(pattern, rules)| format!("{}:{}", pattern.name, rules.count())).collect()
    }

    #[test]
    fn the_audit_log_shows_rules_in_words() {
        let pattern =
            ResourcePattern { resource_type: 2, pattern_type: PatternType::Prefixed, name: "t-" };
        let rule = AclRule {
            principal: "User:a".into(),
            host: "10.0.0.1".into(),
            operation: 3,
            permission: 2,
        };
        let detail = detail(&pattern.record(&rule));
        assert_eq!(detail, "deny User:a to Read Topic t-* from 10.0.0.1");
    }

    #[test]
    fn filters_select_as_in_kafka() {
        let all = AclFilter {
            resource_type: ANY,
            pattern_type: ANY,
            operation: ANY,
            permission: ANY,
            ..AclFilter::default()
        };
        let named = |name: &str, pattern_type| AclFilter {
            name: Some(name.into()),
            pattern_type,
            ..all.clone()
        };
        assert_eq!(selected(&all), ["*:2", "orders:2", "ord:2", "x:2"]);
        assert_eq!(selected(&named("orders", MATCH)), ["*:2", "orders:2", "ord:2"]);
        assert_eq!(selected(&named("orders", ANY)), ["orders:2"]);
        assert_eq!(selected(&named("ord", 4)), ["ord:2"]);
        assert_eq!(selected(&named("ord", 3)), [""; 0]);
        assert_eq!(selected(&AclFilter { resource_type: 3, ..all.clone() }), [""; 0]);
        let of_a = AclFilter { principal: Some("User:a".into()), ..named("orders", 3) };
        assert_eq!(selected(&of_a), ["orders:1"]);
        assert_eq!(selected(&AclFilter { operation: 4, ..of_a }), ["orders:0"]);
        assert!(AclFilter { operation: 0, ..all.clone() }.check().is_err());
        assert!(AclFilter { pattern_type: 5, ..all.clone() }.check().is_err());
        all.check().unwrap();
    }
}
