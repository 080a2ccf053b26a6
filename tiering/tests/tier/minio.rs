//! A real MinIO, which `STRANDLINE_MINIO` names (`http://127.0.0.1:9000`; credentials from the
//! usual AWS variables). Ignored unless asked for, as `tests/run minio` does: unit suites must not
//! need a server.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::sync::Arc;

use futures::TryStreamExt as _;
use strandline_protocol::clock::SystemClock;
use strandline_tiering::store::preflight::preflight;
use strandline_tiering::{
    Bucket, ErrorKind, StoreFaultClass, StoreLocation, StoreOptions, TierError, TierOptions,
    open_store,
};

use crate::support::{Fixture, MemoryLog, Shape, TestLog, options, read_from, rng, tp};

fn endpoint() -> String {
    std::env::var("STRANDLINE_MINIO")
        .expect("STRANDLINE_MINIO names no MinIO to test against; `tests/run minio` starts one")
}

fn unique() -> String {
    format!("{:016x}", rand::RngExt::random::<u64>(&mut rand::make_rng::<rand::rngs::SmallRng>()))
}

fn location(endpoint: &str, bucket: &str) -> StoreLocation {
    format!("s3://{bucket}/history/one?endpoint={endpoint}").parse().unwrap()
}

async fn fixture(location: &StoreLocation, options: TierOptions) -> Fixture {
    let clock = Arc::new(SystemClock::default());
    let store = open_store(location, &StoreOptions::default(), clock).await;
    Fixture::over(store.unwrap(), MemoryLog::new(), options)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs MinIO: tests/run minio"]
async fn history_in_minio_comes_back_and_is_cleaned_up() {
    let endpoint = endpoint();
    let mut rng = rng(61);
    let log =
        TestLog::random(&mut rng, 160, Shape { batch_bytes: 900_000, records_max: 60, gaps: 9 });
    let location = location(&endpoint, &format!("strandline-{}", unique()));
    let missing = Bucket::new(location.clone(), StoreOptions::default(), true);
    let options = TierOptions {
        bucket: Some(missing),
        put_bytes_max: 8 << 20,
        part_bytes: 5 << 20,
        tail_entries_max: 3,
        page_entries_max: 2,
        ..options()
    };
    let fixture = fixture(&location, options.clone()).await;
    fixture.tier.claim().await.unwrap();
    let report = preflight(&location, &StoreOptions::default()).await;
    assert!(report.is_good(), "{report}");
    fixture.upload_all(tp(0), 0, log.segments(0, 10)).await;
    fixture.upload_all(tp(1), 0, log.segments(0, 40)).await;
    for partition in [0, 1] {
        let end = fixture.tier.tiered_end_offset(tp(partition));
        let all = read_from(&fixture.tier, tp(partition), 0, i64::MAX, 1 << 20).await.unwrap();
        assert!(all == log.expected(0, end), "bytes differ");
    }
    let other = TierOptions { cluster_id: strandline_protocol::Uuid([1; 16]), ..options };
    let second = Fixture::over(fixture.store.clone(), MemoryLog::new(), other);
    assert_eq!(second.tier.claim().await.unwrap_err().kind(), ErrorKind::Misconfigured);
    fixture.clock.advance(std::time::Duration::from_secs(25 * 3600));
    for tp in fixture.tier.collector().stored_partitions().await.unwrap() {
        fixture.log.forget(tp);
        assert!(fixture.collect(tp).await.unwrap() > 0);
    }
    // By objects, because SeaweedFS lists folders for a while after they have become empty.
    let left = fixture.store.list(None).map_ok(|object| object.location.to_string());
    assert_eq!(left.try_collect::<Vec<_>>().await.unwrap(), ["owner"]);
    println!("{:#?}", fixture.tier.stats());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs MinIO: tests/run minio"]
async fn a_missing_bucket_and_a_dead_endpoint_are_told_apart() {
    let endpoint = endpoint();
    let quick = StoreOptions { retry_max: 0, ..StoreOptions::default() };
    let missing = location(&endpoint, &format!("missing-{}", unique()));
    told(&missing, &quick, StoreFaultClass::BucketMissing).await;

    let dead = location("http://127.0.0.1:1", "anything");
    let error = told(&dead, &quick, StoreFaultClass::Unreachable).await;
    assert!(error.explain().contains("uploads resume automatically"), "{}", error.explain());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs MinIO: tests/run minio"]
async fn a_missing_bucket_is_no_problem_until_the_claim_has_tried_to_create_it() {
    let location = location(&endpoint(), &format!("new-{}", unique()));
    let error = told(&location, &StoreOptions::default(), StoreFaultClass::BucketMissing).await;
    let bucket = Some(Bucket::new(location.clone(), StoreOptions::default(), true));
    let tier = fixture(&location, TierOptions { bucket, ..options() }).await.tier;
    tier.report(None, &error);
    assert_eq!(tier.problem(), None);
    tier.claim().await.unwrap();
    tier.report(None, &error);
    assert!(tier.problem().is_some());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs credentials: tests/run minio"]
async fn a_store_that_ignores_conditions_stays_a_problem_although_writes_succeed() {
    let location = location(&accept_everything(), "garage");
    let bucket = Some(Bucket::new(location, StoreOptions::default(), false));
    let tier = Fixture::new(TierOptions { bucket, ..options() }).tier;
    let error = tier.claim().await.unwrap_err();
    assert!(error.explain().contains("ignores If-None-Match"), "{}", error.explain());
    tier.report(None, &error);
    tier.backup().probe().await.unwrap();
    assert!(tier.probe().await.is_err() && tier.problem().is_some());
}

/// Starts a server that answers every request with success and an empty listing. Returns its endpoint.
#[expect(clippy::disallowed_methods, reason = "this test runs in real time")]
fn accept_everything() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            let mut lines = BufReader::new(&stream).lines();
            lines.find(|line| line.as_ref().unwrap().is_empty());
            let response = "HTTP/1.1 200 OK\r\nETag: \"1\"\r\nConnection: close\r\n\
                Last-Modified: Mon, 01 Jan 2024 00:00:00 GMT\r\nContent-Length: 19\r\n\r\n\
                <ListBucketResult/>";
            stream.write_all(response.as_bytes()).unwrap();
            // Closing a socket with an unread request body would reset the connection.
            std::thread::spawn(move || std::io::copy(&mut stream, &mut std::io::sink()));
        }
    });
    endpoint
}

/// What is wrong with a store. The preflight check and the claim must report the same.
async fn told(
    location: &StoreLocation,
    options_of_store: &StoreOptions,
    class: StoreFaultClass,
) -> TierError {
    let report = preflight(location, options_of_store).await;
    assert_eq!(report.error().unwrap().store_class(), Some(class), "{report}");
    let clock = Arc::new(SystemClock::default());
    let store = open_store(location, options_of_store, clock).await.unwrap();
    let tier = Fixture::over(store, MemoryLog::new(), options()).tier;
    let error = tier.claim().await.unwrap_err();
    assert_eq!(error.store_class(), Some(class), "{error:?}");
    error
}
