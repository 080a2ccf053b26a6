//! The API server, as a pod reaches it with its service account.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use reqwest::header::CONTENT_TYPE;
use reqwest::{Certificate, Method, StatusCode};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// Where the kubelet mounts the service account.
const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// An API server that restarts, or a role that is not yet in effect, must not fail a pod.
const ATTEMPTS: u32 = 10;
const RETRY_DELAY: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub struct Api {
    client: reqwest::Client,
    origin: String,
    namespace: String,
}

impl Api {
    pub fn of_pod() -> Result<Self> {
        let variable = |name: &str| {
            std::env::var(name)
                .with_context(|| format!("{name} is not set: this is not a Kubernetes pod"))
        };
        let (host, port) =
            (variable("KUBERNETES_SERVICE_HOST")?, variable("KUBERNETES_SERVICE_PORT")?);
        let host = if host.contains(':') { format!("[{host}]") } else { host };
        let authorities = Certificate::from_pem_bundle(read("ca.crt")?.as_bytes())?;
        let client = reqwest::Client::builder().no_proxy().tls_certs_only(authorities);
        Ok(Self {
            client: client.timeout(REQUEST_TIMEOUT).build()?,
            origin: format!("https://{host}:{port}"),
            namespace: read("namespace")?,
        })
    }

    /// Creates a Secret, unless one has its name. Returns whether it did.
    pub async fn create_secret(&self, name: &str, values: &BTreeMap<&str, String>) -> Result<bool> {
        let secret = json!({ "metadata": { "name": name }, "stringData": values });
        let path = self.path("api/v1", "secrets");
        Ok(self.send(Method::POST, &path, Some(&secret), StatusCode::CONFLICT).await?.is_some())
    }

    pub async fn has_stateful_set(&self, name: &str) -> Result<bool> {
        Ok(self.stateful_set::<Value>(name).await?.is_some())
    }

    pub(crate) async fn stateful_set<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>> {
        self.get(&self.stateful_set_path(name)).await
    }

    /// Applies a JSON merge patch. Returns false if it names an outdated version.
    pub(crate) async fn patch_stateful_set(&self, name: &str, patch: &Value) -> Result<bool> {
        let path = self.stateful_set_path(name);
        Ok(self.send(Method::PATCH, &path, Some(patch), StatusCode::CONFLICT).await?.is_some())
    }

    fn stateful_set_path(&self, name: &str) -> String {
        self.path("apis/apps/v1", &format!("statefulsets/{name}"))
    }

    /// The path of something in this pod's namespace.
    pub(crate) fn path(&self, group: &str, rest: &str) -> String {
        format!("/{group}/namespaces/{}/{rest}", self.namespace)
    }

    /// `None` if there is no such object.
    pub(crate) async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>> {
        let body = self.send(Method::GET, path, None, StatusCode::NOT_FOUND).await?;
        let parsed = body.map(|body| serde_json::from_str(&body)).transpose();
        parsed.with_context(|| format!("invalid response from Kubernetes for {path}"))
    }

    /// The body of the response; `None` for the status `expected`.
    async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
        expected: StatusCode,
    ) -> Result<Option<String>> {
        let content_type = match method {
            Method::PATCH => "application/merge-patch+json",
            _ => "application/json",
        };
        let once = async || {
            let request = self.client.request(method.clone(), format!("{}{path}", self.origin));
            // The kubelet replaces the token before it expires.
            let mut request = request.bearer_auth(read("token")?);
            if let Some(body) = body {
                request = request.header(CONTENT_TYPE, content_type).body(body.to_string());
            }
            let response = request.send().await?;
            let (status, text) = (response.status(), response.text().await?);
            if status.is_success() || status == expected {
                return Ok((status != expected).then_some(text));
            }
            let answer: Value = serde_json::from_str(&text).unwrap_or_default();
            bail!("{status}: {}", answer["message"].as_str().unwrap_or_default())
        };
        for _ in 1..ATTEMPTS {
            if let Ok(answer) = once().await {
                return Ok(answer);
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
        once().await.with_context(|| format!("the Kubernetes request {method} {path} failed"))
    }
}

fn read(name: &str) -> Result<String> {
    let path = Path::new(ACCOUNT).join(name);
    let text = std::fs::read_to_string(&path);
    Ok(text.with_context(|| format!("cannot read {}", path.display()))?.trim().to_owned())
}
