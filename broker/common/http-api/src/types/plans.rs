//! Plans: the limits and the topic policy of tenants.

use std::collections::BTreeMap;

use crate::page::lists;
use crate::shape::objects;

lists! {
    /// Lists the plans.
    struct ListPlans {}
}

objects! {
    /// Describes a plan.
    struct GetPlan {
        /// The plan.
        name: String,
    }

    /// Creates a plan, or changes it for all of its tenants. The plan `default` applies to tenants
    /// that have no other, and the policy of the plan `cluster` to topics without a tenant.
    struct SetPlan {
        /// The plan.
        name: String,
        /// The plan that a new one starts as a copy of.
        based_on: Option<String>,
        /// Limits by name, such as `{"topics": "10", "produce.rate": "5MiB"}`; `none` lifts one.
        limits: BTreeMap<String, String> = default,
        /// Rules by `CONFIG.default`, `.min`, `.max`, `.allowed` (values separated by `|`) or
        /// `.forbidden`, such as `{"segment.ms.min": "10m"}`; `none` removes one.
        policy: BTreeMap<String, String> = default,
        /// Only make the checks, and change nothing.
        dry_run: Option<bool>,
    }

    /// Deletes a plan that no tenant has. A built-in plan gets its original values back.
    struct DeletePlan {
        /// The plan.
        name: String,
        /// Only make the checks, and change nothing.
        dry_run: Option<bool>,
    }

    /// A plan.
    struct Plan {
        /// Its name.
        name: String,
        /// Its limits by name, in bytes, milliseconds or items. What is missing is not limited.
        limits: BTreeMap<String, u64>,
        /// Its rules for topics, named as in `SetPlan`.
        policy: BTreeMap<String, String>,
        /// The number of tenants that were given this plan.
        tenants: usize,
    }
}
