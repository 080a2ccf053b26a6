//! Goal: a move is exact, or its commands say that it is not. Method: small topics move between two
//! single brokers, so that each check takes seconds.

use std::path::Path;

use anyhow::{Result, ensure};
use strandline_client::{EARLIEST, LATEST};
use strandline_harness::batch::batch;
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::clients::Topic;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;

use super::commands::{Admin, ask};
use super::groups::{Groups, NOTE};
use super::logs::{self, twin};
use super::{Checks, TIMEOUT};

/// Returns the outcome of each check.
pub(super) fn check(dir: &Path) -> Result<Checks> {
    let options = |name| BrokerOptions::new(dir.join(name)).allow_warnings();
    // The records are of 2023, so only this default of the source keeps them.
    let source = options("exact-source").set("log.retention.ms", -1).start()?;
    let target = options("exact-target").start()?;
    let both = Both { admin: Admin(target.admin().to_owned()), source, target };
    let checks = [
        ("clients cannot set link.name", both.guard_link_name()),
        ("configs and deletions are followed and verified", both.follow_and_verify()),
        ("an import brings all groups, or fails without a trace", both.import()),
        ("a group may be ahead of the copy", both.promote_with_a_group_ahead()),
        ("skipped records are reported", both.skip_records()),
    ];
    Ok(checks.map(|(name, outcome)| (name.to_owned(), outcome)).into())
}

struct Both {
    source: Broker,
    target: Broker,
    admin: Admin,
}

fn write(topic: &Topic, records: usize) -> Result<()> {
    let batch = batch(records, 20, 1);
    Wire::connect(&topic.bootstrap)?.produce_anywhere(&topic.name, 0, &batch).map(drop)
}

impl Both {
    /// A topic with 100 records in the source, and its name here.
    fn create(&self, name: &str) -> Result<(Topic, Topic)> {
        let there = logs::create(self.source.bootstrap(), name, 1, &[])?;
        write(&there, 100)?;
        let here = twin(&there, self.target.bootstrap());
        Ok((there, here))
    }

    fn link(&self, name: &str) -> Result<()> {
        let from = self.source.bootstrap();
        self.admin.run(&format!("link create {name} --from {from} --topics {name} --groups *"))?;
        self.admin.wait_for_copies(&[name])
    }

    fn wait_for_status(&self, part: &str) -> Result<()> {
        wait_until(&format!("the status says `{part}`"), TIMEOUT, || {
            Ok(self.admin.command("link status")?.finish()?.all().contains(part))
        })
    }

    fn guard_link_name(&self) -> Result<()> {
        let here = self.target.bootstrap();
        let created = ask(here, "topic create stolen --config link.name=old");
        ask(here, "topic create stolen")?;
        for outcome in [created, ask(here, "topic alter stolen --config link.name=old")] {
            let said = format!("{outcome:?}");
            ensure!(outcome.is_err() && said.contains("link.name is read-only"), "{said}");
        }
        Ok(())
    }

    fn follow_and_verify(&self) -> Result<()> {
        let ((there, here), admin) = (self.create("ledger")?, &self.admin);
        self.link("ledger")?;
        let configs = || ask(&here.bootstrap, "topic describe ledger");
        ensure!(configs()?.contains("retention.ms"), "the copy has\n{}", configs()?);
        admin.manual(&["link verify"], "")?.output()?;
        ask(&there.bootstrap, "topic alter ledger --config max.message.bytes=77777")?;
        logs::delete_before(&there, 60)?;
        wait_until("the copy follows", TIMEOUT, || {
            Ok(configs()?.contains("77777") && logs::offset(&here, 0, EARLIEST)? == 60)
        })?;
        ask(&here.bootstrap, "topic alter ledger --config max.message.bytes=88888")?;
        ensure!(admin.differences("ledger")? == ["configs"], "verify misses a config");
        admin.fails("link cutover ledger", "max.message.bytes")?;
        ensure!(write(&here, 1).is_err(), "a refused cutover has opened the topic");
        // Only the final sync can bring it.
        Groups::of(&there.bootstrap)?.commit("late", "ledger", 70)?;
        admin.run("link cutover ledger --accept configs")?;
        let found = Groups::of(&here.bootstrap)?.committed("late", "ledger")?;
        ensure!(found == Some((70, NOTE.to_owned())), "the group has {found:?}");
        write(&here, 1)?;
        ensure!(admin.differences("ledger")?.is_empty(), "the open topic differs");
        write(&there, 2)?;
        self.wait_for_status("a producer may still write to the source")?;
        ensure!(admin.differences("ledger")? == ["ends"], "verify misses late writes");
        admin.run("link delete ledger").map(drop)
    }

    fn import(&self) -> Result<()> {
        let ((there, here), admin) = (self.create("eu-orders")?, &self.admin);
        let (groups, ids) = (Groups::of(&there.bootstrap)?, (0..50).map(|at| format!("g{at}")));
        ids.clone().try_for_each(|id| groups.commit(&id, &there.name, 7))?;
        groups.set_share("workers", &there.name, 9)?;
        let import = |words: &str| format!("import --from {} --topics {words}", there.bootstrap);
        logs::create(&here.bootstrap, &here.name, 1, &[])?;
        admin.fails(&import("eu-orders"), "exists here already")?;
        admin.fails(&import("eu-orders,typo --prefix eu-"), "no such topic")?;
        admin.fails(&import("none*"), "no topic of the source matches")?;
        admin.run(&import("eu-* --prefix eu- --full"))?;
        let status = admin.command("link status")?.finish()?.all();
        ensure!(!status.contains("import"), "the link is left:\n{status}");
        let copy = Topic { name: "eu-eu-orders".to_owned(), ..here };
        ensure!(logs::offset(&copy, 0, LATEST)? == 100, "records are missing");
        let groups = Groups::of(&copy.bootstrap)?;
        for id in ids {
            let found = groups.committed(&id, &copy.name)?;
            ensure!(found == Some((7, NOTE.to_owned())), "{id} has {found:?}");
        }
        ensure!(groups.share("workers")? == 9, "the share group has lost its place");
        // The same number of records in both clusters, but not the same ones.
        write(&there, 1)?;
        Wire::connect(&copy.bootstrap)?.produce_anywhere(&copy.name, 0, &batch(1, 20, 2))?;
        admin.fails(&import("eu-* --prefix eu-"), "eu-eu-orders-0")
    }

    fn promote_with_a_group_ahead(&self) -> Result<()> {
        let (there, here) = self.create("ahead")?;
        Groups::of(&there.bootstrap)?.commit("fast", "ahead", 500)?;
        self.link("ahead")?;
        let groups = Groups::of(&here.bootstrap)?;
        let offset = || anyhow::Ok(groups.committed("fast", "ahead")?.map(|(offset, _)| offset));
        wait_until("the offset is copied", TIMEOUT, || Ok(offset()? == Some(500)))?;
        let shown = self.admin.run("link status --groups")?;
        ensure!(shown.contains("fast"), "the groups are\n{shown}");
        let fetched = Wire::connect(&here.bootstrap)?.fetch("ahead", 0, 500, 1_000)?;
        ensure!(fetched.error == 0, "a consumer gets error {}", fetched.error);
        self.admin.run("link delete ahead")?;
        self.admin.run("link promote ahead")?;
        ensure!(offset()? == Some(100), "the group would skip records from {:?}", offset()?);
        Ok(())
    }

    fn skip_records(&self) -> Result<()> {
        let (there, here) = self.create("gaps")?;
        self.link("gaps")?;
        self.admin.run("link delete gaps")?;
        // A fetch that is under way may still bring records.
        wait_until("the link has stopped", TIMEOUT, || {
            let before = logs::offset(&there, 0, LATEST)?;
            write(&there, 10)?;
            Ok(logs::offset(&here, 0, LATEST)? + 100 < before)
        })?;
        let end = logs::offset(&there, 0, LATEST)?;
        logs::delete_before(&there, end - 1)?;
        self.link("gaps")?;
        self.wait_for_status("before they were copied")?;
        self.admin.run("link cutover gaps")?;
        self.admin.run("link delete gaps").map(drop)
    }
}
