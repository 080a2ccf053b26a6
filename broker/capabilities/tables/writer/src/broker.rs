//! Calls to the broker that has started this process.

use std::collections::HashMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::{Result, anyhow};
use bytes::Bytes;
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde_json::Value;
use strandline_client::{Client, ClientOptions, ForwardedResponse, Forwarder};
use strandline_supervisor::spawn_owned;
use strandline_table_protocol::{Answer, Call, Frame};
use tokio::io::BufReader;
use tokio::net::UnixStream;
use tokio::sync::{mpsc, oneshot};

const QUEUED_CALLS_MAX: usize = 256;

#[derive(Debug, Clone)]
pub(crate) struct Broker {
    outgoing: mpsc::Sender<Frame<Call>>,
    waiting: Arc<Mutex<HashMap<u32, oneshot::Sender<Frame<Answer>>>>>,
    next_id: Arc<AtomicU32>,
}

#[derive(Debug)]
struct TenantForwarder {
    broker: Broker,
    tenant: String,
}

impl Broker {
    /// The process exits when the socket closes, which is how it learns of the broker's end. Nothing
    /// is lost by that: files count only once they are committed.
    #[expect(clippy::disallowed_methods, reason = "the table writer is not a node")]
    pub(crate) fn connect(socket: std::os::unix::net::UnixStream) -> io::Result<Self> {
        socket.set_nonblocking(true)?;
        let (incoming, mut sending) = UnixStream::from_std(socket)?.into_split();
        let (outgoing, mut queue) = mpsc::channel::<Frame<Call>>(QUEUED_CALLS_MAX);
        let broker = Self { outgoing, waiting: Arc::default(), next_id: Arc::default() };
        spawn_owned(async move {
            while let Some(frame) = queue.recv().await
                && frame.write(&mut sending).await.is_ok()
            {}
        });
        let (mut incoming, waiting) = (BufReader::new(incoming), Arc::clone(&broker.waiting));
        spawn_owned(async move {
            while let Ok(frame) = Frame::read(&mut incoming).await {
                // The task that has called may have been stopped.
                let _ = waiting.lock().remove(&frame.id).map(|caller| caller.send(frame));
            }
            std::process::exit(0)
        });
        Ok(broker)
    }

    pub(crate) async fn call<T: DeserializeOwned>(&self, call: Call) -> Result<T> {
        Ok(serde_json::from_value(self.exchange(call, Bytes::new()).await?.0)?)
    }

    /// A Kafka client that may read all topics of a tenant.
    pub(crate) async fn client(&self, tenant: &str) -> Result<Client> {
        let forwarder = TenantForwarder { broker: self.clone(), tenant: tenant.to_owned() };
        let options =
            ClientOptions { client_id: "strandline-table-writer".to_owned(), ..Default::default() };
        Ok(Client::forwarded(Arc::new(forwarder), options).await?)
    }

    async fn exchange(&self, head: Call, body: Bytes) -> Result<(Value, Bytes)> {
        let place = self.outgoing.reserve().await?;
        let (id, (caller, answer)) =
            (self.next_id.fetch_add(1, Ordering::Relaxed), oneshot::channel());
        self.waiting.lock().insert(id, caller);
        place.send(Frame { id, head, body });
        let Frame { head, body, .. } = answer.await?;
        Ok((head.map_err(|reason| anyhow!(reason))?, body))
    }
}

impl Forwarder for TenantForwarder {
    fn forward(&self, broker: Option<i32>, request: Bytes) -> ForwardedResponse {
        let (own, call) =
            (self.broker.clone(), Call::Kafka { tenant: self.tenant.clone(), broker });
        Box::pin(async move { Ok(own.exchange(call, request).await.map_err(io::Error::other)?.1) })
    }
}
