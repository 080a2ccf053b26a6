//! A difference between the reference and what a reader saw.

use std::fmt::{self, Debug, Display};

#[derive(Debug)]
pub struct Mismatch {
    /// The kind of difference. A shrunk history must show the same one.
    pub rule: &'static str,
    detail: String,
    /// Whether no broker may ever give this answer. Otherwise it may only be behind, and is asked
    /// again.
    pub is_final: bool,
}

impl Mismatch {
    pub fn wrong(rule: &'static str, detail: String) -> Self {
        Self { rule, detail, is_final: true }
    }

    pub fn behind(rule: &'static str, detail: String) -> Self {
        Self { rule, detail, is_final: false }
    }

    pub fn unless_equal<T: PartialEq + Debug>(
        rule: &'static str,
        subject: &str,
        expected: &T,
        found: &T,
    ) -> Result<(), Self> {
        if expected == found {
            return Ok(());
        }
        Err(Self::behind(rule, format!("expected {expected:?}, found {found:?}")).of(subject))
    }

    /// Names what the difference is about.
    pub fn of(mut self, subject: &str) -> Self {
        if !subject.is_empty() {
            self.detail = format!("{subject}: {}", self.detail);
        }
        self
    }

    /// For a reader that may still show an earlier history.
    pub fn for_now(self) -> Self {
        Self { is_final: false, ..self }
    }
}

impl Display for Mismatch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}", self.rule, self.detail)
    }
}

impl std::error::Error for Mismatch {}
