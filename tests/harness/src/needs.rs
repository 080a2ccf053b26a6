//! What a suite needs besides Rust and a C compiler.

use std::fmt;

use anyhow::Result;

use crate::tools;

/// A right or a program that a suite needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Need {
    /// Root, for loop devices, the packet filter and namespaces.
    Root,
    /// `git`, and a checkout that is a clone.
    Git,
    /// `mkfs.ext4`.
    Ext4,
    /// The packet filter.
    Nftables,
    /// libfaketime.
    Faketime,
    /// kcat.
    Kcat,
    /// HAProxy, dnsmasq, OpenSSL and curl.
    Haproxy,
    /// The Java client.
    Java,
    /// ruff, shellcheck, eslint and tsc. It is never unavailable: only their own checks are skipped.
    Linters,
    /// A Rust compiler with the standard library for macOS.
    MacosCompiler,
    /// The Python clients.
    Python,
    /// The Node client.
    Node,
    /// The Go clients.
    Go,
    /// The serializers of a schema registry in Python, Node and Go, and Apache Avro.
    Serializers,
    /// A client of Confluent's REST Proxy.
    RestProxyClient,
    /// syslog-ng, nginx and a CloudEvents SDK.
    HttpSenders,
    /// PyIceberg and DuckDB.
    Tables,
    /// Apache Kafka's broker and tools.
    Kafka,
    /// Kafka Streams.
    Streams,
    /// MirrorMaker 2.
    MirrorMaker,
    /// Connectors, and PostgreSQL for them.
    Connect,
    /// Chromium and Playwright.
    Browser,
    /// MinIO.
    Minio,
    /// MinIO's client.
    MinioClient,
    /// Azurite.
    Azurite,
    /// versitygw and SeaweedFS.
    OtherStores,
    /// Packaging tools, systemd, Prometheus and Terraform.
    Deployment,
    /// Terraform and the real AWS provider.
    AwsProvider,
    /// Those, and moto.
    MockAws,
    /// QEMU, and an image of Debian with cloud-init.
    EmulatedMachine,
    /// Helm.
    Helm,
    /// What builds the images, runc and Docker Compose.
    Containers,
    /// Those, Helm, and the programs of a Kubernetes control plane.
    Kubernetes,
    /// cargo-fuzz.
    Fuzzer,
}

/// An error that skips a check or a suite instead of failing it: this user or machine lacks
/// something that the tests cannot install.
#[derive(Debug)]
pub struct Unavailable(pub String);

impl Need {
    /// Installs what is missing.
    ///
    /// # Errors
    /// [`Unavailable`] when that needs rights or programs that are absent, and any other error
    /// when an installation fails.
    pub fn provide(self) -> Result<()> {
        match self {
            Self::Root if is_root() => Ok(()),
            Self::Root => Err(Unavailable("needs root".to_owned()).into()),
            Self::Git => tools::git().map(drop),
            Self::Ext4 => tools::mkfs_ext4().map(drop),
            Self::Nftables => tools::nft().map(drop),
            Self::Faketime => tools::faketime().map(drop),
            Self::Kcat => tools::kcat().map(drop),
            Self::Haproxy => tools::haproxy()
                .and_then(|_| tools::openssl())
                .and_then(|_| tools::curl())
                .map(drop),
            Self::Java => tools::java_client_classes().map(drop),
            Self::Linters => {
                let linters = [
                    tools::python().map(drop),
                    tools::shellcheck().map(drop),
                    tools::actionlint().map(drop),
                    tools::javascript_checker("tsc").map(drop),
                ];
                let is_fatal = |error: &anyhow::Error| Unavailable::reason(error).is_none();
                linters.into_iter().filter_map(Result::err).find(is_fatal).map_or(Ok(()), Err)
            }
            Self::MacosCompiler => tools::check_for_macos().map(drop),
            Self::Python => tools::python().map(drop),
            Self::Node => tools::node_client().map(drop),
            Self::Go => tools::go_client("franz-go").map(drop),
            Self::Serializers => tools::install_serializers(),
            Self::RestProxyClient => tools::rest_proxy_client().map(drop),
            Self::HttpSenders => tools::syslog_ng()
                .and_then(|_| tools::nginx())
                .and_then(|_| tools::cloud_events())
                .map(drop),
            Self::Tables => tools::table_program("check", "pyiceberg").map(drop),
            Self::Kafka => tools::kafka_jars().map(drop),
            Self::Streams => tools::framework_classes().map(drop),
            Self::MirrorMaker => tools::mirror_maker_jars().map(drop),
            Self::Connect => tools::connect_plugins().and_then(|_| tools::postgresql()).map(drop),
            Self::Browser => tools::browser().map(drop),
            Self::Minio => tools::minio().map(drop),
            Self::MinioClient => tools::minio_client().map(drop),
            Self::Azurite => tools::azurite().map(drop),
            Self::OtherStores => tools::versitygw().and_then(|_| tools::seaweedfs()).map(drop),
            Self::Deployment => tools::deployment(),
            Self::AwsProvider => {
                tools::terraform().and_then(|_| tools::real_aws_provider()).map(drop)
            }
            Self::MockAws => tools::mock_aws().map(drop),
            Self::EmulatedMachine => tools::emulated_machine().map(drop),
            Self::Helm => tools::helm().map(drop),
            Self::Containers => tools::containers(),
            Self::Kubernetes => tools::control_plane(),
            Self::Fuzzer => tools::cargo_fuzz().map(drop),
        }
    }
}

impl Unavailable {
    /// The reason to skip, if `error` is one.
    #[must_use]
    pub fn reason(error: &anyhow::Error) -> Option<&str> {
        error.downcast_ref::<Self>().map(|unavailable| unavailable.0.as_str())
    }
}

impl fmt::Display for Unavailable {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl std::error::Error for Unavailable {}

pub(crate) fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}
