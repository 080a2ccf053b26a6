//! Reports ACLs that deny something to a group, on a broker that accepts tokens without reading
//! their groups, or reads them from a claim that no token has had (ADR 0044).

use std::collections::BTreeSet;
use std::sync::Arc;

use strandline_admin::acls::DENY;
use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource};
use strandline_auth::Mechanism;
use strandline_broker::api::{SecurityProtocol, security_protocol};
use strandline_metadata::{Acls, Metadata};
use strandline_security::GroupsClaim;
use strandline_settings::broker_settings::AUTHORIZER_CLASS_NAME;
use strandline_settings::listeners::{ADMIN, HTTP};
use strandline_settings::security_settings::{
    SASL_ENABLED_MECHANISMS, SASL_OAUTHBEARER_GROUPS_CLAIM_NAME,
};

use crate::stages::Process;

#[derive(Debug)]
pub(crate) struct IgnoredDenials {
    process: Arc<Process>,
    metadata: Metadata,
    /// The listeners that enforce ACLs and accept tokens, but read no groups.
    listeners: Vec<String>,
}

impl IgnoredDenials {
    pub(crate) fn new(process: Arc<Process>, metadata: Metadata) -> Self {
        let settings = &process.settings;
        let ignores_groups = |name: &String| {
            let own = settings.of_listener(name);
            !settings.get(&AUTHORIZER_CLASS_NAME).is_empty()
                && security_protocol(settings, name).is_ok_and(SecurityProtocol::has_sasl)
                && own
                    .get(&SASL_ENABLED_MECHANISMS)
                    .iter()
                    .any(|it| it == Mechanism::OauthBearer.name())
                && own.get(&SASL_OAUTHBEARER_GROUPS_CLAIM_NAME).is_none()
        };
        let names = settings
            .listeners()
            .into_iter()
            .map(|it| it.name)
            .chain([ADMIN, HTTP].map(str::to_owned));
        let listeners = names.filter(ignores_groups).collect();
        Self { process, metadata, listeners }
    }

    fn missing_setting(&self) -> Option<Cause> {
        let setting = SASL_OAUTHBEARER_GROUPS_CLAIM_NAME.name;
        (!self.listeners.is_empty()).then(|| Cause {
            subject: setting.to_owned(),
            reason: format!("it lacks {setting} for {}", self.listeners.join(", ")),
            remedy: format!(
                "The operator has to set {setting} for all brokers and listeners, or the owner of \
                 those ACLs has to replace them with denials for users."
            ),
        })
    }

    fn unseen_claim(&self) -> Option<Cause> {
        let setting = SASL_OAUTHBEARER_GROUPS_CLAIM_NAME.name;
        let authenticators = self.process.authenticators.lock();
        let claims: Vec<_> =
            authenticators.iter().filter_map(|it| it.tokens()?.groups_claim()).collect();
        let names = Vec::from_iter(unseen(&claims)).join("`, `");
        let has_acls = !self.process.settings.get(&AUTHORIZER_CLASS_NAME).is_empty();
        (has_acls && !names.is_empty()).then(|| Cause {
            subject: format!("{setting} unseen"),
            reason: format!("no token since its start has had the claim `{names}`"),
            remedy: format!(
                "The operator has to compare {setting} with the token of a group's member. If it is \
                 correct, this finding ends when such a member logs in at that broker."
            ),
        })
    }

    /// `tenant` owns the ACLs, and is empty for the operator.
    fn finding(&self, cause: &Cause, tenant: &str) -> HealthFinding {
        let problem = match tenant {
            "" => format!(
                "broker {} ignores ACLs that deny access to groups, because {}",
                self.metadata.broker_id(),
                cause.reason
            ),
            _ => format!("a broker ignores the ACLs of tenant {tenant} that deny access to groups"),
        };
        // Older commands cannot read a report with a new kind of finding.
        let finding = HealthKind::Job.finding(
            problem,
            "Members of those groups can do whatever other ACLs allow them.",
            cause.remedy.clone(),
        );
        // A tenant must not be able to make the operator's cluster unhealthy by adding an ACL.
        HealthFinding {
            is_up_to_tenant: !tenant.is_empty(),
            ..finding.about(cause.subject.clone()).of_tenant(tenant)
        }
    }
}

/// Why groups are not known.
struct Cause {
    subject: String,
    reason: String,
    remedy: String,
}

impl HealthSource for IgnoredDenials {
    fn local_findings(&self) -> Vec<HealthFinding> {
        let topology = self.metadata.topology();
        let mut findings = Vec::new();
        for cause in [self.missing_setting(), self.unseen_claim()].into_iter().flatten() {
            let owners = topology.owning_tenants().into_iter().chain([""]);
            let denying = owners
                .filter(|owner| topology.acls(owner).is_some_and(|acls| denies_a_group(acls)));
            findings.extend(denying.map(|owner| self.finding(&cause, owner)));
        }
        findings
    }
}

/// The claims that all tokens of a provider have lacked. One listener's proof counts for the others,
/// because they may serve only programs, which are in no group.
fn unseen<'a>(claims: &[GroupsClaim<'a>]) -> BTreeSet<&'a str> {
    let is_proven = |claim: &GroupsClaim<'_>| {
        claims
            .iter()
            .any(|it| it.was_present && it.name == claim.name && it.provider == claim.provider)
    };
    claims.iter().filter(|it| it.was_absent && !is_proven(it)).map(|it| it.name).collect()
}

fn denies_a_group(acls: &Acls) -> bool {
    let mut rules = acls.iter().flat_map(|(_, rules)| rules);
    rules.any(|rule| rule.permission == DENY && rule.principal.starts_with("Group:"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_is_unseen_until_a_token_of_its_provider_has_it() {
        let unused =
            GroupsClaim { name: "groups", provider: "a", was_present: false, was_absent: false };
        let absent = GroupsClaim { was_absent: true, ..unused };
        let present = GroupsClaim { was_present: true, ..absent };
        assert!(unseen(&[unused]).is_empty());
        assert!(unseen(&[absent, present]).is_empty());
        for other in [
            unused,
            GroupsClaim { provider: "b", ..present },
            GroupsClaim { name: "roles", ..present },
        ] {
            assert_eq!(unseen(&[absent, other]), BTreeSet::from(["groups"]));
        }
    }
}
