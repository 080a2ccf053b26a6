//! A JSON document that counts how often the validator reads it.
//!
//! A recursive schema with alternatives can take exponential time in the depth of a document. Once
//! the reads are used up, the document looks empty, which ends the validation quickly.

use std::borrow::Cow;
use std::cell::Cell;

use jsonschema::JsonType;
use jsonschema::json::{Array, Json, Node, NodeIdentity, Object, SerdeJson};
use serde_json::{Map, Number, Value};

/// The bytes of a string that count as one read.
const BYTES_PER_READ: usize = 16;

#[derive(Debug)]
pub(super) struct Metered;

/// A part of a document, with the reads that are left for the whole.
#[derive(Debug, Clone)]
pub(super) struct Counted<'a, T> {
    inner: T,
    reads: &'a Cell<usize>,
}

pub(super) type MeteredNode<'a> = Counted<'a, &'a Value>;

impl<'a, T> Counted<'a, T> {
    pub(super) fn new(inner: T, reads: &'a Cell<usize>) -> Self {
        Self { inner, reads }
    }

    /// Returns false if the reads are used up.
    fn spend(&self, reads: usize) -> bool {
        self.reads.set(self.reads.get().saturating_sub(reads));
        self.reads.get() > 0
    }

    fn with<U>(&self, inner: U) -> Counted<'a, U> {
        Counted::new(inner, self.reads)
    }
}

impl<'a> MeteredNode<'a> {
    fn read(&self) -> &'a Value {
        self.spend(1);
        self.inner
    }
}

impl Json for Metered {
    type Node<'a> = MeteredNode<'a>;
    type PreparedKey = String;
    type StringBuffer = ();

    const ACYCLIC: bool = true;

    fn prepare_key(key: &str) -> String {
        key.to_owned()
    }

    fn with_string_node<T>((): &mut (), text: &str, f: impl FnOnce(MeteredNode<'_>) -> T) -> T {
        // A key has nothing inside that could be read again and again.
        f(Counted::new(&text.into(), &Cell::new(usize::MAX)))
    }
}

impl<'a> Node<'a, Metered> for MeteredNode<'a> {
    type Object = Counted<'a, &'a Map<String, Value>>;
    type Array = Counted<'a, &'a [Value]>;
    type Number = &'a Number;

    fn as_object(&self) -> Option<Self::Object> {
        self.read().as_object().map(|members| self.with(members))
    }

    fn as_array(&self) -> Option<Self::Array> {
        self.read().as_array().map(|items| self.with(&items[..]))
    }

    fn as_string(&self) -> Option<Cow<'a, str>> {
        let text = self.read().as_str()?;
        Some(Cow::Borrowed(if self.spend(text.len() / BYTES_PER_READ) { text } else { "" }))
    }

    fn as_number(&self) -> Option<&'a Number> {
        self.read().as_number()
    }

    fn as_boolean(&self) -> Option<bool> {
        self.read().as_bool()
    }

    fn is_null(&self) -> bool {
        self.read().is_null()
    }

    fn json_type(&self) -> JsonType {
        Node::<SerdeJson>::json_type(&self.read())
    }

    fn to_value(&self) -> Cow<'a, Value> {
        Cow::Borrowed(self.read())
    }

    fn identity(&self) -> Option<NodeIdentity> {
        Node::<SerdeJson>::identity(&self.inner)
    }
}

impl<'a> Object<'a, Metered> for Counted<'a, &'a Map<String, Value>> {
    type Node = MeteredNode<'a>;
    type MemberName = &'a str;
    type MembersIter = Counted<'a, serde_json::map::Iter<'a>>;

    fn len(&self) -> usize {
        self.inner.len()
    }

    fn get(&self, key: &String) -> Option<MeteredNode<'a>> {
        self.spend(1).then(|| self.inner.get(key)).flatten().map(|value| self.with(value))
    }

    fn members(&self) -> Self::MembersIter {
        self.with(self.inner.iter())
    }
}

impl<'a> Iterator for Counted<'a, serde_json::map::Iter<'a>> {
    type Item = (&'a str, MeteredNode<'a>);

    fn next(&mut self) -> Option<Self::Item> {
        let (key, value) = self.inner.next()?;
        self.spend(1 + key.len() / BYTES_PER_READ).then(|| (key.as_str(), self.with(value)))
    }
}

impl<'a> Array<'a, Metered> for Counted<'a, &'a [Value]> {
    type Node = MeteredNode<'a>;
    type ElementsIter = Counted<'a, std::slice::Iter<'a, Value>>;

    fn len(&self) -> usize {
        self.inner.len()
    }

    fn elements(&self) -> Self::ElementsIter {
        self.with(self.inner.iter())
    }
}

impl<'a> Iterator for Counted<'a, std::slice::Iter<'a, Value>> {
    type Item = MeteredNode<'a>;

    fn next(&mut self) -> Option<MeteredNode<'a>> {
        let item = self.inner.next()?;
        self.spend(1).then(|| self.with(item))
    }
}
