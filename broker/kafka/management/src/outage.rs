//! Lets a command that waits for the cluster outlast an election or a restart.

use std::time::Duration;

use anyhow::Result;
use strandline_client::ClientError;
use tokio::time::{Instant, sleep};

use crate::answer::error_code;

const OUTAGE_TIMEOUT: Duration = Duration::from_secs(120);
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Repeats `poll`, which must change nothing, while the cluster cannot answer it.
pub async fn through_outage<T, F: Future<Output = Result<T>>>(poll: impl Fn() -> F) -> Result<T> {
    let deadline = Instant::now() + OUTAGE_TIMEOUT;
    loop {
        match poll().await {
            Err(error) if is_outage(&error) && Instant::now() < deadline => {
                sleep(RETRY_DELAY).await
            }
            Err(error) if is_outage(&error) => {
                return Err(error.context(
                    "the cluster has not answered for two minutes. It continues the work once it has \
                     a controller; run this again to keep waiting",
                ));
            }
            result => return result,
        }
    }
}

fn is_outage(error: &anyhow::Error) -> bool {
    let is_lost = |it: &ClientError| it.is_retriable() || matches!(it, ClientError::Timeout { .. });
    error.downcast_ref().is_some_and(is_lost)
        || error_code(error).is_some_and(|it| it.is_retriable())
}
