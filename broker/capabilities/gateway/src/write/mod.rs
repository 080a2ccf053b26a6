//! Writes records.
//!
//! ```text
//! route, confluent ──> Record ──> schemas ──> a queue per partition ──> delivery ──> Outcome
//! ```

mod delivery;
mod producers;
mod queue;
mod record;
mod route;
mod schemas;
mod topic;

pub(crate) use self::delivery::deliver;
pub(crate) use self::producers::Producers;
pub(crate) use self::queue::Outcome;
pub(crate) use self::record::{Api, Header, RECORDS_MAX, Record, check_count, check_headers};
pub(crate) use self::route::{PARAMETERS, post};
pub(crate) use self::schemas::{SchemaChoice, encode};
pub(crate) use self::topic::find_or_create;
