//! Small schemas and records that would stand for gigabytes are refused while they are built.

use serde_json::{Map, Value, json};

use crate::rows::{MessageChoice, Typing};
use crate::wire::write_zigzag;
use crate::{Format, Framed, Part, Result, Schema, readable};

const ITEMS: usize = 30_000;

fn long() -> String {
    "x".repeat(100_000)
}

fn avro(schema: &Value) -> Schema {
    Schema::parse(Format::Avro, &schema.to_string(), &[]).unwrap()
}

fn protobuf(text: &str) -> Result<Schema> {
    Schema::parse(Format::Protobuf, &format!("syntax = \"proto3\"; {text}"), &[])
}

fn array_of(items: &Value) -> Value {
    json!({ "type": "array", "items": items })
}

fn record(name: &str, fields: &[Value]) -> Value {
    json!({ "type": "record", "name": name, "fields": fields })
}

fn list(item: &str, count: usize) -> Vec<u8> {
    format!("[{}]", vec![item; count].join(",")).into()
}

fn read_row(schema: &Schema, payload: &[u8]) -> Result<()> {
    let format = schema.row_format(MessageChoice::Named(None), Typing::default())?;
    schema.read_row(&format, payload).map(drop)
}

#[track_caller]
fn assert_refused<T>(result: Result<T>, reason: &str) {
    let error = result.map(drop).unwrap_err().to_string();
    assert!(error.contains(reason), "{error}");
}

#[test]
fn defaults_and_decimals_cannot_expand_json() {
    let line = record("Line", &[json!({ "name": "note", "type": "string", "default": long() })]);
    let decimal = json!({ "type": "fixed", "name": "D", "size": 4_000, "logicalType": "decimal" });
    let choice = json!([line, { "type": "map", "values": "int" }]);
    for (items, item) in [(&line, "{}"), (&choice, "{}"), (&decimal, "0")] {
        let schema = avro(&array_of(items));
        assert!(schema.encode(1, None, &list(item, 80)).is_ok());
        assert!(schema.encode(1, None, &list(item, ITEMS)).unwrap_err().is_too_large());
        assert!(schema.encode_standard(1, None, &list(item, ITEMS)).unwrap_err().is_too_large());
    }
    let large = format!("\"{}\"", "x".repeat(20 << 20));
    assert!(avro(&json!("string")).encode(1, None, large.as_bytes()).is_ok());
}

#[test]
fn symbols_names_and_decimals_cannot_expand_an_avro_row() {
    let symbol = json!({ "type": "enum", "name": "E", "symbols": [long()] });
    // The inner use of a recursive type is JSON, which has the name of its field.
    let recursive = record("R", &[json!({ "name": long(), "type": array_of(&json!("R")) })]);
    let decimal = json!({ "type": "bytes", "logicalType": "decimal", "scale": 10_000 });
    for (schema, item) in
        [(array_of(&symbol), &[0][..]), (recursive, &[0]), (array_of(&decimal), &[2, 1])]
    {
        let payload = |count: usize| {
            let mut payload = Vec::new();
            write_zigzag(count as i64, &mut payload);
            [payload, item.repeat(count), vec![0]].concat()
        };
        let schema = avro(&schema);
        read_row(&schema, &payload(10)).unwrap();
        let error = read_row(&schema, &payload(ITEMS)).unwrap_err().to_string();
        // The message begins with the name of the field, and is cut.
        assert!(error.contains("MiB as a row") || error.starts_with("field `R.xxx"), "{error}");
    }
}

#[test]
fn symbols_and_names_cannot_expand_a_protobuf_record() {
    let name = long();
    let symbols = protobuf(&format!("message M {{ repeated E e = 1; }} enum E {{ {name} = 0; }}"));
    assert_refused(read_row(&symbols.unwrap(), &[8, 0].repeat(ITEMS)), "MiB as a row");
    let with_any = protobuf(&format!(
        "import \"google/protobuf/any.proto\"; \
         message M {{ google.protobuf.Any any = 1; repeated N n = 2; }} \
         message N {{ int32 {name} = 1; }}"
    ));
    let with_any = with_any.unwrap();
    let decode = |count| {
        let record = [&b"\0\0\0\0\x01\0\x0a\x05\x0a\x03a/b"[..], &[0x12, 0].repeat(count)].concat();
        with_any.decode(&Framed::read(Part::Value, &record, [].into_iter()).unwrap())
    };
    assert!(decode(2).unwrap().contains(r#""@type":"a/b""#));
    assert_refused(decode(ITEMS), "more than 64 MiB");
}

#[test]
fn a_long_name_is_not_copied_into_thousands_of_columns() {
    let inner = record("Inner", &[json!({ "name": long(), "type": "int" })]);
    let field = |at: usize| {
        let of_type = if at == 0 { inner.clone() } else { json!("Inner") };
        json!({ "name": format!("f{at}"), "type": of_type })
    };
    let schema = avro(&record("Outer", &Vec::from_iter((0..1_500).map(field))));
    assert_refused(read_row(&schema, &[0; 1_500]), "full names");
}

#[test]
fn a_long_scope_is_not_copied_into_thousands_of_names() {
    let aliased = json!({
        "type": "fixed", "size": 1, "name": "F", "namespace": "n".repeat(990), "aliases": vec!["a"; ITEMS],
    });
    assert_refused(Schema::parse(Format::Avro, &aliased.to_string(), &[]), "full names");
    let fields: String = (1..10_000).map(|at| format!("int32 f{at} = {at};")).collect();
    assert_refused(
        protobuf(&format!("package {}; message M {{ {fields} }}", long())),
        "full names",
    );
    assert!(protobuf(&format!("package com.example.shop; message M {{ {fields} }}")).is_ok());
    let property = |at| (format!("p{at}"), json!({ "type": "string" }));
    let inner = json!({ "properties": (0..10_000).map(property).collect::<Map<_, _>>() });
    let parse = |schema: Value| Schema::parse(Format::Json, &schema.to_string(), &[]);
    assert_refused(parse(json!({ "properties": { long(): inner } })), "full names");
    assert_refused(
        parse(json!({ "$id": format!("urn:{}", long()), "items": inner })),
        "full names",
    );
    assert!(parse(json!({ "properties": { "short": inner } })).is_ok());
}

#[test]
fn indentation_cannot_expand_a_schema() {
    let items = String::from_utf8(list("0", 100_000)).unwrap();
    let text = format!("{{\"default\":{}{items}{}}}", "[".repeat(60), "]".repeat(60));
    assert_eq!(readable(Format::Json, &text), text + "\n");
}
