//! PostgreSQL, Debezium and a table, with random changes and kills. Only in the full form.

use std::time::Duration;

use anyhow::{Result, ensure};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use strandline_harness::connect::Worker;
use strandline_harness::ports::free_port;
use strandline_harness::postgres::{Postgres, USER};
use strandline_harness::tools::avro_converter;
use strandline_harness::wait::wait_until;

use super::Setting;
use super::site::{Site, TIMEOUT, options};

const TOPIC: &str = "shop.public.items";
const ROUNDS: u32 = 12;

const TABLE: &str = "create table items (id int primary key, name text, price numeric(12, 2),
    wide numeric(60, 20), ratio numeric, day date, short timestamp(3), long timestamp,
    zoned timestamptz, clock time, flag boolean, blob bytea);";

/// Every name is stored out of line, so updates leave it out unless the database logs whole rows.
const LARGE_VALUES: &str = "alter table items alter name set storage external;
    alter table items set (toast_tuple_target = 128);";

/// The columns after `id`, from a random number `r`.
const VALUES: &str = "repeat(md5(r::text), 1 + (r * 200)::int), (r - 0.5) * 1e9, r::numeric * 1e39 / 7,
    nullif(round(r::numeric, (r * 9)::int), 1), date '1900-01-01' + (r * 80000)::int,
    timestamp '1960-01-01' + r * interval '30000 days', timestamp '1960-01-01' + r * interval '30000 days',
    to_timestamp(r * 4e9), time '00:00' + r * interval '23 hours', r < 0.5, decode(md5(r::text), 'hex')";

/// The rows as `engines.py` prints them. Debezium drops the trailing zeros of a number without a scale.
const ROWS: &str = "select coalesce(jsonb_agg(jsonb_strip_nulls(to_jsonb(items) || jsonb_build_object(
    'price', price::text, 'wide', wide::text, 'ratio', trim_scale(ratio)::text, 'blob', encode(blob, 'hex'),
    'short', (extract(epoch from short) * 1e6)::bigint, 'long', (extract(epoch from long) * 1e6)::bigint,
    'zoned', (extract(epoch from zoned) * 1e6)::bigint, 'clock', to_char(clock, 'HH24:MI:SS.US'))) order by id), '[]')
    from items";

pub(super) fn whole_rows(setting: Setting<'_>) -> Result<()> {
    run(setting, true)
}

/// Keys stay the same and in their partitions, because the table could not follow them.
pub(super) fn default_identity(setting: Setting<'_>) -> Result<()> {
    run(setting, false)
}

fn run(setting: Setting<'_>, logs_rows: bool) -> Result<()> {
    let identity =
        if logs_rows { "alter table items replica identity full;" } else { LARGE_VALUES };
    let admin = format!("127.0.0.1:{}", free_port()?);
    let mut broker = options(setting.dir).set("admin.listener", admin).allow_warnings().start()?;
    let (site, postgres) = (Site::of(&broker), Postgres::start()?);
    let mut random = SmallRng::seed_from_u64(setting.seed);
    postgres.sql(USER, &format!("{TABLE} {identity} {}", changes(&mut random, 0, logs_rows)))?;
    site.create(TOPIC, 2, "table.mode=schema table.envelope=debezium cleanup.policy=compact")?;
    let mut worker =
        Worker::start_with(setting.dir, "worker", &site.bootstrap, &[avro_converter()?])?;
    worker.configure("changes", &connector(&site, postgres.port()))?;
    worker.runs("changes")?;
    for round in 1..=ROUNDS {
        match round % 4 {
            0 => postgres.sql(USER, &format!("alter table items add extra_{round} bigint"))?,
            1 if logs_rows => {
                site.run(&format!("topic alter {TOPIC} --partitions {}", 2 + round))?
            }
            _ if round == 6 => postgres.sql(USER, "alter table items alter id type bigint")?,
            _ => String::new(),
        };
        postgres.sql(USER, &changes(&mut random, round, logs_rows))?;
        // The kill is to fall anywhere between the database's commit and the table's.
        std::thread::sleep(Duration::from_millis(random.random_range(0..3_000)));
        match random.random_range(0..4) {
            0 => worker.kill().and_then(|()| worker.start_again())?,
            1 => broker.kill().and_then(|()| broker.start_again())?,
            _ => {}
        }
        worker.runs("changes")?;
    }
    postgres.sql(USER, "insert into items (id, name) values (-1, 'the last change')")?;
    let expected: Vec<Value> = serde_json::from_str(&postgres.sql(USER, ROWS)?)?;
    wait_until("the table has the last change", 3 * TIMEOUT, || {
        Ok(site.rows("pyiceberg", TOPIC).is_ok_and(|rows| rows.iter().any(|row| row["id"] == -1)))
    })?;
    for engine in setting.engines {
        let mut rows = site.rows(engine, TOPIC)?;
        rows.sort_by_key(|row| row["id"].as_i64());
        rows.iter_mut()
            .filter_map(Value::as_object_mut)
            .for_each(|row| row.retain(|name, _| !name.starts_with("kafka_")));
        let difference = rows.iter().zip(&expected).find(|(row, wanted)| row != wanted);
        ensure!(difference.is_none(), "{engine} and PostgreSQL have {difference:?}");
        ensure!(
            rows.len() == expected.len(),
            "{engine} has {} of {} rows",
            rows.len(),
            expected.len()
        );
    }
    let table = site.table(TOPIC)?;
    ensure!(
        logs_rows || table["notes"].to_string().contains("leave out"),
        "no value was left out: {table}"
    );
    broker.stop()
}

/// Inserts, updates, deletions, and changes of keys.
fn changes(random: &mut SmallRng, round: u32, changes_keys: bool) -> String {
    let mut sql = format!("select setseed({});", random.random::<f64>());
    for _ in 0..40 {
        let (first, count) = (random.random_range(0..400), random.random_range(0..12));
        let ids = format!("id between {first} and {first} + {count}");
        sql += &match random.random_range(0..6) {
            0 => format!("delete from items where {ids};"),
            1 => format!("update items set price = -price, flag = null where {ids};"),
            2 if changes_keys => format!(
                "update items set id = id + 1000 where {ids} and id + 1000 not in (select id from items);"
            ),
            3 if round >= 4 => {
                format!("update items set extra_{} = id * 1e12 where {ids};", round / 4 * 4)
            }
            _ => format!(
                "insert into items select id, {VALUES} from
                 (select id, random() r from generate_series({first}, {first} + {count}) id) given
                 on conflict (id) do update set name = excluded.name, ratio = excluded.ratio;"
            ),
        };
    }
    sql
}

fn connector(site: &Site, port: u16) -> Value {
    let registry = format!("http://{}/registry", site.admin);
    json!({
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "plugin.name": "pgoutput",
        "database.hostname": "127.0.0.1",
        "database.port": port.to_string(),
        "database.user": USER,
        "database.password": "any",
        "database.dbname": USER,
        "topic.prefix": "shop",
        "key.converter": "AvroConverter",
        "key.converter.schema.registry.url": registry,
        "value.converter": "AvroConverter",
        "value.converter.schema.registry.url": registry,
        // Finds new partitions soon.
        "producer.override.metadata.max.age.ms": "500",
    })
}
