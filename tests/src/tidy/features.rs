//! Every usual command builds a dependency with the same features, so none of them compiles it again.
//! The programs that we ship therefore also have the features with which they are tested.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use strandline_harness::workspace::cargo;

const PROGRAMS: [&str; 3] = ["strandline", "strandline-table-writer", "strandline-tests"];

/// By package, its features. One that build scripts or macros use too can have a second list.
type Features = BTreeMap<String, BTreeSet<String>>;

/// Features only add up, so it is enough to compare the smallest selections with the largest.
pub(crate) fn check() -> Result<Vec<String>> {
    let all = features(&["--workspace", "--edges", "normal,build,dev"])?;
    let mut complaints = Vec::new();
    for program in PROGRAMS {
        for (package, alone) in features(&["-p", program, "--edges", "normal,build"])? {
            if let Some(together) = all.get(&package).filter(|lists| !alone.is_subset(lists)) {
                complaints.push(format!(
                    "`{package}` has the features {alone:?} in `{program}`, but {together:?} in the \
                     workspace; add the missing ones to broker/common/features/Cargo.toml"
                ));
            }
        }
    }
    Ok(complaints)
}

fn features(selection: &[&str]) -> Result<Features> {
    let tree = cargo().args(["tree", "--locked", "--prefix", "none", "--format", "{p}|{f}|"]);
    let mut found = Features::new();
    for line in tree.args(selection).output()?.lines() {
        let mut fields = line.split('|');
        if let (Some(package), Some(list)) = (fields.next(), fields.next()) {
            found.entry(package.to_owned()).or_default().insert(list.to_owned());
        }
    }
    Ok(found)
}
