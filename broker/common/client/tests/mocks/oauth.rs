//! Client credentials (RFC 6749, 4.4) and OAUTHBEARER with extensions (RFC 7628, KIP-342).

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use strandline_client::{ClientError, ClientOptions, ClientProperties, Confinement, Connection};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};

use crate::broker;

const EXTENSIONS: &str = "identityPoolId=pool-1\x01logicalCluster=lkc-1\x01";

/// An identity provider, and a broker that accepts only its newest token.
struct Cloud {
    endpoint: String,
    broker: String,
    /// The number of the newest token.
    issued: Arc<AtomicUsize>,
}

impl Cloud {
    async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = format!("http://{}/token", listener.local_addr().unwrap());
        let issued = Arc::new(AtomicUsize::new(0));
        let (counted, newest) = (Arc::clone(&issued), Arc::clone(&issued));
        strandline_supervisor::spawn_owned(async move {
            loop {
                issue(listener.accept().await.unwrap().0, &counted).await;
            }
        });
        let broker = broker::start(move |mechanism, message| {
            let token = newest.load(Ordering::SeqCst);
            let expected = format!("n,,\x01auth=Bearer token-{token}\x01{EXTENSIONS}\x01");
            let is_valid = mechanism == "OAUTHBEARER" && message == expected.as_bytes();
            is_valid.then_some(0).ok_or_else(|| "invalid_token".to_owned())
        });
        Self { endpoint, broker: broker.await, issued }
    }

    fn options(&self, lines: &[&str]) -> ClientOptions {
        let endpoint = format!("sasl.oauthbearer.token.endpoint.url={}", self.endpoint);
        broker::options(&[lines, &["sasl.mechanism=OAUTHBEARER", &endpoint]].concat())
    }

    /// Logs in, and returns how many tokens have been issued.
    async fn log_in(&self, options: &ClientOptions) -> usize {
        Connection::connect(&self.broker, options).await.unwrap();
        self.issued.load(Ordering::SeqCst)
    }
}

async fn issue(stream: TcpStream, issued: &AtomicUsize) {
    let (mut stream, mut head) = (BufReader::new(stream), String::new());
    while !head.ends_with("\r\n\r\n") {
        assert_ne!(stream.read_line(&mut head).await.unwrap(), 0);
    }
    let header = |name: &str| {
        let mut all = head.lines().filter_map(|line| line.split_once(": "));
        all.find(|(other, _)| other.eq_ignore_ascii_case(name)).unwrap().1
    };
    let mut form = vec![0; header("Content-Length").parse().unwrap()];
    stream.read_exact(&mut form).await.unwrap();
    assert!(head.starts_with("POST /token HTTP/1.1\r\n"), "{head}");
    assert_eq!(header("Content-Type"), "application/x-www-form-urlencoded");
    assert_eq!(form, b"grant_type=client_credentials&scope=read+describe");
    let basic = format!("Basic {}", BASE64_STANDARD.encode("mover:a%2Fb"));
    let (status, body) = if header("Authorization") == basic {
        let token = issued.fetch_add(1, Ordering::SeqCst) + 1;
        let rest = r#""token_type":"Bearer","expires_in":3600"#;
        ("200 OK", format!(r#"{{"access_token":"token-{token}",{rest}}}"#))
    } else {
        ("401 Unauthorized", r#"{"error":"invalid_client"}"#.to_owned())
    };
    let response = format!("HTTP/1.1 {status}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    stream.write_all(response.as_bytes()).await.unwrap();
}

const JAAS: &str = "sasl.jaas.config=M required clientId='mover' clientSecret='a/b' \
                    scope='read describe' extension_logicalCluster='lkc-1' \
                    extension_identityPoolId='pool-1';";

#[tokio::test]
async fn a_token_is_shared_until_it_nearly_expires_or_is_refused() {
    let cloud = Cloud::start().await;
    let options = cloud.options(&[JAAS, "sasl.oauthbearer.header.urlencode=true"]);
    assert_eq!([cloud.log_in(&options).await, cloud.log_in(&options).await], [1, 1]);
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(3_000)).await;
    tokio::time::resume();
    assert_eq!(cloud.log_in(&options).await, 2);
    cloud.issued.fetch_add(1, Ordering::SeqCst);
    assert_eq!(broker::refusal(&cloud.broker, &options).await, "invalid_token");
    assert_eq!(cloud.log_in(&options).await, 4);
}

#[tokio::test]
async fn the_properties_of_librdkafka_work_too() {
    let cloud = Cloud::start().await;
    let options = cloud.options(&[
        "sasl.oauthbearer.client.id=mover",
        "sasl.oauthbearer.client.secret=a%2Fb",
        "sasl.oauthbearer.scope=read describe",
        "sasl.oauthbearer.extensions=identityPoolId=pool-1,logicalCluster=lkc-1",
    ]);
    assert_eq!(cloud.log_in(&options).await, 1);
}

#[tokio::test]
async fn the_providers_refusal_is_reported_without_the_secret() {
    let cloud = Cloud::start().await;
    let reason = broker::refusal(&cloud.broker, &cloud.options(&[JAAS])).await;
    assert!(reason.ends_with("it answered 401 Unauthorized, invalid_client"), "{reason}");
    assert!(!reason.contains("a/b"), "{reason}");
}

#[tokio::test]
async fn a_confined_client_reaches_only_allowed_brokers_and_token_endpoints() {
    let cloud = Cloud::start().await;
    let confined = |allowed: String| {
        let confinement = Confinement::new(move |address| allowed.contains(&format!("{address}/")));
        let properties = [
            ("security.protocol", "SASL_PLAINTEXT"),
            ("sasl.mechanism", "OAUTHBEARER"),
            (
                "sasl.oauthbearer.token.endpoint.url",
                &cloud.endpoint.replace("127.0.0.1", "localhost"),
            ),
            ("sasl.oauthbearer.header.urlencode", "true"),
            JAAS.split_once('=').unwrap(),
        ]
        .map(|(name, value)| (name.to_owned(), value.to_owned()));
        let security = ClientProperties::from_iter(properties).confined_security(&confinement);
        let (security, confinement) = (security.unwrap(), Some(confinement));
        ClientOptions { security, confinement, ..ClientOptions::default() }
    };
    let refused = Connection::connect(&cloud.broker, &confined(cloud.endpoint.clone())).await;
    assert!(matches!(refused, Err(ClientError::NotAllowed(_))));
    let reason = broker::refusal(&cloud.broker, &confined(format!("{}/", cloud.broker))).await;
    assert!(reason.contains("tenant.link.allowed.addresses"), "{reason}");
    let both = confined(format!("{}/ {}", cloud.broker, cloud.endpoint));
    assert_eq!(cloud.log_in(&both).await, 1);
}
