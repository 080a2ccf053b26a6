//! Loading a file of JSON lines with `strandline produce`, against `kcat -P` into the same broker.

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::Path;
use std::time::Instant;

use anyhow::{Result, ensure};
use strandline_harness::command::Cmd;
use strandline_harness::tools;

use super::TOPIC;
use crate::compare::Run;
use crate::load::create_topic;
use crate::machine::prefault;
use crate::row::{Row, Target};
use crate::system::System;

const LINE_BYTES: usize = 125;

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    let rounds = (0..run.rounds()).map(|round| {
        run.on_empty_directory(&run.strandline, &mut |system, dir| measure(run, system, dir, round))
    });
    let rounds = rounds.collect::<Result<Vec<_>>>()?;
    let of =
        |load: usize, figure: usize| rounds.iter().map(|it| it[load][figure]).collect::<Vec<_>>();
    let (kcat, small) = (of(0, 0), of(3, 1));
    let rate = |metric: &str, load| {
        Row::new(metric, "MB/s", &of(load, 0), &[], Target::OfLimitAtLeast(1.0, &kcat))
    };
    let memory = "`produce` of 1 GB, memory against 100 MB";
    Ok(vec![
        rate("`produce` of 1 GB of JSON lines, against `kcat -P`", 1),
        rate("the same with `--input json-values`", 2),
        Row::new(memory, "MB", &of(2, 1), &[], Target::OfLimitAtMost(1.1, &small)),
    ])
}

/// The MB/s and the highest memory in MB of each load.
fn measure(run: &Run, system: &dyn System, dir: &Path, round: usize) -> Result<[[f64; 2]; 4]> {
    prefault(dir)?;
    let mut broker = system.spawn(dir, None)?;
    broker.wait_until_listening()?;
    let own = run.strandline.command().into_std().get_program().to_string_lossy().into_owned();
    let (kcat, bootstrap) = (tools::kcat()?, &broker.bootstrap);
    let loads = [
        (format!("{} -P -b {bootstrap} -l -t", kcat.display()), 8_000_000),
        (format!("{own} produce -b {bootstrap}"), 8_000_000),
        (format!("{own} produce -b {bootstrap} --input json-values"), 8_000_000),
        (format!("{own} produce -b {bootstrap} --input json-values"), 800_000),
    ];
    let mut figures = [[0.0; 2]; 4];
    for at in (round..round + 4).map(|at| at % 4) {
        let ((command, lines), topic) = (&loads[at], format!("{TOPIC}-{at}"));
        let file = dir.join(format!("{lines}.jsonl"));
        if !file.exists() {
            write_events(&file, *lines)?;
        }
        create_topic(bootstrap, &topic, 1)?;
        let timed =
            Cmd::new("time").args(["-f", "%M"]).args(command.split(' ')).arg(&topic).arg(&file);
        let began = Instant::now();
        let said = timed.finish()?.succeeded()?.stderr;
        let rate = (lines * LINE_BYTES) as f64 / 1e6 / began.elapsed().as_secs_f64();
        figures[at] =
            [rate, said.lines().last().unwrap_or_default().parse::<f64>()? * 1_024.0 / 1e6];
        let describe = run
            .strandline
            .command()
            .args(["topic", "describe", &topic, "-o", "json", "-b", bootstrap]);
        let described: serde_json::Value = serde_json::from_str(&describe.output()?)?;
        ensure!(described[0]["partitions"][0]["end"] == *lines, "records are missing: {described}");
    }
    Ok(figures)
}

fn write_events(path: &Path, lines: usize) -> Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    for number in 0..lines as u64 {
        let session = number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let start = format!(
            r#"{{"id":{number},"session":"{session:016x}","cents":{},"path":"/products/"#,
            session % 20_000
        );
        writeln!(file, r#"{start:x<width$}"}}"#, width = LINE_BYTES - 3)?;
    }
    Ok(file.into_inner()?.sync_all()?)
}
