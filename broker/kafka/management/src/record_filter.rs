//! Selects records by what they contain.

use std::collections::BTreeSet;
use std::ops::Range;

use anyhow::{Context as _, Result};
use regex::bytes::{Regex, RegexBuilder};
use strandline_protocol::record_batch::RecordView;

use crate::condition::Condition;
use crate::encoding::Encoding;
use crate::partitioner;

/// What a user has asked for. Empty texts select everything.
#[derive(Debug, Clone, Copy, Default)]
pub struct Criteria<'a> {
    /// The whole key: as text, as an integer or as a UUID.
    pub key: Option<&'a str>,
    pub key_contains: &'a str,
    pub value_contains: &'a str,
    /// `NAME`, or `NAME=TEXT`.
    pub header: &'a str,
    /// A [`Condition`].
    pub condition: &'a str,
    /// This applies to everything but the whole key and the names of fields and headers.
    pub ignores_case: bool,
}

/// Criteria that a record must all meet.
#[derive(Debug, Clone, Default)]
pub struct RecordFilter {
    /// The ways in which the whole key can be encoded; none if any key will do.
    keys: Vec<Vec<u8>>,
    key: Option<Regex>,
    value: Option<Regex>,
    /// The whole name, and a part of the value.
    header: Option<(String, Option<Regex>)>,
    condition: Option<Condition>,
    /// The wanted timestamps; `None` for all.
    pub times: Option<Range<i64>>,
}

impl RecordFilter {
    pub fn new(criteria: Criteria<'_>) -> Result<Self> {
        let Criteria { key, key_contains, value_contains, header, condition, ignores_case } =
            criteria;
        let finder = |text: &str| {
            let build =
                || RegexBuilder::new(&regex::escape(text)).case_insensitive(ignores_case).build();
            (!text.is_empty()).then(build).transpose().ok().context("the search text is too long")
        };
        let (name, text) = header.split_once('=').unwrap_or((header, ""));
        let parse = || Condition::parse(condition, ignores_case);
        Ok(Self {
            keys: key.map(encodings).unwrap_or_default(),
            key: finder(key_contains)?,
            value: finder(value_contains)?,
            header: (!header.is_empty()).then_some((name.to_owned(), finder(text)?)),
            condition: (!condition.trim().is_empty()).then(parse).transpose()?,
            times: None,
        })
    }

    pub fn selects_all(&self) -> bool {
        let has_text = self.key.is_some() || self.value.is_some() || self.header.is_some();
        self.keys.is_empty() && !has_text && self.condition.is_none() && self.times.is_none()
    }

    /// The partitions to which common clients send the whole key; `None` if there is no such key.
    pub fn partitions_of_key(&self, partitions: usize) -> Option<BTreeSet<i32>> {
        let all = self.keys.iter().flat_map(|key| partitioner::candidates(key, partitions.max(1)));
        (!self.keys.is_empty()).then(|| all.filter_map(|at| at.try_into().ok()).collect())
    }

    pub fn includes_time(&self, timestamp: i64) -> bool {
        self.times.as_ref().is_none_or(|times| times.contains(&timestamp))
    }

    pub fn reads_key(&self) -> bool {
        !self.keys.is_empty()
            || self.key.is_some()
            || self.condition.as_ref().is_some_and(Condition::reads_key)
    }

    pub fn reads_value(&self) -> bool {
        self.value.is_some() || self.condition.as_ref().is_some_and(Condition::reads_value)
    }

    /// `key` and `value` are the JSON of the parts that have a schema.
    pub fn selects(&self, stored: &RecordView<'_>, key: Option<&str>, value: Option<&str>) -> bool {
        let record = &stored.showing(key, value);
        let has_key = || {
            let unquoted = key.and_then(|json| serde_json::from_str::<String>(json).ok());
            let forms = [stored.key, record.key, unquoted.as_deref().map(str::as_bytes)];
            self.keys.iter().any(|key| forms.contains(&Some(key.as_slice())))
        };
        let has_header = |(name, text): &(String, Option<Regex>)| {
            record
                .headers()
                .any(|(key, value)| key == name.as_bytes() && contains(value, text.as_ref()))
        };
        (self.keys.is_empty() || has_key())
            && self.includes_time(record.timestamp)
            && contains(record.key, self.key.as_ref())
            && contains(record.value, self.value.as_ref())
            && self.header.as_ref().is_none_or(has_header)
            && self.condition.as_ref().is_none_or(|condition| condition.holds(record))
    }
}

/// The bytes that are shown as this key.
fn encodings(key: &str) -> Vec<Vec<u8>> {
    let exact = |encoding: Encoding| {
        let bytes = encoding.encode(key).ok()?;
        encoding.decode(&bytes)?.eq_ignore_ascii_case(key).then_some(bytes)
    };
    let all = [Encoding::Text, Encoding::Int32, Encoding::Int64, Encoding::Uuid];
    all.into_iter().filter_map(exact).collect()
}

fn contains(bytes: Option<&[u8]>, text: Option<&Regex>) -> bool {
    text.is_none_or(|text| bytes.is_some_and(|bytes| text.is_match(bytes)))
}
