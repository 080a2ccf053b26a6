//! What the command line and the console both do with a cluster, as requests of a [`Client`](strandline_client::Client).
//!
//! Nothing here prints or renders. Errors are sentences for people; [`answer::error_code`] finds Kafka's code in them.

#![allow(missing_docs, reason = "the library of one binary, not of others")]

pub mod acls;
pub mod answer;
pub mod configs;
pub mod groups;
pub mod json_record;
pub mod offsets;
pub mod partitioner;
pub mod quotas;
pub mod record_filter;
pub mod tier_cost;
pub mod timestamp;
pub mod topics;
pub mod users;
