//! Queues: share groups as an operator and a worker without a Kafka client use them.
//!
//! A queue is no stored object. A [`QueueView`] reads it from the metadata: the configs of a group and
//! its progress, which has every lock and delay. [`QueueWatch`] turns that into figures. All changes
//! are Kafka requests: [`create()`], a [`Worker`]'s, and those of [`DeadLetters`].

#![allow(missing_docs, reason = "the library of one binary, not of others")]
#![recursion_limit = "256"]

mod counts;
mod creation;
mod dead_letters;
mod metrics;
mod record;
mod returned;
mod view;
mod watch;
mod worker;

pub use self::creation::create;
pub use self::dead_letters::DeadLetters;
pub use self::metrics::metrics_text;
pub use self::view::QueueView;
pub use self::watch::QueueWatch;
pub use self::worker::Worker;
