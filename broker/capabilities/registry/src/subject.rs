//! The names of subjects and contexts. A subject is `NAME` in the default context, and
//! `:.CONTEXT:NAME` in another. Without a `NAME`, it stands for the context itself.

use strandline_metadata::split_subject;

use crate::Result;
use crate::error::refuse;
pub(crate) use strandline_metadata::{join_subject as join, qualify_subject as qualify};

/// The context whose config and mode are the defaults of all others. It has no subjects.
pub(crate) const GLOBAL: &str = ":.__GLOBAL:";

/// The length of a subject with its context, in bytes.
const BYTES_MAX: usize = 1_000;

/// A context as people write it, with or without its dot and colons.
pub(crate) fn context_name(text: &str) -> String {
    format!(".{}", text.trim_matches(':').trim_start_matches('.'))
}

pub(crate) fn context_of(subject: &str) -> &str {
    split_subject(subject).0
}

pub(crate) fn is_context(subject: &str) -> bool {
    split_subject(subject).1.is_empty()
}

/// Checks the name of a subject or a context that is about to be stored.
pub(crate) fn check(subject: &str) -> Result<()> {
    let name = split_subject(subject).1;
    if subject.len() > BYTES_MAX {
        refuse!(InvalidSubject, "a subject can have {BYTES_MAX} bytes");
    }
    // Browsers and HTTP libraries remove `.` and `..` from a path.
    if subject.contains(char::is_control)
        || matches!(name, "*" | "." | "..")
        || name.starts_with(":.")
    {
        refuse!(InvalidSubject, "{subject:?} cannot be the name of a subject");
    }
    Ok(())
}

/// The same for a subject that is about to get a version.
pub(crate) fn check_for_version(subject: &str) -> Result<()> {
    if is_context(subject) || subject.starts_with(GLOBAL) {
        refuse!(InvalidSubject, "{subject:?} cannot have schemas");
    }
    check(subject)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_subject_has_one_stored_form() {
        for (context, given, stored) in [
            (".", "a", "a"),
            (".", ":.:a", "a"),
            (".c", "a", ":.c:a"),
            (".c", ":.d:a:b", ":.d:a:b"),
            (".c", ":.:a", "a"),
            (".", ":.c", ":.c:"),
            (".", ":a:b", ":a:b"),
        ] {
            assert_eq!(qualify(context, given), stored);
        }
    }
}
