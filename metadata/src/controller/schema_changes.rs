//! Builds the commands that change a schema registry, and those that restored clusters and
//! read-only replicas need.

use std::collections::BTreeSet;

use bytes::Bytes;

use crate::command::Command;
use crate::image::schemas::{
    ALL, Registries, Schemas, SettingKind, Version, row_bytes, schema_bytes,
};
use crate::records::{ChangeSchemas, SchemaRecord, SchemaSetting, SubjectVersion, UsedSchemaId};

/// A command takes no more rows once it has this many bytes.
const COMMAND_BYTES: u64 = 256 << 10;

/// The ids that are left out for another cluster, which may have used them: the former life of a
/// restored cluster, or the source of a link.
const ID_GAP: i32 = 1_000_000;

/// Changes of one registry, as commands that must be proposed in order.
#[derive(Debug)]
pub struct SchemaChanges {
    tenant: String,
    revision: i64,
    commands: Vec<ChangeSchemas>,
    /// Of the last command.
    bytes: u64,
}

impl SchemaChanges {
    /// The commands are refused unless the registry is still as in `schemas`.
    pub fn new(tenant: &str, schemas: &Schemas) -> Self {
        Self {
            tenant: tenant.to_owned(),
            revision: schemas.revision(),
            commands: Vec::new(),
            bytes: 0,
        }
    }

    /// Adds or replaces a version.
    pub fn put(&mut self, (subject, number): (&str, i32), version: Version, schema: &SchemaRecord) {
        let command = self.command(schema_bytes(schema) + row_bytes(subject.len()));
        let is_same = |of: &SchemaRecord| (&of.context, of.id) == (&schema.context, schema.id);
        if !command.schemas.iter().any(is_same) {
            command.schemas.push(schema.clone());
        }
        command.versions.push(row(subject, number, version));
    }

    /// Soft-deletes a version that exists, or undoes that.
    pub fn set_deleted(
        &mut self,
        (subject, number): (&str, i32),
        version: Version,
        is_deleted: bool,
    ) {
        let row = row(subject, number, Version { is_deleted, ..version });
        self.command(row_bytes(subject.len())).versions.push(row);
    }

    /// Deletes a version permanently.
    pub fn remove(&mut self, subject: &str, number: i32) {
        let row = SubjectVersion {
            subject: subject.into(),
            version: number,
            id: -1,
            ..Default::default()
        };
        self.command(row_bytes(subject.len())).versions.push(row);
    }

    /// An empty value removes the setting.
    pub fn set(&mut self, kind: SettingKind, name: &str, value: Bytes) {
        self.set_by_number(kind as i8, name, value);
    }

    /// Keeps new schemas of a context from getting `id` or a lower one.
    pub fn use_id(&mut self, context: &str, id: i32) {
        let used = UsedSchemaId { context: context.into(), id };
        self.command(row_bytes(context.len())).used_ids.push(used);
    }

    /// Keeps new schemas far above the highest id of another registry that is still in use.
    pub fn stay_above(&mut self, schemas: &Schemas, foreign_id: i32) {
        if schemas.used_id(ALL) < foreign_id.saturating_add(ID_GAP / 2) {
            self.use_id(ALL, foreign_id.saturating_add(ID_GAP));
        }
    }

    /// The commands; none if nothing changes.
    pub fn finish(self) -> Vec<ChangeSchemas> {
        self.commands
    }

    pub(super) fn into_commands(self) -> Vec<Command> {
        self.commands.into_iter().map(Command::from).collect()
    }

    fn set_by_number(&mut self, kind: i8, name: &str, value: Bytes) {
        let command = self.command(row_bytes(name.len() + value.len()));
        command.settings.push(SchemaSetting { kind, name: name.into(), value });
    }

    /// The command that takes a row of `bytes`.
    fn command(&mut self, bytes: u64) -> &mut ChangeSchemas {
        if self.commands.is_empty() || self.bytes + bytes > COMMAND_BYTES {
            (self.revision, self.bytes) = (self.revision + 1, 0);
            let (tenant, revision) = (self.tenant.as_str().into(), self.revision);
            self.commands.push(ChangeSchemas { tenant, revision, ..ChangeSchemas::default() });
        }
        self.bytes += bytes;
        self.commands.last_mut().expect("one was added if there was none")
    }

    /// Adds what `wanted` has and `own` lacks, and removes the other settings.
    pub(super) fn add_missing(&mut self, own: &Schemas, wanted: &Schemas) {
        for (subject, versions) in wanted.subjects() {
            for (number, version) in versions {
                let (has, schema) =
                    (own.versions(subject).get(number), wanted.schema_of(subject, version));
                if has != Some(version) || own.schema_of(subject, version) != schema {
                    self.put((subject, *number), *version, schema);
                }
            }
        }
        let (has, wants) = (own.all_settings(), wanted.all_settings());
        for key in has.keys().chain(wants.keys()).collect::<BTreeSet<_>>() {
            if has.get(key) != wants.get(key) {
                self.set_by_number(key.0, &key.1, wants.get(key).cloned().unwrap_or_default());
            }
        }
        for (context, id) in wanted.used_ids().filter(|(context, id)| own.used_id(context) < *id) {
            self.use_id(context, id);
        }
    }
}

/// The records of a snapshot.
pub(crate) fn schema_records(tenant: &str, schemas: &Schemas) -> Vec<ChangeSchemas> {
    let mut changes = SchemaChanges::new(tenant, schemas);
    changes.command(0);
    changes.add_missing(&Schemas::default(), schemas);
    let mut records = changes.finish();
    records.iter_mut().for_each(|record| record.revision = schemas.revision());
    records
}

/// The commands after which `own` has the schemas of `original`.
pub fn follow_schemas(own: &Registries, original: &Registries) -> Vec<Command> {
    let mut commands = Vec::new();
    for tenant in own.tenants().chain(original.tenants()).collect::<BTreeSet<_>>() {
        let (own, wanted) = (own.of(tenant), original.of(tenant));
        let mut changes = SchemaChanges::new(tenant, own);
        changes.add_missing(own, wanted);
        for (subject, versions) in own.subjects() {
            let gone = versions.keys().filter(|of| !wanted.versions(subject).contains_key(of));
            gone.for_each(|number| changes.remove(subject, *number));
        }
        commands.extend(changes.into_commands());
    }
    commands
}

/// The commands after which a cluster that has returned to the earlier state `own` uses no id
/// again. `newest` is the last known state of the cluster, and `lives` have begun since that one.
pub fn skip_schema_ids(own: &Registries, newest: &Registries, lives: i32) -> Vec<ChangeSchemas> {
    let tenants: BTreeSet<_> = own.tenants().chain(newest.tenants()).chain([ALL]).collect();
    let skip = |tenant| {
        let highest = own.highest_id(tenant).max(newest.highest_id(tenant));
        let mut changes = SchemaChanges::new(tenant, own.of(tenant));
        changes.use_id(ALL, highest.saturating_add(ID_GAP.saturating_mul(lives.max(1))));
        changes.finish()
    };
    tenants.into_iter().flat_map(skip).collect()
}

fn row(subject: &str, number: i32, version: Version) -> SubjectVersion {
    let Version { id, is_deleted: deleted, timestamp } = version;
    SubjectVersion { subject: subject.into(), version: number, id, deleted, timestamp }
}
