//! The schema registry.

use super::Image;
use super::limits::LIMITS;
use crate::image::Limit;
use crate::image::schemas::split_subject;
use crate::outcome::{Outcome, Refusal, Reply};
use crate::records::{ChangeSchemas, SubjectVersion};

/// The size of all registries together. It belongs to level 4 (I12).
pub const SCHEMA_BYTES_MAX: usize = 512 << 20;

impl Image {
    /// A compare-and-set: the proposer has checked the change against the revision before it.
    pub(crate) fn change_schemas(&mut self, command: &ChangeSchemas) -> Outcome {
        self.check_schemas(command)?;
        self.tables.change_registries(|registries| registries.change(command));
        Ok(Reply::Done)
    }

    fn check_schemas(&self, command: &ChangeSchemas) -> Result<(), Refusal> {
        let (registries, tenant) = (self.tables.registries(), &*command.tenant);
        let schemas = registries.of(tenant);
        if command.revision != schemas.revision() + 1 {
            return Err(Refusal::SchemaConflict);
        }
        let has_schema = |version: &SubjectVersion| {
            let context = split_subject(&version.subject).0;
            version.id < 0
                || schemas.schema(context, version.id).is_some()
                || command.schemas.iter().any(|of| (&*of.context, of.id) == (context, version.id))
        };
        if !command.versions.iter().all(has_schema) {
            return Err(Refusal::Malformed);
        }
        if !command.versions.is_empty() || !command.settings.is_empty() {
            self.topology.check_not_deleted(tenant)?;
        }
        let (added, bytes) = schemas.growth(command);
        self.topology.check_limit(tenant, Limit::Schemas, schemas.count(), added)?;
        let own_max = LIMITS.of_tenant(tenant, SCHEMA_BYTES_MAX) as u64;
        let fits = registries.bytes() + bytes <= SCHEMA_BYTES_MAX as u64
            && schemas.bytes() + bytes <= own_max;
        if bytes == 0 || fits { Ok(()) } else { Err(Refusal::LimitExceeded) }
    }
}

#[cfg(test)]
mod tests {
    //! Goal: snapshots, replicas and restores agree with the registry that they come from. Method:
    //! random histories of changes.

    use proptest::prelude::*;

    use super::*;
    use crate::Command;
    use crate::controller::{
        SchemaChanges, clone_schemas, follow_schemas, restore_schemas, skip_schema_ids,
    };
    use crate::image::schemas::{DEFAULT_CONTEXT, Schemas, SettingKind, Version};
    use crate::records::{RaftMembership, SchemaRecord, SchemaReference};
    use crate::snapshot::{Capture, encode, read_snapshot};

    /// The kind of a change, its subject, and its version.
    type Step = (u8, u8, i32);

    fn play(image: &mut Image, steps: &[Step]) {
        for &(kind, subject, number) in steps {
            let (registries, subject) = (image.tables.registries(), format!("s{subject}"));
            let mut changes = SchemaChanges::new("", registries.of(""));
            let next = registries.next_id("", DEFAULT_CONTEXT).unwrap();
            match kind {
                0 => changes.remove(&subject, number),
                1 => changes.set(
                    SettingKind::Config,
                    &subject,
                    vec![b'1'; number as usize - 1].into(),
                ),
                _ => {
                    let id = if kind == 2 { (next - 1).max(1) } else { next };
                    let schema =
                        SchemaRecord { context: DEFAULT_CONTEXT.into(), id, ..Default::default() };
                    let version = Version { id, is_deleted: kind == 3, timestamp: 0 };
                    changes.put((&subject, number), version, &schema.with_text(&id.to_string()));
                }
            }
            apply(image, changes.finish().into_iter().map(Command::from).collect());
        }
    }

    fn apply(image: &mut Image, commands: Vec<Command>) {
        for command in commands {
            let Command::ChangeSchemas(command) = command else { panic!("{command:?}") };
            image.change_schemas(&command).unwrap();
            assert_eq!(image.change_schemas(&command), Err(Refusal::SchemaConflict));
        }
    }

    fn copy(image: &Image) -> Image {
        let bytes = encode(&Capture::take(image, None, None, RaftMembership::default()));
        read_snapshot(std::io::Cursor::new(bytes), "test".as_ref()).unwrap().1
    }

    fn listed(schemas: &Schemas) -> Vec<(String, i32, String)> {
        let all = schemas.subjects().flat_map(|(name, all)| all.iter().map(move |of| (name, of)));
        let live = all.filter(|(_, (_, version))| !version.is_deleted);
        live.map(|(name, (n, of))| (name.to_owned(), *n, schemas.schema_of(name, of).text()))
            .collect()
    }

    #[test]
    fn a_kept_topic_keeps_what_its_schemas_reference() {
        let mut image = Image::default();
        let mut changes = SchemaChanges::new("", &Schemas::default());
        for (id, subject, referenced) in [
            (1, "base", None),
            (2, "common", Some("base")),
            (3, "k-value", Some("common")),
            (4, "other", None),
        ] {
            let reference =
                |of: &str| SchemaReference { name: of.into(), subject: of.into(), version: 1 };
            let references = referenced.map(reference).into_iter().collect();
            let schema = SchemaRecord {
                context: DEFAULT_CONTEXT.into(),
                id,
                references,
                ..Default::default()
            };
            changes.put(
                (subject, 1),
                Version { id, is_deleted: false, timestamp: 0 },
                &schema.with_text(""),
            );
        }
        apply(&mut image, changes.finish().into_iter().map(Command::from).collect());
        let own = image.tables.registries();
        apply(&mut image, restore_schemas("", own.of(""), &Schemas::default(), &["k".to_owned()]));
        let left =
            listed(image.tables.registries().of("")).into_iter().map(|(subject, ..)| subject);
        assert_eq!(left.collect::<Vec<_>>(), ["base", "common", "k-value"]);
    }

    /// Replaces all versions by a chain of three, each with number 1 and a new id.
    fn register_chain(image: &mut Image, topic: &str) {
        let registries = image.tables.registries();
        let mut changes = SchemaChanges::new("", registries.of(""));
        for (subject, versions) in registries.of("").subjects() {
            versions.keys().for_each(|number| changes.remove(subject, *number));
        }
        let (first, mut references) =
            (registries.next_id("", DEFAULT_CONTEXT).unwrap(), Vec::new());
        for (id, subject) in (first..).zip(["base", "common", &format!("{topic}-value")]) {
            let context = DEFAULT_CONTEXT.into();
            let schema = SchemaRecord { context, id, references, ..Default::default() };
            let version = Version { id, is_deleted: false, timestamp: 0 };
            changes.put((subject, 1), version, &schema.with_text(""));
            references =
                vec![SchemaReference { subject: subject.into(), version: 1, ..Default::default() }];
        }
        apply(image, changes.finish().into_iter().map(Command::from).collect());
    }

    /// A schema's id, and those that its references lead to.
    fn chain(schemas: &Schemas, id: i32) -> Vec<i32> {
        let references = schemas.schema(DEFAULT_CONTEXT, id).unwrap().references.iter();
        let inner =
            references.flat_map(|of| chain(schemas, schemas.versions(&of.subject)[&of.version].id));
        std::iter::once(id).chain(inner).collect()
    }

    #[test]
    fn an_id_keeps_its_references_when_version_numbers_were_reused() {
        for is_clone in [false, true] {
            let mut image = Image::default();
            register_chain(&mut image, "old");
            let former = image.tables.registries();
            register_chain(&mut image, "new");
            let own = image.tables.registries();
            let commands = match is_clone {
                true => clone_schemas(("", own.of("")), former.of(""), ("old", "copy")),
                false => restore_schemas("", own.of(""), former.of(""), &["new".to_owned()]),
            };
            apply(&mut image, commands);
            let merged = image.tables.registries();
            assert_eq!([3, 6].map(|id| chain(merged.of(""), id)), [[3, 2, 1], [6, 5, 4]]);
        }
    }

    fn steps() -> impl Strategy<Value = Vec<Step>> {
        prop::collection::vec((0..6_u8, 0..3_u8, 1..4), 0..16)
    }

    proptest! {
        #[test]
        fn copies_and_restores_have_the_same_subjects(before in steps(), after in steps()) {
            let mut image = Image::default();
            play(&mut image, &before);
            let (mut restored, mut replica) = (copy(&image), copy(&image));
            let former = restored.tables.registries();
            prop_assert_eq!(former.of(""), &image.tables.registries().of("").clone());
            play(&mut image, &after);
            let newest = image.tables.registries();

            apply(&mut replica, follow_schemas(&former, &newest));
            prop_assert_eq!(listed(replica.tables.registries().of("")), listed(newest.of("")));
            prop_assert!(follow_schemas(&replica.tables.registries(), &newest).is_empty());

            apply(&mut image, restore_schemas("", newest.of(""), former.of(""), &[]));
            let back = image.tables.registries().of("").clone();
            prop_assert_eq!(listed(&back), listed(former.of("")));
            prop_assert!(restore_schemas("", &back, former.of(""), &[]).is_empty());
            prop_assert!(newest.of("").schemas().all(|of| back.schema(DEFAULT_CONTEXT, of.id).is_some()));

            apply(&mut restored, skip_schema_ids(&former, &newest, 1).into_iter().map(Command::from).collect());
            let next = |image: &Image, tenant| image.tables.registries().next_id(tenant, DEFAULT_CONTEXT);
            prop_assert!(next(&restored, "") > next(&image, "") && next(&restored, "new") > Some(1));
        }
    }
}
