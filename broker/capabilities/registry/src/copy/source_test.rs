//! Reads a mock registry that limits its rate as <https://docs.confluent.io/cloud/current/api.html>
//! describes: a refusal has the status 429 and the `X-RateLimit-` headers, and its `Retry-After` has
//! the seconds until the window ends.

#![expect(clippy::disallowed_methods, reason = "this test runs in real time")]

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse as _, Response};
use axum::{Json, Router};
use serde_json::json;

use super::source::CONCURRENT_SUBJECTS;
use super::{Dump, Source, Throttled, URL_PROPERTY};

const SUBJECTS: usize = 40;
const REQUESTS_PER_WINDOW: usize = 75;

#[derive(Default)]
struct Mock {
    /// A window ends this long after its first refusal, so that a slow machine reaches the limit too.
    seconds: u64,
    window_end: Option<Instant>,
    used: usize,
    served: Vec<String>,
    refusals: usize,
    /// The statuses of the next requests for a version.
    failures: Vec<StatusCode>,
}

impl Mock {
    fn answer(&mut self, uri: &Uri) -> Response {
        if uri.path().ends_with("/versions/1")
            && let Some(status) = self.failures.pop()
        {
            return status.into_response();
        }
        if self.window_end.take_if(|end| *end <= Instant::now()).is_some() {
            self.used = 0;
        }
        if self.used == REQUESTS_PER_WINDOW {
            return self.refuse();
        }
        self.used += 1;
        self.served.push(uri.to_string());
        let body = match uri.path().split('/').collect::<Vec<_>>()[1..] {
            ["subjects"] => (1..=SUBJECTS).map(|id| id.to_string()).collect(),
            ["subjects", _, "versions"] => json!([1]),
            ["subjects", id, "versions", _] => {
                json!({ "id": id.parse::<i32>().unwrap(), "schema": "\"int\"" })
            }
            _ => return StatusCode::NOT_FOUND.into_response(),
        };
        Json(body).into_response()
    }

    fn refuse(&mut self) -> Response {
        self.refusals += 1;
        self.window_end.get_or_insert_with(|| Instant::now() + Duration::from_secs(self.seconds));
        let headers = [
            ("x-ratelimit-limit", REQUESTS_PER_WINDOW.to_string()),
            ("x-ratelimit-remaining", "0".to_owned()),
            ("x-ratelimit-reset", self.seconds.to_string()),
            ("retry-after", self.seconds.to_string()),
        ];
        (StatusCode::TOO_MANY_REQUESTS, headers).into_response()
    }
}

async fn read(mock: Mock) -> (anyhow::Result<Dump>, Mock) {
    let mock = Arc::new(Mutex::new(mock));
    let shared = Arc::clone(&mock);
    let answer = move |uri: Uri| std::future::ready(shared.lock().unwrap().answer(&uri));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let properties = [(URL_PROPERTY.to_owned(), url)].into_iter().collect();
    let source = Source::open(&properties, None).await.unwrap();
    let known = Dump::default();
    let dump = tokio::select! {
        dump = source.read(&known) => dump,
        ended = axum::serve(listener, Router::new().fallback(answer)) => panic!("{ended:?}"),
    };
    (dump, std::mem::take(&mut *mock.lock().unwrap()))
}

#[tokio::test]
async fn a_rate_limit_delays_a_read_which_repeats_nothing() {
    let (dump, mock) = read(Mock { seconds: 1, ..Mock::default() }).await;
    assert_eq!(dump.unwrap().size(), (SUBJECTS, SUBJECTS));
    assert_eq!(BTreeSet::from_iter(&mock.served).len(), mock.served.len());
    let windows = mock.served.len() / REQUESTS_PER_WINDOW;
    assert!((1..=windows * CONCURRENT_SUBJECTS).contains(&mock.refusals), "{}", mock.refusals);
}

#[tokio::test]
async fn a_read_fails_if_the_limit_lasts_too_long() {
    let error = read(Mock { seconds: 900, ..Mock::default() }).await.0.unwrap_err();
    assert_eq!(error.downcast_ref(), Some(&Throttled { pause: Duration::from_secs(900) }));
}

#[tokio::test]
async fn a_read_survives_a_short_outage_but_not_a_refusal() {
    let failures = vec![StatusCode::SERVICE_UNAVAILABLE, StatusCode::BAD_GATEWAY];
    let (dump, mock) = read(Mock { failures, ..Mock::default() }).await;
    assert_eq!((dump.unwrap().size(), mock.failures.len()), ((SUBJECTS, SUBJECTS), 0));
    let (dump, _) = read(Mock { failures: vec![StatusCode::FORBIDDEN], ..Mock::default() }).await;
    assert!(dump.unwrap_err().to_string().contains("403"));
}
