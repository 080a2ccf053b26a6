//! SIGKILLs at random instants under Java and librdkafka, idempotent and with five requests in
//! flight, while a consumer stays attached.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rand::RngExt;
use strandline_harness::broker::BrokerOptions;

use crate::shared::server::Server;
use crate::shared::witnesses::{Witnesses, pause};
use crate::suite::Run;

/// A restart within this time after the SIGKILL is a quick one; half of the wanted ones must be.
const QUICK: Duration = Duration::from_millis(300);

pub(super) fn run(run: &mut Run) -> Result<()> {
    let mut server = Server::start_with(run, "storm", BrokerOptions::allow_warnings)?;
    let witnesses = Witnesses::start(&server.bootstrap(), "storm", &[("retention.ms", "-1")])?;
    kill_and_start(run, &mut server)?;
    witnesses.judge(run)?;
    server.finish(run);
    Ok(())
}

/// SIGKILLs at random instants, each followed by a start.
fn kill_and_start(run: &Run, server: &mut Server) -> Result<()> {
    let wanted = run.amount(10, 200);
    let mut rng = run.rng(1);
    let (mut kills, mut quick, mut slowest) = (0, 0, Duration::ZERO);
    // On a busy disk a killed process exits slowly, so more kills may be needed for the quick ones.
    while kills < wanted || quick < wanted / 2 {
        ensure!(kills < wanted * 5, "only {quick} of {kills} restarts were quick");
        pause(rng.random_range(20..3_000));
        let killed = Instant::now();
        server.kill()?;
        // Most of them come back at once, so that clients meet a broker that just started.
        pause(if kills % 3 != 2 { 0 } else { rng.random_range(300..3_000) });
        let started = Instant::now();
        quick += u32::from(started - killed <= QUICK);
        server.start_again().with_context(|| format!("after SIGKILL {kills}"))?;
        kills += 1;
        slowest = slowest.max(started.elapsed());
    }
    run.note(format_args!(
        "{kills} SIGKILLs, {quick} of them with a restart within {QUICK:?}, slowest start {:.0} ms",
        slowest.as_secs_f64() * 1e3
    ));
    Ok(())
}
