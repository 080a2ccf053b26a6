//! Whether one Avro schema can read the data of another, by the specification's "Schema
//! Resolution".

use std::collections::{HashMap, HashSet};
use std::mem::discriminant;

use super::{Avro, Field, Kind, Type, split_name};
use crate::Issue;
use crate::compatibility::ISSUES_MAX;
use crate::limits::{Budget, COMPARISONS_MAX, with_stack};

struct Check<'a> {
    reader: &'a Avro,
    writer: &'a Avro,
    /// The issues of pairs of named types. A pair that is being compared has none, which ends a
    /// recursion.
    known: HashMap<(usize, usize), Vec<Issue>>,
    budget: Budget,
}

impl Avro {
    pub(crate) fn issues_reading(&self, writer: &Self) -> Vec<Issue> {
        let (known, budget) = (HashMap::new(), Budget(COMPARISONS_MAX));
        let mut check = Check { reader: self, writer, known, budget };
        let issues = check.types(self.root, writer.root);
        if check.budget.spend(1) { issues } else { vec![Issue::too_complex()] }
    }
}

impl<'a> Check<'a> {
    fn types(&mut self, reader_at: usize, writer_at: usize) -> Vec<Issue> {
        use Kind::{Bytes, Double, Float, Int, Long, String};
        let (reader, writer) = (&self.reader.types[reader_at], &self.writer.types[writer_at]);
        if !self.budget.spend(1) {
            return Vec::new();
        }
        match (&reader.kind, &writer.kind) {
            (_, Kind::Union(branches)) => {
                let issues = branches.iter().flat_map(|branch| self.types(reader_at, *branch));
                issues.take(ISSUES_MAX).collect()
            }
            (Kind::Union(branches), _) => self.union(branches, writer_at),
            (Kind::Array(reader), Kind::Array(writer)) | (Kind::Map(reader), Kind::Map(writer)) => {
                self.types(*reader, *writer)
            }
            (Long, Int) | (Float, Int | Long) | (Double, Int | Long | Float) => Vec::new(),
            (Bytes, String) | (String, Bytes) => Vec::new(),
            (one, other) if discriminant(one) != discriminant(other) => {
                let detail = format!("{} cannot be read as {}", writer.label(), reader.label());
                vec![Issue::new("TYPE_MISMATCH", "", detail)]
            }
            _ if reader.full_name.is_empty() => Vec::new(),
            _ if !has_name_of(reader, writer) => {
                let detail =
                    format!("the name is not `{}`, and it has no such alias", writer.label());
                vec![Issue::new("NAME_MISMATCH", reader.label(), detail)]
            }
            _ => self.named((reader_at, writer_at), reader, writer),
        }
    }

    fn union(&mut self, branches: &[usize], writer_at: usize) -> Vec<Issue> {
        let (types, writer) = (&self.reader.types, &self.writer.types[writer_at]);
        let mut closest = None;
        for branch in branches {
            let is_alike = discriminant(&types[*branch].kind) == discriminant(&writer.kind);
            if !self.budget.spend(1) || (is_alike && !has_name_of(&types[*branch], writer)) {
                continue;
            }
            let issues = self.types(*branch, writer_at);
            if issues.is_empty() {
                return issues;
            }
            closest = closest.or_else(|| is_alike.then_some(issues));
        }
        closest.unwrap_or_else(|| {
            let detail = format!("the union has no branch for {}", writer.label());
            vec![Issue::new("MISSING_UNION_BRANCH", "", detail)]
        })
    }

    fn named(&mut self, pair: (usize, usize), reader: &'a Type, writer: &'a Type) -> Vec<Issue> {
        if let Some(known) = self.known.get(&pair) {
            return known.clone();
        }
        self.known.insert(pair, Vec::new());
        let issue = |rule, detail: String| vec![Issue::new(rule, reader.label(), detail)];
        let issues = match (&reader.kind, &writer.kind) {
            (Kind::Fixed(size), Kind::Fixed(written)) if size != written => {
                issue("FIXED_SIZE_MISMATCH", format!("{written} bytes cannot be read as {size}"))
            }
            (Kind::Enum { symbols, default: None }, Kind::Enum { symbols: written, .. }) => {
                self.budget.spend(symbols.len() + written.len());
                let symbols: HashSet<_> = symbols.iter().collect();
                written.iter().find(|of| !symbols.contains(of)).map_or_else(Vec::new, |symbol| {
                    let detail = format!("the enum lacks the symbol `{symbol}`, and a default");
                    issue("MISSING_ENUM_SYMBOLS", detail)
                })
            }
            (Kind::Record { fields, .. }, Kind::Record { fields: written, .. }) => {
                with_stack(|| self.fields(reader.label(), fields, written))
            }
            _ => Vec::new(),
        };
        self.known.insert(pair, issues.clone());
        issues
    }

    fn fields(&mut self, record: &str, fields: &[Field], written: &[Field]) -> Vec<Issue> {
        self.budget.spend(fields.len() + written.len());
        let written: HashMap<_, _> = written.iter().map(|of| (&of.name, of.of_type)).collect();
        let mut issues = Vec::new();
        for field in fields {
            let names = std::iter::once(&field.name).chain(&field.aliases);
            let mut matching = names.filter_map(|name| written.get(name));
            let found = match (matching.next(), matching.next()) {
                (Some(writer), None) => self.types(field.of_type, *writer),
                (Some(_), Some(_)) => {
                    vec![Issue::new("AMBIGUOUS_ALIAS", "", "the field matches two written ones")]
                }
                (None, _) if self.reader.has_valid_default(field) => continue,
                (None, _) => {
                    let detail = "the data lacks this field, and it has no default of its type";
                    vec![Issue::new("READER_FIELD_MISSING_DEFAULT_VALUE", "", detail)]
                }
            };
            for mut issue in found.into_iter().take(ISSUES_MAX - issues.len()) {
                if issue.place.is_empty() {
                    issue.place = format!("{record}.{}", field.name);
                }
                issues.push(issue);
            }
        }
        issues
    }
}

/// Namespaces do not count, except in aliases.
fn has_name_of(reader: &Type, writer: &Type) -> bool {
    split_name(&reader.full_name).1 == split_name(&writer.full_name).1
        || reader.aliases.contains(&writer.full_name)
}
