//! Builds Go programs whose source is not in a file of its own, such as the tutorial's.

use std::path::PathBuf;

use anyhow::Result;

use super::install::{download, folder};
use super::{debian, versions};
use crate::command::Cmd;

/// Builds `source`, a `main` package that uses the pinned franz-go, and returns the executable.
/// The result is cached until the source or the pin changes.
///
/// # Errors
/// When franz-go cannot be downloaded or the program does not compile.
pub fn franz_go_program(source: &str) -> Result<PathBuf> {
    build("main.go", source, &["build"])
}

/// The same for the tests in `source`.
///
/// # Errors
/// As [`franz_go_program`].
pub fn franz_go_test(source: &str) -> Result<PathBuf> {
    build("main_test.go", source, &["test", "-c"])
}

fn build(file: &str, source: &str, command: &[&str]) -> Result<PathBuf> {
    let version = versions()?.of("go", "github.com/twmb/franz-go")?;
    let package = format!("github.com/twmb/franz-go/pkg/kgo@{version}");
    let go = debian::program("go", "go")?;
    let folder = folder("go-program", &format!("{package}\n{source}"), |folder| {
        let go = || Cmd::new(&go).dir(folder);
        std::fs::write(folder.join(file), source)?;
        go().args(["mod", "init", "program"]).output()?;
        download(|| go().args(["get", &package]))?;
        download(|| go().args(command).args(["-buildvcs=false", "-o", "program", "."]))?;
        Ok(())
    })?;
    Ok(folder.join("program"))
}
