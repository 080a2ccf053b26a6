//! Prints a file's descriptor as `.proto` text.
//!
//! Records name their message by its index, so the order of messages never changes. That includes
//! the messages which the compiler generates for maps and groups.

use std::collections::{BTreeMap, HashSet, VecDeque};
use std::fmt::{Display, Write as _};

use prost_reflect::prost_types::FieldDescriptorProto;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::{
    DynamicMessage, EnumDescriptor, ExtensionDescriptor, FieldDescriptor, FileDescriptor, Kind,
    MessageDescriptor, OneofDescriptor, ServiceDescriptor, Syntax, Value,
};

use super::compiler::WrittenTypes;

/// The end of a range that reaches `max`.
const FIELD_NUMBERS_END: u32 = 1 << 29;

struct Printer<'a> {
    out: String,
    depth: usize,
    syntax: Syntax,
    /// `None` for the normalized text, which has full type names, and sorts imports and fields.
    written: Option<&'a WrittenTypes>,
    maps: Maps,
}

/// How map fields are printed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Maps {
    Short,
    /// As a repeated field and the message of its entries.
    SpelledOut,
}

/// A field or an extension.
struct Declaration<'a> {
    full_name: &'a str,
    proto: &'a FieldDescriptorProto,
    kind: Kind,
    options: DynamicMessage,
}

/// The nested messages that are not printed yet. `None` stands for a generated one.
type Nested = VecDeque<Option<MessageDescriptor>>;

pub(super) fn print(file: &FileDescriptor, written: Option<&WrittenTypes>, maps: Maps) -> String {
    let mut printer =
        Printer { out: String::new(), depth: 0, syntax: file.syntax(), written, maps };
    printer.file(file);
    printer.out
}

impl Printer<'_> {
    fn line(&mut self, text: impl Display) {
        let _ = writeln!(self.out, "{:indent$}{text}", "", indent = 2 * self.depth);
    }

    /// Separates what follows by an empty line, unless it is the first in its block.
    fn paragraph(&mut self) {
        if !self.out.ends_with("{\n") && !self.out.ends_with("\n\n") {
            self.out.push('\n');
        }
    }

    fn lines(&mut self, lines: Vec<String>) {
        if !lines.is_empty() {
            self.paragraph();
            lines.iter().for_each(|line| self.line(line));
        }
    }

    fn block(&mut self, head: impl Display, body: impl FnOnce(&mut Self)) {
        self.line(format_args!("{head} {{"));
        self.depth += 1;
        body(self);
        self.depth -= 1;
        self.line('}');
    }

    fn options(&mut self, options: &DynamicMessage) {
        self.lines(assignments(options).iter().map(|of| format!("option {of};")).collect());
    }

    fn file(&mut self, file: &FileDescriptor) {
        let version = if self.syntax == Syntax::Proto3 { 3 } else { 2 };
        self.line(format_args!("syntax = \"proto{version}\";"));
        if !file.package_name().is_empty() {
            self.line(format_args!("package {};", file.package_name()));
        }
        let proto = file.file_descriptor_proto();
        let import = |(at, name): (i32, &String)| {
            let public = if proto.public_dependency.contains(&at) { "public " } else { "" };
            format!("import {public}{};", quoted(name.as_bytes()))
        };
        let mut imports: Vec<_> = (0..).zip(&proto.dependency).map(import).collect();
        if self.written.is_none() {
            imports.sort_unstable();
        }
        self.lines(imports);
        self.options(&file.options());
        self.paragraph();
        let extensions: Vec<_> = file.extensions().collect();
        let mut nested = declared(file.messages(), &[], &extensions, self.maps);
        self.definitions(&mut nested, file.enums(), &extensions);
        file.services().for_each(|service| self.service(&service));
    }

    fn definitions(
        &mut self,
        nested: &mut Nested,
        enums: impl Iterator<Item = EnumDescriptor>,
        extensions: &[ExtensionDescriptor],
    ) {
        for extension in extensions {
            if extension.is_group() {
                self.messages_before_generated(nested);
            }
            let head = format!("extend .{}", extension.containing_message().full_name());
            let declaration = Declaration {
                full_name: extension.full_name(),
                proto: extension.field_descriptor_proto(),
                kind: extension.kind(),
                options: extension.options(),
            };
            self.block(head, |this| this.field(&declaration));
        }
        while !nested.is_empty() {
            self.messages_before_generated(nested);
        }
        enums.for_each(|of| self.enumeration(&of));
    }

    /// Prints the nested messages up to the next generated one, whose field the caller prints.
    fn messages_before_generated(&mut self, nested: &mut Nested) {
        while let Some(Some(message)) = nested.pop_front() {
            self.block(format_args!("message {}", message.name()), |this| this.body(&message));
        }
    }

    fn body(&mut self, message: &MessageDescriptor) {
        let range = |range: std::ops::Range<u32>| match range.end {
            end if end == range.start + 1 => range.start.to_string(),
            FIELD_NUMBERS_END.. => format!("{} to max", range.start),
            end => format!("{} to {}", range.start, end.saturating_sub(1)),
        };
        let mut lines = reserved(message.reserved_ranges().map(range), message.reserved_names());
        lines.extend(message.extension_ranges().map(|of| format!("extensions {};", range(of))));
        self.lines(lines);
        self.options(&message.options());
        let fields = self.in_order(message.fields());
        let extensions: Vec<_> = message.child_extensions().collect();
        let mut nested = declared(message.child_messages(), &fields, &extensions, self.maps);
        let (mut plain, mut oneofs) = (Vec::new(), BTreeMap::<_, (_, Vec<_>)>::new());
        for field in fields {
            let Some(oneof) = field.containing_oneof().filter(|of| !of.is_synthetic()) else {
                plain.push(field);
                continue;
            };
            let position = oneof.path().last().copied();
            oneofs.entry(position).or_insert((oneof, Vec::new())).1.push(field);
        }
        if !plain.is_empty() {
            self.paragraph();
        }
        for field in &plain {
            if (field.is_map() && self.maps == Maps::Short) || field.is_group() {
                self.messages_before_generated(&mut nested);
            }
            self.member(field);
        }
        oneofs.values().for_each(|(oneof, fields)| self.oneof(oneof, fields, &mut nested));
        let has_messages = nested.iter().any(Option::is_some);
        if has_messages || message.child_enums().len() + extensions.len() > 0 {
            self.paragraph();
        }
        self.definitions(&mut nested, message.child_enums(), &extensions);
    }

    fn in_order(&self, fields: impl Iterator<Item = FieldDescriptor>) -> Vec<FieldDescriptor> {
        let mut fields: Vec<_> = fields.collect();
        match self.written {
            Some(_) => fields.sort_by_key(|field| field.path().last().copied()),
            None => fields.sort_by_key(FieldDescriptor::number),
        }
        fields
    }

    fn oneof(&mut self, oneof: &OneofDescriptor, fields: &[FieldDescriptor], nested: &mut Nested) {
        self.paragraph();
        for _ in fields.iter().filter(|field| field.is_group()) {
            self.messages_before_generated(nested);
        }
        self.block(format_args!("oneof {}", oneof.name()), |this| {
            this.options(&oneof.options());
            fields.iter().for_each(|field| this.member(field));
        });
    }

    fn member(&mut self, field: &FieldDescriptor) {
        self.field(&Declaration::of(field));
    }

    fn field(&mut self, field: &Declaration<'_>) {
        let Declaration { proto, kind, .. } = field;
        let label = match proto.label() {
            Label::Repeated => "repeated ",
            Label::Required => "required ",
            Label::Optional if proto.proto3_optional() => "optional ",
            Label::Optional if self.syntax == Syntax::Proto3 || proto.oneof_index.is_some() => "",
            Label::Optional => "optional ",
        };
        let rest = format!("= {}{}", proto.number(), bracketed(&field.assignments()));
        match kind {
            Kind::Message(group) if proto.r#type() == Type::Group => {
                let head = format!("{label}group {} {rest}", group.name());
                self.block(head, |this| this.body(group));
            }
            Kind::Message(entry) if entry.is_map_entry() && self.maps == Maps::Short => {
                let types: Vec<_> =
                    entry.fields().map(|of| self.type_name(&Declaration::of(&of))).collect();
                self.line(format_args!("map<{}> {} {rest};", types.join(", "), proto.name()));
            }
            _ => self.line(format!("{label}{} {} {rest};", self.type_name(field), proto.name())),
        }
    }

    fn type_name(&self, field: &Declaration<'_>) -> String {
        let written = self.written.and_then(|written| written.get(field.full_name));
        written.cloned().unwrap_or_else(|| match &field.kind {
            Kind::Message(_) | Kind::Enum(_) => format!(".{}", kind_name(&field.kind)),
            scalar => kind_name(scalar),
        })
    }

    fn enumeration(&mut self, enumeration: &EnumDescriptor) {
        self.block(format_args!("enum {}", enumeration.name()), |this| {
            let range = |range: std::ops::RangeInclusive<i32>| match range.into_inner() {
                (start, end) if start == end => start.to_string(),
                (start, end) => format!("{start} to {end}"),
            };
            let ranges = enumeration.reserved_ranges().map(range);
            this.lines(reserved(ranges, enumeration.reserved_names()));
            this.options(&enumeration.options());
            // The first value is the default, so they stay in their order.
            let mut values: Vec<_> = enumeration.values().collect();
            values.sort_by_key(|value| value.path().last().copied());
            let lines = values.iter().map(|value| {
                let options = bracketed(&assignments(&value.options()));
                format!("{} = {}{options};", value.name(), value.number())
            });
            this.lines(lines.collect());
        });
    }

    fn service(&mut self, service: &ServiceDescriptor) {
        self.block(format_args!("service {}", service.name()), |this| {
            this.options(&service.options());
            for method in service.methods() {
                let side = |is_stream, message: MessageDescriptor| {
                    format!("({}.{})", if is_stream { "stream " } else { "" }, message.full_name())
                };
                let input = side(method.is_client_streaming(), method.input());
                let output = side(method.is_server_streaming(), method.output());
                let head = format!("rpc {} {input} returns {output}", method.name());
                match assignments(&method.options()).is_empty() {
                    true => this.line(head + ";"),
                    false => this.block(head, |this| this.options(&method.options())),
                }
            }
        });
    }
}

impl<'a> Declaration<'a> {
    fn of(field: &'a FieldDescriptor) -> Self {
        let (full_name, proto) = (field.full_name(), field.field_descriptor_proto());
        Self { full_name, proto, kind: field.kind(), options: field.options() }
    }

    fn assignments(&self) -> Vec<String> {
        let mut all = assignments(&self.options);
        all.extend(self.proto.default_value.as_ref().map(|value| match self.kind {
            Kind::String => format!("default = {}", quoted(value.as_bytes())),
            // The descriptor has it with escapes.
            Kind::Bytes => format!("default = \"{value}\""),
            _ => format!("default = {value}"),
        }));
        let json_name = self.proto.json_name.as_ref().filter(|name| {
            self.proto.extendee.is_none() && **name != lower_camel_case(self.proto.name())
        });
        all.extend(json_name.map(|name| format!("json_name = {}", quoted(name.as_bytes()))));
        all
    }
}

/// The name of a type in `.proto` text, without a leading dot.
pub(super) fn kind_name(kind: &Kind) -> String {
    match kind {
        Kind::Message(message) => message.full_name().to_owned(),
        Kind::Enum(enumeration) => enumeration.full_name().to_owned(),
        scalar => format!("{scalar:?}").to_ascii_lowercase(),
    }
}

fn declared(
    messages: impl Iterator<Item = MessageDescriptor>,
    fields: &[FieldDescriptor],
    extensions: &[ExtensionDescriptor],
    maps: Maps,
) -> Nested {
    let groups = fields.iter().filter(|of| of.is_group()).map(FieldDescriptor::kind);
    let groups = groups.chain(extensions.iter().filter(|of| of.is_group()).map(|of| of.kind()));
    let groups: HashSet<String> = groups.map(|kind| kind_name(&kind)).collect();
    let is_declared = |of: &MessageDescriptor| {
        (!of.is_map_entry() || maps == Maps::SpelledOut) && !groups.contains(of.full_name())
    };
    messages.map(|message| Some(message).filter(is_declared)).collect()
}

fn reserved<'a>(
    ranges: impl Iterator<Item = String>,
    names: impl Iterator<Item = &'a str>,
) -> Vec<String> {
    let all = ranges.chain(names.map(|name| quoted(name.as_bytes())));
    all.map(|reserved| format!("reserved {reserved};")).collect()
}

/// Each option as `NAME = VALUE`.
fn assignments(options: &DynamicMessage) -> Vec<String> {
    let plain = options.fields().map(|(of, value)| (of.name().to_owned(), of.kind(), value));
    let custom =
        options.extensions().map(|(of, v)| (format!("({})", of.full_name()), of.kind(), v));
    let mut all = Vec::new();
    for (name, kind, value) in plain.chain(custom) {
        all.extend(items(value).iter().map(|value| format!("{name} = {}", literal(&kind, value))));
    }
    all
}

fn items(value: &Value) -> &[Value] {
    value.as_list().unwrap_or_else(|| std::slice::from_ref(value))
}

fn literal(kind: &Kind, value: &Value) -> String {
    match value {
        Value::String(text) => quoted(text.as_bytes()),
        Value::Bytes(bytes) => quoted(bytes),
        Value::EnumNumber(number) => {
            let named = kind.as_enum().and_then(|of| of.get_value(*number));
            named.map_or_else(|| number.to_string(), |value| value.name().to_owned())
        }
        Value::Message(message) => aggregate(message),
        other => other.to_string(),
    }
}

/// The library's text format has the entries of maps in a random order.
fn aggregate(message: &DynamicMessage) -> String {
    let plain = message.fields().map(|(of, value)| (of.name().to_owned(), of.kind(), value));
    let custom =
        message.extensions().map(|(of, v)| (format!("[{}]", of.full_name()), of.kind(), v));
    let mut parts = Vec::new();
    for (name, kind, value) in plain.chain(custom) {
        let Some((map, entry)) = value.as_map().zip(kind.as_message()) else {
            parts.extend(items(value).iter().map(|of| format!("{name}: {}", literal(&kind, of))));
            continue;
        };
        let of_values = entry.map_entry_value_field().kind();
        for (key, value) in map.iter().collect::<BTreeMap<_, _>>() {
            let (key, value) = (literal(&kind, &key.clone().into()), literal(&of_values, value));
            parts.push(format!("{name}: {{ key: {key}, value: {value} }}"));
        }
    }
    format!("{{ {} }}", parts.join(", "))
}

fn bracketed(assignments: &[String]) -> String {
    if assignments.is_empty() { String::new() } else { format!(" [{}]", assignments.join(", ")) }
}

fn quoted(bytes: &[u8]) -> String {
    let mut out = String::from('"');
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            let _ = match character {
                '"' | '\\' => write!(out, "\\{character}"),
                '\n' => write!(out, "\\n"),
                ..' ' | '\x7f' => write!(out, "\\{:03o}", u32::from(character)),
                _ => write!(out, "{character}"),
            };
        }
        out.extend(chunk.invalid().iter().map(|byte| format!("\\{byte:03o}")));
    }
    out + "\""
}

/// The JSON name that a field has by default.
fn lower_camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let mut out = words.next().unwrap_or_default().to_owned();
    for word in words {
        let mut characters = word.chars();
        out.extend(characters.next().map(|first| first.to_ascii_uppercase()));
        out.extend(characters);
    }
    out
}
