//! Iceberg tables: other projects' engines read them through the catalog, and find exactly the
//! committed records of their topics.

mod ambiguity;
mod bad_days;
mod catalogs;
mod differences;
mod election;
mod external;
mod history;
mod java_client;
mod keys;
mod kills;
mod manual;
mod mirror;
mod points;
mod rebuilds;
mod rights;
mod site;
mod upkeep;
mod values;

use std::path::Path;

use anyhow::Result;
use strandline_harness::parallel;

pub(super) use self::ambiguity::longs;
pub(super) use self::site::{files, rows_of};
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "tables",
    about: "Iceberg tables equal their topics under kills and schema changes; bad days, rights, the manual",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 200,
    needs: &[Need::Tables, Need::Minio],
    inputs: &["docs/operations/tables.md"],
    run,
};

/// Runs only the checks whose names contain this text.
const PARTS: &str = "STRANDLINE_TEST_PARTS";

/// Checks mostly wait for commit intervals.
const THREADS: usize = 4;

/// What a check gets.
#[derive(Debug, Clone, Copy)]
struct Setting<'a> {
    dir: &'a Path,
    seed: u64,
    is_full: bool,
    /// The names that `strandline table connect` has for them.
    engines: &'a [&'a str],
}

type Check = fn(Setting<'_>) -> Result<()>;

const CHECKS: [(&str, Check); 50] = [
    ("three brokers on MinIO, killed with their writers", kills::on_minio),
    ("one broker on a directory, killed with its writer", kills::on_directory),
    ("random schemas and values", values::random),
    ("times before 1970 and without a zone, and several types of events", values::edges),
    ("a record that expands to gigabytes is rejected", values::expanding),
    ("keys across partitions, with delete files", keys::run),
    ("added partitions give no key a second row", keys::added_partitions),
    ("an older record does not revive a key", keys::late_record),
    ("a rebuild after compaction does not revive a key", keys::rebuild),
    ("a rebuild with timestamps out of order is refused", rebuilds::timestamps),
    ("a rebuild does not lose the row before a rejected record", rebuilds::rejected),
    ("a rebuild needs its schemas, and the records of a table that is off", rebuilds::schemas),
    ("a rebuild of a mirror keeps the keys at risk", rebuilds::mirror),
    ("a failback that would lose rows is refused", rebuilds::failback),
    ("a rebuild after a restore keeps the rows of deleted records", rebuilds::deleted_records),
    ("a rebuild follows a restore that goes forward", rebuilds::forward),
    ("keys keep their nanoseconds, and the numbers of enums", ambiguity::exact_keys),
    ("keys gain a field", ambiguity::added_field),
    ("a mirror's database fails over, and changes its keys", ambiguity::failover),
    ("a mirror keeps unchanged values, or says that it may differ", differences::unchanged),
    ("forget passes a blocked mirror, which notices the gap", differences::forgotten),
    ("a mirror of a topic that has lost its snapshot says so", differences::late),
    ("a table gets its name in a catalog back", catalogs::name_reused),
    ("a mock of the catalog Glue", catalogs::glue),
    ("a mock of the catalog Polaris", catalogs::polaris),
    ("an unclean election loses markers", election::run),
    ("an external catalog", external::run),
    ("a restore finds the tables of its point", points::built_in),
    ("a restore finds the tables of its point in an external catalog", points::external),
    ("a restore finds the table of its point within a transaction", points::transactions),
    ("a restore removes the rows of the commits that it revokes", points::revoked),
    ("a restore warns of a missing table, and a table expires with its point", points::expiry),
    ("a restore to before the table's end", history::restore),
    ("a restore to an earlier point, and then to a later one", history::back_and_forth),
    ("a restore beside the running cluster, and the way back", history::rehearsal),
    ("a restore to before a column was renamed", history::renamed_column),
    ("a topic is cloned, deleted, recreated and erased", history::topics),
    ("a failover to a linked cluster, and the failback", history::failback),
    ("the store moves", history::tier_move),
    ("500 columns and a record of 20 MB", bad_days::odd_records),
    ("wrong configs and a lost file", bad_days::blocked),
    ("describe --wait waits for an open transaction", bad_days::open_transaction),
    ("retention waits for a missing writer, and then counts the gap", bad_days::retention),
    ("tombstones wait for an upsert table", bad_days::tombstones),
    ("100 quiet partitions make few files", upkeep::small_files),
    ("partitioning changes, and old rows expire", upkeep::old_rows),
    ("old rows of an idle table leave the bucket after a restart", upkeep::idle_built_in),
    ("old rows of an idle table in an external catalog do too", upkeep::idle_external),
    ("rights and tenants", rights::run),
    ("the manual", manual::run),
];

const FULL_CHECKS: [(&str, Check); 7] = [
    ("a restore finds the tables of its point in Apache's catalog", points::apache),
    ("a mirror of PostgreSQL through Debezium", mirror::whole_rows),
    ("a mirror of PostgreSQL with the default replica identity", mirror::default_identity),
    ("Apache Iceberg's REST catalog", |setting| catalogs::apache(setting, "iceberg")),
    ("Apache Iceberg's REST catalog before 1.9", |setting| {
        catalogs::apache(setting, "old-iceberg")
    }),
    ("our requests are those of Iceberg's Java client", |setting| {
        java_client::run(setting, "iceberg")
    }),
    ("our requests are those of Iceberg's Java client before 1.9", |setting| {
        java_client::run(setting, "old-iceberg")
    }),
];

fn run(run: &mut Run) -> Result<()> {
    let engines = run.amount(&["pyiceberg"][..], &["pyiceberg", "duckdb", "spark"]);
    let part = std::env::var(PARTS).unwrap_or_default();
    let is_full = run.amount(false, true);
    let all = FULL_CHECKS.into_iter().filter(|_| is_full).chain(CHECKS);
    let checks: Vec<_> = (0..).zip(all).filter(|(_, (name, _))| name.contains(&part)).collect();
    let (dir, seed) = (run.dir().to_owned(), run.seed());
    let results = parallel::map(&checks, THREADS, |(number, (_, check))| {
        let dir = dir.join(format!("check-{number:02}"));
        std::fs::create_dir_all(&dir)?;
        check(Setting { dir: &dir, seed, is_full, engines })
    });
    for ((_, (name, _)), result) in checks.iter().zip(results) {
        run.check(name, result);
    }
    Ok(())
}
