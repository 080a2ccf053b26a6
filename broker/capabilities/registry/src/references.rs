//! Finds all schemas that a schema needs.

use std::collections::HashSet;

use strandline_schema::limits::REFERENCES_MAX;

use crate::error::refuse;
use crate::subject::{context_of, qualify};
use crate::{Reference, Result};

/// The length of a chain of references.
const DEPTH_MAX: usize = 100;

struct Walk<T, F> {
    find: F,
    seen: HashSet<Reference>,
    found: Vec<(String, T)>,
}

/// What `find` returns for all direct and indirect `references` of a schema in `context`, with the
/// name of each, and each after those that it needs. `find` gets a stored subject and a version,
/// and returns the references of that version too.
pub(crate) fn closure<T>(
    context: &str,
    references: &[Reference],
    find: impl FnMut(&str, i32) -> Result<(T, Vec<Reference>)>,
) -> Result<Vec<(String, T)>> {
    let mut walk = Walk { find, seen: HashSet::new(), found: Vec::new() };
    walk.visit(context, references, 0)?;
    Ok(walk.found)
}

impl<T, F: FnMut(&str, i32) -> Result<(T, Vec<Reference>)>> Walk<T, F> {
    fn visit(&mut self, context: &str, references: &[Reference], depth: usize) -> Result<()> {
        for reference in references {
            let subject = qualify(context, &reference.subject);
            if !self.seen.insert(Reference { subject: subject.clone(), ..reference.clone() }) {
                continue;
            }
            if self.seen.len() > REFERENCES_MAX || depth >= DEPTH_MAX {
                refuse!(
                    InvalidSchema,
                    "a schema can reference {REFERENCES_MAX} others, in chains of up to {DEPTH_MAX}"
                );
            }
            let (found, references) = (self.find)(&subject, reference.version)?;
            self.visit(context_of(&subject), &references, depth + 1)?;
            self.found.push((reference.name.clone(), found));
        }
        Ok(())
    }
}
