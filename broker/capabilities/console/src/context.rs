//! The context in which a page is rendered: the user, a client acting as that user, and the request
//! parameters.

use std::collections::BTreeMap;
use std::str::FromStr;

use parking_lot::Mutex;
use strandline_admin_api::TENANT_HEADER;
use strandline_client::Client;
use strandline_security::{AdminEvent, Operation, Resource};

use crate::command::Command;
use crate::console::Console;
use crate::error::{Error, Result};
use crate::html::url;
use crate::node::User;
use crate::port::AdminPort;
use crate::request::Parameters;

/// The default addresses of the CLI.
const BOOTSTRAP: &str = "127.0.0.1:9092";
pub(crate) const ADMIN: &str = "127.0.0.1:9644";

/// The field in which a user types the name of what is to be deleted.
pub(crate) const CONFIRM: &str = "confirm";

#[derive(Debug)]
pub(crate) struct Context<'a> {
    pub(crate) console: &'a Console,
    pub(crate) port: &'a AdminPort,
    pub(crate) user: User,
    pub(crate) client: Client,
    pub(crate) path: &'a str,
    /// The admin port as the browser names it.
    pub(crate) host: &'a str,
    pub(crate) parameters: &'a Parameters,
    /// The CSRF token for forms.
    pub(crate) csrf: String,
    /// The token that tells a form that is sent twice from two forms.
    pub(crate) once: String,
    /// What fields show instead of their parameters.
    pub(crate) filled_in: Mutex<BTreeMap<String, String>>,
}

impl Context<'_> {
    /// A parameter; empty if it is missing.
    pub(crate) fn text(&self, name: &str) -> &str {
        self.parameters.text(name)
    }

    /// A parameter, or `placeholder` if it is empty.
    pub(crate) fn text_or<'a>(&'a self, name: &str, placeholder: &'a str) -> &'a str {
        Some(self.text(name)).filter(|text| !text.is_empty()).unwrap_or(placeholder)
    }

    /// A parameter that may be empty as well as missing.
    pub(crate) fn given(&self, name: &str) -> Option<&str> {
        self.parameters.0.get(name).map(String::as_str)
    }

    pub(crate) fn required(&self, name: &str) -> Result<&str> {
        let text = Some(self.text(name)).filter(|text| !text.is_empty());
        text.ok_or_else(|| Error::invalid(format!("The {name} is missing.")))
    }

    /// The parameter with the name of what is to be deleted, which the user must have typed too.
    pub(crate) fn confirmed(&self, name: &str) -> Result<&str> {
        let text =
            self.given(name).ok_or_else(|| Error::invalid(format!("The {name} is missing.")))?;
        // A field cannot have line breaks, and its spaces cannot be seen.
        let visible = |text: &str| text.replace(|c: char| c.is_whitespace() || c.is_control(), "");
        match visible(self.text(CONFIRM)) == visible(text) {
            true => Ok(text),
            false => Err(Error::invalid("The name does not match, so nothing was deleted.")),
        }
    }

    /// What a field of a form shows.
    pub(crate) fn field(&self, name: &str) -> String {
        self.filled_in.lock().get(name).cloned().unwrap_or_else(|| self.text(name).to_owned())
    }

    pub(crate) fn fill_in(&self, name: &str, text: &str) {
        self.filled_in.lock().insert(name.to_owned(), text.to_owned());
    }

    /// Whether a text contains the parameter `q`, in any letter case.
    pub(crate) fn matches(&self, text: &str) -> bool {
        let wanted = self.text("q").trim();
        wanted.is_empty() || text.to_lowercase().contains(&wanted.to_lowercase())
    }

    pub(crate) fn number<T: FromStr>(&self, name: &str) -> Result<Option<T>> {
        let text = self.text(name).trim();
        let invalid = |_| Error::invalid(format!("The {name} is not a number, or out of range."));
        (!text.is_empty()).then(|| text.parse().map_err(invalid)).transpose()
    }

    pub(crate) fn required_number<T: FromStr>(&self, name: &str) -> Result<T> {
        self.number(name)?.ok_or_else(|| Error::invalid(format!("The {name} is missing.")))
    }

    /// The lines of a field that are not empty.
    pub(crate) fn lines(&self, name: &str) -> Vec<String> {
        let lines = self.text(name).lines().map(str::trim).filter(|line| !line.is_empty());
        lines.map(str::to_owned).collect()
    }

    /// The address of this page with some parameters changed.
    pub(crate) fn url_with(&self, changes: &[(&str, &str)]) -> String {
        let kept = self.parameters.0.iter().map(|(name, value)| (&**name, &**value));
        let kept = kept.filter(|(name, _)| changes.iter().all(|(changed, _)| changed != name));
        url(self.path, &kept.chain(changes.iter().copied()).collect::<Vec<_>>())
    }

    /// The address of this page with only these of its parameters.
    pub(crate) fn url_of(&self, names: &[&str]) -> String {
        let given = names.iter().filter_map(|name| Some((*name, self.given(name)?)));
        url(self.path, &given.collect::<Vec<_>>())
    }

    /// A client of the admin API that acts as the user.
    pub(crate) fn api(&self) -> strandline_admin_api::Client {
        self.port.api.client(self.user.clone())
    }

    /// Whether to offer an action. The broker checks the permission again when the action is
    /// performed.
    pub(crate) fn may(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.console.options.authorizer.check(self.user.caller(), operation, resource)
    }

    /// The admin port's access check. Tenants share the brokers, and must not see each other's
    /// usage.
    pub(crate) fn may_operate(&self, operation: Operation) -> bool {
        self.user.tenant.is_none() && self.may(operation, Resource::CLUSTER)
    }

    /// Rejects a user who [may not operate](Self::may_operate), and records that in the audit log.
    pub(crate) fn require_operator(&self, operation: Operation) -> Result<()> {
        if self.may_operate(operation) {
            return Ok(());
        }
        let access = (operation, Resource::CLUSTER);
        let event = AdminEvent { api: None, access, detail: self.path, is_allowed: false };
        self.console.options.usages.audit.admin_request(self.user.caller(), &event);
        let right = format!("{operation:?}").to_lowercase();
        Err(Error::forbidden(format!("You need permission to {right} the cluster.")))
    }

    fn bare_command(&self, name: &str) -> Command {
        Command::new(name).optional("--tenant", self.user.inspected().unwrap_or_default())
    }

    /// A command that talks to the port for clients, such as `topic create`.
    pub(crate) fn command(&self, name: &str) -> Command {
        let options = &self.console.options;
        let mut command = self.bare_command(name);
        if options.bootstrap != BOOTSTRAP {
            command = command.option("--bootstrap", &options.bootstrap);
        }
        if options.client_login.is_some() || options.clients_need_certificate {
            command = command.option("--command-config", "client.properties");
        }
        command
    }

    /// Reads a route of the admin port that `strandline` has no command for.
    pub(crate) fn curl(&self, path: &str) -> Command {
        let scheme = if self.port.has_tls { "https" } else { "http" };
        let command = Command::other("curl").argument(&format!("{scheme}://{}{path}", self.host));
        let principal =
            self.user.principal.inspector().unwrap_or_else(|| self.user.principal.clone());
        let header = self.user.inspected().map(|tenant| format!("{TENANT_HEADER}: {tenant}"));
        command
            .optional("--user", if self.port.login.is_some() { principal.name() } else { "" })
            .optional("--header", &header.unwrap_or_default())
    }

    /// A command that talks to the admin port.
    pub(crate) fn admin_command(&self, name: &str) -> Command {
        let command = self.bare_command(name);
        match (self.port.has_tls, name.starts_with("link ")) {
            // For `link` commands, --command-config refers to the other cluster.
            (true, true) => command.option("--profile", "PROFILE"),
            (true, false) => {
                command.option("--admin", self.host).option("--command-config", "client.properties")
            }
            (false, _) if self.host == ADMIN => command,
            (false, _) => command.option("--admin", self.host),
        }
    }
}
