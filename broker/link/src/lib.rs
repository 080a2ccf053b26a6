//! Links: topics that are the same logs as those of another cluster that speaks Kafka's protocol.
//!
//! ```text
//! source cluster ──Fetch──> leader of the partition here: the same batches at the same offsets ──> its followers, the store
//!                ──configs, partitions, offsets of groups──> metadata
//! ```
//!
//! The entry point is [`Links`]. A link is a resource with settings in the metadata, and a topic names the link that writes to
//! it (`link.name`), so that producers are refused until the topic is opened.
//! [`failback`] turns the direction around.

mod acls;
mod definition;
mod ends;
mod entries;
pub mod failback;
mod fetcher;
mod groups;
mod links;
mod opening;
mod overlap;
mod problems;
mod producers;
mod status;
mod topics;
mod worker;

pub use definition::Definition;
pub use links::{Links, LinksOptions};
pub use opening::{OpenError, produce_error};
pub use status::{LinkStatus, LinkedTopic};
