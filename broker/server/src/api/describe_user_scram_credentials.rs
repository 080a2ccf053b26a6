//! DescribeUserScramCredentials (key 50): the mechanisms for which users have a password. A tenant sees its own users, by their
//! names there.

use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::describe_user_scram_credentials_request::DescribeUserScramCredentialsRequest;
use strandline_protocol::messages::describe_user_scram_credentials_response::{
    CredentialInfo, DescribeUserScramCredentialsResponse, DescribeUserScramCredentialsResult,
};
use strandline_resources::TimeSlice;
use strandline_security::{Operation, Resource};

use super::{Broker, RequestContext, authorization};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: DescribeUserScramCredentialsRequest,
) -> DescribeUserScramCredentialsResponse {
    if let Err(code) =
        authorization::require(broker, context, Operation::Describe, Resource::CLUSTER)
    {
        return DescribeUserScramCredentialsResponse {
            error_code: code.code(),
            error_message: Some(code.message().into()),
            ..Default::default()
        };
    }
    let prefix = match context.tenant.is_none() {
        true => String::new(),
        false => format!("{}/", context.tenant),
    };
    let topology = broker.metadata.topology();
    let (mut results, mut slice) = (Vec::new(), TimeSlice::begin());
    // How often each user is named.
    let mut named: BTreeMap<StrBytes, usize> = BTreeMap::new();
    for user in request.users.into_iter().flatten() {
        *named.entry(user.name).or_default() += 1;
    }
    if named.is_empty() {
        let own = topology.credentials.iter().filter_map(|(user, _)| user.strip_prefix(&*prefix));
        named = own.map(|user| (StrBytes::from(user), 1)).collect();
    }
    for (user, count) in named {
        let credentials = topology.credentials.of_user(&format!("{prefix}{user}"));
        let mut result = DescribeUserScramCredentialsResult { user, ..Default::default() };
        match credentials {
            _ if count > 1 => {
                result.error_code = ErrorCode::DuplicateResource.code();
                let text = "Cannot describe SCRAM credentials for the same user twice in a single request: ";
                result.error_message = Some(format!("{text}{}", result.user).into());
            }
            None => {
                result.error_code = ErrorCode::ResourceNotFound.code();
                let text = "Attempt to describe a user credential that does not exist: ";
                result.error_message = Some(format!("{text}{}", result.user).into());
            }
            Some(credentials) => {
                let info =
                    |(mechanism, credential): (&i8, &strandline_metadata::ScramCredential)| {
                        CredentialInfo { mechanism: *mechanism, iterations: credential.iterations }
                    };
                result.credential_infos = credentials.iter().map(info).collect();
            }
        }
        results.push(result);
        slice.step().await;
    }
    DescribeUserScramCredentialsResponse { results, ..Default::default() }
}
