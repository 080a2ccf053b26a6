//! Checks the rights for requests that have no `ValidateOnly`, so that their dry runs fail as they do.

use anyhow::Result;
use strandline_client::Client;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::DescribeClusterRequest;
use strandline_security::Operation;

use crate::answer::check;

/// The value of a field of authorized operations that the broker has not filled in.
const OMITTED: i32 = i32::MIN;

/// Fails unless the user has Alter on the cluster. `what` begins the error.
pub async fn check_alter_cluster(client: &Client, what: &str) -> Result<()> {
    let request = DescribeClusterRequest {
        include_cluster_authorized_operations: true,
        ..Default::default()
    };
    let operations = client.request(&request).await?.cluster_authorized_operations;
    require(operations, Operation::Alter, ErrorCode::ClusterAuthorizationFailed, what)
}

/// Fails with `refusal` unless the authorized `operations` in a response include the `wanted` one.
pub(crate) fn require(
    operations: i32,
    wanted: Operation,
    refusal: ErrorCode,
    what: &str,
) -> Result<()> {
    match operations == OMITTED || operations & (1 << wanted.code()) != 0 {
        true => Ok(()),
        false => check(refusal.code(), None, what),
    }
}
