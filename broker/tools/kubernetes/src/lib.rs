//! What the pods of the Helm chart do in place of an operator.
//!
//! A broker's pod asks the [`Api`] server for its zone and its address outside the cluster. The
//! chart's hooks use [`Rollout`] to make a change of the StatefulSet safe before it begins, and to
//! finish it afterwards. The name of a broker's pod is its slot.

#![allow(missing_docs, reason = "the library of one binary, not of others")]

mod api;
mod field_owners;
mod pod;
mod rollout;
mod roster;

pub use api::Api;
pub use pod::{external_address, node_label};
pub use rollout::Rollout;

/// Prints a message for the log of the pod.
pub type Log<'a> = &'a dyn Fn(&str);
