//! Names and patterns on the command line.

use anyhow::{Result, ensure};
use strandline_settings::NamePattern;

/// What the names refer to, for error messages.
#[derive(Debug, Clone, Copy)]
pub(super) enum NameKind {
    Topic,
    LinkedTopic,
    Group,
}

impl NameKind {
    fn no_match(self, pattern: &str) -> String {
        let (noun, command) = match self {
            Self::Topic => ("topic", "topic list"),
            Self::LinkedTopic => ("linked topic", "link status"),
            Self::Group => ("group", "group list"),
        };
        format!("no {noun} matches `{pattern}`; list {noun}s with `strandline {command}`")
    }
}

/// Whether a name contains a wildcard.
pub(super) fn is_pattern(name: &str) -> bool {
    name.contains(['*', '?'])
}

/// The names that `wanted` selects, see [`select`]. `existing` is called only if there is a
/// pattern.
pub(super) async fn expand(
    kind: NameKind,
    wanted: &[String],
    existing: impl AsyncFnOnce() -> Result<Vec<String>>,
) -> Result<Vec<String>> {
    if wanted.iter().any(|name| is_pattern(name)) {
        select(kind, wanted, &existing().await?)
    } else {
        Ok(wanted.to_vec())
    }
}

/// The names in `existing` that `wanted` selects, in order and without duplicates. In a pattern,
/// `*` matches any text and `?` any character. A plain name that does not exist is kept, so that
/// the broker can report it.
///
/// # Errors
/// If a pattern matches nothing.
pub(super) fn select(
    kind: NameKind,
    wanted: &[String],
    existing: &[String],
) -> Result<Vec<String>> {
    let mut selected: Vec<String> = Vec::new();
    for name in wanted {
        let found: Vec<&String> = if !is_pattern(name) || existing.contains(name) {
            vec![name]
        } else {
            let pattern = NamePattern::new(name)?;
            existing.iter().filter(|existing| pattern.matches(existing)).collect()
        };
        ensure!(!found.is_empty(), kind.no_match(name));
        for name in found {
            if !selected.contains(name) {
                selected.push(name.clone());
            }
        }
    }
    Ok(selected)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selected(wanted: &[&str], existing: &[&str]) -> Result<Vec<String>> {
        let owned =
            |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        select(NameKind::Topic, &owned(wanted), &owned(existing))
    }

    #[test]
    fn patterns_select_each_name_once() {
        let existing = ["logs-a", "logs-b", "logs.b", "x*", "xyz"];
        assert_eq!(selected(&["logs-*", "logs-a"], &existing).unwrap(), ["logs-a", "logs-b"]);
        assert_eq!(selected(&["logs.*"], &existing).unwrap(), ["logs.b"]);
        assert_eq!(selected(&["x?z", "new"], &existing).unwrap(), ["xyz", "new"]);
        assert_eq!(selected(&["x*"], &existing).unwrap(), ["x*"], "a group with that id");
        assert_eq!(
            selected(&["z*"], &existing).unwrap_err().to_string(),
            "no topic matches `z*`; list topics with `strandline topic list`"
        );
    }
}
