//! The table "operation, resource, allowed, denied" of Kafka's StandardAuthorizer, at Apache Kafka and here.

use anyhow::Result;

use super::super::differential::rights;
use super::side::{ADMIN, PASSWORD, Side};
use crate::suite::Run;

const SETTINGS: &[(&str, &str)] =
    &[("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")];

pub(super) fn run(run: &mut Run) -> Result<()> {
    crate::suites::logins::rights_of_groups(run)?;
    crate::suites::http::rights(run)?;
    let users = rights::user_names(run.is_full());
    let [ours, theirs] = Side::with_plain_users(run, "rights", SETTINGS, &[], &users)?;
    rights::compare(run, [theirs.bootstrap(), ours.bootstrap()], (ADMIN, PASSWORD))?;
    [ours, theirs].into_iter().for_each(|side| side.finish(run));
    super::registered_certificates::run(run)
}
