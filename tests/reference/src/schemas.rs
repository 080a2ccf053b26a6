//! The schemas that a cluster must have.

use std::collections::{BTreeMap, BTreeSet};

use super::Reference;

/// The topic config with the context of its subjects.
pub const CONTEXT_CONFIG: &str = "confluent.schema.validation.context.name";

/// The live versions of each subject, each as its id and its text.
pub type Subjects = BTreeMap<String, BTreeSet<(i64, String)>>;

impl Reference {
    /// Gives a clone the subject that its source had in `former`, unless it has one of its own.
    pub fn clone_subject(&mut self, former: &Subjects, source: &str, clone: &str) {
        if let Some(versions) = former.get(&format!("{source}-value")) {
            self.subjects.entry(format!("{clone}-value")).or_insert_with(|| versions.clone());
        }
    }
}
