//! `inventory`: what a link leaves behind is reported, and a cutover that would make a group skip
//! records is refused. Small topics move between two single brokers.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::batch::batch;
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;

use super::link::commands::{Admin, ask};
use super::link::groups::Groups;
use super::link::{CONFIGS, TIMEOUT, logs};
use crate::shared::group_configs;
use crate::shared::transaction::Transaction;
use crate::suite::{Class, Run, Suite, When};
use crate::suites::admin::Api;
use crate::suites::registry::Registry;

pub(crate) const SUITE: Suite = Suite {
    name: "inventory",
    about: "a link copies or reports the groups, group configs, schemas, ACLs and quotas of its source",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 120,
    needs: &[],
    inputs: &[],
    run,
};

const ISOLATION: &str = "share.isolation.level";
const LIMIT: &str = "share.delivery.count.limit";

fn run(run: &mut Run) -> Result<()> {
    let options = |name| BrokerOptions::new(run.dir().join(name)).allow_warnings();
    let source = options("source").set("authorizer.class.name", "acl");
    let source = source.set("allow.everyone.if.no.acl.found", true).start()?;
    let target = options("target").start()?;
    let mut both = Both { admin: Admin(target.admin().to_owned()), source, target };
    run.check(
        "a forgotten group stops a cutover, and a link keeps its groups",
        both.forget_group(),
    );
    run.check("other groups that are left behind are warnings", both.leave_groups());
    run.check("a group that falls behind during a cutover stops it", both.fall_behind());
    run.check("a group that was moved back in the source stops a cutover", both.rewind());
    run.check("so does a share group, and a group that has had members here", both.rewind_others());
    run.check("a misspelt group stops a cutover and an import", both.misspell());
    run.check("no topic is stranded silently", both.strand());
    run.check("configs of groups are copied, followed and verified", both.copy_configs());
    run.check("a group without offsets gets its configs", both.configure_unused());
    run.check("records after an open transaction are compared", both.hang());
    run.check("schemas that are left behind stop a cutover and an import", both.leave_schemas());
    run.check("schemas, ACLs and quotas are listed", both.list_the_rest());
    run.check("what cannot be read is a warning", both.hide());
    run.check("a promotion needs no source", both.promote());
    Ok(())
}

struct Both {
    source: Broker,
    target: Broker,
    admin: Admin,
}

fn write(broker: &Broker, topic: &str, records: usize) -> Result<()> {
    Wire::connect(broker.bootstrap())?.produce_anywhere(topic, 0, &batch(records, 20, 1)).map(drop)
}

/// Checks the names of all items that have a kind and a state.
fn lists(result: &Value, kind: &str, state: &str, names: &[&str]) -> Result<()> {
    let items = result["inventory"].as_array().context("no inventory")?.iter();
    let items: Vec<_> = items.filter(|it| it["kind"] == kind && it["state"] == state).collect();
    let found: Vec<_> = items.iter().filter_map(|it| it["names"].as_array()).flatten().collect();
    ensure!(!items.is_empty() && json!(found) == json!(names), "{kind}, {state}: {result}");
    Ok(())
}

impl Both {
    /// A topic with 100 records in the source, where the group `billing` is at `offset`.
    fn create(&self, topic: &str, offset: i64) -> Result<()> {
        logs::create(self.source.bootstrap(), topic, 1, &CONFIGS)?;
        write(&self.source, topic, 100)?;
        Groups::of(self.source.bootstrap())?.commit("billing", topic, offset)
    }

    fn json(&self, words: &str) -> Result<Value> {
        Ok(serde_json::from_str(&self.admin.run(&format!("{words} --output json"))?)?)
    }

    /// Creates or changes a link with the name of its topic.
    fn link(&self, topic: &str, options: &str) -> Result<Value> {
        let from = self.source.bootstrap();
        let created = self
            .json(format!("link create {topic} --from {from} --topics {topic} {options}").trim())?;
        self.admin.wait_for_copies(&[topic]).map(|()| created)
    }

    fn cut_over(&self, words: &str, part: &str) -> Result<()> {
        self.says(&format!("link cutover {words}"), part)
    }

    /// The command must succeed, and say `part`.
    fn says(&self, words: &str, part: &str) -> Result<()> {
        let said = self.admin.command(words)?.finish()?.succeeded()?.all();
        ensure!(said.contains(part), "`{words}` says: {said}");
        Ok(())
    }

    fn forget_group(&self) -> Result<()> {
        self.create("orders", 40)?;
        self.create("unrelated", 0)?;
        Groups::of(self.source.bootstrap())?.commit("stranger", "unrelated", 1)?;
        Groups::of(self.source.bootstrap())?.set_share("packers", "orders", 99)?;
        let groups = ["billing", "packers"];
        lists(&self.link("orders", "")?, "groups", "not_copied", &groups)?;
        lists(&self.json("link verify orders")?, "groups", "not_copied", &groups)?;
        self.refuses("orders", &groups)?;
        ensure!(self.admin.count("copying")? == 1, "the refused cutover has begun");
        self.link("orders", "--groups *")?;
        lists(&self.link("orders", "")?, "groups", "copied", &groups)?;
        lists(&self.link("orders", "--groups=")?, "groups", "not_copied", &groups)?;
        lists(&self.link("orders", "--groups billing")?, "groups", "not_copied", &["packers"])?;
        self.cut_over("orders", "billing")?;
        let found = Groups::of(self.target.bootstrap())?.committed("billing", "orders")?;
        ensure!(matches!(found, Some((40, _))), "the group has {found:?}");
        Ok(())
    }

    fn leave_groups(&self) -> Result<()> {
        for (topic, options) in [("accepted", ""), ("chosen", "--groups stranger"), ("moved", "")] {
            self.create(topic, 40)?;
            self.link(topic, options)?;
        }
        self.cut_over("accepted --accept groups", "billing")?;
        self.cut_over("chosen", "billing")?;
        Groups::of(self.target.bootstrap())?.commit("billing", "moved", 100)?;
        self.cut_over("moved", "group reset")?;
        // Only the transaction's marker follows the group's offset.
        self.create("finished", 101)?;
        let mut last = Transaction::begin(self.source.bootstrap(), "last")?;
        last.write("finished", 1)?;
        last.commit()?;
        self.link("finished", "")?;
        self.cut_over("finished", "billing")
    }

    /// An open transaction, whose record the group has read, holds the cutover back.
    fn fall_behind(&self) -> Result<()> {
        self.create("busy", 101)?;
        let mut open = Transaction::begin(self.source.bootstrap(), "busy")?;
        open.write("busy", 1)?;
        self.link("busy", "")?;
        let api = Api::new(self.target.admin());
        let started =
            api.expect(202, "POST /v1/linked-topics/cutover", &json!({ "topics": ["busy"] }))?;
        wait_until(
            "the cutover has begun",
            TIMEOUT,
            || Ok(self.admin.count("cutting_over")? == 1),
        )?;
        open.write("busy", 5)?;
        open.commit()?;
        let ended = api.ended(&started)?;
        ensure!(ended["cutover"]["failed"] == json!(["busy"]), "{ended}");
        self.cut_over("busy --accept groups", "billing")
    }

    fn rewind(&self) -> Result<()> {
        let here = Groups::of(self.target.bootstrap())?;
        self.create("rewound", 8)?;
        self.link("rewound", "--groups billing")?;
        wait_until("the offset is copied", TIMEOUT, || {
            Ok(here.committed("billing", "rewound")?.is_some())
        })?;
        Groups::of(self.source.bootstrap())?.commit("billing", "rewound", 2)?;
        self.admin.fails("link cutover rewound", "at 2 in the source")?;
        here.commit_with_epoch("billing", "rewound", 50, 0)?;
        self.admin
            .fails("link cutover rewound", "at 2 in the source")
            .context("2 to 7 are unread")?;
        Groups::of(self.source.bootstrap())?.commit("billing", "rewound", 8)?;
        self.cut_over("rewound", "than in the source: billing")
            .context("the group has consumed here")
    }

    fn rewind_others(&mut self) -> Result<()> {
        let there = Groups::of(self.source.bootstrap())?;
        let here = Groups::of(self.target.bootstrap())?;
        let move_all = |offset| {
            there.commit("joined", "again", offset)?;
            there.set_share("share-idle", "again", offset)?;
            there.set_share("share-joined", "again", offset)
        };
        self.create("again", 100)?;
        move_all(8)?;
        self.link("again", "--groups joined,share-*")?;
        wait_until("the offsets are copied", TIMEOUT, || {
            Ok(self.admin.differences("again")?.is_empty())
        })?;
        here.visit("joined", "again", false)?;
        here.visit("share-joined", "again", true)?;
        move_all(2)?;
        self.refuses("again", &["joined", "share-idle", "share-joined"])?;

        // A restarted broker no longer knows which offsets it has copied.
        self.target.stop()?;
        self.target.start_again()?;
        self.admin = Admin(self.target.admin().to_owned());
        self.admin.wait_for_copies(&["again"])?;
        self.refuses("again", &["share-idle"])?;
        ask(self.target.bootstrap(), "group reset share-idle --topic again --to 2 --execute")?;
        self.cut_over("again", "than in the source: joined, share-joined.")
    }

    /// The cutover must be refused because of exactly these groups.
    fn refuses(&self, topic: &str, groups: &[&str]) -> Result<()> {
        let finished =
            self.admin.command(&format!("link cutover {topic} --output json"))?.finish()?;
        let result: Value = serde_json::from_str(&finished.stdout)?;
        let refused = result["refused"].as_array().into_iter().flatten();
        let refused: Vec<_> = refused.map(|it| &it["name"]).collect();
        ensure!(!finished.is_success() && json!(refused) == json!(groups), "{result}");
        Ok(())
    }

    fn misspell(&self) -> Result<()> {
        self.create("typo", 3)?;
        let from = self.source.bootstrap();
        let import = format!("import --from {from} --topics typo --groups biling");
        self.admin.fails(&import, "group billing would skip")?;
        let created = self.link("typo", "--groups biling")?;
        lists(&created, "groups", "not_copied", &["biling", "billing"])?;
        self.admin.fails("link cutover typo", "group billing would skip")?;
        self.cut_over("typo --accept groups", "biling")?;
        let late =
            self.json(&format!("link create typo --from {from} --topics typo --groups billing"))?;
        ensure!(lists(&late, "groups", "copied", &["billing"]).is_err(), "{late}");
        lists(&late, "groups", "not_copied", &["billing"])
    }

    fn strand(&self) -> Result<()> {
        self.create("pre", 100)?;
        let create = format!("link create pre --from {} --topics pre", self.source.bootstrap());
        self.admin.run(&format!("{create} --prefix o- --acls"))?;
        self.admin.wait_for_copies(&["o-pre"])?;
        self.admin.fails(&create, "--prefix 'o-'")?;
        self.says(&format!("{create} --prefix o-"), "no longer copies ACLs")?;
        self.says("link delete pre", "o-pre")?;
        self.admin.run(&format!("{create} --prefix o-"))?;
        self.cut_over("o-pre", "writable")
    }

    fn configure_unused(&self) -> Result<()> {
        self.create("planned", 100)?;
        group_configs::set(self.source.bootstrap(), "future", LIMIT, "3")?;
        lists(&self.link("planned", "--groups *")?, "group_configs", "copied", &["future"])?;
        self.cut_over("planned", "future")?;
        let found = group_configs::get(self.target.bootstrap(), "future", LIMIT)?;
        ensure!(found == "3", "the group has {found}");
        Ok(())
    }

    fn copy_configs(&self) -> Result<()> {
        let [there, here] = [&self.source, &self.target].map(Broker::bootstrap);
        let set = |cluster, name, value| group_configs::set(cluster, "workers", name, value);
        let copied = |name| group_configs::get(here, "workers", name);
        self.create("jobs", 100)?;
        Groups::of(there)?.set_share("workers", "jobs", 9)?;
        set(there, LIMIT, "3")?;
        set(there, "errors.deadletterqueue.topic.name", "dlq.jobs")?;
        let created = self.link("jobs", "--groups workers")?;
        lists(&created, "group_configs", "copied", &["workers"])?;
        lists(&created, "group_configs", "not_copied", &["workers"])
            .context("no dead-letter topic")?;
        wait_until("the offset is copied", TIMEOUT, || {
            Ok(Groups::of(here)?.share("workers").is_ok())
        })?;
        ensure!(copied(LIMIT)? == "3", "the offset has arrived before the configs");
        set(there, LIMIT, "4")?;
        wait_until("the change is followed", TIMEOUT, || Ok(copied(LIMIT)? == "4"))?;
        set(here, LIMIT, "7")?;
        ensure!(self.admin.differences("jobs")? == ["configs"], "verify misses a config");
        self.admin.fails("link cutover jobs", LIMIT)?;
        set(there, ISOLATION, "read_committed")?;
        self.cut_over("jobs --accept configs", "dlq.jobs")?;
        let found = [copied(ISOLATION)?, copied(LIMIT)?];
        ensure!(found == ["read_committed", "7"], "the group has {found:?}");
        Ok(())
    }

    fn hang(&self) -> Result<()> {
        let there = self.source.bootstrap();
        self.create("hanging", 100)?;
        let mut open = Transaction::begin(there, "hanging")?;
        open.write("hanging", 1)?;
        let mut later = Transaction::begin(there, "later")?;
        later.write("hanging", 100)?;
        later.commit()?;
        self.link("hanging", "")?;
        let found = self.json("link verify hanging --full")?;
        let is_reported = found["warnings"].to_string().contains("open at offset 100");
        ensure!(found["records"] == 201 && is_reported, "{found}");
        Ok(())
    }

    fn leave_schemas(&self) -> Result<()> {
        let (there, here) = (self.source.bootstrap(), self.target.admin());
        for topic in ["framed", "loaded", "known"] {
            logs::create(there, topic, 1, &CONFIGS)?;
            let produce = Broker::command_line()?.args(["produce", topic, "-b", there]);
            produce.input("\0\0\0\0\x01value\n").output()?;
        }
        // The first schema gets the id 1. A subject with another id does not explain the records.
        let registry = Registry(Api::new(here));
        registry.register("known-value", &json!("string"))?;
        registry.register("framed-value", &json!("long"))?;
        self.link("known", "")?;
        self.admin.run("link cutover known")?;
        self.link("framed", "")?;
        self.admin.fails("link cutover framed", "--accept schemas")?;
        self.cut_over("framed --accept schemas", "accepted")?;
        let import = format!("import --from {there} --topics loaded");
        self.admin.fails(&import, "--accept schemas")?;
        self.says(&format!("{import} --accept schemas"), "accepted")
    }

    fn list_the_rest(&self) -> Result<()> {
        let there = self.source.bootstrap();
        logs::create(there, "typed", 1, &CONFIGS)?;
        let produce = Broker::command_line()?.args(["produce", "typed", "-b", there]);
        produce.input("\0\0\0\0\x07value\n").output()?;
        logs::create(there, "keyed", 1, &CONFIGS)?;
        let produce = Broker::command_line()?.args(["produce", "keyed", "-b", there]);
        produce.args(["--key-separator", ":"]).input("\0\0\0\0\x07key:value\n").output()?;
        lists(&self.link("keyed", "")?, "schemas", "not_copied", &["keyed"])?;
        for words in [
            "acl allow ANONYMOUS all --topic typed",
            "acl allow bob read --topic elsewhere",
            "quota set --user alice producer_byte_rate=1MB",
            "quota set --user carol producer_byte_rate=1MB",
        ] {
            ask(there, words)?;
        }
        ask(self.target.bootstrap(), "quota set --user carol producer_byte_rate=2MB")?;
        for result in [self.link("typed", "")?, self.json("link verify typed")?] {
            lists(&result, "schemas", "not_copied", &["typed"])?;
            lists(&result, "acls", "not_copied", &["User:ANONYMOUS"])?;
            lists(&result, "quotas", "not_copied", &["user=alice"])?;
        }
        // Any registry will do, and the source's needs a login.
        let options = format!("--acls --schema-registry http://{}/registry", self.target.admin());
        let created = self.link("typed", &options)?;
        lists(&created, "schemas", "copied", &[])?;
        lists(&created, "acls", "copied", &["User:ANONYMOUS", "User:bob"])?;
        self.says("link verify typed", "authorizer.class.name")?;
        self.cut_over("typed", "user=alice")?;
        self.admin.run("link delete typed").map(drop)
    }

    /// The link's user keeps only the rights that topics and offsets need.
    fn hide(&self) -> Result<()> {
        self.create("hidden", 40)?;
        ask(self.source.bootstrap(), "acl allow ANONYMOUS read --group billing")?;
        ask(self.source.bootstrap(), "acl allow ANONYMOUS create --cluster")?;
        let created = self.link("hidden", "--groups billing")?;
        lists(&created, "group_configs", "unreadable", &["billing"])?;
        for kind in ["groups", "acls", "quotas"] {
            lists(&created, kind, "unreadable", &[])?;
        }
        self.cut_over("hidden", "DescribeConfigs permission on the group")?;
        lists(&self.json("link verify hidden")?, "quotas", "unreadable", &[])
    }

    fn promote(&mut self) -> Result<()> {
        self.create("lost", 40)?;
        self.link("lost", "")?;
        self.source.kill()?;
        self.admin.run("link promote lost")?;
        write(&self.target, "lost", 1)
    }
}
