//! The sections in the sidebar, and which users see them.

use strandline_security::{Operation, Resource};

use crate::context::Context;

/// The page of the search box.
pub(crate) const FIND: &str = "/console/find";

/// An entry of the navigation.
#[derive(Debug)]
pub(crate) struct Section {
    pub(crate) name: &'static str,
    pub(crate) path: &'static str,
    pub(crate) is_offered: fn(&Context<'_>) -> bool,
}

impl Section {
    /// Whether a page belongs to this section, as `/console/topic` belongs to `/console/topics`.
    pub(crate) fn has(&self, path: &str) -> bool {
        path == self.path || (self.path != "/" && path.starts_with(self.path.trim_end_matches('s')))
    }
}

pub(crate) const SECTIONS: &[Section] = &[
    Section { name: "Overview", path: "/", is_offered: |_| true },
    Section { name: "Topics", path: "/console/topics", is_offered: |_| true },
    Section { name: "Groups", path: "/console/groups", is_offered: |_| true },
    Section { name: "Queues", path: "/console/queues", is_offered: |_| true },
    Section {
        name: "Clients",
        path: "/console/clients",
        is_offered: |cx| cx.may(Operation::Describe, Resource::CLUSTER),
    },
    Section { name: "Schemas", path: "/console/schemas", is_offered: |_| true },
    Section { name: "Tables", path: "/console/tables", is_offered: |_| true },
    Section {
        name: "Users",
        path: "/console/users",
        is_offered: |cx| cx.may(Operation::Describe, Resource::CLUSTER),
    },
    Section {
        name: "ACLs",
        path: "/console/rules",
        is_offered: |cx| cx.may(Operation::Describe, Resource::CLUSTER),
    },
    Section {
        name: "Quotas",
        path: "/console/quotas",
        is_offered: |cx| cx.may(Operation::DescribeConfigs, Resource::CLUSTER),
    },
    Section { name: "Tenants", path: "/console/tenants", is_offered: is_operator },
    Section { name: "Plans", path: "/console/plans", is_offered: is_operator },
    Section {
        name: "Limits and usage",
        path: "/console/limits",
        is_offered: |cx| {
            !cx.user.tenant.is_none() && cx.may(Operation::Describe, Resource::CLUSTER)
        },
    },
    Section { name: "Cluster", path: "/console/cluster", is_offered: is_operator },
    Section { name: "Tier", path: "/console/tier", is_offered: is_operator },
    Section {
        name: "Links",
        path: "/console/links",
        is_offered: |cx| cx.may(Operation::Describe, Resource::CLUSTER),
    },
    Section {
        name: "Erasures",
        path: "/console/erasures",
        is_offered: |cx| cx.may(Operation::Describe, Resource::CLUSTER),
    },
    Section {
        name: "Audit log",
        path: "/console/audit",
        is_offered: |cx| cx.may_operate(Operation::Alter),
    },
];

fn is_operator(cx: &Context<'_>) -> bool {
    cx.may_operate(Operation::Describe)
}
