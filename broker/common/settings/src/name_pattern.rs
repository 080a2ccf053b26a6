//! Wildcard patterns for names.

use regex::Regex;

/// A name, or a pattern in which `*` is any text and `?` any character.
#[derive(Debug, Clone)]
pub struct NamePattern {
    text: String,
    regex: Regex,
}

impl NamePattern {
    /// The pattern that a user has written.
    ///
    /// # Errors
    /// If it is too long.
    pub fn new(text: &str) -> Result<Self, regex::Error> {
        let escaped = regex::escape(text).replace(r"\*", ".*").replace(r"\?", ".");
        Ok(Self { text: text.to_owned(), regex: Regex::new(&format!("^{escaped}$"))? })
    }

    /// As it was written.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// The only name that it matches, if it has no wildcard.
    pub fn as_name(&self) -> Option<&str> {
        (!self.text.contains(['*', '?'])).then_some(&self.text)
    }

    /// Whether the pattern matches `name`.
    pub fn matches(&self, name: &str) -> bool {
        self.regex.is_match(name)
    }
}

impl PartialEq for NamePattern {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for NamePattern {}
