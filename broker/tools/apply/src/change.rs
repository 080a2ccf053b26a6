//! One step of a plan.

use std::fmt::{self, Display};

use serde::Serialize;
use serde_json::Value;
use strandline_admin_api::types::{Loss, PreviewDeletion};
use strandline_admin_api::{Client, Endpoint, Problem, Route};

use crate::order::Stage;
use crate::schemas;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Action {
    Create,
    Change,
    Delete,
    /// A deletion that also removes the records from all backups.
    Erase,
}

/// The change of one resource.
#[derive(Serialize)]
pub struct Change {
    pub action: Action,
    pub kind: &'static str,
    pub name: String,
    /// What differs, without secrets.
    pub details: Vec<String>,
    /// Where the file declares the resource.
    pub line: Option<u64>,
    /// The records that it deletes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub losses: Vec<Loss>,
    /// Its other effects on what a topic keeps.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Whether it resumes a tenant.
    #[serde(skip)]
    pub resumes: bool,
    #[serde(skip)]
    pub(crate) preview: Option<PreviewDeletion>,
    #[serde(skip)]
    pub(crate) stage: Stage,
    /// The partitions that it adds, at least.
    #[serde(skip)]
    pub(crate) partitions: u64,
    #[serde(skip)]
    requests: Vec<Request>,
    /// Requests that fail where the others would, but change nothing.
    #[serde(skip)]
    checks: Vec<(&'static Route, Value)>,
}

enum Request {
    Admin(&'static Route, Value),
    Registry(schemas::Request),
}

impl Change {
    pub(crate) fn new(action: Action, kind: &'static str, name: &str, line: Option<u64>) -> Self {
        let stage = match action {
            Action::Create | Action::Change => Stage::Additions,
            Action::Delete | Action::Erase => Stage::Deletions,
        };
        let (name, details) = (name.to_owned(), Vec::new());
        Self {
            action,
            kind,
            name,
            details,
            line,
            stage,
            partitions: 0,
            losses: Vec::new(),
            warnings: Vec::new(),
            resumes: false,
            preview: None,
            requests: Vec::new(),
            checks: Vec::new(),
        }
    }

    pub(crate) fn at(self, stage: Stage) -> Self {
        Self { stage, ..self }
    }

    pub(crate) fn add_check<E: Endpoint>(&mut self, request: E) {
        self.checks.push((E::ROUTE, request.encode()));
    }

    /// Fails where the change would, and finds its losses.
    pub(crate) async fn check(&mut self, admin: &Client, is_dry_run: bool) -> Result<(), Problem> {
        if let Some(request) = self.preview.take() {
            let request = PreviewDeletion { dry_run: is_dry_run.then_some(true), ..request };
            let preview = admin.call(request).await?;
            self.losses = preview.losses;
            self.warnings = preview.warnings;
        }
        for (route, request) in &self.checks {
            admin.send(route, request.clone()).await?;
        }
        Ok(())
    }

    /// Creates a resource or changes it, depending on whether it exists.
    pub(crate) fn set(exists: bool, kind: &'static str, name: &str, line: u64) -> Self {
        Self::new(if exists { Action::Change } else { Action::Create }, kind, name, Some(line))
    }

    pub(crate) fn delete(kind: &'static str, name: &str, request: impl Endpoint) -> Self {
        Self::new(Action::Delete, kind, name, None).with(request)
    }

    pub(crate) fn with(mut self, request: impl Endpoint) -> Self {
        self.request(request);
        self
    }

    pub(crate) fn request<E: Endpoint>(&mut self, request: E) {
        self.requests.push(Request::Admin(E::ROUTE, request.encode()));
    }

    /// A request about the subject that the change is named after.
    pub(crate) fn request_registry(&mut self, request: schemas::Request) {
        self.requests.push(Request::Registry(request));
    }

    /// Its request, if it has no other and that is an `E`.
    pub(crate) fn only_request<E: Endpoint>(&self) -> Option<&Value> {
        match &self.requests[..] {
            [Request::Admin(route, request)] if route.name == E::ROUTE.name => Some(request),
            _ => None,
        }
    }

    /// Describes a value that changes.
    pub(crate) fn note(&mut self, field: &str, old: Option<impl Display>, new: impl Display) {
        self.details.push(match old {
            Some(old) => format!("{field}: {old} -> {new}"),
            None => format!("{field}: {new}"),
        });
    }

    /// `None` if it has nothing to do.
    pub(crate) fn if_needed(self) -> Option<Self> {
        (!self.requests.is_empty()).then_some(self)
    }

    pub fn is_deletion(&self) -> bool {
        matches!(self.action, Action::Delete | Action::Erase)
    }

    pub(crate) async fn make(&self, admin: &Client) -> anyhow::Result<()> {
        for request in &self.requests {
            match request {
                Request::Admin(route, request) => drop(admin.send(route, request.clone()).await?),
                Request::Registry(request) => {
                    request
                        .send(&strandline_registry::client::Client::new(admin, None), &self.name)
                        .await?;
                }
            }
        }
        Ok(())
    }
}

impl Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Create => "create",
            Self::Change => "change",
            Self::Delete => "delete",
            Self::Erase => "erase",
        })
    }
}

impl Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.action, self.kind, self.name)?;
        self.details.iter().try_for_each(|detail| write!(f, "\n    {detail}"))
    }
}

/// The requests may contain passwords.
impl fmt::Debug for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(self, f)
    }
}
