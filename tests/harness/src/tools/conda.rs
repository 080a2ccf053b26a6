//! Prebuilt programs from conda-forge.

use std::path::PathBuf;

use anyhow::Result;

use super::install::{download, folder};
use super::{debian, versions};
use crate::command::Cmd;
use crate::needs::Unavailable;

/// Whether programs can be installed from conda-forge here.
pub(super) fn is_available() -> bool {
    debian::find("micromamba").is_some()
}

/// `program` from `package`, at the version of versions.toml.
pub(super) fn program(program: &str, package: &str) -> Result<PathBuf> {
    Ok(environment(package, &[])?.join("bin").join(program))
}

/// The prefix with `package`, and with `others` of the same version.
pub(super) fn environment(package: &str, others: &[&str]) -> Result<PathBuf> {
    let version = versions()?.of("conda-forge", package)?;
    let missing = || Unavailable(format!("needs `micromamba` to install {package}"));
    let mamba = debian::find("micromamba").ok_or_else(missing)?;
    let folder = folder(package, version, |folder| {
        let create = ["create", "--yes", "--quiet", "--channel", "conda-forge", "--prefix"];
        let pinned = || others.iter().chain([&package]).map(|name| format!("{name}={version}"));
        download(|| Cmd::new(&mamba).args(create).arg(folder.join("all")).args(pinned())).map(drop)
    })?;
    Ok(folder.join("all"))
}
