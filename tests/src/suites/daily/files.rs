//! `produce` with files. How each format is read is tested in `strandline-input`.

use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use rustix::process::Signal;
use strandline_harness::cluster::Cluster;
use strandline_harness::command::Cmd;
use strandline_harness::process::Process;
use strandline_harness::tools;
use strandline_harness::wait::wait_until;

use super::shell::Shell;

const TIMEOUT: Duration = Duration::from_secs(120);

pub(super) fn formats(dir: &Path) -> Result<()> {
    let (shell, mut broker) = Shell::with_broker(dir)?;
    shell.run("topic create sales packed binary copy -c retention.ms=-1")?;
    let fields = r#"[{"name":"id","type":"long"},{"name":"item","type":"string"},{"name":"at","type":"string"}]"#;
    fs::write(
        dir.join("sale.avsc"),
        format!(r#"{{"type":"record","name":"Sale","fields":{fields}}}"#),
    )?;
    shell.run("schema register sales-value sale.avsc")?;
    fs::write(
        dir.join("sales.csv"),
        b"Sales;;\r\nID;Item;At\r\n7;\"M\xfcsli\r\n007\";2026-12-24\r\n;;\r\n",
    )?;
    let load = "produce sales --input csv --key-field id --timestamp-field at --schema sales-value sales.csv";
    shell.refuses(load, "--encoding windows-1252")?;
    shell.run(&format!("{load} --encoding windows-1252"))?;
    let sale = r#"7 1798070400000 {"id":7,"item":"Müsli\r\n007","at":"2026-12-24"}"#;
    shell.expect("consume sales --decode --format '%k %T %s'", sale)?;

    fs::write(dir.join("a.json"), "[\n  {\"n\": 1.10},\n  {\"n\": 2}\n]\n")?;
    Cmd::new("gzip").args(["-k", "a.json"]).dir(dir).output()?;
    shell.run("produce packed --input json-values a.json.gz --file a.json")?;
    shell.expect("consume packed", &"{\"n\":1.10}\n{\"n\":2}\n".repeat(2))?;
    shell.refuses("produce packed --input json a.json", "--input json-values")?;
    let warned = shell.command("produce packed a.json")?.finish()?.succeeded()?.stderr;
    ensure!(warned.contains("--input json-values"), "{warned}");

    shell.run("produce binary --input whole -k file --header from=test a.json.gz")?;
    let kcat = format!(
        "{} -C -J -e -q -b {} -t binary > kcat.jsonl",
        tools::kcat()?.display(),
        broker.bootstrap()
    );
    Cmd::new("sh").args(["-c", &kcat]).dir(dir).output()?;
    shell.run("produce copy --input kcat kcat.jsonl")?;
    shell.expect("consume copy -o json", &shell.run("consume binary -o json")?)?;
    shell.expect(
        "consume copy --format %S",
        &fs::metadata(dir.join("a.json.gz"))?.len().to_string(),
    )?;
    dialect(&shell, dir)?;
    doubts(&shell, dir)?;
    by_hand(&shell, dir)?;
    typing(&shell, dir)?;
    broker.stop()
}

fn dialect(shell: &Shell, dir: &Path) -> Result<()> {
    shell.run("topic create costs")?;
    let fields = r#"[{"name":"day","type":{"type":"int","logicalType":"date"}},{"name":"sum","type":"long"}]"#;
    fs::write(
        dir.join("cost.avsc"),
        format!(r#"{{"type":"record","name":"Cost","fields":{fields}}}"#),
    )?;
    shell.run("schema register costs-value cost.avsc")?;
    fs::write(dir.join("costs.csv"), "Costs\n\"5\\\"\";24/12/2026;12.000\n")?;
    let load = "produce costs costs.csv --input csv --schema costs-value --skip-lines 1 --escape \\ \
                --columns id,day,sum --key-field id --decimal-mark , --date-order dmy";
    shell.refuses(load, "--ignore-columns")?;
    let load = format!("{load} --ignore-columns id");
    shell
        .expect(&format!("{load} --dry-run"), "key=5\" {\"day\":\"2026-12-24\",\"sum\":12000}\n")?;
    shell.run(&load)?;
    shell.expect("consume costs --decode --format '%k %s'", r#"5" {"day":20811,"sum":12000}"#)
}

fn by_hand(shell: &Shell, dir: &Path) -> Result<()> {
    shell.run("topic create orders")?;
    fs::write(dir.join("bare.csv"), "1, ann\n")?;
    fs::write(dir.join("typed.csv"), "id, customer\n2, bob\n")?;
    shell.refuses("produce orders --input csv bare.csv", "--no-header")?;
    let load = "produce orders --input csv --key-field customer";
    shell.refuses(&format!("{load} --columns id,customer bare.csv"), "--spaces trim")?;
    shell.run(&format!("{load} -p 0 --columns id,customer --spaces trim bare.csv"))?;
    shell.run(&format!("{load} -p 0 typed.csv"))?;
    shell.expect("consume orders --format [%k]", "[ann][bob]")
}

/// What only the schema, the topic or another file reveals.
fn doubts(shell: &Shell, dir: &Path) -> Result<()> {
    shell.run("topic create parts -c message.timestamp.type=LogAppendTime")?;
    let schema = r#"{"type":"record","name":"Part","fields":[
        {"name":"day","type":{"type":"int","logicalType":"date"}},
        {"name":"id","type":["null",{"type":"string","logicalType":"uuid"}]},
        {"name":"note","type":["null","string"]},
        {"name":"count","type":"long"}]}"#;
    fs::write(dir.join("part.avsc"), schema)?;
    shell.run("schema register parts-value part.avsc")?;
    fs::write(dir.join("xaa"), "day,id,note,count\n20261224,,,5.0\n")?;
    fs::write(dir.join("xab"), "a,b,c,d\n1,2,3,4\n")?;
    let load = "produce parts xaa --input csv --schema parts-value --timestamp-field day";
    shell.refuses(&format!("{load} --ignore-columns day"), "CreateTime")?;
    let warned = shell.command(load)?.finish()?.succeeded()?.stderr;
    ensure!(warned.contains("CreateTime") && warned.contains("--null"), "{warned}");
    shell.expect(
        "consume parts --decode",
        "{\"day\":20811,\"id\":null,\"note\":\"\",\"count\":5}\n",
    )?;
    let warned = shell.command("produce parts xaa xab --input csv")?.finish()?.succeeded()?.stderr;
    ensure!(warned.contains("xab: its header differs"), "{warned}");
    Ok(())
}

/// A typed row arrives before the input ends. It waits a second for the sample, so progress is due.
fn typing(shell: &Shell, dir: &Path) -> Result<()> {
    shell.run("topic create typed")?;
    let produce = shell.command("")?.into_std();
    let line = format!("'{}' produce typed --input csv", produce.get_program().display());
    let script = Cmd::new("script").args(["-qec", &line, "/dev/null"]);
    let mut script = script.env("XDG_CONFIG_HOME", dir).env_remove("BOOTSTRAP_SERVERS").into_std();
    let mut script = script.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    script.stdin.as_mut().context("it is piped")?.write_all(b"a;b\n1;2\n")?;
    let arrived = wait_until("the row arrives", TIMEOUT, || {
        Ok(shell.run("consume typed")? == "{\"a\":\"1\",\"b\":\"2\"}\n")
    });
    let shown = String::from_utf8(script.wait_with_output()?.stdout)?;
    ensure!(shown.contains("1 record written") && !shown.contains("per second"), "{shown}");
    arrived
}

pub(super) fn ends(dir: &Path) -> Result<()> {
    let (shell, mut broker) = Shell::with_broker(dir)?;
    shell.run("topic create small -c max.message.bytes=2000")?;
    shell.run("topic create large slow -c max.message.bytes=8MiB")?;
    fs::write(dir.join("lines"), "some text\n".repeat(1_000) + &"x".repeat(3 << 20) + "\nlast\n")?;
    shell.refuses("produce small lines --dry-run", "line 1001: the record takes")?;
    let checked = shell.json("produce large lines --dry-run")?;
    ensure!(
        checked["checked"] == 1_002 && checked["first"][4]["value"] == "some text",
        "{checked}"
    );
    shell.refuses("produce small lines", "1000 records written to small: lines: line 1001")?;
    ensure!(shell.json("produce large lines")?["records"] == 1_002);
    shell.refuses("produce large lines missing", "cannot read missing")?;
    ensure!(shell.json("topic describe large")?[0]["partitions"][0]["end"] == 1_002);

    let mut slow = Process::start("produce", shell.command("produce slow lines --rate 20")?)?;
    wait_until("it has begun", TIMEOUT, || Ok(!shell.run("consume slow")?.is_empty()))?;
    slow.signal(Signal::INT)?;
    ensure!(slow.wait_end(TIMEOUT)?.code() == Some(130));
    let count = match shell.run("consume slow")?.lines().count() {
        1 => "interrupted: 1 record written to slow".to_owned(),
        count => format!("interrupted: {count} records written to slow"),
    };
    ensure!(slow.lines() == [count], "{:?}", slow.lines());
    broker.stop()
}

pub(super) fn failover(dir: &Path) -> Result<()> {
    let mut cluster = Cluster::start(&dir.join("data"), &[("journal.prealloc", "32MiB")])?;
    let shell = Shell::new(dir, cluster.bootstrap(), cluster.admin_address(1)?)?;
    shell.run("topic create loaded -p 1 -c max.message.bytes=2000")?;
    let lines: String = (0..100_000).map(|number| format!("{number}\n")).collect();
    fs::write(dir.join("lines"), &lines)?;
    let partition = || anyhow::Ok(shell.json("topic describe loaded")?[0]["partitions"][0].take());
    let leader = i32::try_from(partition()?["leader"].as_i64().context("no leader")?)?;
    let mut load = Process::start("produce", shell.command("produce loaded lines")?)?;
    wait_until("it has begun", TIMEOUT, || Ok(partition()?["end"].as_i64() > Some(1_000)))?;
    cluster.kill(leader)?;
    ensure!(load.wait_end(TIMEOUT)?.success(), "{:?}", load.lines());
    ensure!(shell.run("consume loaded")? == lines, "the topic differs from the file");
    cluster.start_again(leader)
}
