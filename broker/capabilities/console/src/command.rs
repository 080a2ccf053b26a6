//! Commands that do what a page does, quoted for a shell.

use std::fmt::{self, Write as _};

#[derive(Debug, Clone)]
pub(crate) struct Command {
    name: String,
    arguments: Vec<String>,
    options: String,
    input: Option<String>,
}

impl Command {
    /// `name` is ours, such as `topic create`.
    pub(crate) fn new(name: &str) -> Self {
        Self::other(&format!("strandline {name}"))
    }

    /// Another program.
    pub(crate) fn other(name: &str) -> Self {
        Self { name: name.to_owned(), arguments: Vec::new(), options: String::new(), input: None }
    }

    pub(crate) fn argument(mut self, text: &str) -> Self {
        self.arguments.push(text.to_owned());
        self
    }

    pub(crate) fn flag(mut self, name: &str) -> Self {
        let _ = write!(self.options, " {name}");
        self
    }

    pub(crate) fn option(self, name: &str, value: &str) -> Self {
        // Apart from its name, such a value would be taken for an option.
        let separator = if value.starts_with('-') { '=' } else { ' ' };
        self.flag(&format!("{name}{separator}{}", quoted(value)))
    }

    /// An option that is left out if it is empty.
    pub(crate) fn optional(self, name: &str, value: &str) -> Self {
        if value.is_empty() { self } else { self.option(name, value) }
    }

    /// A line for its standard input.
    pub(crate) fn input(self, line: String) -> Self {
        Self { input: Some(line), ..self }
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(line) = &self.input {
            write!(f, "printf '%s\\n' {} | ", quoted(line))?;
        }
        let Self { name, options, .. } = self;
        let arguments: String =
            self.arguments.iter().map(|text| format!(" {}", quoted(text))).collect();
        if self.arguments.iter().any(|text| text.starts_with('-')) {
            write!(f, "{name}{options} --{arguments}")
        } else {
            write!(f, "{name}{arguments}{options}")
        }
    }
}

/// One word of a shell.
fn quoted(text: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "_-.,:/@=+".contains(c);
    if !text.is_empty() && !text.starts_with('=') && text.chars().all(is_plain) {
        return text.to_owned();
    }
    if !text.contains(char::is_control) {
        return format!("'{}'", text.replace('\'', r"'\''"));
    }
    // A terminal acts on control characters when they are pasted, whatever the quotes.
    let mut word = "$'".to_owned();
    for byte in text.bytes() {
        let _ = match byte {
            b' '..=b'~' if !br"'\!".contains(&byte) => write!(word, "{}", char::from(byte)),
            _ => write!(word, "\\x{byte:02x}"),
        };
    }
    word + "'"
}
