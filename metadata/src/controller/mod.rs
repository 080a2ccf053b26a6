//! The controller's decisions, as pure functions over the image: assignments, and the changes that
//! a new incarnation causes. `apply` carries them out, and the broker calls them before it
//! proposes.

mod access;
mod balancer;
#[cfg(test)]
mod balancer_test;
mod clocks;
mod following;
mod leader_zones;
mod leadership;
mod liveness;
mod pace;
mod placement;
mod racks;
mod reach;
mod reassignment;
mod replacement;
#[cfg(test)]
mod replacement_test;
mod schema_changes;
mod schema_merge;
mod traffic;
mod voters;

pub(crate) use access::tenant_of_principal;
pub use access::{AccessDifferences, OwnedAcl, add_acls, returning_denials};
pub use balancer::{BalancerOptions, Disk, LeaderCause, Load, Move, balance, will_rebalance};
pub(crate) use clocks::{Agreement, CLOCK_ERROR_MAX_MS, Clocks, Disagreement};
pub use following::{follow, restore_access};
pub use leader_zones::LeaderZones;
pub(crate) use leadership::{
    appoint, appoint_unclean, assign_shards, depose, disqualify, elect, elect_fast, has_leader,
    leave_isr, lose_records, set_isr, set_min_isr, suspect_records,
};
pub(crate) use liveness::{Liveness, Suspicion};
pub use placement::{
    PlacementError, assign_replicas, place_in_zones, place_on_live, place_partitions,
};
pub use racks::crowded_partitions;
pub(crate) use reach::Reach;
pub(crate) use reassignment::{reassign, settle};
pub(crate) use replacement::next_replacement;
pub use replacement::{Replacement, is_rebuilding, replacements};
pub(crate) use schema_changes::schema_records;
pub use schema_changes::{SchemaChanges, follow_schemas, skip_schema_ids};
pub use schema_merge::{clone_schemas, restore_schemas};
pub(crate) use voters::{exchange_voter, is_majority, may_vote, missing_voters};

/// A registered broker for tests.
#[cfg(test)]
pub(crate) fn broker(broker_id: i32) -> crate::image::BrokerRegistration {
    use strandline_protocol::Uuid;
    crate::image::BrokerRegistration {
        broker_id,
        incarnation: Uuid([1; 16]),
        broker_epoch: 0,
        rack: None,
        slot: None,
        listeners: Vec::new(),
        levels: (1, 1),
        is_fenced: false,
        journal_id: Uuid::ZERO,
        data_directory: Uuid::ZERO,
        progress: None,
    }
}
