//! A MinIO server on loopback that lives as long as this process.
//!
//! | in its directory | content |
//! |---|---|
//! | `password` | of the user `strandline`; locked while the server runs |
//! | `port` | the last port, which the next start tries first |
//! | `objects/`, `certs/`, `log` | MinIO's own files |

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use strandline_resources::random_id;
use strandline_tiering::StoreOptions;
use strandline_tiering::store::preflight::create_bucket_if_missing;

const USER: &str = "strandline";
const BUCKET: &str = "strandline";
const REPLICATION_PREFIX: &str = "s3://strandline-replication/dev";

const NOT_INSTALLED: &str = "--minio needs the program `minio` on the PATH. Install it with \
    `conda install -c conda-forge minio-server` or `pixi global install minio-server`. To use an S3 \
    server that already runs, pass --tier s3://BUCKET/PREFIX and set the AWS_* variables";

/// Runs its arguments until standard input is closed, which also happens if we are killed. MinIO
/// has flushed every object that it has acknowledged.
const UNTIL_INPUT_ENDS: &str = r#"exec 3<&0
"$@" 3<&- & server=$!
{ read -r _ <&3; kill -KILL "$server"; } & watcher=$!
wait "$server"; status=$?
kill "$watcher"; wait "$watcher"; exit "$status""#;

/// Another process can take a free port before MinIO does.
const PORT_ATTEMPTS: usize = 5;

const START_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Debug)]
pub struct Minio {
    dir: PathBuf,
    password: String,
    /// Of the S3 API and of the web console.
    ports: [u16; 2],
    server: Option<Child>,
    _lock: File,
}

impl Minio {
    /// Whether a directory has been used by [`Self::open`].
    pub fn is_in(dir: &Path) -> bool {
        dir.join("password").exists() && dir.join("port").exists()
    }

    /// The `minio` on the PATH.
    ///
    /// # Errors
    /// How to install it.
    pub fn program() -> Result<PathBuf> {
        let searched = std::env::var_os("PATH").unwrap_or_default();
        let is_program = |path: &PathBuf| {
            fs::metadata(path).is_ok_and(|it| it.is_file() && it.permissions().mode() & 0o111 != 0)
        };
        let mut candidates = std::env::split_paths(&searched).map(|dir| dir.join("minio"));
        candidates.find(is_program).context(NOT_INSTALLED)
    }

    /// Takes a directory, without starting the server.
    ///
    /// # Errors
    /// If it cannot be written, or another process uses it.
    pub fn open(dir: &Path) -> Result<Self> {
        let cannot = || format!("cannot write to {}", dir.display());
        fs::create_dir_all(dir.join("objects")).with_context(cannot)?;
        let mut options = OpenOptions::new();
        let file =
            options.read(true).append(true).create(true).mode(0o600).open(dir.join("password"));
        let mut file = file.with_context(cannot)?;
        match file.try_lock() {
            Err(TryLockError::WouldBlock) => bail!("another `dev` uses {}", dir.display()),
            locked => locked.with_context(cannot)?,
        }
        let mut password = String::new();
        if file.read_to_string(&mut password)? == 0 {
            // Letters and digits need no quotes in a URL or a shell.
            password = random_id().to_string().replace(['-', '_'], "x");
            file.write_all(password.as_bytes()).with_context(cannot)?;
        }
        Ok(Self { dir: dir.to_owned(), password, ports: [0; 2], server: None, _lock: file })
    }

    /// The login for the server in `dir`, as the variables of the AWS SDK.
    ///
    /// # Errors
    /// If the directory has no password.
    pub fn credentials(dir: &Path) -> Result<[(&'static str, String); 2]> {
        let password = fs::read_to_string(dir.join("password"))?;
        Ok([("AWS_ACCESS_KEY_ID", USER.to_owned()), ("AWS_SECRET_ACCESS_KEY", password)])
    }

    /// Starts the server and creates the bucket. The [credentials](Self::credentials) must be in
    /// the environment.
    ///
    /// # Errors
    /// If it does not start, with the end of its log.
    pub async fn start(&mut self) -> Result<()> {
        let port_file = self.dir.join("port");
        let mut wanted = fs::read_to_string(&port_file).ok().and_then(|port| port.parse().ok());
        for _ in 0..PORT_ATTEMPTS {
            let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
            let [api, console] = [bind(wanted.take().unwrap_or(0)).or_else(|_| bind(0))?, bind(0)?];
            self.ports = [api.local_addr()?.port(), console.local_addr()?.port()];
            drop((api, console));
            fs::write(&port_file, self.ports[0].to_string())?;
            self.server = Some(self.command()?.spawn().context("cannot run `sh`")?);
            match tokio::time::timeout(START_TIMEOUT, self.create_bucket()).await {
                Ok(Ok(true)) => return Ok(()),
                Ok(Ok(false)) => {}
                Ok(Err(error)) => return Err(error),
                Err(_) => break,
            }
        }
        let log = fs::read_to_string(self.dir.join("log")).unwrap_or_default();
        bail!(
            "MinIO did not start: {}",
            log[log.floor_char_boundary(log.len().saturating_sub(1_000))..].trim()
        )
    }

    fn command(&self) -> Result<Command> {
        let (mut command, log) = (Command::new("sh"), File::create(self.dir.join("log"))?);
        command.args(["-c", UNTIL_INPUT_ENDS, "minio"]).arg(Self::program()?);
        command.args(["server", "--quiet"]);
        for (option, port) in ["--address", "--console-address"].into_iter().zip(self.ports) {
            command.args([option, &format!("127.0.0.1:{port}")]);
        }
        let dir = self.dir.canonicalize()?;
        command.arg("--certs-dir").arg(dir.join("certs")).arg(dir.join("objects"));
        // They would configure another server of this user.
        let foreign = std::env::vars_os().map(|(name, _)| name);
        for name in foreign.filter(|name| name.as_encoded_bytes().starts_with(b"MINIO_")) {
            command.env_remove(name);
        }
        command.env("MINIO_ROOT_USER", USER).env("MINIO_ROOT_PASSWORD", &self.password);
        command.env("MINIO_UPDATE", "off").env("HOME", &dir);
        // Ctrl-C must not reach it: the brokers upload their last records when they stop.
        command.process_group(0).stdin(Stdio::piped()).stdout(log.try_clone()?).stderr(log);
        Ok(command)
    }

    /// Returns false if the server has exited. Only our own server accepts the password.
    async fn create_bucket(&mut self) -> Result<bool> {
        let (location, options) = (self.url().parse()?, StoreOptions::default());
        while self.server.as_mut().map(Child::try_wait).transpose()?.flatten().is_none() {
            let listens =
                tokio::net::TcpStream::connect((Ipv4Addr::LOCALHOST, self.ports[0])).await;
            if listens.is_ok() && create_bucket_if_missing(&location, &options).await.is_ok() {
                return Ok(true);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(false)
    }

    /// The value for `tier.url`.
    pub fn url(&self) -> String {
        self.url_of(&format!("s3://{BUCKET}/tier"))
    }

    fn url_of(&self, prefix: &str) -> String {
        format!("{prefix}?endpoint=http://127.0.0.1:{}&region=us-east-1", self.ports[0])
    }

    /// Creates the second bucket unless it exists, and returns the value for `replication.store.url`.
    ///
    /// # Errors
    /// If the server fails.
    pub async fn create_replication_bucket(&self) -> Result<String> {
        let url = self.url_of(REPLICATION_PREFIX);
        create_bucket_if_missing(&url.parse()?, &StoreOptions::default()).await?;
        Ok(url)
    }

    /// Whether `url` is from [`Self::create_replication_bucket`], perhaps with an earlier port.
    pub fn is_replication_url(url: &str) -> bool {
        url.starts_with(REPLICATION_PREFIX)
    }

    /// The variable by which MinIO's client `mc` knows this server as `dev`.
    pub fn client_variable(&self) -> (&'static str, String) {
        ("MC_HOST_dev", format!("http://{USER}:{}@127.0.0.1:{}", self.password, self.ports[0]))
    }

    /// How to look into the bucket.
    pub fn instructions(&self) -> String {
        let ((name, value), console) = (self.client_variable(), self.ports[1]);
        format!(
            "MinIO has the bucket `{BUCKET}`. Look into it at http://127.0.0.1:{console}/ (user \
             {USER}, password {}), or with:\n  {name}={value} mc ls --recursive dev/{BUCKET}",
            self.password
        )
    }
}

impl Drop for Minio {
    fn drop(&mut self) {
        if let Some(server) = &mut self.server {
            // This closes its standard input first.
            let _ = server.wait();
        }
    }
}
