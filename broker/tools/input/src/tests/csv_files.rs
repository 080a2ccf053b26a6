//! CSV files that are easy to misread.

use super::*;

fn with(options: CsvOptions) -> Format {
    Format::Csv(Fields::default(), options)
}

/// The columns `a` and `b` have this type.
fn typed(kind: CellType) -> CsvOptions {
    CsvOptions { schema: vec![("a".into(), kind), ("b".into(), kind)], ..CsvOptions::default() }
}

fn warnings(input: &str, format: &Format) -> String {
    collect(input.as_bytes(), usize::MAX, format).unwrap().warnings.join("\n")
}

/// The count of records before the error, and all messages.
fn refusal(input: &str, format: &Format) -> (usize, String) {
    let mut sink = Collected::default();
    let error = read(&mut input.as_bytes(), format, None, &mut sink).unwrap_err();
    (sink.records.len(), format!("{}\n{error:#}", sink.warnings.join("\n")))
}

#[test]
fn a_number_with_two_meanings_follows_the_others() {
    let format = with(typed(CellType::Number));
    for (input, first, warns) in [
        ("a;b\n12.000;1\n12,5;2", r#"{"a":12000,"b":1}"#, false),
        ("a;b\n12.000;1,5\n12.5;2", r#"{"a":12.000,"b":1.5}"#, false),
        ("a;b\n12.000;1,5", r#"{"a":12000,"b":1.5}"#, true),
        ("a;b\n12.000;1", r#"{"a":12.000,"b":1}"#, true),
        ("a;b\n12,000;1", r#"{"a":12.000,"b":1}"#, false),
        ("a,b\n12.000,1", r#"{"a":12.000,"b":1}"#, false),
        ("a;b\n-1.234.567,5;0.125", r#"{"a":-1234567.5,"b":0.125}"#, false),
        ("a,b\n\"1,250\",5.\n.5,1", r#"{"a":1250,"b":5}"#, false),
        ("a,b\n.5,-.5E+3", r#"{"a":0.5,"b":-0.5E+3}"#, false),
        ("a,b\n007,1.2.3\n1,1", r#"{"a":"007","b":"1.2.3"}"#, false),
    ] {
        assert_eq!(values(input, &format)[0], first, "{input}");
        assert_eq!(warnings(input, &format).contains("--decimal-mark"), warns, "{input}");
    }
    for input in ["a,b\n1,1\n\"1,250\",1", "a;b\n1,5;1\n1.5;1\n1.250;1", "a;b\n1.250;1\n1,250;1"] {
        assert!(
            matches!(refusal(input, &format), (0, said) if said.contains("--decimal-mark")),
            "{input}"
        );
    }
    let comma =
        with(CsvOptions { decimal_mark: Some(DecimalMark::Comma), ..typed(CellType::Number) });
    assert_eq!(values("a,b\n1.250,\"1,250\"", &comma), [r#"{"a":1250,"b":1.250}"#]);
    assert!(error("a,b\n1.5,1", &comma).contains("line 2, column `a`"));
}

#[test]
fn a_contradiction_after_the_sample_stops_and_names_the_flag() {
    let start = format!("a;b\n{}", "1.250;1\n".repeat(1_500));
    for (last, flag) in [
        ("12,5;1", "from line 2 on"),
        (r#"1;"\"x\"""#, r"--escape '\'"),
        (r#"1;"5\"""#, r"--escape '\'"),
        ("1;2;3", "--header-line"),
    ] {
        let (count, said) = refusal(&format!("{start}{last}"), &with(typed(CellType::Number)));
        assert!(count == 1_500 && said.contains("line 1502") && said.contains(flag), "{said}");
    }
}

#[test]
fn quotes_and_line_breaks_in_cells_are_kept() {
    for (cell, meant, warns) in [
        (r#""{\"k\":\"v\",\"l\":\"\\\"}""#, r#"{"k":"v","l":"\"}"#, false),
        (r#""5\"""#, "5\"", false),
        (r#""C:\""#, r"C:\", false),
        (r#""""a\""b""""#, r#""a\"b""#, false),
        (r#""a,\\b""#, r"a,\\b", true),
        ("5\" disk", "5\" disk", false),
        ("\"a\r\nb\nc\rd\r\n\r\n\"", "a\r\nb\nc\rd\r\n\r\n", false),
    ] {
        let input = format!("a,b\r\n1,{cell}\r\n");
        let expected = serde_json::json!({ "a": "1", "b": meant }).to_string();
        for piece in [1, 100] {
            let read = collect(input.as_bytes(), piece, &csv()).unwrap();
            assert_eq!(read.records[0].value.as_deref(), Some(expected.as_bytes()), "{cell}");
        }
        assert_eq!(warnings(&input, &csv()).contains("--escape"), warns, "{cell}");
    }
    let input = "a,b\n1,x\n2,\"Big\" and \"small\"";
    assert!(matches!(refusal(input, &csv()), (0, said) if said.contains("--no-quotes")));
    let plain = with(CsvOptions { quoting: Some(Quoting::Off), ..CsvOptions::default() });
    assert_eq!(values(input, &plain)[1], r#"{"a":"2","b":"\"Big\" and \"small\""}"#);
}

#[test]
fn a_preamble_is_left_out() {
    let comments = "# Free to use, copy, and share, with credit\n#\n".repeat(150);
    for (input, expected) in [
        (&*format!("{comments}year,mean\n1959,315.98"), r#"{"year":"1959","mean":"315.98"}"#),
        (
            "Land, May\nUnits: K\nMissing: -999\nyear,mean\n1880,-0.1",
            r#"{"year":"1880","mean":"-0.1"}"#,
        ),
        ("Sales;Q4;\na;b;c\nx;y;1,5", r#"{"a":"x","b":"y","c":"1,5"}"#),
    ] {
        assert_eq!(values(input, &csv()), [expected]);
        assert!(warnings(input, &csv()).contains("left out as a title"), "{input}");
    }
    let input = "Sales,,Q4\n,,\na,b,c\nx,y,z";
    assert_eq!(values(input, &keyed("a")), [r#"{"a":"x","b":"y","c":"z"}"#]);
    let years = "\"Source\",\"Office\",\n\n\"Updated\",\"2026-12-24\",\n\n\"land\",\"1960\",\"1961\",\n\"PE\",\"\",\"7\",\n";
    assert!(error(years, &csv()).contains("--header-line 5"));
    let confirmed = with(CsvOptions { header_line: Some(5), ..CsvOptions::default() });
    assert_eq!(values(years, &confirmed), [r#"{"land":"PE","1960":"","1961":"7"}"#]);
    let notes = collect(b"Sales\na\tb\n1\t2", 9, &csv()).unwrap().notes;
    assert_eq!(
        notes,
        [
            r#"reading with --delimiter '\t' --escape '"' --header-line 2; the --columns are "a", "b""#
        ]
    );
}

#[test]
fn rows_that_may_be_records_are_not_left_out() {
    for input in ["a;b\nx;1,5\ny;2,5", ",a\nx,NA\ny,1"] {
        assert_eq!((values(input, &csv()).len(), &*warnings(input, &csv())), (2, ""), "{input}");
    }
    for (input, flag) in [
        ("time,heat\ns,K\n1,2", "--header-line 2"),
        ("item,count\n\ntea,unknown\nrice,3", "--header-line 3"),
        ("7,tea,2.50\n8,kelp,4.00", "--no-header"),
        ("A-1,tea,2026-01-02\nA-2,rice,2026-01-03", "--columns"),
        ("1,\n2,\n3,\n4,t\n5,f", "--columns"),
        ("tea,t\nrice,t", "--columns"),
        ("a,b;c\nx,y;z", "--delimiter ','"),
        ("# a,b\nx,y\nz,w", "--no-header"),
        ("name\nSmith, John\nDoe, Jane", "--delimiter"),
        ("a,b\nx,y\np,q,r\ns,t,u", "--header-line 3"),
        ("a,b\nx,1\ny,2\n\nc,d,e\n1,2,3", "--header-line 5"),
        ("1,1\n2,3", "--no-header"),
    ] {
        assert!(matches!(refusal(input, &csv()), (0, said) if said.contains(flag)), "{input}");
    }
}

#[test]
fn a_first_row_of_text_is_refused_unless_it_is_known_to_be_the_header() {
    for input in ["Ann,Oslo\nBob,Rome", "Ann\nBob", "Ann,Oslo", "Ann,NA\nBob,7"] {
        let (count, said) = refusal(input, &csv());
        assert!(
            count == 0 && said.contains("--no-header") && said.contains("--header-line 1"),
            "{input}: {said}"
        );
    }
    assert!(error("a,Oslo\nb,Rome", &with(typed(CellType::Text))).contains("--no-header"));
    for format in [
        with(CsvOptions { header_line: Some(1), ..CsvOptions::default() }),
        with(typed(CellType::Text)),
        keyed("a"),
    ] {
        assert_eq!(values("a,b\nAnn,Oslo", &format), [r#"{"a":"Ann","b":"Oslo"}"#]);
        assert_eq!(warnings("a,b\nAnn,Oslo", &format), "");
    }
}

#[test]
fn a_file_with_a_space_after_each_delimiter_is_read_like_a_clean_one() {
    let records = |input: &str| collect(input.as_bytes(), 9, &keyed("name")).unwrap().records;
    let clean = records("id,name,note\n1,ann,\"tea, green\"\n2,bob,\n3,\" eve \",x");
    for input in [
        "id, name, note\n1, ann, \"tea, green\"\n2, bob, \n3, \" eve \", x",
        "\"id\"; \"name\"; \"note\"\n1; \"ann\"; tea, green\n2;bob;\n3; \" eve \"; x",
        "id | name | note\n 1 | ann  | tea, green \n 2 | bob  |\n 3 | \" eve \" | x",
    ] {
        assert_eq!(records(input), clean, "{input}");
    }
    assert!(collect(b"a, b\n1, 2", 9, &csv()).unwrap().notes[0].contains("--spaces trim"));
}

#[test]
fn spaces_that_the_header_does_not_explain_need_a_flag() {
    let named = CsvOptions { columns: vec!["a".into(), "b".into()], ..CsvOptions::default() };
    for (input, options) in [("a,b\n1, ann", CsvOptions::default()), ("1, ann", named)] {
        let refused = refusal(input, &with(options.clone()));
        assert!(matches!(refused, (0, said) if said.contains("--spaces trim")), "{input}");
        for (spaces, name) in [(Spaces::Trim, "ann"), (Spaces::Keep, " ann")] {
            let format = with(CsvOptions { spaces: Some(spaces), ..options.clone() });
            assert_eq!(values(input, &format), [format!(r#"{{"a":"1","b":"{name}"}}"#)]);
        }
    }
    // A few such cells are data, and so are quoted ones.
    assert_eq!(values("a,b\n1, x\n2,y\n3,\" z\"", &csv())[0], r#"{"a":"1","b":" x"}"#);
}

#[test]
fn columns_are_named_numbered_and_ignored() {
    assert_eq!(values("a,a,a_2\n1,2,3", &csv()), [r#"{"a":"1","a_3":"2","a_2":"3"}"#]);
    assert!(warnings("a,a\n1,2", &csv()).contains("a_2"));
    let numbered = with(CsvOptions { no_header: true, skip_lines: 1, ..CsvOptions::default() });
    assert_eq!(values("Title\n1;", &numbered), [r#"{"column_1":"1","column_2":""}"#]);
    let named = CsvOptions { columns: vec!["a".into(), "b".into()], ..CsvOptions::default() };
    assert_eq!(values("1,5;2,5", &with(named.clone())), [r#"{"a":"1,5","b":"2,5"}"#]);
    assert!(warnings("A,B\nx,y", &with(named.clone())).contains("--header-line 1"));
    let options = CsvOptions { header_line: Some(1), ignored: vec!["A".into()], ..named };
    let format = Format::Csv(Fields { key: Some("a".into()), ..Fields::default() }, options);
    assert_eq!(values("x,y\n1,2", &format), [r#"{"b":"2"}"#]);
    assert_eq!(
        collect(b"x,y\n1,2", 9, &format).unwrap().records[0].key.as_deref(),
        Some(&b"1"[..])
    );
    assert!(error("x,y,z\n1,2,3", &format).contains("--columns has 2"));
    let unknown = with(CsvOptions { ignored: vec!["c".into()], ..CsvOptions::default() });
    assert!(error("a,b\n1,2", &unknown).contains("no column `c`"));
}

#[test]
fn booleans_and_dates_are_read_as_databases_and_spreadsheets_write_them() {
    assert_eq!(values("a,b\nt,f", &with(typed(CellType::Boolean))), [r#"{"a":true,"b":false}"#]);
    let dated = |date_order| {
        Format::Csv(
            Fields { timestamp: Some("a".into()), date_order, key: None },
            CsvOptions::default(),
        )
    };
    for (cell, order, minutes) in [
        ("2026/12/24", None, 0),
        ("24.12.2026 8:30", None, 510),
        ("24/12/2026 12:05 AM", Some(DateOrder::DayFirst), 5),
        ("12/24/2026 1:00:00 PM", Some(DateOrder::MonthFirst), 780),
    ] {
        let read = collect(format!("a\n{cell}").as_bytes(), 9, &dated(order)).unwrap();
        assert_eq!(read.records[0].timestamp, Some(1_798_070_400_000 + minutes * 60_000), "{cell}");
    }
    assert!(warnings("a\n46380", &with(typed(CellType::Date))).contains("from 1900"));
    assert!(error("a\n01/02/2026", &dated(None)).contains("--date-order"));
    assert_eq!(
        values("a,b\n2026/1/2,7", &with(typed(CellType::Date))),
        [r#"{"a":"2026-01-02","b":7}"#]
    );
}

#[test]
fn a_cell_is_read_as_its_type_or_gets_a_warning() {
    let millis = CellType::Timestamp { per_second: 1_000 };
    let micros = CellType::Timestamp { per_second: 1_000_000 };
    for (kind, cell, json, warning) in [
        (CellType::Date, "20261224", r#""2026-12-24T00:00:00""#, ""),
        (CellType::Date, "20811", "20811", ""),
        (CellType::Date, "24122026", "24122026", "after the year"),
        (millis, "20261224083000", r#""2026-12-24T08:30:00""#, ""),
        (millis, "202612240830", "202612240830", "--date-order ymd"),
        (millis, "1798070400", "1798070400", "early 1970"),
        (millis, "1798070400000", "1798070400000", ""),
        (micros, "1798070400000", "1798070400000", "early 1970"),
        (micros, "20261224083000", "20261224083000", "--date-order ymd"),
        (CellType::Symbol, "", "null", ""),
        (CellType::Symbol, "12", r#""12""#, ""),
        (CellType::OptionalText, "", r#""""#, "--null ''"),
        (CellType::OptionalText, r#""""#, r#""""#, ""),
        (CellType::Integer, "-5.0", "-5", ""),
        (CellType::Integer, "5.5", "5.5", ""),
        (CellType::Text, r"\N", r#""\\N""#, r"--null '\N'"),
        (CellType::Text, r"x\0y", r#""x\\0y""#, "MySQL"),
        (CellType::Text, r"C:\Users\tom", r#""C:\\Users\\tom""#, ""),
    ] {
        let input = format!("n,a\n1,{cell}");
        let format = with(typed(kind));
        assert_eq!(values(&input, &format), [format!(r#"{{"n":"1","a":{json}}}"#)]);
        let said = warnings(&input, &format);
        assert!(said.contains(warning) && said.is_empty() == warning.is_empty(), "{cell}: {said}");
    }
    let integers = with(typed(CellType::Integer));
    assert!(error("a\n12.000", &integers).contains("--decimal-mark"));
    assert!(error("a\n9007199254740992.0", &integers).contains("rounded"));
}

#[test]
fn only_a_cell_without_quotes_is_null() {
    for null in ["", "NULL"] {
        let format = with(CsvOptions { null: Some(null.into()), ..CsvOptions::default() });
        let expected = format!(r#"{{"a":null,"b":"{null}","c":"1"}}"#);
        assert_eq!(values(format!("a,b,c\n{null},\"{null}\",1"), &format), [expected]);
    }
}

#[test]
fn a_timestamp_of_digits_is_a_date_unless_it_may_be_milliseconds() {
    for (digits, date_order, time, warnings) in [
        ("20261224", None, 1_798_070_400_000, 0),
        ("20261224083000", None, 1_798_101_000_000, 0),
        ("202612240830", None, 202_612_240_830, 1),
        ("202612240830", Some(DateOrder::YearFirst), 1_798_101_000_000, 0),
    ] {
        let fields = Fields { timestamp: Some("a".into()), date_order, key: None };
        let input = format!("{{\"a\":{digits}}}\n").repeat(2);
        let read = collect(input.as_bytes(), 9, &Format::JsonValues(fields)).unwrap();
        assert_eq!((read.records[1].timestamp, read.warnings.len()), (Some(time), warnings));
    }
}

#[test]
fn rows_that_become_no_record_get_a_warning() {
    for (input, warning) in [
        ("id\tn\n1\t\"Big\n2\tfoo\n3\tTV 5\"\n4\tx", "--no-quotes"),
        ("id,n\n1,\"two, or\nmore lines\"\n\n", ""),
        ("a,b\n1,2\n,\n3,4", "the last is line 3"),
        ("n\n1\n\"\"\n\n2", "the last is line 3"),
        (",\na,b\n1,2", ""),
    ] {
        let said = warnings(input, &csv());
        assert!(said.contains(warning) && said.is_empty() == warning.is_empty(), "{input}: {said}");
    }
    let tabs =
        with(CsvOptions { delimiter: Some(b'\t'), header_line: Some(1), ..CsvOptions::default() });
    assert_eq!(values("name\nSmith, John", &tabs), [r#"{"name":"Smith, John"}"#]);
}

#[test]
fn records_of_a_slow_input_do_not_wait_for_the_sample() {
    /// Fails where a pipe would block.
    struct Stalled;

    impl Read for Stalled {
        fn read(&mut self, _: &mut [u8]) -> std::io::Result<usize> {
            Err(std::io::ErrorKind::TimedOut.into())
        }
    }

    for (input, piece) in [("a;b\r\n1;2\r\n", 99), ("a;b\n1;2\n3", 99), ("# x\n# y\na;b\n1;2\n", 1)]
    {
        let mut sink = Collected { is_slow: true, ..Collected::default() };
        read(&mut Pieces(input.as_bytes(), piece).chain(Stalled), &csv(), None, &mut sink)
            .unwrap_err();
        assert_eq!(sink.records[0].value.as_deref(), Some(&br#"{"a":"1","b":"2"}"#[..]));
    }
}
