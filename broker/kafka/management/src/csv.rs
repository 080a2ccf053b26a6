//! Cells of CSV files that stay text in a spreadsheet.

/// Characters that start a formula, with their full-width forms.
const FORMULA_STARTS: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];

/// Characters at which a spreadsheet with other regional settings starts a cell, even within quotes.
const BREAKS: [char; 4] = [';', '\t', '\r', '\n'];

/// Any text as a quoted cell. An apostrophe is inserted wherever a formula could start.
pub fn cell(text: &str) -> String {
    let digits = text.strip_prefix('-').unwrap_or(text);
    let is_number = !digits.is_empty() && digits.bytes().all(|c| c.is_ascii_digit() || c == b'.');
    let (mut cell, mut may_start) = ("\"".to_owned(), !is_number);
    for c in text.chars() {
        if may_start && FORMULA_STARTS.contains(&c) {
            cell.push('\'');
        }
        may_start =
            BREAKS.contains(&c) || (may_start && (c.is_whitespace() || c.is_control() || c == '"'));
        cell.extend((c == '"').then_some(c).into_iter().chain([c]));
    }
    cell + "\""
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_formula_can_start() {
        for (text, expected) in [
            ("=1+1", r#""'=1+1""#),
            (" @SUM(A1)", r#"" '@SUM(A1)""#),
            ("-2+3", r#""'-2+3""#),
            ("a;\"=cmd\"\n+1", "\"a;\"\"'=cmd\"\"\n'+1\""),
            ("-12.5", r#""-12.5""#),
            (r#"{"a":-1,"b":"x=y"}"#, r#""{""a"":-1,""b"":""x=y""}""#),
        ] {
            assert_eq!(cell(text), expected);
        }
    }
}
