//! Moves the tier into a bucket from `tier setup`, where some objects are overwritten and all are
//! deleted, and runs `tier recover`. The history continues with what was recovered.

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::SmallRng;
use strandline_harness::minio::Minio;

use super::move_tier::{move_to, move_to_directory};
use super::produce::write_some;
use super::restore_copy::check_copy;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::world::{World, now, persist, strandline};

pub(super) const OPERATION: Operation = Operation {
    name: "recover-bucket",
    role: Role::Optional,
    needs: Needs::Everything,
    after: None,
    run,
};

const BUCKET: &str = "bucket";

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let (number, began) = (world.next_number(), now());
    let minio = Minio::start(&world.dir.join(format!("minio-{number}")))?;
    let url = minio.tier(BUCKET, &format!("tier-{number}"));
    persist(|| strandline("tier setup --yes")?.arg(&url).output())?;
    let old = move_to(world, url.clone().into())?;
    persist(|| Ok(std::fs::remove_dir_all(&old)?))?;
    if let Some((name, _)) = world.pick_topic(random, |_| true) {
        write_some(world, random, &name)?;
    }
    world.snapshot()?;
    world.cluster.kill_all()?;

    let at = random.random_range(began..=now());
    for key in minio.objects(BUCKET)?.iter().filter(|_| random.random_bool(0.2)) {
        // The collector may have left only a delete marker.
        let path = format!("{BUCKET}/{key}");
        if minio.request("GET", &path, &[], "").is_ok() {
            minio.request("PUT", &path, &[], "overwritten")?;
        }
    }
    minio.delete_objects(BUCKET)?;
    world.note(strandline(&format!("tier recover --yes --at {at}"))?.arg(&url).output()?);
    check_copy(world, None, |_, _| Ok(false))?;
    world.heal()?;
    move_to_directory(world)?;
    Ok(Done::Yes)
}
