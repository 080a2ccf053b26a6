//! Selects records by what they contain.

use memchr::memmem::Finder;
use strandline_protocol::record_batch::RecordView;

/// Texts that a record must all contain, byte for byte.
#[derive(Debug, Clone, Default)]
pub struct RecordFilter {
    key: Option<Finder<'static>>,
    value: Option<Finder<'static>>,
    /// The whole name, and a part of the value.
    header: Option<(String, Option<Finder<'static>>)>,
}

impl RecordFilter {
    /// Empty texts select everything. `header` is `NAME`, or `NAME=TEXT`.
    pub fn new(key: &str, value: &str, header: &str) -> Self {
        let finder = |text: &str| (!text.is_empty()).then(|| Finder::new(text).into_owned());
        let (name, text) = header.split_once('=').unwrap_or((header, ""));
        let header = (!header.is_empty()).then(|| (name.to_owned(), finder(text)));
        Self { key: finder(key), value: finder(value), header }
    }

    pub fn selects_all(&self) -> bool {
        self.key.is_none() && self.value.is_none() && self.header.is_none()
    }

    pub fn selects(&self, record: &RecordView<'_>) -> bool {
        let has_header = |(name, text): &(String, Option<Finder<'_>>)| {
            record
                .headers()
                .any(|(key, value)| key == name.as_bytes() && contains(value, text.as_ref()))
        };
        contains(record.key, self.key.as_ref())
            && contains(record.value, self.value.as_ref())
            && self.header.as_ref().is_none_or(has_header)
    }
}

fn contains(bytes: Option<&[u8]>, text: Option<&Finder<'_>>) -> bool {
    text.is_none_or(|text| bytes.is_some_and(|bytes| text.find(bytes).is_some()))
}
