//! What the health report says about tables.

use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource, Table, TableState};

use crate::Tables;

/// What the findings depend on besides the description of a table.
#[derive(Debug, Clone, Copy, Default)]
struct Circumstances<'a> {
    /// Empty for a table of the operator.
    tenant: &'a str,
    delays_compaction: bool,
    /// Whether the problem is with the writer, the store or the catalog.
    needs_operator: bool,
}

impl HealthSource for Tables {
    fn cluster_findings(&self) -> Vec<HealthFinding> {
        let (topology, mut all) = (self.parts.metadata.topology(), Vec::new());
        for topic in topology.topics() {
            let Some(table) = self.describe(&topology, "", topic) else { continue };
            let needs_operator = table.state == TableState::Behind
                || topic
                    .table
                    .as_ref()
                    .is_some_and(|state| state.is_blocked && !state.is_tenants_problem);
            let delays_compaction = self.delays_compaction(topic);
            all.extend(findings(
                &table,
                Circumstances { tenant: &topic.tenant, delays_compaction, needs_operator },
            ));
        }
        all
    }
}

fn findings(table: &Table, circumstances: Circumstances<'_>) -> Vec<HealthFinding> {
    let (Circumstances { tenant, delays_compaction, needs_operator }, topic) =
        (circumstances, &table.topic);
    let remedy = match table.state {
        TableState::Blocked => Some("It continues when that is solved.".to_owned()),
        TableState::Behind => {
            Some("It tries again by itself; see: strandline table list".to_owned())
        }
        TableState::Off if delays_compaction => Some(format!(
            "Set table.mode again, or table.upsert.rebuild=lossy. If nobody needs the table: strandline table drop {topic}"
        )),
        _ => None,
    };
    let affects = match delays_compaction {
        true => "Queries miss its newest records, and the topic's compaction waits for it.",
        false => "Queries miss its newest records, and the topic's retention waits for it.",
    };
    let late = remedy.map(|remedy| HealthFinding {
        cause: table.problem.clone(),
        is_up_to_tenant: !tenant.is_empty() && !needs_operator,
        ..HealthKind::Table.finding(
            format!("the table of {topic} is {}", table.state.word()),
            affects,
            remedy,
        )
    });
    let differs = (!table.differences.is_empty()).then(|| HealthFinding {
        cause: Some(table.differences.join(". ")),
        is_up_to_tenant: !tenant.is_empty(),
        ..HealthKind::TableDiffers.finding(
            format!("the table of {topic} may differ from its source"),
            "Queries can get outdated rows, or miss some.",
            format!("Cure that, or accept it: strandline table acknowledge {topic}"),
        )
    });
    let about = |finding: HealthFinding| HealthFinding {
        topic: Some(topic.clone()),
        ..finding.about(topic).of_tenant(tenant)
    };
    late.into_iter().chain(differs).map(about).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The kinds, each with whether it is up to the tenant.
    fn kinds(
        state: TableState,
        differences: &[&str],
        circumstances: Circumstances<'_>,
    ) -> Vec<(HealthKind, bool)> {
        let differences = differences.iter().map(ToString::to_string).collect();
        let found = findings(&Table { state, differences, ..Table::default() }, circumstances);
        found.iter().map(|finding| (finding.kind, finding.is_up_to_tenant)).collect()
    }

    #[test]
    fn a_table_that_is_off_counts_only_if_compaction_waits_for_it() {
        let waits = Circumstances { delays_compaction: true, ..Default::default() };
        assert_eq!(kinds(TableState::Off, &[], Circumstances::default()), []);
        assert_eq!(kinds(TableState::Off, &[], waits), [(HealthKind::Table, false)]);
        assert_eq!(kinds(TableState::Following, &[], waits), []);
    }

    #[test]
    fn commands_name_the_topic_of_a_tenant_in_full() {
        let (topic, differences) = ("acme/a".to_owned(), vec!["a gap".to_owned()]);
        let table = Table { topic, state: TableState::Off, differences, ..Table::default() };
        let waits = Circumstances { tenant: "acme", delays_compaction: true, ..Default::default() };
        let found = findings(&table, waits);
        assert!(found[0].remedy.contains("table drop acme/a"), "{found:?}");
        assert!(found[1].remedy.contains("table acknowledge acme/a"), "{found:?}");
    }

    #[test]
    fn the_operator_is_not_blamed_for_the_records_of_a_tenant() {
        let own = Circumstances { tenant: "acme", ..Default::default() };
        let both = |is_own| [(HealthKind::Table, is_own), (HealthKind::TableDiffers, true)];
        assert_eq!(kinds(TableState::Blocked, &["a gap"], own), both(true));
        assert_eq!(
            kinds(TableState::Blocked, &["a gap"], Circumstances { needs_operator: true, ..own }),
            both(false)
        );
    }
}
