//! Lets a request avoid the pool of idle connections. What has silenced one connection, such as a
//! failed server or a gateway that has lost its state, has often silenced the others too.

use async_trait::async_trait;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
    ReqwestConnector,
};
use tokio::sync::OnceCell;

use super::batch_errors::{is_batch, surface_failed_part};

tokio::task_local! {
    static AVOIDS_POOL: ();
}

/// Runs `work`, each of whose requests opens its own connection.
pub(super) fn on_new_connection<F: Future>(work: F) -> impl Future<Output = F::Output> {
    AVOIDS_POOL.scope((), work)
}

/// Makes clients that honour [`on_new_connection`].
#[derive(Debug)]
pub(super) struct Connector;

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(Clients {
            pooled: ReqwestConnector::default().connect(options)?,
            unpooled: OnceCell::new(),
            unpooled_options: options.clone().with_pool_max_idle_per_host(0),
        }))
    }
}

#[derive(Debug)]
struct Clients {
    pooled: HttpClient,
    /// Made on first use, because each client loads the root certificates.
    unpooled: OnceCell<HttpClient>,
    unpooled_options: ClientOptions,
}

impl Clients {
    async fn client(&self) -> Result<&HttpClient, HttpError> {
        if AVOIDS_POOL.try_with(|()| ()).is_err() {
            return Ok(&self.pooled);
        }
        let make = || async { ReqwestConnector::default().connect(&self.unpooled_options) };
        let client = self.unpooled.get_or_try_init(make).await;
        client.map_err(|error| HttpError::new(HttpErrorKind::Connect, error))
    }
}

#[async_trait]
impl HttpService for Clients {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let is_batch = is_batch(&request);
        let response = self.client().await?.execute(request).await?;
        if is_batch { surface_failed_part(response).await } else { Ok(response) }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::TcpListener;

    use object_store::client::HttpRequestBody;

    use super::*;

    #[tokio::test]
    #[expect(clippy::disallowed_methods, reason = "this test runs in real time")]
    async fn a_repeat_uses_no_idle_connection() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        // Answers every request with the number of its connection.
        std::thread::spawn(move || {
            for (number, stream) in listener.incoming().flatten().take(3).enumerate() {
                std::thread::spawn(move || {
                    let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                    for _ in lines.filter(String::is_empty) {
                        write!(&stream, "HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n{number}")
                            .unwrap();
                    }
                });
            }
        });
        let client = Connector.connect(&ClientOptions::new().with_allow_http(true)).unwrap();
        let get = || async {
            let mut request = HttpRequest::new(HttpRequestBody::empty());
            *request.uri_mut() = url.parse().unwrap();
            client.execute(request).await.unwrap().into_body().bytes().await.unwrap()
        };
        assert_eq!(get().await, "0");
        assert_eq!(on_new_connection(get()).await, "1");
        assert_eq!(on_new_connection(get()).await, "2");
        assert_eq!(get().await, "0");
    }
}
