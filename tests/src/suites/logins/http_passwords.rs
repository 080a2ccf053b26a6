//! A password whose hash is cached gives no more than it would without the cache.

use std::path::Path;

use anyhow::{Result, ensure};
use strandline_harness::http;

use super::{CommandLine, PASSWORD, TIMEOUT, basic, with_sasl};

pub(super) fn check(dir: &Path) -> Result<()> {
    let mut broker = with_sasl(dir)
        .set("tenant.users", true)
        .set("authorizer.class.name", "acl")
        .set("super.users", "User:admin")
        .start()?;
    let admin = CommandLine::new(dir, broker.bootstrap(), "admin")?;
    admin.run("tenant create acme", "")?;
    // A command, its input, and then the statuses for the passwords `sesame` and `next`.
    for (command, input, expected) in [
        ("user create acme/bob", PASSWORD, [403, 401]),
        ("acl allow acme/bob describe --topic orders", "", [200, 401]),
        ("tenant suspend acme", "", [403, 401]),
        ("tenant resume acme", "", [200, 401]),
        ("user rotate acme/bob --overlap 1h", "next", [200, 200]),
        ("user rotate acme/bob --overlap 0s", "next", [401, 200]),
        ("user create acme/bob", PASSWORD, [200, 401]),
        ("acl deny acme/bob all --topic *", "", [403, 401]),
        ("user delete acme/bob", "", [401, 401]),
    ] {
        admin.run(command, input)?;
        for (password, status) in [PASSWORD, "next"].into_iter().zip(expected) {
            let login = format!("Authorization: {}", basic("acme/bob", password));
            let answer = http::send(broker.admin(), "GET /v1/topics", &[&login], "", TIMEOUT)?;
            ensure!(answer.status == status, "{password} after `{command}`: {answer:?}");
        }
    }
    broker.stop()
}
