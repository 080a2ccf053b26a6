//! Foreign programs: found or installed, at the versions of `tests/clients/versions.toml`.
//!
//! Everything goes into a cache outside the tree (`STRANDLINE_TOOLS`, by default
//! `strandline/tools` in the user's cache directory), one folder per set of pins: a changed pin
//! installs again and an old one stays usable. A folder is complete once it holds `.complete`; two
//! runs at once wait for each other. Downloads are tried four times, and one that still fails is
//! an error. Only root installs Debian packages; for others a missing program is
//! [`Unavailable`].

mod conda;
mod containers;
mod debian;
mod frameworks;
mod go;
mod go_programs;
mod install;
mod maven;
mod operations;
mod portability;
mod previous;
mod scripts;
mod serializers;
mod tables;
mod versions;

pub use containers::{compose, containers, control_plane, helm, kubernetes, runc, shellcheck};
pub use frameworks::{connect_plugins, framework_classes, mirror_maker_jars};
pub use go::{go_client, minio, versitygw};
pub use go_programs::{franz_go_program, franz_go_test};
pub use install::dry_run;
pub(crate) use maven::CLASS_ARCHIVE;
pub use maven::{
    java, java_client_classes, java_client_jars, junit_jars, kafka_jars, old_kafka_jars,
    oldest_kafka_jars,
};
pub use operations::{
    aws_provider, curl, deployment, emulated_machine, ip, minio_client, mock_aws, prometheus,
    real_aws_provider, seaweedfs, terraform,
};
pub use portability::{actionlint, check_for_macos, image_builder};
pub use previous::{PREVIOUS_LEVEL, mixed_program, previous_program};
pub use scripts::{
    azurite, browser, cargo_fuzz, cloud_events, javascript_checker, node_client, openapi_tool,
    python, python_client, rest_proxy_client,
};
pub(crate) use serializers::install_serializers;
pub use serializers::{SERIALIZERS, avro_oracle, serializer};
pub use tables::{
    avro_converter, duckdb_shell, iceberg_program, iceberg_sink_worker, table_program,
};
pub use versions::{Versions, versions};

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};

use crate::needs::Unavailable;

/// `git`.
///
/// # Errors
/// When it can be neither found nor installed, or the checkout is not a clone.
pub fn git() -> Result<PathBuf> {
    let is_clone = crate::workspace::root().join(".git").exists();
    ensure!(is_clone, Unavailable("needs a checkout that is a git clone".to_owned()));
    debian::program("git", "git")
}

/// `kcat`, installed from Debian where it is missing.
///
/// # Errors
/// When it can be neither found nor installed.
pub fn kcat() -> Result<PathBuf> {
    debian::program("kcat", "kcat")
}

/// `curl` and `jq`.
///
/// # Errors
/// When they can be neither found nor installed.
pub fn curl_and_jq() -> Result<[PathBuf; 2]> {
    Ok([debian::program("curl", "curl")?, debian::program("jq", "jq")?])
}

/// HAProxy, and dnsmasq as its name server.
///
/// # Errors
/// When they can be neither found nor installed.
pub fn haproxy() -> Result<[PathBuf; 2]> {
    Ok([debian::program("haproxy", "haproxy")?, debian::program("dnsmasq", "dnsmasq")?])
}

/// `nginx`.
///
/// # Errors
/// When it can be neither found nor installed.
pub fn nginx() -> Result<PathBuf> {
    debian::program("nginx", "nginx")
}

/// `syslog-ng`, with its destination for HTTP.
///
/// # Errors
/// When it can be neither found nor installed.
pub fn syslog_ng() -> Result<PathBuf> {
    debian::program("syslog-ng", "syslog-ng")
}

/// `openssl`.
///
/// # Errors
/// When it can be neither found nor installed.
pub fn openssl() -> Result<PathBuf> {
    debian::program("openssl", "openssl")
}

/// `nft`, the packet filter, for cuts between brokers.
///
/// # Errors
/// When it can be neither found nor installed.
pub fn nft() -> Result<PathBuf> {
    debian::program("nft", "nftables")
}

/// `strace`, which delays the writes of a broker.
///
/// # Errors
/// When it can be neither found nor installed.
pub fn strace() -> Result<PathBuf> {
    debian::program("strace", "strace")
}

/// `mkfs.btrfs`, for a file system that brokers do not support.
///
/// # Errors
/// When it can be neither found nor installed.
pub fn mkfs_btrfs() -> Result<PathBuf> {
    debian::program("mkfs.btrfs", "btrfs-progs")
}

/// `mkfs.ext4`, for images that lose power.
///
/// # Errors
/// When it can be neither found nor installed.
pub fn mkfs_ext4() -> Result<PathBuf> {
    debian::program("mkfs.ext4", "e2fsprogs")
}

/// The library that makes a process see another time, installed from Debian where it is missing.
///
/// # Errors
/// When it can be neither found nor installed.
pub fn faketime() -> Result<PathBuf> {
    let find = || {
        let folders = std::fs::read_dir("/usr/lib").into_iter().flatten().flatten();
        let libraries = folders.map(|folder| folder.path().join("faketime/libfaketime.so.1"));
        libraries.into_iter().find(|library| library.is_file())
    };
    if find().is_none() {
        debian::install("faketime")?;
    }
    find().context("the package for `faketime` brought no library")
}

/// The folder with PostgreSQL's programs, installed from Debian where it is missing.
///
/// # Errors
/// When it can be neither found nor installed.
pub fn postgresql() -> Result<PathBuf> {
    // Debian keeps them out of the search path, by version.
    let newest = || {
        let versions = std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
        let programs = versions.map(|version| version.path().join("bin"));
        programs.filter(|programs| programs.join("postgres").is_file()).max()
    };
    if newest().is_none() {
        debian::install("postgresql")?;
    }
    newest().context("the package for `postgresql` brought no `postgres`")
}
