//! Responses behind one that is not ready.

use std::path::Path;

use strandline_backup::{PartitionRecovery, RecoveryOptions};
use strandline_log::{Journal, JournalOptions, OsDisk};
use strandline_metadata::{Metadata, MetadataOptions};
use strandline_metrics::Metrics;
use strandline_previews::{PreviewOptions, Previews};
use strandline_protocol::clock::{Clock, SystemClock};
use strandline_repair::{RepairOptions, Repairer};
use strandline_replica::Partitions;
use strandline_resources::{MemoryBudget, random_id};
use strandline_security::{AllowAll, Audit, Users};
use strandline_settings::{Loader, Machine, Profile};
use strandline_supervisor::Supervisor;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;
use crate::api::{BrokerParts, Listener};

/// So that a response that is held back fails the test instead of hanging it.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A broker without topics.
async fn broker(dir: &Path) -> Arc<Broker> {
    let settings = Arc::new(Loader::new(Profile::Dev, Machine::default()).finish().unwrap());
    let clock: Arc<dyn Clock> = Arc::new(SystemClock::default());
    let options = MetadataOptions::new(dir.join("metadata"), 1, random_id());
    let metadata = Metadata::start(options, Arc::clone(&clock)).await.unwrap();
    let options = JournalOptions {
        file_size_bytes: 16 << 20,
        prealloc_bytes: 16 << 20,
        ..JournalOptions::new(dir.join("journal"))
    };
    let (journal, _) = Journal::open(Arc::new(OsDisk), Arc::clone(&clock), options).unwrap();
    let partitions = Arc::new(Partitions::default());
    let recovery = Arc::new(PartitionRecovery::new(RecoveryOptions {
        metadata: metadata.clone(),
        partitions: Arc::clone(&partitions),
        journal: Arc::clone(&journal),
        tier: None,
        store: None,
        link: None,
        clock: Arc::clone(&clock),
    }));
    let repairer = Arc::new(Repairer::new(RepairOptions {
        metadata: metadata.clone(),
        journal: Arc::clone(&journal),
        partitions: Arc::clone(&partitions),
        tier: None,
        bucket: None,
        link: None,
        is_read_only: false,
    }));
    let supervisor = Supervisor::default();
    let options = PreviewOptions {
        settings: Arc::clone(&settings),
        metadata: metadata.clone(),
        partitions: Arc::clone(&partitions),
        tier: None,
        restore_points: None,
        link: None,
        clock: Arc::clone(&clock),
    };
    let parts = BrokerParts {
        previews: Previews::start(options, &supervisor),
        metrics: Arc::new(Metrics::new(0)),
        memory: MemoryBudget::new(settings.memory()),
        users: Users::new(metadata.clone(), Arc::clone(&clock), &settings),
        authorizer: Arc::new(AllowAll),
        audit: Arc::new(Audit::open(&settings, Arc::clone(&clock)).unwrap().0),
        link: None,
        tier: None,
        restore_points: None,
        exporter: None,
        settings,
        clock,
        metadata,
        journal,
        partitions,
        recovery,
        repairer,
    };
    Broker::start(parts, &supervisor)
}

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

/// Sends `requests` after one that waits for durability until they have been received and
/// `meanwhile` has happened. Returns all responses until the connection is closed.
async fn answered_behind_pending(
    requests: &[Vec<u8>],
    meanwhile: fn(&Broker, &CancellationToken),
) -> Vec<i32> {
    let dir = tempfile::tempdir().unwrap();
    let broker = broker(dir.path()).await;
    let (metadata, bound) = (broker.metadata.clone(), "127.0.0.1:9092".parse().unwrap());
    let address = broker.settings.listeners().remove(0);
    let listener = Listener::new(&broker.settings, &address, bound).unwrap();
    let context = RequestContext::new(0, Arc::new(listener), bound, bound);
    let (near, mut far) = tokio::io::duplex(1 << 20);
    let mut connection = Box::new(Connection::new(Arc::clone(&broker), near, context));
    let (durable, waiting) = tokio::sync::oneshot::channel::<()>();
    connection.pending.push_back(Box::pin(async move {
        waiting.await.unwrap();
        Reply::Response {
            trace: None,
            segments: vec![0_i32.to_be_bytes().to_vec().into()],
            mute: Duration::ZERO,
            memory: None,
        }
    }));
    far.write_all(&requests.concat()).await.unwrap();
    let shutdown = CancellationToken::new();
    {
        let mut serving = Box::pin(connection.run(&shutdown));
        assert!(futures::poll!(&mut serving).is_pending());
        meanwhile(&broker, &shutdown);
        assert!(futures::poll!(&mut serving).is_pending());
        durable.send(()).unwrap();
        serving.await;
    }
    drop(connection);
    let mut ids = Vec::new();
    while let Some(id) = next_response(&mut far).await {
        ids.push(id);
    }
    metadata.shutdown().await;
    // Its threads would abort the process if they found the directory deleted.
    broker.journal.close().unwrap();
    ids
}

#[tokio::test]
async fn a_waiting_request_before_a_malformed_one_is_answered() {
    for last in [request(3, 1, 3, &i32::MAX.to_be_bytes()), i32::MAX.to_be_bytes().to_vec()] {
        assert_eq!(Box::pin(answered_behind_pending(&[last], |_, _| {})).await, [0]);
    }
}

#[tokio::test]
async fn finished_responses_are_written_at_a_shutdown() {
    // The first is held, the second stays unread.
    let requests = [api_versions(1), api_versions(2)];
    let answered = answered_behind_pending(&requests, |_, shutdown| shutdown.cancel());
    assert_eq!(Box::pin(answered).await, [0, 1]);
}

#[tokio::test]
async fn a_connection_with_requests_in_flight_ends_only_after_their_responses() {
    let requests = [api_versions(1), api_versions(2)];
    let answered = answered_behind_pending(&requests, |broker, _| broker.reconnects.begin_round());
    assert_eq!(Box::pin(answered).await, [0, 1, 2]);
}
