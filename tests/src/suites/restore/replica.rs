//! The read-only replica of a round: it follows the cluster under load, serves when that is gone, and follows the restored one.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use strandline_harness::broker::Broker;
use strandline_harness::minio::Minio;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;

use super::{LATEST, TIMEOUT, broker, check_stored, fails, read, strandline, topic};
use crate::suites::eos::{Contents, compare};

const REFUSAL: &str = "read-only replica";

pub(super) struct Replica(Broker);

impl Replica {
    pub(super) fn start(data: &Path, store: &str) -> Result<Self> {
        Ok(Self(broker(data).read_only(store).set("tier.tail.interval", "2000").start()?))
    }

    pub(super) fn data(&self) -> &Path {
        self.0.data()
    }

    /// Waits until the ends of a topic are as `is_there` wants them.
    fn wait_for(&self, name: &str, is_there: impl Fn(i32, i64) -> bool) -> Result<()> {
        let mut wire = Wire::connect(self.0.bootstrap())?;
        wait_until(&format!("the replica has {name}"), TIMEOUT, || {
            // A partition is not served while its log begins anew.
            let mut has = |partition| {
                wire.list_offset(name, partition, LATEST).is_ok_and(|end| is_there(partition, end))
            };
            Ok((0..super::PARTITIONS).all(&mut has))
        })
    }

    /// With the original gone: it has what was `stored`, refuses changes, and writes nothing. Gives its input, which is all that the
    /// store has: a replica that starts has caught up.
    pub(super) fn check_alone(
        &mut self,
        minio: &Minio,
        stored: &[(u64, i32, i64)],
    ) -> Result<Contents> {
        self.wait_for("input", |partition, end| {
            stored.iter().all(|(_, of, offset)| *of != partition || *offset < end)
        })?;
        let input = topic(self.0.bootstrap(), "input");
        check_stored(&read(&input)?, stored)?;
        let objects = minio.objects("restore")?;
        for change in [
            "produce input",
            "topic create new",
            "topic delete input",
            "topic alter input --set retention.ms=1",
        ] {
            let command = strandline(&change.split(' ').collect::<Vec<_>>())?;
            let command = command.env("BOOTSTRAP_SERVERS", self.0.bootstrap()).input("record\n");
            fails(command, REFUSAL).context(change)?;
        }
        fails(strandline(&["tier", "snapshot", "--admin", self.0.admin()])?, REFUSAL)?;
        self.0.kill()?;
        self.0.start_again()?;
        let followed = read(&input)?;
        check_stored(&followed, stored)?;
        ensure!(minio.objects("restore")? == objects, "the objects have changed");
        Ok(followed)
    }

    /// It goes on with the restored history, which may be shorter, and with the transactions that have copied all of it.
    pub(super) fn check_restored(&mut self, restored: &Broker, input: &Contents) -> Result<()> {
        let mut wire = Wire::connect(restored.bootstrap())?;
        let ends =
            (0..super::PARTITIONS).map(|it| Ok((it, wire.list_offset("input", it, LATEST)?)));
        let wanted = ends.collect::<Result<Vec<_>>>()?;
        self.wait_for("input", |partition, end| wanted.contains(&(partition, end)))?;
        ensure!(read(&topic(self.0.bootstrap(), "input"))? == *input, "it has other records");
        let mut last = Ok(());
        let copied = wait_until("the replica has the whole copy", TIMEOUT, || {
            last = compare(input, &topic(self.0.bootstrap(), "copy"));
            Ok(last.is_ok())
        });
        last.and(copied)?;
        self.0.stop()?;
        self.0.check_diagnostics()
    }
}
