//! Follows the strings and brackets of JSON, byte by byte and without recursion.

use crate::response::push_json;

#[derive(Debug, Default)]
pub(super) struct Scanner {
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
}

impl Scanner {
    /// Returns whether `byte` closes an outermost object or list.
    pub(super) fn step(&mut self, byte: u8) -> bool {
        match byte {
            _ if self.is_escaped => self.is_escaped = false,
            b'"' => self.is_in_string = !self.is_in_string,
            _ if self.is_in_string => self.is_escaped = byte == b'\\',
            b'{' | b'[' => self.depth += 1,
            b'}' | b']' => {
                self.depth = self.depth.saturating_sub(1);
                return self.depth == 0;
            }
            _ => {}
        }
        false
    }
}

/// JSON without white space and needless escapes, so that a key has the same bytes and the same
/// partition however a client spells it.
pub(super) fn compact(json: &str) -> Vec<u8> {
    let mut scanner = Scanner::default();
    let mut out = Vec::with_capacity(json.len());
    let mut start = 0;
    for (at, byte) in json.bytes().enumerate() {
        let was_in_string = scanner.is_in_string;
        scanner.step(byte);
        match (was_in_string, scanner.is_in_string) {
            (false, true) => start = at,
            (true, false) => match serde_json::from_str::<String>(&json[start..=at]) {
                Ok(text) => push_json(&mut out, &text),
                // Half of a surrogate pair has no other spelling.
                Err(_) => out.extend_from_slice(&json.as_bytes()[start..=at]),
            },
            (false, false) if !byte.is_ascii_whitespace() => out.push(byte),
            _ => {}
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_string_has_one_spelling() {
        assert_eq!(compact(r#"["\u00fc\/", "\ud800"]"#), r#"["ü/","\ud800"]"#.as_bytes());
    }

    #[test]
    fn strings_hide_brackets_and_keep_their_spaces() {
        let json = r#"{"a \"}": [1.10, {}], "b": "\\"}"#;
        assert_eq!(compact(json), br#"{"a \"}":[1.10,{}],"b":"\\"}"#);
        let mut scanner = Scanner::default();
        let twice = json.repeat(2).into_bytes();
        let ends: Vec<_> = (1..=twice.len()).filter(|end| scanner.step(twice[end - 1])).collect();
        assert_eq!(ends, [json.len(), twice.len()]);
    }
}
