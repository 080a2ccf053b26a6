//! Tests of individual responses of the state machine. Properties of longer sequences are tested in
//! `coordinator/tests/protocols.rs`.

use std::collections::BTreeMap;
use std::time::Duration;

use regex::Regex;
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::{StrBytes, Uuid};

use super::topics::SubscribedTopic;
use super::*;
use crate::group::{Answer, Effect, Token};

struct OneTopic;

impl Topics for OneTopic {
    fn version(&self) -> u64 {
        1
    }

    fn find(&self, name: &str) -> Option<SubscribedTopic> {
        (name == "t").then(|| SubscribedTopic {
            id: Uuid([1; 16]),
            partitions: 4,
            racks: Vec::new(),
        })
    }

    fn name(&self, _: &Uuid) -> Option<StrBytes> {
        Some("t".into())
    }

    fn matching(&self, pattern: &Regex) -> Vec<StrBytes> {
        ["t"].into_iter().filter(|name| pattern.is_match(name)).map(StrBytes::from).collect()
    }
}

fn group() -> ModernGroup {
    let session_timeout = Duration::from_secs(45);
    let kind = GroupKind::Consumer;
    let options = ModernOptions { kind, max_size: 3, downgrades: true, session_timeout };
    ModernGroup::new("g".into(), options, 0)
}

fn request(member: &str, epoch: i32) -> HeartbeatRequest {
    let joins = epoch == 0;
    HeartbeatRequest {
        token: Token(0),
        member_id: member.into(),
        member_epoch: epoch,
        instance_id: None,
        rack_id: None,
        client_id: "client".into(),
        client_host: "/127.0.0.1".into(),
        principal: "User:ANONYMOUS".into(),
        rebalance_timeout: joins.then_some(Duration::from_secs(60)),
        topic_names: joins.then(|| vec!["t".into()]),
        topic_regex: None,
        server_assignor: None,
        owned: joins.then(Partitions::default),
    }
}

fn send(group: &mut ModernGroup, now: u64, request: &HeartbeatRequest) -> (HeartbeatAnswer, bool) {
    let mut effects = Vec::new();
    group.heartbeat(Duration::from_secs(now), request, &OneTopic, &mut effects);
    let persists = effects.iter().any(|effect| matches!(effect, Effect::Persist));
    match effects.pop() {
        Some(Effect::Reply(_, Answer::Heartbeat(answer))) => (answer, persists),
        other => panic!("{other:?}"),
    }
}

fn refusal(answer: &HeartbeatAnswer) -> Option<ErrorCode> {
    answer.refused.as_ref().map(|refused| refused.code)
}

#[test]
fn a_lost_response_is_answered_again_and_plain_heartbeats_write_nothing() {
    let mut group = group();
    let (joined, persists) = send(&mut group, 0, &request("a", 0));
    assert_eq!((joined.member_epoch, persists), (1, true));
    let all = joined.assignment.unwrap();
    assert_eq!(all.len(), 4);
    group.take_change(0);
    let (plain, persists) = send(&mut group, 1, &request("a", 1));
    assert_eq!((plain.assignment, persists), (None, false));
    send(&mut group, 2, &request("b", 0));
    // `a` gives partitions back; the response with its new epoch is lost.
    let (revoking, _) = send(&mut group, 3, &request("a", 1));
    let kept = revoking.assignment.unwrap();
    assert_eq!((revoking.member_epoch, kept.len()), (1, 2));
    let owning = |epoch| HeartbeatRequest { owned: Some(kept.clone()), ..request("a", epoch) };
    assert_eq!(send(&mut group, 4, &owning(1)).0.member_epoch, 2);
    assert_eq!(send(&mut group, 5, &owning(1)).0.member_epoch, 2);
    let greedy = HeartbeatRequest { owned: Some(all), ..request("a", 1) };
    assert_eq!(refusal(&send(&mut group, 6, &greedy).0), Some(ErrorCode::FencedMemberEpoch));
    assert_eq!(refusal(&send(&mut group, 6, &owning(7)).0), Some(ErrorCode::FencedMemberEpoch));
}

#[test]
fn a_static_member_returns_to_its_partitions() {
    let fixed =
        |id, epoch| HeartbeatRequest { instance_id: Some("i".into()), ..request(id, epoch) };
    let mut group = group();
    send(&mut group, 0, &request("other", 0));
    send(&mut group, 0, &fixed("a", 0));
    let (early, _) = send(&mut group, 1, &fixed("b", 0));
    assert_eq!(refusal(&early), Some(ErrorCode::UnreleasedInstanceId));
    let before = group.members["a"].target.clone();
    let epoch = group.epoch();
    assert_eq!(refusal(&send(&mut group, 2, &fixed("a", LEFT_STATIC)).0), None);
    assert_eq!(refusal(&send(&mut group, 3, &fixed("b", 0)).0), None);
    assert_eq!((&group.members["b"].target, group.epoch()), (&before, epoch), "nothing moves");
    let (fenced, _) = send(&mut group, 4, &fixed("a", epoch));
    assert_eq!(refusal(&fenced), Some(ErrorCode::FencedInstanceId));
}

#[test]
fn refusals_have_kafkas_codes() {
    let mut group = group();
    let regex = |pattern: &str| HeartbeatRequest {
        topic_names: None,
        topic_regex: Some(pattern.into()),
        ..request("r", 0)
    };
    let (answer, persists) = send(&mut group, 0, &regex("("));
    assert_eq!((refusal(&answer), persists), (Some(ErrorCode::InvalidRegularExpression), false));
    assert_eq!(send(&mut group, 0, &regex("[t]")).0.assignment.unwrap().len(), 4);
    let (unknown, _) = send(&mut group, 0, &request("x", 3));
    assert_eq!(refusal(&unknown), Some(ErrorCode::UnknownMemberId));
    for member in ["a", "b"] {
        send(&mut group, 0, &request(member, 0));
    }
    let (full, _) = send(&mut group, 0, &request("c", 0));
    assert_eq!(refusal(&full), Some(ErrorCode::GroupMaxSizeReached));
}

#[test]
fn reads_of_offsets_need_the_current_epoch() {
    let mut group = group();
    assert_eq!(group.validate_epoch("", -1), Ok(()));
    send(&mut group, 0, &request("a", 0));
    let cases: BTreeMap<_, _> = BTreeMap::from([
        (("a", 1), Ok(())),
        (("a", 0), Err(ErrorCode::StaleMemberEpoch)),
        (("b", 1), Err(ErrorCode::UnknownMemberId)),
        (("", -1), Err(ErrorCode::UnknownMemberId)),
    ]);
    for ((member, epoch), expected) in cases {
        assert_eq!(group.validate_epoch(member, epoch), expected, "{member} {epoch}");
    }
}

#[test]
fn silent_members_and_those_that_keep_partitions_expire() {
    let mut group = group();
    send(&mut group, 0, &request("a", 0));
    send(&mut group, 0, &request("b", 0));
    send(&mut group, 1, &request("a", 1));
    for now in [20, 40, 60] {
        // It is alive, but gives nothing back.
        send(&mut group, now, &request("a", 1));
        send(&mut group, now, &request("b", 2));
    }
    let mut effects = Vec::new();
    group.wake(Duration::from_secs(61), &OneTopic, &mut effects);
    assert_eq!(group.members().map(|m| &*m.member_id).collect::<Vec<_>>(), ["b"]);
    group.wake(Duration::from_secs(200), &OneTopic, &mut effects);
    assert!(group.is_empty() && group.wake_at().is_none());
}

#[test]
fn members_of_a_share_group_read_the_same_partitions() {
    let mut group = group();
    group.options.kind = GroupKind::Share;
    for member in ["a", "b", "c"] {
        send(&mut group, 0, &request(member, 0));
    }
    let total: usize = group.members().map(|member| member.target.len()).sum();
    assert_eq!(total, 8, "each partition has two members");
    let (answer, _) = send(&mut group, 1, &request("a", 1));
    assert_eq!((answer.member_epoch, answer.assignment.map(|a| a.len())), (3, Some(3)));
    assert_eq!(group.validate_epoch("a", 3), Err(ErrorCode::GroupIdNotFound));
}
