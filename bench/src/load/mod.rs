//! The load generator: the same light client for both systems.

mod consumer;
mod crowd;
mod events;
mod fetch;
mod leader;
mod paced;
mod periodic;
mod producer;
mod sink;
mod stream;
mod topic;
mod transaction;

pub(crate) use consumer::{Consumed, consume};
pub(crate) use crowd::{Answered, Crowd};
pub(crate) use events::json_events;
pub(crate) use fetch::{FETCH_VERSION, FETCH_WAIT_MS, fetch_request};
pub(crate) use leader::Leader;
pub(crate) use paced::Paced;
pub(crate) use periodic::Periodic;
pub(crate) use producer::{ProduceLoad, Produced, batch, check, frame, produce, produce_one};
pub(crate) use sink::generator_limit;
pub(crate) use stream::{Events, Stream};
pub(crate) use topic::{
    create_led_topic, create_replicated_topic, create_topic, delete_records, end_offsets,
    offsets_at, set_topic_config, wait_until_served,
};
pub(crate) use transaction::TransactionalProducer;
