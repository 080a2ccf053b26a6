//! A schema in one of the three formats, a zero byte, and a record for it.

#![no_main]

use libfuzzer_sys::fuzz_target;
use strandline_schema::{Format, Framed, Part, Policy, Schema};

fuzz_target!(|data: &[u8]| {
    let [format, data @ ..] = data else {
        return;
    };
    let format = Format::ALL[usize::from(*format) % Format::ALL.len()];
    let (text, record) = data.split_at(data.iter().position(|byte| *byte == 0).unwrap_or(data.len()));
    let Ok(schema) = Schema::parse(format, &String::from_utf8_lossy(text), &[]) else {
        return;
    };
    let stored = Schema::parse(format, schema.canonical(), &[]).expect("what is stored parses");
    assert_eq!(stored.canonical(), schema.canonical());
    let _ = stored.issues_reading(&schema, Policy::Strict);
    let _ = schema.encode(1, None, record.get(1..).unwrap_or_default());
    if let Some(framed) = Framed::read(Part::Value, record, std::iter::empty()) {
        let _ = (schema.validate(&framed), schema.decode(&framed), schema.record_name(&framed));
    }
});
