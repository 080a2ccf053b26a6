//! The chain of S3 credentials: environment, profiles, web identity, container and instance roles.
//!
//! object_store reads only environment variables and instance metadata, but users also have
//! profiles. This module therefore adapts the chain of aws-config to object_store's
//! `CredentialProvider`.

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use async_trait::async_trait;
use aws_config::environment::region::EnvironmentVariableRegionProvider;
use aws_config::meta::region::RegionProviderChain;
use aws_config::profile::region::ProfileFileRegionProvider;
use aws_config::{BehaviorVersion, Region, SdkConfig};
use aws_credential_types::provider::ProvideCredentials;
use futures::future::BoxFuture;
use object_store::CredentialProvider;
use object_store::aws::AwsCredential;
use strandline_protocol::clock::Clock;

use super::credential_cache::{CredentialCache, Fetched};

/// Loads the shared AWS configuration: region, endpoint and credentials chain. Without `region`, it
/// comes from the environment or the profile. The instance metadata service is not queried, because
/// it does not respond outside AWS.
pub(crate) async fn load_config(profile: Option<&str>, region: Option<&str>) -> SdkConfig {
    let mut loader = aws_config::defaults(BehaviorVersion::latest());
    let mut of_profile = ProfileFileRegionProvider::builder();
    if let Some(profile) = profile {
        loader = loader.profile_name(profile);
        of_profile = of_profile.profile_name(profile);
    }
    let region = region.map(|region| Region::new(region.to_owned()));
    let region = RegionProviderChain::first_try(region)
        .or_else(EnvironmentVariableRegionProvider::new())
        .or_else(of_profile.build());
    loader.region(region).load().await
}

/// The credentials chain of aws-config for object_store.
pub struct ChainCredentials {
    profile: Option<String>,
    region: Option<String>,
    clock: Arc<dyn Clock>,
    cache: Arc<CredentialCache>,
}

impl std::fmt::Debug for ChainCredentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ChainCredentials").field("profile", &self.profile).finish_non_exhaustive()
    }
}

impl ChainCredentials {
    /// Without a `profile` or a `region`, they come from the environment.
    pub fn new(profile: Option<String>, region: Option<String>, clock: Arc<dyn Clock>) -> Self {
        Self { profile, region, clock, cache: Arc::default() }
    }

    fn fetch(&self) -> BoxFuture<'static, Result<Fetched, String>> {
        let profile = self.profile.clone();
        let region = self.region.clone();
        let clock = Arc::clone(&self.clock);
        Box::pin(async move {
            let config = load_config(profile.as_deref(), region.as_deref()).await;
            let provider = config.credentials_provider().ok_or("no source is configured")?;
            let found = provider.provide_credentials().await;
            let found = found.map_err(|error| super::classify::chain_text(&error))?;
            Ok(Fetched {
                credential: Arc::new(AwsCredential {
                    key_id: found.access_key_id().to_owned(),
                    secret_key: found.secret_access_key().to_owned(),
                    token: found.session_token().map(str::to_owned),
                }),
                valid_for: found.expiry().map(|expiry| time_left(expiry, clock.unix_millis())),
            })
        })
    }
}

fn time_left(expiry: SystemTime, now_millis: i64) -> Duration {
    let now = Duration::from_millis(u64::try_from(now_millis).unwrap_or(0));
    expiry.duration_since(UNIX_EPOCH).unwrap_or_default().saturating_sub(now)
}

#[async_trait]
impl CredentialProvider for ChainCredentials {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        self.cache.get(|| self.fetch()).await.map_err(|reason| {
            object_store::Error::Unauthenticated {
                path: "credentials".to_owned(),
                source: format!("no credentials were found: {reason}").into(),
            }
        })
    }
}
