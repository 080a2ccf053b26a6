//! The schema registry: other projects' serializers, its API, validation, rights, moving in, and the
//! manual.

mod api;
mod avro_oracle;
mod java;
mod manual;
mod moving;
mod rights;
mod serializers;
mod site;
mod validation;

use anyhow::Result;
use strandline_harness::broker::BrokerOptions;

use self::site::Site;
pub(super) use self::site::{Registry, record_schema};
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "registry",
    about: "schemas: four serializers on three brokers, the API, validation, rights, imports, the manual",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 90,
    needs: &[Need::Serializers],
    inputs: &["docs/operations/schemas.md"],
    run,
};

type Check = fn(&Site) -> Result<()>;

const CHECKS: [(&str, Check); 13] = [
    ("versions, ids and look-up", api::versions),
    ("deletion", api::deletion),
    ("references", api::references),
    ("contexts and modes", api::contexts),
    ("all seven levels", api::levels),
    ("bad schemas", api::bad_input),
    ("what Java's serializers send", java::texts),
    ("data contracts and further options", java::contracts),
    ("strict validation", java::formats),
    ("validation by id and in full", validation::depths),
    ("validation with ids in headers", validation::headers),
    ("validation by record name", validation::strategies),
    ("JSON to records and back", validation::round_trips),
];

fn run(run: &mut Run) -> Result<()> {
    let verdicts = avro_oracle::run(run);
    run.check("Avro verdicts equal Apache Avro's", verdicts);
    let site = Site::start(BrokerOptions::new(run.dir().join("single")))?;
    for (name, check) in CHECKS {
        run.check(name, check(&site));
    }
    run.check("the broker logs no error", site.stop());
    let served = serializers::run(run);
    run.check("three brokers while one is killed", served);
    run.check("rights, tenants and the audit log", rights::run(run.dir()));
    run.check("import from a registry", moving::import(run.dir()));
    run.check("import from a topic", moving::import_topic(run.dir()));
    run.check("a link follows the source's registry", moving::link(run.dir()));
    run.check("encryption keys are reported as left behind", moving::encryption_keys(run.dir()));
    run.check("a link into a context, and a clone", moving::link_into_context(run.dir()));
    run.check("links leave the subjects of writable topics alone", moving::waves(run.dir()));
    run.check("a context does not change how records decode", moving::contexts(run.dir()));
    run.check("the manual", manual::run(run.dir()));
    Ok(())
}
