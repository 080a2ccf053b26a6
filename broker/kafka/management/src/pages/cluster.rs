//! The brokers of a cluster, and the replicas that move between them.

use std::fmt;

use serde::Serialize;
use strandline_admin_api::types::{
    ClusterTraffic, FaultKind, GetCluster, GetTraffic, Health, ListDepartures, ListMoves,
};
use strandline_admin_api::{Client, Result};

use super::status::humane;
use super::{health, traffic};

impl ClusterStatus {
    pub async fn read(api: &Client) -> Result<Self> {
        let cluster = api.call(GetCluster {}).await?;
        let traffic = api.call(GetTraffic {}).await.ok();
        let faults = |kind| {
            cluster
                .faults
                .iter()
                .filter(move |fault| fault.kind == kind)
                .map(|fault| fault.message.clone())
        };
        let brokers = cluster.brokers.iter().map(|broker| BrokerStatus {
            id: broker.id,
            address: broker.address.clone(),
            state: broker.state.word(),
            metadata: broker.role(),
            behind: broker.behind,
            partitions: broker.partitions,
            groups: broker.groups_percent,
            supported_level: broker.supported_level,
            slot: broker.slot.clone(),
            rack: broker.rack.clone(),
        });
        Ok(Self {
            health: cluster.health.clone(),
            traffic,
            broker: cluster.broker,
            cluster_id: cluster.cluster_id.clone(),
            metadata_leader: cluster.metadata_leader,
            brokers: brokers.collect(),
            offline: faults(FaultKind::Offline).collect(),
            refusing_writes: faults(FaultKind::RefusesWrites).collect(),
            replacements: faults(FaultKind::Replacement).collect(),
            majority: faults(FaultKind::NoMajority).next(),
            clocks: faults(FaultKind::Clock).collect(),
            upgrade: (!cluster.level.is_final()).then(|| format!("{}\n", cluster.level)),
        })
    }
}

impl Moves {
    pub async fn read(api: &Client) -> Result<Self> {
        let leaving = api.all(ListDepartures::default()).await?;
        let moving = api.all(ListMoves::default()).await?;
        let leaving =
            leaving.iter().map(|it| LeavingBroker { id: it.broker, state: it.to_string() });
        let partitions = moving.into_iter().map(|it| MovingPartition {
            partition: match &it.tenant {
                Some(tenant) => format!("{tenant}/{}-{}", it.topic, it.partition),
                None => format!("{}-{}", it.topic, it.partition),
            },
            copied: it.copied(humane),
            from: it.from,
            to: it.to,
            reason: it.reason,
        });
        Ok(Self { leaving: leaving.collect(), partitions: partitions.collect() })
    }
}

/// Brokers, and what is wrong in their cluster.
#[derive(Debug, Serialize)]
pub struct ClusterStatus {
    /// The broker that answers.
    broker: i32,
    cluster_id: String,
    metadata_leader: Option<i32>,
    brokers: Vec<BrokerStatus>,
    /// Partitions that nobody serves.
    offline: Vec<String>,
    refusing_writes: Vec<String>,
    /// Dead brokers in whose place others have started.
    replacements: Vec<String>,
    /// What to do without a majority.
    majority: Option<String>,
    clocks: Vec<String>,
    /// What is left of an upgrade.
    upgrade: Option<String>,
    health: Health,
    /// `None` from a broker that is starting.
    traffic: Option<ClusterTraffic>,
}

#[derive(Debug, Serialize)]
struct BrokerStatus {
    id: i32,
    address: Option<String>,
    state: &'static str,
    /// Its part in the metadata group.
    metadata: &'static str,
    /// Entries of the metadata that it lacks.
    behind: Option<u64>,
    /// Partitions that it leads.
    partitions: usize,
    /// Its share of the groups, in percent.
    groups: usize,
    /// That of its release.
    supported_level: i32,
    slot: Option<String>,
    rack: Option<String>,
}

impl fmt::Display for ClusterStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let controller = match self.metadata_leader {
            None => "the metadata has no leader: there is no majority of the voters".to_owned(),
            Some(id) => format!("broker {id} leads the metadata"),
        };
        writeln!(f, "broker {} of cluster {}; {controller}\n", self.broker, self.cluster_id)?;
        let addresses = self.brokers.iter().filter_map(|broker| broker.address.as_ref());
        let width = addresses.map(String::len).fold(22, usize::max);
        let slot = if self.brokers.iter().any(|it| it.slot.is_some()) { "  slot" } else { "" };
        writeln!(
            f,
            "{:>6}  {:<width$} {:<8} {:<9} {:>7}  {:>10}  {:>6}{slot}",
            "broker", "clients connect to", "state", "metadata", "behind", "partitions", "groups"
        )?;
        for broker in &self.brokers {
            let BrokerStatus { id, state, metadata, partitions, groups, .. } = broker;
            let address = broker.address.as_deref().unwrap_or("-");
            let behind = broker.behind.map_or_else(|| "-".to_owned(), |behind| behind.to_string());
            let is_mixed =
                self.brokers.iter().any(|other| other.supported_level != broker.supported_level);
            let release = format!("  (release of level {})", broker.supported_level);
            let release = if is_mixed { release.as_str() } else { "" };
            let slot = broker.slot.as_ref().map(|slot| format!("  {slot}")).unwrap_or_default();
            writeln!(
                f,
                "{id:>6}  {address:<width$} {state:<8} {metadata:<9} {behind:>7}  {partitions:>10}  {groups:>5}%{slot}{release}"
            )?;
        }
        let health = &self.health;
        writeln!(f)?;
        self.traffic.iter().try_for_each(|rates| traffic::write(f, rates))?;
        match health.recovery_point_seconds {
            Some(0) => writeln!(
                f,
                "recovery    the object store has all acknowledged records of tiered topics"
            )?,
            Some(age) => {
                let age = crate::units::duration(age as f64);
                writeln!(
                    f,
                    "recovery    the object store has all records of tiered topics but those of the last {age}"
                )?;
            }
            None if health.is_recovery_point_unknown => writeln!(
                f,
                "recovery    unknown: not every partition has a leader that has confirmed what the object store has"
            )?,
            None => {}
        }
        if let Some(age) = health.restore_point_age_seconds {
            let age = crate::units::duration(age as f64);
            writeln!(
                f,
                "restore     offsets and transactions would go back {age}; records written and deleted since may not return"
            )?;
        }
        health::write(f, health)?;
        self.upgrade.iter().try_for_each(|page| write!(f, "\n{page}"))
    }
}

/// What moves between brokers.
#[derive(Debug, Serialize)]
pub struct Moves {
    /// Brokers that are to have nothing any more.
    leaving: Vec<LeavingBroker>,
    partitions: Vec<MovingPartition>,
}

#[derive(Debug, Serialize)]
struct LeavingBroker {
    id: i32,
    state: String,
}

#[derive(Debug, Serialize)]
struct MovingPartition {
    partition: String,
    from: Vec<i32>,
    to: Vec<i32>,
    copied: String,
    reason: String,
}

impl fmt::Display for Moves {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for LeavingBroker { id, state } in &self.leaving {
            writeln!(f, "broker {id} {state}")?;
        }
        if self.partitions.is_empty() {
            return f.write_str("no replicas are being moved\n");
        }
        writeln!(f, "{:<32} {:<24} {:<22} reason", "partition", "replicas", "copied")?;
        for MovingPartition { partition, from, to, copied, reason } in &self.partitions {
            let replicas = format!("{} -> {}", list(from), list(to));
            writeln!(f, "{partition:<32} {replicas:<24} {copied:<22} {reason}")?;
        }
        Ok(())
    }
}

fn list(brokers: &[i32]) -> String {
    brokers.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}
