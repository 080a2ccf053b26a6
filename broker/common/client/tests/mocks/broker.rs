//! A broker that has the versions of Kafka 2.3, serves SASL, and ignores all other requests.

use std::sync::Arc;
use std::time::Duration;

use strandline_client::{ClientError, ClientOptions, ClientProperties, Connection};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

const METADATA: i16 = 3;
const SASL_HANDSHAKE: i16 = 17;
const API_VERSIONS: i16 = 18;
const SASL_AUTHENTICATE: i16 = 36;

/// Checks the mechanism and message of a login. Answers the session's lifetime in ms, 0 for none.
type Check = dyn Fn(&str, &[u8]) -> Result<i64, String> + Send + Sync;

/// Starts a broker, and returns its address.
pub(crate) async fn start(
    check: impl Fn(&str, &[u8]) -> Result<i64, String> + Send + Sync + 'static,
) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, check) = (listener.local_addr().unwrap().to_string(), Arc::new(check));
    strandline_supervisor::spawn_owned(async move {
        loop {
            strandline_supervisor::spawn_owned(serve(
                listener.accept().await.unwrap().0,
                check.clone(),
            ));
        }
    });
    address
}

async fn serve(mut stream: TcpStream, check: Arc<Check>) -> std::io::Result<()> {
    let mut mechanism = String::new();
    loop {
        let mut request = vec![0; stream.read_u32().await? as usize];
        stream.read_exact(&mut request).await?;
        let number = |at: usize| i16::from_be_bytes([request[at], request[at + 1]]);
        let body = &request[10 + usize::try_from(number(8)).unwrap()..];
        let response = match (number(0), number(2)) {
            // As a real Kafka 2.3.1 sent it.
            (API_VERSIONS, 3..) => shorts(&[35, 0, 0]),
            (API_VERSIONS, 0) => {
                shorts(&[0, 0, 3, METADATA, 0, 8, SASL_HANDSHAKE, 0, 1, SASL_AUTHENTICATE, 0, 1])
            }
            (SASL_HANDSHAKE, 1) => {
                mechanism = String::from_utf8(body[2..].to_vec()).unwrap();
                shorts(&[0, 0, 0])
            }
            (SASL_AUTHENTICATE, 1) => match check(&mechanism, &body[4..]) {
                Ok(lifetime) => [&shorts(&[0, -1, 0, 0])[..], &lifetime.to_be_bytes()].concat(),
                Err(text) => {
                    let head = shorts(&[58, text.len().try_into().unwrap()]);
                    [&head[..], text.as_bytes(), &[0; 12]].concat()
                }
            },
            _ => continue,
        };
        let length = u32::try_from(response.len() + 4).unwrap().to_be_bytes();
        stream.write_all(&[&length[..], &request[4..8], &response].concat()).await?;
    }
}

fn shorts(numbers: &[i16]) -> Vec<u8> {
    numbers.iter().flat_map(|number| number.to_be_bytes()).collect()
}

/// The options of a client with SASL and these lines of properties.
pub(crate) fn options(lines: &[&str]) -> ClientOptions {
    let lines = lines.iter().chain(&["security.protocol=SASL_PLAINTEXT"]);
    let pairs = lines.map(|line| line.split_once('=').unwrap());
    let properties: ClientProperties = pairs.map(|(a, b)| (a.to_owned(), b.to_owned())).collect();
    let (security, timeout) = (properties.security().unwrap(), Duration::from_secs(120));
    ClientOptions { security, timeout, ..ClientOptions::default() }
}

/// Why a login fails.
pub(crate) async fn refusal(address: &str, options: &ClientOptions) -> String {
    match Connection::connect(address, options).await {
        Err(ClientError::Authentication { reason, .. }) => reason,
        other => panic!("{other:?}"),
    }
}
