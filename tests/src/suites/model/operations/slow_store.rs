//! Moves the tier into a bucket whose requests take as long as those of a distant one, and recovers
//! from a loss there.

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::SmallRng;
use strandline_harness::latency::LatencyProxy;
use strandline_harness::minio::Minio;

use super::move_tier::{move_to, move_to_directory};
use super::{Done, Needs, Operation, Role, lose_last, lose_majority, undelete};
use crate::suites::model::world::{World, persist, strandline};

pub(super) const OPERATION: Operation = Operation {
    name: "slow-store",
    role: Role::Optional,
    needs: Needs::Everything,
    after: None,
    run,
};

const RECOVERIES: [&Operation; 3] =
    [&lose_last::OPERATION, &lose_majority::OPERATION, &undelete::OPERATION];

const DELAYS_MS: [u64; 2] = [30, 125];

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let number = world.next_number();
    let minio = Minio::start(&world.dir.join(format!("minio-{number}")))?;
    let address = minio.endpoint().replace("http://", "");
    let proxy = LatencyProxy::start(address.parse()?)?;
    let url = minio
        .tier("bucket", &format!("tier-{number}"))
        .replace(&address, &proxy.address().to_string());
    persist(|| strandline("tier setup --yes")?.arg(&url).output())?;
    let old = move_to(world, url.into())?;
    persist(|| Ok(std::fs::remove_dir_all(&old)?))?;
    let recovery = RECOVERIES[random.random_range(0..RECOVERIES.len())];
    let delay_ms = DELAYS_MS[random.random_range(0..DELAYS_MS.len())];
    world.note(format_args!("{} with a delay of {delay_ms} ms", recovery.name));
    proxy.set_delay_ms(delay_ms);
    let done = (recovery.run)(world, random)?;
    proxy.set_delay_ms(0);
    move_to_directory(world)?;
    Ok(done)
}
