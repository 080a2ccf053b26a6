//! ACLs as in Kafka's `StandardAuthorizer`.
//!
//! The administrators and super users of a tenant need no rules, and the tenant's own rules do not
//! restrict them. The operator's DENY rules do.

use std::cmp::Ordering;
use std::net::IpAddr;

use strandline_metadata::{
    AclRule, Acls, Metadata, PatternType, ResourcePattern, TenantState, Topology,
};
use strandline_settings::Settings;
use strandline_settings::broker_settings::{ALLOW_EVERYONE_IF_NO_ACL_FOUND, AUTHORIZER_CLASS_NAME};

use super::AddressRange;
use super::authorizer::{Authorizer, Caller, Operation, Resource, ResourceType, SUBJECT_PREFIX};
use super::principal::Principal;
use super::super_users::SuperUsers;

/// `AclOperation.ALL` of Kafka.
const ALL: i8 = 2;

/// `AclPermissionType.ALLOW` of Kafka.
const ALLOW: i8 = 3;

/// Hosts of a rule that counts everywhere.
pub const ANY_HOST: &str = "*";

/// The name of a principal that stands for everybody.
const ANY_USER: &str = "*";

/// The name in a literal pattern that covers every resource.
const ANY_RESOURCE: &str = "*";

/// Decides by the rules in the metadata, as they are at that moment.
#[derive(Debug)]
pub struct AclAuthorizer {
    metadata: Metadata,
    super_users: SuperUsers,
    /// Whether everybody may do what no rule is about.
    is_open: bool,
}

impl AclAuthorizer {
    /// The authorizer that the settings ask for; `None` if authorization is off.
    pub fn from_settings(settings: &Settings, metadata: &Metadata) -> Option<Self> {
        if settings.get(&AUTHORIZER_CLASS_NAME).is_empty() {
            return None;
        }
        Some(Self {
            metadata: metadata.clone(),
            super_users: SuperUsers::new(settings),
            is_open: settings.get(&ALLOW_EVERYONE_IF_NO_ACL_FOUND),
        })
    }

    fn administers_tenant(&self, topology: &Topology, caller: Caller<'_>) -> bool {
        let Caller { principal, tenant, .. } = caller;
        let entry = topology.tenant(tenant.name()).filter(|_| principal.kind() == Principal::USER);
        self.super_users.contains(caller)
            || entry.is_some_and(|entry| entry.administrators.contains(principal.name()))
    }
}

impl Authorizer for AclAuthorizer {
    fn check(&self, caller: Caller<'_>, operation: Operation, resource: Resource<'_>) -> bool {
        // A listener without logins has not refused `User:ANONYMOUS`, who may be a super user.
        if self.super_users.is_outside(caller) {
            return false;
        }
        if caller.tenant.is_none() && self.super_users.contains(caller) {
            return true;
        }
        let topology = self.metadata.topology();
        if !caller.tenant.is_none() {
            if topology.tenant_state(caller.tenant.name()) != TenantState::Active {
                return false;
            }
            if self.administers_tenant(&topology, caller) {
                let rules = rules_of_operator(&topology, caller);
                return rules.is_none_or(|of| of.decide(operation, resource) != Decision::Denied);
            }
        }
        match rules_about(&topology, caller).map(|rules| rules.decide(operation, resource)).max() {
            Some(Decision::Denied | Decision::NotNamed) => false,
            Some(Decision::Allowed) => true,
            Some(Decision::NoRule) | None => self.is_open,
        }
    }

    fn check_any(&self, caller: Caller<'_>, operation: Operation, kind: ResourceType) -> bool {
        // Any name shows what super users may do, and what is allowed without a rule.
        if self.check(caller, operation, Resource { kind, name: "any" }) {
            return true;
        }
        let topology = self.metadata.topology();
        if topology.tenant_state(caller.tenant.name()) != TenantState::Active
            || self.super_users.is_outside(caller)
        {
            return false;
        }
        if self.administers_tenant(&topology, caller) {
            let (resource_type, pattern_type) = (kind as i8, PatternType::Literal);
            let all = ResourcePattern { resource_type, pattern_type, name: ANY_RESOURCE };
            return rules_of_operator(&topology, caller)
                .is_none_or(|of| !of.deny_all(all, operation));
        }
        let rules: Vec<_> = rules_about(&topology, caller).collect();
        decide_any(&rules, operation, kind)
    }

    fn denies(&self, caller: Caller<'_>, operation: Operation, resource: Resource<'_>) -> bool {
        let topology = self.metadata.topology();
        rules_about(&topology, caller).any(|of| of.decide(operation, resource) == Decision::Denied)
    }

    fn has_rules(&self) -> bool {
        true
    }
}

/// What rules say about an access. Of several decisions the largest counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Decision {
    /// No rule is about the resource.
    NoRule,
    /// Rules are about the resource, and none is for the caller.
    NotNamed,
    Allowed,
    Denied,
}

/// The rules of a tenant, or of the operator, with a client as they name it.
#[derive(Debug, Clone, Copy)]
struct Rules<'a> {
    acls: &'a Acls,
    /// In front of the client's name in the operator's rules, which call it `TENANT/NAME`. Empty in the rules of its own tenant.
    tenant: &'a str,
    principal: &'a Principal,
    host: IpAddr,
}

/// Everything that can decide about a caller. The operator's rules may name users of a tenant, but `User:*` are its own users.
fn rules_about<'a>(
    topology: &'a Topology,
    caller: Caller<'a>,
) -> impl Iterator<Item = Rules<'a>> + use<'a> {
    let Caller { principal, tenant, host } = caller;
    let own = topology.acls(tenant.name());
    let own = own.map(|acls| Rules { acls, tenant: "", principal, host });
    own.into_iter().chain(rules_of_operator(topology, caller))
}

/// The operator's rules as they apply to a user of a tenant.
fn rules_of_operator<'a>(topology: &'a Topology, caller: Caller<'a>) -> Option<Rules<'a>> {
    let Caller { principal, tenant, host } = caller;
    let acls = topology.acls("").filter(|_| !tenant.is_none())?;
    Some(Rules { acls, tenant: tenant.name(), principal, host })
}

impl Rules<'_> {
    /// A rule that denies an access wins.
    fn decide(self, operation: Operation, resource: Resource<'_>) -> Decision {
        if resource.kind == ResourceType::Subject {
            // The rules of a topic also apply to the subjects of its keys and values.
            let own = format!("{SUBJECT_PREFIX}{}", resource.name);
            let (_, name) = strandline_metadata::split_subject(resource.name);
            let topic = ["-key", "-value"].iter().find_map(|end| name.strip_suffix(end));
            let names = [&*own].into_iter().chain(topic);
            let decisions = names.map(|name| self.decide(operation, Resource::topic(name)));
            return decisions.max().unwrap_or(Decision::NoRule);
        }
        if self.denies_by_full_name(operation, resource) {
            return Decision::Denied;
        }
        // What the operator allows to others does not take anything from a tenant.
        let others = if self.tenant.is_empty() { Decision::NotNamed } else { Decision::NoRule };
        let covering = self.acls.covering(resource.kind as i8, resource.name);
        let decisions = covering.map(|(_, rules)| match self.verdict(rules, operation) {
            Some(false) => Decision::Denied,
            Some(true) => Decision::Allowed,
            None => others,
        });
        decisions.max().unwrap_or(Decision::NoRule)
    }

    /// Whether the operator denies a tenant's topic as `TENANT/NAME`. Such rules allow nothing,
    /// because an upgrade would then open topics through rules that had no effect before.
    fn denies_by_full_name(self, operation: Operation, resource: Resource<'_>) -> bool {
        if self.tenant.is_empty() || resource.kind != ResourceType::Topic {
            return false;
        }
        let name = [self.tenant, resource.name].join("/");
        self.acls.covering(resource.kind as i8, &name).any(|(pattern, rules)| {
            // A prefix without the slash is about the names within the tenant.
            pattern.name.contains('/') && self.verdict(rules, operation) == Some(false)
        })
    }

    /// What the rules of one pattern say.
    fn verdict(self, rules: &[AclRule], operation: Operation) -> Option<bool> {
        let own = self.rules_of(rules, self.principal.kind(), self.principal.name());
        let common = self.rules_of(rules, Principal::USER, ANY_USER);
        let of_group = |group| self.rules_of(rules, Principal::GROUP, group);
        let by_group = self.principal.groups().flat_map(of_group);
        let by_part = self.principal.group_parts().flat_map(of_group);
        let by_part = by_part.filter(|rule| rule.permission != ALLOW);
        let mut verdict = None;
        for rule in own.chain(common).chain(by_group).chain(by_part) {
            if covers(rule, operation) && is_host(&rule.host, self.host) {
                if rule.permission != ALLOW {
                    return Some(false);
                }
                verdict = Some(true);
            }
        }
        verdict
    }

    /// The rules of a principal, which stand together.
    fn rules_of<'a>(
        self,
        rules: &'a [AclRule],
        kind: &'a str,
        name: &'a str,
    ) -> impl Iterator<Item = &'a AclRule>
    where
        Self: 'a,
    {
        let slash = if self.tenant.is_empty() { "" } else { "/" };
        let order = move |rule: &AclRule| {
            let parts = [kind, ":", self.tenant, slash, name];
            rule.principal.bytes().cmp(parts.into_iter().flat_map(str::bytes))
        };
        let first = rules.partition_point(|rule| order(rule) == Ordering::Less);
        rules[first..].iter().take_while(move |rule| order(rule) == Ordering::Equal)
    }

    /// Whether a rule denies everything that the pattern `allowed` covers.
    fn deny_all(self, allowed: ResourcePattern<'_>, operation: Operation) -> bool {
        self.acls.covering(allowed.resource_type, allowed.name).any(|(pattern, rules)| {
            // Something else with the prefix is still allowed.
            let is_one_name = allowed.pattern_type == PatternType::Prefixed
                && pattern.pattern_type == PatternType::Literal
                && pattern.name == allowed.name;
            !is_one_name && self.verdict(rules, operation) == Some(false)
        })
    }
}

/// Whether there can be a resource that the caller may access.
fn decide_any(rules: &[Rules<'_>], operation: Operation, kind: ResourceType) -> bool {
    rules.iter().any(|some| {
        some.acls.of_type(kind as i8).any(|(allowed, of_pattern)| {
            !(kind == ResourceType::Topic && allowed.name.starts_with(SUBJECT_PREFIX))
                && some.verdict(of_pattern, operation) == Some(true)
                && !rules.iter().any(|others| others.deny_all(allowed, operation))
        })
    })
}

/// Whether a rule is about `operation`. A permission includes seeing what it is for; a ban does not.
fn covers(rule: &AclRule, operation: Operation) -> bool {
    use Operation as O;
    let includes: &[Operation] = match operation {
        O::Describe if rule.permission == ALLOW => &[O::Read, O::Write, O::Delete, O::Alter],
        O::DescribeConfigs if rule.permission == ALLOW => &[O::AlterConfigs],
        _ => &[],
    };
    rule.operation == ALL
        || rule.operation == operation.code()
        || includes.iter().any(|other| rule.operation == other.code())
}

fn is_host(host: &str, caller: IpAddr) -> bool {
    host == ANY_HOST || AddressRange::parse(host).is_some_and(|range| range.contains(caller))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DENY: i8 = 2;

    /// Rules as `ALLOW|DENY PRINCIPAL HOST OPERATION PATTERN`, where a prefix ends with `...`.
    fn acls(rules: &[&str]) -> Acls {
        let mut acls = Acls::default();
        for rule in rules {
            let parts: Vec<_> = rule.split(' ').collect();
            let [permission, principal, host, operation, name] = parts[..] else {
                panic!("{rule}")
            };
            let prefix = name.strip_suffix("...");
            let pattern = ResourcePattern {
                resource_type: ResourceType::Topic as i8,
                pattern_type: if prefix.is_some() {
                    PatternType::Prefixed
                } else {
                    PatternType::Literal
                },
                name: prefix.unwrap_or(name),
            };
            let named = Operation::ALL.into_iter().find(|o| format!("{o:?}") == operation);
            let rule = AclRule {
                principal: principal.into(),
                host: host.into(),
                operation: named.map_or(ALL, Operation::code),
                permission: if permission == "ALLOW" { ALLOW } else { DENY },
            };
            assert!(acls.insert(pattern, rule));
        }
        acls
    }

    fn of_client<'a>(acls: &'a Acls, tenant: &'a str, principal: &'a Principal) -> Rules<'a> {
        Rules { acls, tenant, principal, host: [10, 0, 0, 1].into() }
    }

    fn ask(acls: &Acls, who: &str, operation: Operation, name: &str) -> Decision {
        let principal = Principal::parse(who).unwrap();
        of_client(acls, "", &principal).decide(operation, Resource::topic(name))
    }

    fn ask_any(rules: &[&str]) -> bool {
        let (acls, principal) = (acls(rules), Principal::user("a"));
        decide_any(&[of_client(&acls, "", &principal)], Operation::Write, ResourceType::Topic)
    }

    #[test]
    fn rules_decide_as_in_kafka() {
        use Operation::*;
        let acls = acls(&[
            "ALLOW User:a * Read t",
            "ALLOW User:b 10.0.0.0/31 Write t",
            "ALLOW User:c 10.0.0.2/31 Write t",
            "ALLOW Group:a * Alter t",
            "ALLOW User:* * AlterConfigs *",
            "ALLOW User:a * All logs-...",
            "DENY User:a * Write logs-secret...",
            "DENY User:d * Read t",
            "ALLOW User:d * Write t",
        ]);
        let cases = [
            ("User:a", Read, "t", true),
            ("User:a", Describe, "t", true),
            ("User:a", Write, "t", false),
            ("User:a", Read, "t2", false),
            ("User:b", Write, "t", true),
            ("User:c", Write, "t", false),
            ("Group:a", Alter, "t", true),
            ("Group:a", Read, "t", false),
            // Everybody, whatever the type.
            ("Group:x", DescribeConfigs, "anything", true),
            ("User:a", Delete, "logs-1", true),
            ("User:a", Write, "logs-secret-1", false),
            ("User:a", Read, "logs-secret-1", true),
            ("User:a", Describe, "logs-secret-1", true),
            ("User:a", Read, "logs", false),
            // A ban of reading does not hide the topic.
            ("User:d", Describe, "t", true),
            ("User:d", Read, "t", false),
        ];
        for (who, operation, name, expected) in cases {
            let is_allowed = ask(&acls, who, operation, name) == Decision::Allowed;
            assert_eq!(is_allowed, expected, "{who} {operation:?} {name}");
        }
    }

    #[test]
    fn the_operator_denies_a_topic_by_its_full_name() {
        let bob = Principal::user("bob").with_groups(vec!["ban".into()]);
        for (rule, expected) in [
            ("DENY Group:acme/ban * All acme/secret", Decision::Denied),
            ("DENY User:acme/bob * All acme/...", Decision::Denied),
            ("DENY User:acme/* * Read acme/sec...", Decision::Denied),
            ("DENY User:acme/bob * All acme...", Decision::NoRule),
            ("DENY User:acme/bob * All bolt/secret", Decision::NoRule),
            ("DENY User:* * All acme/secret", Decision::NoRule),
            ("ALLOW User:acme/bob * All acme/secret", Decision::NoRule),
        ] {
            let acls = acls(&[rule]);
            let rules = of_client(&acls, "acme", &bob);
            assert_eq!(
                rules.decide(Operation::Read, Resource::topic("secret")),
                expected,
                "{rule}"
            );
        }
    }

    #[test]
    fn without_a_rule_for_the_resource_the_default_counts() {
        let acls = acls(&["ALLOW User:b * Read t"]);
        assert_eq!(ask(&acls, "User:a", Operation::Read, "other"), Decision::NoRule);
        assert_eq!(ask(&acls, "User:a", Operation::Read, "t"), Decision::NotNamed);
    }

    /// The operator's rules call them `TENANT/NAME`.
    #[test]
    fn the_operator_has_rules_for_users_of_tenants() {
        let acls = acls(&[
            "DENY User:acme/bob * Write t",
            "ALLOW User:acme/* * Read t",
            "ALLOW User:* * All *",
            "DENY User:bob * All *",
        ]);
        let bob = Principal::user("bob");
        let decide = |tenant, operation, name| {
            of_client(&acls, tenant, &bob).decide(operation, Resource::topic(name))
        };
        assert_eq!(decide("acme", Operation::Write, "t"), Decision::Denied);
        assert_eq!(decide("acme", Operation::Read, "t"), Decision::Allowed);
        assert_eq!(decide("acme", Operation::Read, "other"), Decision::NoRule);
        assert_eq!(decide("other", Operation::Write, "t"), Decision::NoRule);
        assert_eq!(decide("", Operation::Read, "t"), Decision::Denied);
    }

    #[test]
    fn rules_of_groups_apply_within_a_tenant_and_a_denial_wins() {
        let acls = acls(&[
            "ALLOW Group:eng * Read *",
            "ALLOW User:bob * Read pay",
            "DENY Group:guests * Read pay",
            "DENY User:bob * Read plans",
            "ALLOW Group:acme/eng * Read shared",
            "DENY User:eng * Read t",
            "DENY Group:bob * Read t",
        ]);
        let bob = Principal::user("bob").with_groups(vec!["eng".into(), "guests".into()]);
        let decide = |tenant, name| {
            of_client(&acls, tenant, &bob).decide(Operation::Read, Resource::topic(name))
        };
        assert_eq!(decide("", "t"), Decision::Allowed);
        assert_eq!(decide("", "pay"), Decision::Denied);
        assert_eq!(decide("", "plans"), Decision::Denied);
        assert_eq!(decide("acme", "t"), Decision::NoRule);
        assert_eq!(decide("acme", "shared"), Decision::Allowed);
        assert_eq!(decide("bolt", "shared"), Decision::NoRule);
    }

    #[test]
    fn only_denials_apply_to_the_parts_of_a_joined_group() {
        let acls = acls(&[
            "ALLOW Group:eng * Read plans",
            "ALLOW Group:eng,guests * Read news",
            "ALLOW User:bob * Read pay",
            "DENY Group:guests * Read pay",
        ]);
        let groups = ["\0eng", "\0guests", "eng,guests"].map(str::to_owned);
        let bob = Principal::user("bob").with_groups(groups.to_vec());
        let decide =
            |name| of_client(&acls, "", &bob).decide(Operation::Read, Resource::topic(name));
        assert_eq!(decide("plans"), Decision::NotNamed);
        assert_eq!(decide("news"), Decision::Allowed);
        assert_eq!(decide("pay"), Decision::Denied);
    }

    #[test]
    fn one_resource_that_is_not_denied_is_enough() {
        assert!(ask_any(&["ALLOW User:a * Write t"]));
        assert!(ask_any(&["ALLOW User:a * Write t...", "DENY User:a * Write t"]));
        assert!(ask_any(&["ALLOW User:a * Write t...", "DENY User:a * Write t2..."]));
        assert!(!ask_any(&["ALLOW User:a * Read t", "ALLOW User:b * Write t"]));
        assert!(!ask_any(&["ALLOW User:a * Write t", "DENY User:* * Write t"]));
        assert!(!ask_any(&["ALLOW User:a * Write t2...", "DENY User:a * Write t..."]));
        assert!(!ask_any(&["ALLOW User:a * Write t...", "DENY User:a * All *"]));
    }
}
