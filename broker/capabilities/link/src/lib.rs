//! Cluster links: topics that are offset-preserving copies of topics in another Kafka-compatible
//! cluster.
//!
//! ```text
//! source cluster ──Fetch──> local leader: same batches, same offsets ──> followers, object store
//!                ──topics, configs, log starts, group offsets──> controller ──> metadata
//! ```
//!
//! The entry point is [`Links`]. A link is a resource with settings in the metadata. Each of its
//! topics has a state there (`states`), and rejects producers until it is made writable, which this
//! crate calls opening the topic. All names are those of one tenant, or of the operator: see
//! [`Links::of`].
//!
//! | module | job |
//! |---|---|
//! | `worker`, `fetcher` | copy the records of the partitions that this broker leads |
//! | `topics`, `configs`, `groups`, `acls`, `schemas` | copy everything else, on the controller |
//! | `supervisor` | starts and stops the workers of all tenants |
//! | `tenants`, `plan` | what the links of a tenant may reach and create |
//! | `inventory` | lists what the source has besides topics, and what is copied |
//! | `verify` | compares the two clusters |
//! | `cutover` | opens topics once their copies are complete and verified; imports |
//! | [`failback`] | reverses the direction of a link |

mod acls;
mod configs;
mod cutover;
mod definition;
mod ends;
mod entries;
pub mod failback;
mod fetcher;
mod groups;
mod health;
mod inventory;
mod links;
mod markers;
mod notes;
mod opening;
mod overlap;
mod plan;
mod position;
mod problems;
mod producers;
mod reader;
mod requests;
mod schemas;
mod session;
mod sizes;
mod states;
mod status;
mod supervisor;
mod tenants;
mod topics;
mod verify;
mod worker;

pub use definition::Definition;
pub use links::{Links, LinksOptions};
pub use opening::{OpenError, produce_error};
pub use requests::{ImportRequest, Progress, Selection, Started};
pub use status::StatusOptions;
pub use tenants::Forwarders;
