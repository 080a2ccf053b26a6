//! `leader.replication.throttled.replicas` and `follower.replication.throttled.replicas`.

/// Replicas of a topic whose replication is throttled.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ThrottledReplicas {
    all: bool,
    /// Partition and broker.
    some: Vec<(i32, i32)>,
}

impl ThrottledReplicas {
    /// From a checked setting.
    pub(super) fn new(items: &[String]) -> Self {
        let pair = |item: &String| {
            let (partition, broker) = item.split_once(':')?;
            Some((partition.parse().ok()?, broker.parse().ok()?))
        };
        Self {
            all: items.iter().any(|item| item == "*"),
            some: items.iter().filter_map(pair).collect(),
        }
    }

    pub fn contains(&self, partition: i32, broker: i32) -> bool {
        self.all || self.some.contains(&(partition, broker))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_are_listed_or_all_meant() {
        let replicas = |text: &str| {
            let items: Vec<String> = text.split(',').map(str::to_owned).collect();
            ThrottledReplicas::new(&items)
        };
        let some = replicas("0:1,12:2");
        assert!(some.contains(0, 1) && some.contains(12, 2) && !some.contains(0, 2));
        assert!(replicas("*").contains(7, 7) && !replicas("").contains(0, 0));
    }
}
