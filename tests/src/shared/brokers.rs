//! One broker or three, which a suite kills while something else goes on.

use anyhow::Result;
use rand::RngExt;
use rand::rngs::SmallRng;
use strandline_harness::broker::Broker;
use strandline_harness::cluster::{Cluster, NODES};

use super::witnesses::pause;

/// What clients work against.
pub(crate) enum Brokers {
    One(Box<Broker>),
    Three(Box<Cluster>),
}

impl Brokers {
    pub(crate) fn bootstrap(&self) -> &str {
        match self {
            Self::One(broker) => broker.bootstrap(),
            Self::Three(cluster) => cluster.bootstrap(),
        }
    }

    /// Kills a broker, and starts it at once or later.
    pub(crate) fn fail(&mut self, random: &mut SmallRng) -> Result<()> {
        let down = if random.random_bool(0.5) { 0 } else { random.random_range(50..4_000) };
        match self {
            Self::One(broker) => {
                broker.kill()?;
                pause(down);
                broker.start_again()
            }
            Self::Three(cluster) => {
                let victim = NODES[random.random_range(0..NODES.len())];
                cluster.kill(victim)?;
                pause(down);
                cluster.start_again(victim)
            }
        }
    }

    /// Waits until everything that was acknowledged can be read.
    pub(crate) fn settle(&self) -> Result<()> {
        match self {
            Self::One(_) => Ok(()),
            Self::Three(cluster) => cluster.wait_for_sync(),
        }
    }

    /// The text of `/metrics` of every broker.
    pub(crate) fn metrics(&self) -> Result<Vec<String>> {
        match self {
            Self::One(broker) => Ok(vec![broker.metrics()?]),
            Self::Three(cluster) => {
                NODES.iter().map(|node| cluster.admin(*node, "/metrics")).collect()
            }
        }
    }

    pub(crate) fn stop(&mut self) -> Result<()> {
        match self {
            Self::One(broker) => broker.stop(),
            Self::Three(cluster) => cluster.stop(),
        }
    }
}
