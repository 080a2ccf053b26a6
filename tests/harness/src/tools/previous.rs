//! The broker before the current level of the metadata, from which clusters are upgraded.

use std::path::PathBuf;

use anyhow::Result;

use super::install::folder;
use crate::command::Cmd;
use crate::workspace::{self, cargo};

/// The last commit of the former level.
pub(super) const COMMIT: &str = "d2a0106b5056080d493d5ba1caf4c32389f240bb";

/// The highest level that it supports.
pub const PREVIOUS_LEVEL: i32 = 9;

/// A program that supports only the former level.
///
/// # Errors
/// When it cannot be built, for example because the clone has no history.
pub fn previous_program() -> Result<PathBuf> {
    let folder = folder("strandline-previous", COMMIT, |folder| {
        let (archive, tree) = (folder.join("tree.tar"), folder.join("tree"));
        let git = Cmd::new(super::git()?).dir(workspace::root());
        git.args(["archive", "--prefix", "tree/", "--output"])
            .arg(&archive)
            .arg(COMMIT)
            .output()?;
        Cmd::new("tar").arg("--extract").arg("--file").arg(&archive).dir(folder).output()?;
        // With today's compiler, so that nobody has to install a second one.
        let toolchain = "rust-toolchain.toml";
        std::fs::copy(workspace::root().join(toolchain), tree.join(toolchain))?;
        // Cargo compares file times, so in a shared target directory it would take today's
        // crates for up-to-date builds of the old sources.
        let target = tree.join("target");
        let build =
            ["build", "--quiet", "--profile", "ci", "--workspace", "--bins", "--target-dir"];
        cargo().args(build).arg(&target).dir(&tree).output()?;
        for program in ["strandline", "strandline-table-writer"] {
            std::fs::copy(target.join("ci").join(program), folder.join(program))?;
        }
        std::fs::remove_file(archive)?;
        Ok(std::fs::remove_dir_all(tree)?)
    })?;
    Ok(folder.join("strandline"))
}

/// With `STRANDLINE_TEST_MIXED` set, that program, which the second broker of each cluster then runs.
///
/// # Errors
/// As [`previous_program`].
pub fn mixed_program() -> Result<Option<PathBuf>> {
    std::env::var_os("STRANDLINE_TEST_MIXED").map(|_| previous_program()).transpose()
}
