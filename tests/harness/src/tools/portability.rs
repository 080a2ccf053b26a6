//! What checks the builds for systems that the tests cannot run.

use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use anyhow::Result;

use super::install::{download, folder};
use super::{conda, debian};
use crate::command::Cmd;

const MACOS: &str = "aarch64-apple-darwin";

/// Stands in for the C compiler and the archiver, and leaves their results empty. A check links
/// nothing, and Apple's headers are not free.
const NO_COMPILER: &str = r#"#!/bin/sh
for word; do
    case $before:$word in -o:* | c[qr]*:*.a) : >"$word" ;; esac
    before=$word
done
"#;

/// `cargo check` for macOS, without the names of packages.
///
/// # Errors
/// When the compiler cannot be installed.
pub fn check_for_macos() -> Result<Cmd> {
    let rust = conda::environment("rust", &[&format!("rust-std-{MACOS}")])?.join("bin");
    let stand_in = folder("no-compiler", NO_COMPILER, |folder| {
        std::fs::write(folder.join("cc"), NO_COMPILER)?;
        Ok(std::fs::set_permissions(folder.join("cc"), std::fs::Permissions::from_mode(0o755))?)
    })?;
    let check = Cmd::new(rust.join("cargo")).env("RUSTC", rust.join("rustc"));
    let check = check.env("CARGO_TARGET_X86_64_UNKNOWN_LINUX_GNU_LINKER", "cc");
    let tools = ["CC", "AR"].map(|tool| format!("{tool}_{}", MACOS.replace('-', "_")));
    let check = tools.iter().fold(check, |check, tool| check.env(tool, stand_in.join("cc")));
    Ok(check.args(["check", "--quiet", "--locked", "--ignore-rust-version", "--target", MACOS]))
}

/// `actionlint`.
///
/// # Errors
/// When it cannot be installed.
pub fn actionlint() -> Result<PathBuf> {
    conda::program("actionlint", "actionlint")
}

/// `buildah`, and an archive of the files of a minimal Debian 12.
///
/// # Errors
/// When they cannot be installed.
pub fn image_builder() -> Result<(PathBuf, PathBuf)> {
    let mmdebstrap = debian::program("mmdebstrap", "mmdebstrap")?;
    // On Ubuntu, mmdebstrap does not bring the keys that sign Debian's packages.
    if !std::fs::exists("/usr/share/keyrings/debian-archive-keyring.gpg")? {
        debian::install("debian-keys")?;
    }
    let base = folder("debian-base", "bookworm", |folder| {
        let minimal = || Cmd::new(&mmdebstrap).args(["--quiet", "--variant=essential", "bookworm"]);
        download(|| minimal().arg(folder.join("base.tar"))).map(drop)
    })?;
    Ok((debian::program("buildah", "buildah")?, base.join("base.tar")))
}
