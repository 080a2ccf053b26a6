//! Files small enough to be read: at most 800 lines without tests; generated files say so in their
//! head and have together at most 47,500 lines.

use std::path::Path;

use anyhow::Result;
use strandline_harness::workspace;

const LINES_MAX: usize = 800;
const GENERATED_LINES_MAX: usize = 47_500;

/// What `strandline-codegen` writes into the head of a file.
const GENERATED: &str = "Generated from facts by strandline-codegen";

pub(crate) fn check() -> Result<Vec<String>> {
    let mut complaints = Vec::new();
    let mut generated = 0;
    for path in workspace::tracked_files()? {
        if path.extension().is_none_or(|extension| extension != "rs") {
            continue;
        }
        let text = std::fs::read_to_string(workspace::root().join(&path))?;
        if is_generated(&text) {
            generated += text.lines().count();
            continue;
        }
        let lines = lines_without_tests(&path, &text);
        if lines > LINES_MAX {
            complaints.push(format!("`{}` has {lines} lines; {LINES_MAX} at most", path.display()));
        }
    }
    if generated > GENERATED_LINES_MAX {
        complaints.push(format!("{generated} generated lines; {GENERATED_LINES_MAX} at most"));
    }
    Ok(complaints)
}

/// Whether the head of a file says that a program wrote it.
pub(super) fn is_generated(text: &str) -> bool {
    text.lines().take(5).any(|line| line.contains(GENERATED))
}

fn lines_without_tests(path: &Path, text: &str) -> usize {
    code_of(path, text).lines().count()
}

/// The text of a file up to its tests; nothing of a file of tests.
pub(super) fn code_of(path: &Path, text: &str) -> String {
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    let is_test = stem == "tests" || stem.ends_with("_test") || stem.ends_with("_tests");
    if is_test {
        return String::new();
    }
    // Declarations of test modules stand among the others.
    let is_inline = |rest: &str| rest.lines().nth(1).is_some_and(|line| line.ends_with('{'));
    let tests = text.match_indices("\n#[cfg(test)]").map(|(at, _)| at + 1);
    let end = tests.into_iter().find(|at| is_inline(&text[*at..]));
    text[..end.unwrap_or(text.len())].to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_without_tests_stop_at_the_test_module() {
        let text = "a\nb\n#[cfg(test)]\nmod tests {\n}\n";
        assert_eq!(lines_without_tests(Path::new("x.rs"), text), 2);
        assert_eq!(lines_without_tests(Path::new("x_test.rs"), text), 0);
    }
}
