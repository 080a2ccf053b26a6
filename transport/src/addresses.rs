//! Where the other nodes are.
//!
//! A node that restarts with a new IP address keeps its name, and DNS caches return the former
//! address for a while. A name is therefore not the only way to a node: the IP address from which
//! it has connected, to this node or to another, is tried too, with the port that it advertises.
//! Such a hint proves nothing until a handshake shows that the node listens there.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::{Either, TryFutureExt as _, select, select_ok};
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::error::LinkError;
use crate::link::{Lane, NodeId};

/// How long a name is tried alone. Nodes may connect from another network than they advertise.
const NAME_HEAD_START: Duration = Duration::from_millis(150);

/// How long an address of a name is tried before the next one joins in, as RFC 8305 recommends.
const ADDRESS_HEAD_START: Duration = Duration::from_millis(250);

/// Addresses of the other nodes.
#[derive(Debug, Default)]
pub(crate) struct Addresses {
    by_node: Mutex<HashMap<NodeId, Address>>,
}

/// What is known of the place of one node.
#[derive(Debug, Default)]
struct Address {
    /// The address in the cluster metadata. It may be outdated when nodes restart with different
    /// addresses.
    set: Option<String>,
    /// The address at which the node has responded. It is used until the cluster names a different
    /// address, another node responds there, or this one connects from elsewhere.
    found: Option<String>,
    hints: watch::Sender<Hints>,
    /// Where the last handshake with the node succeeded, unless it seems to have moved since.
    confirmed: Option<IpAddr>,
}

/// The IP addresses from which a node has last connected.
#[derive(Debug, Clone, Copy, Default)]
struct Hints {
    to_this_node: Option<IpAddr>,
    to_another_node: Option<IpAddr>,
}

impl Address {
    fn advertised(&self) -> Option<&String> {
        self.found.as_ref().or(self.set.as_ref())
    }

    /// Applies `change`, and forgets the confirmation if it was that of another address.
    fn advertise(&mut self, change: impl FnOnce(&mut Self)) {
        let former = self.advertised().cloned();
        change(self);
        if self.advertised() != former.as_ref() {
            self.confirmed = None;
        }
    }
}

impl Addresses {
    fn with<T>(&self, node: NodeId, action: impl FnOnce(&mut Address) -> T) -> T {
        action(self.by_node.lock().entry(node).or_default())
    }

    pub(crate) fn set(&self, node: NodeId, address: &str) {
        let change = |known: &mut Address| {
            if known.set.replace(address.to_owned()).is_some_and(|former| former != address) {
                known.found = None;
            }
        };
        self.with(node, |known| known.advertise(change));
    }

    pub(crate) fn found(&self, node: NodeId, address: &str) {
        self.with(node, |known| known.advertise(|known| known.found = Some(address.to_owned())));
    }

    /// Another node answers where this one was found.
    pub(crate) fn forget_found(&self, node: NodeId) {
        self.with(node, |known| known.advertise(|known| known.found = None));
    }

    /// A handshake with the node at `address` has succeeded.
    pub(crate) fn confirm(&self, node: NodeId, address: SocketAddr) {
        self.with(node, |known| known.confirmed = Some(address.ip().to_canonical()));
    }

    /// The node has authenticated on a connection from `source`.
    pub(crate) fn connected_from(&self, node: NodeId, source: IpAddr) {
        let source = source.to_canonical();
        self.with(node, |known| {
            if known.hints.borrow().to_this_node.is_some_and(|former| former != source) {
                known.confirmed.take_if(|confirmed| *confirmed != source);
                known.advertise(|known| known.found = None);
            }
            let change = |hints: &mut Hints| hints.to_this_node.replace(source) != Some(source);
            known.hints.send_if_modified(change);
        });
    }

    /// From where each node has last connected to this one.
    pub(crate) fn sources(&self) -> Vec<(NodeId, IpAddr)> {
        let by_node = self.by_node.lock();
        let source = |known: &Address| known.hints.borrow().to_this_node;
        by_node.iter().filter_map(|(node, known)| Some((*node, source(known)?))).collect()
    }

    /// Adds the [`sources`](Self::sources) of another node. Two nodes that have both moved would
    /// otherwise never connect to each other.
    pub(crate) fn add_sources(&self, sources: impl IntoIterator<Item = (NodeId, IpAddr)>) {
        for (node, source) in sources {
            let change = |hints: &mut Hints| hints.to_another_node.replace(source) != Some(source);
            self.with(node, |known| known.hints.send_if_modified(change));
        }
    }

    /// The port of the control lane that is closed only if the node's process has exited. What a
    /// name resolves to may belong to another machine by now, so that needs a handshake.
    pub(crate) fn certain(&self, node: NodeId) -> Option<SocketAddr> {
        self.with(node, |known| {
            let advertised = known.advertised()?;
            let confirmed = || Some(SocketAddr::new(known.confirmed?, port(advertised)?));
            advertised.parse().ok().or_else(confirmed)
        })
    }

    /// Calls `connect` for the places where the node may be, and returns the first success.
    /// `connect` must verify who responds. A new hint starts over, because an attempt at a former
    /// address takes seconds to fail.
    ///
    /// # Errors
    /// The error for the advertised address.
    pub(crate) async fn connect<T, F>(
        &self,
        node: NodeId,
        lane: Lane,
        connect: impl Fn(SocketAddr) -> F,
    ) -> Result<T, LinkError>
    where
        F: Future<Output = Result<T, LinkError>>,
    {
        loop {
            let (advertised, mut changes) =
                self.with(node, |known| (known.advertised().cloned(), known.hints.subscribe()));
            let advertised = advertised.ok_or(LinkError::Unknown(node))?;
            // A node that advertises an IP address announces a new one itself.
            let is_name = advertised.parse::<SocketAddr>().is_err();
            let hints = if is_name { *changes.borrow_and_update() } else { Hints::default() };
            tokio::select! {
                biased;
                connected = race(&advertised, hints, lane, &connect) => {
                    let (address, connected) = connected?;
                    self.confirm(node, address);
                    return Ok(connected);
                }
                _ = changes.changed(), if is_name => {}
            }
        }
    }
}

async fn race<T, F>(
    advertised: &str,
    hints: Hints,
    lane: Lane,
    connect: &impl Fn(SocketAddr) -> F,
) -> Result<(SocketAddr, T), LinkError>
where
    F: Future<Output = Result<T, LinkError>>,
{
    let attempt = |address| Box::pin(connect(address).map_ok(move |done| (address, done)));
    let by_name = connect_by_name(advertised, lane, connect);
    let other = hints.to_another_node.filter(|ip| Some(*ip) != hints.to_this_node);
    let hinted = hints.to_this_node.into_iter().chain(other);
    let hinted: Vec<_> = hinted
        .filter_map(|ip| Some(on_lane(SocketAddr::new(ip, port(advertised)?), lane)))
        .collect();
    if hinted.is_empty() {
        return by_name.await;
    }
    let by_hints = async {
        tokio::time::sleep(NAME_HEAD_START).await;
        select_ok(hinted.into_iter().map(attempt)).await.map(|(connected, _)| connected)
    };
    match select(pin!(by_name), pin!(by_hints)).await {
        Either::Left((Ok(connected), _)) | Either::Right((Ok(connected), _)) => Ok(connected),
        Either::Left((Err(error), by_hints)) => by_hints.await.map_err(|_| error),
        Either::Right((Err(_), by_name)) => by_name.await,
    }
}

fn port(address: &str) -> Option<u16> {
    address.rsplit_once(':')?.1.parse().ok()
}

fn on_lane(mut address: SocketAddr, lane: Lane) -> SocketAddr {
    if lane == Lane::Bulk {
        address.set_port(address.port().wrapping_add(1));
    }
    address
}

/// Calls `connect` for the addresses of `HOST:PORT`, and returns the first success.
pub(crate) async fn connect_by_name<T, F>(
    name: &str,
    lane: Lane,
    connect: &impl Fn(SocketAddr) -> F,
) -> Result<(SocketAddr, T), LinkError>
where
    F: Future<Output = Result<T, LinkError>>,
{
    let failed = |reason: &str| LinkError::Lost(format!("cannot resolve `{name}`: {reason}"));
    let found = tokio::net::lookup_host(name).await.map_err(|error| failed(&error.to_string()))?;
    let addresses = found.map(|address| on_lane(address, lane)).collect();
    connect_in_turn(addresses, connect).await.unwrap_or_else(|| Err(failed("no address")))
}

/// Starts each attempt when an earlier one fails or has had its head start, because an address
/// without a listener may stay silent for seconds. `None` without addresses.
async fn connect_in_turn<T, F>(
    addresses: Vec<SocketAddr>,
    connect: &impl Fn(SocketAddr) -> F,
) -> Option<Result<(SocketAddr, T), LinkError>>
where
    F: Future<Output = Result<T, LinkError>>,
{
    let mut waiting = addresses.into_iter();
    let mut attempts = FuturesUnordered::new();
    let mut error = None;
    loop {
        let attempt = |address| connect(address).map_ok(move |done| (address, done));
        attempts.extend(waiting.next().map(attempt));
        tokio::select! {
            biased;
            ended = attempts.next() => match ended {
                Some(Ok(connected)) => return Some(Ok(connected)),
                // A refusal by a node says more than an address that has none.
                Some(Err(next)) if matches!(error, None | Some(LinkError::Lost(_) | LinkError::TimedOut)) => {
                    error = Some(next);
                }
                Some(Err(_)) => {}
                None => return error.map(Err),
            },
            () = tokio::time::sleep(ADDRESS_HEAD_START), if waiting.len() > 0 => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(host: u8) -> SocketAddr {
        ([10, 0, 0, host], 9192).into()
    }

    #[test]
    fn only_a_handshake_makes_the_address_of_a_name_certain() {
        let addresses = Addresses::default();
        addresses.set(2, "broker-2:9192");
        addresses.connected_from(2, at(1).ip());
        addresses.add_sources([(2, at(2).ip())]);
        assert_eq!(addresses.certain(2), None);
        addresses.confirm(2, at(1));
        addresses.connected_from(2, at(1).ip());
        assert_eq!(addresses.certain(2), Some(at(1)));
        addresses.connected_from(2, at(3).ip());
        assert_eq!(addresses.certain(2), None, "another machine may have the former address");
        addresses.confirm(2, at(3));
        addresses.set(2, "other-name:9192");
        assert_eq!(addresses.certain(2), None);
        addresses.set(2, "10.0.0.4:9192");
        assert_eq!(addresses.certain(2), Some(at(4)));
    }

    #[test]
    fn the_address_from_which_a_node_has_moved_no_longer_hides_its_name() {
        let addresses = Addresses::default();
        addresses.set(2, "broker-2:9192");
        addresses.found(2, "10.0.0.1:9192");
        addresses.connected_from(2, at(1).ip());
        assert_eq!(addresses.certain(2), Some(at(1)));
        addresses.connected_from(2, at(3).ip());
        addresses.confirm(2, at(3));
        assert_eq!(addresses.certain(2), Some(at(3)));
    }

    #[tokio::test(start_paused = true)]
    async fn every_address_of_a_name_is_tried() {
        let connect = async |address: SocketAddr| match address {
            silent if silent == at(1) => std::future::pending().await,
            listening if listening == at(3) => Ok(()),
            refused => Err(LinkError::lost(refused)),
        };
        let began = tokio::time::Instant::now();
        let connected = connect_in_turn(vec![at(1), at(2), at(3)], &connect).await;
        assert_eq!(connected.unwrap().unwrap().0, at(3));
        assert_eq!(began.elapsed(), ADDRESS_HEAD_START);
        assert!(connect_in_turn(vec![at(2), at(4)], &connect).await.unwrap().is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn a_hint_that_leads_nowhere_is_not_kept() {
        let addresses = Addresses::default();
        addresses.set(2, "localhost:9192");
        addresses.connected_from(2, at(1).ip());
        let connect = async |address: SocketAddr| Err::<(), _>(LinkError::lost(address.ip()));
        let error = addresses.connect(2, Lane::Control, connect).await.unwrap_err();
        assert!(error.to_string().parse::<IpAddr>().unwrap().is_loopback(), "{error}");
        assert_eq!(addresses.certain(2), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_hint_ends_the_wait_for_a_former_address() {
        let addresses = Addresses::default();
        addresses.set(2, "localhost:9192");
        let connect = async |address: SocketAddr| {
            if address.ip() != at(5).ip() {
                addresses.connected_from(2, at(5).ip());
                std::future::pending::<()>().await;
            }
            Ok(address.port())
        };
        assert_eq!(addresses.connect(2, Lane::Bulk, connect).await.unwrap(), 9193);
        assert_eq!(addresses.certain(2), Some(at(5)));
    }
}
