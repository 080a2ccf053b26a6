//! Which package may know which. And which packages of others must not come in, or not twice.

use std::collections::HashMap;
use std::path::Path;

use anyhow::Result;

use super::metadata;

/// Folders from the bottom to the top. A package uses those in its own folder and in lower layers.
const LAYERS: &[&[&str]] = &[
    &["tests/seeds"],
    &["broker/common"],
    &["transport", "broker/log"],
    &["tiering", "metadata"],
    &["broker/kafka"],
    &["broker/capabilities"],
    &["broker/server"],
    &["broker/node"],
    &["tests/harness"],
    &["broker/tools"],
    &["tests"],
    &["bench"],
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
    "strandline-previews",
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
    "strandline-reference",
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

/// Crates of which two versions would be two stacks. `foyer` and `iceberg` use older versions of the
/// thin wrappers `zstd` and `zstd-safe`, but the same library.
const SINGLE: &[&str] = &["rustls", "hyper", "zstd-sys", "tokio", "bytes", "http", "aws-lc-rs"];

pub(crate) fn direction() -> Result<Vec<String>> {
    let (mut complaints, metadata) = (Vec::new(), metadata::read()?);
    let places: HashMap<&str, _> = metadata
        .members()
        .map(|package| {
            (package.name.as_str(), place_of(&metadata.workspace_root, &package.manifest_path))
        })
        .collect();
    for package in metadata.members() {
        let Some((layer, folder)) = places[package.name.as_str()] else {
            complaints
                .push(format!("the folder of `{}` has no layer in tests/src/tidy", package.name));
            continue;
        };
        let forbidden = FORBIDDEN.iter().find(|(name, _)| *name == package.name);
        let forbidden = forbidden.map_or(&[][..], |(_, names)| names);
        let may_use = |name: &&str| {
            let place = places.get(name).copied().flatten();
            place.is_some_and(|place| place.0 < layer || place.1 == folder)
                && !forbidden.contains(name)
        };
        for sibling in package.siblings().filter(|name| !may_use(name)) {
            complaints.push(format!("`{}` must not depend on `{sibling}`", package.name));
        }
    }
    Ok(complaints)
}

/// The layer and the folder of a package.
fn place_of(root: &Path, manifest: &Path) -> Option<(usize, &'static str)> {
    let inside = manifest.strip_prefix(root).ok()?;
    LAYERS.iter().enumerate().find_map(|(layer, folders)| {
        folders.iter().find(|folder| inside.starts_with(folder)).map(|folder| (layer, *folder))
    })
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
