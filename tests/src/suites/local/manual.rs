//! Runs what docs/testing.md shows.

use anyhow::{Context as _, Result, bail, ensure};
use strandline_harness::command::Cmd;
use strandline_harness::{tools, workspace};

use super::{Laptop, names};
use crate::suites::tutorial::{blocks, node, save};

pub(super) const PAGE: &str = "docs/testing.md";

fn page() -> Result<String> {
    Ok(std::fs::read_to_string(workspace::root().join(PAGE))?)
}

pub(super) fn with_minio(laptop: &Laptop) -> Result<()> {
    let page = page()?;
    save(&laptop.dir, blocks(&page, "python").first().context("the page has no Python")?)?;
    std::os::unix::fs::symlink(
        tools::python()?.with_file_name("pytest"),
        laptop.dir.join("bin/pytest"),
    )?;
    let shown = blocks(&page, "sh").into_iter().find(|block| block.contains("--minio"));
    let words =
        shown.and_then(|line| line.trim().strip_prefix("strandline ")).context("no command")?;
    let before = names(&laptop.dir)?.len();
    let run = || {
        let command = laptop.strandline(words).env("PYTHONDONTWRITEBYTECODE", "1");
        let printed = command.env("PYTEST_ADDOPTS", "-p no:cacheprovider").output()?;
        ensure!(printed.contains("1 passed"), "it printed: {printed}");
        Ok(())
    };
    (0..3).try_for_each(|_| run())?;
    std::thread::scope(|scope| {
        let running = [(); 4].map(|()| scope.spawn(run));
        running.into_iter().try_for_each(|one| one.join().expect("it does not panic"))
    })?;
    let left = names(&laptop.dir)?;
    ensure!(left.len() == before && names(&laptop.dir.join("tmp"))?.is_empty(), "{left:?} is left");
    Ok(())
}

pub(super) fn fixtures(laptop: &Laptop) -> Result<()> {
    let page = page()?;
    for (language, passed) in
        [("python", "1 passed"), ("java", "1 tests successful"), ("go", "PASS"), ("js", "pass 1")]
    {
        let Some(&source) = blocks(&page, language).last() else {
            bail!("{PAGE} has no `{language}` block");
        };
        let source = &source.replace("\"--with-parent\"", "\"--with-parent\", \"--nodes\", \"2\"");
        let file = save(&laptop.dir, source)?;
        let command = match language {
            "python" => Cmd::new(tools::python()?).args(["-m", "pytest"]).arg(file),
            "go" => Cmd::new(tools::franz_go_test(source)?),
            "js" => node()?.arg(file),
            _ => {
                let jars = tools::junit_jars()?;
                let classes = format!(".:{}/*:{}", jars.display(), tools::java_client_classes()?);
                laptop.prepare(Cmd::new("javac").args(["-cp", &classes]).arg(file)).output()?;
                let launcher = ["-cp", &classes, "org.junit.platform.console.ConsoleLauncher"];
                Cmd::new(tools::java()?).args(launcher).args(["execute", "-c", "OrdersTest"])
            }
        };

        let printed = laptop.prepare(command).output()?;
        ensure!(printed.contains(passed), "the test in {language} printed: {printed}");
    }
    Ok(())
}

/// The unpacked program is the only one on the PATH.
pub(super) fn archive(laptop: &Laptop) -> Result<()> {
    let programs = workspace::broker_program()?.with_file_name("");
    let pack = Cmd::new(workspace::root().join("packaging/archive")).arg(programs).arg(".");
    let archive = laptop.prepare(pack).output()?;
    std::fs::remove_file(laptop.dir.join("bin/strandline"))?;
    let unpack = ["-x", "-f", archive.trim(), "-C", "bin", "--strip-components=1"];
    laptop.prepare(Cmd::new("tar").args(unpack)).output()?;
    let script = "strandline topic create t; echo hello | strandline produce t; \
        strandline tier offload t; strandline consume t";
    let printed = laptop.exec("--ephemeral", script).output()?;
    ensure!(printed.ends_with("hello\n"), "it printed: {printed}");
    Ok(())
}
