//! Each kind of stored thing is damaged in turn.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::cluster::NODES;
use strandline_harness::wait::wait_until;
use strandline_protocol::ErrorCode;

use super::site::{Site, TIMEOUT, TOPIC, flip};
use crate::shared::common::{files, remove_objects};
use crate::shared::records::{self, Isolation};
use crate::shared::transaction::Transaction;
use crate::suites::model::Session;

/// ListOffsets: the first offset on the leader's disk.
const EARLIEST_LOCAL: i64 = -4;
/// ListOffsets: the last offset in the store.
const LATEST_TIERED: i64 = -5;
const NO_TAILS: [(&str, &str); 2] = [("tier.tail.interval", "1h"), ("tier.restore.interval", "1h")];

type Damage<'a> = &'a dyn Fn(&Site) -> Result<()>;

/// Where the journal of a broker has the end of a batch.
fn find_batch(site: &Site, node: i32, index: usize) -> Result<(PathBuf, u64)> {
    let end = site.written[index].1.last_chunk::<32>().context("a short batch")?;
    for path in files(&site.cluster.directory(node).join("journal"))? {
        if let Some(position) = std::fs::read(&path)?.windows(end.len()).position(|it| it == end) {
            return Ok((path, position as u64));
        }
    }
    anyhow::bail!("broker {node} lacks batch {index}")
}

fn wait_for_repair(site: &Site, node: i32) -> Result<()> {
    wait_until(&format!("broker {node} has repaired its copy"), TIMEOUT, || {
        Ok(site.metric(node, "repaired_offsets_total")? > 0.0
            && site.metric(node, "partitions_damaged")? == 0.0)
    })?;
    site.wait_for_report(&format!("repaired {node}")).map(drop)
}

fn repair(site: &Site, options: &str) -> Result<Value> {
    let words = format!("topic repair {TOPIC} --partition 0 --output json{options}");
    Ok(serde_json::from_str(&site.client(&words)?.output()?)?)
}

fn ensure_intact(site: &Site) -> Result<()> {
    let found = repair(site, "")?;
    ensure!(found["damaged"] == json!([]) && found["repaired_offsets"] == 0, "{found}");
    site.wait_until_healthy()
}

/// A reader finds the damage of the leader. The scrub and `topic repair` find that of followers.
pub(super) fn journal_data(dir: &Path) -> Result<()> {
    let mut site = Site::start(dir, &NO_TAILS)?;
    site.create(&[])?;
    site.write(30, 500)?;
    for (node, index, scrub) in [(NODES[0], 15, "0"), (NODES[1], 20, "2s"), (NODES[2], 25, "0")] {
        site.cluster.stop_one(node)?;
        let (file, position) = find_batch(&site, node, index)?;
        flip(&file, position)?;
        site.cluster.set(node, "journal.scrub.interval", scrub)?;
        site.cluster.start_again(node)?;
        site.wait_for_leader()?;
        site.read_all()?;
        if node == NODES[2] {
            repair(&site, "")?;
        }
        wait_for_repair(&site, node)?;
        ensure_intact(&site)?;
    }
    // The follower has its patch after a crash, too.
    site.cluster.kill(NODES[1])?;
    site.cluster.start_again(NODES[1])?;
    site.wait_for_leader()?;
    site.cluster.stop_one(NODES[0])?;
    site.read_all()?;
    ensure!(site.metric(NODES[1], "repaired_offsets_total")? == 0.0, "the repair was needed again");
    site.cluster.stop()
}

/// No consumer reads these, so only the scrubs can find their damage.
pub(super) fn journal_footer_and_tail(dir: &Path) -> Result<()> {
    let mut site =
        Site::start(dir, &[("journal.scrub.interval", "2s"), ("tier.scrub.interval", "2s")])?;
    site.create(&[])?;
    site.write(30, 100_000)?;
    site.api()?.command("tier snapshot")?.output()?;
    let (file, _) = find_batch(&site, NODES[1], 0)?;
    flip(&file, file.metadata()?.len() - 10)?;
    site.wait_for_report(&format!("footer {}", NODES[1]))?;
    let tails = site.objects(".tail")?;
    let tail = tails
        .iter()
        .max_by_key(|path| path.metadata().map_or(0, |it| it.len()))
        .context("no tail")?;
    flip(tail, tail.metadata()?.len() / 2)?;
    site.wait_for_report("tails")?;
    site.read_all()?;
    // A drill restores the newest point, and reads all its tails.
    wait_until("a restore point has another tail", TIMEOUT, || {
        Ok(site.api()?.command("tier drill")?.finish()?.is_success())
    })?;
    site.wait_until_healthy()?;
    site.cluster.stop()
}

/// The leader has dropped its records, so only followers have other copies.
pub(super) fn objects_and_pages(dir: &Path) -> Result<()> {
    let mut site = Site::start(dir, &NO_TAILS)?;

    site.create(&[("segment.ms", "1"), ("tier.seal.max.age", "1000")])?;
    for value_bytes in [10; 60].into_iter().chain([400_000; 3]) {
        // Each batch gets a segment of its own.
        std::thread::sleep(std::time::Duration::from_millis(3));
        site.write(1, value_bytes)?;
    }
    let end = site.written.len() as i64 * 2;
    // A restart during an upload would leave an orphan beside the objects that are to be damaged.
    wait_until("all segments are uploaded", TIMEOUT, || {
        Ok(site.wire()?.list_offset(TOPIC, 0, LATEST_TIERED).is_ok_and(|last| last + 1 == end))
    })?;
    site.restart(NODES[0], &[("tier.local.disk.percent", "0")])?;
    site.wait_for_leader()?;
    wait_until("the leader drops its records", TIMEOUT, || {
        Ok(site.wire()?.list_offset(TOPIC, 0, EARLIEST_LOCAL).is_ok_and(|start| start == end))
    })?;
    let mut segments = site.objects(".segment")?;
    segments.retain(|path| path.metadata().is_ok_and(|it| it.len() > 700_000));
    let [block, footer, lost] = &segments[..] else { anyhow::bail!("large objects: {segments:?}") };
    let damages: [(&str, Damage<'_>); 4] = [
        ("block", &|_| flip(block, 300_000)),
        ("footer", &|_| flip(footer, footer.metadata()?.len() - 60)),
        ("object", &|_| Ok(std::fs::remove_file(lost)?)),
        ("page", &|site| {
            let pages = site.objects(".page")?;
            ensure!(!pages.is_empty(), "there is no page");
            pages.iter().try_for_each(|page| flip(page, 20))
        }),
    ];
    for (name, damage) in damages {
        // A start forgets the cached footers and pages.
        site.cluster.stop_one(NODES[0])?;
        damage(&site)?;
        site.cluster.start_again(NODES[0])?;
        site.wait_for_leader()?;
        site.read_all().context(name)?;
        site.wait_for_report("repaired").context(name)?;
        ensure_intact(&site).context(name)?;
    }
    site.api()?.command(&format!("tier verify {TOPIC}"))?.output()?;
    site.cluster.stop()
}

/// Only the replicas of its origin have the records of a clone's object.
pub(super) fn clone(dir: &Path) -> Result<()> {
    let mut site = Site::start(dir, &NO_TAILS)?;
    site.create(&[("tier.seal.max.age", "1000")])?;
    site.write(10, 500)?;
    wait_until("the records are uploaded", TIMEOUT, || {
        Ok(site.wire()?.list_offset(TOPIC, 0, LATEST_TIERED)? == 19)
    })?;
    site.api()?.command(&format!("topic clone {TOPIC} copy"))?.output()?;
    remove_objects(site.objects(".tail")?)?;
    site.objects(".segment")?.iter().try_for_each(|path| flip(path, 300))?;
    site.read_topic("copy")?;
    site.cluster.stop()
}

/// An object with an abort marker is lost everywhere.
pub(super) fn discard(dir: &Path) -> Result<()> {
    let mut site = Site::start(dir, &NO_TAILS)?;
    site.create(&[])?;
    let offload = |site: &Site| site.api()?.command(&format!("tier offload {TOPIC}"))?.output();
    site.write(2, 20)?;
    Transaction::begin(site.cluster.bootstrap(), "transfers")?.write(TOPIC, 3)?;
    // A start ends the segment, here between the records and their marker.
    site.cluster.cut_power()?;
    site.cluster.start_together(&NODES)?;
    site.wait_for_leader()?;
    let mut next = Transaction::begin(site.cluster.bootstrap(), "transfers")?;
    site.write(2, 20)?;
    offload(&site)?;
    let lost = site.objects(".segment")?.pop().context("no object")?;
    next.write(TOPIC, 1)?;
    next.commit()?;
    site.write(1, 20)?;
    offload(&site)?;
    site.cluster.cut_power()?;
    site.objects(".tail")?.iter().chain([&lost]).try_for_each(std::fs::remove_file)?;
    site.cluster.start_together(&NODES[..2])?;

    let words = format!("topic repair {TOPIC} --partition 0 --execute");
    wait_until("the damage is listed", TIMEOUT, || {
        Ok(repair(&site, "").is_ok_and(|it| it["damaged"] != json!([])))
    })?;
    let refused = site.client(&words)?.finish()?;
    ensure!(
        !refused.is_success() && refused.stderr.contains("--force"),
        "while a replica is down: {}",
        refused.all()
    );
    site.wait_for_report("repairing")?;
    site.cluster.start_again(NODES[2])?;
    site.wait_for_leader()?;
    wait_until("consumers are told", TIMEOUT, || {
        Ok(site.wire()?.fetch(TOPIC, 0, site.written[2].0, 1)?.error
            == ErrorCode::CorruptMessage.code())
    })?;
    site.wait_for_report("lost")?;
    site.client(&words)?.output()?;

    let session = Session::connect(site.cluster.bootstrap(), None)?;
    let offsets = |isolation| -> Result<Vec<i64>> {
        let read = session.block_on(records::read(session.client(), TOPIC, 0, isolation))?;
        Ok(read.iter().map(|record| record.offset).collect())
    };
    let last = site.written[4].0;
    let committed = offsets(Isolation::ReadCommitted)?;
    // The marker of the second transaction may have come after the last batch.
    ensure!(
        committed.len() == 7 && committed[..5] == [0, 1, 2, 3, 12] && committed[5] == last,
        "{committed:?}"
    );
    ensure!(offsets(Isolation::ReadUncommitted)?.len() == 10);
    site.cluster.stop()
}

/// The only copy of an object is truncated within its last batch, once for each choice.
pub(super) fn unproven(dir: &Path) -> Result<()> {
    let mut site = Site::start(dir, &[NO_TAILS[0], NO_TAILS[1], ("tier.compression", "none")])?;
    site.create(&[])?;
    for (choice, start) in [("keep", 0), ("discard", 6)] {
        let former = site.objects(".segment")?;
        site.write(2, 20)?;
        site.write(1, 5_000)?;
        site.api()?.command(&format!("tier offload {TOPIC}"))?.output()?;
        site.cluster.cut_power()?;
        site.objects(".tail")?.iter().try_for_each(std::fs::remove_file)?;
        let object = site.objects(".segment")?.into_iter().find(|it| !former.contains(it));
        std::fs::File::options().write(true).open(object.context("no object")?)?.set_len(2_000)?;
        site.cluster.start_together(&NODES)?;
        site.wait_for_leader()?;
        let unproven = json!([{ "start": start, "end": start + 4 }]);
        wait_until("the unproven offsets are listed", TIMEOUT, || {
            Ok(repair(&site, "")
                .is_ok_and(|it| it["unproven"] == unproven && it["obstacles"] == json!([])))
        })?;
        ensure!(repair(&site, " --execute --force").is_err(), "no choice was needed");
        repair(&site, &format!(" --execute --{choice}-unproven"))?;
    }
    site.write(1, 20)?;
    let session = Session::connect(site.cluster.bootstrap(), None)?;
    let read = records::read(session.client(), TOPIC, 0, Isolation::ReadCommitted);
    let offsets: Vec<_> = session.block_on(read)?.iter().map(|record| record.offset).collect();
    ensure!(offsets == [0, 1, 2, 3, 12, 13], "{offsets:?}");
    site.cluster.stop()
}
