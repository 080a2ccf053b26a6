//! Damages a record in the journal of one broker. Readers must get it all the same, and the broker
//! must repair its copy.

use anyhow::{Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use strandline_protocol::record_batch::{BatchHeader, PACKED_HEADER_LEN};

use super::{Done, Needs, Operation, Role};
use crate::shared::common::files;
use crate::suites::healing::flip;
use crate::suites::model::world::{World, persist, pick, set};

pub(super) const OPERATION: Operation =
    Operation { name: "rot", role: Role::Optional, needs: Needs::Everything, after: None, run };

/// Every record has this header: the length of its name, the name, and the length of its value.
const HEADER: &[u8] = b"\x04id\x20";

/// The start of the zstd frame in a packed batch.
const FRAME: &[u8] = b"\x28\xb5\x2f\xfd";

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let index = random.random_range(0..world.cluster.nodes.len());
    // A restart ends the file that is being written, and empties the caches.
    world.cluster.nodes[index].stop()?;
    let (mut places, mut packed) = (Vec::new(), Vec::new());
    for path in files(&world.cluster.nodes[index].dir.join("journal"))? {
        let bytes = std::fs::read(&path)?;
        for (position, window) in (0..).zip(bytes.windows(HEADER.len())) {
            if window == HEADER {
                places.push((path.clone(), position));
            } else if window == FRAME && is_packed(&bytes[..usize::try_from(position)?]) {
                packed.push((path.clone(), position));
            }
        }
    }
    let places = if !packed.is_empty() && random.random_bool(0.5) { packed } else { places };
    let Some((path, position)) = pick(random, places) else {
        return Ok(Done::NotApplicable);
    };
    world.expects_errors = true;
    world.note(format_args!("damage byte {position} of {}", path.display()));
    flip(&path, position)?;
    let damaged = std::fs::read(&path)?;
    world.cluster.start_nodes_with(|command| command.args(set(&["journal.scrub.interval=1s"])))?;
    world.heal()?;
    world.compare()?;
    let ports = world.cluster.nodes[index].ports;
    persist(|| {
        ensure!(
            ports.metric("strandline_partitions_damaged")? == 0.0,
            "the damage is not repaired"
        );
        Ok(())
    })?;
    // The replaced bytes stay until their file is reused, and `journal verify` would list them.
    world.cluster.nodes[index].stop()?;
    if std::fs::read(&path).is_ok_and(|now| now == damaged) {
        flip(&path, position)?;
    }
    world.heal().map(|()| Done::Yes)
}

/// Whether `bytes` end with what a packed batch has in front of its frame.
fn is_packed(bytes: &[u8]) -> bool {
    let header = bytes.last_chunk::<PACKED_HEADER_LEN>().map(|it| BatchHeader::parse(it));
    header.is_some_and(|header| header.is_ok_and(|it| it.attributes.is_packed()))
}
