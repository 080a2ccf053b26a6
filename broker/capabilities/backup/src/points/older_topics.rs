//! Tiers the topics that are older than the bucket, so that no restore point leaves them out.

use std::io;

use futures::future::join_all;
use strandline_metadata::records::SetConfigs;
use strandline_metadata::{ProposeError, level};
use strandline_replica::tier::{Occasion, topics_to_tier};
use strandline_settings::Profile;
use strandline_settings::topic_settings::REMOTE_STORAGE_ENABLE;

use crate::error::RestorePointError;
use crate::points::restore_points::RestorePoints;
use crate::records::StoreRequest;

impl RestorePoints {
    /// To be called before a point is made. `is_first_point` tells that the cluster has none yet.
    pub(super) async fn tier_older_topics(
        &self,
        is_first_point: bool,
    ) -> Result<(), RestorePointError> {
        let (metadata, settings) = (&self.service.metadata, &self.settings);
        let topology = metadata.topology();
        // The bucket of `dev` is as old as its cluster.
        let is_new_bucket = is_first_point && settings.profile() != Profile::Dev;
        let is_new_level = topology.stored_level() < level::TIERED_OLDER_TOPICS;
        let occasion =
            if is_new_bucket || is_new_level { Occasion::First } else { Occasion::Later };
        if !level::allows(topology.level, level::TIERED_OLDER_TOPICS)
            || topics_to_tier(&topology, settings, occasion).is_empty()
        {
            return Ok(());
        }
        // Brokers get the bucket one after another. A leader without it pauses the retention of
        // tiered topics and refuses searches by time, so they wait until all leaders have it.
        self.service.ask_leaders(&StoreRequest::default()).await?;
        // An operator may have set a value meanwhile.
        let topics = topics_to_tier(&metadata.topology(), settings, occasion);
        let commands =
            topics.iter().map(|it| SetConfigs::of_topic(it, REMOTE_STORAGE_ENABLE.name, "true"));
        for outcome in join_all(commands.map(|command| metadata.propose(command))).await {
            match outcome {
                // A refusal means that the topic was deleted.
                Ok(_) | Err(ProposeError::Refused(_)) => {}
                Err(error) => return Err(io::Error::other(error).into()),
            }
        }
        tracing::info!(
            count = topics.len(),
            "topics without remote.storage.enable are tiered from now on"
        );
        Ok(())
    }
}
