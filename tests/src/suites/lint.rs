//! `lint`: formatting, clippy without a warning, JavaScript without a complaint, and generated code equal to what its schemas give.

use anyhow::Result;
use strandline_harness::command::Cmd;
use strandline_harness::tools::{self, javascript_checker};
use strandline_harness::workspace::{build_root, cargo, program, root};

use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "lint",
    about: "cargo fmt --check, clippy -D warnings, codegen --check, other linters",
    when: When::Always,
    class: Class::Cpu,
    budget_seconds: 300,
    needs: &[Need::Linters],
    inputs: &[
        ".ci",
        ".github",
        "bench",
        "clippy.toml",
        "packaging",
        "rustfmt.toml",
        "terraform",
        "tests/console",
        "tests/containers",
        "tests/eslint.config.js",
    ],
    run,
};

/// The one script of the product.
const SCRIPT: &str = "broker/capabilities/console/assets/console.js";

const SHELL_SCRIPTS: [&str; 10] = [
    ".ci/run",
    "tests/cargo",
    "tests/environment",
    "tests/machine/image",
    "tests/run",
    "terraform/disk.sh",
    "packaging/archive",
    "packaging/build",
    "packaging/testcontainers/launch",
    "packaging/testcontainers/skip",
];

fn run(run: &mut Run) -> Result<()> {
    run.check("cargo fmt", cargo().args(["fmt", "--all", "--check"]).output().map(drop));
    let clippy = cargo()
        .args(["clippy", "--quiet", "--profile", "ci", "--workspace", "--all-targets"])
        .args(["--", "-D", "warnings"])
        .output();
    run.check("cargo clippy", clippy.map(drop));
    let workflows = tools::actionlint().and_then(|actionlint| {
        Cmd::new(actionlint).arg("-shellcheck").arg(tools::shellcheck()?).dir(root()).output()
    });
    run.check("actionlint", workflows.map(drop));
    let codegen = program("strandline-codegen").and_then(|codegen| {
        let check = Cmd::new(codegen).args(["generate", "--check"]);
        check.dir(build_root()).output()
    });
    run.check("codegen generate --check", codegen.map(drop));
    let ruff = tools::python().and_then(|python| {
        let check =
            Cmd::new(python).args(["-m", "ruff", "check", "--no-cache", "--select", "E4,E7,E9,F"]);
        check
            .args([
                "tests/clients/python",
                "tests/clients/registry",
                "tests/clients/tables",
                "tests/containers",
                "tests/machine",
                "tests/terraform",
            ])
            .dir(root())
            .output()
    });
    run.check("ruff", ruff.map(drop));
    let shellcheck = tools::shellcheck()
        .and_then(|shellcheck| Cmd::new(shellcheck).args(SHELL_SCRIPTS).dir(root()).output());
    run.check("shellcheck", shellcheck.map(drop));
    let eslint = javascript_checker("eslint").and_then(|eslint| {
        let eslint = eslint.args(["--config", "tests/eslint.config.js", "--max-warnings", "0"]);
        eslint.args([SCRIPT, "tests/console", "tests/eslint.config.js"]).output()
    });
    run.check("eslint", eslint.map(drop));
    let tsc = javascript_checker("tsc").and_then(|tsc| {
        let tsc =
            tsc.args(["--noEmit", "--allowJs", "--checkJs", "--strict", "--target", "es2022"]);
        tsc.args(["--moduleDetection", "force", SCRIPT]).output()
    });
    run.check("tsc", tsc.map(drop));
    Ok(())
}
