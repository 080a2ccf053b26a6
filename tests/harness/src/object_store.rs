//! Object stores of different makers, on loopback. All take the keys of [`Minio::credentials`].

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use crate::clouds::Store;
use crate::command::Cmd;
use crate::http;
use crate::minio::{ACCESS_KEY, Minio, SECRET_KEY};
use crate::ports::free_port;
use crate::process::Process;
use crate::tools;

/// Longest wait for a server to answer.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Who makes a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Maker {
    /// github.com/minio/minio
    Minio,
    /// github.com/versity/versitygw, over a directory
    Versity,
    /// github.com/seaweedfs/seaweedfs
    SeaweedFs,
}

impl Maker {
    /// Every maker.
    pub const ALL: [Self; 3] = [Self::Minio, Self::Versity, Self::SeaweedFs];

    /// Its name for people.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Minio => "MinIO",
            Self::Versity => "versitygw",
            Self::SeaweedFs => "SeaweedFS",
        }
    }
}

/// A running store.
#[derive(Debug)]
pub struct ObjectStore {
    endpoint: String,
    server: Server,
    /// The first one is for clients.
    ports: Vec<u16>,
}

#[derive(Debug)]
enum Server {
    Minio { _server: Minio },
    Other { process: Process },
}

impl ObjectStore {
    /// Starts a server with its objects under `dir`, on free ports of loopback.
    ///
    /// # Errors
    /// When it cannot be installed or does not answer.
    pub fn start(maker: Maker, dir: &Path) -> Result<Self> {
        if maker == Maker::Minio {
            let server = Minio::start(dir)?;
            let endpoint = server.endpoint();
            let server = Server::Minio { _server: server };
            return Ok(Self { endpoint, server, ports: Vec::new() });
        }
        std::fs::create_dir_all(dir)?;
        let ports = (0..8).map(|_| free_port()).collect::<Result<Vec<_>>>()?;
        let address = format!("127.0.0.1:{}", ports[0]);
        let command = match maker {
            Maker::SeaweedFs => seaweedfs(dir, &ports)?,
            _ => Cmd::new(tools::versitygw()?)
                .args(["--port", &address, "--access", ACCESS_KEY, "--secret", SECRET_KEY])
                .args(["--quiet", "posix"])
                .arg(dir),
        };
        let process = Process::start(maker.name(), command)?;
        let deadline = Instant::now() + START_TIMEOUT;
        // Without a signature both refuse, and so they are there.
        while !matches!(http::get(&address, "/"), Ok((403, _))) {
            ensure!(Instant::now() < deadline, "{} does not answer", maker.name());
            std::thread::sleep(Duration::from_millis(100));
        }
        let server = Server::Other { process };
        Ok(Self { endpoint: format!("http://{address}"), server, ports })
    }

    /// `http://HOST:PORT`.
    #[must_use]
    pub fn endpoint(&self) -> &str {
        &self.endpoint
    }
}

impl Store for ObjectStore {
    fn create_bucket(&self, bucket: &str) -> Result<()> {
        // The checksum of no content, which S3 wants to have signed.
        const EMPTY: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
        let create = Cmd::new(tools::curl()?)
            .args(["--silent", "--show-error", "--fail-with-body", "--request", "PUT"])
            .args(["--aws-sigv4", "aws:amz:us-east-1:s3", "--user"])
            .arg(format!("{ACCESS_KEY}:{SECRET_KEY}"))
            .args(["--header", &format!("x-amz-content-sha256: {EMPTY}")])
            .arg(format!("{}/{bucket}", self.endpoint));
        create.output().map(drop)
    }

    fn location(&self, bucket: &str, prefix: &str) -> String {
        format!("s3://{bucket}/{prefix}?endpoint={}&region=us-east-1", self.endpoint)
    }
}

impl Drop for ObjectStore {
    fn drop(&mut self) {
        let Server::Other { process } = &mut self.server else {
            return;
        };
        let _ = process.kill();
        // SeaweedFS leaves a socket for each of its ports.
        let sockets = std::fs::read_dir("/tmp").into_iter().flatten().flatten();
        for socket in sockets.map(|entry| entry.path()) {
            let name = socket.file_stem().unwrap_or_default().to_string_lossy().into_owned();
            let port = name.strip_prefix("seaweedfs-").and_then(|name| name.rsplit('-').next());
            let port = port.and_then(|port| port.parse::<u16>().ok());
            if port.is_some_and(|port| self.ports.contains(&port)) {
                let _ = std::fs::remove_file(socket);
            }
        }
    }
}

/// All its parts in one process. Each one listens to two ports.
fn seaweedfs(dir: &Path, ports: &[u16]) -> Result<Cmd> {
    let keys = serde_json::json!({"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY});
    let actions = ["Admin", "Read", "Write", "List"];
    let user = serde_json::json!({"name": ACCESS_KEY, "credentials": [keys], "actions": actions});
    let users = dir.join("users.json");
    std::fs::write(&users, serde_json::json!({"identities": [user]}).to_string())?;
    let data = dir.join("data");
    std::fs::create_dir_all(&data)?;
    let parts = ["s3", "master", "volume", "filer"].into_iter().zip(ports.chunks(2));
    let parts = parts.flat_map(|(part, ports)| {
        [format!("-{part}.port={}", ports[0]), format!("-{part}.port.grpc={}", ports[1])]
    });
    let command = Cmd::new(tools::seaweedfs()?)
        .args(["server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-filer", "-s3"])
        // Each bucket has volumes of its own.
        .args(["-master.volumeSizeLimitMB=64", "-volume.max=100", "-s3.port.iceberg=0"])
        .args(parts)
        .arg(format!("-dir={}", data.display()))
        .arg(format!("-s3.config={}", users.display()));
    Ok(command)
}
