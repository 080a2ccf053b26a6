//! The S3 operations on objects in memory.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::ops::{Bound, Range};
use std::time::{Duration, Instant, SystemTime};

use bytes::Bytes;
use strandline_protocol::clock::{Clock as _, SystemClock};

use super::http::{Request, Response};
use super::{Received, SEGMENT, TAIL};

/// The end of an object is never forgotten, because restore points read the directories of tails.
const KEPT_BYTES: usize = 256 << 10;

#[derive(Debug, Default)]
pub(super) struct Bucket {
    objects: BTreeMap<String, Object>,
    /// The parts of unfinished uploads, by upload id and part number.
    uploads: HashMap<String, BTreeMap<u32, Bytes>>,
    /// The source of entity tags and upload ids.
    requests: u64,
    /// How long the content of segments and tails is kept, if not forever.
    pub(super) content_lifetime: Option<Duration>,
    /// Their keys with the end of that time, oldest first.
    expiring: VecDeque<(Instant, String)>,
    pub(super) received: Received,
}

#[derive(Debug)]
struct Object {
    /// Kept as they were uploaded, because joining them would cost a copy.
    parts: Vec<Bytes>,
    size: usize,
    /// The bytes before `parts` that were dropped.
    forgotten: usize,
    tag: String,
    modified: SystemTime,
}

impl Bucket {
    pub(super) fn sizes(&self) -> impl Iterator<Item = (&str, usize)> {
        self.objects.iter().map(|(key, object)| (key.as_str(), object.size))
    }

    pub(super) fn handle(&mut self, request: &Request) -> Response {
        self.requests += 1;
        let has = |name| request.query.contains_key(name);
        if let Some(id) = request.query.get("uploadId") {
            return self.continue_upload(id, request).unwrap_or_else(|| error(404, "NoSuchUpload"));
        }
        match (request.method.as_str(), request.key.as_str()) {
            ("GET", "") if has("list-type") => self.list(request),
            ("POST", "") if has("delete") => self.delete_all(request),
            (_, "") => error(501, "NotImplemented"),
            ("POST", _) if has("uploads") => {
                self.uploads.insert(self.requests.to_string(), BTreeMap::new());
                xml("InitiateMultipartUploadResult", &element("UploadId", self.requests))
            }
            ("PUT", _) if !request.headers.contains_key("x-amz-copy-source") => self.put(request),
            ("GET" | "HEAD", key) => match self.objects.get(key) {
                Some(object) => object.get(request).unwrap_or_else(|| {
                    self.received.late_reads += 1;
                    error(500, "InternalError")
                }),
                None => error(404, "NoSuchKey"),
            },
            ("DELETE", key) => {
                self.objects.remove(key);
                Response::new(204, "")
            }
            _ => error(501, "NotImplemented"),
        }
    }

    fn new_tag(&self) -> String {
        format!("\"{}\"", self.requests)
    }

    fn insert(&mut self, key: &str, parts: Vec<Bytes>) {
        let since_1970 = Duration::from_millis(SystemClock::default().unix_millis().unsigned_abs());
        let (size, modified) =
            (parts.iter().map(Bytes::len).sum(), SystemTime::UNIX_EPOCH + since_1970);
        let object = Object { parts, size, forgotten: 0, tag: self.new_tag(), modified };
        self.objects.insert(key.to_owned(), object);
        if key.ends_with(SEGMENT) {
            self.received.segment_bytes += size;
        } else if key.ends_with(TAIL) {
            self.received.tail_bytes += size;
        } else {
            return;
        }
        let now = Instant::now();
        self.expiring.extend(self.content_lifetime.map(|time| (now + time, key.to_owned())));
        let expired = self.expiring.partition_point(|(end, _)| *end <= now);
        for (_, key) in self.expiring.drain(..expired) {
            if let Some(object) = self.objects.get_mut(&key) {
                object.forget();
            }
        }
    }

    fn put(&mut self, request: &Request) -> Response {
        let current = self.objects.get(&request.key).map(|object| &object.tag);
        let exists = request.headers.contains_key("if-none-match") && current.is_some();
        if exists || request.headers.get("if-match").is_some_and(|tag| Some(tag) != current) {
            return error(412, "PreconditionFailed");
        }
        self.insert(&request.key, vec![request.body.clone()]);
        self.stored()
    }

    fn stored(&self) -> Response {
        Response { headers: vec![("ETag", self.new_tag())], ..Response::new(200, "") }
    }

    /// Adds a part to an upload, completes it, or aborts it.
    fn continue_upload(&mut self, id: &str, request: &Request) -> Option<Response> {
        match request.method.as_str() {
            "PUT" => {
                let number = request.query.get("partNumber")?.parse().ok()?;
                self.uploads.get_mut(id)?.insert(number, request.body.clone());
                Some(self.stored())
            }
            "POST" => {
                let parts = self.uploads.remove(id)?.into_values().collect();
                self.insert(&request.key, parts);
                Some(xml("CompleteMultipartUploadResult", &element("ETag", self.new_tag())))
            }
            "DELETE" => self.uploads.remove(id).map(|_| Response::new(204, "")),
            _ => Some(error(501, "NotImplemented")),
        }
    }

    /// Everything in one page.
    fn list(&self, request: &Request) -> Response {
        let parameter = |name| request.query.get(name).map_or("", String::as_str);
        let (prefix, after) = (parameter("prefix"), parameter("start-after"));
        let (mut contents, mut folders) = (String::new(), BTreeSet::new());
        let later =
            self.objects.range::<str, _>((Bound::Excluded(prefix.max(after)), Bound::Unbounded));
        for (key, object) in later.take_while(|(key, _)| key.starts_with(prefix)) {
            match key[prefix.len()..].find('/').filter(|_| parameter("delimiter") == "/") {
                Some(at) => drop(folders.insert(element("Prefix", &key[..=prefix.len() + at]))),
                None => {
                    let fields = element("Key", key) + &element("Size", object.size);
                    let modified = humantime::format_rfc3339_millis(object.modified);
                    contents += &element("Contents", fields + &element("LastModified", modified));
                }
            }
        }
        contents.extend(folders.iter().map(|folder| element("CommonPrefixes", folder)));
        xml("ListBucketResult", &contents)
    }

    fn delete_all(&mut self, request: &Request) -> Response {
        let (body, mut deleted) = (String::from_utf8_lossy(&request.body), String::new());
        for (key, _) in body.split("<Key>").filter_map(|rest| rest.split_once("</Key>")) {
            self.objects.remove(key);
            deleted += &element("Deleted", element("Key", key));
        }
        xml("DeleteResult", &deleted)
    }
}

impl Object {
    fn forget(&mut self) {
        let start = self.size.saturating_sub(KEPT_BYTES);
        // A slice would keep its whole part in memory.
        self.parts = vec![self.slices(start..self.size).concat().into()];
        self.forgotten = start;
    }

    /// `None` if the request is for forgotten bytes.
    fn get(&self, request: &Request) -> Option<Response> {
        let mut headers = vec![
            ("ETag", self.tag.clone()),
            ("Last-Modified", httpdate::fmt_http_date(self.modified)),
        ];
        let (mut status, mut range) = (200, 0..self.size);
        if let Some(header) = request.headers.get("range") {
            let Some(Range { start, end }) = parse_range(header, self.size) else {
                return Some(error(416, "InvalidRange"));
            };
            headers.push(("Content-Range", format!("bytes {start}-{}/{}", end - 1, self.size)));
            (status, range) = (206, start..end);
        }
        (range.start >= self.forgotten || request.method == "HEAD").then(|| Response {
            status,
            headers,
            length: range.len(),
            body: self.slices(range),
        })
    }

    fn slices(&self, range: Range<usize>) -> Vec<Bytes> {
        let (mut slices, mut position) = (Vec::new(), self.forgotten);
        for part in &self.parts {
            let within = |at: usize| at.saturating_sub(position).min(part.len());
            slices.push(part.slice(within(range.start)..within(range.end)));
            position += part.len();
        }
        slices
    }
}

fn parse_range(header: &str, size: usize) -> Option<Range<usize>> {
    let range = match header.strip_prefix("bytes=")?.split_once('-')? {
        ("", suffix) => size.saturating_sub(suffix.parse().ok()?)..size,
        (first, "") => first.parse().ok()?..size,
        (first, last) => first.parse().ok()?..size.min(last.parse::<usize>().ok()?.checked_add(1)?),
    };
    (!range.is_empty()).then_some(range)
}

/// The keys of a broker contain nothing that XML would have to escape.
fn element(name: &str, content: impl std::fmt::Display) -> String {
    format!("<{name}>{content}</{name}>")
}

fn xml(root: &str, content: &str) -> Response {
    Response::new(200, element(root, content))
}

fn error(status: u16, code: &str) -> Response {
    Response::new(status, element("Error", element("Code", code)))
}
