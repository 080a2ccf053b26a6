use strandline_settings::Profile;

use super::*;

const DAY: u64 = 86_400_000;

fn configs(text: &str) -> Configs {
    let pairs = text.split_whitespace().map(|pair| pair.split_once('=').unwrap());
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// Reads rules such as `segment.ms.min=1`.
fn stored(rules: &str) -> BTreeMap<String, TopicRule> {
    let mut stored = BTreeMap::<String, TopicRule>::new();
    for (key, value) in configs(rules) {
        let (name, part) = key.rsplit_once('.').unwrap();
        let rule = stored.entry(name.to_owned()).or_default();
        match part {
            "default" => rule.default = Some(value),
            "min" => rule.min = value.parse().ok(),
            "max" => rule.max = value.parse().ok(),
            "allowed" => rule.allowed = value.split('|').map(str::to_owned).collect(),
            _ => rule.is_forbidden = true,
        }
    }
    stored
}

/// The policy of a cluster with two brokers.
fn policy(rules: &str, retention: Option<u64>) -> TopicPolicy {
    let retention = retention.map(|ms| (ms, "the limit".to_owned()));
    TopicPolicy::new(&Settings::defaults(Profile::Server), ("p", stored(rules)), retention, 2)
}

#[test]
fn topics_want_three_replicas_from_level_10_unless_their_plan_has_another_number() {
    for (level, rules, expected) in [
        (9, "", false),
        (10, "", true),
        (10, "replication.factor.min=2", true),
        (10, "replication.factor.forbidden=true", true),
        (10, "replication.factor.default=3", true),
        (10, "replication.factor.default=1", false),
        (10, "replication.factor.max=2", false),
        (10, "replication.factor.allowed=1|5", false),
    ] {
        let (mut topology, settings) = (Topology::default(), Settings::defaults(Profile::Server));
        topology.level = level;
        let wants_three = replicas::apply_default(&topology, &settings, &mut stored(rules));
        assert_eq!(wants_three, expected, "level {level}: {rules}");
    }
}

#[test]
fn a_plan_overrules_the_values_that_brokers_add() {
    for (rule, expected) in
        [("max=2", true), ("max=1", false), ("default=1", false), ("forbidden=true", false)]
    {
        let policy = policy(&format!("min.insync.replicas.{rule}"), None);
        assert_eq!(policy.accepts_default("min.insync.replicas", "2"), expected, "{rule}");
    }
}

#[test]
fn a_plan_that_forbids_assignments_forbids_zones_unless_it_has_a_rule_for_them() {
    for (rules, zones, is_allowed) in [
        ("", "a", true),
        ("replica.assignment.forbidden=true", "a", false),
        ("replica.assignment.forbidden=true", "", true),
        ("replica.assignment.forbidden=true leader.zones.allowed=|a|b", "b,a", true),
        ("replica.assignment.forbidden=true leader.zones.allowed=|a|b", "", true),
    ] {
        let admitted =
            policy(rules, None).admit_configs(&mut configs(&format!("leader.zones={zones}")));
        assert_eq!(admitted.is_ok(), is_allowed, "{rules}: {admitted:?}");
    }
}

#[test]
fn violations_name_the_config_the_rule_and_the_plan() {
    let policy = policy(
        "segment.ms.min=600000 retention.bytes.max=1000 cleanup.policy.allowed=delete \
         unclean.leader.election.enable.forbidden=true local.retention.ms.max=5000",
        Some(DAY),
    );
    let cases = [
        ("segment.ms=1", "segment.ms=1 violates the rule segment.ms.min=600000 of plan `p`"),
        ("retention.bytes=-1", "retention.bytes.max=1000"),
        ("retention.ms=-1", "retention.ms=-1 violates the limit"),
        ("cleanup.policy=", "violates the limit"),
        ("cleanup.policy=delete,compact", "cleanup.policy.allowed=delete"),
        ("unclean.leader.election.enable=TRUE", "forbidden of plan `p`; leave it at false"),
        ("local.retention.ms=-2", "local.retention.ms.max=5000"),
    ];
    for (set, expected) in cases {
        let message = policy.admit_configs(&mut configs(set)).unwrap_err().0;
        assert!(message.contains(expected), "{set}: {message}");
        let mut conformed = configs(set);
        assert_eq!(policy.conform(&mut conformed).len(), 1, "{set}");
        policy.admit_configs(&mut conformed).unwrap();
    }
    let mut set = configs("unclean.leader.election.enable=false");
    policy.admit_configs(&mut set).unwrap();
    let expected = "unclean.leader.election.enable=false retention.ms=86400000 \
                    retention.bytes=1000 local.retention.ms=5000";
    assert_eq!(set, configs(expected));
}

#[test]
fn only_what_changes_is_checked_and_a_deleted_config_gets_its_default() {
    let policy = policy("segment.ms.min=600000 retention.ms.default=1000", Some(DAY));
    let changed = |after: &str| {
        let mut after = configs(after);
        policy.admit_change(&configs("segment.ms=1 retention.ms=-1"), &mut after).map(|()| after)
    };
    let unrelated = "segment.ms=1 retention.ms=-1 max.message.bytes=5";
    assert_eq!(changed(unrelated), Ok(configs(unrelated)));
    assert_eq!(changed(""), Ok(configs("retention.ms=1000")));
    assert!(changed("segment.ms=2 retention.ms=-1").is_err());
}

#[test]
fn partitions_and_replicas_have_rules_too() {
    let rules = "replication.factor.min=3 partitions.default=4 partitions.forbidden=true \
                 replica.assignment.forbidden=true";
    let policy = policy(rules, None);
    assert_eq!(
        (policy.default_partitions(), policy.default_replication_factor()),
        (Some(4), Some(2))
    );
    policy.check_partitions(4).unwrap();
    policy.check_replication_factor(2).unwrap();
    policy.admit_configs(&mut Configs::new()).unwrap();
    assert!(policy.check_partitions(5).is_err() && policy.check_replication_factor(1).is_err());
    assert!(policy.check_replica_assignment().is_err());
}
