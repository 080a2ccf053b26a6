//! An S3 endpoint in memory that is as slow as a cloud's.
//!
//! A real store on the same machine would spend the broker's cores on checksums and its disk on objects. This one has a
//! single bucket, does not check signatures, and knows only the requests that a broker sends.

mod bucket;
mod http;

use std::collections::HashMap;
use std::io::BufReader;
use std::net::TcpStream;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use anyhow::Result;
use object_store::aws::{AmazonS3, AmazonS3Builder};

use self::bucket::Bucket;
use self::http::Request;
use crate::server::Server;

/// From the end of a request to the first byte of its response.
const FIRST_BYTE: Duration = Duration::from_millis(30);

/// The end of the key of a segment. Other objects are manifests and backups.
const SEGMENT: &str = ".segment";
const TAIL: &str = ".tail";

/// A running store.
#[derive(Debug)]
pub(crate) struct Store {
    server: Server,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    bucket: Bucket,
    answers_at_once: bool,
    /// From the start of the first request for a segment to the end of the last one.
    segment_requests: Option<(Instant, Instant)>,
    table_traffic: Traffic,
    /// The longest chain of GETs for segments in which each began after the one before had ended.
    gets_in_a_row: u32,
    losses: Option<Losses>,
}

/// Every hundredth PUT of each kind of object is lost.
#[derive(Debug, Default)]
struct Losses {
    first: usize,
    /// By the extension of the key.
    puts: HashMap<String, usize>,
    lost: usize,
}

impl Losses {
    fn loses(&mut self, key: &str) -> bool {
        let extension = key.rsplit_once('.').map_or("", |(_, extension)| extension);
        let puts = self.puts.entry(extension.to_owned()).or_default();
        let is_lost = *puts % 100 == self.first;
        *puts += 1;
        self.lost += usize::from(is_lost);
        is_lost
    }
}

/// The bytes in the bodies of requests and of responses.
#[derive(Debug, Default)]
pub(crate) struct Traffic {
    pub(crate) written: usize,
    pub(crate) read: usize,
}

/// What a store has received since its start.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct Received {
    pub(crate) segment_bytes: usize,
    pub(crate) tail_bytes: usize,
    /// GETs that failed because of [`Store::forget_after`].
    pub(crate) late_reads: usize,
}

/// The segments in a store.
#[derive(Debug)]
pub(crate) struct Uploaded {
    pub(crate) segments: usize,
    pub(crate) bytes: usize,
    /// The time of all requests for them, including those that read them back.
    pub(crate) elapsed: Duration,
}

impl Store {
    pub(crate) fn start() -> Result<Self> {
        let state = Arc::<Mutex<State>>::default();
        let shared = Arc::clone(&state);
        Ok(Self { server: Server::start(0, move |stream| serve(&stream, &shared))?, state })
    }

    /// The value for `tier.url`.
    pub(crate) fn url(&self) -> String {
        format!("s3://bench/tier?endpoint={}&region=us-east-1", self.endpoint())
    }

    pub(crate) fn endpoint(&self) -> String {
        format!("http://{}", self.server.address)
    }

    /// A client for the whole bucket.
    pub(crate) fn client(&self) -> Result<AmazonS3> {
        let builder = AmazonS3Builder::new()
            .with_endpoint(self.endpoint())
            .with_allow_http(true)
            .with_region("us-east-1")
            .with_bucket_name("bench")
            .with_access_key_id("any")
            .with_secret_access_key("any");
        Ok(builder.build()?)
    }

    /// Neither stores nor answers every hundredth PUT of each kind of object, from number `first`
    /// on. A broker sends so few that a random choice would spare most runs.
    pub(crate) fn lose_puts(&self, first: usize) {
        lock(&self.state).losses = Some(Losses { first, ..Losses::default() });
    }

    /// The numbers of lost PUTs and of all PUTs since [`Self::lose_puts`].
    pub(crate) fn lost_puts(&self) -> (usize, usize) {
        lock(&self.state).losses.as_ref().map_or((0, 0), |it| (it.lost, it.puts.values().sum()))
    }

    /// Drops the content of each segment and tail after `time`, because a steady load uploads more than fits into
    /// memory. They are still listed, and their ends can be read.
    pub(crate) fn forget_after(&self, time: Duration) {
        lock(&self.state).bucket.content_lifetime = Some(time);
    }

    pub(crate) fn received(&self) -> Received {
        lock(&self.state).bucket.received
    }

    /// Without latency, years of history are written in minutes.
    pub(crate) fn set_latency(&self, has_latency: bool) {
        lock(&self.state).answers_at_once = !has_latency;
    }

    /// The number of objects whose keys end like this.
    pub(crate) fn count(&self, suffix: &str) -> usize {
        lock(&self.state).bucket.sizes().filter(|(key, _)| key.ends_with(suffix)).count()
    }

    /// The size of all objects.
    pub(crate) fn bytes(&self) -> usize {
        lock(&self.state).bucket.sizes().map(|(_, size)| size).sum()
    }

    /// That for the files of Iceberg tables, since the last call.
    pub(crate) fn take_table_traffic(&self) -> Traffic {
        std::mem::take(&mut lock(&self.state).table_traffic)
    }

    /// How many GETs for segments have waited for each other since the last call.
    pub(crate) fn take_gets_in_a_row(&self) -> u32 {
        std::mem::take(&mut lock(&self.state).gets_in_a_row)
    }

    pub(crate) fn uploaded(&self) -> Uploaded {
        let state = lock(&self.state);
        let sizes = state.bucket.sizes().filter(|(key, _)| key.ends_with(SEGMENT));
        let sizes: Vec<usize> = sizes.map(|(_, size)| size).collect();
        let elapsed = state.segment_requests.map_or(Duration::ZERO, |(first, last)| last - first);
        Uploaded { segments: sizes.len(), bytes: sizes.iter().sum(), elapsed }
    }
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().expect("no request panics")
}

fn serve(stream: &TcpStream, state: &Mutex<State>) -> Result<()> {
    let mut reader = BufReader::new(stream);
    while let Some(request) = Request::read(&mut reader)? {
        if request.method == "PUT"
            && lock(state).losses.as_mut().is_some_and(|it| it.loses(&request.key))
        {
            continue;
        }
        let gets_before = lock(state).gets_in_a_row;
        if !lock(state).answers_at_once {
            std::thread::sleep(FIRST_BYTE);
        }
        let response = lock(state).bucket.handle(&request);
        if request.key.contains("/tables/") && request.method != "HEAD" {
            let traffic = &mut lock(state).table_traffic;
            traffic.written += request.body.len();
            traffic.read += response.body.iter().map(bytes::Bytes::len).sum::<usize>();
        }
        if request.key.ends_with(SEGMENT) && request.method == "GET" {
            let longest = &mut lock(state).gets_in_a_row;
            *longest = (*longest).max(gets_before + 1);
        }
        response.write(stream, request.method == "HEAD")?;
        if request.key.ends_with(SEGMENT) {
            let span = &mut lock(state).segment_requests;
            let first = span.map_or(request.started, |(first, _)| first.min(request.started));
            *span = Some((first, Instant::now()));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use futures::TryStreamExt as _;
    use object_store::path::Path;
    use object_store::{Error, ObjectStore as _, ObjectStoreExt as _, PutMode};

    use super::*;

    #[tokio::test]
    async fn object_in_parts_is_read_by_range_and_counted() {
        let store = Store::start().unwrap();
        let (client, key) = (store.client().unwrap(), Path::from("a b/0.segment"));
        let mut upload = client.put_multipart(&key).await.unwrap();
        let (first, second) = (upload.put_part("hello ".into()), upload.put_part("world".into()));
        second.await.unwrap();
        first.await.unwrap();
        upload.complete().await.unwrap();
        client.put(&Path::from("manifest"), "other".into()).await.unwrap();
        assert_eq!(client.get_range(&key, 4..8).await.unwrap(), "o wo");
        assert_eq!(client.head(&key).await.unwrap().size, 11);
        let uploaded = store.uploaded();
        assert_eq!((uploaded.segments, uploaded.bytes), (1, 11));
    }

    #[tokio::test]
    async fn forgotten_tail_keeps_its_size_and_its_end() {
        let store = Store::start().unwrap();
        store.forget_after(Duration::ZERO);
        let (client, tail) = (store.client().unwrap(), Path::from("0.tail"));
        let content = [vec![0; 1_000_000], b"directory".to_vec()].concat();
        client.put(&tail, content.into()).await.unwrap();
        assert_eq!(client.head(&tail).await.unwrap().size, 1_000_009);
        assert_eq!(client.get_range(&tail, 1_000_000..1_000_009).await.unwrap(), "directory");
        let received = store.received();
        assert_eq!((received.tail_bytes, received.late_reads), (1_000_009, 0));
    }

    #[tokio::test]
    async fn objects_are_created_once_listed_and_deleted() {
        let store = Store::start().unwrap();
        let (client, key, prefix) = (store.client().unwrap(), Path::from("a/b/c"), Path::from("a"));
        let create = || client.put_opts(&key, "x".into(), PutMode::Create.into());
        create().await.unwrap();
        assert!(matches!(create().await, Err(Error::AlreadyExists { .. })));
        let listed: Vec<_> = client.list(Some(&prefix)).try_collect().await.unwrap();
        assert_eq!(listed.iter().map(|object| &object.location).collect::<Vec<_>>(), [&key]);
        let folders = client.list_with_delimiter(Some(&prefix)).await.unwrap();
        assert_eq!(folders.common_prefixes, [Path::from("a/b")]);
        client.delete(&key).await.unwrap();
        assert!(matches!(client.head(&key).await, Err(Error::NotFound { .. })));
    }
}
