//! The plain encodings of keys and values: text, and what Kafka's serializers for integers write.

use std::fmt::Write as _;

use anyhow::{Context as _, Result, ensure};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Encoding {
    Text,
    /// Big-endian, as `IntegerSerializer` and `LongSerializer` write them.
    Int32,
    Int64,
    /// Its 16 bytes.
    Uuid,
    Hex,
}

impl Encoding {
    pub const ALL: [Self; 5] = [Self::Text, Self::Int32, Self::Int64, Self::Uuid, Self::Hex];

    pub fn name(self) -> &'static str {
        match self {
            Self::Text => "text",
            Self::Int32 => "int32",
            Self::Int64 => "int64",
            Self::Uuid => "uuid",
            Self::Hex => "hex",
        }
    }

    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|encoding| encoding.name() == name)
    }

    /// The most likely encoding. Nothing in a record says which one it has, so whatever shows the
    /// result should name the encoding too.
    pub fn guess(bytes: &[u8]) -> Self {
        match bytes.len() {
            _ if is_text(bytes) => Self::Text,
            4 => Self::Int32,
            8 => Self::Int64,
            16 => Self::Uuid,
            _ => Self::Hex,
        }
    }

    /// `None` if the bytes cannot have this encoding.
    pub fn decode(self, bytes: &[u8]) -> Option<String> {
        let hex = || {
            bytes.iter().fold(String::new(), |mut text, byte| {
                let _ = write!(text, "{byte:02x}");
                text
            })
        };
        Some(match self {
            Self::Text => str::from_utf8(bytes).ok()?.to_owned(),
            Self::Int32 => i32::from_be_bytes(bytes.try_into().ok()?).to_string(),
            Self::Int64 => i64::from_be_bytes(bytes.try_into().ok()?).to_string(),
            Self::Uuid => {
                let hex = (bytes.len() == 16).then(hex)?;
                [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
            }
            Self::Hex => hex(),
        })
    }

    pub fn encode(self, text: &str) -> Result<Vec<u8>> {
        let invalid = || format!("the text is not valid as {}", self.name());
        match self {
            Self::Text => Ok(text.into()),
            Self::Int32 => {
                Ok(text.trim().parse::<i32>().with_context(invalid)?.to_be_bytes().into())
            }
            Self::Int64 => {
                Ok(text.trim().parse::<i64>().with_context(invalid)?.to_be_bytes().into())
            }
            Self::Uuid | Self::Hex => {
                let digits = text.chars().filter(|c| !c.is_ascii_whitespace() && *c != '-');
                let digits: Option<Vec<u8>> =
                    digits.map(|c| c.to_digit(16)?.try_into().ok()).collect();
                let digits = digits.with_context(invalid)?;
                let is_whole =
                    if self == Self::Uuid { digits.len() == 32 } else { digits.len() % 2 == 0 };
                ensure!(is_whole, invalid());
                Ok(digits.chunks(2).map(|pair| pair[0] << 4 | pair[1]).collect())
            }
        }
    }
}

/// The text of bytes that look like an integer or a UUID.
pub fn number_or_uuid(bytes: &[u8]) -> Option<String> {
    let guess = matches!(bytes.len(), 4 | 8 | 16).then(|| Encoding::guess(bytes));
    guess.filter(|encoding| *encoding != Encoding::Text)?.decode(bytes)
}

pub fn has_controls(text: &str) -> bool {
    text.contains(|c: char| c.is_control() && !c.is_ascii_whitespace())
}

pub fn is_text(bytes: &[u8]) -> bool {
    str::from_utf8(bytes).is_ok_and(|text| !has_controls(text))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_guessed_text_gives_the_same_bytes(bytes in prop::collection::vec(any::<u8>(), 0..18)) {
            let encoding = Encoding::guess(&bytes);
            prop_assert_eq!(encoding.encode(&encoding.decode(&bytes).unwrap()).unwrap(), bytes);
        }
    }

    #[test]
    fn integers_and_uuids_are_recognized() {
        assert_eq!(number_or_uuid(&42_i64.to_be_bytes()).as_deref(), Some("42"));
        assert_eq!(number_or_uuid(&(-7_i32).to_be_bytes()).as_deref(), Some("-7"));
        let uuid = "123e4567-e89b-12d3-a456-426614174000";
        assert_eq!(number_or_uuid(&Encoding::Uuid.encode(uuid).unwrap()).as_deref(), Some(uuid));
        assert_eq!(number_or_uuid(b"kelp"), None);
    }
}
