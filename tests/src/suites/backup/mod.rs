//! `backup`: a restore returns what was there, whatever happened to the cluster in between.
//!
//! Each check has brokers and a directory store of its own, and all run side by side.

mod clocks;
mod clusters;
mod defaults;
mod gaps;
mod going_back;
mod growth;
mod links;
pub(super) mod manual;
mod node;
mod promises;
mod remedies;
mod site;
mod topic;
mod undeletes;
mod used_offsets;

use std::time::{Duration, Instant};

use anyhow::Result;
use strandline_harness::parallel;

use self::site::Site;
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "backup",
    about: "restore points survive deletions, wrong clocks and older disks, and garbage does not",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 120,
    needs: &[Need::Faketime],
    inputs: &manual::PAGES,
    run,
};

type Check = fn(&mut Site) -> Result<()>;

/// The longest come first.
const CHECKS: &[(&str, Check)] = &[
    ("a destroyed cluster gets its replicas back", clusters::destroyed),
    ("the last broker in sync loses its disk", remedies::last_disk),
    ("a survivor continues with the tails after the last point", remedies::lost_majority),
    ("a cluster takes its bucket back from a rehearsal", remedies::rehearsal),
    ("a point without a leader is reported", remedies::uncertain_point),
    ("older disks reject writes until they are adopted", clusters::older_disks),
    ("a stale survivor recovers what was uploaded", clusters::stale_survivor),
    ("a recovery refuses the history of the others", clusters::two_histories),
    ("one broker's history takes the bucket back", clusters::minority_history),
    ("of two histories, that of the majority continues", clusters::outvoted_history),
    ("a former cluster without segments is locked out", clusters::locked_out),
    ("a topic that was linked early gets its replicas", clusters::linked_early),
    ("a clean stop uploads every acknowledged record", clusters::stopped),
    ("a new replica starts inside a batch", clusters::deleted_within_batch),
    ("records that are committed late are uploaded", clusters::committed_late),
    ("the number of objects levels off", growth::levels_off),
    ("an undeleted copy keeps a transaction of the source", links::undeleted),
    ("a recreated source does not empty its copy", links::recreated_source),
    ("a link names what a move would skip, and revives nothing", links::leaving),
    ("a cutover is restored", links::cut_over),
    ("a restore that is too early keeps later points", going_back::too_early),
    ("a compacted topic is restored as it was", going_back::compacted),
    ("deleted records are restored and cloned", going_back::deleted_records),
    ("a newer topic is named, and leaves the store", going_back::newer_topic),
    ("a quiet cluster keeps its last point", clocks::quiet_cluster),
    ("a clock that is ahead changes no restore", clocks::far_ahead),
    ("an adopted store is a backup again", promises::adopted_store),
    ("an older disk rejects writes although the store is slow", promises::slow_store),
    ("a restore keeps the retention of the former brokers", promises::retention),
    ("a pause keeps what was uploaded", promises::paused_uploads),
    ("gaps: a clone and a restore report a lost segment", gaps::clone),
    ("gaps: an undelete reports lost tails", gaps::undelete),
    ("gaps: an undelete names what an outage kept from the store", gaps::long_outage),
    ("gaps: an undelete names a partition without a leader", gaps::no_leader),
    ("gaps: an undelete brings back the offsets of groups", gaps::undeleted_groups),
    ("offsets: a restore skips those that a crash may have lost", used_offsets::after_crash),
    (
        "offsets: after a clean stop, only discarded ones are skipped",
        used_offsets::after_clean_stop,
    ),
    ("offsets: none is skipped after all brokers have stopped", used_offsets::cluster_stop),
    ("offsets: a group of an untiered topic resumes at its end", used_offsets::untiered),
    ("undelete: --at takes the topic that had the name", undeletes::namesakes),
    ("undelete: no transaction is half committed unnoticed", undeletes::transactions),
    ("undelete: a restored cluster skips what a lost undelete used", undeletes::after_restore),
    ("a restored broker needs the former retention of offsets", promises::static_retention),
    ("gaps: a deletion outlasts a short outage of the store", gaps::short_outage),
    ("gaps: a paused topic stays tiered in a restored cluster", gaps::resumed),
    ("gaps: a restore reports lost tails of a paused topic", gaps::paused),
    ("gaps: a copy of an earlier point than was asked for fails", gaps::damaged_point),
    ("defaults: a topic gains replicas, and then needs two in sync", defaults::replicas),
    ("defaults: a linked topic gains replicas", defaults::linked_replicas),
    ("defaults: a topic that is older than the bucket is restored", defaults::new_bucket),
    ("defaults: finalizing tiers the topics of its preview", defaults::finalized),
    ("defaults: the preview says that a bill changes", defaults::tenant_bill),
    ("a clean stop makes a restore point", promises::stopped),
    ("a second snapshot notices lost segments", promises::lost_segments),
    ("a broker that waits for its cluster says so", clusters::waiting),
    ("a damaged tail costs only its own records", promises::restore_with_damage),
    ("a tail that follows an unfinished one is not restored", promises::unfinished_tail),
    ("an undelete does not bring back discarded tails", promises::discarded_tails),
    ("tier verify finds a damaged tail", |site| promises::finds_damage(site, "tier verify")),
    ("tier drill finds a damaged tail", |site| promises::finds_damage(site, "tier drill")),
];

/// Checks that run at once.
const THREADS: usize = 8;

/// How long anything may take on an overloaded machine.
const TIMEOUT: Duration = Duration::from_secs(120);

const PAUSE: Duration = Duration::from_millis(200);

fn run(run: &mut Run) -> Result<()> {
    let dir = run.dir();
    let selected = std::env::var("STRANDLINE_TEST_PARTS").unwrap_or_default();
    let checks: Vec<_> = CHECKS.iter().filter(|(name, _)| name.contains(&selected)).collect();
    let outcomes = parallel::map(&checks, THREADS, |(name, check)| {
        check(&mut Site::new(dir.join(name.replace([' ', ','], "-")))?)
    });
    for ((name, _), outcome) in checks.into_iter().zip(outcomes) {
        run.check(name, outcome);
    }
    Ok(())
}

/// Waits until `condition` succeeds. At the deadline, its last error tells what is lacking.
fn eventually<T>(mut condition: impl FnMut() -> Result<T>) -> Result<T> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        match condition() {
            Ok(value) => return Ok(value),
            Err(error) if Instant::now() > deadline => {
                return Err(error.context(format!("still after {TIMEOUT:?}")));
            }
            Err(_) => std::thread::sleep(PAUSE),
        }
    }
}
