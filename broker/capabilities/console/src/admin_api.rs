//! The admin API, called within the broker.

use std::fmt::Debug;
use std::time::Duration;

use futures::future::join_all;
use strandline_admin_api::{Client, Code, Page, Paged};

use crate::console::Console;
use crate::context::Context;
use crate::error::Result;
use crate::node::User;

/// A broker that takes longer to respond is left out of the page.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Gives clients of the admin API, which checks rights and writes the audit log as over HTTP.
pub trait AdminApi: Debug + Send + Sync {
    /// `None` until the broker serves clients.
    fn console(&self) -> Option<&Console>;

    /// A client that sends its requests on behalf of `user`.
    fn client(&self, user: User) -> Client;
}

impl Context<'_> {
    /// The items of the list that `request` makes for each live broker, and the brokers that do not
    /// respond.
    pub(crate) async fn ask_brokers<T: Send, E: Paged<Response = Page<T>>>(
        &self,
        request: impl Fn(i32) -> E,
    ) -> Result<(Vec<T>, Vec<i32>)> {
        let (api, topology) = (&self.api(), self.console.options.usages.metadata.topology());
        let requests: Vec<_> =
            topology.live_brokers().map(|of| (of.broker_id, request(of.broker_id))).collect();
        let ask = |(broker, request)| async move {
            (broker, tokio::time::timeout(RESPONSE_TIMEOUT, api.all(request)).await)
        };
        let (mut items, mut silent) = (Vec::new(), Vec::new());
        for (broker, answer) in join_all(requests.into_iter().map(ask)).await {
            match answer {
                Ok(Ok(found)) => items.extend(found),
                Ok(Err(problem)) if problem.code != Code::Unavailable => return Err(problem.into()),
                _ => silent.push(broker),
            }
        }
        Ok((items, silent))
    }
}

/// Percent-encodes text as a path segment.
pub(crate) fn segment(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>().replace('+', "%20")
}
