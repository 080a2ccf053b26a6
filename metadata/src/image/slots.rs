//! Slots: stable names for the places of brokers, such as the pods of a StatefulSet.

use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_protocol::codec::StrBytes;

use super::topology::{ResourceKey, Topology};
use crate::resource_type;

const SLOT: &str = "slot";
const DRAINED: &str = "drained";

/// A broker that was removed from a slot. Its id can never register again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RetiredBroker<'a> {
    /// The slot that it had.
    pub slot: &'a str,
    /// Whether all of its replicas had moved to other brokers before it was removed.
    pub was_drained: bool,
}

impl Topology {
    /// The broker with this id, if it was removed from a slot.
    pub fn retired(&self, broker_id: i32) -> Option<RetiredBroker<'_>> {
        if self.brokers.contains_key(&broker_id) {
            return None;
        }
        let values = self.configs(resource_type::RETIRED_BROKER, "", &broker_id.to_string())?;
        Some(RetiredBroker { slot: values.get(SLOT)?, was_drained: values.contains_key(DRAINED) })
    }

    /// The live broker that prevents `broker_id` from taking `slot`. A broker can always return to
    /// the slot that it has, because it may hold the only copy of a partition.
    pub fn slot_holder(&self, broker_id: i32, slot: &str) -> Option<i32> {
        let own = self.brokers.get(&broker_id).and_then(|broker| broker.slot.as_deref());
        let mut holders = self.live_brokers().filter(|broker| broker.slot.as_deref() == Some(slot));
        holders.next().map(|broker| broker.broker_id).filter(|_| own != Some(slot))
    }

    pub(crate) fn retire(&mut self, broker_id: i32, retired: RetiredBroker<'_>) {
        let key = ResourceKey {
            resource_type: resource_type::RETIRED_BROKER,
            tenant: StrBytes::default(),
            name: broker_id.to_string().into(),
        };
        let mut values = BTreeMap::from([(SLOT.to_owned(), retired.slot.to_owned())]);
        values.extend(retired.was_drained.then(|| (DRAINED.to_owned(), "true".to_owned())));
        self.configs.insert(key, Arc::new(values));
    }
}
