//! Regular expressions that Kafka clients and tools send.

use regex::{Error, Regex, RegexBuilder};

/// Compiles a pattern that must match a whole string, like Java's `Matcher::matches`.
///
/// As in Java, `\d`, `\s`, `\w` and `\b` refer to ASCII only. Their Unicode versions would also
/// make a pattern such as `\w{1,64}` exceed a small `size_limit`.
///
/// # Errors
/// If the pattern is invalid, or needs more than `size_limit` bytes when it is compiled.
pub fn whole_match_regex(pattern: &str, size_limit: usize) -> Result<Regex, Error> {
    let pattern = format!("^(?:{})$", with_ascii_classes(pattern));
    RegexBuilder::new(&pattern).size_limit(size_limit).build()
}

pub(crate) fn with_ascii_classes(pattern: &str) -> String {
    let mut out = String::with_capacity(pattern.len());
    let mut chars = pattern.chars();
    while let Some(c) = chars.next() {
        if c != '\\' {
            out.push(c);
            continue;
        }
        match chars.next() {
            Some('d') => out.push_str("[[:digit:]]"),
            Some('D') => out.push_str("[[:^digit:]]"),
            Some('s') => out.push_str("[[:space:]]"),
            Some('S') => out.push_str("[[:^space:]]"),
            Some('w') => out.push_str("[[:word:]]"),
            Some('W') => out.push_str("[[:^word:]]"),
            Some('b') => out.push_str(r"(?-u:\b)"),
            other => out.extend(std::iter::once(c).chain(other)),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_whole_strings_with_ascii_classes() {
        for (pattern, text, expected) in [
            (r"[\w.-]{1,200}", "app-1.a", true),
            (r"\w", "é", false),
            (r"\W.", "éé", true),
            (r"a\b-\d", "a-1", true),
            (r"\\d", r"\d", true),
            ("a|b", "ab", false),
        ] {
            let regex = whole_match_regex(pattern, 1 << 20).unwrap();
            assert_eq!(regex.is_match(text), expected, "{pattern}");
        }
    }
}
