//! Goal: nodes of one cluster reach each other, and nobody else does.
//! Method: real endpoints on loopback with certificates of a real authority.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::HashMap;
use std::net::{SocketAddr, UdpSocket};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use bytes::Bytes;
use strandline_protocol::Uuid;
use strandline_supervisor::spawn_owned;
use strandline_transport::{
    Authority, Certificates, FRAME_BYTES_MAX, Identity, Json, Lane, Link, LinkError, MemoryNetwork,
    ProcessEvent, QuicLink, QuicOptions, Rpc, Service, call,
};

/// The transport treats all services alike.
const ECHO: Service = Service::Replication;

fn cluster(number: u8) -> Uuid {
    Uuid([number; 16])
}

/// Two free ports next to each other, which no other test gets.
fn address() -> SocketAddr {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let start = 20_000 + u16::try_from(std::process::id() % 5_000).unwrap() * 2;
    loop {
        let port = start + NEXT.fetch_add(2, Ordering::Relaxed);
        let is_free = |port| {
            let address = ("127.0.0.1", port);
            UdpSocket::bind(address).is_ok() && std::net::TcpListener::bind(address).is_ok()
        };
        if is_free(port) && is_free(port + 1) {
            return SocketAddr::from(([127, 0, 0, 1], port));
        }
    }
}

fn start_at(listen: SocketAddr, dir: &Path, incarnation: u8, level: i32) -> Arc<dyn Link> {
    try_start_at(listen, dir, incarnation, level).unwrap()
}

fn try_start_at(
    listen: SocketAddr,
    dir: &Path,
    incarnation: u8,
    level: i32,
) -> Result<Arc<dyn Link>, LinkError> {
    let identity = Identity {
        incarnation: Uuid([incarnation; 16]),
        directory_id: Uuid([7; 16]),
        levels: level..=level,
    };
    let certificates = Certificates::open(dir).unwrap();
    let options = QuicOptions { listen, certificates, identity, bulk_threads: 2 };
    let link: Arc<dyn Link> = Arc::new(QuicLink::start(options)?);
    let mut streams = link.serve(ECHO);
    spawn_owned(async move {
        while let Some(mut incoming) = streams.recv().await {
            spawn_owned(async move {
                while let Ok(Some(frame)) = incoming.stream.receiver.receive().await {
                    incoming.stream.sender.send(frame).await.unwrap();
                }
                incoming.stream.sender.finish();
            });
        }
    });
    Ok(link)
}

/// An authority with the certificates of nodes 1 and 2 in folders of that name.
fn authority(dir: &Path, cluster_id: Uuid) -> Authority {
    let authority = Authority::create(dir, cluster_id).unwrap();
    for node in [1, 2] {
        authority.issue(node, &dir.join(node.to_string())).unwrap();
    }
    authority
}

async fn echo(link: &Arc<dyn Link>, lane: Lane, text: &'static [u8]) -> Result<Bytes, LinkError> {
    call(link, 2, lane, ECHO, Bytes::from_static(text)).await
}

/// Echoes a frame on each of three bulk connections to node 2.
async fn echo_on_three_connections(link: &Arc<dyn Link>) {
    for connection in 0..3 {
        let mut stream = link.open_bulk(2, connection, ECHO).await.unwrap();
        stream.sender.send(Bytes::from(vec![connection])).await.unwrap();
        assert_eq!(stream.receiver.receive().await.unwrap().unwrap(), [connection][..]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn bulk_connections_are_made_on_demand_and_reused() {
    let dir = tempfile::tempdir().unwrap();
    authority(dir.path(), cluster(1));
    let second = address();
    let one = start_at(address(), &dir.path().join("1"), 1, 1);
    let two = start_at(second, &dir.path().join("2"), 2, 1);
    one.set_address(2, &second.to_string());
    let connections = || [&one, &two].map(|link| link.statistics(Lane::Bulk).connections);
    assert_eq!(echo(&one, Lane::Bulk, b"hello").await.unwrap(), "hello");
    assert_eq!(connections(), [1, 1]);
    for _ in 0..2 {
        echo_on_three_connections(&one).await;
        assert_eq!(connections(), [3, 3]);
    }
}

/// Relays datagrams from the bulk port of `front` to that of `target`, and reports each new sender. With `only`, it
/// is a firewall that drops those of other senders.
#[expect(clippy::disallowed_methods, reason = "this test runs in real time")]
fn relay(
    front: SocketAddr,
    target: SocketAddr,
    only: Option<u16>,
) -> std::sync::mpsc::Receiver<u16> {
    let bulk = |address: SocketAddr| SocketAddr::new(address.ip(), address.port() + 1);
    let (front, (report, senders)) =
        (Arc::new(UdpSocket::bind(bulk(front)).unwrap()), std::sync::mpsc::channel());
    std::thread::spawn(move || {
        let (mut paths, mut packet) = (HashMap::new(), vec![0; 65_536]);
        while let Ok((length, from)) = front.recv_from(&mut packet) {
            if only.is_some_and(|port| port != from.port()) {
                continue;
            }
            let path = paths.entry(from).or_insert_with(|| {
                report.send(from.port()).unwrap();
                let path = UdpSocket::bind("127.0.0.1:0").unwrap();
                let (back, front, mut packet) =
                    (path.try_clone().unwrap(), Arc::clone(&front), vec![0; 65_536]);
                std::thread::spawn(move || {
                    while let Ok(length) = back.recv(&mut packet) {
                        front.send_to(&packet[..length], from).unwrap();
                    }
                });
                path
            });
            path.send_to(&packet[..length], bulk(target)).unwrap();
        }
    });
    senders
}

#[tokio::test(flavor = "multi_thread")]
async fn bulk_connections_are_flows_of_their_own_unless_a_firewall_drops_those() {
    let dir = tempfile::tempdir().unwrap();
    authority(dir.path(), cluster(1));
    let second = address();
    let _two = start_at(second, &dir.path().join("2"), 2, 1);
    for (incarnation, has_firewall, flows) in [(1, false, 3), (3, true, 1)] {
        let (first, front) = (address(), address());
        let senders = relay(front, second, has_firewall.then_some(first.port() + 1));
        let one = start_at(first, &dir.path().join("1"), incarnation, 1);
        one.set_address(2, &front.to_string());
        echo_on_three_connections(&one).await;
        assert_eq!(senders.try_iter().count(), flows);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn frames_arrive_on_both_lanes_and_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    authority(dir.path(), cluster(1));
    let (first, second) = (address(), address());
    let one = start_at(first, &dir.path().join("1"), 1, 1);
    let two = start_at(second, &dir.path().join("2"), 2, 1);
    assert!(matches!(echo(&one, Lane::Control, b"?").await, Err(LinkError::Unknown(2))));
    assert_eq!(one.find(&second.to_string()).await.unwrap(), 2);
    for lane in [Lane::Control, Lane::Bulk] {
        assert_eq!(echo(&one, lane, b"hello").await.unwrap(), "hello");
        assert!(one.statistics(lane).received_bytes > 0);
    }
    let large = Bytes::from(vec![5; FRAME_BYTES_MAX]);
    assert_eq!(call(&one, 2, Lane::Bulk, ECHO, large.clone()).await.unwrap(), large);
    let larger = Bytes::from(vec![5; FRAME_BYTES_MAX + 1]);
    assert!(matches!(call(&one, 2, Lane::Bulk, ECHO, larger).await, Err(LinkError::Frame(_))));
    assert!(!one.is_gone(2).await);

    two.close();
    drop(two);
    while !one.is_gone(2).await {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    // The sockets of a process are closed when it ends; here they linger.
    let two = loop {
        match try_start_at(second, &dir.path().join("2"), 3, 1) {
            Ok(two) => break two,
            Err(_) => tokio::time::sleep(Duration::from_millis(10)).await,
        }
    };
    while echo(&one, Lane::Control, b"again").await.is_err() {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    assert!(!one.is_gone(2).await);
    two.close();
    one.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_has_moved_is_served_while_its_former_address_is_tried() {
    let dir = tempfile::tempdir().unwrap();
    authority(dir.path(), cluster(1));
    let second = address();
    let two = start_at(second, &dir.path().join("2"), 2, 1);
    let former = tokio::net::UdpSocket::bind(address()).await.unwrap();
    two.set_address(1, &former.local_addr().unwrap().to_string());
    let one = start_at(address(), &dir.path().join("1"), 1, 1);
    let served = async {
        former.readable().await.unwrap();
        one.set_address(2, &second.to_string());
        echo(&one, Lane::Control, b"hello").await
    };
    tokio::select! {
        biased;
        _ = call(&two, 1, Lane::Control, ECHO, Bytes::new()) => panic!("the attempt ended first"),
        echoed = served => assert_eq!(echoed.unwrap(), "hello"),
    }
}

/// Starts a node on another loopback address than its name resolves to, and returns that name.
#[cfg(target_os = "linux")]
fn start_moved(dir: &Path, node: u8) -> (Arc<dyn Link>, String) {
    let port = address().port();
    let listen = SocketAddr::from(([127, 0, 0, node], port));
    (start_at(listen, &dir.join(node.to_string()), node, 1), format!("localhost:{port}"))
}

#[cfg(target_os = "linux")]
async fn eventually(what: &str, holds: impl AsyncFn() -> bool) {
    let waiting = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), waiting).await.expect(what);
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_an_outdated_name_is_reached_where_it_has_connected_from() {
    let dir = tempfile::tempdir().unwrap();
    authority(dir.path(), cluster(1));
    let first = address();
    let one = start_at(first, &dir.path().join("1"), 1, 1);
    let (two, name) = start_moved(dir.path(), 2);
    one.set_address(2, &name);
    assert!(!one.is_gone(2).await, "the port is closed only where the name points");
    two.set_address(1, &first.to_string());
    for lane in [Lane::Control, Lane::Bulk] {
        eventually("it is reached", async || echo(&one, lane, b"hello").await.is_ok()).await;
    }
    assert!(!one.is_gone(2).await);
    two.close();
    drop(two);
    eventually("its exit is noticed at the new address", async || one.is_gone(2).await).await;
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn two_nodes_with_outdated_names_find_each_other_through_a_third() {
    let dir = tempfile::tempdir().unwrap();
    authority(dir.path(), cluster(1)).issue(3, &dir.path().join("3")).unwrap();
    let first = address();
    let _one = start_at(first, &dir.path().join("1"), 1, 1);
    let ((two, second), (three, third)) = (start_moved(dir.path(), 2), start_moved(dir.path(), 3));
    for (link, other, name) in [(&two, 3, &third), (&three, 2, &second)] {
        link.set_address(1, &first.to_string());
        link.set_address(other, name);
        call(link, 1, Lane::Control, ECHO, "hello".into()).await.unwrap();
    }
    // Node 2 has asked too early to hear of node 3, which has nothing to ask of node 2.
    let reaches = async || call(&two, 3, Lane::Bulk, ECHO, "hello".into()).await.is_ok();
    eventually("node 3 is reached", reaches).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn strangers_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    let (ours, theirs) = (dir.path().join("ours"), dir.path().join("theirs"));
    authority(&ours, cluster(1));
    authority(&theirs, cluster(2));
    let (first, second, third) = (address(), address(), address());
    let one = start_at(first, &ours.join("1"), 1, 1);
    let _foreign = start_at(second, &theirs.join("2"), 2, 1);
    let _newer = start_at(third, &ours.join("2"), 2, 2);
    let error = one.find(&second.to_string()).await.unwrap_err();
    assert!(matches!(&error, LinkError::Refused(_)), "{error}");
    let error = one.find(&third.to_string()).await.unwrap_err();
    assert!(error.to_string().contains("levels 1 to 1"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_certificate_needs_no_restart() {
    let dir = tempfile::tempdir().unwrap();
    let authority = authority(dir.path(), cluster(1));
    let (first, second) = (address(), address());
    let one = start_at(first, &dir.path().join("1"), 1, 1);
    let two = start_at(second, &dir.path().join("2"), 2, 1);
    assert_eq!(two.find(&first.to_string()).await.unwrap(), 1);
    authority.issue(1, &dir.path().join("1")).unwrap();
    // A connection that begins after the change uses the new one on both sides.
    assert_eq!(two.find(&first.to_string()).await.unwrap(), 1);
    assert_eq!(one.find(&second.to_string()).await.unwrap(), 2);
}

#[test]
fn certificates_that_do_not_belong_together_are_named() {
    let dir = tempfile::tempdir().unwrap();
    let (ours, theirs) = (dir.path().join("ours"), dir.path().join("theirs"));
    authority(&ours, cluster(1));
    authority(&theirs, cluster(2));
    std::fs::copy(theirs.join("ca.pem"), ours.join("1/ca.pem")).unwrap();
    let error = Certificates::open(&ours.join("1")).unwrap_err().to_string();
    assert!(error.contains("node.pem") && error.contains("UnknownIssuer"), "{error}");
    let error = Certificates::open(dir.path()).unwrap_err().to_string();
    assert!(error.contains("ca.pem"), "{error}");
    assert!(Authority::create(&ours, cluster(1)).is_err());
    assert_eq!(Authority::open(&ours).unwrap().cluster_id(), cluster(1));
}

/// The exit of a process is detected through its connection, and only if it has really exited. Its
/// successor is reached immediately, even on the lane on which it has not connected.
#[tokio::test(flavor = "multi_thread")]
async fn a_killed_process_and_its_successor_are_noticed_at_once() {
    let dir = tempfile::tempdir().unwrap();
    authority(dir.path(), cluster(1));
    let (first, second) = (address(), address());
    let one = start_at(first, &dir.path().join("1"), 1, 1);
    let mut events = one.process_events();
    one.set_address(2, &second.to_string());
    // Another process, so that its kernel closes all sockets together: the test itself, told to be
    // the second node.
    let start = |incarnation: u8| {
        let told = format!("{incarnation} {second} {}", dir.path().join("2").display());
        std::process::Command::new(std::env::current_exe().unwrap())
            .args(["second_node", "--exact", "--ignored", "--nocapture"])
            .env("SECOND_NODE", told)
            .stdout(std::process::Stdio::null())
            .spawn()
            .unwrap()
    };
    let mut process = start(2);
    let mut next = async || {
        tokio::time::timeout(Duration::from_secs(20), events.recv()).await.unwrap().unwrap()
    };
    assert_eq!(next().await, ProcessEvent::Alive(2));
    assert_eq!(echo(&one, Lane::Bulk, b"hello").await.unwrap(), "hello");
    echo_on_three_connections(&one).await;
    process.kill().unwrap();
    process.wait().unwrap();
    assert_eq!(next().await, ProcessEvent::Suspected(2));
    assert_eq!(next().await, ProcessEvent::Ended(2));
    let mut process = start(3);
    while one.find(&second.to_string()).await.is_err() {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    // Without that detection it would wait for the old connection to time out, ten seconds after
    // its last packet.
    let answer = tokio::time::timeout(Duration::from_secs(5), echo(&one, Lane::Bulk, b"again"));
    assert_eq!(answer.await.unwrap().unwrap(), "again");
    tokio::time::timeout(Duration::from_secs(5), echo_on_three_connections(&one)).await.unwrap();
    process.kill().unwrap();
    process.wait().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "started by the test above"]
async fn second_node() {
    let Ok(told) = std::env::var("SECOND_NODE") else { return };
    let [incarnation, address, dir] = told.splitn(3, ' ').collect::<Vec<_>>()[..] else { return };
    let incarnation = incarnation.parse().unwrap();
    let _link = start_at(address.parse().unwrap(), Path::new(dir), incarnation, 1);
    std::future::pending::<()>().await;
}

fn memory_links() -> [Arc<dyn Link>; 2] {
    let network = MemoryNetwork::new(1, Duration::from_millis(1));
    [1, 2].map(|node| Arc::new(network.link(node, Uuid::ZERO)) as _)
}

#[tokio::test(start_paused = true)]
async fn a_typed_call_returns_the_response_or_the_cause_of_its_failure() {
    const ADD: Rpc<Json<u8>, Json<u8>> = Rpc::new(Service::Usage, Lane::Bulk);
    const MISTYPED: Rpc<Json<u8>, Json<bool>> = Rpc::new(Service::Usage, Lane::Bulk);
    const TIMEOUT: Duration = Duration::from_secs(1);
    let [one, two] = memory_links();
    spawn_owned(ADD.serve(Some(two), 10, |step: u8, number| async move {
        if number == 0 {
            std::future::pending::<()>().await;
        }
        number.checked_add(step).ok_or_else(|| LinkError::lost("too large"))
    }));
    tokio::task::yield_now().await;
    assert_eq!(call(&one, 2, Lane::Control, Service::Usage, "5".into()).await.unwrap(), "15");
    let link = Some(&one);
    assert_eq!(ADD.call(link, 2, &5, TIMEOUT).await.unwrap(), 15);
    assert!(matches!(ADD.call(link, 2, &0, TIMEOUT).await, Err(LinkError::TimedOut)));
    assert!(matches!(ADD.call(link, 2, &255, TIMEOUT).await, Err(LinkError::Lost(_))));
    assert!(matches!(ADD.call(None, 2, &5, TIMEOUT).await, Err(LinkError::Lost(_))));
    assert!(matches!(MISTYPED.call(link, 2, &5, TIMEOUT).await, Err(LinkError::Frame(_))));
}

#[test]
#[should_panic(expected = "the service Health is served twice")]
fn a_service_has_one_server() {
    let [link, _] = memory_links();
    let _first = link.serve(Service::Health);
    link.serve(Service::Health);
}
