//! The records of operations. Each is stored like the settings of a resource of its tenant, and so is
//! deleted with that tenant.

use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_protocol::codec::{StrBytes, Uuid};

use super::topology::{ResourceKey, Topology};
use crate::records::PutOperation;
use crate::resource_type;

const VERSION: &str = "version";
const OWNER: &str = "owner";
const LOCK: &str = "lock";
const STATE: &str = "state";

/// The record of an operation. The fields are those of [`PutOperation`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoredOperation<'a> {
    /// The tenant of the user who has started it.
    pub tenant: &'a str,
    /// Its id.
    pub id: &'a str,
    /// The number of changes of this record.
    pub version: i32,
    /// The incarnation of the broker that runs it; `None` once it has ended.
    pub owner: Option<Uuid>,
    /// What no other running operation has, unless it is empty.
    pub lock: &'a str,
    /// All else, as JSON.
    pub state: &'a str,
}

impl Topology {
    /// The running and recent operations.
    pub fn operations(&self) -> impl Iterator<Item = StoredOperation<'_>> {
        let all = self.configs.iter();
        all.filter(|(key, _)| key.resource_type == resource_type::OPERATION).map(|(key, values)| {
            let text = |name| values.get(name).map_or("", String::as_str);
            StoredOperation {
                tenant: &key.tenant,
                id: &key.name,
                version: text(VERSION).parse().unwrap_or(0),
                owner: text(OWNER).parse().ok().filter(|owner| *owner != Uuid::ZERO),
                lock: text(LOCK),
                state: text(STATE),
            }
        })
    }

    /// The version of an operation's record; 0 if there is none.
    pub fn operation_version(&self, tenant: &str, id: &str) -> i32 {
        let values = self.configs(resource_type::OPERATION, tenant, id);
        values.and_then(|values| values.get(VERSION)?.parse().ok()).unwrap_or(0)
    }

    pub(crate) fn set_operation(&mut self, record: &PutOperation) {
        let (tenant, name) = (StrBytes::from(&*record.tenant), StrBytes::from(&*record.id));
        let key = ResourceKey { resource_type: resource_type::OPERATION, tenant, name };
        if record.state.is_empty() {
            self.configs.remove(&key);
            return;
        }
        let values = [
            (VERSION, (record.version + 1).to_string()),
            (OWNER, record.owner.to_string()),
            (LOCK, record.lock.to_string()),
            (STATE, record.state.to_string()),
        ];
        let values = BTreeMap::from(values.map(|(name, value)| (name.to_owned(), value)));
        self.configs.insert(key, Arc::new(values));
    }
}
