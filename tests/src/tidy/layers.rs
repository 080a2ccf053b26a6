//! Layers within a crate: a module knows those below it, and none above.

use anyhow::Result;
use strandline_harness::workspace;

use super::sizes::code_of;

/// Source directories and their modules, from the bottom to the top.
const LAYERS: &[(&str, &[&str])] = &[
    ("broker/server/src", &["api", "server"]),
    (
        "broker/log/src",
        &[
            "signal",
            "disk",
            "options",
            "format",
            "error",
            "batch",
            "store",
            "partition",
            "journal",
            "inspect",
        ],
    ),
];

pub(crate) fn check() -> Result<Vec<String>> {
    let mut complaints = Vec::new();
    for path in workspace::tracked_files()? {
        let in_layers = |(folder, layers): &(&str, &'static [&'static str])| {
            Some((path.strip_prefix(folder).ok()?, *layers))
        };
        let Some((inside, layers)) = LAYERS.iter().find_map(in_layers) else {
            continue;
        };
        let module = inside.iter().next().unwrap_or_default().to_string_lossy();
        let module = module.trim_end_matches(".rs");
        let Some(layer) = layers.iter().position(|name| *name == module) else {
            continue;
        };
        let is_for_tests =
            path.ends_with("fixture.rs") || inside.iter().any(|part| part == "tests");
        if is_for_tests {
            continue;
        }
        let text = std::fs::read_to_string(workspace::root().join(&path))?;
        for above in known_above(&code_of(&path, &text), &layers[layer + 1..]) {
            let file = path.display();
            complaints.push(format!("`{file}` uses `crate::{above}`, which is above `{module}`"));
        }
    }
    Ok(complaints)
}

/// The modules of `above` that the code names.
fn known_above<'a>(code: &str, above: &[&'a str]) -> Vec<&'a str> {
    let is_code = |line: &&str| !line.trim_start().starts_with("//");
    let code: Vec<&str> = code.lines().filter(is_code).collect();
    let is_named = |name: &&str| {
        let path = format!("crate::{name}::");
        code.iter().any(|line| line.contains(&path))
    };
    above.iter().copied().filter(is_named).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_code_counts() {
        let code = "//! See [`x`](crate::server::x).\nuse crate::api::Broker;\n";
        assert_eq!(known_above(code, &["api", "server"]), ["api"]);
    }
}
