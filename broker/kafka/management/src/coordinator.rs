//! Requests that only the coordinator of a group answers.

use std::time::Duration;

use anyhow::Result;
use strandline_protocol::ErrorCode;
use tokio::time::Instant;

use crate::answer::error_code;

const MOVE_TIMEOUT: Duration = Duration::from_secs(10);
const MOVE_PAUSE: Duration = Duration::from_millis(100);

/// Repeats a request while the group moves to another coordinator, as it does when a broker starts.
/// Each attempt must look up the coordinator again.
pub(crate) async fn at_coordinator<T, F: Future<Output = Result<T>>>(
    request: impl Fn() -> F,
) -> Result<T> {
    let deadline = Instant::now() + MOVE_TIMEOUT;
    loop {
        let answer = Box::pin(request()).await;
        let code = answer.as_ref().err().and_then(error_code);
        let is_moving =
            matches!(code, Some(ErrorCode::NotCoordinator | ErrorCode::CoordinatorLoadInProgress));
        if !is_moving || Instant::now() > deadline {
            return answer;
        }
        tokio::time::sleep(MOVE_PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;
    use crate::answer::check;

    #[tokio::test]
    async fn a_request_is_repeated_only_while_its_group_moves() {
        let codes = [
            ErrorCode::NotCoordinator,
            ErrorCode::CoordinatorLoadInProgress,
            ErrorCode::NonEmptyGroup,
        ];
        let attempts = Cell::new(0);
        let request =
            || async { check(codes[attempts.replace(attempts.get() + 1)].code(), None, "group") };
        let error = at_coordinator(request).await.unwrap_err();
        assert_eq!(error_code(&error), Some(ErrorCode::NonEmptyGroup));
    }
}
