//! The limit of the load generator: its rate against a server that reads requests and discards them.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use anyhow::{Context as _, Result, ensure};
use strandline_protocol::codec::{Message as _, Writer};
use strandline_protocol::messages::produce_response::TopicProduceResponse;
use strandline_protocol::messages::{ProduceResponse, ResponseHeader};

use super::producer::{PRODUCE_VERSION, ProduceLoad, produce};
use crate::server::Server;

/// Larger than any request of the load generator.
const REQUEST_BYTES_MAX: usize = 16 << 20;

/// The place of the correlation id, both in a request without its length and in a whole response.
const CORRELATION_ID_AT: std::ops::Range<usize> = 4..8;

/// The rate at which `load` can be sent and acknowledged, in 10^6 bytes a second.
pub(crate) fn generator_limit(load: &ProduceLoad<'_>) -> Result<f64> {
    let sink = Server::start(0, acknowledge)?;
    Ok(produce(&sink.address.to_string(), load)?.megabytes_per_second())
}

fn acknowledge(mut stream: TcpStream) -> Result<()> {
    let (mut request, mut response) = (Vec::new(), acknowledgement()?);
    let mut length = [0; 4];
    while stream.read_exact(&mut length).is_ok() {
        let length = usize::try_from(i32::from_be_bytes(length))?;
        ensure!(length <= REQUEST_BYTES_MAX, "request of {length} bytes");
        request.resize(length, 0);
        stream.read_exact(&mut request)?;
        let id = request.get(CORRELATION_ID_AT).context("the request has no header")?;
        response[CORRELATION_ID_AT].copy_from_slice(id);
        stream.write_all(&response)?;
    }
    Ok(())
}

fn acknowledgement() -> Result<Vec<u8>> {
    let partition_responses = vec![Default::default()];
    let responses = vec![TopicProduceResponse { partition_responses, ..Default::default() }];
    let mut writer = Writer::new();
    ResponseHeader::default().encode(&mut writer, 1)?;
    ProduceResponse { responses, ..Default::default() }.encode(&mut writer, PRODUCE_VERSION)?;
    let length = i32::try_from(writer.len())?.to_be_bytes();
    Ok([&length[..], &writer.into_bytes()].concat())
}
