//! The result of a submitted form, shown as a notice on the next page.

use crate::command::Command;

/// A change that was made.
#[derive(Debug)]
pub(crate) struct Done {
    /// The page to redirect to.
    pub(crate) next: String,
    pub(crate) message: String,
    /// The equivalent command.
    pub(crate) command: Option<Command>,
}

impl Done {
    pub(crate) fn new(
        next: impl Into<String>,
        message: impl Into<String>,
        command: impl Into<Option<Command>>,
    ) -> Self {
        Self { next: next.into(), message: message.into(), command: command.into() }
    }
}
