//! Whether one Protobuf schema can read the data of another. Messages correspond by their names,
//! and fields by their numbers.

use std::collections::HashSet;

use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor, OneofDescriptor, Syntax};

use super::Protobuf;
use super::printer::kind_name;
use crate::Issue;
use crate::compatibility::ISSUES_MAX;

#[derive(Default)]
struct Check {
    /// The writer's messages that are not compared yet.
    pending: Vec<MessageDescriptor>,
    seen: HashSet<String>,
    issues: Vec<Issue>,
}

impl Protobuf {
    pub(crate) fn issues_reading(&self, writer: &Self) -> Vec<Issue> {
        let (package, written) = (self.file.package_name(), writer.file.package_name());
        if package != written {
            let detail = format!("the package is `{package}` instead of `{written}`");
            return vec![Issue::new("PACKAGE_CHANGED", "", detail)];
        }
        let mut check = Check::default();
        writer.file.messages().for_each(|message| check.add(message));
        check.pending.reverse();
        while let Some(written) = check.pending.pop()
            && check.issues.len() < ISSUES_MAX
        {
            let is_own = written.parent_file() == writer.file;
            let found = self.file.parent_pool().get_message_by_name(written.full_name());
            match found.filter(|found| !is_own || found.parent_file() == self.file) {
                Some(reader) => check.message(&reader, &written),
                None => {
                    check.report("MESSAGE_REMOVED", written.full_name(), "the message is missing")
                }
            }
        }
        check.issues
    }
}

impl Check {
    fn add(&mut self, written: MessageDescriptor) {
        if !written.is_map_entry() && self.seen.insert(written.full_name().to_owned()) {
            self.pending.push(written);
        }
    }

    fn report(&mut self, rule: &'static str, place: &str, detail: impl std::fmt::Display) {
        self.issues.push(Issue::new(rule, place, detail));
    }

    fn message(&mut self, reader: &MessageDescriptor, writer: &MessageDescriptor) {
        writer.child_messages().for_each(|nested| self.add(nested));
        for written in writer.fields() {
            match reader.get_field(written.number()) {
                Some(field) => self.field(&field, &written, field.full_name()),
                None if written.is_required() => {
                    let detail = "the reader lacks this required field";
                    self.report("REQUIRED_FIELD_REMOVED", written.full_name(), detail);
                }
                None => {}
            }
        }
        for field in reader.fields().filter(FieldDescriptor::is_required) {
            if writer.get_field(field.number()).is_none() {
                let detail = "the data lacks this required field";
                self.report("REQUIRED_FIELD_ADDED", field.full_name(), detail);
            }
        }
        for oneof in reader.oneofs().filter(|oneof| !oneof.is_synthetic()) {
            self.oneof(&oneof, writer);
        }
    }

    fn oneof(&mut self, oneof: &OneofDescriptor, writer: &MessageDescriptor) {
        let moved = || oneof.fields().filter_map(|field| writer.get_field(field.number()));
        let own = |field: FieldDescriptor| field.containing_oneof().filter(|of| !of.is_synthetic());
        let same_name = writer.oneofs().find(|of| !of.is_synthetic() && of.name() == oneof.name());
        // A oneof that was renamed is known by its fields.
        let Some(former) = same_name.or_else(|| moved().find_map(own)) else {
            if moved().count() > 1 {
                let detail = "the data can have several fields of this oneof";
                self.report("MULTIPLE_FIELDS_MOVED_TO_ONEOF", oneof.full_name(), detail);
            }
            return;
        };
        for field in moved().filter(|field| field.containing_oneof().as_ref() != Some(&former)) {
            let detail = format!("the data can have it beside a field of `{}`", oneof.name());
            self.report("FIELD_MOVED_TO_EXISTING_ONEOF", field.full_name(), detail);
        }
        for field in former.fields() {
            if oneof.parent_message().get_field(field.number()).is_none() {
                let detail = format!("the oneof `{}` lacks this field", oneof.name());
                self.report("ONEOF_FIELD_REMOVED", field.full_name(), detail);
            }
        }
    }

    fn field(&mut self, field: &FieldDescriptor, written: &FieldDescriptor, place: &str) {
        let (kind, former) = (field.kind(), written.kind());
        let mismatch = || format!("{} cannot be read as {}", kind_name(&former), kind_name(&kind));
        match (&kind, &former) {
            // A map and a list of entries have the same encoding.
            (Kind::Message(entry), Kind::Message(old))
                if entry.is_map_entry() || old.is_map_entry() =>
            {
                let pairs = [1, 2].map(|number| entry.get_field(number).zip(old.get_field(number)));
                let is_repeated = |of: &FieldDescriptor| of.is_map() || of.is_list();
                if pairs.iter().any(Option::is_none) || !is_repeated(field) || !is_repeated(written)
                {
                    return self.report("FIELD_NAMED_TYPE_CHANGED", place, mismatch());
                }
                pairs.iter().flatten().for_each(|(field, old)| self.field(field, old, place));
            }
            (Kind::Message(message), Kind::Message(old)) => {
                match message.full_name() == old.full_name()
                    && field.is_group() == written.is_group()
                {
                    true => self.add(old.clone()),
                    false => self.report("FIELD_NAMED_TYPE_CHANGED", place, mismatch()),
                }
            }
            (Kind::Message(_), _) | (_, Kind::Message(_)) => {
                self.report("FIELD_KIND_CHANGED", place, mismatch());
            }
            _ if family(&kind) != family(&former) => {
                self.report("FIELD_SCALAR_KIND_CHANGED", place, mismatch());
            }
            (Kind::String | Kind::Bytes, _) => {}
            _ => {
                let labels = explicit_label(field).zip(explicit_label(written));
                if let Some((label, former)) = labels.filter(|(label, former)| label != former) {
                    let detail = format!("a number that is {former} cannot be read as {label}");
                    self.report("FIELD_NUMERIC_LABEL_CHANGED", place, detail);
                }
            }
        }
    }
}

/// A type that stands for all types with the same encoding.
fn family(kind: &Kind) -> Kind {
    match kind {
        Kind::Int64 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => Kind::Int32,
        Kind::Sint64 => Kind::Sint32,
        Kind::Sfixed32 => Kind::Fixed32,
        Kind::Sfixed64 => Kind::Fixed64,
        Kind::Bytes => Kind::String,
        other => other.clone(),
    }
}

/// The label that the text of a field has.
fn explicit_label(field: &FieldDescriptor) -> Option<&'static str> {
    let is_optional = match field.containing_oneof() {
        Some(oneof) => oneof.is_synthetic(),
        None => field.parent_file().syntax() == Syntax::Proto2,
    };
    let labels = [
        (field.is_list(), "repeated"),
        (field.is_required(), "required"),
        (is_optional, "optional"),
    ];
    let label = labels.into_iter().find(|(has, _)| *has).map(|(_, label)| label);
    label.filter(|_| !field.parent_message().is_map_entry())
}
