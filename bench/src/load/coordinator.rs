//! A connection to the coordinator of a group or a transactional id, which follows it when it moves.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::Request;
use strandline_protocol::messages::FindCoordinatorRequest;

use crate::connection::Connection;

const FIND_COORDINATOR_VERSION: i16 = 2;

/// The types of its keys.
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;

/// Pause while the former transaction or the coordinator is not ready, for both systems.
const RETRY: Duration = Duration::from_millis(1);

/// Longest wait for that.
const TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct Coordinator {
    bootstrap: String,
    find: FindCoordinatorRequest,
    connection: Connection,
}

impl Coordinator {
    pub(crate) fn of_group(bootstrap: &str, group: &str) -> Result<Self> {
        Self::new(bootstrap, group, GROUP)
    }

    pub(super) fn of_transactions(bootstrap: &str, id: &str) -> Result<Self> {
        Self::new(bootstrap, id, TRANSACTION)
    }

    fn new(bootstrap: &str, key: &str, key_type: i8) -> Result<Self> {
        let find = FindCoordinatorRequest { key: key.into(), key_type, ..Default::default() };
        let connection = connect(bootstrap, &find)?;
        Ok(Self { bootstrap: bootstrap.to_owned(), find, connection })
    }

    /// Returns the first response whose error `code` is 0.
    pub(crate) fn call<R: Request>(
        &mut self,
        request: &R,
        version: i16,
        code: impl Fn(&R::Response) -> i16,
    ) -> Result<R::Response> {
        until_ready(|| {
            let response = self.connection.call(request, version)?;
            if code(&response) == ErrorCode::NotCoordinator.code() {
                self.connection = connect(&self.bootstrap, &self.find)?;
            }
            Ok((code(&response), response))
        })
    }
}

fn connect(bootstrap: &str, find: &FindCoordinatorRequest) -> Result<Connection> {
    let mut any = Connection::open(bootstrap)?;
    Connection::open(&until_ready(|| {
        let found = any.call(find, FIND_COORDINATOR_VERSION)?;
        Ok((found.error_code, format!("{}:{}", found.host, found.port)))
    })?)
}

fn is_retriable(code: i16) -> bool {
    [
        ErrorCode::ConcurrentTransactions,
        ErrorCode::CoordinatorNotAvailable,
        ErrorCode::CoordinatorLoadInProgress,
        ErrorCode::NotCoordinator,
    ]
    .iter()
    .any(|retriable| retriable.code() == code)
}

/// Calls until the answer is not an error that passes; returns it.
pub(super) fn until_ready<T>(mut call: impl FnMut() -> Result<(i16, T)>) -> Result<T> {
    let started = Instant::now();
    loop {
        let (code, answer) = call()?;
        if code == 0 {
            return Ok(answer);
        }
        ensure!(is_retriable(code) && started.elapsed() < TIMEOUT, "error {code}");
        std::thread::sleep(RETRY);
    }
}
