//! Clones and a deleted topic of a round: made under load, and looked at after the restore.

use anyhow::{Context, Result, ensure};
use rand::rngs::SmallRng;
use rand::seq::SliceRandom as _;
use strandline_harness::broker::Broker;
use strandline_harness::clients::{Client, Span, Topic};
use strandline_harness::wire::Wire;

use super::{PARTITIONS, check_prefix, check_stored, read, strandline, topic};
use crate::suites::eos::{Contents, by_partition};

const RECORDS: u64 = 300;

pub(super) struct StoredTopics {
    /// What the clone of the input had when it was made.
    clone: Contents,
    /// Which of the two clones of the input was deleted before the restore.
    deleted_clone: &'static str,
}

impl StoredTopics {
    /// `acknowledged` is what the input has at least.
    pub(super) fn make(
        (input, copy): (&Topic, &Topic),
        admin: &str,
        acknowledged: &[(u64, i32, i64)],
        random: &mut SmallRng,
    ) -> Result<Self> {
        let bootstrap = &input.bootstrap;
        let clones =
            [(&*input.name, "clone"), ("clone", "clone-of-clone"), (&*copy.name, "clone-of-copy")];
        for (source, name) in clones {
            strandline(&["topic", "clone", source, name, "--admin", admin])?.output()?;
        }
        let clone = read(&topic(bootstrap, "clone"))?;
        check_stored(&clone, acknowledged).context("the clone")?;
        // It never gets a segment, and is deleted before a tail object is due.
        Wire::connect(bootstrap)?.create_topic("young", PARTITIONS, &[])?;
        Client::FranzGo.produce(
            &topic(bootstrap, "young"),
            "young",
            Span { first: 0, count: RECORDS },
            &["none"],
        )?;
        let mut names = ["clone", "clone-of-clone"];
        names.shuffle(random);
        for name in ["young", names[0]] {
            strandline(&["topic", "delete", name, "-b", bootstrap])?.output()?;
        }
        Ok(Self { clone, deleted_clone: names[0] })
    }

    /// What was deleted before the restore comes back; then the input and its clones go and come back in any order.
    pub(super) fn check(
        &self,
        broker: &Broker,
        input: &Contents,
        random: &mut SmallRng,
    ) -> Result<()> {
        let on = |name| topic(broker.bootstrap(), name);
        let undelete =
            |name| strandline(&["topic", "undelete", name, "--admin", broker.admin()])?.output();
        for name in ["young", self.deleted_clone] {
            undelete(name)?;
        }
        let young: usize = read(&on("young"))?.values().map(Vec::len).sum();
        ensure!(
            young as u64 == RECORDS,
            "{young} of {RECORDS} records of a deleted topic have come back"
        );
        let copied = by_partition(&Client::read_committed(&on("clone-of-copy"))?)?;
        check_prefix(&copied, input).context("the clone of the copy")?;
        let mut family =
            [("input", input), ("clone", &self.clone), ("clone-of-clone", &self.clone)];
        let check = |topics: &[(&'static str, &Contents)], when: String| {
            topics.iter().try_for_each(|(name, records)| {
                ensure!(read(&on(name))? == **records, "{name} has other records {when}");
                Ok(())
            })
        };
        family.shuffle(random);
        for (at, (name, _)) in family.iter().enumerate() {
            strandline(&["topic", "delete", name, "-b", broker.bootstrap()])?.output()?;
            check(&family[at + 1..], format!("after {name} was deleted"))?;
        }
        family.shuffle(random);
        family.iter().try_for_each(|(name, _)| undelete(name).map(drop))?;
        check(&family, "after it has come back".to_owned())
    }
}
