//! Stand-ins for the object stores of Google and Azure, and for their identity services, on
//! loopback.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::command::Cmd;
use crate::minio::Minio;
use crate::ports::free_port;
use crate::process::Process;
use crate::{http, tools};

const START_TIMEOUT: Duration = Duration::from_secs(120);

/// Azurite's only account.
const ACCOUNT: &str = "devstoreaccount1";

const POD_TOKEN: &str = "token-of-the-pod";

/// The environment of a process.
pub type Variables = Vec<(&'static str, String)>;

/// An object store that brokers can use.
pub trait Store {
    /// A location in this store, as settings take it.
    fn location(&self, bucket: &str, prefix: &str) -> String;

    /// Creates a bucket.
    ///
    /// # Errors
    /// When the store refuses.
    fn create_bucket(&self, bucket: &str) -> Result<()>;

    /// What a process needs to get credentials.
    fn variables(&self) -> Variables {
        Minio::credentials().map(|(name, value)| (name, value.to_owned())).into()
    }
}

/// `tests/clients/python/gcs_mock.py`.
#[derive(Debug)]
pub struct Google {
    address: String,
    _process: Process,
}

/// Azurite, which accepts the tokens of `tests/clients/python/entra_mock.py`.
#[derive(Debug)]
pub struct Azure {
    dir: PathBuf,
    endpoint: String,
    authority: String,
    token: String,
    _processes: [Process; 2],
}

impl Google {
    /// Starts the mock.
    ///
    /// # Errors
    /// When it does not start.
    pub fn start() -> Result<Self> {
        let port = free_port()?;
        let process = Process::start(
            "the mock of GCS",
            tools::python_client("gcs_mock")?.arg(port.to_string()),
        )?;
        process
            .wait_for("it listened", START_TIMEOUT, |line| (line == "listening").then_some(()))?;
        Ok(Self { address: format!("127.0.0.1:{port}"), _process: process })
    }

    /// Gives a bucket `options`, such as `versioning=1`, and drops its soft-deleted objects.
    ///
    /// # Errors
    /// When the mock fails.
    pub fn configure(&self, bucket: &str, options: &str) -> Result<()> {
        let (status, body) = http::put(&self.address, &format!("/mock/{bucket}?{options}"), "")?;
        ensure!(status == 200, "{status} {body}");
        Ok(())
    }

    /// The keys of all versions that contain `text`.
    ///
    /// # Errors
    /// When the mock fails.
    pub fn search(&self, bucket: &str, text: &str) -> Result<String> {
        http::get_ok(&self.address, &format!("/mock/{bucket}?contains={text}"))
    }
}

impl Store for Google {
    fn location(&self, bucket: &str, prefix: &str) -> String {
        format!("gs://{bucket}/{prefix}?endpoint=http://{}", self.address)
    }

    fn create_bucket(&self, bucket: &str) -> Result<()> {
        self.configure(bucket, "versioning=1")
    }

    /// Both addresses, because the client falls back from one to the other. Another home directory
    /// hides a developer's own login.
    fn variables(&self) -> Variables {
        let metadata =
            ["GCE_METADATA_HOST", "GCE_METADATA_IP"].map(|name| (name, self.address.clone()));
        metadata.into_iter().chain([("HOME", "/nonexistent".to_owned())]).collect()
    }
}

impl Azure {
    /// Starts both servers, with TLS, which Azurite requires for tokens.
    ///
    /// # Errors
    /// When they do not start.
    pub fn start(dir: &Path) -> Result<Self> {
        std::fs::create_dir_all(dir)?;
        let issued = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()])?;
        std::fs::write(dir.join("certificate.pem"), issued.cert.pem())?;
        std::fs::write(dir.join("key.pem"), issued.signing_key.serialize_pem())?;
        std::fs::write(dir.join("token"), POD_TOKEN)?;
        let [port, entra_port] = [free_port()?, free_port()?].map(|port| port.to_string());
        let entra = tools::python_client("entra_mock")?.args([
            &entra_port,
            "certificate.pem",
            "key.pem",
            POD_TOKEN,
        ]);
        let entra = Process::start("the mock of Entra", entra.dir(dir))?;
        let azurite = tools::azurite()?
            .args(["--blobHost", "127.0.0.1", "--blobPort", &port, "--oauth", "basic"])
            .args(["--cert", "certificate.pem", "--key", "key.pem", "--inMemoryPersistence"])
            .args(["--silent", "--disableTelemetry", "--skipApiVersionCheck"]);
        let azurite = Process::start("Azurite", azurite.dir(dir))?;
        azurite.wait_for("it listened", START_TIMEOUT, |line| {
            line.contains("successfully listens").then_some(())
        })?;
        Ok(Self {
            dir: dir.to_owned(),
            endpoint: format!("https://127.0.0.1:{port}/{ACCOUNT}"),
            authority: format!("https://127.0.0.1:{entra_port}"),
            token: entra.wait_for("it listened", START_TIMEOUT, |line| {
                line.strip_prefix("token ").map(str::to_owned)
            })?,
            _processes: [entra, azurite],
        })
    }

    /// Sends a PUT request for `path`, such as `CONTAINER/KEY?comp=tier`.
    ///
    /// # Errors
    /// When Azurite refuses it.
    pub fn put(&self, path: &str, headers: &[&str], body: &str) -> Result<()> {
        let request = Cmd::new(tools::curl()?)
            .args(["--silent", "--show-error", "--fail-with-body", "--request", "PUT"])
            .args(["--cacert", "certificate.pem", "--oauth2-bearer", &self.token])
            .args(headers.iter().flat_map(|header| ["--header", header]))
            .args(["--data-raw", body, &format!("{}/{path}", self.endpoint)]);
        request.dir(&self.dir).output().map(drop)
    }
}

impl Store for Azure {
    fn location(&self, bucket: &str, prefix: &str) -> String {
        format!("az://{bucket}/{prefix}?endpoint={}&account={ACCOUNT}", self.endpoint)
    }

    fn create_bucket(&self, bucket: &str) -> Result<()> {
        self.put(&format!("{bucket}?restype=container"), &[], "")
    }

    fn variables(&self) -> Variables {
        let file = |name| self.dir.join(name).display().to_string();
        vec![
            ("AZURE_AUTHORITY_HOST", self.authority.clone()),
            ("AZURE_TENANT_ID", "tenant".to_owned()),
            ("AZURE_CLIENT_ID", "client".to_owned()),
            ("AZURE_FEDERATED_TOKEN_FILE", file("token")),
            ("SSL_CERT_FILE", file("certificate.pem")),
        ]
    }
}

impl Store for Minio {
    fn location(&self, bucket: &str, prefix: &str) -> String {
        self.tier(bucket, prefix)
    }

    fn create_bucket(&self, bucket: &str) -> Result<()> {
        self.request("PUT", bucket, &[], "").map(drop)
    }
}
