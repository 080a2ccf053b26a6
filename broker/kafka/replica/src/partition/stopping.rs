//! A partition stops on this broker when an operation would have broken an invariant. It neither
//! leads nor follows until the broker is restarted, so its log stays as it is.

use strandline_protocol::invariant::Violation;

use super::Partition;

impl Partition {
    /// The [`Applier`](crate::Applier) then gives its leadership to another replica.
    pub fn stop(&self, violation: Violation) {
        let (topic, partition) = (&*self.topic.label(), self.topic_partition);
        if self.violation.get().is_none() {
            tracing::error!(topic, %partition, %violation,
                "stopped a partition on this broker, because an invariant does not hold");
        }
        self.violation.get_or_init(|| Box::new(violation));
        self.resign();
        self.wakers.elected.push(partition);
    }

    /// Why it has stopped, if it has.
    pub fn violation(&self) -> Option<&Violation> {
        self.violation.get().map(|violation| &**violation)
    }
}
