//! Clients that reach brokers by names which only they can resolve, with TLS or SASL.

use std::path::PathBuf;

use anyhow::Result;

use super::{Acks, Client, Copier, Reading, TIMEOUT, Topic};
use crate::command::Cmd;

/// How clients connect.
#[derive(Debug)]
pub struct Remote {
    /// The file that they have as `/etc/hosts`.
    pub hosts: PathBuf,
    /// As in `SPEC.md`.
    pub security: String,
}

impl Remote {
    /// The program, arguments and environment of `command`, in a mount namespace with those hosts.
    #[must_use]
    pub fn wrap(&self, command: Cmd) -> Cmd {
        let (inner, script) = (command.into_std(), r#"mount --bind "$0" /etc/hosts && exec "$@""#);
        let outer = Cmd::new("unshare").args(["--mount", "sh", "-c", script]).arg(&self.hosts);
        let outer = outer.arg(inner.get_program()).args(inner.get_args()).timeout(TIMEOUT);
        inner.get_envs().fold(outer, |outer, (name, value)| match value {
            Some(value) => outer.env(&name.to_string_lossy(), value),
            None => outer.env_remove(&name.to_string_lossy()),
        })
    }

    fn secured(&self, command: Cmd) -> Cmd {
        self.wrap(command.args(["--security", &self.security]))
    }

    /// As [`Client::produce_with_defaults`].
    ///
    /// # Errors
    /// When the client cannot be started.
    pub fn produce(&self, client: Client, to: &Topic, rate: u32) -> Result<Acks> {
        let command = client.produce_command(to, client.name(), rate)?.arg("--defaults");
        Acks::start(client, client.name(), self.secured(command))
    }

    /// As [`Client::copy_together`], with one member whose group and transactional id are `to`.
    ///
    /// # Errors
    /// When the client cannot be started.
    pub fn copy(&self, client: Client, from: &Topic, to: &str) -> Result<Copier> {
        let command =
            client.copier(from, to, to)?.args(["--members", "1", "--protocol", "classic"]);
        Copier::start(client, self.secured(command))
    }

    /// As [`Client::read_committed`].
    ///
    /// # Errors
    /// When the client fails, or prints what is no record.
    pub fn read_committed(&self, topic: &Topic) -> Result<Vec<Reading>> {
        let command = Client::Java.secured("consume", topic, &self.security)?;
        let lines =
            self.wrap(command.args(["--assign", "--from", "earliest", "--committed"])).output()?;
        lines.lines().map(Reading::parse).collect()
    }
}
