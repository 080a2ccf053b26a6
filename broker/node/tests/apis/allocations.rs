//! Bounds the allocations of the requests that clients send most often.

use std::sync::Arc;

use bytes::Bytes;
use strandline_protocol::codec::{Message, Reader, Records, Request, Writer};
use strandline_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use strandline_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_protocol::messages::{FetchRequest, ProduceRequest, RequestHeader, ResponseHeader};
use strandline_security::AllowAll;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Runtime};

use crate::fixture::{Node, one_record};

const TOPIC: &str = "orders";

/// Of both APIs.
const VERSION: i16 = 12;

/// The allocations of one request from the socket to its response, and that response. The node runs
/// on this thread, apart from its journal. The median leaves out background tasks.
fn allocations<R: Request>(runtime: &Runtime, node: &Node, request: &R) -> (u64, R::Response) {
    let mut writer = Writer::new();
    let header = RequestHeader {
        request_api_key: R::API_KEY.code(),
        request_api_version: VERSION,
        client_id: Some("test".into()),
        correlation_id: 0,
    };
    header.encode(&mut writer, R::API_KEY.request_header_version(VERSION)).unwrap();
    request.encode(&mut writer, VERSION).unwrap();
    let length = u32::try_from(writer.len()).unwrap().to_be_bytes();
    let frame = [&length[..], &writer.into_bytes()].concat();
    let mut stream = runtime.block_on(TcpStream::connect(node.bootstrap())).unwrap();
    let mut response = Vec::new();
    let mut ask = async || {
        stream.write_all(&frame).await.unwrap();
        response.resize(usize::try_from(stream.read_u32().await.unwrap()).unwrap(), 0);
        stream.read_exact(&mut response).await.unwrap();
    };
    let count = |_| allocation_counter::measure(|| runtime.block_on(ask())).count_total;
    let mut counts: Vec<u64> = (0..51).map(count).collect();
    counts.sort_unstable();
    let mut reader = Reader::new(Bytes::from(response));
    ResponseHeader::decode(&mut reader, R::API_KEY.response_header_version(VERSION)).unwrap();
    (counts[counts.len() / 2], R::Response::decode(&mut reader, VERSION).unwrap())
}

#[test]
fn produce_and_fetch_allocate_little() {
    let runtime = Builder::new_current_thread().enable_all().build().unwrap();
    let node = runtime.block_on(Node::start(Arc::new(AllowAll), &[]));
    runtime.block_on(node.create_topic(TOPIC, 1));

    let data = PartitionProduceData { index: 0, records: Some(Records::from(one_record())) };
    let topic =
        TopicProduceData { name: TOPIC.into(), partition_data: vec![data], ..Default::default() };
    let produce = ProduceRequest {
        acks: -1,
        timeout_ms: 30_000,
        topic_data: vec![topic],
        ..Default::default()
    };
    let (of_produce, produced) = allocations(&runtime, &node, &produce);
    let last = &produced.responses[0].partition_responses[0];
    assert_eq!(last.error_code, 0);

    let partition = FetchPartition {
        fetch_offset: last.base_offset,
        partition_max_bytes: 1 << 20,
        ..Default::default()
    };
    let topic =
        FetchTopic { topic: TOPIC.into(), partitions: vec![partition], ..Default::default() };
    let fetch = FetchRequest { topics: vec![topic], ..Default::default() };
    let (of_fetch, fetched) = allocations(&runtime, &node, &fetch);
    assert_eq!(
        fetched.responses[0].partitions[0].records.as_ref().unwrap().len(),
        one_record().len()
    );

    assert!(of_produce <= 14 && of_fetch <= 18, "produce: {of_produce}, fetch: {of_fetch}");
    runtime.block_on(node.stop());
}
