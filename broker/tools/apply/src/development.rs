//! Adapts the file of a production cluster to the brokers of `strandline dev`.

use std::num::NonZeroU8;

use crate::Declaration;

/// What a development cluster offers.
#[derive(Debug, Clone, Copy)]
pub struct Development {
    pub brokers: NonZeroU8,
    pub has_acls: bool,
    pub has_tenants: bool,
}

impl Development {
    /// Changes only what this cluster would refuse, and returns a message for each kind of change.
    /// Brokers themselves limit `min.insync.replicas` and the replicas that a plan requires.
    pub fn adapt(self, file: &mut Declaration) -> Vec<String> {
        let sections = &mut file.sections;
        let mut notes = Vec::new();
        let mut lowered = 0;
        for topic in sections.topics.iter_mut().flat_map(|topics| topics.values_mut()) {
            if topic.replication_factor > Some(self.brokers) {
                topic.replication_factor = Some(self.brokers);
                lowered += 1;
            }
        }
        if lowered > 0 {
            notes.push(format!(
                "replication_factor is lowered to {} for {lowered} of its topics; --nodes starts more brokers",
                self.brokers
            ));
        }
        if sections.acls.take_if(|acls| !self.has_acls && !acls.is_empty()).is_some() {
            notes.push("its ACLs are left out, so everything is allowed; they need --set authorizer.class.name=acl".to_owned());
        }
        if sections.tenants.take_if(|tenants| !self.has_tenants && !tenants.is_empty()).is_some() {
            notes.push("its tenants are left out; they need --set tenant.users=true".to_owned());
        }
        notes.iter().map(|note| format!("{}: {note}", file.place(None))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_the_cluster_lacks_is_adapted() {
        let text = "topics: {a: {replication_factor: 3}, b: {replication_factor: 1}, c: {}}\n\
                    acls: [{user: a, allow: [read], resource: topic, name: a}]\ntenants: {acme: {}}";
        for (brokers, is_secured, notes) in [(1, false, 3), (2, true, 1), (3, true, 0)] {
            let mut file = Declaration::parse("f".as_ref(), text).unwrap();
            let brokers = NonZeroU8::new(brokers).unwrap();
            let cluster = Development { brokers, has_acls: is_secured, has_tenants: is_secured };
            assert_eq!(cluster.adapt(&mut file).len(), notes);
            let topics = file.sections.topics.unwrap();
            let factors: Vec<_> = topics.iter().map(|it| it.value.replication_factor).collect();
            assert_eq!(factors, [Some(brokers), Some(NonZeroU8::MIN), None]);
            assert_eq!(
                [file.sections.acls.is_some(), file.sections.tenants.is_some()],
                [is_secured; 2]
            );
        }
    }
}
