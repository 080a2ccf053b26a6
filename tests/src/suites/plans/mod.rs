//! `plans`: the limits, rates, bills, self-service and erasure of tenants, one by one.
//!
//! `STRANDLINE_TEST_PARTS=NAME,NAME tests/run plans` runs only these of its [`PARTS`].

mod access;
mod apply;
pub(super) mod bucket;
mod commands;
mod deletions;
mod erasure;
mod limits;
mod links;
mod manual;
mod metering;
mod rates;
mod self_service;
mod support;
mod tables;
mod traces;
mod undo;

use crate::shared::parts::{Part, run_parts};
use crate::suite::{Class, Need, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "plans",
    about: "limits, rates, bills, self-service and erasure of tenants, one by one; their manual",
    when: When::Changed,
    class: Class::Waiting,
    budget_seconds: 420,
    needs: &[Need::Minio, Need::Faketime],
    inputs: &["docs/operations/tenants.md"],
    run: |run| run_parts(run, PARTS),
};

const PARTS: &[Part] = &[
    ("manual", manual::run),
    ("bucket", bucket::run),
    ("links", links::run),
    ("rates", rates::run),
    ("metering", metering::run),
    ("erasure", erasure::run),
    ("deletions", deletions::run),
    ("undo", undo::run),
    ("access", access::run),
    ("commands", commands::run),
    ("self_service", self_service::run),
    ("limits", limits::run),
    ("traces", traces::run),
    ("support", support::run),
    ("tables", tables::run),
    ("apply", apply::run),
];
