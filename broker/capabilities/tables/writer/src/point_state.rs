//! Takes the tables of a restored cluster back to the state that its restore point names.

use anyhow::Result;
use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _};
use strandline_table_protocol::{commit_of_file, state_copy};

use crate::divergence::common_end;
use crate::opening::{Opened, Opening};
use crate::rewind::CONCURRENT_COMPARISONS;
use crate::table::Table;
use crate::task::{Blocked, Shared};
use crate::trash;

impl Opening<'_> {
    /// The tables of the last commit that the broker knows, if the store has all their files.
    pub(crate) async fn point_state(&self) -> Result<Option<Opened>> {
        for url in [&state_copy(self.rows.url(), self.stored.commit), &self.stored.metadata] {
            let state = match self.read(url).await {
                Err(error) if error.is::<Blocked>() => continue,
                state => state?,
            };
            for file in &state.checkpoint.deleted_keys {
                if !self.rows.has(&file.url(&self.rows)).await? {
                    return Ok(None);
                }
            }
            return Ok(Some(state));
        }
        Ok(None)
    }

    /// The tables to continue after a restore, given what a search for the `newest` has found.
    pub(crate) async fn go_back(
        &self,
        shared: &Shared,
        newest: Result<Option<Opened>>,
    ) -> Result<Option<Opened>> {
        let Some(mut state) = self.point_state().boxed().await? else { return newest };
        let newest = match newest {
            Err(error) if error.is::<Blocked>() => None,
            newest => newest?,
        };
        if let Some(mut newest) = newest {
            if self.can_continue(shared, &newest, &state).boxed().await? {
                return Ok(Some(newest));
            }
            let url = self.keep_abandoned(&newest).boxed().await?;
            state
                .checkpoint
                .note("the table went back to its state at the restore point".to_owned());
            state.checkpoint.note(trash::note(&url));
            // Creating a table again would lose what an external catalog knows of it, such as grants.
            if newest.rows.can_revert_to(&state.rows)
                && newest.rejected.can_revert_to(&state.rejected)
            {
                newest.rows.revert_to(state.rows);
                newest.rejected.revert_to(state.rejected);
                return Ok(Some(Opened { checkpoint: state.checkpoint, ..newest }));
            }
        }
        self.put_in_catalog(state).boxed().await.map(Some)
    }

    /// Whether the `newest` tables have every row that the restored ones need. They are better then,
    /// because the topic may have lost records that they have read since the `state`.
    async fn can_continue(&self, shared: &Shared, newest: &Opened, state: &Opened) -> Result<bool> {
        if newest.rows.commit == state.rows.commit {
            return Ok(true);
        }
        let last_removal = trash::states(&self.rows).await?.pop();
        let last_removal = last_removal.and_then(|key| commit_of_file(key.filename()?));
        let has_only_read = newest.rows.metadata.uuid() == state.rows.metadata.uuid()
            && newest.checkpoint.history == state.checkpoint.history
            && last_removal <= Some(state.rows.commit);
        if !has_only_read || !newest.checkpoint.is_upsert {
            return Ok(has_only_read);
        }
        // In an upsert table, a record that the topic has lost may have replaced a row.
        let positions = &newest.checkpoint.positions;
        if positions.len() > self.assignment.partitions {
            return Ok(false);
        }
        let client = shared.broker.client(&self.assignment.tenant).await?;
        let source = (&client, &shared.limits);
        let point_ends = state.checkpoint.ends().into_iter().chain(std::iter::repeat(0));
        let searches: Vec<_> = (0..)
            .zip(positions)
            .zip(point_ends)
            .map(|((at, position), end)| {
                let topic = &self.assignment.topic;
                common_end(source, topic, at, position, self.stored.commit, None, Some(end)).boxed()
            })
            .collect();
        let common: Vec<_> =
            futures::stream::iter(searches).buffered(CONCURRENT_COMPARISONS).try_collect().await?;
        Ok(common.into_iter().map(|(end, _)| end).eq(newest.checkpoint.ends()))
    }

    /// Puts the tables in the trash, and returns the URL of their rows. The former cluster finds
    /// them there if it takes its store back.
    async fn keep_abandoned(&self, newest: &Opened) -> Result<String> {
        let Table { metadata, commit, .. } = &newest.rows;
        // That cluster does not know a commit that its writer made after the restore.
        if let Some(previous) = metadata.metadata_log().last()
            && self.rows.key(&previous.metadata_file).is_ok()
        {
            self.keep_replaced(&previous.metadata_file, commit - 1).await?;
        }
        trash::keep(&self.rejected, &newest.rejected.metadata, *commit, self.now_ms).await?;
        trash::keep(&self.rows, metadata, *commit, self.now_ms).await
    }
}
