//! Terms that must not appear in text that users read, because Kafka or ordinary technical English
//! has an established word for them.
//!
//! The rule covers all Markdown files, the other files in `docs/`, the console's assets, and the
//! messages and help texts of the product crates. It matches whole words, so identifiers such as
//! the metric `strandline_tier_upload_debt_bytes` are not affected.

use std::path::Path;

use anyhow::Result;
use strandline_harness::workspace;

use super::sizes::code_of;
use super::user_text;

/// The forms of each term in lower case, and what to write instead.
const TERMS: &[(&[&str], &str)] = &[
    (&["go on", "goes on", "going on", "went on"], "continue"),
    (&["anew"], "again, recreate"),
    (&["for ever"], "forever"),
    (&["mend", "mends", "mended", "mending"], "fix"),
    (&["access rule", "access rules"], "ACL"),
    (&["upload debt"], "upload backlog"),
    (&["bring home", "brings home", "bringing home", "brought home"], "download to local disks"),
    (&["nothing fits"], "no topic matches"),
    (&["is no name"], "invalid name"),
    (&["store is away"], "store is unavailable"),
    (&["patience"], "timeout"),
];

/// A line that keeps a term, because a released program depends on its text.
struct Exception {
    path: &'static str,
    /// Part of the line.
    text: &'static str,
    reason: &'static str,
}

const EXCEPTIONS: &[Exception] = &[Exception {
    path: "broker/tools/cli/src/link/failback.rs",
    text: "\"copied anew\"",
    reason: "a value in the JSON output of `strandline link failback`",
}];

/// The folders with the crates of the product.
const PRODUCT: [&str; 4] = ["broker", "metadata", "tiering", "transport"];

/// Folders within those crates that are not part of the product.
const NOT_PRODUCT: [&str; 4] = ["tests", "model_test", "fixture", "examples"];

/// One use of a term.
#[derive(Debug, PartialEq)]
struct Finding {
    line: usize,
    term: &'static str,
    better: &'static str,
}

pub(crate) fn check() -> Result<Vec<String>> {
    let mut complaints = Vec::new();
    let mut unused: Vec<&Exception> = EXCEPTIONS.iter().collect();
    for path in workspace::tracked_files()? {
        // Images are not text.
        let Ok(content) = String::from_utf8(std::fs::read(workspace::root().join(&path))?) else {
            continue;
        };
        for Finding { line, term, better } in findings_in_file(&path, &content) {
            let source = content.lines().nth(line - 1).unwrap_or_default();
            if EXCEPTIONS.iter().any(|exception| exception.covers(&path, source)) {
                unused.retain(|exception| !exception.covers(&path, source));
            } else {
                complaints.push(format!("{}:{line} has `{term}`; write: {better}", path.display()));
            }
        }
    }
    for Exception { path, text, reason } in unused {
        complaints.push(format!("remove the unused exception for `{text}` in {path} ({reason})"));
    }
    Ok(complaints)
}

impl Exception {
    fn covers(&self, path: &Path, line: &str) -> bool {
        path == Path::new(self.path) && line.contains(self.text)
    }
}

fn findings_in_file(path: &Path, content: &str) -> Vec<Finding> {
    let has_extension = |wanted: &str| path.extension().is_some_and(|found| found == wanted);
    if has_extension("md")
        || path.starts_with("docs")
        || path.starts_with("broker/capabilities/console/assets")
    {
        return findings(content);
    }
    let is_product = PRODUCT.iter().any(|folder| path.starts_with(folder))
        && !path.iter().any(|part| NOT_PRODUCT.iter().any(|folder| part == *folder));
    if !is_product || !has_extension("rs") {
        return Vec::new();
    }
    let code = code_of(path, content);
    let mut found = findings(&user_text::of_rust(&code));
    // The name of a constant ends up in the comments and messages that explain it.
    for (index, line) in code.lines().enumerate() {
        if line.contains("const ") && line.contains("PATIENCE") {
            found.push(Finding { line: index + 1, term: "PATIENCE", better: "..._TIMEOUT" });
        }
    }
    found
}

/// The terms in `text`, in order. A term may span lines, but no punctuation.
fn findings(text: &str) -> Vec<Finding> {
    let text = text.to_lowercase();
    let words = words(&text);
    let mut found = Vec::new();
    for (at, &(line, first)) in words.iter().enumerate() {
        for &(forms, better) in TERMS {
            for &term in forms.iter().filter(|term| term.starts_with(first)) {
                let following = words[at..].iter().map(|&(_, word)| word);
                if following.take(term.split(' ').count()).eq(term.split(' ')) {
                    found.push(Finding { line, term, better });
                }
            }
        }
    }
    found
}

/// Words with their line numbers. Punctuation appears as an empty word.
fn words(text: &str) -> Vec<(usize, &str)> {
    let is_punctuation = |character: char| !character.is_alphanumeric() && character != '_';
    let mut words = Vec::new();
    for (index, line) in text.lines().enumerate() {
        for chunk in line.split_whitespace() {
            for (position, word) in chunk.split(is_punctuation).enumerate() {
                if position > 0 {
                    words.push((index + 1, ""));
                }
                words.push((index + 1, word));
            }
        }
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    fn terms(path: &str, content: &str) -> Vec<(usize, &'static str)> {
        let found = findings_in_file(Path::new(path), content);
        found.iter().map(|finding| (finding.line, finding.term)).collect()
    }

    #[test]
    fn terms_are_found_in_any_case_and_across_lines() {
        let text = "Access rules (anew).\nClients go\n  on.\n";
        assert_eq!(terms("README.md", text), [(1, "access rules"), (1, "anew"), (2, "go on")]);
    }

    #[test]
    fn parts_of_words_names_and_separate_sentences_are_not_terms() {
        let text =
            "We recommend, for every cargo on board, tier_upload_debt_bytes. Go. On go-on go";
        assert!(terms("README.md", text).is_empty());
    }

    #[test]
    fn only_messages_of_the_product_count_in_rust() {
        let code =
            "// anew\nf(\"nothing fits\");\n#[cfg(test)]\nmod tests {\n    f(\"anew\");\n}\n";
        assert_eq!(terms("broker/tools/cli/src/a.rs", code), [(2, "nothing fits")]);
        for path in ["broker/node/tests/a.rs", "broker/server/src/a_test.rs", "bench/src/a.rs"] {
            assert!(terms(path, code).is_empty(), "{path}");
        }
    }

    #[test]
    fn assets_and_constants_are_checked() {
        assert_eq!(
            terms("broker/capabilities/console/assets/a.js", "'Upload debt'"),
            [(1, "upload debt")]
        );
        assert_eq!(terms("tiering/src/a.rs", "const PATIENCE_MAX: u8 = 1;"), [(1, "PATIENCE")]);
    }

    #[test]
    fn an_exception_covers_only_its_text_in_its_file() {
        let exception = Exception { path: "a.rs", text: "upload debt:", reason: "parsed" };
        assert!(exception.covers(Path::new("a.rs"), "f(\"upload debt: {}\")"));
        assert!(!exception.covers(Path::new("a.rs"), "f(\"the upload debt grows\")"));
        assert!(!exception.covers(Path::new("b.rs"), "f(\"upload debt: {}\")"));
    }
}
