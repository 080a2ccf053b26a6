//! Compares our verdicts with those of Apache Avro's Java library, on random pairs of schemas.
//!
//! The two schemas of a pair are drawn from the same sequence of choices, of which a few differ. Most
//! pairs are therefore close to compatible.

use anyhow::{Result, ensure};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use strandline_harness::tools::avro_oracle;
use strandline_schema::{Format, Policy, Schema};

use crate::suite::Run;

const PRIMITIVES: [&str; 8] =
    ["null", "boolean", "int", "long", "float", "double", "bytes", "string"];
const DEPTH_MAX: u32 = 3;

/// Draws one schema of a pair.
struct Draw<'a> {
    /// Changes some choices.
    noise: &'a mut SmallRng,
    defined: Vec<String>,
}

pub(super) fn run(run: &Run) -> Result<()> {
    let (mut random, wanted) = (run.rng(0), run.amount(10_000, 200_000));
    let pair = |_| {
        let seed = random.random();
        [(); 2]
            .map(|()| Draw { noise: &mut random, defined: Vec::new() }.schema(seed, 0).to_string())
    };
    // Some have two branches of one type in a union, and so are invalid.
    let pairs: Vec<[String; 2]> = (0..wanted * 3 / 2).map(pair).collect();
    let input: String = pairs.iter().map(|pair| pair.join("\t") + "\n").collect();
    let verdicts = avro_oracle()?.input(input).output()?;
    let count = |word| verdicts.lines().filter(|verdict| *verdict == word).count();
    let (compatible, incompatible) = (count("COMPATIBLE"), count("INCOMPATIBLE"));
    run.note(format!("Avro: {compatible} compatible and {incompatible} incompatible pairs"));
    ensure!(
        compatible + incompatible >= wanted && compatible.min(incompatible) >= wanted / 4,
        "too few pairs of a kind"
    );
    for (pair, expected) in pairs.iter().zip(verdicts.lines()) {
        let found = match pair.each_ref().map(|text| Schema::parse(Format::Avro, text, &[])) {
            [Ok(reader), Ok(writer)]
                if reader.issues_reading(&writer, Policy::Strict).is_empty() =>
            {
                "COMPATIBLE"
            }
            [Ok(_), Ok(_)] => "INCOMPATIBLE",
            _ => "INVALID",
        };
        ensure!(
            found == expected,
            "{found}, not {expected}, for the reader {} and the writer {}",
            pair[0],
            pair[1]
        );
    }
    Ok(())
}

impl Draw<'_> {
    fn choose(&mut self, shared: &mut SmallRng, count: usize) -> usize {
        let choice = shared.random::<u32>();
        (if self.noise.random_bool(0.06) { self.noise.random() } else { choice }) as usize % count
    }

    /// Each part has its own seed, so that a change in one leaves the others alike.
    fn schema(&mut self, seed: u64, depth: u32) -> Value {
        let shared = &mut SmallRng::seed_from_u64(seed);
        let seeds: [u64; 4] = shared.random();
        let kind = self.choose(shared, if depth < DEPTH_MAX { 14 } else { 8 });
        let plain = json!(PRIMITIVES[self.choose(shared, PRIMITIVES.len())]);
        match if depth == 0 && kind < 6 { 13 } else { kind } {
            0..=3 => plain,
            4 => {
                json!({ "type": "bytes", "logicalType": "decimal", "precision": 4 + self.choose(shared, 2), "scale": 1 })
            }
            5 if self.defined.is_empty() => plain,
            5 => {
                let at = self.choose(shared, self.defined.len());
                json!(self.defined[at])
            }
            6 => {
                let size = 1 + self.choose(shared, 2);
                self.named(shared, json!({ "type": "fixed", "size": size }))
            }
            7 => {
                let symbols = &["A", "B", "C"][self.choose(shared, 2)..2 + self.choose(shared, 2)];
                let mut schema = json!({ "type": "enum", "symbols": symbols });
                if self.choose(shared, 3) == 0 {
                    schema["default"] = json!("B");
                }
                self.named(shared, schema)
            }
            8 => json!({ "type": "array", "items": self.schema(seeds[0], depth + 1) }),
            9 => json!({ "type": "map", "values": self.schema(seeds[0], depth + 1) }),
            10 | 11 => {
                let count = 1 + self.choose(shared, 3);
                let branches = seeds[..count].iter().map(|seed| self.schema(*seed, depth + 1));
                branches
                    .flat_map(|branch| branch.as_array().cloned().unwrap_or_else(|| vec![branch]))
                    .collect()
            }
            _ => {
                let mut record = self.named(shared, json!({ "type": "record" }));
                let fields =
                    seeds.iter().enumerate().filter_map(|(at, seed)| self.field(at, *seed, depth));
                record["fields"] = fields.collect();
                record
            }
        }
    }

    fn named(&mut self, shared: &mut SmallRng, mut schema: Value) -> Value {
        let stem = shared.random::<u32>();
        let name = |variant| format!("N{stem}_{variant}");
        let (own, space) = (self.choose(shared, 2), ["a", "b"][self.choose(shared, 2)]);
        schema["name"] = json!(format!("{space}.{}", name(own)));
        if self.choose(shared, 2) == 0 {
            schema["aliases"] = json!([name(1 - own)]);
        }
        self.defined.push(format!("{space}.{}", name(own)));
        schema
    }

    fn field(&mut self, at: usize, seed: u64, depth: u32) -> Option<Value> {
        let shared = &mut SmallRng::seed_from_u64(!seed);
        let [presence, own, alias, default] = [3, 2, 2, 2].map(|count| self.choose(shared, count));
        if presence == 0 {
            return None;
        }
        let mut field =
            json!({ "name": format!("f{at}_{own}"), "type": self.schema(seed, depth + 1) });
        if alias == 0 {
            field["aliases"] = json!([format!("f{at}_{}", 1 - own)]);
        }
        if let Some(value) = default_of(&field["type"]).filter(|_| default == 0) {
            field["default"] = value;
        }
        Some(field)
    }
}

fn default_of(schema: &Value) -> Option<Value> {
    let schema = schema.get(0).unwrap_or(schema);
    Some(match schema.as_str().or_else(|| schema["type"].as_str())? {
        "null" => Value::Null,
        "boolean" => json!(true),
        "int" | "long" | "float" | "double" => json!(1),
        "bytes" | "string" | "enum" => json!("B"),
        "array" => json!([]),
        "map" => json!({}),
        _ => return None,
    })
}
