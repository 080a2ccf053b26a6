//! A store that a start of `dev` names for the first time. Later starts use it only if it has worked.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use strandline_dev::OwnObjects;
use strandline_settings::own_settings::TIER_URL;

use super::{STORE_TIMEOUT, node_files, store};
use crate::output::note;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(super) struct NewStore {
    url: String,
    data: PathBuf,
    is_read_only: bool,
    /// The store in the files of a cluster's brokers before this start.
    former: Option<String>,
}

impl NewStore {
    /// `None` if the store is noted already, or if `dev` has not founded the cluster.
    pub(super) fn new(data: &Path, url: &str, is_read_only: bool) -> Option<Self> {
        let is_new =
            data.join(store::FOUNDED).exists() && store::noted_url(data).as_deref() != Some(url);
        is_new.then(|| Self {
            url: url.to_owned(),
            data: data.to_owned(),
            is_read_only,
            former: node_files::load(data, 1).ok().and_then(|settings| settings.get(&TIER_URL)),
        })
    }

    /// Runs `work`, and meanwhile notes the store as soon as it works, because `dev` may be killed.
    pub(super) async fn watch<T>(store: Option<&Self>, work: impl Future<Output = T>) -> T {
        let watching = async {
            // An error ends only the polling. `settle` tries again, and reports it.
            while let Some(store) = store
                && matches!(store.note_if_working().await, Ok(false))
            {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            std::future::pending().await
        };
        tokio::select! {
            ended = work => ended,
            never = Box::pin(watching) => never,
        }
    }

    /// Notes or forgets the store after the brokers have stopped. Unless they `have_run`, the
    /// error of their start is the only message.
    pub(super) async fn settle(&self, have_run: bool) -> Result<()> {
        if let Ok(noted) = tokio::time::timeout(STORE_TIMEOUT, self.note_if_working()).await
            && noted?
        {
            return Ok(());
        }
        if have_run {
            note(format!(
                "no objects of this cluster were found in {}, so the next start does not use it unless --tier names it",
                self.url
            ));
        }
        node_files::replace_store(&self.data, &self.url, self.former.as_deref())
    }

    /// Brokers write the owner object before any other. A read-only one uses that of another cluster.
    async fn note_if_working(&self) -> Result<bool> {
        if store::noted_url(&self.data).as_ref() == Some(&self.url) {
            return Ok(true);
        }
        let works = match self.is_read_only {
            true => OwnObjects::is_taken(&self.url).await,
            false => matches!(store::own_objects(&self.url, &self.data).await, Ok(Some(_))),
        };
        if works {
            store::note_url(&self.data, &self.url)?;
        }
        Ok(works)
    }
}
