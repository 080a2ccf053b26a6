//! `produce` and `consume`.

use std::path::Path;

use anyhow::{Result, ensure};
use serde_json::json;

use super::shell::Shell;
use crate::shared::transaction::Transaction;
use crate::suites::tenants::eventually;

pub(super) fn copy(dir: &Path) -> Result<()> {
    let (shell, mut broker) = Shell::with_broker(dir)?;
    shell.run("topic create payments copy -r 1 -c retention.ms=-1")?;
    let begin = |records| {
        let mut transaction = Transaction::begin(broker.bootstrap(), "payer")?;
        transaction.write("payments", records).map(|()| transaction)
    };
    begin(3)?;
    begin(2)?.commit()?;
    let _open = begin(4)?;
    let offsets = "--format %o,";
    shell.expect(&format!("consume payments {offsets}"), "0,1,2,4,5,7,8,9,10,")?;
    let committed = "consume payments --isolation read_committed";
    eventually(|| shell.expect(&format!("{committed} {offsets}"), "4,5,"))?;
    shell.expect(&format!("{committed} {offsets} --group reader"), "4,5,")?;
    shell.produce("copy --input json", &shell.run(&format!("{committed} -o json"))?)?;
    shell.expect(&format!("consume copy {offsets}"), "0,1,")?;
    let marked = shell.run("consume payments -o json")?;
    let counts =
        ["offset", "aborted", "pending"].map(|word| marked.matches(&format!("\"{word}\"")).count());
    ensure!(counts == [9, 3, 4], "{marked}");
    shell.produce("copy --input json", &marked)?;
    shell.expect(&format!("consume copy {offsets}"), "0,1,2,3,")?;
    broker.stop()
}

pub(super) fn find(dir: &Path) -> Result<()> {
    let (shell, mut broker) = Shell::with_broker(dir)?;
    shell.run("topic create orders -p 12")?;
    let order =
        |(key, total, city)| json!({ "key": key, "value": { "total": total, "city": city } });
    let orders = [("a", 90, "Berlin"), ("b", 1000, "Bern"), ("a", 101, "Oslo"), ("c", 7, "Rome")];
    let lines = orders.map(|of| order(of).to_string()).join("\n");
    shell.produce(
        "orders --input json",
        &format!("{lines}\n{}", json!({ "key": "c", "value": null })),
    )?;
    let keys = |filter: &str| -> Result<String> {
        let mut keys: Vec<_> =
            shell.run(&format!("consume orders --format %k {filter}"))?.chars().collect();
        keys.sort_unstable();
        Ok(keys.into_iter().collect())
    };
    for (filter, expected) in [
        ("--where 'value.total > 100'", "ab"),
        ("--where 'value.city ~ ber'", ""),
        ("--where 'value.city ~ ber' -i", "ab"),
        ("--where 'value.total < 100 and key = a or value.city = Bern'", "ab"),
        ("--key a", "aa"),
        ("--key c", "cc"),
        ("--key nobody", ""),
    ] {
        let found = keys(filter)?;
        ensure!(found == expected, "{filter} finds `{found}` instead of `{expected}`");
    }
    let current = shell.run("consume orders --key a --current")?;
    ensure!(current.contains("Oslo") && current.lines().count() == 1, "{current}");
    shell.refuses("consume orders --key c --current", "was deleted")?;
    shell.refuses("consume orders --where 'total > 100'", "value")?;
    broker.stop()
}

pub(super) fn input(dir: &Path) -> Result<()> {
    let (shell, mut broker) = Shell::with_broker(dir)?;
    shell.run("topic create json lines times -c retention.ms=-1")?;
    shell.produce(
        "json --input json",
        "\u{feff}{\"value\":{\"n\":1}}\r\n\r\n{\"value\":\"b\"}\n\n",
    )?;
    shell.expect("consume json", "{\"n\":1}\nb\n")?;
    shell.expect("consume json -o 1 -o text", "b\n")?;
    shell.produce("lines", "a\rb\rc\r")?;
    shell.expect("consume lines", "a\nb\nc\n")?;
    // 11:00 and 12:00 UTC on 1 March 2026.
    let at = |ms: i64| json!({ "timestamp": 1_772_362_800_000 + ms, "value": ms.to_string() });
    shell.produce("times --input json", &format!("{}\n{}", at(0), at(3_600_000)))?;
    shell.expect("consume times --from-timestamp 2026-03-01T12:30:00+01:00", "3600000\n")?;
    shell.run("topic alter lines --set retention.ms=7days")?;
    ensure!(shell.run("topic describe lines")?.contains("retention.ms=604800000"), "not 7 days");
    shell.refuses("topic alter lines --unset nope", "nope")?;
    shell.refuses("quota delete --user alice producer_bytes_rate", "producer_byte_rate")?;
    broker.stop()
}

pub(super) fn reset(dir: &Path) -> Result<()> {
    let (shell, mut broker) = Shell::with_broker(dir)?;
    shell.run("topic create jobs -p 2")?;
    shell.run("topic create jobs -p 5 --if-not-exists")?;
    for partition in 0..2 {
        shell.produce(&format!("jobs -p {partition}"), "a\nb\nc\n")?;
    }
    let committed = || {
        anyhow::Ok(
            shell.json("group describe workers")?["offsets"]
                .as_array()
                .map(|all| all.iter().map(|it| it["committed"].clone()).collect::<Vec<_>>()),
        )
    };
    shell.refuses("group reset workers --topic jobs --shift-by 1", "no offset")?;
    shell.refuses("group reset workers --topic jobs -p 2 --to 1", "2")?;
    ensure!(shell.says("group reset workers --topic jobs --to 1", "would create it")?);
    ensure!(shell.says("group reset wrokers --topic jobs --to 1 --execute", "creates it")?);
    ensure!(!shell.says("group reset wrokers --topic jobs --to 1", "no group")?);
    let file = shell.run("group reset workers --topic jobs --to 1h --export --execute")?;
    ensure!(file == "jobs,0,0\njobs,1,0\n", "{file}");
    shell.run("group reset workers --topic jobs:1 --shift-by 1 --execute")?;
    ensure!(committed()? == Some(vec![json!(0), json!(1)]));
    std::fs::write(dir.join("offsets.csv"), "\u{feff}jobs,0,2\r\n")?;
    shell.run("group reset workers --from-file offsets.csv --execute")?;
    ensure!(committed()? == Some(vec![json!(2), json!(1)]));
    broker.stop()
}
