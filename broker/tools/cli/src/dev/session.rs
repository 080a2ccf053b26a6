//! What happens while the brokers of `strandline dev` run: the ready line, the demo and the command.

use std::ffi::OsString;
use std::num::NonZeroU8;
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::{Context as _, Result};
use strandline_apply::Development;
use strandline_client::{Client, ClientOptions, Security};
use strandline_dev::{Stop, demo, run_command};
use strandline_settings::broker_settings::AUTHORIZER_CLASS_NAME;
use strandline_settings::own_settings::TENANT_USERS;
use strandline_settings::{ADMIN_VARIABLE, Settings};

use crate::admin::AdminPort;
use crate::arguments::Dev;
use crate::output::note;
use crate::serve::{self, Ended};
use crate::setup::Setup;

/// Environment variables; one without a value is removed.
pub(super) type Variables = Vec<(&'static str, Option<OsString>)>;

pub(super) struct Session<'a> {
    pub(super) arguments: &'a Dev,
    /// For the command, beside the addresses.
    pub(super) variables: Variables,
    pub(super) setup: Setup,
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
    /// Returns at a signal, or at the end of the command. `owner` is the admin API of a broker in this
    /// process.
    pub(super) async fn attend(
        &mut self,
        ready: &Ready<'_>,
        owner: Option<strandline_admin_api::Client>,
        settings: &Settings,
        stop: &mut Stop,
    ) -> Result<ExitCode> {
        let Dev { exec, ready_file, with_parent, node, .. } = self.arguments;
        let client = tokio::select! {
            client = self.prepare(ready, owner, settings) => client?,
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

    /// Returns the client of the demo.
    async fn prepare(
        &mut self,
        ready: &Ready<'_>,
        owner: Option<strandline_admin_api::Client>,
        settings: &Settings,
    ) -> Result<Option<Arc<Client>>> {
        if self.arguments.node.is_some() || self.setup.is_empty() && !self.arguments.demo {
            return Ok(None);
        }
        let admin = match (owner, ready.first("admin")) {
            (Some(owner), _) => owner,
            (None, address) => {
                let address = address.context("--apply and --demo need the admin port")?;
                AdminPort::at(address.to_owned(), Security::default())?.clone()
            }
        };
        let brokers = u8::try_from(self.arguments.nodes.unwrap_or(1)).ok().and_then(NonZeroU8::new);
        self.setup.adapt(Development {
            brokers: brokers.unwrap_or(NonZeroU8::MAX),
            has_acls: !settings.get(&AUTHORIZER_CLASS_NAME).is_empty(),
            has_tenants: settings.get(&TENANT_USERS),
        });
        self.setup.run(&admin).await?;
        if !self.arguments.demo {
            return Ok(None);
        }
        let client = Client::connect(ready.get("bootstrap"), ClientOptions::default()).await?;
        Box::pin(demo::create(&client, &admin)).await.context("cannot create the demo")?;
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
            ("RECORDS_URL", ready.first("http")),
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
