//! Writes records.
//!
//! ```text
//! route, confluent ──> Record ──> schemas ──> a queue per partition ──> delivery ──> Outcome
//! ```

mod delivery;
mod headers;
mod producers;
mod queue;
mod record;
mod route;
mod schemas;
mod split;
mod topic;
mod validation;

pub(crate) use self::delivery::deliver;
pub(crate) use self::producers::Producers;
pub(crate) use self::queue::{Failure, Outcome};
pub(crate) use self::record::{Api, Header, RECORD_BYTES, Record, check_count, check_headers};
pub(crate) use self::route::{PARAMETERS, post};
pub(crate) use self::schemas::{SchemaChoice, encode};
pub(crate) use self::topic::{Destination, check_retention};
