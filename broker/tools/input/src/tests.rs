mod csv_dialects;
mod csv_files;

use std::io::Write as _;

use proptest::prelude::*;
use strandline_admin::json_record::{Data, JsonRecord};

use super::*;

#[derive(Debug, Default)]
struct Collected {
    records: Vec<Record<'static>>,
    warnings: Vec<String>,
    notes: Vec<String>,
    is_slow: bool,
}

impl Sink for Collected {
    fn record(&mut self, record: Record<'_>) -> Result<()> {
        let own = |bytes: Bytes<'_>| Bytes::Owned(bytes.into_owned());
        let headers = record.headers.into_iter().map(|(name, value)| (own(name), value.map(own)));
        let (key, value, headers) = (record.key.map(own), record.value.map(own), headers.collect());
        self.records.push(Record { key, value, headers, ..record });
        Ok(())
    }

    fn warn(&mut self, text: String) {
        self.warnings.push(text);
    }

    fn note(&mut self, text: String) {
        self.notes.push(text);
    }

    fn is_input_slow(&mut self) -> bool {
        self.is_slow
    }
}

/// Gives its bytes in pieces, as a pipe does.
struct Pieces<'a>(&'a [u8], usize);

impl Read for Pieces<'_> {
    fn read(&mut self, out: &mut [u8]) -> std::io::Result<usize> {
        let len = out.len().min(self.1);
        self.0.read(&mut out[..len])
    }
}

fn collect(input: &[u8], piece: usize, format: &Format) -> Result<Collected> {
    let mut collected = Collected::default();
    read(&mut Pieces(input, piece), format, None, &mut collected).map(|()| collected)
}

fn values(input: impl AsRef<[u8]>, format: &Format) -> Vec<String> {
    let records = collect(input.as_ref(), usize::MAX, format).unwrap().records.into_iter();
    records.map(|record| String::from_utf8_lossy(&record.value.unwrap()).into_owned()).collect()
}

fn error(input: impl AsRef<[u8]>, format: &Format) -> String {
    format!("{:#}", collect(input.as_ref(), usize::MAX, format).unwrap_err())
}

fn csv() -> Format {
    Format::Csv(Fields::default(), CsvOptions::default())
}

/// The key's name shows that the row which has it is the header.
fn keyed(name: &str) -> Format {
    Format::Csv(Fields { key: Some(name.into()), ..Fields::default() }, CsvOptions::default())
}

fn json() -> Format {
    Format::JsonValues(Fields::default())
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

/// The text with each line end, encoding and compression.
fn saved(text: &str) -> Vec<Vec<u8>> {
    let mut files = Vec::new();
    for end in ["\n", "\r\n", "\r"] {
        let text = text.replace('\n', end);
        let marked = format!("\u{feff}{text}");
        let utf16 = |unit: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(unit).collect();
        for bytes in [
            utf16(u16::to_le_bytes),
            utf16(u16::to_be_bytes),
            marked.clone().into(),
            text.into_bytes(),
        ] {
            let (first, second) = bytes.split_at(bytes.len() / 2);
            files.push([gzip(first), gzip(second)].concat());
            files.push(zstd::encode_all(&bytes[..], 1).unwrap());
            files.push(bytes);
        }
    }
    files
}

#[test]
fn each_format_reads_a_file_however_it_was_saved() {
    for (format, text, count) in [
        (Format::Text(Some(b":".into())), "k:один\nl:v:w\n", 2),
        (Format::Export, "\n{\"value\":{\"n\":1}}\n \n{\"key\":\"ü\",\"value\":null}", 2),
        (Format::Kcat, "{\"ts\":5,\"headers\":[\"h\",null],\"key\":null,\"payload\":\"ü\"}\n", 1),
        (json(), "[\n {\"a\": 1.10,\n  \"b\": \"ü \\\" x\"},\n -1e5, true\n]\n", 3),
        (json(), "{\"a\":1}\n\n{\n \"a\": [2]\n}\n12345", 3),
        (keyed("name"), "Sales;\n\nname;note\n\"Jörg\";\"two; words\"\n;\nb;\n", 2),
    ] {
        let expected = collect(text.as_bytes(), usize::MAX, &format).unwrap().records;
        assert_eq!(expected.len(), count, "{text}");
        for (file, piece) in saved(text).iter().flat_map(|it| [(it, 1), (it, 7), (it, 4_096)]) {
            assert_eq!(collect(file, piece, &format).unwrap().records, expected, "{file:?}");
        }
    }
}

#[test]
fn zstd_with_the_longest_window_is_read() {
    // From `echo tea | zstd --long=31 --no-check`.
    let packed = b"\x28\xb5\x2f\xfd\x00\xa8\x21\x00\x00tea\n";
    assert_eq!(values(packed, &Format::Text(None)), ["tea"]);
}

#[test]
fn lines_stay_as_they_are() {
    assert_eq!(values(b"a\rb\n\n c \n", &Format::Text(None)), ["a\rb", "", " c "]);
    let tab = Format::Text(Some(unescaped("\\t")));
    assert_eq!(values(b"k\tv\tw", &tab), ["v\tw"]);
    assert_eq!(error(b"k\tv\nnone\n", &tab), "line 2 has no separator `\\t`: `none`");
}

#[test]
fn text_that_looks_like_another_format_names_the_option() {
    for (input, option) in [
        (&b"[\n  1\n]"[..], "json-values"),
        (b"[{\"a\":1},{\"a\":2}]", "json-values"),
        (b"{\n  \"a\": 1\n}", "json-values"),
        (b"\x0a\x03tea\x10\x0d", "whole"),
        (b"M\xfcnchen", "--encoding windows-1252"),
        (b"a\0b\0\n\0", "--encoding utf-16le"),
        (b"PK\x03\x04\x14\0", "ZIP"),
        (br#"{"topic":"t","payload":"x"}"#, "kcat"),
    ] {
        let warnings = collect(input, usize::MAX, &Format::Text(None)).unwrap().warnings;
        assert!(matches!(&warnings[..], [only] if only.contains(option)), "{warnings:?}");
    }
    for input in ["[INFO] \x1b[32mstarted\n", "{\"a\":1}\n{\"a\":2}", "[2026-01-01] up", "[1,2]"] {
        let warnings = collect(input.as_bytes(), 9, &Format::Text(None)).unwrap().warnings;
        assert!(warnings.is_empty(), "{warnings:?}");
    }
}

#[test]
fn json_keeps_its_digits_and_its_order() {
    let input = r#"[ {"z": 12345678901234567890123.10, "a": "x  y\\"} , [ 1 ] ]"#;
    assert_eq!(values(input, &json()), [r#"{"z":12345678901234567890123.10,"a":"x  y\\"}"#, "[1]"]);
    assert!(values("[ ]", &json()).is_empty());
    let large = format!("\"{}\"", "x".repeat(3 << 20));
    assert_eq!(collect(large.as_bytes(), 4_096, &json()).unwrap().records.len(), 1);
}

#[test]
fn errors_name_the_line_and_the_cause() {
    let truncated = gzip(&[b'\n'; 100]);
    for (input, format, expected) in [
        (&b"{}\n{\n\"a\": }"[..], json(), "line 3: expected value"),
        (b"[1,\n2", json(), "line 2: the input ends before"),
        (b"[1,\n]", json(), "line 2: expected value"),
        (b"[1 2]", json(), "line 1: expected `,`"),
        (b"[1]\n[2]", json(), "line 2: more follows"),
        (b"1\n\"M\xfcnchen\"", json(), "--encoding"),
        (b"{\"id\":1}", Format::Export, "--input json-values"),
        (b"{\"id\":1}", Format::Kcat, "line 1: missing field `payload`"),
        (b"a,b\n1,2\n1,2,3\n", csv(), "line 3 has 3 cells"),
        (b"a,b\n1,\"2\n3,4\n", csv(), "line 2: a quote is never closed"),
        (b"a,b\nM\xfcnchen,1", csv(), "line 2: the input is not UTF-8"),
        (&truncated[..truncated.len() - 4], Format::Text(None), "gzip"),
        (b"\xff\xfea\0\n\0b", Format::Text(None), "line 2: the input is not valid UTF-16LE"),
    ] {
        let error = error(input, &format);
        assert!(error.contains(expected), "{error}");
    }
    let endless = read(&mut std::io::repeat(b'x'), &Format::Whole, None, &mut Collected::default());
    assert!(endless.unwrap_err().to_string().contains("128 MiB"));
}

#[test]
fn csv_is_read_as_spreadsheets_save_it() {
    let expected = [r#"{"item":"tea","price":"1,50"}"#, r#"{"item":"007","price":"2,30"}"#];
    for input in [
        "item,price\ntea,\"1,50\"\n007,\"2,30\"",
        "item;price\ntea;1,50\n007;2,30\n",
        "item\tprice\t\t\ntea\t1,50\t\t\n\t\t\t\n007\t2,30\t\t\n",
        "sep=;\n item ;price\ntea;1,50\n007;2,30\n",
        "Prices, 2026\n\nitem;price\ntea;1,50\n007;2,30\n",
        "Prices,\nin euros,\n,\nitem,price\ntea,\"1,50\"\n007,\"2,30\"\n",
    ] {
        assert_eq!(values(input, &csv()), expected, "{input}");
    }
    assert_eq!(values("name\nBob\nSmith; J\nAnn", &keyed("name")).len(), 3);
    assert_eq!(values(",n\n0,1", &csv()), [r#"{"column_1":"0","n":"1"}"#]);
    assert_eq!(values("a,b\n1\n2\n3\n", &csv())[2], r#"{"a":"3","b":""}"#);
}

#[test]
fn a_schema_types_cells_and_fields_give_key_and_time() {
    let schema = [("id", CellType::Number), ("paid", CellType::Boolean), ("sum", CellType::Number)];
    let schema = schema.map(|(name, kind)| (name.to_owned(), kind)).into();
    let fields =
        Fields { key: Some("ID".to_owned()), timestamp: Some("at".to_owned()), date_order: None };
    let format = Format::Csv(fields, CsvOptions { schema, ..CsvOptions::default() });
    let input = "Id;Paid;sum;At\n7;TRUE;1,50;2026-12-24\n8;;x;1798070400.5\n";
    let expected = [
        r#"{"id":7,"paid":true,"sum":1.50,"At":"2026-12-24"}"#,
        r#"{"id":8,"paid":null,"sum":"x","At":"1798070400.5"}"#,
    ];
    assert_eq!(values(input, &format), expected);
    let records = collect(input.as_bytes(), 5, &format).unwrap().records;
    let found: Vec<_> = records.iter().map(|it| (it.key.as_deref(), it.timestamp)).collect();
    assert_eq!(
        found,
        [(Some(&b"7"[..]), Some(1_798_070_400_000)), (Some(b"8"), Some(1_798_070_400_500))]
    );
    let nested = Format::JsonValues(Fields { key: Some("a.b".to_owned()), ..Fields::default() });
    let records = collect(br#"{"a":{"b":"\u00fc"}} {"a.b":null}"#, 5, &nested).unwrap().records;
    assert_eq!(
        [records[0].key.as_deref(), records[1].key.as_deref()],
        [Some("ü".as_bytes()), None]
    );
    assert_eq!(error("{\"a\":{\"b\":1}}\n{}", &nested), "line 2 has no field `a.b`");
}

#[test]
fn binary_data_stays_binary() {
    let packed = gzip(b"a\r\nb");
    let whole = collect(&packed, 3, &Format::Whole).unwrap().records;
    assert_eq!(whole[0].value.as_deref(), Some(&packed[..]));
    let kcat =
        collect(b"{\"headers\":{\"h\":\"v\"},\"payload\":\"\xff\\u0000\"}", 3, &Format::Kcat);
    let record = kcat.unwrap().records.remove(0);
    assert_eq!((record.value.as_deref(), record.headers.len()), (Some(&b"\xff\0"[..]), 1));
}

fn bytes() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![
        any::<String>().prop_map(String::into_bytes),
        prop::collection::vec(any::<u8>(), 0..20)
    ]
}

fn record() -> impl Strategy<Value = Record<'static>> {
    let bytes = || bytes().prop_map(Bytes::Owned);
    let headers = prop::collection::vec((bytes(), prop::option::of(bytes())), 0..3);
    let parts = (0..9, any::<i64>(), prop::option::of(bytes()), prop::option::of(bytes()), headers);
    parts.prop_map(|(partition, timestamp, key, value, headers)| {
        let (partition, timestamp) = (Some(partition), Some(timestamp));
        Record { partition, timestamp, key, value, headers, ..Record::default() }
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: strandline_seeds::amount(32, 512), rng_seed: proptest::test_runner::RngSeed::Fixed(strandline_seeds::first_seed()), ..ProptestConfig::default() })]

    #[test]
    fn an_export_gives_its_records_back(records in prop::collection::vec(record(), 0..5), variant in 0..36_usize) {
        let data = |bytes: &Bytes<'_>| Data::new(bytes);
        let line = |record: &Record<'_>| {
            let exported = JsonRecord {
                partition: record.partition,
                offset: Some(0),
                timestamp: record.timestamp,
                key: record.key.as_ref().map(data),
                value: record.value.as_ref().map(data),
                headers: record.headers.iter().map(|(name, value)| (data(name), value.as_ref().map(data))).collect(),
                transaction: None,
            };
            serde_json::to_string(&exported).unwrap() + "\n"
        };
        let file = &saved(&records.iter().map(line).collect::<String>())[variant];
        let read = collect(file, 13, &Format::Export).unwrap().records;
        prop_assert_eq!(read.into_iter().map(|it| Record { line: 0, ..it }).collect::<Vec<_>>(), records);
    }

    #[test]
    fn quoted_cells_come_back(rows in prop::collection::vec(["x[,;\t\"\n ü]{0,6}", "[,;\t\"\n a]{0,6}"], 1..6), delimiter in "[,;\t]") {
        let quoted = |cell: &String| format!("\"{}\"", cell.replace('"', "\"\""));
        let lines = rows.iter().map(|[a, b]| format!("{}{delimiter}{}\n", quoted(a), quoted(b)));
        let expected = rows.iter().map(|[a, b]| serde_json::json!({ "a": a, "b": b }).to_string());
        let file = format!("a{delimiter}b\n{}", lines.collect::<String>());
        prop_assert_eq!(values(file, &keyed("a")), expected.collect::<Vec<_>>());
    }
}
