//! What happens while the brokers of `strandline dev` run: the ready line, the demo and the command.

use std::ffi::OsString;
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::{Context as _, Result};
use strandline_client::{Client, ClientOptions, Security};
use strandline_dev::{Stop, demo, run_command};
use strandline_settings::{ADMIN_VARIABLE, Settings};

use crate::admin::AdminPort;
use crate::arguments::Dev;
use crate::output::note;
use crate::serve::{self, Ended};

/// Environment variables; one without a value is removed.
pub(super) type Variables = Vec<(&'static str, Option<OsString>)>;

pub(super) struct Session<'a> {
    pub(super) arguments: &'a Dev,
    /// For the command, beside the addresses.
    pub(super) variables: Variables,
}

/// The addresses in a ready line. With several brokers, each is a list.
pub(super) struct Ready<'a>(pub(super) &'a str);

impl<'a> Ready<'a> {
    pub(super) fn get(&self, name: &str) -> &'a str {
        let value = |word: &'a str| word.strip_prefix(name)?.strip_prefix('=');
        self.0.split_whitespace().find_map(value).unwrap_or_default()
    }

    /// That of the first broker; `None` if it has no such port.
    fn first(&self, name: &str) -> Option<&'a str> {
        self.get(name).split(',').next().filter(|address| *address != "-")
    }
}

impl Session<'_> {
    /// Returns at a signal, or at the end of the command.
    pub(super) async fn attend(
        &self,
        ready: &Ready<'_>,
        settings: &Settings,
        stop: &mut Stop,
    ) -> Result<ExitCode> {
        let Dev { exec, ready_file, with_parent, node, .. } = self.arguments;
        let client = tokio::select! {
            client = self.prepare_demo(ready) => client.context("cannot create the demo")?,
            signal = stop.requested() => return Ok(Ended::DuringStart(signal).code(!exec.is_empty())),
        };
        if !with_parent {
            serve::suggest_release_build();
        }
        serve::announce(ready.0, ready_file.as_deref())?;
        if exec.is_empty() && node.is_none() && !with_parent {
            match client {
                Some(_) => suggest_demo(ready),
                None => serve::suggest(ready.get("bootstrap")),
            }
            serve::name_console(settings, ready.first("admin").unwrap_or_default());
        }
        let traffic = async {
            if let Some(client) = client {
                demo::keep_busy(client).await;
            }
            std::future::pending().await
        };
        tokio::select! {
            code = self.wait(ready, stop) => code,
            never = traffic => never,
        }
    }

    async fn prepare_demo(&self, ready: &Ready<'_>) -> Result<Option<Arc<Client>>> {
        if !self.arguments.demo {
            return Ok(None);
        }
        let admin = ready.first("admin").context("it needs the admin port")?;
        let admin = AdminPort::at(admin.to_owned(), Security::default())?;
        let client = Client::connect(ready.get("bootstrap"), ClientOptions::default()).await?;
        demo::write_history(&client, &admin).await?;
        Ok(Some(Arc::new(client)))
    }

    async fn wait(&self, ready: &Ready<'_>, stop: &mut Stop) -> Result<ExitCode> {
        let Some(command) = self.arguments.exec.split_first() else {
            stop.requested().await;
            return Ok(ExitCode::SUCCESS);
        };
        let addresses = [
            ("BOOTSTRAP_SERVERS", Some(ready.get("bootstrap"))),
            (ADMIN_VARIABLE, ready.first("admin")),
            ("SCHEMA_REGISTRY_URL", ready.first("registry")),
        ];
        let addresses = addresses.map(|(name, value)| (name, value.map(OsString::from)));
        run_command(command, &[&addresses[..], &self.variables].concat(), stop).await
    }
}

fn suggest_demo(ready: &Ready<'_>) {
    let program = serve::own_command().unwrap_or_else(|| "strandline".to_owned());
    let commands = demo::SUGGESTIONS.map(|words| format!("  {program} {words}\n")).concat();
    let (bootstrap, admin) = (ready.get("bootstrap"), ready.first("admin").unwrap_or_default());
    note(format!(
        "\nTry, in another terminal:\n  export BOOTSTRAP_SERVERS={bootstrap} \
         {ADMIN_VARIABLE}={admin}\n{commands}Ctrl-C stops.\n"
    ));
}
