//! Rewrites what Java's parsers accept, but the specification does not, without changing its
//! meaning. The stored text stays as it was sent.

use serde_json::Value;

/// The keywords whose values are data, and those that have subschemas by name.
const DATA: [&str; 4] = ["const", "default", "enum", "examples"];
const NAMED: [&str; 6] =
    ["$defs", "definitions", "dependencies", "dependentSchemas", "patternProperties", "properties"];

pub(super) fn repair(schema: &mut Value) {
    let members = match schema {
        Value::Array(schemas) => return schemas.iter_mut().for_each(repair),
        Value::Object(members) => members,
        _ => return,
    };
    members.retain(|keyword, value| match &**keyword {
        "required" => value.as_array().is_none_or(|names| !names.is_empty()),
        "examples" => value.is_array(),
        _ => true,
    });
    for (keyword, value) in members {
        match (&**keyword, value) {
            ("$ref", Value::String(uri)) => *uri = escaped_uri(uri),
            ("pattern", Value::String(pattern)) => *pattern = escaped_pattern(pattern),
            (keyword, Value::Object(named)) if NAMED.contains(&keyword) => {
                named.values_mut().for_each(repair);
                if keyword == "patternProperties" {
                    let all = std::mem::take(named).into_iter();
                    named.extend(all.map(|(pattern, of)| (escaped_pattern(&pattern), of)));
                }
            }
            (keyword, value) if !DATA.contains(&keyword) => repair(value),
            _ => {}
        }
    }
}

pub(super) fn escaped_uri(uri: &str) -> String {
    let escape = |byte: u8| match byte.is_ascii_graphic() {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    uri.bytes().map(escape).collect()
}

/// In `[\w-.]`, the hyphen cannot form a range, and so stands for itself.
fn escaped_pattern(pattern: &str) -> String {
    let is_class = |text: &str| {
        matches!(text.as_bytes(), [b'\\', b'd' | b'D' | b's' | b'S' | b'w' | b'W', ..])
    };
    let (mut out, mut rest) = (String::new(), pattern);
    let (mut in_brackets, mut follows_class) = (false, false);
    while let Some(first) = rest.chars().next() {
        let length = rest.chars().take(if first == '\\' { 2 } else { 1 }).map(char::len_utf8).sum();
        let (token, after) = rest.split_at(length);
        if first == '-' && in_brackets && (follows_class || is_class(after)) {
            out.push('\\');
        }
        out.push_str(token);
        in_brackets = first == '[' || (in_brackets && first != ']');
        (follows_class, rest) = (is_class(token), after);
    }
    out
}

#[cfg(test)]
mod tests {
    use crate::{Format, Schema};

    #[test]
    fn schemas_that_java_accepts_keep_their_meaning() {
        for (text, valid, invalid) in [
            (r#"{"pattern": "^[\\w-.]+@[+-\\d]$"}"#, r#""a-b.c@-""#, r#""a,b@1""#),
            (
                r##"{"items": {"$ref": "#/definitions/Größe"}, "definitions": {"Größe": {"type": "null"}}}"##,
                "[null]",
                "[1]",
            ),
            (
                r#"{"$schema": "http://json-schema.org/draft-04/schema#", "type": "object", "required": []}"#,
                "{}",
                "1",
            ),
            (
                r#"{"properties": {"examples": {"type": "string", "examples": "a"}}}"#,
                "{}",
                r#"{"examples": 1}"#,
            ),
            (r#"{"const": {"required": []}}"#, r#"{"required": []}"#, "{}"),
        ] {
            let schema = Schema::parse(Format::Json, text, &[]).unwrap();
            let accepts = |json: &str| schema.encode(1, None, json.as_bytes()).is_ok();
            assert!(accepts(valid) && !accepts(invalid), "{text}");
        }
    }
}
