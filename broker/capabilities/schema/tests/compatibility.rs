//! Pairs of Protobuf and JSON schemas whose verdicts follow from the documented rules.
//!
//! Each line of a table is `VERDICT | OLD | NEW`. The verdict is the strongest level that accepts the
//! new schema: `full`, `backward`, `forward` or `none`. The lines are model-labelled.

#![expect(clippy::unwrap_used, reason = "a test")]

use strandline_schema::{Format, Level, Policy, Schema};

const PAIRS_MIN: usize = 80;

fn check_table(format: Format, table: &str, complete: impl Fn(&str) -> String) {
    let lines: Vec<_> =
        table.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
    assert!(lines.len() >= PAIRS_MIN, "{} pairs", lines.len());
    let mut wrong = Vec::new();
    for line in lines {
        let [verdict, old, new] = line.split(" | ").map(str::trim).collect::<Vec<_>>()[..] else {
            panic!("{line}")
        };
        let policy = if verdict.ends_with(" lenient") { Policy::Lenient } else { Policy::Strict };
        let verdict = verdict.trim_end_matches(" lenient").to_uppercase();
        let parse = |text| {
            Schema::parse(format, &complete(text), &[]).map_err(|error| format!("{line}: {error}"))
        };
        let (old, new) = (parse(old).unwrap(), parse(new).unwrap());
        // The same change is tested again with a version in between, which only transitive levels
        // look past.
        for (level, history) in Level::ALL
            .into_iter()
            .flat_map(|level| [(level, vec![&old]), (level, vec![&new, &old])])
        {
            let compared = history.iter().take(level.versions());
            let reasons: Vec<_> =
                compared.flat_map(|earlier| level.check(&new, ("old", earlier), policy)).collect();
            let is_hidden = history.len() == 2 && !level.name().ends_with("_TRANSITIVE");
            let passes = level == Level::None
                || is_hidden
                || verdict == "FULL"
                || level.name().starts_with(&verdict);
            if reasons.is_empty() != passes {
                wrong.push(format!("{line}\n    {}: {reasons:?}", level.name()));
                break;
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// A text without `message` at its start is the body of one. `2:` selects proto2.
#[test]
fn protobuf_follows_the_documented_rules() {
    check_table(Format::Protobuf, include_str!("pairs/protobuf.txt"), |text| {
        let (syntax, text) = text.strip_prefix("2:").map_or((3, text), |text| (2, text.trim()));
        let is_file = ["message", "package"].iter().any(|word| text.starts_with(word));
        let file = if is_file { text.to_owned() } else { format!("message M {{ {text} }}") };
        format!("syntax = \"proto{syntax}\"; {file}")
    });
}

#[test]
fn json_schema_follows_the_documented_rules() {
    check_table(Format::Json, include_str!("pairs/json_schema.txt"), str::to_owned);
}
