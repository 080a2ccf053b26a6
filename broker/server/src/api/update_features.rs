//! UpdateFeatures (key 57): features change together, when the upgrade of a cluster is finalized.

use std::collections::HashMap;
use std::sync::Arc;

use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::update_features_request::FeatureUpdateKey;
use strandline_protocol::messages::update_features_response::UpdatableFeatureResult;
use strandline_protocol::messages::{UpdateFeaturesRequest, UpdateFeaturesResponse};
use strandline_security::{Operation, Resource};

use super::api_versions::finalized_levels;
use super::{Broker, RequestContext, authorization};

const REFUSAL: &str = "Strandline's features cannot be updated individually. To enable those of \
     a new version, run: strandline cluster upgrade --finalize";

const NO_RESULTS_FROM: i16 = 2;

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: UpdateFeaturesRequest,
) -> UpdateFeaturesResponse {
    let answer = |code: ErrorCode, text: Option<&'static str>| UpdateFeaturesResponse {
        error_code: code.code(),
        error_message: text.map(StrBytes::from_static),
        ..UpdateFeaturesResponse::default()
    };
    let allowed = authorization::require(broker, context, Operation::Alter, Resource::CLUSTER);
    if let Err(code) = allowed {
        return answer(code, None);
    }
    let levels: HashMap<_, _> = finalized_levels(&broker.metadata.topology()).collect();
    let is_there = |u: &FeatureUpdateKey| levels.get(&u.feature) == Some(&u.max_version_level);
    if !request.feature_updates.iter().all(is_there) {
        return answer(ErrorCode::InvalidUpdateVersion, Some(REFUSAL));
    }
    let updates = request.feature_updates.into_iter();
    let results = updates.filter(|_| context.api_version < NO_RESULTS_FROM).map(|update| {
        UpdatableFeatureResult { feature: update.feature, error_code: 0, error_message: None }
    });
    UpdateFeaturesResponse { results: results.collect(), ..answer(ErrorCode::None, None) }
}
