//! Draws the faults of a history. Each seed uses only some kinds, so that rare pairs meet often.

use std::time::Duration;

use strandline_transport::NodeId;

use super::faults::Fault;
use super::random::{self, millis, one_in, pick};

/// Draws faults that begin together, for a victim and the other nodes.
pub(crate) type Kind = fn(NodeId, &[NodeId]) -> Vec<Fault>;

const KINDS: &[Kind] = &[
    |node, _| vec![Fault::Kill(node)],
    |node, _| vec![Fault::PowerCut(node)],
    |node, others| some_of(others).into_iter().chain([node]).map(Fault::PowerCut).collect(),
    |node, _| vec![Fault::Stop(node)],
    |node, _| vec![Fault::OlderDisk(node)],
    |node, _| vec![Fault::LostDisk(node)],
    |node, _| vec![Fault::Pause(node)],
    |node, others| cut(&[node], others),
    |node, others| cut(&[node], &[pick(others)]),
    |node, others| cut(&[node], &some_of(others)),
    |node, others| {
        let (mut with, without): (Vec<_>, Vec<_>) = others.iter().partition(|_| one_in(3));
        with.push(node);
        cut(&with, &without)
    },
    |node, others| {
        let nodes = [&[node], others].concat();
        let pairs = nodes.iter().flat_map(|a| nodes.iter().map(move |b| (*a, *b)));
        pairs.filter(|(a, b)| a < b && one_in(2)).flat_map(|(a, b)| cut(&[a], &[b])).collect()
    },
    |node, others| one_way(node, others, Fault::Cut),
    |node, others| one_way(node, others, Fault::WrongAddress),
    |node, _| vec![Fault::Firewall(node)],
    |node, others| {
        let delay = Duration::from_millis(pick(&[40, 200, 600, 1_500]));
        some_of(others).into_iter().map(|other| Fault::Delay(node, other, delay)).collect()
    },
    |node, _| vec![Fault::SlowDisk(node, Duration::from_millis(pick(&[40, 300, 2_000])))],
    |node, _| vec![Fault::HungDisk(node)],
    |node, _| vec![Fault::StallingDisk(node)],
    |node, _| vec![Fault::FullDisk(node)],
    |node, _| {
        let ms = pick(&[60_000, 3_600_000, 400 * 86_400_000]);
        vec![Fault::WrongClock(node, random::range(-ms..=ms))]
    },
    |_, _| vec![Fault::Idle],
];

/// What only whole nodes notice.
pub(crate) const NODE_KINDS: &[Kind] = &[
    |node, others| some_of(others).into_iter().map(|it| Fault::BlockedPort(node, it)).collect(),
    |node, _| vec![Fault::NarrowLink(node, pick(&[100, 2_000]))],
    |node, others| {
        let delay = Duration::from_millis(pick(&[300, 3_000, 20_000]));
        one_or_all(node, others).map(|node| Fault::SlowStore(node, delay)).collect()
    },
    |node, others| one_or_all(node, others).map(Fault::SilentStore).collect(),
    |node, others| {
        let percent = pick(&[20, 100]);
        one_or_all(node, others).map(|node| Fault::FailingStore(node, percent)).collect()
    },
];

const CALM: Duration = Duration::from_secs(25);

/// At least one of them.
fn some_of(nodes: &[NodeId]) -> Vec<NodeId> {
    let certain = pick(nodes);
    nodes.iter().copied().filter(|node| *node == certain || one_in(2)).collect()
}

fn one_or_all(node: NodeId, others: &[NodeId]) -> impl Iterator<Item = NodeId> {
    let others = if one_in(2) { others } else { &[] };
    others.iter().copied().chain([node])
}

fn cut(these: &[NodeId], those: &[NodeId]) -> Vec<Fault> {
    let pairs = these.iter().flat_map(|a| those.iter().map(|b| (*a, *b)));
    pairs.flat_map(|(a, b)| [Fault::Cut(a, b), Fault::Cut(b, a)]).collect()
}

fn one_way(node: NodeId, others: &[NodeId], fault: fn(NodeId, NodeId) -> Fault) -> Vec<Fault> {
    let is_outgoing = one_in(2);
    let directed = |other| if is_outgoing { fault(node, other) } else { fault(other, node) };
    some_of(others).into_iter().map(directed).collect()
}

pub(crate) struct Schedule {
    kinds: Vec<Kind>,
    pause_ms_max: u64,
    duration_ms_max: u64,
}

impl Schedule {
    pub(crate) fn draw(more: &[Kind]) -> Self {
        let all = [KINDS, more].concat();
        let (certain, rarity) = (pick(&all), pick(&[1, 2, 4, 6]));
        let kinds = all.into_iter().filter(|_| one_in(rarity)).chain([certain]).collect();
        Self {
            kinds,
            duration_ms_max: pick(&[10_000, 60_000, 120_000]),
            pause_ms_max: pick(&[2_000, 4_000, 8_000]),
        }
    }

    /// Processes end within moments of each other, while disks and links are slow.
    pub(crate) fn of_restarts() -> Self {
        let slow_disk: Kind = |node, _| vec![Fault::SlowDisk(node, Duration::from_millis(300))];
        let kinds = vec![KINDS[0], KINDS[0], KINDS[1], slow_disk];
        Self { kinds, pause_ms_max: 1_000, duration_ms_max: 100 }
    }

    /// The same kinds, at shorter intervals and for shorter times.
    pub(crate) fn denser(self) -> Self {
        Self { pause_ms_max: pick(&[1_000, 3_000]), duration_ms_max: 5_000, ..self }
    }

    /// The time until the next faults. Some begin while the nodes still react to the last ones, and
    /// some leave the time to show that the nodes are stuck.
    pub(crate) fn pause(&self) -> Duration {
        match random::range(0..12) {
            0..3 => millis(0..300),
            3 if self.duration_ms_max >= 10_000 => CALM,
            _ => millis(0..self.pause_ms_max),
        }
    }

    /// The next faults and how long they last. They hit `victim`, or else any node.
    pub(crate) fn next(&self, nodes: &[NodeId], victim: Option<NodeId>) -> (Vec<Fault>, Duration) {
        let victim = victim.unwrap_or_else(|| pick(nodes));
        let others: Vec<_> = nodes.iter().copied().filter(|node| *node != victim).collect();
        let faults = pick(&self.kinds)(victim, &others);
        let longest_ms = match faults[..] {
            [Fault::Idle] => 20 * self.duration_ms_max.min(10_000),
            [Fault::SlowDisk(..) | Fault::StallingDisk(_) | Fault::NarrowLink(..)] => {
                self.duration_ms_max.max(15_000)
            }
            _ => pick(&[300, 3_000, 10_000, u64::MAX]).min(self.duration_ms_max),
        };
        (faults, millis(1..longest_ms))
    }
}
