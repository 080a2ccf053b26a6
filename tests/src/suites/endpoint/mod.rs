//! `endpoint`: a cluster as a provider sells it, behind one address.

mod certificates;
mod customer;
mod headers;
mod manual;
mod service;
mod traffic;

use std::time::Duration;

use anyhow::Result;

use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "endpoint",
    about: "clients and the console through HAProxy; the PROXY protocol; pinned and revoked certificates",
    when: When::Changed,
    class: Class::Cpu,
    budget_seconds: 400,
    needs: &[
        Need::Root,
        Need::Haproxy,
        Need::Java,
        Need::Kafka,
        Need::Python,
        Need::Go,
        Need::Browser,
    ],
    inputs: &["packaging/haproxy", "docs/operations/endpoint.md", "docs/operations/tenants.md"],
    run,
};

const TIMEOUT: Duration = Duration::from_secs(120);

fn run(run: &mut Run) -> Result<()> {
    let dir = run.dir().to_owned();
    manual::run(run, &dir.join("manual"))?;
    run.check("PROXY headers", headers::run(&dir.join("headers")));
    run.check(
        "one address for all brokers is a finding",
        headers::shared_address(&dir.join("shared")),
    );
    run.check("pinned and revoked certificates", certificates::run(&dir.join("certificates")));
    let mut service = service::Service::start(&dir.join("service"))?;
    super::console::report(run, "through HAProxy", service.browser()?.arg("balanced"))?;
    run.check("the registry through HAProxy", traffic::registry(&service));
    run.check(
        "groups and transactions during a rolling restart and a scale-out",
        traffic::run(&mut service),
    );
    Ok(())
}
