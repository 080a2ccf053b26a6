//! How complete a restore point, a restore, a clone or an undeleted topic is.

use std::fmt::Display;

use crate::shape::{choices, objects};

choices! {
    /// Why records are not in a copy.
    enum GapKind {
        /// They should be in the bucket, and are not. The command fails.
        Lost = "lost",
        /// It is not known whether records are missing or wrong. The command fails.
        Uncertain = "uncertain",
        /// The topic is not tiered, or its uploads are paused, so they were never promised.
        NotUploaded = "not_uploaded",
    }
}

objects! {
    /// What a restore point, or a copy from the bucket, lacks. It is complete if all its gaps
    /// are of the kind `not_uploaded`.
    struct CopyOutcome {
        /// What it lacks.
        gaps: Vec<Gap>,
    }

    /// Records that are not in a copy.
    struct Gap {
        /// Why they are not.
        kind: GapKind,
        /// Their topic, if that is known.
        topic: Option<String>,
        /// The number of their offsets, if that is known.
        offsets: Option<i64>,
        /// The same for people.
        detail: String,
    }
}

impl CopyOutcome {
    /// Adds records that the store should have. Nothing is added for zero offsets.
    pub fn add_lost(&mut self, topic: &str, offsets: i64) {
        let detail = format!("Missing: {offsets} offsets of {topic} are not in the object store");
        self.add_counted(GapKind::Lost, topic, offsets, detail);
    }

    /// Adds records that were never promised. Nothing is added for zero offsets.
    pub fn add_not_uploaded(&mut self, topic: &str, offsets: i64) {
        let detail = format!(
            "Left out: {offsets} offsets of {topic}, which is not tiered or whose uploads were paused"
        );
        self.add_counted(GapKind::NotUploaded, topic, offsets, detail);
    }

    /// Adds a gap whose size is not known.
    pub fn add(&mut self, kind: GapKind, topic: Option<&str>, detail: impl Display) {
        let (topic, detail) = (topic.map(str::to_owned), detail.to_string());
        self.gaps.push(Gap { kind, topic, offsets: None, detail });
    }

    fn add_counted(&mut self, kind: GapKind, topic: &str, offsets: i64, detail: String) {
        if offsets > 0 {
            let (topic, offsets) = (Some(topic.to_owned()), Some(offsets));
            self.gaps.push(Gap { kind, topic, offsets, detail });
        }
    }

    pub fn has(&self, kind: GapKind) -> bool {
        self.gaps.iter().any(|gap| gap.kind == kind)
    }

    /// The sentence with which a command fails, without its period. `None` if the `copy`, such as
    /// "clone", has all records that were promised.
    pub fn failure(&self, copy: &str) -> Option<String> {
        match (self.has(GapKind::Lost), self.has(GapKind::Uncertain)) {
            (true, _) => Some(format!("The {copy} is incomplete")),
            (false, true) => Some(format!("The {copy} may be incomplete")),
            (false, false) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_records_that_were_promised_fail_a_copy() {
        let mut outcome = CopyOutcome::default();
        outcome.add_lost("orders", 0);
        outcome.add_not_uploaded("scratch", 5);
        assert_eq!((outcome.gaps.len(), outcome.failure("clone")), (1, None));
        outcome.add(GapKind::Uncertain, None, "a point is damaged");
        assert_eq!(outcome.failure("clone").unwrap(), "The clone may be incomplete");
        outcome.add_lost("orders", 1);
        assert_eq!(outcome.failure("clone").unwrap(), "The clone is incomplete");
    }
}
