//! The load generator: the same light client for both systems.

mod consumer;
mod coordinator;
mod crowd;
mod events;
mod fetch;
mod leader;
mod paced;
mod periodic;
mod producer;
mod share_worker;
mod sink;
mod stream;
mod topic;
mod transaction;

pub(crate) use consumer::{Consumed, consume, consume_while};
pub(crate) use coordinator::Coordinator;
pub(crate) use crowd::{Answered, Client, Crowd, drive};
pub(crate) use events::json_events;
pub(crate) use fetch::{FETCH_VERSION, FETCH_WAIT_MS, fetch_request};
pub(crate) use leader::Leader;
pub(crate) use paced::Paced;
pub(crate) use periodic::Periodic;
pub(crate) use producer::{
    ProduceLoad, Produced, batch, check, frame, frame_of_all, produce, produce_one,
};
pub(crate) use share_worker::{ShareGroup, ShareWorker};
pub(crate) use sink::generator_limit;
pub(crate) use stream::{Events, IN_FLIGHT, Stream};
pub(crate) use topic::{
    create_led_topic, create_replicated_topic, create_topic, delete_records, delete_topic,
    end_offsets, offsets_at, place_topic, remove_topic, set_config, set_topic_config, trim,
    wait_until_served,
};
pub(crate) use transaction::TransactionalProducer;
