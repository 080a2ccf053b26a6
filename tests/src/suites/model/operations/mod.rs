//! The operations, faults and checks that histories are made of.
//!
//! To add one, write a file with an `OPERATION` and list it in [`OPERATIONS`]. Its function takes
//! all choices from the generator that it is given, changes the cluster, and then records the new
//! state in the timeline. It records every state in between that a restore point could catch.

mod add_partition;
mod api;
mod apply;
mod balance_traffic;
mod blocked_port;
mod certificate;
mod clone;
mod commit;
mod compact;
mod compare;
mod configure;
mod create;
mod cutover;
mod damage;
mod delete;
mod delete_records;
mod delete_tenant;
mod drill;
mod dry_run;
mod empty;
mod erase;
mod every_path;
mod every_point;
mod evict;
mod expire;
mod follow;
mod forget;
mod grant;
mod health;
mod http;
mod inherit_tails;
mod inspect;
mod kill;
mod leader_zones;
mod limit;
mod link;
mod load;
mod lose_disk;
mod lose_last;
mod lose_majority;
mod lost_password;
mod merge;
mod missing_store;
mod move_tier;
mod offload;
mod offsets_topic;
mod older_disks;
mod older_follower;
mod packing;
mod pause;
mod power_cut;
mod preview;
mod produce;
mod protect;
mod reassign;
mod rebuild_table;
mod recover_bucket;
mod replace_broker;
mod replication_path;
mod restore;
mod restore_copy;
mod restore_tables;
mod restore_tenant;
mod rolling_restart;
mod rot;
mod schema;
mod sized_link;
mod slow_store;
mod small_disks;
mod snapshot;
mod store_lost;
mod store_outage;
mod suspend;
mod table;
mod tenant;
mod transact;
mod undelete;
mod untiered;
mod wrong_clock;

use anyhow::Result;
use rand::rngs::SmallRng;

use super::world::World;

pub(super) const OPERATIONS: &[Operation] = &[
    produce::OPERATION,
    snapshot::OPERATION,
    create::OPERATION,
    pause::OPERATION,
    transact::OPERATION,
    commit::OPERATION,
    configure::OPERATION,
    restore::OPERATION,
    add_partition::OPERATION,
    delete_records::OPERATION,
    expire::OPERATION,
    compact::OPERATION,
    delete::OPERATION,
    undelete::OPERATION,
    clone::OPERATION,
    untiered::OPERATION,
    tenant::OPERATION,
    grant::OPERATION,
    lost_password::OPERATION,
    link::OPERATION,
    reassign::OPERATION,
    leader_zones::OPERATION,
    replace_broker::OPERATION,
    cutover::OPERATION,
    move_tier::OPERATION,
    evict::OPERATION,
    merge::OPERATION,
    offload::OPERATION,
    restore_copy::OPERATION,
    drill::OPERATION,
    api::OPERATION,
    limit::OPERATION,
    certificate::OPERATION,
    suspend::OPERATION,
    erase::OPERATION,
    forget::OPERATION,
    delete_tenant::OPERATION,
    restore_tenant::OPERATION,
    apply::OPERATION,
    rolling_restart::OPERATION,
    schema::OPERATION,
    table::OPERATION,
    rebuild_table::OPERATION,
    undelete::OF_TABLE,
    restore_tables::OPERATION,
    preview::OPERATION,
    dry_run::OPERATION,
    load::OPERATION,
    http::WRITE,
    protect::OPERATION,
    offsets_topic::OPERATION,
    offsets_topic::PAUSE,
    pause::UPLOADS,
    packing::OPERATION,
    sized_link::OPERATION,
    balance_traffic::OPERATION,
    // Faults.
    kill::OPERATION,
    power_cut::OPERATION,
    store_outage::OPERATION,
    store_lost::OPERATION,
    missing_store::OPERATION,
    recover_bucket::OPERATION,
    damage::OPERATION,
    rot::OPERATION,
    small_disks::OPERATION,
    replication_path::OPERATION,
    blocked_port::OPERATION,
    wrong_clock::OPERATION,
    older_disks::OPERATION,
    older_follower::OPERATION,
    lose_disk::OPERATION,
    lose_last::OPERATION,
    lose_majority::OPERATION,
    slow_store::OPERATION,
    inherit_tails::OPERATION,
    health::OPERATION,
    // Checks.
    follow::OPERATION,
    inspect::OPERATION,
    http::READ,
    compare::OPERATION,
    table::EVERY_TABLE,
    health::HEALTHY,
    every_path::OPERATION,
    every_point::OPERATION,
    offsets_topic::REMOVE,
    empty::OPERATION,
];

#[derive(Debug)]
pub(super) struct Operation {
    /// Its name in saved histories and in the list of pairs.
    pub(super) name: &'static str,
    pub(super) role: Role,
    pub(super) needs: Needs,
    /// An operation that opens every history with this one, so that it has something to work on.
    pub(super) after: Option<&'static str>,
    pub(super) run: fn(&mut World, &mut SmallRng) -> Result<Done>,
}

/// Where histories have an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// All of them draw it.
    Common,
    /// Those whose seed switches it on draw it.
    Optional,
    /// All of them end with these, in the order of the list.
    Closing,
}

/// The faults that are ended before an operation. All others last while it runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Needs {
    Nothing,
    Store,
    /// The store, all brokers, and all replicas in sync.
    Everything,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Done {
    Yes,
    /// The state had nothing to work on, so the operation does not count as covered.
    NotApplicable,
}
