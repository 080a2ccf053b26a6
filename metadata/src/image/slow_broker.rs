//! The broker that is set aside because writes wait for it (ADR 0063). There is at most one.
//!
//! At level 9 it is a config of the cluster, which has no cause. That config still counts at level
//! 10, until the first [`SetSlowBroker`] removes it.

use strandline_protocol::codec::StrBytes;

use super::{NO_BROKER, Topology};
use crate::records::{ConfigChange, SetConfigs, SetSlowBroker};
use crate::{Command, level, resource_type};

const RESOURCE: &str = "slow.disk";
const BROKER: &str = "broker";
const NEEDED_UNTIL: &str = "needed.until";

/// Why writes wait for a broker. The numbers are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SlowCause {
    /// Its disk is slow, or stalls now and then.
    Disk = 1,
    /// Its disk is fast, so records are delayed on their way there, or its process stalls.
    Link = 2,
}

/// A broker that leads nothing, and is in an ISR only where it is needed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SlowBroker {
    /// Its id.
    pub id: i32,
    /// `None` if it was set aside at level 9.
    pub cause: Option<SlowCause>,
    /// Another broker is about to stop, so this one is needed in all ISRs. The value is removed
    /// after that cluster time.
    pub needed_until_ms: Option<i64>,
}

impl SlowBroker {
    pub(crate) fn of(record: &SetSlowBroker) -> Option<Self> {
        let cause =
            [SlowCause::Disk, SlowCause::Link].into_iter().find(|it| *it as i8 == record.cause);
        let needed_until_ms = Some(record.needed_until_ms).filter(|ms| *ms >= 0);
        (record.broker_id != NO_BROKER).then_some(Self {
            id: record.broker_id,
            cause,
            needed_until_ms,
        })
    }

    pub(crate) fn record(self) -> SetSlowBroker {
        SetSlowBroker {
            broker_id: self.id,
            cause: self.cause.map_or(0, |cause| cause as i8),
            needed_until_ms: self.needed_until_ms.unwrap_or(-1),
            former_id: NO_BROKER,
        }
    }
}

impl Topology {
    /// The broker that is set aside, if there is one. It may be down.
    pub fn slow_broker(&self) -> Option<SlowBroker> {
        let configured = || {
            let values = self.configs(resource_type::CLUSTER, "", RESOURCE)?;
            let needed_until_ms = values.get(NEEDED_UNTIL).and_then(|time| time.parse().ok());
            Some(SlowBroker { id: values.get(BROKER)?.parse().ok()?, cause: None, needed_until_ms })
        };
        self.slow.or_else(configured).filter(|slow| self.brokers.contains_key(&slow.id))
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

    /// The command that replaces the slow broker of this image. A new one loses its leaderships, so
    /// it should have stopped their appends.
    pub fn change_slow_broker(&self, slow: Option<SlowBroker>) -> Command {
        let former_id = self.slow_broker().map_or(NO_BROKER, |it| it.id);
        if level::allows(self.level, level::SLOW_BROKERS) {
            let record = slow.map(SlowBroker::record).unwrap_or_default();
            return SetSlowBroker { former_id, ..record }.into();
        }
        let change = |name: &'static str, value: Option<i64>| ConfigChange {
            name: name.into(),
            value: value.map(|number| number.to_string().into()),
        };
        let mut changes = vec![change(NEEDED_UNTIL, slow.and_then(|it| it.needed_until_ms))];
        // Nothing checks the former id here, so an unchanged one must not be written again.
        if slow.is_none_or(|it| it.id != former_id) {
            changes.push(change(BROKER, slow.map(|it| it.id.into())));
        }
        let (tenant, resource_name) = (StrBytes::default(), RESOURCE.into());
        SetConfigs { resource_type: resource_type::CLUSTER, tenant, resource_name, changes }.into()
    }

    pub(crate) fn set_slow_broker(&mut self, slow: Option<SlowBroker>) {
        self.slow = slow;
        self.configs
            .retain(|key, _| key.resource_type != resource_type::CLUSTER || &*key.name != RESOURCE);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::apply::Image;
    use crate::controller::broker;
    use crate::records::RaftMembership;
    use crate::snapshot::{Capture, encode, read_snapshot};

    fn slow(id: i32, cause: Option<SlowCause>) -> Option<SlowBroker> {
        Some(SlowBroker { id, cause, needed_until_ms: None })
    }

    fn apply(image: &mut Image, command: Command) -> bool {
        match command {
            Command::SetConfigs(command) => image.set_configs(command).is_ok(),
            Command::SetSlowBroker(command) => image.set_slow_broker(&command).is_ok(),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn the_config_of_level_9_counts_until_a_record_replaces_it() {
        let mut image = Image::default();
        image.topology.brokers = (1..=3).map(|id| (id, Arc::new(broker(id)))).collect();
        let link = Some(SlowCause::Link);
        for (level, wanted, found) in [
            (9, slow(1, link), slow(1, None)),
            (10, slow(2, link), slow(2, link)),
            (10, None, None),
        ] {
            image.topology.level = level;
            let command = image.topology.change_slow_broker(wanted);
            assert!(apply(&mut image, command.clone()));
            assert_eq!(apply(&mut image, command), level == 9, "the former broker has changed");
            let bytes = encode(&Capture::take(&image, None, None, RaftMembership::default()));
            let (_, read) = read_snapshot(std::io::Cursor::new(bytes), "test".as_ref()).unwrap();
            assert_eq!([image.topology.slow_broker(), read.topology.slow_broker()], [found; 2]);
        }
    }
}
