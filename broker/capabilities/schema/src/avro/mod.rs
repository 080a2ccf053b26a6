//! Avro. Its canonical text and its compatibility rules are those of Apache Avro's Java library,
//! which the suite `registry` compares them with.

mod compatibility;
mod decoder;
mod defaults;
mod encoder;
mod logical;
mod parser;
mod printer;
mod rows;
mod times;

use crate::decimal::Decimal;
use crate::ordered_json::Json;
use crate::wire::read_zigzag;
use crate::{Error, Result};

/// A schema with the types that it references. Types name each other by their position in `types`,
/// so they can be recursive.
#[derive(Debug, Default)]
pub(crate) struct Avro {
    types: Vec<Type>,
    root: usize,
    /// The types before this one belong to referenced schemas.
    first_own: usize,
    /// The first name in its own text that the specification does not allow.
    illegal_name: Option<String>,
}

#[derive(Debug, Default)]
struct Type {
    kind: Kind,
    /// With its namespace. Empty unless it is a record, an enum or a fixed.
    full_name: String,
    doc: Option<String>,
    /// Full names.
    aliases: Vec<String>,
    /// The attributes that have no meaning for the encoding, such as `logicalType`.
    properties: Vec<(String, Json)>,
    decimal: Option<Decimal>,
}

#[derive(Debug, Default)]
enum Kind {
    #[default]
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Array(usize),
    Map(usize),
    Union(Vec<usize>),
    Record {
        fields: Vec<Field>,
        is_error: bool,
    },
    Enum {
        symbols: Vec<String>,
        default: Option<String>,
    },
    Fixed(usize),
}

#[derive(Debug)]
struct Field {
    name: String,
    of_type: usize,
    doc: Option<String>,
    default: Option<Json>,
    /// `None` for ascending.
    order: Option<String>,
    aliases: Vec<String>,
    properties: Vec<(String, Json)>,
}

impl Avro {
    pub(crate) fn has_field(&self, name: &str) -> bool {
        matches!(&self.types[self.root].kind, Kind::Record { fields, .. } if fields.iter().any(|of| of.name == name))
    }

    pub(crate) fn check_names(&self) -> Result<()> {
        self.illegal_name.as_ref().map_or(Ok(()), |name| {
            Err(Error::new(format!(
                "`{name}` is not a valid name: use letters, digits and `_`, and no digit first"
            )))
        })
    }

    /// For a union, that is the name of the branch which `body` has.
    pub(crate) fn record_name(&self, mut body: &[u8]) -> Option<&str> {
        let mut of_type = &self.types[self.root];
        if let Kind::Union(branches) = &of_type.kind {
            let branch = usize::try_from(read_zigzag(&mut body).ok()?).ok()?;
            of_type = &self.types[*branches.get(branch)?];
        }
        Some(of_type.full_name.as_str()).filter(|name| !name.is_empty())
    }

    /// Whether JSON must name the branch of a union. A value that is only optional stands alone.
    fn needs_branch_name(&self, branches: &[usize]) -> bool {
        let is_null = |of: &usize| matches!(self.types[*of].kind, Kind::Null);
        branches.len() - usize::from(branches.iter().any(is_null)) > 1
    }
}

impl Type {
    /// Its name in messages, and as the branch of a union.
    fn label(&self) -> &str {
        if self.full_name.is_empty() { self.kind.word() } else { &self.full_name }
    }
}

impl Kind {
    fn primitive(word: &str) -> Option<Self> {
        use Kind::{Boolean, Bytes, Double, Float, Int, Long, Null, String};
        let all = [Null, Boolean, Int, Long, Float, Double, Bytes, String];
        all.into_iter().find(|kind| kind.word() == word)
    }

    fn word(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Boolean => "boolean",
            Self::Int => "int",
            Self::Long => "long",
            Self::Float => "float",
            Self::Double => "double",
            Self::Bytes => "bytes",
            Self::String => "string",
            Self::Array(_) => "array",
            Self::Map(_) => "map",
            Self::Union(_) => "union",
            Self::Record { is_error: false, .. } => "record",
            Self::Record { is_error: true, .. } => "error",
            Self::Enum { .. } => "enum",
            Self::Fixed(_) => "fixed",
        }
    }
}

/// The namespace, which may be empty, and the name.
fn split_name(full_name: &str) -> (&str, &str) {
    full_name.rsplit_once('.').unwrap_or(("", full_name))
}
