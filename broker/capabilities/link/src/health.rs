//! Findings about links that cannot copy.

use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource};
use strandline_metadata::LinkNoteKind;
use strandline_security::Tenant;

use crate::links::{Inner, Links};

/// Problems of one link that a finding names.
const PROBLEMS_MAX: usize = 3;

impl Links {
    /// One finding for each running link that has `problems`.
    fn findings(&self, problems: impl Fn(&Inner, &str) -> Vec<String>) -> Vec<HealthFinding> {
        let mut found = Vec::new();
        for tenant in self.tenants().into_iter().chain([Tenant::default()]) {
            let links = self.of(&tenant).inner;
            if links.suspension().is_some() {
                continue;
            }
            for name in links.definitions().into_keys() {
                let mut problems = problems(&links, &name);
                problems.truncate(PROBLEMS_MAX);
                if !problems.is_empty() {
                    found.push(finding(&tenant, &name).caused_by(problems.join("; ")));
                }
            }
        }
        found
    }
}

fn finding(tenant: &Tenant, link: &str) -> HealthFinding {
    let owner = if tenant.is_none() { String::new() } else { format!(" of tenant {tenant}") };
    let option = match tenant.is_none() {
        true => String::new(),
        false => format!(" (the operator adds --tenant {tenant})"),
    };
    let finding = HealthKind::Link.finding(
        format!("the link {link}{owner} cannot copy everything"),
        "Its copies fall behind the source.",
        format!("See all of its problems with: strandline link status{option}"),
    );
    finding.about(link).of_tenant(tenant.name())
}

impl HealthSource for Links {
    fn local_findings(&self) -> Vec<HealthFinding> {
        self.findings(|links, name| links.problems.of(name))
    }

    fn cluster_findings(&self) -> Vec<HealthFinding> {
        self.findings(|links, name| {
            let topics = links.states.written_by(name);
            topics.iter().flat_map(|linked| linked.notes(LinkNoteKind::is_blocking)).collect()
        })
    }
}
