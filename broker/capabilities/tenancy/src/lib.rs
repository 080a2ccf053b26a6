//! Limits on what a tenant uses of the whole cluster, and its share of each broker.
//!
//! **Overview.** [`Tenancy`] has an [`Account`] for every tenant that uses this broker. The account
//! throttles the tenant's [rates](Rate), admits its connections and the bytes that it stores, holds
//! its share of the broker's memory and threads, and closes its connections when it is suspended.
//!
//! While a tenant with limits is active on a broker, that broker asks the others once per second
//! what the tenant uses there (`exchange.rs`). Rates are divided by demand (`division.rs`). Of the
//! bytes and connections that are left, a broker takes a part that the others then leave alone, and
//! asks again as soon as that part is used up (`allowance.rs`).
//!
//! **Invariants.**
//! - A rate is exceeded by a burst of at most two seconds of the limit, and one request per broker.
//!   When the demand moves between brokers, their shares may overlap for one second.
//! - Bytes are exceeded by one batch per broker, and connections by one per broker, however fast the
//!   clients are. Bytes of a broker that does not answer count as it last reported them.
//! - Clients without a tenant have no account. Idle tenants cause no timers, and only the
//!   controller's [`LimitWatch`] asks for them.

#![allow(missing_docs, reason = "the library of one binary, not of others")]
#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a test panics"))]

mod account;
mod allowance;
mod division;
mod exchange;
mod limit_watch;
mod messages;
mod refusals;
mod storage;
mod tenancy;
mod throttle;
mod work;

pub use account::{Account, Admitted, Rate, Refused, Seat, Shares};
pub use limit_watch::LimitWatch;
pub use tenancy::{Tenancy, TenancyOptions, Totals};
pub use work::Work;
