//! Findings about work that an operation has begun, and that none is doing now.

use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource, OperationKind};

use crate::operations::{Operations, lock};

impl HealthSource for Operations {
    fn cluster_findings(&self) -> Vec<HealthFinding> {
        let (topology, local) = (self.metadata.topology(), self.local());
        // Without records, an operation on another broker is unknown here.
        let is_known = self.are_recorded() || topology.brokers.len() == 1;
        let is_idle = |kind, target: &str| {
            let lock = lock(kind, target);
            is_known
                && topology.operations().all(|it| it.owner.is_none() || it.lock != lock)
                && local.iter().all(|it| it.lock != lock || !it.reporter.is_running())
        };
        let (mut found, moved) = (Vec::new(), topology.tier_location());
        let url = if moved.leaving.is_empty() { &moved.target } else { &moved.url };
        if !url.is_empty() && is_idle(OperationKind::Move, "") {
            let finding = HealthKind::Unfinished.finding(
                format!("the move of the object store to {url} is unfinished"),
                "Brokers write to both stores, tables wait, and old objects stay.",
                format!(
                    "Resume it with `strandline tier move '{url}'`, or abandon it with --cancel."
                ),
            );
            found.push(finding.about("move"));
        }
        for (name, restore) in topology.tenants().filter_map(|it| Some((&it.name, it.restore?))) {
            let finding = HealthKind::Unfinished.finding(
                format!("the restore of tenant {name} is unfinished"),
                "Its state may be incomplete, and it cannot be resumed.",
                format!(
                    "Undo it with `strandline tenant restore {name} --at {}`.",
                    restore.undo_at_ms
                ),
            );
            let finding = finding.or_at_a_loss(format!(
                "Finish it with `strandline tenant restore {name} --at {}`.",
                restore.at_ms
            ));
            found.extend(
                is_idle(OperationKind::RestoreTenant, name).then(|| finding.of_tenant(name)),
            );
        }
        found
    }
}
