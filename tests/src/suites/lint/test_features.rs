//! The broker must also compile without the features that only tests switch on.
//!
//! Asking the compiler takes a pass of its own over the workspace, which `full` makes. The short
//! form shows the same from the sources: these are the only such features, and the product names
//! nothing that they provide.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Result, ensure};
use strandline_harness::needs::Need;
use strandline_harness::workspace::{self, cargo};

use crate::suite::Run;

/// Package and feature, and the names through which code can use what the feature adds.
const TEST_FEATURES: [(&str, &[&str]); 4] = [
    ("simd-adler32 std", &["simd_adler32"]),
    ("strandline-log simulation", &["sim"]),
    ("strandline-protocol arbitrary", &["sample"]),
    ("tokio test-util", &["time::pause", "time::advance", "time::resume", "start_paused"]),
];

pub(super) fn check(run: &mut Run) {
    run.check("only known features are for tests", check_features());
    run.check("the product uses no feature for tests", check_sources());
    if run.is_full() {
        let alone = cargo().args(["check", "--quiet", "--profile", "ci", "-p", "strandline"]);
        run.check("cargo check of the broker alone", alone.output().map(drop));
    }
}

fn check_features() -> Result<()> {
    let shipped =
        features(&["-p", "strandline", "-p", "strandline-table-writer", "--edges", "normal"])?;
    let packages: BTreeSet<_> = shipped.iter().map(|(package, _)| package).collect();
    let tested = features(&["--workspace", "--edges", "normal,dev"])?;
    for (package, feature) in tested.difference(&shipped).filter(|(of, _)| packages.contains(of)) {
        let name = format!("{} {feature}", package.split(' ').next().unwrap_or_default());
        let is_known = feature.is_empty() || TEST_FEATURES.iter().any(|(known, _)| *known == name);
        ensure!(is_known, "only tests switch on `{name}`: add it to TEST_FEATURES");
    }
    Ok(())
}

/// Each package of a build with each of its features, or with an empty one.
fn features(selection: &[&str]) -> Result<BTreeSet<(String, String)>> {
    let tree = cargo().args(["tree", "--prefix", "none", "--format", "{p}|{f}|"]).args(selection);
    let mut all = BTreeSet::new();
    for line in tree.output()?.lines() {
        let mut fields = line.split('|');
        if let (Some(package), Some(features)) = (fields.next(), fields.next()) {
            all.extend(features.split(',').map(|feature| (package.into(), feature.into())));
        }
    }
    Ok(all)
}

fn check_sources() -> Result<()> {
    Need::Git.provide()?;
    for path in workspace::tracked_files()?.iter().filter(|path| is_product(path)) {
        let text = std::fs::read_to_string(workspace::root().join(path))?;
        if let Some(line) = first_use(&text) {
            anyhow::bail!("{}: `{line}` needs a feature that only tests have", path.display());
        }
    }
    Ok(())
}

fn is_product(path: &Path) -> bool {
    let name = path.to_string_lossy();
    let is_test =
        ["/tests", "_test", "bench/", "fuzz/", "codegen/", "/messages/", "/sim", "/sample"];
    !name.starts_with("tests/")
        && name.contains("/src/")
        && name.ends_with(".rs")
        && !is_test.iter().any(|part| name.contains(part))
}

/// The first line that names a part of a test feature and is not conditionally compiled.
fn first_use(source: &str) -> Option<&str> {
    let mut skip_to_indentation = None;
    for line in source.lines().filter(|line| !line.trim().is_empty()) {
        let code = line.trim_start();
        let indentation = line.len() - code.len();
        if let Some(outer) = skip_to_indentation {
            // rustfmt ends an item with `;` or `}` in the column of its attribute.
            if indentation == outer && code.ends_with([';', '}', ',']) {
                skip_to_indentation = None;
            }
        } else if code.starts_with("#[cfg(") && (code.contains("test") || code.contains("feature"))
        {
            skip_to_indentation = Some(indentation);
        } else if !code.starts_with("//") && names_a_test_feature(code) {
            return Some(code);
        }
    }
    None
}

fn names_a_test_feature(code: &str) -> bool {
    let mut names = TEST_FEATURES.iter().flat_map(|(_, names)| names.iter());
    names.any(|name| match name.contains([':', '_']) {
        true => code.contains(name),
        false => code.contains(&format!("{name}::")) || code.contains(&format!("::{name};")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_use_ignores_conditional_items_and_sees_what_follows_them() {
        let tests = "#[cfg(test)]\nmod tests {\n    use crate::disk::sim::SimDisk;\n}\n";
        assert_eq!(first_use(tests), None);
        let after = format!("{tests}fn f() {{\n    tokio::time::pause();\n}}\n");
        assert_eq!(first_use(&after), Some("tokio::time::pause();"));
    }
}
