//! The stages of a node, in the order of its start.

mod joined;
mod process;
mod replicas;
mod serving;
mod store;

use std::sync::{Arc, OnceLock};

use strandline_admin_api::{Code, Result};

pub(crate) use self::joined::{Access, Joined};
pub(crate) use self::process::{Process, Readiness, prepare_directory, reachable};
pub(crate) use self::replicas::Replicas;
pub(crate) use self::serving::{Outputs, Serving};
pub(crate) use self::store::StoreServices;

pub(crate) const STARTING: &str = "starting";

/// How far the node has come, for the parts that run before it is complete, such as the admin port.
/// What is not configured is missing inside a stage, and so cannot be taken for what is not started.
#[derive(Debug, Default)]
pub(crate) struct Stages {
    joined: OnceLock<Arc<Joined>>,
    serving: OnceLock<Arc<Serving>>,
}

impl Stages {
    pub(crate) fn joined(&self) -> Result<&Joined> {
        let text = "this broker has not joined its cluster yet: it is waiting for a majority of the voters";
        self.joined.get().map(|joined| &**joined).ok_or_else(|| Code::Unavailable.because(text))
    }

    pub(crate) fn serving(&self) -> Result<&Serving> {
        self.serving
            .get()
            .map(|serving| &**serving)
            .ok_or_else(|| Code::Unavailable.because(STARTING))
    }

    /// `None` until the node has joined.
    pub(crate) fn access(&self) -> Option<&Access> {
        self.joined.get().map(|joined| &joined.access)
    }
}
