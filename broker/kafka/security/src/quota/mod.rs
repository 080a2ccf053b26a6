//! Quotas: how much a client may use, and how long it is throttled when it exceeds that.
//!
//! **Overview.** Limits are stored in the metadata, by user, client id, both, or address.
//! [`Quotas`] finds the limit that applies to a client, sums the client's usage on this broker over
//! the same windows as Kafka, and returns the throttle time. Handlers put that time into their
//! response, and the connection then stops reading for that long.
//!
//! A tenant has its own quotas. The operator's quotas also apply to the tenant's users, by the name
//! `TENANT/NAME` or as a default, and the lower limit wins. The operator's quota for the user
//! `TENANT/` limits all clients of the tenant together.
//!
//! **Invariants.** A client without a quota costs one metadata lookup. Memory is bounded: a user's
//! client ids beyond [`ENTITIES_MAX`](usage::ENTITIES_MAX) share one allowance. One user or tenant
//! never affects the throttle time of another, unless they share a quota.

mod controller_mutation_quota;
mod quotas;
mod rate;
mod usage;

pub use controller_mutation_quota::ControllerMutationQuota;
pub use quotas::{
    CONNECTION_CREATION_RATE, CONSUMER_BYTE_RATE, CONTROLLER_MUTATION_RATE, Charge, Client,
    PRODUCER_BYTE_RATE, Quotas, REQUEST_PERCENTAGE,
};
