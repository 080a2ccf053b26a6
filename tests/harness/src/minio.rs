//! MinIO: a real object store on loopback, its requests counted by itself.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use rustix::process::Signal;

use crate::command::Cmd;
use crate::http::{get_ok, metric_sum};
use crate::machine::{HUB, Network, inside};
use crate::ports::free_port;
use crate::process::Process;
use crate::tools;

/// User and password of every MinIO here.
pub const ACCESS_KEY: &str = "strandline";
/// See [`ACCESS_KEY`].
pub const SECRET_KEY: &str = "strandline-secret";

/// A MinIO server over one directory.
#[derive(Debug)]
pub struct Minio {
    process: Process,
    program: PathBuf,
    dir: PathBuf,
    address: String,
    network: Option<String>,
    /// The name of the only key of its KMS.
    key: Option<&'static str>,
}

/// What it has counted so far.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Counted {
    /// GetObject requests.
    pub gets: u64,
    /// PutObject requests and uploaded parts.
    pub puts: u64,
    /// Bytes sent to clients.
    pub sent_bytes: u64,
    /// Bytes received from clients.
    pub received_bytes: u64,
}

impl Minio {
    /// Starts a server with its objects under `dir`, on a free port of loopback.
    ///
    /// # Errors
    /// When it cannot be built or does not start.
    pub fn start(dir: &Path) -> Result<Self> {
        Self::start_at(dir, format!("127.0.0.1:{}", free_port()?), None)
    }

    /// Starts a server for the machines of `network`.
    ///
    /// # Errors
    /// As [`start`](Self::start).
    pub fn start_in(dir: &Path, network: &Network) -> Result<Self> {
        Self::start_at(dir, format!("{HUB}:9000"), Some(network.name().to_owned()))
    }

    /// Starts it in the network of the calling thread, at `HOST:PORT`.
    ///
    /// # Errors
    /// When it does not start.
    pub fn start_on(dir: &Path, address: String) -> Result<Self> {
        Self::start_at(dir, address, None)
    }

    fn start_at(dir: &Path, address: String, network: Option<String>) -> Result<Self> {
        let program = tools::minio()?;
        std::fs::create_dir_all(dir)?;
        let process = launch(&program, dir, &address, network.as_deref(), None)?;
        Ok(Self { process, program, dir: dir.to_owned(), address, network, key: None })
    }

    /// `http://HOST:PORT`.
    #[must_use]
    pub fn endpoint(&self) -> String {
        format!("http://{}", self.address)
    }

    /// A tier location in this store, as `--tier` takes it.
    #[must_use]
    pub fn tier(&self, bucket: &str, prefix: &str) -> String {
        format!("s3://{bucket}/{prefix}?endpoint={}&region=us-east-1", self.endpoint())
    }

    /// The variables a process needs to be let in.
    #[must_use]
    pub fn credentials() -> [(&'static str, &'static str); 3] {
        [
            ("AWS_ACCESS_KEY_ID", ACCESS_KEY),
            ("AWS_SECRET_ACCESS_KEY", SECRET_KEY),
            ("AWS_REGION", "us-east-1"),
        ]
    }

    /// Sends a signed request for `path`, such as `BUCKET?versioning=`, and returns the response.
    ///
    /// # Errors
    /// When it refuses the request.
    pub fn request(
        &self,
        method: &str,
        path: &str,
        headers: &[&str],
        body: &str,
    ) -> Result<String> {
        let request = Cmd::new(tools::curl()?)
            .args(["--silent", "--show-error", "--fail-with-body", "--request", method])
            .args(["--aws-sigv4", "aws:amz:us-east-1:s3", "--user"])
            .arg(format!("{ACCESS_KEY}:{SECRET_KEY}"))
            .args(["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"])
            .args(headers.iter().flat_map(|header| ["--header", header]))
            .args((!body.is_empty()).then_some(["--data-raw", body]).into_iter().flatten());
        request.arg(format!("{}/{path}", self.endpoint())).output()
    }

    /// Deletes every object in `bucket`, as a stolen key would.
    ///
    /// # Errors
    /// When it refuses.
    pub fn delete_objects(&self, bucket: &str) -> Result<()> {
        let delete =
            |key: &String| self.request("DELETE", &format!("{bucket}/{key}"), &[], "").map(drop);
        self.objects(bucket)?.iter().try_for_each(delete)
    }

    /// MinIO's own client with these words. It knows this server as `store`.
    ///
    /// # Errors
    /// When it cannot be installed.
    pub fn client(&self, words: &str) -> Result<Cmd> {
        let host = format!("http://{ACCESS_KEY}:{SECRET_KEY}@{}", self.address);
        let command = Cmd::new(tools::minio_client()?).env("MC_HOST_store", host);
        Ok(command.env("MC_CONFIG_DIR", self.dir.with_extension("client")).args(words.split(' ')))
    }

    /// Ends it; clients see refused connections.
    ///
    /// # Errors
    /// When waiting for its end fails.
    pub fn kill(&mut self) -> Result<()> {
        self.process.kill()
    }

    /// Starts it again on the same port and directory.
    ///
    /// # Errors
    /// When it does not start.
    pub fn start_again(&mut self) -> Result<()> {
        self.process =
            launch(&self.program, &self.dir, &self.address, self.network.as_deref(), self.key)?;
        Ok(())
    }

    /// Restarts it with a KMS whose only key has this name.
    ///
    /// # Errors
    /// When it does not start.
    pub fn restart_with_key(&mut self, name: &'static str) -> Result<()> {
        self.key = Some(name);
        self.kill()?;
        self.start_again()
    }

    /// Stops it for a while without an end: requests are taken and not answered.
    ///
    /// # Errors
    /// When it does not run.
    pub fn pause(&mut self) -> Result<()> {
        self.process.signal(Signal::STOP)
    }

    /// Lets it go on.
    ///
    /// # Errors
    /// When it does not run.
    pub fn resume(&mut self) -> Result<()> {
        self.process.signal(Signal::CONT)
    }

    /// Its own counts of requests and bytes.
    ///
    /// # Errors
    /// When it does not answer.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "counts")]
    pub fn counted(&self) -> Result<Counted> {
        let text = get_ok(&self.address, "/minio/v2/metrics/cluster")?;
        let requests = |api: &str| {
            let label = format!("api=\"{api}\"");
            metric_sum(&text, "minio_s3_requests_total", &[&label]) as u64
        };
        Ok(Counted {
            gets: requests("getobject"),
            puts: requests("putobject") + requests("putobjectpart"),
            sent_bytes: metric_sum(&text, "minio_s3_traffic_sent_bytes", &[]) as u64,
            received_bytes: metric_sum(&text, "minio_s3_traffic_received_bytes", &[]) as u64,
        })
    }

    /// Keys of all objects in `bucket`, read from the disk: a key is a folder with an `xl.meta`.
    ///
    /// # Errors
    /// When the disk cannot be read.
    pub fn objects(&self, bucket: &str) -> Result<Vec<String>> {
        let root = self.dir.join(bucket);
        let mut keys = Vec::new();
        let mut folders = vec![root.clone()];
        while let Some(folder) = folders.pop() {
            for entry in std::fs::read_dir(&folder)
                .with_context(|| format!("failed to list `{}`", folder.display()))?
            {
                let path = entry?.path();
                if path.join("xl.meta").is_file() {
                    keys.push(path.strip_prefix(&root)?.to_string_lossy().into_owned());
                } else if path.is_dir() {
                    folders.push(path);
                }
            }
        }
        keys.sort();
        Ok(keys)
    }
}

/// The text of the first element of this name in an XML document.
///
/// # Errors
/// When there is none.
pub fn element<'a>(xml: &'a str, name: &str) -> Result<&'a str> {
    let rest = xml.split_once(&format!("<{name}>")).and_then(|(_, rest)| rest.split_once('<'));
    Ok(rest.with_context(|| format!("there is no {name} in {xml}"))?.0)
}

fn launch(
    program: &Path,
    dir: &Path,
    address: &str,
    network: Option<&str>,
    key: Option<&str>,
) -> Result<Process> {
    let command = network.map_or_else(|| Cmd::new(program), |name| inside(name, program));
    let command = command
        .arg("server")
        .arg(dir)
        .args(["--address", address])
        .args(["--console-address", "127.0.0.1:0"])
        .env("MINIO_ROOT_USER", ACCESS_KEY)
        .env("MINIO_ROOT_PASSWORD", SECRET_KEY)
        .env("MINIO_PROMETHEUS_AUTH_TYPE", "public")
        .env("MINIO_BROWSER", "off")
        .env("MINIO_UPDATE", "off");
    // 32 bytes in Base64.
    let key = key.map(|name| format!("{name}:{}=", "A".repeat(43)));
    let command = key.iter().fold(command, |it, key| it.env("MINIO_KMS_SECRET_KEY", key));
    let process = Process::start("MinIO", command)?;
    process.wait_for("its start", Duration::from_secs(60), |line| {
        line.contains("API:").then_some(())
    })?;
    Ok(process)
}
