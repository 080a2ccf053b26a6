//! Source paths in the code spans of Markdown files must exist.
//!
//! A path may leave out its first folders and `src/`, as in `api/produce.rs`. Capital letters mark a
//! placeholder, as in `level-N`.

use anyhow::Result;
use strandline_harness::workspace;

use super::links::unfenced_lines;

pub(crate) fn check() -> Result<Vec<String>> {
    let files = workspace::tracked_files()?;
    let files: Vec<&str> = files.iter().filter_map(|path| path.to_str()).collect();
    let tree = Tree::new(&files);
    let mut complaints = Vec::new();
    for page in files.iter().filter(|path| path.ends_with(".md")) {
        let text = std::fs::read_to_string(workspace::root().join(page))?;
        for (number, line) in unfenced_lines(&text) {
            for path in line.split('`').filter(|span| tree.lacks(span)) {
                complaints.push(format!("{page}:{number} names `{path}`, which does not exist"));
            }
        }
    }
    Ok(complaints)
}

/// The paths of all files between slashes, with and without `src/`.
struct Tree(Vec<String>);

impl Tree {
    fn new(files: &[&str]) -> Self {
        let paths = files.iter().map(|file| format!("/{file}/"));
        Self(paths.flat_map(|path| [path.replace("/src/", "/"), path]).collect())
    }

    fn lacks(&self, span: &str) -> bool {
        let path = span.trim_start_matches("../");
        let wanted = format!("/{}/", path.trim_end_matches('/'));
        self.is_source_path(path) && !self.0.iter().any(|file| file.contains(&wanted))
    }

    /// Other paths are those of objects, routes and data directories.
    fn is_source_path(&self, path: &str) -> bool {
        let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "_-./".contains(c);
        if !path.chars().all(is_plain) || path.starts_with(['.', '/']) {
            return false;
        }
        let top = path.split_once('/').map(|(top, _)| format!("/{top}/"));
        path.ends_with(".rs")
            || path.ends_with(".facts")
            || path.contains("/src/")
            || top.is_some_and(|top| self.0.iter().any(|file| file.starts_with(&top)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_missing_source_paths_are_reported() {
        let tree = Tree::new(&["broker/server/src/api/produce.rs"]);
        for span in ["produce.rs", "server/api/produce.rs", "broker/server/", "NAME.rs", "v1/tails"]
        {
            assert!(!tree.lacks(span), "{span}");
        }
        for span in ["duce.rs", "api/fetch/read.rs", "broker/client", "server/src/read/"] {
            assert!(tree.lacks(span), "{span}");
        }
    }
}
