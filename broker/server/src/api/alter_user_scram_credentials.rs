//! AlterUserScramCredentials (key 51): sets and removes passwords. The client sends them salted and
//! hashed, never in clear text.
//!
//! Unlike in Kafka, one request can set both mechanisms. A later change of one of them then removes the other.
//! A tenant changes its own users, by their names there.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use strandline_auth::{ScramCredential, ScramHash};
use strandline_metadata::records::ScramCredentialRecord;
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::alter_user_scram_credentials_request::{
    AlterUserScramCredentialsRequest, ScramCredentialUpsertion,
};
use strandline_protocol::messages::alter_user_scram_credentials_response::{
    AlterUserScramCredentialsResponse, AlterUserScramCredentialsResult,
};
use strandline_resources::TimeSlice;
use strandline_security::{
    Operation, Resource, alteration, credential_record, login_name, removal,
};

use super::api_error::{ApiError, proposed_for};
use super::{Broker, RequestContext, authorization};

/// Kafka's bounds.
const ITERATIONS_MIN: i32 = 4_096;
const ITERATIONS_MAX: i32 = 16_384;

async fn store(broker: &Broker, credentials: Vec<ScramCredentialRecord>) -> Result<(), ApiError> {
    if credentials.is_empty() {
        return Ok(());
    }
    let mut tenants = credentials.iter().filter_map(|of| Some(of.user.split_once('/')?.0));
    // If the operator names users of several tenants, the refusal does not tell whose limit it is.
    let first = tenants.next().unwrap_or_default();
    let tenant = if tenants.all(|tenant| tenant == first) { first } else { "" }.to_owned();
    proposed_for(broker, &tenant, broker.metadata.propose(alteration(credentials)).await).map(drop)
}

/// The changes of one user, all of which are made or none.
struct OfUser {
    user: StrBytes,
    outcome: Result<Vec<ScramCredentialRecord>, ApiError>,
}

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: AlterUserScramCredentialsRequest,
) -> AlterUserScramCredentialsResponse {
    let allowed = authorization::require(broker, context, Operation::Alter, Resource::CLUSTER);
    let login = |name: &str| {
        login_name(&broker.settings, context.caller(), name)
            .map_err(|error| ApiError::new(ErrorCode::UnacceptableCredential, error.to_string()))
    };
    let (mut changes, mut slice) = (Changes::default(), TimeSlice::begin());
    for deletion in &request.deletions {
        changes.add(&deletion.name, deletion.mechanism, |hash| {
            // The operator can delete a user whose name became invalid when tenants were enabled.
            let is_operator = context.tenant.is_none();
            let user = if is_operator { deletion.name.to_string() } else { login(&deletion.name)? };
            remove(broker, &user, hash)
        });
        slice.step().await;
    }
    for upsertion in &request.upsertions {
        changes.add(&upsertion.name, upsertion.mechanism, |hash| {
            set(&login(&upsertion.name)?, upsertion, hash)
        });
        slice.step().await;
    }
    let mut users = changes.users;
    if let Err(code) = allowed {
        users.iter_mut().for_each(|of_user| of_user.outcome = Err(ApiError::plain(code)));
    }
    let credentials: Vec<_> = users
        .iter()
        .filter_map(|of_user| of_user.outcome.as_ref().ok())
        .flatten()
        .cloned()
        .collect();
    let stored = store(broker, credentials).await;
    let result = |of_user: OfUser| {
        let refused = of_user.outcome.and_then(|_| stored.clone()).err();
        if refused.is_none() {
            let detail = format!("password of {}", of_user.user);
            authorization::changed(broker, context, Resource::CLUSTER, &detail);
        }
        AlterUserScramCredentialsResult {
            user: of_user.user,
            error_code: refused.as_ref().map_or(0, |refused| refused.code.code()),
            error_message: refused.map(|refused| refused.message),
        }
    };
    let results = users.into_iter().map(result).collect();
    AlterUserScramCredentialsResponse { results, ..Default::default() }
}

#[derive(Default)]
struct Changes {
    /// In the order of the request.
    users: Vec<OfUser>,
    places: HashMap<StrBytes, usize>,
    seen: HashSet<(StrBytes, i8)>,
}

impl Changes {
    /// Adds a change to those of its user. The first error of a user counts.
    fn add(
        &mut self,
        user: &StrBytes,
        mechanism: i8,
        record: impl FnOnce(ScramHash) -> Result<ScramCredentialRecord, ApiError>,
    ) {
        let record = if !self.seen.insert((user.clone(), mechanism)) {
            let text = "A user credential cannot be altered twice in the same request";
            Err(ApiError::new(ErrorCode::DuplicateResource, text))
        } else if user.is_empty() {
            Err(ApiError::new(ErrorCode::UnacceptableCredential, "Username must not be empty"))
        } else {
            let unknown =
                ApiError::new(ErrorCode::UnsupportedSaslMechanism, "Unknown SCRAM mechanism");
            ScramHash::from_code(mechanism).ok_or(unknown).and_then(record)
        };
        let at = *self.places.entry(user.clone()).or_insert_with(|| {
            self.users.push(OfUser { user: user.clone(), outcome: Ok(Vec::new()) });
            self.users.len() - 1
        });
        let outcome = &mut self.users[at].outcome;
        match (outcome.as_mut(), record) {
            (Ok(records), Ok(record)) => records.push(record),
            (Ok(_), Err(refused)) => *outcome = Err(refused),
            (Err(_), _) => {}
        }
    }
}

fn remove(broker: &Broker, user: &str, hash: ScramHash) -> Result<ScramCredentialRecord, ApiError> {
    let topology = broker.metadata.topology();
    let of_user = topology.credentials.of_user(user);
    if of_user.is_none_or(|of_user| !of_user.contains_key(&hash.code())) {
        let text = "Attempt to delete a user credential that does not exist";
        return Err(ApiError::new(ErrorCode::ResourceNotFound, text));
    }
    Ok(removal(user.into(), hash.code()))
}

fn set(
    user: &str,
    upsertion: &ScramCredentialUpsertion,
    hash: ScramHash,
) -> Result<ScramCredentialRecord, ApiError> {
    let unacceptable = |text: &str| Err(ApiError::new(ErrorCode::UnacceptableCredential, text));
    let iterations = upsertion.iterations;
    if iterations < ITERATIONS_MIN {
        return unacceptable("Too few iterations");
    }
    if iterations > ITERATIONS_MAX {
        return unacceptable("Too many iterations");
    }
    if upsertion.salt.is_empty() || upsertion.salted_password.is_empty() {
        return unacceptable("Salt and salted password must not be empty");
    }
    let rounds = iterations.unsigned_abs();
    let (salted, salt) = (&upsertion.salted_password, upsertion.salt.to_vec());
    let credential = ScramCredential::from_salted_password(hash, salted, salt, rounds);
    Ok(credential_record(user, hash, credential))
}
