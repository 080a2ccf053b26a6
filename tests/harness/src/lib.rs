//! What tests and benchmarks run: brokers, clients, and the programs beside them.
//!
//! The built broker is started through [`broker`] or [`cluster`], and never linked. Foreign programs come from [`tools`], which
//! installs them into a cache outside the tree at the versions of `tests/clients/versions.toml`; [`clients`] drives them.
//!
//! | module | what |
//! |---|---|
//! | [`machine`] | machines with systemd, in a network of their own |
//! | [`network`], [`latency`] | cuts between brokers; a slow way to a store |
//! | [`broker`], [`cluster`] | processes under test |
//! | [`apache_kafka`], [`connect`], [`minio`], [`object_store`], [`postgres`] | processes beside them |
//! | [`needs`], [`tools`] | what suites need, and its installation: pinned and cached |
//! | [`ports`] | ports that no other suite uses |
//! | [`clients`] | the client programs of `tests/clients` behind one interface |
//! | [`lines`] | records of text, for the frameworks |

pub mod apache_kafka;
pub mod batch;
pub mod broker;
pub mod bulk;
pub mod carriers;
mod cgroup;
pub mod clients;
pub mod clouds;
pub mod cluster;
pub mod command;
pub mod connect;
pub mod events;
pub mod http;
pub mod latency;
pub mod lines;
pub mod machine;
pub mod minio;
pub mod needs;
#[cfg(target_os = "linux")]
pub mod network;
pub mod object_store;
pub mod old_kafka;
pub mod parallel;
pub mod ports;
pub mod postgres;
pub mod process;
pub mod reads;
mod say;
pub mod stream;
pub mod tools;
pub mod wait;
pub mod wire;
pub mod workspace;

pub use say::say;
