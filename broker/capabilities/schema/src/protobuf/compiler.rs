//! Turns the text or the descriptor of a file, with its imports, into descriptors.

use std::collections::HashMap;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use prost::Message as _;
use prost_reflect::prost_types::{DescriptorProto, EnumDescriptorProto, FileDescriptorProto};
use prost_reflect::{
    DescriptorError, DescriptorPool, DynamicMessage, FileDescriptor, ReflectMessage as _, Value,
};

use super::indexes::{Counting, NOTICE, is_disputed};
use super::printer::{Maps, print};
use super::{Protobuf, built_in};
use crate::error::refuse;
use crate::limits::Names;
use crate::schema::{Texts, in_reference};
use crate::{Error, Result, Source};

/// The name of the file of a schema itself.
const OWN_NAME: &str = "default";

const META: &str = "confluent/meta.proto";

/// The brackets that may be open, and the parts that a name may have. The libraries recurse for
/// each of them in the values and names of options.
const NESTING_MAX: usize = 40;

/// The types of fields as they were written, by the full names of the fields.
pub(super) type WrittenTypes = HashMap<String, String>;

impl Protobuf {
    pub(crate) fn parse(text: &str, references: &[Source]) -> Result<(Self, Texts, Names)> {
        let (mut imports, mut names) = (DescriptorPool::new(), Names::default());
        for source in references {
            if imports.get_file_by_name(&source.name).is_none() {
                add(&mut imports, &source.name, &source.text, &mut names)
                    .map_err(in_reference(source))?;
            }
        }
        let mut imported_names = names.clone();
        let Added { mut file, written, spells_out_maps } =
            add(&mut imports.clone(), OWN_NAME, text, &mut names)?;
        let is_disputed = is_disputed(&file);
        let maps = if is_disputed && spells_out_maps { Maps::SpelledOut } else { Maps::Short };
        let mut canonical = print(&file, Some(&written), maps);
        if canonical != text.strip_suffix(NOTICE).unwrap_or(text) {
            // Only that text is stored, so it must be valid too.
            file = add(&mut imports, OWN_NAME, &canonical, &mut imported_names)?.file;
        }
        let mut normalized = print(&file, None, Maps::Short);
        let is_either =
            is_disputed && maps == Maps::Short && text != canonical && text != normalized;
        let identity = is_disputed.then(|| print(&file, None, maps));
        if is_disputed {
            normalized += NOTICE;
            canonical += if maps == Maps::Short { NOTICE } else { "" };
        }
        let counting = if is_either { Counting::Either } else { Counting::WithEntries };
        Ok((Self { file, counting }, Texts { canonical, normalized, identity }, names))
    }
}

struct Added {
    file: FileDescriptor,
    written: WrittenTypes,
    /// Whether the source has the entries of its maps as messages.
    spells_out_maps: bool,
}

fn add(pool: &mut DescriptorPool, name: &str, text: &str, names: &mut Names) -> Result<Added> {
    let (mut written, mut spells_out_maps) = (WrittenTypes::new(), true);
    let added = match descriptor(text)? {
        Some(mut message) => {
            message.set_field_by_name("name", Value::String(name.to_owned()));
            message.clear_field_by_name("source_code_info");
            let file: FileDescriptorProto = message.transcode_to().map_err(Error::new)?;
            count_names(&file, names)?;
            add_built_in(pool, &file.dependency)?;
            // From bytes, because the typed descriptor drops custom options.
            pool.decode_file_descriptor_proto(&message.encode_to_vec()[..])
        }
        None => {
            let mut file = syntax_tree(name, text)?;
            count_names(&file, names)?;
            add_built_in(pool, &file.dependency)?;
            collect_types(file.package(), &file.message_type, &mut written);
            spells_out_maps = file.message_type.iter().any(has_written_entry);
            let mut added = pool.add_file_descriptor_proto(file.clone());
            // Kafka Connect uses these options without importing them.
            if added.is_err()
                && text.contains("confluent.")
                && !file.dependency.contains(&META.into())
            {
                file.dependency.push(META.into());
                add_built_in(pool, &file.dependency)?;
                added = pool.add_file_descriptor_proto(file);
            }
            added.map_err(|error| error.with_source_code(text))
        }
    };
    added.map_err(|error| located(&error))?;
    let file = pool.get_file_by_name(name).ok_or_else(|| Error::new("the file has no name"))?;
    Ok(Added { file, written, spells_out_maps })
}

/// The library keeps the full name of every definition, which begins with that of its scope.
fn count_names(file: &FileDescriptorProto, names: &mut Names) -> Result<()> {
    let package = file.package().len();
    for service in &file.service {
        names.count((package + service.name().len()) * (1 + service.method.len()))?;
    }
    count_scope(package, file.extension.len(), (&file.message_type, &file.enum_type), names)
}

/// `scope` is the length of the name of a package or a message, which has `fields` besides its types.
fn count_scope(
    scope: usize,
    fields: usize,
    (messages, enums): (&[DescriptorProto], &[EnumDescriptorProto]),
    names: &mut Names,
) -> Result<()> {
    let symbols: usize = enums.iter().map(|declared| declared.value.len()).sum();
    names.count(scope * (fields + messages.len() + enums.len() + symbols))?;
    messages.iter().try_for_each(|message| {
        let fields = message.field.len() + message.extension.len() + message.oneof_decl.len();
        let types = (&message.nested_type[..], &message.enum_type[..]);
        count_scope(scope + 1 + message.name().len(), fields, types, names)
    })
}

/// The parser leaves the options that are in the text uninterpreted, unlike those that it adds.
fn has_written_entry(message: &DescriptorProto) -> bool {
    let options = message.options.iter().flat_map(|options| &options.uninterpreted_option);
    options.flat_map(|option| &option.name).any(|name| name.name_part == "map_entry")
        || message.nested_type.iter().any(has_written_entry)
}

fn add_built_in(pool: &mut DescriptorPool, imports: &[String]) -> Result<()> {
    for name in imports {
        if pool.get_file_by_name(name).is_some() {
            continue;
        }
        if let Some(text) = built_in::text(name) {
            add(pool, name, &text, &mut Names::default())?;
        } else if let Some(file) = DescriptorPool::global().get_file_by_name(name) {
            let file = file.file_descriptor_proto();
            add_built_in(pool, &file.dependency)?;
            pool.add_file_descriptor_proto(file.clone()).map_err(Error::new)?;
        } else {
            refuse!("the schema imports `{name}`, but has no reference with this name");
        }
    }
    Ok(())
}

/// `None` unless the text is base64, which the text of a file never is.
fn descriptor(text: &str) -> Result<Option<DynamicMessage>> {
    let Ok(bytes) = BASE64_STANDARD.decode(text.trim()) else { return Ok(None) };
    let Ok(message) =
        DynamicMessage::decode(FileDescriptorProto::default().descriptor(), &bytes[..])
    else {
        return Ok(None);
    };
    if has_uninterpreted_option(&message) {
        refuse!("the descriptor has uninterpreted options; compile it, or send the text");
    }
    Ok(Some(message))
}

fn has_uninterpreted_option(message: &DynamicMessage) -> bool {
    message.fields().any(|(field, value)| {
        let values = value.as_list().unwrap_or_else(|| std::slice::from_ref(value));
        field.name() == "uninterpreted_option"
            || values.iter().filter_map(Value::as_message).any(has_uninterpreted_option)
    })
}

fn syntax_tree(name: &str, text: &str) -> Result<FileDescriptorProto> {
    check_nesting(text)?;
    protox_parse::parse(name, text).map_err(|error| {
        let is_edition = |span: &std::ops::Range<usize>| text.get(span.clone()) == Some("edition");
        match error.span() {
            Some(span) if is_edition(&span) => {
                at(text, span.start, "editions are not supported; use the syntax proto2 or proto3")
            }
            span => at(text, span.map_or(text.len(), |span| span.start), error),
        }
    })
}

fn check_nesting(text: &str) -> Result<()> {
    let (mut open, mut dots, mut rest) = (0_usize, 0, text.as_bytes());
    while let [first, after @ ..] = rest {
        let skipped = match (first, after) {
            (b'/', [b'/', ..]) => after.iter().position(|byte| *byte == b'\n'),
            (b'/', [b'*', inside @ ..]) => {
                inside.windows(2).position(|pair| pair == b"*/").map(|end| end + 3)
            }
            (b'"' | b'\'', _) => string_length(*first, after),
            _ => Some(0),
        };
        match first {
            b'{' | b'[' | b'<' => (open, dots) = (open + 1, 0),
            b'}' | b']' | b'>' => open = open.saturating_sub(1),
            b';' | b'=' | b',' | b':' => dots = 0,
            b'.' => dots += 1,
            _ => {}
        }
        if open > NESTING_MAX || dots > NESTING_MAX {
            let problem = format!("the schema is nested more than {NESTING_MAX} levels deep");
            return Err(at(text, text.len() - rest.len(), problem));
        }
        rest = &after[skipped.unwrap_or(after.len())..];
    }
    Ok(())
}

/// The length of the rest of a string, which ends with its quote or with its line.
fn string_length(quote: u8, rest: &[u8]) -> Option<usize> {
    let mut is_escaped = false;
    let end = rest.iter().position(|byte| {
        let is_end = (*byte == quote && !is_escaped) || *byte == b'\n';
        is_escaped = *byte == b'\\' && !is_escaped;
        is_end
    });
    end.map(|end| end + 1)
}

fn collect_types(scope: &str, messages: &[DescriptorProto], written: &mut WrittenTypes) {
    for message in messages {
        let name = format!("{scope}.{}", message.name());
        let name = name.trim_start_matches('.');
        for field in &message.field {
            if let Some(type_name) = &field.type_name {
                written.insert(format!("{name}.{}", field.name()), type_name.clone());
            }
        }
        collect_types(name, &message.nested_type, written);
    }
}

fn at(text: &str, offset: usize, problem: impl std::fmt::Display) -> Error {
    let before = &text[..text.floor_char_boundary(offset)];
    let column = before.chars().rev().take_while(|of| *of != '\n').count() + 1;
    Error::new(format!("{problem} at line {} column {column}", before.matches('\n').count() + 1))
}

fn located(error: &DescriptorError) -> Error {
    match error.line().zip(error.column()) {
        Some((line, column)) => {
            Error::new(format!("{error} at line {} column {}", line + 1, column + 1))
        }
        None => Error::new(error),
    }
}
