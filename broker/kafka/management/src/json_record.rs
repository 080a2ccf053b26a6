//! Records as lines of JSON, from which the same records can be made again.
//!
//! Bytes that are UTF-8 are strings, all others `{"base64": "..."}`. On input, any other
//! JSON stands for its own text.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::RawValue;
use strandline_protocol::record_batch::RecordView;

/// A record. The offset is informational; the partition is used when the record is produced again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct JsonRecord {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partition: Option<i32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub offset: Option<i64>,
    /// In ms since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timestamp: Option<i64>,
    #[serde(default)]
    pub key: Option<Data>,
    /// Null is a tombstone. The field is required, so that omitting it cannot delete a key by
    /// accident.
    #[serde(deserialize_with = "Option::deserialize")]
    pub value: Option<Data>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub headers: Vec<(Data, Option<Data>)>,
    /// Producing a record with this mark again would commit it, so it is left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transaction: Option<Uncommitted>,
}

/// Why consumers with `isolation.level=read_committed` do not get a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Uncommitted {
    Aborted,
    /// Its transaction or an earlier one is still open.
    Pending,
}

/// Bytes in JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum Data {
    Text(String),
    Bytes {
        #[serde(serialize_with = "as_base64")]
        base64: Vec<u8>,
    },
}

impl Data {
    #[inline]
    pub fn new(bytes: &[u8]) -> Self {
        match std::str::from_utf8(bytes) {
            Ok(text) => Self::Text(text.to_owned()),
            Err(_) => Self::Bytes { base64: bytes.to_vec() },
        }
    }

    #[inline]
    pub fn into_bytes(self) -> Vec<u8> {
        match self {
            Self::Text(text) => text.into_bytes(),
            Self::Bytes { base64 } => base64,
        }
    }
}

impl JsonRecord {
    #[inline]
    pub fn new(partition: i32, record: &RecordView<'_>) -> Self {
        let headers = record.headers().map(|(key, value)| (Data::new(key), value.map(Data::new)));
        Self {
            partition: Some(partition),
            offset: Some(record.offset),
            timestamp: Some(record.timestamp),
            key: record.key.map(Data::new),
            value: record.value.map(Data::new),
            headers: headers.collect(),
            transaction: None,
        }
    }
}

impl<'de> Deserialize<'de> for Data {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Encoded {
            base64: String,
        }
        let json = <&RawValue>::deserialize(from)?.get();
        if let Some(text) = json.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
            return match text.contains('\\') {
                true => serde_json::from_str(json).map(Self::Text).map_err(D::Error::custom),
                false => Ok(Self::Text(text.to_owned())),
            };
        }
        // A failed attempt builds an error message, which takes longer than reading the record.
        let fields = json.strip_prefix('{').unwrap_or_default();
        if fields.trim_ascii_start().starts_with("\"base64\"")
            && let Ok(encoded) = serde_json::from_str::<Encoded>(json)
        {
            let base64 = BASE64_STANDARD.decode(encoded.base64).map_err(D::Error::custom)?;
            return Ok(Self::Bytes { base64 });
        }
        Ok(Self::Text(json.to_owned()))
    }
}

fn as_base64<S: Serializer>(bytes: &[u8], to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(&BASE64_STANDARD.encode(bytes))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn bytes() -> impl Strategy<Value = Vec<u8>> {
        prop_oneof![any::<String>().prop_map(String::into_bytes), any::<Vec<u8>>()]
    }

    proptest! {
           #[test]
           fn all_bytes_come_back(
               key in prop::option::of(bytes()),
               value in prop::option::of(bytes()),
               headers in prop::collection::vec((bytes(), prop::option::of(bytes())), 0..4),
               timestamp in any::<i64>(),
           ) {
               let data = |bytes: &Vec<u8>| Data::new(bytes);
               let record = JsonRecord {
    transaction: None,
                   partition: Some(1),
                   offset: Some(2),
                   timestamp: Some(timestamp),
                   key: key.as_ref().map(data),
                   value: value.as_ref().map(data),
                   headers: headers.iter().map(|(k, v)| (data(k), v.as_ref().map(data))).collect(),
               };
               let line = serde_json::to_string(&record).unwrap();
               prop_assert!(!line.contains('\n'));
               let read: JsonRecord = serde_json::from_str(&line).unwrap();
               prop_assert_eq!(&read, &record);
               prop_assert_eq!(read.key.map(Data::into_bytes), key);
               prop_assert_eq!(read.value.map(Data::into_bytes), value);
           }
       }

    #[test]
    fn json_other_than_a_string_stands_for_its_text() {
        for json in [r#"{"n":1.10,"a":[]}"#, "12", "true", r#"["AA=="]"#, r#"{"base64":"","n":1}"#]
        {
            let record: JsonRecord =
                serde_json::from_str(&format!(r#"{{"value": {json}}}"#)).unwrap();
            assert_eq!(record.value, Some(Data::Text(json.to_owned())));
        }
        assert!(serde_json::from_str::<JsonRecord>(r#"{"value": {"base64": "?"}}"#).is_err());
    }

    #[test]
    fn a_forgotten_value_deletes_nothing() {
        let read = serde_json::from_str::<JsonRecord>;
        assert!(read(r#"{"key": "k", "value": null}"#).unwrap().value.is_none());
        assert!(read(r#"{"key": "k"}"#).unwrap_err().to_string().contains("value"));
        assert!(read(r#"{"key": "k", "vaule": "v"}"#).is_err());
    }
}
