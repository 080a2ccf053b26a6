//! Reports ACLs that deny something to a group, on a broker that accepts tokens without reading
//! their groups (ADR 0044).

use strandline_admin::acls::DENY;
use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource};
use strandline_auth::Mechanism;
use strandline_broker::api::{SecurityProtocol, security_protocol};
use strandline_metadata::{Acls, Metadata, level};
use strandline_settings::Settings;
use strandline_settings::broker_settings::AUTHORIZER_CLASS_NAME;
use strandline_settings::listeners::{ADMIN, HTTP};
use strandline_settings::security_settings::{
    SASL_ENABLED_MECHANISMS, SASL_OAUTHBEARER_GROUPS_CLAIM_NAME,
};

#[derive(Debug)]
pub(crate) struct IgnoredDenials {
    metadata: Metadata,
    /// The listeners that enforce ACLs and accept tokens, but read no groups.
    listeners: Vec<String>,
}

impl IgnoredDenials {
    pub(crate) fn new(settings: &Settings, metadata: Metadata) -> Self {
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
        Self { metadata, listeners: names.filter(ignores_groups).collect() }
    }

    /// `tenant` owns the ACLs, and is empty for the operator.
    fn finding(&self, tenant: &str) -> HealthFinding {
        let setting = SASL_OAUTHBEARER_GROUPS_CLAIM_NAME.name;
        let problem = match tenant {
            "" => format!(
                "broker {} ignores ACLs that deny access to groups, because it lacks {setting} for {}",
                self.metadata.broker_id(),
                self.listeners.join(", ")
            ),
            _ => format!("a broker ignores the ACLs of tenant {tenant} that deny access to groups"),
        };
        // Older commands cannot read a report with a new kind of finding.
        let finding = HealthKind::Job.finding(
            problem,
            "Members of those groups can do whatever other ACLs allow them.",
            format!(
                "Have {setting} set for all brokers and listeners, or replace those ACLs with \
                 denials for users."
            ),
        );
        // A tenant must not be able to make the operator's cluster unhealthy by adding an ACL.
        HealthFinding {
            is_up_to_tenant: !tenant.is_empty(),
            ..finding.about(setting).of_tenant(tenant)
        }
    }
}

impl HealthSource for IgnoredDenials {
    fn local_findings(&self) -> Vec<HealthFinding> {
        let topology = self.metadata.topology();
        // At a lower level, the setting would make the broker refuse all tokens that have groups.
        if self.listeners.is_empty() || topology.level < level::SEVENTH {
            return Vec::new();
        }
        let owners = topology.owning_tenants().into_iter().chain([""]);
        owners
            .filter(|owner| topology.acls(owner).is_some_and(|acls| denies_a_group(acls)))
            .map(|owner| self.finding(owner))
            .collect()
    }
}

fn denies_a_group(acls: &Acls) -> bool {
    let mut rules = acls.iter().flat_map(|(_, rules)| rules);
    rules.any(|rule| rule.permission == DENY && rule.principal.starts_with("Group:"))
}
