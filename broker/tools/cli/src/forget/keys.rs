//! Decides which stored keys a text means. No I/O.
//!
//! The text `1234` has the same bytes as the integer 825373492, and nothing in a record says which
//! of them it has. A search may show both, but a deletion must not guess. Nor does it guess whether
//! `{"id":17}` and `{"id": 17}` are one person: to compaction, they are two keys.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};
use strandline_admin::encoding::{Encoding, is_text};
use strandline_schema::{Framed, JsonValue, Part, SchemaId};

use crate::output::printable;

/// The encodings that are tried if the user names none.
const COMMON: [Encoding; 4] = [Encoding::Text, Encoding::Int32, Encoding::Int64, Encoding::Uuid];

/// How the producers have written the keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum KeyEncoding {
    Plain(Encoding),
    Schema,
}

impl KeyEncoding {
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        Encoding::ALL.into_iter().map(Self::Plain).chain([Self::Schema])
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Plain(encoding) => encoding.name(),
            Self::Schema => "schema",
        }
    }
}

/// The user's choice about keys that are equal to the text only as JSON.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum EqualKeys {
    Delete,
    Keep,
}

/// The key of one record.
#[derive(Debug, Clone, Copy)]
pub(super) struct StoredKey<'a> {
    pub(super) bytes: &'a [u8],
    /// The value of the header that names its schema.
    pub(super) header: Option<&'a [u8]>,
    /// Its JSON, if it decodes with a schema.
    pub(super) json: Option<&'a str>,
}

impl StoredKey<'_> {
    fn schema(&self) -> Option<SchemaId> {
        let headers = std::iter::once((Part::Key.header(), self.header));
        self.json.and_then(|_| Framed::read(Part::Key, self.bytes, headers)).map(|framed| framed.id)
    }
}

/// A stored key that the text can mean.
#[derive(Debug)]
pub(super) struct Match {
    pub(super) encoding: KeyEncoding,
    pub(super) bytes: Vec<u8>,
    /// What the bytes are in that encoding.
    pub(super) text: String,
    /// Whether it is equal to the text only as JSON.
    is_respelled: bool,
    /// The partitions that have it, each with the header that names its schema.
    pub(super) partitions: BTreeMap<i32, Option<Vec<u8>>>,
}

impl Match {
    pub(super) fn hex(&self) -> String {
        Encoding::Hex.decode(&self.bytes).unwrap_or_default()
    }

    /// Includes the other meanings of its bytes, by which the user can recognize another person.
    pub(super) fn describe(&self) -> String {
        let other = |encoding: Encoding| {
            let is_other = KeyEncoding::Plain(encoding) != self.encoding
                && (encoding != Encoding::Text || is_text(&self.bytes));
            let text = encoding.decode(&self.bytes).filter(|_| is_other)?;
            Some(format!(", or {text} as {}", encoding.name()))
        };
        let others: String = COMMON.into_iter().filter_map(other).collect();
        let (text, name, hex) = (&self.text, self.encoding.name(), self.hex());
        printable(&format!("{text} as {name} (hex {hex}{others})"))
    }
}

/// Collects the matches of a text, and what all keys of the topic have in common.
#[derive(Debug)]
pub(super) struct KeySearch<'a> {
    text: &'a str,
    /// The value of the text, if it is JSON.
    json: Option<JsonValue>,
    named: Option<KeyEncoding>,
    /// The bytes of the text in each plain encoding that is tried.
    wanted: Vec<(Encoding, Vec<u8>)>,
    matches: BTreeMap<(&'static str, Vec<u8>), Match>,
    are_all_text: bool,
    lengths: BTreeSet<usize>,
    /// The schema of the first key, while all keys have it.
    schema: Option<SchemaId>,
}

impl<'a> KeySearch<'a> {
    pub(super) fn new(text: &'a str, named: Option<KeyEncoding>) -> Result<Self> {
        let encode = |encoding: Encoding| encoding.encode(text).map(|bytes| (encoding, bytes));
        let wanted = match named {
            Some(KeyEncoding::Plain(encoding)) => vec![encode(encoding)?],
            Some(KeyEncoding::Schema) => Vec::new(),
            None => COMMON.into_iter().filter_map(|encoding| encode(encoding).ok()).collect(),
        };
        ensure!(!text.is_empty(), "the key is empty");
        let (matches, lengths) = (BTreeMap::new(), BTreeSet::new());
        let json = JsonValue::parse(text.as_bytes());
        Ok(Self { text, json, named, wanted, matches, are_all_text: true, lengths, schema: None })
    }

    pub(super) fn add(&mut self, partition: i32, key: StoredKey<'_>) {
        let is_first = self.lengths.is_empty();
        self.schema = key.schema().filter(|id| is_first || self.schema == Some(*id));
        self.are_all_text &= key.header.is_none() && is_text(key.bytes);
        self.lengths.insert(key.bytes.len());
        let mut found = |encoding: KeyEncoding, text: String, is_respelled| {
            let bytes = key.bytes.to_vec();
            let entry = self.matches.entry((encoding.name(), bytes.clone()));
            let new = || Match { encoding, bytes, text, is_respelled, partitions: BTreeMap::new() };
            entry.or_insert_with(new).partitions.insert(partition, key.header.map(<[u8]>::to_vec));
        };
        for (encoding, _) in self.wanted.iter().filter(|(_, bytes)| bytes == key.bytes) {
            let text = encoding.decode(key.bytes).unwrap_or_default();
            found(KeyEncoding::Plain(*encoding), text, false);
        }
        let is_equal = |json: &[u8]| self.json.is_some() && JsonValue::parse(json) == self.json;
        if key.bytes != self.text.as_bytes() && is_equal(key.bytes) {
            let text = String::from_utf8_lossy(key.bytes).into_owned();
            found(KeyEncoding::Plain(Encoding::Text), text, true);
        }
        if let Some(json) = key.json {
            let is_exact = json == self.text
                || serde_json::from_str::<String>(json).is_ok_and(|it| it == self.text);
            if is_exact || is_equal(json.as_bytes()) {
                found(KeyEncoding::Schema, json.to_owned(), !is_exact);
            }
        }
    }

    /// The encoding that the user has named, or the one about which the keys leave no doubt.
    ///
    /// Integers always leave doubt: any four or eight bytes are one, so a length proves nothing.
    fn encoding(&self) -> Option<KeyEncoding> {
        let all_have = |length: usize| self.lengths.iter().eq([&length]);
        let decoded = self
            .matches
            .values()
            .filter(|it| it.encoding == KeyEncoding::Schema && !it.is_respelled);
        let may_be_integer = |(encoding, bytes): &(Encoding, Vec<u8>)| {
            matches!(encoding, Encoding::Int32 | Encoding::Int64) && all_have(bytes.len())
        };
        if self.named.is_some() {
            self.named
        } else if self.are_all_text {
            // The bytes of large integers can all be printable.
            (!self.wanted.iter().any(may_be_integer)).then_some(KeyEncoding::Plain(Encoding::Text))
        } else if self.schema.is_some() {
            // A 64-bit integer can begin like a schema id.
            (!all_have(8) && decoded.count() <= 1).then_some(KeyEncoding::Schema)
        } else {
            all_have(16).then_some(KeyEncoding::Plain(Encoding::Uuid))
        }
    }

    /// The keys to delete, and the equal ones that the user has chosen to keep.
    ///
    /// # Errors
    /// If there are none, or they might be those of somebody else.
    pub(super) fn finish(
        self,
        topic: &str,
        choice: Option<EqualKeys>,
    ) -> Result<(Vec<Match>, Vec<Match>)> {
        let encoding = self.encoding();
        let (meant, others): (Vec<_>, Vec<_>) =
            self.matches.into_values().partition(|it| Some(it.encoding) == encoding);
        if !meant.is_empty() {
            return confirmed(meant, choice);
        }
        let absent = match encoding {
            Some(encoding) => format!("no record of {topic} has this key as {}", encoding.name()),
            None => format!("no record of {topic} has this key"),
        };
        ensure!(!others.is_empty(), "{absent}. If it was deleted earlier, omit --key");
        let reason = match encoding {
            Some(_) => absent,
            None => format!("the keys of {topic} do not show how they are encoded"),
        };
        let lines: Vec<_> = others.iter().map(Match::describe).collect();
        anyhow::bail!(
            "nothing was written, because {reason}. These keys match, but may belong to somebody \
             else:\n  {}\nName the encoding that the topic's producers use with --key-encoding",
            lines.join("\n  ")
        )
    }
}

fn confirmed(meant: Vec<Match>, choice: Option<EqualKeys>) -> Result<(Vec<Match>, Vec<Match>)> {
    let is_deleted = |key: &Match| !key.is_respelled || choice == Some(EqualKeys::Delete);
    let (deleted, kept): (Vec<_>, Vec<_>) = meant.into_iter().partition(is_deleted);
    let alternative = if deleted.is_empty() { "" } else { ", or --equal-keys keep to leave them" };
    ensure!(
        kept.is_empty() || (choice.is_some() && !deleted.is_empty()),
        "nothing was written, because these keys are equal to it as JSON, but are written \
         differently:\n  {}\nAdd --equal-keys delete to include them{alternative}",
        kept.iter().map(Match::describe).collect::<Vec<_>>().join("\n  ")
    );
    Ok((deleted, kept))
}

#[cfg(test)]
mod tests {
    use super::*;

    const INT32: Option<KeyEncoding> = Some(KeyEncoding::Plain(Encoding::Int32));

    fn plain(bytes: &[u8]) -> StoredKey<'_> {
        StoredKey { bytes, header: None, json: None }
    }

    fn decoded<'a>(bytes: &'a [u8], json: &'a str) -> StoredKey<'a> {
        StoredKey { bytes, header: None, json: Some(json) }
    }

    /// The keys that would be deleted, in hex.
    fn deleted(text: &str, named: Option<KeyEncoding>, keys: &[StoredKey<'_>]) -> Result<String> {
        let mut search = KeySearch::new(text, named)?;
        keys.iter().for_each(|key| search.add(0, *key));
        Ok(search.finish("t", None)?.0.iter().map(Match::hex).collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn integer_keys_need_their_encoding() {
        let keys = [plain(b"\0\0\0\x05"), plain(b"1234"), plain(b"\0\0\x04\xd2")];
        let refusal = deleted("1234", None, &keys).unwrap_err().to_string();
        assert!(refusal.contains("1234 as int32 (hex 000004d2)"), "{refusal}");
        assert!(refusal.contains("1234 as text (hex 31323334, or 825373492 as int32)"));
        assert_eq!(deleted("1234", INT32, &keys).unwrap(), "000004d2");
        assert!(deleted("ann", INT32, &keys).is_err());
    }

    #[test]
    fn a_single_match_is_no_proof() {
        let keys = [plain(b"\0\0\0\x05"), plain(b"1234")];
        assert!(deleted("1234", None, &keys).is_err());
        assert!(deleted("1234", INT32, &keys).is_err());
    }

    #[test]
    fn text_keys_are_matched_only_as_text() {
        let keys = [plain(b"ann"), plain(b"1234")];
        assert_eq!(deleted("1234", None, &keys).unwrap(), "31323334");
        assert!(deleted("825373492", None, &keys).is_err());
    }

    #[test]
    fn a_number_is_not_matched_as_text_if_all_keys_can_be_integers() {
        assert!(deleted("1234", None, &[plain(b"anne"), plain(b"1234")]).is_err());
        assert!(deleted("12345678", None, &[plain(b"12345678")]).is_err());
        assert_eq!(deleted("anne", None, &[plain(b"anne"), plain(b"1234")]).unwrap(), "616e6e65");
    }

    #[test]
    fn uuids_leave_no_doubt() {
        let keys = [plain(&[0xab; 16]), plain(&[1; 16])];
        let found = deleted("abababab-abab-abab-abab-abababababab", None, &keys);
        assert_eq!(found.unwrap(), "ab".repeat(16));
    }

    #[test]
    fn one_schema_leaves_no_doubt_unless_the_keys_can_be_integers() {
        let long = decoded(b"\0\0\0\0\x01\x80\x80\x01", "8192");
        assert!(deleted("8192", None, &[long]).is_err());
        let keys = [long, decoded(b"\0\0\0\0\x01\x02", "1")];
        assert_eq!(deleted("8192", None, &keys).unwrap(), "0000000001808001");
        assert!(deleted("8192", None, &[plain(b"ann"), keys[0], keys[1]]).is_err());
    }

    #[test]
    fn several_schemas_need_the_option() {
        let [old, new] =
            [b"\0\0\0\0\x01\x02a", b"\0\0\0\0\x02\x02a"].map(|it| decoded(it, "\"a\""));
        assert!(deleted("a", None, &[old, new]).is_err());
        let found = deleted("a", Some(KeyEncoding::Schema), &[old, new]);
        assert_eq!(found.unwrap(), "00000000010261 00000000020261");
    }

    #[test]
    fn keys_that_are_equal_as_json_are_deleted_only_by_choice() {
        let exact = r#"{"a":"é","id":17}"#;
        let equal = [r#"{"a": "é", "id": 17}"#, r#"{"id":1.70e1,"a":"\u00e9"}"#];
        let all = [equal[0], exact, r#"{"a":"é","id":17.0000000000000000001}"#, equal[1]];
        for prefix in ["", "\0\0\0\0\x01"] {
            let texts = |stored: &[&str], choice| {
                let mut search = KeySearch::new(exact, None)?;
                for json in stored {
                    let bytes = format!("{prefix}{json}").into_bytes();
                    let json = (!prefix.is_empty()).then_some(*json);
                    search.add(0, StoredKey { bytes: &bytes, header: None, json });
                }
                let (deleted, kept) = search.finish("t", choice)?;
                anyhow::Ok(
                    [deleted, kept].map(|keys| Vec::from_iter(keys.into_iter().map(|it| it.text))),
                )
            };
            let refusal = texts(&all, None).unwrap_err().to_string();
            assert!(equal.iter().all(|key| refusal.contains(key)), "{refusal}");
            assert_eq!(texts(&all, Some(EqualKeys::Keep)).unwrap(), [&[exact][..], &equal]);
            assert_eq!(
                texts(&all, Some(EqualKeys::Delete)).unwrap()[0],
                [equal[0], exact, equal[1]]
            );
            let refusal = texts(&equal, Some(EqualKeys::Keep)).unwrap_err().to_string();
            assert!(refusal.contains("--equal-keys delete"), "{refusal}");
        }
    }

    #[test]
    fn a_key_with_its_schema_in_a_header_is_not_text() {
        let key = StoredKey { bytes: b"0", header: Some(b"\0\0\0\0\x01"), json: Some("24") };
        assert!(deleted("0", None, &[key]).is_err());
        assert_eq!(deleted("24", None, &[key]).unwrap(), "30");
    }
}
