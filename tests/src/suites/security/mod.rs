//! `security`: who clients are, what they may do, and what they may use.

mod authentication;
mod authorization;
mod exchanges;
mod identity;
mod keystores;
mod manual;
mod quotas;
mod rights;
mod side;

use anyhow::Result;

use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "security",
    about: "logins with every mechanism, access rules and quotas as with Apache Kafka, the commands of docs/operations/security.md",
    when: When::Changed,
    class: Class::Cpu,
    budget_seconds: 120,
    needs: &[Need::Java, Need::Kcat, Need::Python, Need::Node, Need::Go, Need::Kafka],
    inputs: &["docs"],
    run,
};

fn run(run: &mut Run) -> Result<()> {
    authentication::run(run)?;
    run.check("key stores of keytool", keystores::run(&run.dir().join("keystores")));
    authorization::run(run)?;
    rights::run(run)?;
    quotas::run(run)?;
    manual::run(run)
}
