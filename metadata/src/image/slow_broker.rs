//! The broker that is set aside because its disk is slow (ADR 0063).
//!
//! It is one config of the cluster, so there is never more than one such broker.

use strandline_protocol::codec::StrBytes;

use super::Topology;
use crate::records::{ConfigChange, SetConfigs};
use crate::resource_type;

pub(super) const RESOURCE: &str = "slow.disk";
const BROKER: &str = "broker";
const NEEDED_UNTIL: &str = "needed.until";

/// A broker that leads nothing, and is in an ISR only where it is needed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SlowBroker {
    /// Its id.
    pub id: i32,
    /// Another broker is about to stop, so this one is needed in all ISRs. It removes the value
    /// itself after that cluster time.
    pub needed_until_ms: Option<i64>,
}

impl Topology {
    /// The broker that is set aside, if there is one. It may be down.
    pub fn slow_broker(&self) -> Option<SlowBroker> {
        let values = self.configs(resource_type::CLUSTER, "", RESOURCE)?;
        let id = values.get(BROKER)?.parse().ok().filter(|id| self.brokers.contains_key(id))?;
        let needed_until_ms = values.get(NEEDED_UNTIL).and_then(|time| time.parse().ok());
        Some(SlowBroker { id, needed_until_ms })
    }

    /// Whether no other live broker is set aside.
    pub fn may_set_aside(&self, broker_id: i32) -> bool {
        let other = self.slow_broker().filter(|slow| slow.id != broker_id);
        other.is_none_or(|it| !self.is_live(it.id, None))
    }

    /// Whether this is the [slow broker](Self::slow_broker).
    pub fn is_set_aside(&self, broker_id: i32) -> bool {
        self.slow_broker().is_some_and(|slow| slow.id == broker_id)
    }
}

impl SetConfigs {
    /// Sets a broker aside, or none. It loses its leaderships, so it must have stopped their appends.
    pub fn slow_broker(id: Option<i32>) -> Self {
        Self::of_slow_disk(BROKER, id.map(i64::from))
    }

    /// Sets or removes [`SlowBroker::needed_until_ms`].
    pub fn slow_broker_needed_until(time_ms: Option<i64>) -> Self {
        Self::of_slow_disk(NEEDED_UNTIL, time_ms)
    }

    fn of_slow_disk(name: &'static str, value: Option<i64>) -> Self {
        let value = value.map(|number| number.to_string().into());
        Self {
            resource_type: resource_type::CLUSTER,
            tenant: StrBytes::default(),
            resource_name: RESOURCE.into(),
            changes: vec![ConfigChange { name: name.into(), value }],
        }
    }
}
