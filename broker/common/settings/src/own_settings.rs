//! Settings that Kafka does not have.

use std::time::Duration;

use strandline_auth::Secret;

use super::address_range::AddressRange;
use super::destinations::DESTINATIONS;
use super::listeners::{ADDRESS, ORIGINS, split_host_port};
use super::machine_defaults::{memory, replication_connections, threads, writer_threads};
use super::setting::{Fallback, Unit, settings};
use super::storage_classes::{CLASS_AGES, CLASS_PRICES};
use super::validator::Validator;
use super::value::Value;

const HTTP_URL: Validator = Validator::Rule("http://... or https://...", |value| match value {
    Value::Text(url) if !url.starts_with("http://") && !url.starts_with("https://") => {
        Err("it must begin with http:// or https://".to_owned())
    }
    _ => Ok(()),
});

const ADDRESS_RANGES: Validator = Validator::Rule("ADDRESS[/BITS],...", |value| match value {
    Value::List(items) => match items.iter().find(|item| AddressRange::parse(item).is_none()) {
        Some(item) => Err(format!("`{item}` is not an IP address or a range such as 10.0.0.0/8")),
        None => Ok(()),
    },
    _ => Ok(()),
});

const TIER_URL_RULE: Validator = Validator::Rule(
    "a directory, file:///DIR, s3://BUCKET/PREFIX?endpoint=URL&region=R, gs://BUCKET/PREFIX, \
     az://CONTAINER/PREFIX?account=NAME, or memory",
    |value| match value {
        Value::Text(text) if text.is_empty() => Err("must not be empty".to_owned()),
        Value::Text(text) => match text.split_once("://") {
            Some((scheme @ ("s3" | "gs" | "az"), rest))
                if rest.is_empty() || rest.starts_with(['/', '?']) =>
            {
                Err(format!("the bucket is missing: {scheme}://BUCKET/PREFIX"))
            }
            None | Some(("s3" | "gs" | "az" | "file", _)) => Ok(()),
            Some((scheme, _)) => {
                Err(format!("{scheme}:// is not supported: use s3://, gs://, az:// or a directory"))
            }
        },
        _ => Ok(()),
    },
);

const JOIN_RULE: Validator =
    Validator::Rule("HOST:PORT,... or one URL as in tier.url", |value| match value {
        Value::List(items) if items.len() == 1 && items[0].contains("://") => {
            TIER_URL_RULE.check(&Value::Text(items[0].clone()))
        }
        Value::List(items) => items.iter().try_for_each(|item| {
            split_host_port(item).map(drop).map_err(|e| format!("{item}: {e}"))
        }),
        _ => Ok(()),
    });

const PRICE: Validator = Validator::BetweenDouble(0.0, 1_000_000.0);

settings! {
    OWN;

    ADMIN_ANONYMOUS: bool = BrokerStatic(Same) "admin.anonymous",
        "Whether the admin port serves requests without a login even though clients need one or an \
         authorizer is set. Anyone who can reach the port can then clone any topic and change the \
         cluster." {
            default: Fallback::Text("false"),
        };
    ALLOW_UNSECURED_COPY: bool = BrokerStatic(Own) "allow.unsecured.copy",
        "Whether a read-only replica or a restored broker starts without the logins or the ACLs \
         that the original cluster enforced. Anyone who can reach it can then read every topic." {
            default: Fallback::Text("false"),
        };
    ADMIN_LISTENER: Option<String> = BrokerStatic(Own) "admin.listener",
        "The HTTP address for health, readiness and metrics, as HOST:PORT. Port 0 picks a free one." {
            default: Fallback::Text("127.0.0.1:9644"),
            validator: ADDRESS,
        };
    SCHEMA_REGISTRY_LISTENER: Option<String> = BrokerStatic(Own) "schema.registry.listener",
        "A port for applications, as HOST:PORT, with the TLS and the logins of the admin port. It \
         serves only the schema registry, and the table catalog under /iceberg. The admin port \
         always serves both, the registry under /registry." {
            validator: ADDRESS,
        };
    AUDIT_FILE: Option<String> = BrokerStatic(Own) "audit.file",
        "The file for the audit log: logins, refused accesses and administrative changes, one JSON object \
         per line." {
            validator: Validator::NonEmpty,
        };
    AUDIT_ROTATE_COUNT: i32 = BrokerStatic(Own) "audit.rotate.count",
        "Number of rotated audit log files to keep, named NAME.1 and so on." {
            default: Fallback::Text("9"),
            validator: Validator::Between(0, 1_000),
        };
    AUDIT_ROTATE_SIZE: i64 = BrokerStatic(Own) "audit.rotate.size",
        "The size at which the audit log file is rotated." {
            default: Fallback::Text("104857600"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(1 << 10),
        };
    AUDIT_TOPIC: Option<String> = BrokerStatic(Same) "audit.topic",
        "An existing topic to write the audit log to, with or without audit.file. Each broker \
         writes to a partition that it leads, so the topic needs as many partitions as there are \
         brokers." {
            validator: Validator::NonEmpty,
        };
    BALANCER_ENABLE: bool = BrokerDynamic(Same) "balancer.enable",
        "Whether replicas are moved automatically, for example to a new broker, until all brokers \
         have equal shares of replicas, data and leaders. Replicas are moved off drained or \
         removed brokers regardless of this setting." {
            default: Fallback::Text("true"),
            dev: Some("false"),
        };
    BALANCER_MOVES_MAX: Option<i32> = BrokerDynamic(Same) "balancer.moves.max",
        "Maximum number of partitions that the balancer moves at once. If not set: four large \
         partitions, or up to 1,000 that together take four seconds to copy at balancer.rate. \
         Restored partitions, and changes of leaders for zones or traffic, do not count." {
            validator: Validator::Between(1, 1_000),
        };
    BALANCER_RATE: u64 = BrokerDynamic(Own) "balancer.rate",
        "Maximum bytes per second that a broker sends for the balancer's moves." {
            default: Fallback::Text("52428800"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(1_024),
        };
    BALANCER_TRAFFIC_ENABLE: Option<bool> = BrokerDynamic(Same) "balancer.traffic.enable",
        "Whether leaders move between replicas so that brokers have equal traffic. If not set: \
         true in a cluster that was created at level 8 or later, and false in an upgraded one. It \
         needs balancer.enable and auto.leader.rebalance.enable.";
    BALANCER_SLOW_DISK_ENABLE: bool = BrokerDynamic(Same) "balancer.slow.disk.enable",
        "Whether a broker is set aside while writes keep waiting for its disk or its link, ten times \
         as long as for the others. It then leads nothing, and leaves every ISR that keeps two \
         replicas and min.insync.replicas without it." {
            default: Fallback::Text("true"),
        };
    CONNECTIONS_FAILOVER_RESET_ENABLE: bool = BrokerDynamic(Own) "connections.failover.reset.enable",
        "Whether a broker closes its idle client connections once when another broker is fenced for \
         its silence. Clients then ask for the new leaders, and do not wait for their own timeouts." {
            default: Fallback::Text("true"),
        };
    BALANCER_TRAFFIC_MIN: u64 = BrokerDynamic(Same) "balancer.traffic.min",
        "The bytes per second that a broker must be relieved of for leaders to move. With less \
         traffic than this, brokers get equal numbers of leaders." {
            default: Fallback::Text("1048576"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(1),
        };
    BALANCER_TRAFFIC_WINDOW: Duration = BrokerDynamic(Same) "balancer.traffic.window",
        "The time over which traffic is measured. Leaders move only for a difference that has \
         lasted for four fifths of it." {
            default: Fallback::Text("600000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1_000),
        };
    DEFAULT_LEADER_ZONES: Vec<String> = BrokerDynamic(Same) "default.leader.zones",
        "The zones for the leaders of topics that do not set leader.zones." {
            default: Fallback::Text(""),
            validator: super::topic_settings::ZONES,
        };
    BROKER_DRAIN: bool = BrokerDynamic(Own) "broker.drain",
        "Whether the replicas of this broker move to others, for example before it is removed. \
         `strandline cluster drain` sets it." {
            default: Fallback::Text("false"),
        };
    BROKER_HELD: bool = BrokerDynamic(Own) "broker.held",
        "Whether a new broker gets no partitions or groups yet. `strandline cluster add --hold` sets \
         it before the broker joins; it has no effect in a file." {
            default: Fallback::Text("false"),
        };
    CLUSTER_ADVERTISED: Option<String> = BrokerStatic(Own) "cluster.advertised.listener",
        "The address that other brokers connect to, as HOST:PORT; cluster.listener if not set. If \
         that listens on all interfaces, the address on the default route is used." {
            validator: ADDRESS,
        };
    CLUSTER_CERTIFICATES: Option<String> = BrokerStatic(Own) "cluster.certificates",
        "The directory with ca.pem and node.pem, which prove to other brokers that this one \
         belongs to the cluster. The default is `certificates` in the data directory. New files \
         are picked up without a restart." {
            validator: Validator::NonEmpty,
        };
    CLUSTER_JOIN: Vec<String> = BrokerStatic(Own) "cluster.join",
        "The cluster that this broker joins when its data directory is empty: addresses of its \
         brokers, or a bucket through which the brokers discover each other. The first \
         broker to use the store creates the cluster; the others get a certificate, and an id if \
         node.id is not set. Anyone who can read the store can join." {
            default: Fallback::Text(""),
            validator: JOIN_RULE,
        };
    CLUSTER_LISTENER: Option<String> = BrokerStatic(Own) "cluster.listener",
        "The address for connections from other brokers, as HOST:PORT. Brokers use UDP on this \
         port and the next one. A TCP connection to the same port lets other brokers detect \
         immediately that this process has exited. If not set, the broker runs standalone." {
            validator: ADDRESS,
        };
    CLUSTER_ID: Option<String> = BrokerStatic(Own) "cluster.id",
        "The id of a new cluster, 22 characters as Kafka prints ids; random if not set. An existing \
         cluster keeps its id, and a broker with a different value here does not start." {
            validator: Validator::NonEmpty,
        };
    DEFAULT_PACKING_ENABLE: bool = BrokerDynamic(Same) "default.packing.enable",
        "The default of the topic setting packing.enable." {
            default: Fallback::Text("true"),
        };
    DEFAULT_REPLICATION_PATH: String = BrokerDynamic(Same) "default.replication.path",
        "The default of the topic setting replication.path." {
            default: Fallback::Text("direct"),
            validator: super::topic_settings::REPLICATION_PATHS,
        };
    REPLICATION_STORE_LINGER_MS: Duration = BrokerStatic(Own) "replication.store.linger.ms",
        "How long a leader gathers records for one object in replication.store.url, unless they \
         reach 8 MiB sooner. A shorter time lowers the latency, and costs more requests." {
            default: Fallback::Text("200"),
            unit: Unit::Milliseconds,
            validator: Validator::Between(1, 1_000),
        };
    REPLICATION_STORE_MIN_BYTES: i32 = BrokerStatic(Own) "replication.store.min.bytes",
        "While a leader has fewer bytes than this in each replication.store.linger.ms, it sends them \
         directly and at once, because that is cheaper than the requests to replication.store.url. \
         It also does so for a connection that has less than a fourteenth of this." {
            default: Fallback::Text("290000"),
            google: Some("580000"),
            azure: Some("4194304"),
            unit: Unit::Bytes,
            validator: Validator::Between(0, 4 << 20),
        };
    REPLICATION_STORE_SWEEP_MS: Duration = BrokerStatic(Own) "replication.store.sweep.ms",
        "How often this broker deletes the objects that dead brokers have left in \
         replication.store.url. It deletes its own objects within seconds." {
            default: Fallback::Text("900000"),
            unit: Unit::Milliseconds,
            validator: Validator::Between(100, 86_400_000),
        };
    REPLICATION_STORE_URL: Option<String> = BrokerStatic(Same) "replication.store.url",
        "The bucket through which topics with replication.path=store are replicated between zones. \
         It must not be the bucket of tier.url, whose forms and \
         credentials it shares." {
            validator: TIER_URL_RULE,
        };
    CLUSTER_REPLICATION_COMPRESSION: String = BrokerStatic(Own) "cluster.replication.compression",
        "Which followers get records compressed with zstd: `all`, those in other \
         `zones` (`broker.rack`), or `none`. Batches that producers have compressed are sent as they \
         are, and every replica stores the original bytes." {
            default: Fallback::Text("all"),
            validator: Validator::OneOf(&["all", "zones", "none"]),
        };
    CLUSTER_REPLICATION_CONNECTIONS: i32 = BrokerStatic(Own) "cluster.replication.connections",
        "Number of connections over which this broker replicates from each other broker. \
         Partitions are spread over them by a hash. It is also the number of threads for \
         replication. Each connection stays on one of them, and buffers up to 16 MiB." {
            default: Fallback::Derived(
                "half of the CPUs, but at most one for each GiB of the machine's memory, and 1 to 16",
                replication_connections,
            ),
            validator: Validator::Between(1, 64),
        };
    CLUSTER_SETTINGS_GRACE: Duration = BrokerDynamic(Same) "cluster.settings.grace",
        "How long brokers may differ in a setting that must be the same before the health report \
         has a finding instead of a notice. The time starts again whenever a broker has restarted \
         and caught up, or such a setting changes, so it only has to cover the pause between two \
         steps of a rolling change." {
            default: Fallback::Text("600000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1_000),
        };
    CLUSTER_SLOT: Option<String> = BrokerStatic(Own) "cluster.slot",
        "A name for this broker's place in the cluster that outlives its disk, such as the name of \
         its pod. A new broker in the slot of a dead one replaces it automatically, if each of its \
         partitions has another live in-sync replica. Every broker needs a different slot." {
            validator: Validator::Rule("1 to 253 letters, digits, `.`, `-` and `_`", |value| {
                let is_valid = |c: char| c.is_ascii_alphanumeric() || ".-_".contains(c);
                match value {
                    Value::Text(slot) if (1..=253).contains(&slot.len()) && slot.chars().all(is_valid) => Ok(()),
                    _ => Err("must have 1 to 253 letters, digits, `.`, `-` and `_`".to_owned()),
                }
            }),
        };
    CONSOLE_ENABLE: bool = BrokerStatic(Own) "console.enable",
        "Whether the admin port serves the web console." {
            default: Fallback::Text("true"),
        };
    CONSOLE_HOSTS: Vec<String> = BrokerStatic(Own) "console.hosts",
        "Host names or addresses, without a port, under which other machines may use the console \
         even though the admin port does not have TLS and a login, for example behind a proxy or \
         in a container. Anyone who can reach the port can claim to use these names." {
            default: Fallback::Text(""),
        };
    CONSOLE_OIDC_AUDIENCE: Option<String> = BrokerStatic(Own) "console.oidc.audience",
        "The `audience` parameter that the console sends to the identity provider. Auth0 needs it \
         to issue an access token for one of sasl.oauthbearer.expected.audience." {
            validator: Validator::NonEmpty,
        };
    CONSOLE_OIDC_CLIENT_ID: Option<String> = BrokerStatic(Own) "console.oidc.client.id",
        "The console's client id at the identity provider named by \
         sasl.oauthbearer.expected.issuer. If it is set and OAUTHBEARER is enabled, users can log \
         in with OpenID Connect." {
            validator: Validator::NonEmpty,
        };
    CONSOLE_OIDC_CLIENT_SECRET: Option<Secret> = BrokerStatic(Own) "console.oidc.client.secret",
        "The secret of console.oidc.client.id, if the provider has given it one." {
            sensitive: true,
        };
    CONSOLE_OIDC_SCOPE: String = BrokerStatic(Own) "console.oidc.scope",
        "The scopes that the console requests from the identity provider, separated by spaces. \
         Okta and Auth0 issue refresh tokens only for the scope offline_access." {
            default: Fallback::Text("openid"),
        };
    CONSOLE_TRUSTED_PROXIES: Vec<String> = BrokerStatic(Own) "console.trusted.proxies",
        "Addresses or ranges of the proxies in front of the console. For their requests, the \
         client's address is taken from X-Forwarded-For, which they must set or append to. It is \
         used to limit failed logins, in ACLs and in the audit log." {
            default: Fallback::Text(""),
            validator: ADDRESS_RANGES,
        };
    SUPER_USER_NETWORKS: Vec<String> = BrokerStatic(Same) "super.user.networks",
        "Addresses or ranges from which the users in super.users can log in, on all listeners and \
         the admin port. If it is empty, they can log in from anywhere." {
            default: Fallback::Text(""),
            validator: ADDRESS_RANGES,
        };
    PROXY_PROTOCOL_NETWORKS: Vec<String> = BrokerStatic(Own) "proxy.protocol.networks",
        "Addresses or ranges of the load balancers in front of a listener. Their connections must \
         begin with a PROXY header of version 1 or 2, which names the client's address. Others \
         connect without one." {
            default: Fallback::Text(""),
            validator: ADDRESS_RANGES,
            per_listener: true,
        };
    ADVERTISED_ADMIN: Option<String> = BrokerStatic(Same) "advertised.admin",
        "The HOST:PORT at which tenants reach the admin port of any broker. Their client properties \
         name it for commands, the schema registry and the table catalog." {
            validator: ADDRESS,
        };
    ADVERTISED_BOOTSTRAP: Option<String> = BrokerStatic(Same) "advertised.bootstrap",
        "The HOST:PORT that leads to any broker of a listener, for the client properties that \
         tenants get. Without it, they list all brokers." {
            validator: ADDRESS,
            per_listener: true,
        };
    SSL_PINNED_CERTIFICATES: Option<String> = BrokerStatic(AllOrNone) "ssl.pinned.certificates.location",
        "A PEM file with client certificates that are accepted byte for byte, and never as issuers. \
         A new file is used without a restart, and closes the connections of those that it lacks." {
            validator: Validator::NonEmpty,
            per_listener: true,
        };
    SSL_CRL_LOCATION: Option<String> = BrokerStatic(AllOrNone) "ssl.crl.location",
        "A PEM or DER file with revocation lists for client certificates. A new file is used \
         without a restart, and closes the connections that it names." {
            validator: Validator::NonEmpty,
            per_listener: true,
        };
    DIAGNOSTICS_FORMAT: String = BrokerStatic(Own) "diagnostics.format",
        "The format of the broker's log output: human or json; auto is human on a terminal and \
         json elsewhere." {
            default: Fallback::Text("auto"),
            validator: Validator::OneOf(&["auto", "human", "json"]),
        };
    DIAGNOSTICS_LEVEL: String = BrokerStatic(Own) "diagnostics.level",
        "The lowest log level that is printed. RUST_LOG, if set, takes precedence and allows a \
         level per module." {
            default: Fallback::Text("info"),
            validator: Validator::OneOf(&["error", "warn", "info", "debug", "trace"]),
        };
    ERASURE_DEADLINE: Duration = BrokerStatic(Same) "erasure.deadline",
        "The time within which an erasure has to remove the records of a topic or a tenant from \
         every disk and object. The work begins at once; after this time the erasure is reported \
         as overdue." {
            default: Fallback::Text("86400000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1000),
        };
    ERASURE_DELETED_DELAY: Option<Duration> = BrokerStatic(Same) "erasure.deleted.delay",
        "The time after the ordinary deletion of a topic, or after the compaction of a topic with \
         max.compaction.lag.ms, at which each broker begins to remove the deleted records from its \
         journal files and caches. Such a pass copies the other records in these files, and covers \
         everything deleted until then. If not set: tier.trash.retention, but at least 10 seconds." {
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    HTTP_ALLOWED_ORIGINS: Vec<String> = BrokerStatic(Same) "http.allowed.origins",
        "The origins of the web pages that may write and read records through http.listener, such \
         as https://shop.example.com." {
            default: Fallback::Text(""),
            validator: ORIGINS,
        };
    HTTP_HOSTS: Vec<String> = BrokerStatic(Own) "http.hosts",
        "Further host names, without a port, under which http.listener answers if it has no TLS, for \
         example that of a proxy. It accepts passwords and tokens from other machines under these \
         names." {
            default: Fallback::Text(""),
        };
    HTTP_LISTENER: Option<String> = BrokerStatic(Own) "http.listener",
        "The address for writing and reading records over HTTP, as HOST:PORT. Its name in \
         listener.security.protocol.map is HTTP. `dev` uses 127.0.0.1:8082, or a free port if its \
         port is taken." {
            validator: ADDRESS,
        };
    JOURNAL_DIRECT_IO: bool = BrokerStatic(Own) "journal.direct.io",
        "Whether the journal bypasses the page cache (O_DIRECT, on Linux only). Otherwise, and where the file system does \
         not support it, each group of writes goes through the page cache and is flushed, which is as \
         durable, but slower." {
            default: Fallback::Text("true"),
        };
    JOURNAL_FILE_SIZE: Option<i64> = BrokerStatic(Own) "journal.file.size",
        "The size of a journal file. If not set: 64 MiB, or a 1024th of the disk if that is more. On a \
         small or full disk files are smaller, but not below 4 MiB." {
            unit: Unit::Bytes,
            validator: Validator::Between(4 << 20, 64 << 30),
        };
    JOURNAL_PREALLOC: i64 = BrokerStatic(Own) "journal.prealloc",
        "Maximum size of all preallocated, unused journal files together." {
            default: Fallback::Text("4294967296"),
            dev: Some("268435456"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(16 << 20),
        };
    JOURNAL_SCRUB_INTERVAL: Duration = BrokerStatic(Own) "journal.scrub.interval",
        "How often each journal file is read and verified against its checksums. Damage is repaired \
         from another copy. 0 means never." {
            default: Fallback::Text("604800000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    MEMORY: i64 = BrokerStatic(Own) "memory",
        "Maximum memory for requests, responses, caches, read-ahead, indexes, replication buffers, \
         coordinators and producer state together. Divided into named pools; the newest records use \
         memory that no other pool or program needs. Network buffers are not included." {
            default: Fallback::Derived(
                "a quarter of the machine's or control group's memory, 128 MiB to 8 GiB (1 GiB in `dev`)",
                memory,
            ),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(64 << 20),
        };
    METADATA_INITIAL_LEVEL: Option<i32> = BrokerStatic(Own) "metadata.initial.level",
        "The metadata level of a new cluster; by default, the highest that this version supports. \
         Level 9 lets brokers of version 0.9.0 join, until you run `strandline cluster upgrade \
         --finalize`." {
            validator: Validator::AtLeast(9),
        };
    METADATA_MIGRATE: bool = BrokerStatic(Own) "metadata.migrate",
        "Whether a cluster below metadata level 9 is raised to the current level when its brokers \
         start. Stop all brokers first. This cannot be undone. Without it, such a broker exits." {
            default: Fallback::Text("false"),
            dev: Some("true"),
        };
    METADATA_RESERVE: i64 = BrokerStatic(Own) "metadata.reserve",
        "Disk space reserved for the Raft log, its snapshot and the next snapshot, regardless of \
         how much space records use. Without space for them, offset commits, new groups and new \
         topics are refused." {
            default: Fallback::Text("536870912"),
            dev: Some("67108864"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(16 << 20),
        };
    METADATA_VOTERS: i32 = BrokerStatic(Same) "metadata.voters",
        "Number of brokers that vote on metadata changes, if the cluster has that many; the \
         others only follow. The cluster is available as long as a majority of the voters is." {
            default: Fallback::Text("3"),
            validator: Validator::Rule("1, 3 or 5", |value| match value {
                Value::Int(1 | 3 | 5) => Ok(()),
                _ => Err("must be 1, 3 or 5".to_owned()),
            }),
        };
    METRICS_ALLOWED_NETWORKS: Vec<String> = BrokerStatic(Own) "metrics.allowed.networks",
        "Addresses or ranges from which /metrics shows the names of tenants, topics and groups \
         without a login, although the admin port needs one." {
            default: Fallback::Text(""),
            validator: ADDRESS_RANGES,
        };
    METRICS_SERIES_MAX: i32 = BrokerStatic(Own) "metrics.series.max",
        "Maximum number of series in /metrics; topics and groups beyond it are shown as one sum." {
            default: Fallback::Text("2000"),
            validator: Validator::AtLeast(100),
        };
    OFFSETS_MEMORY_MAX: Option<i64> = BrokerStatic(Own) "offsets.memory.max",
        "Maximum memory for committed offsets and stored groups, in addition to `memory`. Every \
         broker holds all of them: about 50 bytes for an offset, and 1 KiB for a group. Beyond it \
         new groups and offsets are rejected; existing offsets can still be committed. A tenant \
         may use as much as remains free. If not set: a quarter of `memory`." {
            unit: Unit::Bytes,
            validator: Validator::AtLeast(64 << 10),
        };
    OFFSETS_TOPIC_ENABLE: bool = BrokerDynamic(Same) "offsets.topic.enable",
        "Whether brokers write committed offsets and groups to the topic __consumer_offsets, for \
         lag monitors that read it. Set it on all brokers. The offsets themselves stay in the \
         metadata." {
            default: Fallback::Text("false"),
        };
    OTLP_ENDPOINT: Option<String> = BrokerStatic(Own) "otlp.endpoint",
        "An OpenTelemetry collector that accepts OTLP over HTTP, such as http://localhost:4318. \
         It gets the metrics of the broker and its clients, and traces of slow requests. If \
         not set, the variables OTEL_EXPORTER_OTLP_* apply." {
            validator: HTTP_URL,
        };
    OTLP_HEADERS: Option<Secret> = BrokerStatic(Own) "otlp.headers",
        "Headers for the collector, as NAME=VALUE,NAME=VALUE. Values may be percent-encoded." {
            sensitive: true,
        };
    OTLP_INTERVAL: Duration = BrokerStatic(Own) "otlp.interval",
        "How often the collector gets metrics and traces." {
            default: Fallback::Text("30000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(100),
        };
    OTLP_SLOW_REQUEST: Duration = BrokerStatic(Own) "otlp.slow.request",
        "Requests that take at least this long are traced. Time that the client asked the broker \
         to wait is not counted." {
            default: Fallback::Text("500"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    TELEMETRY_SERIES_MAX: i32 = BrokerStatic(Own) "telemetry.series.max",
        "Maximum number of series of all clients' metrics together. Further ones are counted and dropped." {
            default: Fallback::Text("10000"),
            validator: Validator::AtLeast(0),
        };
    TENANT_LINK_ALLOWED_ADDRESSES: Vec<String> = BrokerDynamic(Same) "tenant.link.allowed.addresses",
        "The addresses to which the links of tenants may connect, such as 10.1.0.0/16:9092-9094. \
         An item that begins with ! excludes addresses. Every connection is checked after name \
         resolution. By default, tenants cannot link from anywhere." {
            default: Fallback::Text(""),
            validator: DESTINATIONS,
        };
    TENANT_LISTENER: Option<String> = BrokerStatic(Same) "tenant.listener",
        "The listener whose address tenants are given. By default it is the first that accepts \
         passwords, preferably one with its own advertised.bootstrap, and then one with TLS." {
            validator: Validator::NonEmpty,
        };
    TENANT_PACKING_ENABLE: Option<bool> = BrokerDynamic(Same) "tenant.packing.enable",
        "Whether packing.enable applies to the topics of tenants. Their limits on storage and their \
         bills then count the smaller, stored bytes. If not set: true in a cluster that was created \
         at level 9 or later, and false in an older one.";
    TENANT_USAGE_INTERVAL: Duration = BrokerStatic(Own) "tenant.usage.interval",
        "How often a broker measures what tenants store, and reports their traffic to the cluster." {
            default: Fallback::Text("10000"),
            unit: Unit::Milliseconds,
            validator: Validator::Between(100, 600_000),
        };
    TENANT_USERS: bool = BrokerStatic(Same) "tenant.users",
        "Whether a user with a name like TENANT/NAME belongs to that tenant: it is User:NAME \
         there, and sees only topics, groups, transactional ids, ACLs and quotas of the tenant. \
         The quota of user TENANT/ limits all of them together." {
            default: Fallback::Text("false"),
        };
    THREADS: i32 = BrokerStatic(Own) "threads",
        "Number of threads that serve requests." {
            default: Fallback::Derived("one for each CPU that the process may use", threads),
            validator: Validator::Between(1, 1_024),
        };
    TIER_CACHE_SIZE: i64 = BrokerStatic(Own) "tier.cache.size",
        "Local disk space for the cache of data read from the bucket. If not set, it is also \
         at most a tenth of the disk." {
            default: Fallback::Text("1073741824"),
            dev: Some("268435456"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(0),
        };
    TIER_CHECK_INTERVAL: Duration = BrokerStatic(Own) "tier.check.interval",
        "Time between two checks of the bucket's configuration, whose problems `strandline status` \
         shows. While it has problems, it is checked every ten minutes. 0 means never." {
            default: Fallback::Text("86400000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    TIER_COMPRESSION: String = BrokerStatic(Own) "tier.compression",
        "How new segments and tails are compressed in the bucket. Clients get the original bytes, \
         and retention, limits and bills count those." {
            default: Fallback::Text("zstd"),
            validator: Validator::OneOf(&["zstd", "none"]),
        };
    TIER_CREATE_BUCKET: bool = BrokerStatic(Own) "tier.create.bucket",
        "Whether the buckets of tier.url, replication.store.url and cluster.join are created if \
         they do not exist. Those of Google are not." {
            default: Fallback::Text("false"),
            dev: Some("true"),
        };
    TIER_DEFAULT_ENABLE: bool = BrokerDynamic(Same) "tier.default.enable",
        "Whether topics that do not set remote.storage.enable are tiered. Requires tier.url. If \
         this setting is not set and tier.url is, new topics are created with \
         remote.storage.enable=true. Unless it is false, the topics that are older than the \
         bucket get that config too." {
            default: Fallback::Text("false"),
            dev: Some("true"),
        };
    TIER_DRILL_INTERVAL: Duration = BrokerStatic(Same) "tier.drill.interval",
        "Time between two automatic restore drills, which check that the newest restore point is \
         complete and matches the cluster. 0 means never." {
            default: Fallback::Text("86400000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    TIER_LOCAL_DISK_PERCENT: i32 = BrokerDynamic(Own) "tier.local.disk.percent",
        "The share of the journal's space, in percent, above which uploaded records leave the disk, \
         oldest first and whatever their local retention is. If uploads fall behind, producers are \
         throttled. 100 turns both off." {
            default: Fallback::Text("50"),
            validator: Validator::Between(0, 100),
        };
    TIER_MERGE_MIN_AGE: Duration = BrokerStatic(Same) "tier.merge.min.age",
        "How long a small segment is in the bucket before it may be merged with others." {
            default: Fallback::Text("3600000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    TIER_MERGE_RATE: u64 = BrokerStatic(Own) "tier.merge.rate",
        "The bytes per second that a broker reads to merge small segments in the bucket. \
         A segment counts at least 64 KiB. 0 turns merging off." {
            default: Fallback::Text("8388608"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(0),
        };
    TIER_ORPHAN_RETENTION: Duration = BrokerStatic(Same) "tier.orphan.retention",
        "How long the store keeps an uploaded object that never became part of a log, for example after a \
         crash." {
            default: Fallback::Text("3600000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    TIER_PRICE_CLASSES: Vec<String> = BrokerStatic(Same) "tier.price.classes",
        "The price of a gigabyte for a month in each storage class, for `strandline tier cost`. \
         Classes that are not listed cost tier.price.storage." {
            default: Fallback::Text("STANDARD_IA:0.0125,ONEZONE_IA:0.01,GLACIER_IR:0.004"),
            google: Some("NEARLINE:0.01,COLDLINE:0.004,ARCHIVE:0.0012"),
            azure: Some("COOL:0.0115,COLD:0.0045"),
            validator: CLASS_PRICES,
        };
    TIER_PRICE_GET: f64 = BrokerStatic(Same) "tier.price.get",
        "The price of 1,000 read requests to the bucket, for `strandline tier cost`. The \
         default prices are list prices in US dollars for the cloud of tier.url, or else of \
         replication.store.url, or else for AWS." {
            default: Fallback::Text("0.0004"),
            validator: PRICE,
        };
    TIER_PRICE_PUT: f64 = BrokerStatic(Same) "tier.price.put",
        "The price of 1,000 write requests to the bucket, for `strandline tier cost`." {
            default: Fallback::Text("0.005"),
            validator: PRICE,
        };
    TIER_PRICE_STORAGE: f64 = BrokerStatic(Same) "tier.price.storage",
        "The price of storing one gigabyte for a month in the bucket, for `strandline tier \
         cost`." {
            default: Fallback::Text("0.023"),
            google: Some("0.02"),
            azure: Some("0.0208"),
            validator: PRICE,
        };
    TIER_PRICE_TRANSFER: f64 = BrokerStatic(Same) "tier.price.transfer",
        "The price of a gigabyte that crosses between zones, for `strandline tier cost`. AWS bills \
         half of it on each side." {
            default: Fallback::Text("0.02"),
            google: Some("0.01"),
            azure: Some("0"),
            validator: PRICE,
        };
    TIER_READ_ONLY: bool = BrokerStatic(Same) "tier.read.only",
        "Whether this broker is a read-only replica: it serves consumers from what another cluster writes to tier.url, and \
         never writes there." {
            default: Fallback::Text("false"),
        };
    TIER_RESTORE_INTERVAL: Duration = BrokerStatic(Same) "tier.restore.interval",
        "Time between two restore points, each a snapshot of the whole cluster. Restore points \
         are kept as long as deleted objects (tier.trash.retention)." {
            default: Fallback::Text("60000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1_000),
        };
    TIER_SCRUB_INTERVAL: Duration = BrokerStatic(Own) "tier.scrub.interval",
        "How often each object in the store is read and verified against its checksums. Damage \
         is repaired from another copy. 0 means never." {
            default: Fallback::Text("2592000000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    TIER_SEAL_MAX_AGE: Duration = BrokerDynamic(Same) "tier.seal.max.age",
        "The age at which a segment of a tiered topic is sealed for upload, regardless of \
         segment.ms." {
            default: Fallback::Text("3600000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1_000),
        };
    TIER_STORAGE_CLASS: Vec<String> = BrokerStatic(Same) "tier.storage.class",
        "The storage classes of objects by age, such as STANDARD_IA:30d,GLACIER_IR:90d. A \
         lifecycle rule of the bucket moves the objects: `strandline tier setup` creates it for \
         S3, and brokers warn if it is missing. The scrub does not read objects of these ages." {
            default: Fallback::Text(""),
            validator: CLASS_AGES,
        };
    TIER_TAIL_INTERVAL: Duration = BrokerStatic(Same) "tier.tail.interval",
        "How often new records of tiered topics are backed up to the bucket. They wait longer \
         if it is down, or slower than the producers. Segments are uploaded when they are sealed. \
         A read-only replica polls for new records ten times per interval." {
            default: Fallback::Text("30000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(100),
        };
    TIER_TRASH_RETENTION: Duration = BrokerStatic(Same) "tier.trash.retention",
        "How far back the cluster can be restored, and how long the store keeps deleted records and \
         topics." {
            default: Fallback::Text("86400000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    TIER_UPLOAD_MEMORY: Option<i64> = BrokerStatic(Own) "tier.upload.memory",
        "Maximum memory for uploads to the bucket, which determines how many segments and \
         parts are uploaded at once. It is used only while segments wait for upload. If not set: \
         an eighth of `memory`, 128 MiB to 4 GiB." {
            unit: Unit::Bytes,
            validator: Validator::Between(64 << 20, 64 << 30),
        };
    TIER_URL: Option<String> = BrokerStatic(Same) "tier.url",
        "The bucket for sealed segments: in S3, Google or Azure, or a directory. \
         Credentials come from the cloud's usual variables, files and identities. Without it there is no tiering; dev \
         uses a directory in its data directory." {
            validator: TIER_URL_RULE,
        };
    TABLE_RETENTION_WAIT: Option<Duration> = BrokerStatic(Same) "table.retention.wait",
        "How long retention keeps records for an Iceberg table that is behind. After that they are \
         deleted, and the table counts the gap. If not set: without a limit for records that go to \
         the bucket, and one day for those that stay on the disks." {
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1_000),
        };
    TABLE_WRITER_THREADS: usize = BrokerStatic(Own) "table.writer.threads",
        "The number of tables whose files a broker's table writer encodes at a time. Each takes up \
         to 400 MiB, in addition to `memory`." {
            default: Fallback::Derived("2, or 1 on a machine with less than 2 GiB", writer_threads),
            validator: Validator::Between(1, 64),
        };
    TABLE_WRITER_RATE: u64 = BrokerStatic(Own) "table.writer.rate",
        "The bytes per second that a broker's table writer may read, from topics and from the files \
         that it rewrites." {
            default: Fallback::Text("67108864"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(1 << 20),
        };
    TABLE_CATALOG_URL: Option<String> = BrokerStatic(Same) "table.catalog.url",
        "An Iceberg REST catalog that owns the tables, instead of the built-in one." {
            validator: HTTP_URL,
        };
    TABLE_CATALOG_WAREHOUSE: Option<String> = BrokerStatic(Same) "table.catalog.warehouse",
        "The warehouse in that catalog, if it has several." {
            validator: Validator::NonEmpty,
        };
    TABLE_CATALOG_TOKEN: Option<Secret> = BrokerStatic(Own) "table.catalog.token",
        "A bearer token for that catalog." {
            sensitive: true,
        };
    TABLE_CATALOG_CREDENTIAL: Option<Secret> = BrokerStatic(Own) "table.catalog.credential",
        "CLIENT_ID:SECRET, with which tokens for that catalog are requested by OAuth's client \
         credentials grant." {
            sensitive: true,
        };
    TABLE_CATALOG_OAUTH_URL: Option<String> = BrokerStatic(Same) "table.catalog.oauth.url",
        "The token endpoint for table.catalog.credential. If not set: that of the catalog." {
            validator: HTTP_URL,
        };
    TABLE_AZURE_LOCATION: String = BrokerStatic(Same) "table.azure.location",
        "How new tables at Azure name their files: `blob` and `dfs` are `abfss://` with that endpoint, \
         and `wasbs` is `wasbs://`. Trino needs `dfs` or `wasbs`; `dfs` fails in a flat account with soft delete." {
            default: Fallback::Text("blob"),
            validator: Validator::OneOf(&["blob", "dfs", "wasbs"]),
        };
    TABLE_CATALOG_OAUTH_SCOPE: String = BrokerStatic(Same) "table.catalog.oauth.scope",
        "The scope of those tokens. Polaris needs one such as `PRINCIPAL_ROLE:ALL`." {
            default: Fallback::Text("catalog"),
        };
    TABLE_CATALOG_SIGV4_REGION: Option<String> = BrokerStatic(Same) "table.catalog.sigv4.region",
        "Signs requests to that catalog for this AWS region, as Glue requires. The credentials come \
         from the AWS default chain." {
            validator: Validator::NonEmpty,
        };
    TABLE_CATALOG_SIGV4_SERVICE: String = BrokerStatic(Same) "table.catalog.sigv4.service",
        "The service name in those signatures. With `glue`, new columns get lower-case names." {
            default: Fallback::Text("glue"),
            validator: Validator::NonEmpty,
        };
    TIME_RESET: bool = BrokerStatic(Own) "time.reset",
        "Confirms that this machine's clock is correct even though the metadata log has later \
         timestamps or the last write was long ago. Set it once after a standalone broker ran \
         with a clock that was ahead, or was stopped for more than four days; until then, \
         time-based deletion is paused. Check the clock first." {
            default: Fallback::Text("false"),
        };
}
