//! Idempotent producers whose next request comes much later, when leaders have changed, brokers have
//! restarted and their batches have left the disks.

use std::time::Duration;

use strandline_client::ACKS_ALL;
use strandline_protocol::ErrorCode::{NotEnoughReplicas, NotLeaderOrFollower};
use strandline_protocol::situation;
use tokio::time::sleep;

use super::producers::{PRODUCE_VERSION, identify};
use super::{Clients, To, expect_refusal, refusal};
use crate::cluster::node_id;
use crate::simulator::random::{self, pick};

/// How often, and at which interval, a producer checks whether its broker has become the leader.
const POLLS_MAX: u32 = 100;
const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// I17: writes one batch with each new producer id, and repeats the batches of former ids.
pub(super) async fn repeat_old_batches(clients: Clients) {
    let (session, mut written) = (clients.connect().await, Vec::new());
    let places: Vec<_> = clients.plan.topics[0].places().collect();
    loop {
        clients.pause_writer().await;
        if random::range(0..=written.len()) == 0 {
            let batch =
                clients.batch(pick(&places), identify(&clients, &session).await, &mut 0, None);
            let write = || clients.produce(&session, &batch, None, PRODUCE_VERSION);
            session.persist("a write", write).await;
            written.push(batch);
        }
        let batch = &written[random::range(0..written.len())];
        session
            .persist("a repeated write", || clients.produce(&session, batch, None, PRODUCE_VERSION))
            .await;
    }
}

/// A broker that has refused a producer's first batch must not take the second one instead, although
/// its log would accept any sequence from an unknown producer (ADR 0036).
pub(super) async fn overtake_refused_batches(clients: Clients) {
    let session = clients.connect().await;
    loop {
        clients.pause_writer().await;
        let (place, identity) = (pick(&clients.plan.places()), identify(&clients, &session).await);
        let Some(registered) = clients.insight.registration(place) else { continue };
        let node = node_id(pick(&registered.replicas));
        let replica = clients.insight.follow(node, place);
        if replica().is_none_or(|it| it.takes_appends()) {
            continue;
        }
        let mut sequence = 0;
        let first = clients.batch(place, identity, &mut sequence, None);
        let sent =
            session.send_batch(To::Broker(node), &first, ACKS_ALL, None, PRODUCE_VERSION).await;
        let code = sent.as_ref().err().and_then(refusal);
        // A leader that is deposed after the append answers in the same way.
        let is_unknown = || replica().is_some_and(|it| !it.log().knows_producer(identity.0));
        if !matches!(code, Some(NotLeaderOrFollower | NotEnoughReplicas)) || !is_unknown() {
            continue;
        }
        for _ in 0..POLLS_MAX {
            sleep(POLL_INTERVAL).await;
            if replica().is_none_or(|it| it.takes_appends()) {
                break;
            }
        }
        if replica().is_some_and(|it| it.takes_appends()) && is_unknown() && !clients.is_ending() {
            situation::reached("a batch follows a refused first one");
            let second = clients.batch(place, identity, &mut sequence, None);
            let sent = session
                .send_batch(To::Broker(node), &second, ACKS_ALL, None, PRODUCE_VERSION)
                .await;
            // A broker forgets its refusals when it restarts.
            if replica().is_some() {
                expect_refusal(format_args!("a batch after a refused one in {place:?}"), &sent);
            }
        }
    }
}
