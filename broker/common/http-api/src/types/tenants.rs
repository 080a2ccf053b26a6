//! Tenants.

use std::collections::{BTreeMap, BTreeSet};

use super::HealthFinding;
use crate::page::lists;
use crate::shape::{Secret, choices, objects};

lists! {
    /// Lists the usage of each tenant, summed over the brokers. Traffic is counted since the
    /// tenant exists, and stored bytes on the live brokers.
    struct ListTenants {
        /// Only the usage of this broker.
        broker: Option<i32>,
    }

    /// Lists the topics and groups of a tenant.
    struct ListTenantResources {
        /// The tenant.
        tenant: String,
    }
}

choices! {
    /// The stage of a tenant's life.
    enum TenantState {
        Active = "active",
        /// Its users cannot log in, and its data stays.
        Suspended = "suspended",
        /// Nothing is left of it but its usage. The name can be used again once it is erased.
        Deleted = "deleted",
    }

    /// The kind of a tenant's resource.
    enum ResourceKind {
        Topic = "topic",
        Group = "group",
    }
}

objects! {
    /// Creates a tenant and its administrator.
    struct CreateTenant {
        /// The tenant.
        name: String,
        /// Its plan; by default the plan `default`, if there is one.
        plan: Option<String>,
        /// Limits that replace those of the plan, as in `SetPlan`.
        limits: BTreeMap<String, String> = default,
        /// The administrator's name within the tenant; `admin` by default.
        administrator: Option<String>,
        /// The administrator's password; by default a random one.
        password: Option<Secret>,
        /// Whether pinned certificates that name its users may log in to it. Otherwise they make
        /// the request fail.
        accept_pinned: Option<bool>,
    }

    /// A new tenant.
    struct CreatedTenant {
        /// The tenant.
        tenant: String,
        /// The name with which its administrator logs in.
        user: String,
        /// The administrator's password. It cannot be shown again.
        password: Secret,
        /// A `client.properties` for the administrator, if a listener accepts passwords.
        client_properties: Option<Secret>,
    }

    /// Describes a tenant.
    struct GetTenant {
        /// The tenant.
        tenant: String,
    }

    /// Changes a tenant. Nothing is deleted if it has more than a new limit allows.
    struct AlterTenant {
        /// The tenant.
        tenant: String,
        /// Its new plan.
        plan: Option<String>,
        /// Limits that replace those of the plan, as in `SetPlan`; `plan` returns to the plan's.
        limits: BTreeMap<String, String> = default,
        /// All of its administrators, by their names within the tenant.
        administrators: Option<BTreeSet<String>>,
        /// Only make the checks, and change nothing.
        dry_run: Option<bool>,
    }

    /// Closes the connections of a tenant and refuses its logins. Its data stays.
    struct SuspendTenant {
        /// The tenant.
        tenant: String,
    }

    /// Lets a suspended tenant log in again.
    struct ResumeTenant {
        /// The tenant.
        tenant: String,
    }

    /// Deletes a tenant with its topics and their clones, groups, users, ACLs, quotas and links,
    /// and begins to erase its records.
    struct DeleteTenant {
        /// The tenant.
        tenant: String,
        /// Whether to erase its protected topics too. Otherwise they make the request fail.
        erase_protected: Option<bool>,
        /// Only make the checks. No erasure is started, and its id is empty.
        dry_run: Option<bool>,
    }

    /// A tenant.
    struct Tenant {
        /// Its name.
        name: String,
        /// Its plan.
        plan: Option<String>,
        /// Its state.
        state: TenantState,
        /// The users who need no ACLs within the tenant.
        administrators: BTreeSet<String>,
        /// All limits.
        limits: Vec<TenantLimit>,
        /// The rules for its topics, named as in `SetPlan`.
        policy: BTreeMap<String, String>,
        /// When it was created, unless it exists only through the names of its users.
        created_ms: Option<i64>,
        /// The time that an unfinished restore leads to. The tenant cannot be resumed until a
        /// restore succeeds.
        restore_at_ms: Option<i64>,
        /// The time of the state before that restore.
        restore_undo_at_ms: Option<i64>,
        /// What the health report has about it, such as a limit that makes its writes fail.
        findings: Vec<HealthFinding> = default,
        /// Its topics with `deletion.protection`.
        protected_topics: Vec<String> = default,
    }

    /// A limit of a tenant, for the whole cluster.
    struct TenantLimit {
        /// The name of the limit.
        name: String,
        /// Its value in bytes, milliseconds or items, if there is a limit.
        limit: Option<u64>,
        /// Whether the value is the tenant's own, and not that of its plan.
        is_own: bool,
        /// How much the tenant has now. Not for rates and retention.
        used: Option<u64>,
    }

    /// What a tenant uses.
    struct TenantUsage {
        /// The tenant.
        tenant: String,
        /// Its plan.
        plan: Option<String>,
        /// Its state.
        state: TenantState = default,
        /// Bytes from its producers.
        in_bytes: u64,
        /// Bytes to its consumers.
        out_bytes: u64,
        /// The number of its requests.
        requests: u64,
        /// Bytes on local disks.
        local_bytes: u64,
        /// Bytes in the bucket.
        tiered_bytes: u64,
    }

    /// A topic or group of a tenant.
    struct TenantResource {
        /// Its kind.
        kind: ResourceKind,
        /// Its name within the tenant.
        name: String,
        /// The number of its partitions or members.
        size: usize,
    }
}
