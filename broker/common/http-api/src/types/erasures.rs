//! Erasures: the removal of records from every disk, cache and object.

use std::fmt;

use crate::page::lists;
use crate::shape::{choices, objects};

lists! {
    /// Lists the erasures, oldest first. A user sees those of the topics that it may describe, and
    /// the operator also those of tenants.
    struct ListErasures {}
}

choices! {
    /// How far an erasure is.
    enum ErasureState {
        Running = "running",
        /// It cannot continue until the operator removes an obstacle. It is retried automatically.
        Blocked = "blocked",
        Completed = "completed",
    }
}

objects! {
    /// Returns the state of an erasure.
    struct GetErasure {
        /// The erasure.
        id: String,
    }

    /// Deletes a topic and its clones, and erases their records from every disk, cache and object.
    /// It also erases the deleted topics of this name. None of them can be undeleted or restored.
    /// The user also needs Delete on every clone.
    struct EraseTopic {
        /// The topic. The operator names that of a tenant as `TENANT/NAME`.
        name: String,
        /// The existing clones of the topic. The request fails unless it names all of them.
        clones: Vec<String> = default,
        /// Only return `clones`, and change nothing.
        dry_run: bool = default,
    }

    /// The removal of the records of a topic or a tenant from every disk, cache and object.
    struct Erasure {
        /// Its id; empty after a dry run.
        id: String,
        /// The tenant, if there is one.
        tenant: Option<String>,
        /// The topic; null if the whole tenant is erased.
        topic: Option<String>,
        /// The clones that are deleted with the topic. Only the response to the request has them.
        clones: Vec<String>,
        /// The pinned certificates that name users of a deleted tenant. Only the response to the
        /// request has them.
        pins: Option<super::TenantPins>,
        /// It is completed when all brokers and the bucket are done.
        state: ErasureState,
        /// The user who requested it.
        requested_by: String,
        /// When it was requested, in milliseconds since 1970.
        requested_ms: i64,
        /// When it has to be completed (`erasure.deadline`).
        deadline_ms: i64,
        /// Whether the deadline has passed and it is not completed.
        overdue: bool,
        /// When it was completed.
        completed_ms: Option<i64>,
        /// The brokers that may still have the records.
        brokers_left: Vec<ErasureBroker>,
        /// The brokers that were removed from the cluster before they had done their part. The
        /// erasure does not wait for them: wipe their disks.
        brokers_removed: Vec<i32>,
        /// The state of the bucket.
        store: ErasureState,
        /// Why the bucket is blocked. A tenant's user is not shown the details.
        store_reason: Option<String>,
    }

    /// A broker that has not done its part of an erasure.
    struct ErasureBroker {
        /// The broker.
        broker: i32,
        /// Whether it is down. It continues when it returns.
        is_down: bool,
        /// Why it is blocked. A tenant's user is not shown the details.
        reason: Option<String>,
    }
}

impl Erasure {
    /// What is erased, for people.
    #[must_use]
    pub fn subject(&self) -> String {
        match (&self.tenant, &self.topic) {
            (Some(tenant), Some(topic)) => format!("topic {tenant}/{topic}"),
            (None, Some(topic)) => format!("topic {topic}"),
            (tenant, None) => format!("tenant {}", tenant.as_deref().unwrap_or_default()),
        }
    }

    /// Whether it is open, and will not be completed in time by itself.
    pub fn needs_operator(&self) -> bool {
        self.state != ErasureState::Completed
            && (self.overdue
                || self.state == ErasureState::Blocked
                || self.brokers_left.iter().any(|broker| broker.is_down))
    }

    /// What it waits for, for people.
    #[must_use]
    pub fn waits_for(&self) -> Vec<String> {
        let brokers = self.brokers_left.iter().map(|of| match &of.reason {
            _ if of.is_down => format!("broker {} (down)", of.broker),
            Some(reason) => format!("broker {} (blocked: {reason})", of.broker),
            None => format!("broker {}", of.broker),
        });
        let store = match (self.store, &self.store_reason) {
            (ErasureState::Completed, _) => None,
            (_, Some(reason)) => Some(format!("the object store (blocked: {reason})")),
            (_, None) => Some("the object store".to_owned()),
        };
        brokers.chain(store).collect()
    }
}

impl fmt::Display for Erasure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "erasure {} of {} is {}", self.id, self.subject(), self.state.word())?;
        if self.overdue {
            f.write_str(" and overdue")?;
        }
        if self.state != ErasureState::Completed {
            write!(f, "; it waits for {}", self.waits_for().join(", "))?;
        }
        let mut removed = self.brokers_removed.iter();
        removed.try_for_each(|id| write!(f, "; wipe the disk of the removed broker {id}"))
    }
}
