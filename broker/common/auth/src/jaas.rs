//! Login modules as Kafka's settings name them (`sasl.jaas.config`).

use std::collections::BTreeMap;
use std::fmt;

/// `CLASS required NAME="VALUE" ...;`
#[derive(Clone, PartialEq, Eq)]
pub struct LoginModule {
    /// Java's name of the class.
    pub class: String,
    /// Its options; some of them are passwords.
    pub options: BTreeMap<String, String>,
}

impl fmt::Debug for LoginModule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LoginModule").field("class", &self.class).finish_non_exhaustive()
    }
}

impl LoginModule {
    /// Reads one module.
    ///
    /// # Errors
    /// What is missing, without any value.
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        let mut words = Words { rest: text };
        let class = words.next_word().filter(|class| !class.is_empty()).ok_or("no login module")?;
        let flag = words.next_word().unwrap_or_default();
        if !["required", "requisite", "sufficient", "optional"]
            .iter()
            .any(|known| flag.eq_ignore_ascii_case(known))
        {
            return Err("the login module is not followed by `required`");
        }
        let mut options = BTreeMap::new();
        loop {
            if words.take(';') {
                break;
            }
            let name = words
                .next_word()
                .filter(|name| !name.is_empty())
                .ok_or("missing `;` at the end")?;
            if !words.take('=') {
                return Err("an option has no `=`");
            }
            let value = words.next_word().ok_or("a value has no closing quote")?;
            options.insert(name, value);
        }
        if !words.rest.trim().is_empty() {
            return Err("more than one login module");
        }
        Ok(Self { class, options })
    }

    /// The class without its package.
    #[must_use]
    pub fn name(&self) -> &str {
        self.class.rsplit('.').next().unwrap_or_default()
    }
}

/// What is left of the text.
struct Words<'a> {
    rest: &'a str,
}

impl Words<'_> {
    /// Takes `symbol` if it comes next.
    fn take(&mut self, symbol: char) -> bool {
        let rest = self.rest.trim_start().strip_prefix(symbol);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    /// The next word or quoted text; `None` if a quote is not closed.
    fn next_word(&mut self) -> Option<String> {
        self.rest = self.rest.trim_start();
        let quote = self.rest.chars().next().filter(|c| matches!(c, '"' | '\''));
        let Some(quote) = quote else {
            let ends = |c: char| c.is_whitespace() || matches!(c, '=' | ';' | '"' | '\'');
            let (word, rest) = self.rest.split_at(self.rest.find(ends).unwrap_or(self.rest.len()));
            self.rest = rest;
            return Some(word.to_owned());
        };
        let mut text = String::new();
        let mut chars = self.rest.char_indices().skip(1);
        while let Some((at, c)) = chars.next() {
            match c {
                '\\' => text.push(chars.next()?.1),
                _ if c == quote => {
                    self.rest = &self.rest[at + 1..];
                    return Some(text);
                }
                _ => text.push(c),
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn modules_are_read_as_java_does() {
        let text = "org.apache.kafka.common.security.plain.PlainLoginModule required \\\n"
            .replace("\\\n", "\n")
            + r#" username="admin" password = "a;b=\"c\" d" user_alice=plain;"#;
        let module = LoginModule::parse(&text).unwrap();
        assert_eq!(module.name(), "PlainLoginModule");
        let options: Vec<_> =
            module.options.iter().map(|(n, v)| (n.as_str(), v.as_str())).collect();
        let expected =
            [("password", r#"a;b="c" d"#), ("user_alice", "plain"), ("username", "admin")];
        assert_eq!(options, expected);
        assert!(!format!("{module:?}").contains("alice"));
    }

    #[test]
    fn errors_do_not_quote_passwords() {
        for (text, expected) in [
            ("", "no login module"),
            ("M", "required"),
            ("M required", "missing `;`"),
            ("M required password=secret", "missing `;`"),
            ("M required password=\"secret;", "quote"),
            ("M required secret;", "has no `=`"),
            ("M required; N required;", "more than one"),
        ] {
            let error = LoginModule::parse(text).unwrap_err();
            assert!(error.contains(expected) && !error.contains("secret"), "{text}: {error}");
        }
    }
}
