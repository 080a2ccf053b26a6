//! Links in Markdown files: the file must exist, and so must the heading that an anchor names.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::Result;
use strandline_harness::workspace;

pub(crate) fn check() -> Result<Vec<String>> {
    let mut complaints = Vec::new();
    for path in workspace::tracked_files()? {
        if !is_markdown(&path) {
            continue;
        }
        let file = workspace::root().join(&path);
        for (line, target) in local_links(&std::fs::read_to_string(&file)?) {
            if let Some(problem) = problem(&file, &target)? {
                complaints
                    .push(format!("{}:{line} links to `{target}`: {problem}", path.display()));
            }
        }
    }
    Ok(complaints)
}

fn is_markdown(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "md")
}

/// Why the link from `file` to `target` is broken, if it is.
fn problem(file: &Path, target: &str) -> Result<Option<&'static str>> {
    let (path, anchor) = target.split_once('#').unwrap_or((target, ""));
    let linked = if path.is_empty() { file.to_owned() } else { file.with_file_name(path) };
    if !linked.exists() {
        return Ok(Some("no such file"));
    }
    if anchor.is_empty() || !is_markdown(&linked) {
        return Ok(None);
    }
    let is_found = anchors(&std::fs::read_to_string(linked)?).contains(anchor);
    Ok((!is_found).then_some("no such heading"))
}

/// The lines outside fenced code blocks, with their numbers.
pub(super) fn unfenced_lines(markdown: &str) -> Vec<(usize, &str)> {
    let mut lines = Vec::new();
    let mut is_fenced = false;
    for (index, line) in markdown.lines().enumerate() {
        if line.trim_start().starts_with("```") {
            is_fenced = !is_fenced;
        } else if !is_fenced {
            lines.push((index + 1, line));
        }
    }
    lines
}

/// Line number and target of every link and image that does not lead to another site.
fn local_links(markdown: &str) -> Vec<(usize, String)> {
    let mut links = Vec::new();
    // A code span can continue on the next line, but not in the next paragraph.
    let mut is_code = false;
    for (number, line) in unfenced_lines(markdown) {
        is_code &= !line.trim().is_empty();
        let mut prose = String::new();
        for character in line.chars() {
            if character == '`' {
                is_code = !is_code;
            } else if !is_code {
                prose.push(character);
            }
        }
        for rest in prose.split("](").skip(1) {
            // A space separates the target from an optional title.
            let target = rest.split([')', ' ']).next().unwrap_or_default();
            if !target.contains("://") && !target.starts_with("mailto:") {
                links.push((number, target.to_owned()));
            }
        }
    }
    links
}

/// The anchors that GitHub gives the headings. Repeated headings get the suffixes `-1`, `-2`, ...
fn anchors(markdown: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for (_, line) in unfenced_lines(markdown) {
        let heading = line.trim_start_matches('#');
        if heading.len() == line.len() || !heading.starts_with(' ') {
            continue;
        }
        let mut slug = heading.trim().to_lowercase().replace(' ', "-");
        slug.retain(|character| character.is_alphanumeric() || matches!(character, '-' | '_'));
        let (mut anchor, mut repeats) = (slug.clone(), 0);
        while !anchors.insert(anchor) {
            repeats += 1;
            anchor = format!("{slug}-{repeats}");
        }
    }
    anchors
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_to_other_sites_and_in_code_are_skipped() {
        let text = "[a](x.md) [b](https://e.org) `[c](no\n.md)` [`d`](#e \"title\")\n\
                    ```\n[f](no.md)\n```\n![g](y.svg)\n";
        let expected = [(1, "x.md"), (2, "#e"), (6, "y.svg")];
        assert_eq!(local_links(text), expected.map(|(line, target)| (line, target.to_owned())));
    }

    #[test]
    fn anchors_follow_the_rules_of_github() {
        let text = "# TLS, users\n## `tier.url`\n## Limits\n### Limits\n```\n# no\n```\n#no\n";
        assert_eq!(Vec::from_iter(anchors(text)), ["limits", "limits-1", "tierurl", "tls-users"]);
    }

    #[test]
    fn missing_files_and_headings_are_reported() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join("sub")).unwrap();
        let file = dir.path().join("sub/a.md");
        std::fs::write(&file, "# Here\n").unwrap();
        std::fs::write(dir.path().join("b.md"), "# Over there\n").unwrap();
        for target in ["#here", "a.md", "../b.md#over-there", "../sub/"] {
            assert_eq!(problem(&file, target).unwrap(), None, "{target}");
        }
        assert_eq!(problem(&file, "b.md").unwrap(), Some("no such file"));
        assert_eq!(problem(&file, "#over-there").unwrap(), Some("no such heading"));
        assert_eq!(problem(&file, "../b.md#here").unwrap(), Some("no such heading"));
    }
}
