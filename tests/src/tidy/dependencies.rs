//! Which package may know which. And which packages of others must not come in, or not twice.

use anyhow::Result;

use super::metadata;

/// Packages of the workspace from the bottom to the top: each may use those above its line.
const ORDER: &[&str] = &[
    // Takes the place of a dependency of raft-log, see its module docs.
    "base2histogram",
    "strandline-features",
    "strandline-seeds",
    "strandline-supervisor",
    "strandline-checksum",
    "strandline-protocol",
    "strandline-codegen",
    "strandline-auth",
    "strandline-client",
    "strandline-load",
    "strandline-admin-api",
    "strandline-transport",
    "strandline-log",
    "strandline-bucket",
    "strandline-tiering",
    "strandline-metadata",
    "strandline-metadata-fixture",
    "strandline-metrics",
    "strandline-settings",
    "strandline-resources",
    "strandline-telemetry",
    "strandline-security",
    "strandline-admin",
    "strandline-schema",
    "strandline-registry",
    "strandline-table-protocol",
    "strandline-table-writer",
    "strandline-tables",
    "strandline-apply",
    "strandline-kubernetes",
    "strandline-replica",
    "strandline-dev",
    "strandline-health",
    "strandline-operations",
    "strandline-tenancy",
    "strandline-metering",
    "strandline-backup",
    "strandline-repair",
    "strandline-deletion",
    "strandline-coordinator",
    "strandline-activity",
    "strandline-erasure",
    "strandline-link",
    "strandline-console",
    "strandline-broker",
    "strandline-node",
    "strandline-harness",
    "strandline",
    "strandline-simulation",
    "strandline-tests",
    "strandline-bench",
];

/// What packages must not use although it is below them: data paths know nothing of the metadata, and tests start the built
/// broker, they never link it.
const FORBIDDEN: &[(&str, &[&str])] = &[
    ("strandline-tiering", &["strandline-transport"]),
    ("strandline-log", &["strandline-transport"]),
    ("strandline-metadata", &["strandline-log", "strandline-tiering"]),
    ("strandline-harness", BROKER),
    ("strandline-tests", BROKER),
    ("strandline-bench", BROKER),
];

/// The packages that only the broker consists of.
const BROKER: &[&str] = &[
    "strandline-log",
    "strandline-tiering",
    "strandline-metadata",
    "strandline-replica",
    "strandline-metering",
    "strandline-backup",
    "strandline-repair",
    "strandline-deletion",
    "strandline-coordinator",
    "strandline-link",
    "strandline-console",
    "strandline-broker",
    "strandline-node",
    "strandline",
];

/// The packages that have no code of the broker.
const OTHER_MEMBERS: &[&str] = &[
    "strandline-bench",
    "strandline-codegen",
    "strandline-features",
    "strandline-harness",
    "strandline-metadata-fixture",
    "strandline-seeds",
    "strandline-table-writer",
    "strandline-tests",
];

/// Crates that must not be built, and why.
const BANNED: &[(&str, &str)] = &[
    ("ring", "one provider of cryptography: aws-lc-rs"),
    ("openssl", "TLS is rustls"),
    ("openssl-sys", "TLS is rustls"),
    ("native-tls", "TLS is rustls"),
    ("async-std", "one runtime: tokio"),
];

/// A banned crate, and the only one that may use it. `iceberg` always turns on Parquet's encryption,
/// which the table writer never calls, and which adds no provider to rustls.
const EXCEPTION: (&str, &str) = ("ring", "parquet");

/// Crates of which two versions would be two stacks.
const SINGLE: &[&str] =
    &["rustls", "hyper", "zstd", "zstd-safe", "zstd-sys", "tokio", "bytes", "http", "aws-lc-rs"];

pub(crate) fn direction() -> Result<Vec<String>> {
    let mut complaints = Vec::new();
    for package in metadata::read()?.members() {
        let Some(at) = ORDER.iter().position(|name| *name == package.name) else {
            complaints.push(format!("`{}` has no line in tests/src/tidy", package.name));
            continue;
        };
        let forbidden = FORBIDDEN.iter().find(|(name, _)| *name == package.name);
        let forbidden = forbidden.map_or(&[][..], |(_, names)| names);
        let may_use = |name: &&str| ORDER[..at].contains(name) && !forbidden.contains(name);
        for sibling in package.siblings().filter(|name| !may_use(name)) {
            complaints.push(format!("`{}` must not depend on `{sibling}`", package.name));
        }
    }
    Ok(complaints)
}

/// Plain `cargo test` covers every crate of the broker.
pub(crate) fn default_members() -> Result<Vec<String>> {
    let names = metadata::read()?.other_members().map(|package| package.name.as_str());
    let missing = names.filter(|name| !OTHER_MEMBERS.contains(name));
    Ok(missing.map(|name| format!("add `{name}` to default-members in Cargo.toml")).collect())
}

pub(crate) fn bans() -> Result<Vec<String>> {
    let versions = metadata::read()?.foreign_versions();
    let mut complaints = Vec::new();
    for (name, why) in BANNED.iter().filter(|(name, _)| versions.contains_key(name)) {
        let users = metadata::users_of(name)?;
        if *name != EXCEPTION.0 || users != [EXCEPTION.1] {
            complaints.push(format!("`{name}` is built for {}; {why}", users.join(", ")));
        }
    }
    Ok(complaints)
}

pub(crate) fn duplicates() -> Result<Vec<String>> {
    let versions = metadata::read()?.foreign_versions();
    let mut complaints = Vec::new();
    for name in SINGLE {
        if let Some(found) = versions.get(name)
            && found.len() > 1
        {
            complaints.push(format!("`{name}` is built in versions {}", found.join(", ")));
        }
    }
    Ok(complaints)
}
