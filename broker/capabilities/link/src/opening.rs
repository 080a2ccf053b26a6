//! What producers see of a linked topic before it becomes writable.

use strandline_client::ClientError;
use strandline_metadata::records::{ConfigChange, SetConfigs};
use strandline_metadata::{LinkPhase, LinkState, ProposeError, Topology, resource_type};
use strandline_protocol::ErrorCode;
use thiserror::Error;

use crate::cutover::machine::{self, Verdict};
use crate::definition::CUTOVER_UNTIL;
use crate::failback;
use crate::links::{Inner, unknown};
use crate::states::ids;

/// Producers wait for the topics of a link for at most this long after its last cutover.
const CUTOVER_EXPIRY_MS: i64 = 60_000;

/// Why a request about links has failed.
#[derive(Debug, Error)]
pub enum OpenError {
    /// There is no such link, or it does not write to the topic.
    #[error("{0}")]
    Unknown(String),
    /// The tenant may not have this link at present.
    #[error("{0}")]
    NotAllowed(String),
    /// The source has more records, or is still receiving some.
    #[error("{0}")]
    Behind(String),
    /// The source is unavailable.
    #[error("the source cluster is unavailable: {0}")]
    Source(String),
    /// The metadata refuses the change.
    #[error(transparent)]
    Refused(#[from] ProposeError),
}

impl From<ClientError> for OpenError {
    fn from(error: ClientError) -> Self {
        Self::Unknown(error.to_string())
    }
}

impl From<anyhow::Error> for OpenError {
    fn from(error: anyhow::Error) -> Self {
        Self::Unknown(format!("{error:#}"))
    }
}

/// The error that a producer gets for a topic that `link` writes. During a cutover the error is
/// retriable, so that producers can move one by one and continue once the last one has left the
/// source.
#[must_use]
pub fn produce_error(
    topology: &Topology,
    tenant: &str,
    link: &str,
    now_ms: i64,
) -> (ErrorCode, String) {
    if failback::is_closed(link) {
        let text =
            "the topic is closed for a failback; `strandline link promote` makes it writable again";
        return (ErrorCode::PolicyViolation, text.to_owned());
    }
    if now_ms < cutover_until(topology, tenant, link) {
        let text =
            format!("the topic becomes writable when the link {link} has copied the last records");
        return (ErrorCode::NotEnoughReplicas, text);
    }
    let text = format!(
        "the topic is a read-only copy that the link {link} writes; `strandline link cutover` \
         makes it writable"
    );
    (ErrorCode::PolicyViolation, text)
}

fn cutover_until(topology: &Topology, tenant: &str, link: &str) -> i64 {
    let configs = topology.configs(resource_type::LINK, tenant, link);
    configs.and_then(|configs| configs.get(CUTOVER_UNTIL)?.parse().ok()).unwrap_or(0)
}

impl Inner {
    /// Lets producers wait while a link has a cutover, and ends the cutovers of deleted links.
    pub(crate) async fn attend_cutovers(&self) -> Result<(), ProposeError> {
        let mut requested = self.states.find(|linked| linked.state.request.is_some());
        if requested.is_empty() {
            return Ok(());
        }
        // After the states, because a link is stored before its cutovers.
        let definitions = self.definitions();
        for link in definitions.keys() {
            let mut own = requested.iter().filter(|linked| linked.state.link == *link);
            if own.any(|linked| linked.state.request.as_ref().is_some_and(|it| !it.is_import)) {
                self.announce_cutover(link).await?;
            }
        }
        requested.retain(|linked| !definitions.contains_key(&linked.state.link));
        let end = |_: &_, state: &mut LinkState| {
            if !self.has_link(&state.link) {
                if state.phase == LinkPhase::CuttingOver {
                    let reason = unknown(&state.link).to_string();
                    machine::apply(state, &Verdict::Refuse(vec![reason]));
                }
                state.request = None;
            }
        };
        self.states.update(&ids(&requested), end).await
    }

    async fn announce_cutover(&self, link: &str) -> Result<(), ProposeError> {
        let now = self.options.clock.unix_millis();
        let (topology, tenant) = (self.options.metadata.topology(), self.tenant.name());
        if cutover_until(&topology, tenant, link) > now + CUTOVER_EXPIRY_MS / 2 {
            return Ok(());
        }
        let until = (now + CUTOVER_EXPIRY_MS).to_string();
        let announce = SetConfigs {
            resource_type: resource_type::LINK,
            tenant: tenant.into(),
            resource_name: link.into(),
            changes: vec![ConfigChange { name: CUTOVER_UNTIL.into(), value: Some(until.into()) }],
        };
        self.options.metadata.propose(announce).await.map(drop)
    }
}
