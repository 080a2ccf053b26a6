//! Goal: a table loads exactly, or a warning or an error names the flag with which it does.
//! Method: random tables are written as Excel, Spark and PostgreSQL write them. A user who knows the
//! file adds the flags that the messages name. The note about the layout, which every file gets,
//! does not count as such a message.

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::json;

use super::*;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Program {
    EnglishExcel,
    GermanExcel,
    Spark,
    Postgres,
}

use Program::{EnglishExcel, GermanExcel, Postgres, Spark};

const PREAMBLES: [&[&[&str]]; 6] = [
    &[&["Sales, by item"]],
    &[&["Sales", "Q4"]],
    &[&["Sales"], &["Printed", "today"], &[]],
    &[&["Source", "Office"], &[], &["Updated", "2026-12-24"], &[]],
    &[&["# Free to use", " copy", " and share"], &["#"], &["# Contact: nobody"]],
    &[&["Land", " May"], &["Units: K"], &["Missing: -999"]],
];

impl Program {
    fn delimiter(self) -> &'static str {
        if self == GermanExcel { ";" } else { "," }
    }

    fn is_excel(self) -> bool {
        matches!(self, EnglishExcel | GermanExcel)
    }

    fn line(self, cells: &[impl AsRef<str>], width: usize) -> String {
        let quote = |cell: &str| match self {
            _ if !cell.contains(['"', '\r', '\n']) && !cell.contains(self.delimiter()) => {
                cell.to_owned()
            }
            Spark => format!("\"{}\"", cell.replace('\\', r"\\").replace('"', "\\\"")),
            _ => format!("\"{}\"", cell.replace('"', "\"\"")),
        };
        let mut cells: Vec<_> = cells.iter().map(|cell| quote(cell.as_ref())).collect();
        if self.is_excel() {
            cells.resize(width.max(cells.len()), String::new());
        }
        cells.join(self.delimiter()) + if self.is_excel() { "\r\n" } else { "\n" }
    }

    /// A cell, and the JSON that it means.
    fn cell(self, kind: CellType, random: &mut SmallRng) -> (String, String) {
        match kind {
            CellType::Number => self.number(random),
            CellType::Boolean => {
                let value: bool = random.random();
                let words = match self {
                    EnglishExcel => ["FALSE", "TRUE"],
                    GermanExcel => ["FALSCH", "WAHR"],
                    Spark => ["false", "true"],
                    Postgres => ["f", "t"],
                };
                (words[usize::from(value)].to_owned(), value.to_string())
            }
            CellType::Date => {
                let [year, month, day] =
                    [1_950..2_050, 1..13, 1..29].map(|range| random.random_range(range));
                let iso = format!("{year}-{month:02}-{day:02}");
                let cell = match self {
                    EnglishExcel => format!("{month}/{day}/{year}"),
                    GermanExcel => format!("{day:02}.{month:02}.{year}"),
                    Spark | Postgres => iso.clone(),
                };
                (cell, json!(iso).to_string())
            }
            _ => {
                let pieces =
                    ["tea", "ü", "7", " ", ",", ";", "\t", "|", "\"", "\\", "\n", "\r\n", "#"];
                let text: String = (0..random.random_range(0..5))
                    .map(|_| *pieces.choose(random).unwrap())
                    .collect();
                (text.clone(), json!(text).to_string())
            }
        }
    }

    fn number(self, random: &mut SmallRng) -> (String, String) {
        let [mark, separator] = if self == GermanExcel { [",", "."] } else { [".", ","] };
        let sign = if random.random_bool(0.2) { "-" } else { "" };
        let mut groups = vec![format!("{sign}{}", random.random_range(1..1_000))];
        groups.extend(
            (0..random.random_range(0..3)).map(|_| format!("{:03}", random.random_range(0..1_000))),
        );
        let fraction = *["", "", ".5", ".25", ".125"].choose(random).unwrap();
        let whole = groups.join(if self.is_excel() { separator } else { "" });
        (whole + &fraction.replace('.', mark), groups.concat() + fraction)
    }
}

struct File {
    program: Program,
    text: String,
    preamble_lines: u64,
    has_header: bool,
    has_schema: bool,
    columns: Vec<(String, CellType)>,
    expected: Vec<String>,
}

impl File {
    fn draw(random: &mut SmallRng) -> Self {
        let program = *[EnglishExcel, GermanExcel, Spark, Postgres].choose(random).unwrap();
        let kinds =
            [CellType::Text, CellType::Text, CellType::Number, CellType::Boolean, CellType::Date];
        let width = random.random_range(2..6);
        let mut columns: Vec<_> =
            (0..width).map(|at| (format!("c{at}"), *kinds.choose(random).unwrap())).collect();
        // One column is never empty, because rows of empty cells are left out.
        let filled = random.random_range(0..width);
        columns[filled].1 = CellType::Number;
        let is_all_text = random.random_bool(0.3);
        if is_all_text {
            columns.iter_mut().for_each(|(_, kind)| *kind = CellType::Text);
        }
        let has_header = program.is_excel() || random.random_bool(0.7);
        let preamble =
            if has_header && random.random() { *PREAMBLES.choose(random).unwrap() } else { &[] };
        let has_schema = random.random();
        let mut text: String = preamble.iter().map(|cells| program.line(cells, width)).collect();
        if has_header {
            text += &program.line(&columns.iter().map(|(name, _)| name).collect::<Vec<_>>(), width);
        }
        let mut expected = Vec::new();
        for number in 0..random.random_range(1..12) {
            let mut cells = Vec::new();
            let mut members = Vec::new();
            for (at, (name, kind)) in columns.iter().enumerate() {
                let is_null = at != filled && *kind != CellType::Text && random.random_bool(0.1);
                let (cell, typed) = if is_null {
                    (String::new(), "null".to_owned())
                } else if is_all_text {
                    let start = if at == filled { "x" } else { "" };
                    let text =
                        start.to_owned() + &program.cell(*kind, random).0.replace('7', "rice");
                    (text.clone(), json!(text).to_string())
                } else {
                    program.cell(*kind, random)
                };
                members.push(format!(
                    "\"{name}\":{}",
                    if has_schema { typed } else { json!(cell).to_string() }
                ));
                cells.push(cell);
            }
            // Sometimes the first row fills the sample, so that the others can contradict it.
            let copies = if number == 0 && random.random_bool(0.02) { 1_000 } else { 1 };
            text += &program.line(&cells, width).repeat(copies);
            expected.extend(std::iter::repeat_n(format!("{{{}}}", members.join(",")), copies));
        }
        Self {
            program,
            text,
            preamble_lines: preamble.len() as u64,
            has_header,
            has_schema,
            columns,
            expected,
        }
    }

    /// Sets the flags that the messages name to the values that are true of the file.
    fn follow(&self, said: &str, fields: &mut Fields, options: &mut CsvOptions) {
        let is_german = self.program == GermanExcel;
        for word in said.split(|it: char| it != '-' && !it.is_alphabetic()) {
            match word {
                "--delimiter" => options.delimiter = self.program.delimiter().bytes().next(),
                "--escape" if self.program == Spark => {
                    options.quoting = Some(Quoting::Escape(b'\\'))
                }
                "--escape" => options.quoting = Some(Quoting::Escape(b'"')),
                "--spaces" => options.spaces = Some(Spaces::Keep),
                "--decimal-mark" if is_german => options.decimal_mark = Some(DecimalMark::Comma),
                "--decimal-mark" => options.decimal_mark = Some(DecimalMark::Point),
                "--date-order" if !is_german => fields.date_order = Some(DateOrder::MonthFirst),
                "--header-line" if self.has_header => {
                    options.header_line = Some(self.preamble_lines + 1)
                }
                "--columns" if !self.has_header => {
                    options.columns = self.columns.iter().map(|(name, _)| name.clone()).collect();
                }
                _ => {}
            }
        }
    }

    fn load(&self) -> Result<(), String> {
        let mut fields = Fields::default();
        let schema = if self.has_schema { self.columns.clone() } else { Vec::new() };
        let mut options = CsvOptions { schema, ..CsvOptions::default() };
        loop {
            let mut sink = Collected::default();
            let format = Format::Csv(fields.clone(), options.clone());
            let ended = read(&mut self.text.as_bytes(), &format, None, &mut sink);
            let values = sink.records.iter().map(|record| record.value.as_deref().unwrap());
            if ended.is_ok() && values.eq(self.expected.iter().map(String::as_bytes)) {
                return Ok(());
            }
            sink.warnings.extend(ended.err().map(|error| format!("{error:#}")));
            let said = sink.warnings.join("\n");
            let before = (fields.date_order, options.clone());
            self.follow(&said, &mut fields, &mut options);
            if before == (fields.date_order, options.clone()) {
                return Err(format!(
                    "{:?}\n{:.600}\n{:?}\n{said}",
                    self.program, self.text, sink.notes
                ));
            }
        }
    }
}

#[test]
fn a_table_loads_exactly_or_a_message_names_the_flag() {
    strandline_seeds::check_seeds(strandline_seeds::seed_count(500, 5_000), |seed| {
        File::draw(&mut SmallRng::seed_from_u64(seed)).load()
    });
}
