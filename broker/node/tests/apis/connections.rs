//! The order of responses on a connection, and their memory.

use std::sync::Arc;
use std::time::Duration;

use strandline_resources::MemoryBudget;
use strandline_security::AllowAll;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::fixture::Node;

const TOPIC: &[u8] = b"topic";
/// So that a response that is held back fails the test instead of hanging it.
const TIMEOUT: Duration = Duration::from_secs(60);

fn request(key: i16, version: i16, correlation_id: i32, body: &[u8]) -> Vec<u8> {
    let mut bytes = [key, version].map(i16::to_be_bytes).concat();
    bytes.extend(correlation_id.to_be_bytes());
    bytes.extend((-1_i16).to_be_bytes());
    bytes.extend(body);
    let length = u32::try_from(bytes.len()).unwrap();
    [&length.to_be_bytes()[..], &bytes].concat()
}

fn api_versions(correlation_id: i32) -> Vec<u8> {
    request(18, 0, correlation_id, &[])
}

/// The correlation id of the next response; `None` when the connection is closed.
async fn next_response(stream: &mut (impl AsyncRead + Unpin)) -> Option<i32> {
    let reading = async {
        let length = stream.read_u32().await.ok()?;
        let mut response = vec![0; usize::try_from(length).unwrap()];
        stream.read_exact(&mut response).await.unwrap();
        Some(i32::from_be_bytes(response[..4].try_into().unwrap()))
    };
    tokio::time::timeout(TIMEOUT, reading).await.unwrap()
}

/// A fetch that waits for a record for weeks.
fn fetch(correlation_id: i32) -> Vec<u8> {
    let mut body = [-1, i32::MAX, 1, i32::MAX].map(i32::to_be_bytes).concat();
    body.push(0);
    body.extend(1_i32.to_be_bytes());
    body.extend(5_i16.to_be_bytes());
    body.extend(TOPIC);
    body.extend([1, 0].map(i32::to_be_bytes).concat());
    body.extend(0_i64.to_be_bytes());
    body.extend(i32::MAX.to_be_bytes());
    request(1, 4, correlation_id, &body)
}

async fn node() -> Node {
    let node = Node::start(Arc::new(AllowAll), &[]).await;
    node.create_topic("topic", 1).await;
    node
}

/// Sends `requests` at once; the correlation ids of `responses` responses.
async fn answered(requests: &[Vec<u8>], responses: usize) -> Vec<Option<i32>> {
    let node = node().await;
    let mut stream = TcpStream::connect(node.bootstrap()).await.unwrap();
    stream.write_all(&requests.concat()).await.unwrap();
    let mut ids = Vec::new();
    for _ in 0..responses {
        ids.push(next_response(&mut stream).await);
    }
    node.stop().await;
    ids
}

#[tokio::test]
async fn responses_do_not_wait_for_a_request_behind_them() {
    let requests = [api_versions(1), api_versions(2), fetch(3), api_versions(4)];
    let ids = answered(&requests, 2).await;
    assert_eq!(ids, [Some(1), Some(2)]);
}

#[tokio::test]
async fn requests_before_a_malformed_one_are_answered() {
    let malformed = request(3, 1, 3, &i32::MAX.to_be_bytes());
    let absurd = i32::MAX.to_be_bytes().to_vec();
    for last in [malformed, absurd] {
        let requests = [api_versions(1), api_versions(2), last, api_versions(4)];
        let ids = answered(&requests, 3).await;
        assert_eq!(ids, [Some(1), Some(2), None]);
    }
}

/// Waits until the pools of responses are in use, or free.
async fn responses_held(memory: &MemoryBudget, held: bool) {
    let pools = [memory.responses(), memory.small_responses()];
    let waiting = async {
        while pools.iter().any(|pool| pool.used() > 0) != held {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, waiting).await.unwrap();
}

#[tokio::test]
async fn an_unread_response_holds_its_memory() {
    let node = node().await;
    node.create_topic("wide", 2_000).await;
    let memory = node.broker().memory.clone();
    let mut stream = TcpStream::connect(node.bootstrap()).await.unwrap();
    let all_topics = request(3, 1, 1, &(-1_i32).to_be_bytes());
    stream.write_all(&all_topics.repeat(1_000)).await.unwrap();
    responses_held(&memory, true).await;
    drop(stream);
    responses_held(&memory, false).await;
    node.stop().await;
}

#[tokio::test]
async fn responses_keep_the_order_of_requests() {
    let requests: Vec<_> = (0..1_000).map(api_versions).collect();
    let ids = answered(&requests, requests.len()).await;
    assert!(ids.into_iter().eq((0..1_000).map(Some)));
}
