//! Makes text safe for a terminal. Tenants, clients and other clusters choose the names in it.

use std::borrow::Cow;
use std::fmt::Write as _;

/// Escapes every character that a terminal would act on, except tabs and line ends. JSON keeps its
/// value.
pub fn escaped(text: &str) -> Cow<'_, str> {
    let is_active = |(at, character): &(usize, char)| match character {
        '\n' | '\t' => false,
        '\r' => !text[*at..].starts_with("\r\n"),
        // These reverse the order in which the rest of a line is shown.
        '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => true,
        _ => character.is_control(),
    };
    let (mut out, mut copied) = (String::new(), 0);
    for (at, character) in text.char_indices().filter(is_active) {
        out.push_str(&text[copied..at]);
        copied = at + character.len_utf8();
        // Writing to a string cannot fail. Only those above the space can occur in JSON.
        let _ = match character {
            ..' ' => write!(out, "{}", character.escape_default()),
            _ => write!(out, "\\u{:04x}", u32::from(character)),
        };
    }
    if copied == 0 { text.into() } else { (out + &text[copied..]).into() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_tabs_and_line_ends_reach_the_terminal() {
        assert_eq!(escaped("grün\t日本\r\n\n"), "grün\t日本\r\n\n");
        assert_eq!(
            escaped("a\x1b[2J\rb\x08\x7f\u{9b}\u{202e}c"),
            r"a\u{1b}[2J\rb\u{8}\u007f\u009b\u202ec"
        );
    }

    #[test]
    fn json_keeps_its_value() {
        let name = "\\\u{9b}\x1b\x7f\r\u{2066}";
        let json = serde_json::to_string(name).unwrap();
        assert!(escaped(&json).chars().all(|character| character.is_ascii_graphic()));
        assert_eq!(serde_json::from_str::<String>(&escaped(&json)).unwrap(), name);
    }
}
