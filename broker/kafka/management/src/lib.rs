//! Admin operations that the admin API, the CLI and the console share, implemented as requests of a
//! [`Client`](strandline_client::Client).
//!
//! Nothing here prints or renders. Errors are human-readable; [`answer::error_code`] extracts the
//! Kafka error code from them.

#![allow(missing_docs, reason = "the library of one binary, not of others")]

pub mod acls;
pub mod answer;
pub mod availability;
pub mod condition;
pub mod configs;
mod coordinator;
pub mod csv;
pub mod departure;
pub mod encoding;
pub mod ends;
pub mod extents;
pub mod groups;
pub mod json_record;
pub mod lag;
pub mod missing;
pub mod offsets;
mod orphans;
pub mod outage;
pub mod pages;
pub mod partitioner;
pub mod plans;
pub mod previews;
pub mod quotas;
pub mod reading;
pub mod record_filter;
pub mod repair;
pub mod rights;
pub mod terminal;
pub mod tier_cost;
pub mod time_range;
pub mod timestamp;
pub mod topics;
pub mod units;
pub mod users;
pub mod zone_savings;
