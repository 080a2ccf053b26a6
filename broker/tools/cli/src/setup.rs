//! What a broker creates before it says that it is ready: the file of `--apply`, and the users that
//! the variables of Bitnami's image name.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use strandline_admin_api::types::SetUser;
use strandline_admin_api::{Client, Secret};
use strandline_apply::{Declaration, Development, Target, identify};
use strandline_settings::kafka_variables::client_users;

use super::output::note;
use super::text_file;

pub(super) struct Setup {
    file: Option<Declaration>,
    users: Vec<(String, String)>,
}

impl Setup {
    /// Fails at a mistake in the file, before a broker is started.
    pub(super) fn read(path: Option<&Path>) -> Result<Self> {
        let file =
            path.map(|path| Declaration::parse(path, &text_file::read(path)?)).transpose()?;
        let users = client_users(|name| std::env::var(name).ok()).map_err(anyhow::Error::msg)?;
        Ok(Self { file, users })
    }

    pub(super) fn adapt(&mut self, cluster: Development) {
        self.file.iter_mut().flat_map(|file| cluster.adapt(file)).for_each(note);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.file.is_none() && self.users.is_empty()
    }

    pub(super) async fn run(&self, admin: &Client) -> Result<()> {
        for (name, password) in self.users.iter().cloned() {
            let failed = format!("cannot create the user {name}");
            admin.call(SetUser { name, password: Secret(password) }).await.context(failed)?;
        }
        let Some(file) = &self.file else { return Ok(()) };
        let caller = &identify(admin, None).await?;
        let target = Target { admin, caller, exempt: None, prune: false, is_dry_run: false };
        let changes = Box::pin(strandline_apply::plan(target, file)).await?;
        // Nobody is there to ask, and the file may be older than a change by hand.
        let losing = changes.iter().find(|change| !change.losses.is_empty() || change.resumes);
        ensure!(
            losing.is_none(),
            "the file of --apply would delete records of {0}, or resume it. Change the file, or start \
             without it and run `strandline apply`",
            losing.map_or("", |change| &change.name)
        );
        changes.iter().for_each(|change| note(change.to_string()));
        Box::pin(strandline_apply::execute(target, file, &changes)).await
    }
}
