//! Numbers of resources with configs.

/// A topic, as in Kafka's protocol.
pub const TOPIC: i8 = 2;
/// A broker, or with an empty name all of them.
pub const BROKER: i8 = 4;
/// A group of any kind.
pub const GROUP: i8 = 32;

/// A link to another cluster. Kafka's protocol has none.
pub const LINK: i8 = 100;

/// The location of the object store after a move. Only `SetTierLocation` changes it.
pub(crate) const TIER: i8 = 101;

/// What the cluster remembers about its backup: see `image/backup_state.rs`.
pub(crate) const BACKUP: i8 = 110;

/// A broker that was removed from its slot: see `image/slots.rs`.
pub(crate) const RETIRED_BROKER: i8 = 111;
/// An operation of the admin API: see `image/operations.rs`.
pub(crate) const OPERATION: i8 = 112;

/// What the cluster remembers about itself: see `Topology::initial_level` and `image/slow_broker.rs`.
pub(crate) const CLUSTER: i8 = 113;
