//! Follows the strings and brackets of JSON, byte by byte and without recursion.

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

/// JSON without white space, as the proxy writes it. The partition of a key depends on that.
pub(super) fn compact(json: &str) -> Vec<u8> {
    let mut scanner = Scanner::default();
    let is_kept = |byte: &u8| {
        scanner.step(*byte);
        scanner.is_in_string || !byte.is_ascii_whitespace()
    };
    json.bytes().filter(is_kept).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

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
