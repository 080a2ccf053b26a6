//! Numbers with their nouns, for text that only people read.

use std::fmt::Display;

/// A number with its noun, such as `1 topic` and `2 topics`.
pub fn counted(number: impl Display, noun: &str) -> String {
    let number = number.to_string();
    format!("{number} {noun}{}", if number == "1" { "" } else { "s" })
}
