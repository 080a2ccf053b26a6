//! Where the tree is, which commit it is at, and the programs built from it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::OnceLock;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

use crate::command::Cmd;

/// What suites run.
const BUILT: [&str; 3] = ["strandline", "strandline-table-writer", "strandline-tests"];

/// The directory with the programs under test.
static PROGRAMS: OnceLock<PathBuf> = OnceLock::new();

/// The root of the checkout under test.
#[must_use]
pub fn root() -> &'static Path {
    static CHECKOUT: OnceLock<Option<PathBuf>> = OnceLock::new();
    // Brokers inherit the variable, and would take a name with `STRANDLINE_` for a setting.
    let checkout = CHECKOUT.get_or_init(|| std::env::var_os("TESTS_CHECKOUT").map(Into::into));
    checkout.as_deref().unwrap_or_else(build_root)
}

/// The root of the workspace that this runner was built from. For `tests/run`, that is a copy of
/// the checkout: see `tests/environment`.
#[must_use]
pub fn build_root() -> &'static Path {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2);
    root.expect("tests/harness lies in the workspace")
}

/// `cargo`, run in the [`build_root`].
#[must_use]
pub fn cargo() -> Cmd {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    Cmd::new(cargo).dir(build_root()).timeout(Duration::from_secs(45 * 60))
}

/// The commit at HEAD, and whether tracked files differ from it.
///
/// # Errors
/// When git is missing or the tree is no clone.
pub fn commit() -> Result<(String, bool)> {
    let head = git(&["rev-parse", "HEAD"])?;
    let status = git(&["status", "--porcelain", "--untracked-files=no"])?;
    Ok((head.trim().to_owned(), !status.trim().is_empty()))
}

/// A name for the content of tracked files and folders, `None` while one of them differs from HEAD.
///
/// # Errors
/// When git is missing or the tree is no clone.
pub fn content_of(paths: &[&str]) -> Result<Option<String>> {
    let status = [&["status", "--porcelain", "--"], paths].concat();
    if !git(&status)?.trim().is_empty() {
        return Ok(None);
    }
    let trees = git(&[&["ls-tree", "HEAD", "--"], paths].concat())?;
    let hash = Cmd::new("git").args(["hash-object", "--stdin"]).input(trees);
    Ok(Some(hash.output()?.trim().to_owned()))
}

fn git(args: &[&str]) -> Result<String> {
    Cmd::new("git").args(args).dir(root()).output()
}

/// Tracked files and folders that the broker and its tests are built from.
///
/// # Errors
/// When cargo does not know the workspace.
pub fn code() -> Result<BTreeSet<String>> {
    #[derive(Deserialize)]
    struct Metadata {
        packages: Vec<Package>,
    }
    #[derive(Deserialize)]
    struct Package {
        name: String,
        manifest_path: PathBuf,
        dependencies: Vec<Dependency>,
    }
    #[derive(Deserialize)]
    struct Dependency {
        name: String,
        path: Option<PathBuf>,
    }
    let text = cargo().args(["metadata", "--format-version", "1", "--no-deps"]).output()?;
    let Metadata { packages } = serde_json::from_str(&text)?;
    let roots = [".cargo", "Cargo.toml", "Cargo.lock", "rust-toolchain.toml"];
    let mut code = BTreeSet::from(roots.map(str::to_owned));
    let mut waiting = BUILT.map(str::to_owned).to_vec();
    let mut seen = BTreeSet::new();
    while let Some(name) = waiting.pop() {
        let package = packages.iter().find(|package| package.name == name);
        let package = package.with_context(|| format!("the workspace has no package `{name}`"))?;
        let folder = package.manifest_path.strip_prefix(build_root())?.components().next();
        let folder = folder.context("a package in the root")?.as_os_str();
        code.insert(folder.to_string_lossy().into_owned());
        if seen.insert(name) {
            let ours = package.dependencies.iter().filter(|dependency| dependency.path.is_some());
            waiting.extend(ours.map(|dependency| dependency.name.clone()));
        }
    }
    Ok(code)
}

/// Paths of all tracked files, relative to the root.
///
/// # Errors
/// When git is missing or the tree is no clone.
pub fn tracked_files() -> Result<Vec<PathBuf>> {
    let list = Cmd::new("git").args(["ls-files", "-z"]).dir(root()).output()?;
    let paths = list.split('\0').filter(|path| !path.is_empty()).map(PathBuf::from);
    Ok(paths.filter(|path| root().join(path).is_file()).collect())
}

/// The broker's program. `STRANDLINE_BROKER` names one to use instead of the built one, such as a
/// package under test or a deliberately broken build.
///
/// # Errors
/// As [`program`].
pub fn broker_program() -> Result<PathBuf> {
    std::env::var_os("STRANDLINE_BROKER").map_or_else(|| program("strandline"), |p| Ok(p.into()))
}

/// A program or example of the workspace, by the name of its target.
///
/// # Errors
/// When [`use_programs`] was not called, or its directory has no such program.
pub fn program(name: &str) -> Result<PathBuf> {
    let path = PROGRAMS.get().context("run this through `tests/run`")?.join(name);
    ensure!(path.is_file(), "the workspace has no program `{name}`");
    Ok(path)
}

/// Makes [`program`] look in a directory that [`build`] has filled.
pub fn use_programs(dir: &Path) {
    PROGRAMS.get_or_init(|| dir.to_owned());
}

/// Builds everything that any suite runs, showing cargo's progress, and copies the programs to
/// `dir`, so that a later build cannot change what a run tests. It is one invocation, so that
/// cargo compiles each crate once, with one set of features.
///
/// # Errors
/// When the build fails.
pub fn build(dir: &Path) -> Result<()> {
    let build = cargo()
        .args(["build", "--profile", "ci", "--workspace", "--all-targets"])
        .args(["--message-format", "json-render-diagnostics"]);
    let built = build.into_std().stderr(Stdio::inherit()).output()?;
    ensure!(built.status.success(), "the build failed");
    std::fs::create_dir_all(dir)?;
    for line in String::from_utf8_lossy(&built.stdout).lines() {
        let message: serde_json::Value = serde_json::from_str(line)?;
        let (name, executable) = (&message["target"]["name"], &message["executable"]);
        if let (Some(name), Some(executable)) = (name.as_str(), executable.as_str())
            && message["profile"]["test"] == false
        {
            std::fs::copy(executable, dir.join(name))
                .with_context(|| format!("failed to copy `{executable}`"))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_packages_of_the_broker_are_code() {
        let code = code().unwrap();
        for folder in ["Cargo.lock", "broker", "metadata", "tests", "tiering", "transport"] {
            assert!(code.contains(folder), "{code:?}");
        }
        assert!(!code.contains("bench"), "{code:?}");
    }
}
