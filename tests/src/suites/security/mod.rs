//! `security`: who clients are, what they may do, and what they may use.

mod authentication;
pub(super) mod authority;
mod authorization;
mod exchanges;
pub(super) mod identity;
mod keystores;
mod manual;
mod quotas;
mod registered_certificates;
mod rights;
mod side;

use anyhow::Result;

use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "security",
    about: "logins with every mechanism, ACLs as with Apache Kafka, the commands of docs/operations/security.md",
    when: When::Changed,
    class: Class::Cpu,
    budget_seconds: 90,
    needs: &[Need::Java, Need::Kcat, Need::Python, Need::Node, Need::Go, Need::Kafka],
    inputs: &["docs"],
    run,
};

pub(crate) const RIGHTS_SUITE: Suite = Suite {
    name: "rights",
    about: "every request is allowed or refused as by Apache Kafka's StandardAuthorizer",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 60,
    needs: &[Need::Java, Need::Kafka],
    inputs: &[],
    run: rights::run,
};

pub(crate) const QUOTAS_SUITE: Suite = Suite {
    name: "quotas",
    about: "clients are throttled as by Apache Kafka; short sessions end and are renewed",
    when: When::Changed,
    class: Class::Timed,
    budget_seconds: 90,
    needs: &[Need::Java, Need::Kcat, Need::Kafka],
    inputs: &[],
    run: |run| quotas::run(run).and_then(|()| authentication::short_sessions(run)),
};

fn run(run: &mut Run) -> Result<()> {
    authentication::run(run)?;
    run.check("key stores of keytool", keystores::run(&run.dir().join("keystores")));
    authorization::run(run)?;
    manual::run(run)
}
