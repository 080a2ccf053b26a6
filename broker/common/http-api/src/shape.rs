//! The form of a type in JSON. The macros here declare a type together with its [`Shape`], from
//! which the parsing of URLs, the OpenAPI document and the reference page follow.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy)]
pub(crate) enum Shape {
    /// No body.
    Nothing,
    Boolean,
    Integer {
        min: i64,
        max: i64,
    },
    Number,
    Text,
    Optional(&'static Self),
    List(&'static Self),
    /// By text.
    Map(&'static Self),
    Page(&'static Self),
    Object(&'static Definition),
    /// One of several words, which are the fields of the definition.
    Choice(&'static Definition),
}

#[derive(Debug)]
pub(crate) struct Definition {
    pub(crate) name: &'static str,
    pub(crate) doc: &'static str,
    pub(crate) fields: &'static [Field],
}

#[derive(Debug)]
pub(crate) struct Field {
    pub(crate) identifier: &'static str,
    pub(crate) doc: &'static str,
    pub(crate) shape: Shape,
    pub(crate) has_default: bool,
}

impl Field {
    pub(crate) fn name(&self) -> &'static str {
        self.identifier.trim_start_matches("r#")
    }

    pub(crate) fn is_required(&self) -> bool {
        !self.has_default && !matches!(self.shape, Shape::Optional(_))
    }
}

impl Shape {
    /// The shape of a value that is there.
    pub(crate) fn present(self) -> Self {
        match self {
            Self::Optional(inner) => *inner,
            other => other,
        }
    }

    /// Adds the definitions that it consists of.
    pub(crate) fn collect(self, found: &mut BTreeMap<&'static str, Self>) {
        match self {
            Self::Optional(inner) | Self::List(inner) | Self::Map(inner) | Self::Page(inner) => {
                inner.collect(found);
            }
            Self::Object(of) | Self::Choice(of) => {
                found.insert(of.name, self);
                of.fields.iter().for_each(|field| field.shape.collect(found));
            }
            _ => {}
        }
    }
}

pub(crate) trait Shaped {
    const SHAPE: Shape;
}

macro_rules! plain {
    ($($type:ty => $shape:expr,)*) => {$(
        impl Shaped for $type {
            const SHAPE: Shape = $shape;
        }
    )*};
}

plain! {
    () => Shape::Nothing,
    bool => Shape::Boolean,
    i16 => Shape::Integer { min: i16::MIN as i64, max: i16::MAX as i64 },
    i32 => Shape::Integer { min: i32::MIN as i64, max: i32::MAX as i64 },
    i64 => Shape::Integer { min: i64::MIN, max: i64::MAX },
    u16 => Shape::Integer { min: 0, max: u16::MAX as i64 },
    u64 => Shape::Integer { min: 0, max: i64::MAX },
    usize => Shape::Integer { min: 0, max: i64::MAX },
    f64 => Shape::Number,
    String => Shape::Text,
    Secret => Shape::Text,
}

impl<T: Shaped> Shaped for Option<T> {
    const SHAPE: Shape = Shape::Optional(&T::SHAPE);
}

impl<T: Shaped> Shaped for Box<T> {
    const SHAPE: Shape = T::SHAPE;
}

impl<T: Shaped> Shaped for Vec<T> {
    const SHAPE: Shape = Shape::List(&T::SHAPE);
}

impl<T: Shaped> Shaped for BTreeSet<T> {
    const SHAPE: Shape = Shape::List(&T::SHAPE);
}

impl<T: Shaped> Shaped for BTreeMap<String, T> {
    const SHAPE: Shape = Shape::Map(&T::SHAPE);
}

/// Text that must not appear in logs.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Secret(pub String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

/// Declares JSON objects. A field that ends with `= default` may be left out, as may an `Option`.
macro_rules! objects {
    ($(
        $(#[doc = $doc:literal])*
        struct $name:ident {$(
            $(#[doc = $field_doc:literal])*
            $field:ident: $type:ty $(= $default:ident)?,
        )*}
    )*) => {$(
        $(#[doc = $doc])*
        #[derive(Debug, Clone, Default, PartialEq, serde::Serialize, serde::Deserialize)]
        pub struct $name {$(
            $(#[doc = $field_doc])*
            $(#[serde($default)])?
            pub $field: $type,
        )*}

        impl $crate::shape::Shaped for $name {
            const SHAPE: $crate::shape::Shape =
                $crate::shape::Shape::Object(&$crate::shape::Definition {
                    name: stringify!($name),
                    doc: concat!($($doc),*),
                    fields: &[$($crate::shape::Field {
                        identifier: stringify!($field),
                        doc: concat!($($field_doc),*),
                        shape: <$type as $crate::shape::Shaped>::SHAPE,
                        has_default: !concat!($(stringify!($default))?).is_empty(),
                    }),*],
                });
        }
    )*};
}

/// Declares enums that are one word in JSON. If the last word is followed by `| other`, unknown words
/// are read as that one.
macro_rules! choices {
    ($(
        $(#[doc = $doc:literal])*
        enum $name:ident {$(
            $(#[doc = $word_doc:literal])*
            $variant:ident = $word:literal $(| $other:ident)?,
        )+}
    )*) => {$(
        $(#[doc = $doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
        pub enum $name {$(
            $(#[doc = $word_doc])*
            #[serde(rename = $word $(, $other)?)]
            $variant,
        )+}

        impl $name {
            pub const VALUES: &[Self] = &[$(Self::$variant),+];

            pub fn word(self) -> &'static str {
                match self {
                    $(Self::$variant => $word,)+
                }
            }

            pub fn from_word(word: &str) -> Option<Self> {
                Self::VALUES.iter().copied().find(|value| value.word() == word)
            }
        }

        impl Default for $name {
            fn default() -> Self {
                Self::VALUES[0]
            }
        }

        impl $crate::shape::Shaped for $name {
            const SHAPE: $crate::shape::Shape =
                $crate::shape::Shape::Choice(&$crate::shape::Definition {
                    name: stringify!($name),
                    doc: concat!($($doc),*),
                    fields: &[$($crate::shape::Field {
                        identifier: $word,
                        doc: concat!($($word_doc),*),
                        shape: $crate::shape::Shape::Nothing,
                        has_default: false,
                    }),+],
                });
        }
    )*};
}

pub(crate) use {choices, objects};
