//! Values that come from the environment or from a file.

use std::fs::File;

use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use strandline_admin_api::Secret;

use crate::Declaration;

/// Enough for a bundle of certificates.
const BYTES_MAX: u64 = 1 << 20;

const EXPECTED: &str = "a secret must be {env: NAME} or {file: PATH}";

#[derive(Debug)]
pub(crate) enum SecretSource {
    Env(String),
    File(PathBuf),
}

/// A value that may be a secret.
#[derive(Debug)]
pub(crate) enum TextOrSecret {
    Text(String),
    Secret(SecretSource),
}

impl SecretSource {
    /// The password that a user should have. An initial one is not read once the user exists.
    pub(crate) fn choose<'a>(
        password: Option<&'a Self>,
        initial: Option<&'a Self>,
        exists: bool,
    ) -> Result<Option<&'a Self>, &'static str> {
        match (password, initial) {
            (Some(_), Some(_)) => Err("give either `password` or `initial_password`"),
            _ => Ok(password.or_else(|| initial.filter(|_| !exists))),
        }
    }

    /// The secret without a byte order mark and a final line break. `line` is where the file names it.
    pub(crate) fn read(&self, file: &Declaration, line: u64) -> Result<Secret> {
        self.text(file).map(Secret).map_err(|error| file.error(line, error))
    }

    fn text(&self, file: &Declaration) -> Result<String> {
        let text = match self {
            Self::Env(name) => std::env::var(name)
                .ok()
                .with_context(|| format!("the environment variable {name} is not set"))?,
            Self::File(path) => {
                let path = file.directory().join(path);
                File::open(&path)
                    .and_then(|opened| strandline_text::read_from(opened, BYTES_MAX))
                    .with_context(|| format!("cannot read {}", path.display()))?
            }
        };
        let text = text.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']);
        ensure!(!text.is_empty(), "the secret is empty");
        Ok(text.to_owned())
    }

    fn of(value: &Value) -> Option<Self> {
        let fields = value.as_object().filter(|fields| fields.len() == 1)?;
        let text = |name: &str| fields.get(name)?.as_str().map(str::to_owned);
        text("env").map(Self::Env).or_else(|| Some(Self::File(text("file")?.into())))
    }
}

impl TextOrSecret {
    pub(crate) fn read(&self, file: &Declaration, line: u64) -> Result<Secret> {
        match self {
            Self::Text(text) => Ok(Secret(text.clone())),
            Self::Secret(source) => source.read(file, line),
        }
    }
}

impl Default for TextOrSecret {
    fn default() -> Self {
        Self::Text(String::new())
    }
}

// Derived code would repeat an unexpected value in its error.
impl<'de> Deserialize<'de> for SecretSource {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::of(&Value::deserialize(deserializer)?).ok_or_else(|| D::Error::custom(EXPECTED))
    }
}

impl<'de> Deserialize<'de> for TextOrSecret {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match Value::deserialize(deserializer)? {
            Value::String(text) => Ok(Self::Text(text)),
            value @ (Value::Bool(_) | Value::Number(_)) => Ok(Self::Text(value.to_string())),
            value => {
                SecretSource::of(&value).map(Self::Secret).ok_or_else(|| D::Error::custom(EXPECTED))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_read_as_editors_save_it_and_next_to_the_declaration() {
        let dir = tempfile::tempdir().unwrap();
        let file = Declaration::parse(&dir.path().join("f.yaml"), "users: {}").unwrap();
        let source = SecretSource::File("password".into());
        for content in [" a b", " a b\n", "\u{feff} a b\r\n"] {
            std::fs::write(dir.path().join("password"), content).unwrap();
            assert_eq!(source.read(&file, 7).unwrap().0, " a b");
        }
        std::fs::write(dir.path().join("password"), "\n").unwrap();
        assert!(
            source
                .read(&file, 7)
                .unwrap_err()
                .to_string()
                .ends_with("f.yaml:7: the secret is empty")
        );
        let endless = SecretSource::File("/dev/zero".into()).read(&file, 7).unwrap_err();
        assert!(endless.to_string().contains("larger than 1 MiB"));
    }
}
