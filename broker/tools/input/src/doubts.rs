//! Warnings that many records can cause, and that each input gets only once.

use std::fmt::Arguments;

use crate::Sink;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Doubt {
    ShortRow,
    MergedRows,
    QuotedBackslash,
    Escape,
    NullMarker,
    TimestampDigits,
    EmptyText,
    /// In the column with this index.
    TimeNumber(usize),
}

#[derive(Debug, Default)]
pub(crate) struct Doubts(Vec<Doubt>);

impl Doubts {
    pub(crate) fn warn(&mut self, doubt: Doubt, sink: &mut dyn Sink, text: Arguments<'_>) {
        if !self.0.contains(&doubt) {
            self.0.push(doubt);
            sink.warn(text.to_string());
        }
    }
}
