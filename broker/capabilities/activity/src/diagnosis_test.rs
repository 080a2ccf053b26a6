//! Each incident gives its own cause and no other, and healthy groups give none.

use strandline_admin_api::types::Throttle;

use super::*;
use crate::track::tests::sampled;

const NOW_MS: i64 = 1_000_000;

fn member(client: &str) -> Participant {
    Participant {
        id: format!("{client}-1"),
        client: client.to_owned(),
        host: "10.0.0.1".to_owned(),
    }
}

/// The member `good` keeps up with partition 0, and `suspect` reads partition 1 as `at` says.
fn group(at: impl Fn(i64) -> (Option<i64>, i64)) -> Evidence {
    let tracks = [sampled(60, |second| (Some(100 * second), 100 * second + 300)), sampled(60, at)];
    let partition = |(track, index): (Track, i32)| PartitionEvidence {
        topic: "orders".to_owned(),
        partition: index,
        track,
        is_read: true,
        owner: index.try_into().ok(),
        last_stable_offset: track.end,
        transaction: None,
        hold: None,
    };
    Evidence {
        now_ms: NOW_MS,
        members: vec![member("good"), member("suspect")],
        partitions: tracks.into_iter().zip(0..).map(partition).collect(),
        ..Evidence::default()
    }
}

fn healthy() -> Evidence {
    // It commits every 30 s, as Kafka Streams does.
    group(|second| (Some((second - 1).max(0) / 30 * 3_000), 100 * second))
}

fn event(seconds_ago: i64, cause: RebalanceCause, client: &str) -> Rebalance {
    let (at_ms, member) = (NOW_MS - 1_000 * seconds_ago, Some(member(client)));
    Rebalance { at_ms, cause, member, duration_ms: Some(10), ..Rebalance::default() }
}

fn found(evidence: &Evidence) -> Vec<(Cause, String)> {
    let name = |finding: Finding| finding.member.map(|member| member.client).unwrap_or_default();
    diagnose(evidence).into_iter().map(|finding| (finding.cause, name(finding))).collect()
}

fn of_suspect(cause: Cause) -> Vec<(Cause, String)> {
    vec![(cause, "suspect".to_owned())]
}

#[test]
fn healthy_and_idle_members_are_no_finding() {
    assert_eq!(found(&healthy()), []);
    assert_eq!(found(&group(|_| (Some(5), 5))), []);
    assert_eq!(found(&group(|_| (None, 0))), []);
}

#[test]
fn a_lasting_wait_for_a_key_names_its_offset_in_place_of_a_slow_member() {
    let mut evidence = group(|second| (Some(5 * second), 100 * second));
    let brief = HeldPartition { offset: 300, waiting: 4, age_ms: 50, ..HeldPartition::default() };
    evidence.partitions[1].hold = Some(brief.clone());
    assert_eq!(found(&evidence), of_suspect(Cause::SlowMember));
    let full = HeldPartition { is_window_full: true, ..brief.clone() };
    for hold in [HeldPartition { age_ms: 20_000, ..brief }, full] {
        evidence.partitions[1].hold = Some(hold);
        assert_eq!(found(&evidence), [(Cause::HeldPartition, String::new())]);
        assert!(diagnose(&evidence)[0].advice.contains("--from-offset 300 "));
    }
    let lasting = HeldPartition { age_ms: 20_000, waiting: 4, ..HeldPartition::default() };
    let delayed = HeldPartition { delay_ms: 9_000, ..lasting.clone() };
    let dead = HeldPartition { is_dead_letter: true, ..lasting };
    for (hold, cause) in [(delayed, "share.release.delay.ms"), (dead, "dead-letter queue")] {
        evidence.partitions[1].hold = Some(hold);
        assert!(diagnose(&evidence)[0].advice.contains(cause));
    }
}

#[test]
fn a_member_that_falls_behind_is_slow_unless_a_quota_explains_it() {
    let mut evidence = group(|second| (Some(5 * second), 100 * second));
    assert_eq!(found(&evidence), of_suspect(Cause::SlowMember));
    let throttle = Some(Throttle { request: "Fetch".to_owned(), pause_ms: 900 });
    for client_id in ["suspect", "of-another-group"] {
        let (client_id, host, throttle) = (client_id.into(), "10.0.0.1".into(), throttle.clone());
        evidence.throttled.push(ConnectedClient { client_id, host, throttle, ..<_>::default() });
    }
    assert_eq!(found(&evidence), of_suspect(Cause::Quota));
}

#[test]
fn a_stalled_offset_is_stuck_unless_a_transaction_explains_it() {
    let mut evidence = group(|second| (Some(7), 10 + second));
    assert_eq!(found(&evidence), of_suspect(Cause::StuckPartition));
    // Short transactions are always open somewhere near the end.
    evidence.partitions[1].last_stable_offset = Some(65);
    assert_eq!(found(&evidence), of_suspect(Cause::StuckPartition));
    evidence.partitions[1].last_stable_offset = Some(8);
    assert_eq!(found(&evidence), [(Cause::OpenTransaction, String::new())]);
}

#[test]
fn commits_without_members_are_healthy_unless_the_members_have_just_left() {
    let mut evidence = Evidence { members: Vec::new(), ..healthy() };
    evidence.partitions.iter_mut().for_each(|of| (of.is_read, of.owner) = (false, None));
    assert_eq!(found(&evidence), []);
    evidence.rebalances.push(event(5, RebalanceCause::Left, "good"));
    assert_eq!(found(&evidence), [(Cause::NoConsumer, String::new())]);
}

#[test]
fn an_offset_beyond_the_end_is_reported() {
    assert_eq!(found(&group(|_| (Some(5_000), 2))), [(Cause::OffsetOutOfRange, String::new())]);
}

#[test]
fn an_old_transaction_is_no_finding_for_a_group_that_reads_past_it() {
    let mut evidence = healthy();
    let (age, timeout) = (Duration::from_secs(500), Duration::from_secs(900));
    evidence.partitions[1].transaction =
        Some(OpenTransaction { transactional_id: None, age, timeout });
    evidence.partitions[1].last_stable_offset = Some(3);
    assert_eq!(found(&evidence), []);
}

#[test]
fn only_repeated_recent_returns_are_flapping() {
    use RebalanceCause::{Joined, Left};
    let with = |ago, causes: [RebalanceCause; 6]| {
        let rebalances = causes.map(|cause| event(ago, cause, "suspect")).into();
        found(&Evidence { rebalances, ..healthy() })
    };
    let returns = [Joined, Left, Joined, Left, Joined, Left];
    assert_eq!(with(10, returns), of_suspect(Cause::FlappingMember));
    assert_eq!(with(400, returns), []);
    // A deployment stops and starts three members with one client id.
    assert_eq!(with(10, [Joined, Joined, Joined, Left, Left, Left]), []);
}

#[test]
fn a_rebalance_names_the_member_that_it_waits_for() {
    let with = |awaited_ms| {
        let joined = event(20, RebalanceCause::Joined, "new");
        let awaited = Some(member("suspect"));
        let rebalances = vec![Rebalance { duration_ms: None, awaited, awaited_ms, ..joined }];
        found(&Evidence { rebalances, ..healthy() })
    };
    assert_eq!(with(20_000), of_suspect(Cause::BlockedRebalance));
    assert_eq!(with(3_000), []);
}

#[test]
fn waiting_records_without_a_member_are_named_unless_somebody_commits() {
    let mut evidence = group(|second| (Some(7), 10 + second));
    (evidence.partitions[1].is_read, evidence.partitions[1].owner) = (false, None);
    evidence.rebalances.push(event(1, RebalanceCause::Joined, "suspect"));
    assert_eq!(found(&evidence), []);
    evidence.rebalances.clear();
    assert_eq!(found(&evidence), [(Cause::NoConsumer, String::new())]);
    evidence.partitions[1].track = evidence.partitions[0].track;
    assert_eq!(found(&evidence), []);
}
