//! Registers a certificate for the tenant's administrator, and may end an earlier registration or
//! revoke an earlier certificate. Every later comparison logs in with all certificates of the history.

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::SmallRng;
use rcgen::DnValue;
use serde_json::{Value, json};

use super::tenant::create_tenant;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::world::{Certificate, TENANT_ADMIN, World, past_now, persist, pick};

pub(super) const OPERATION: Operation = Operation {
    name: "certificate",
    role: Role::Optional,
    needs: Needs::Store,
    after: Some("certificate"),
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    create_tenant(world, random)?;
    if let Some(index) =
        pick(random, 0..world.certificates.len()).filter(|_| random.random_bool(0.7))
    {
        let line = format!("DELETE /v1/certificates/{}", world.certificates[index].id);
        world.note(&line);
        persist(|| world.operator()?.expect(204, &line, &Value::Null))?;
        world.certificates[index].has_ended = true;
    }
    if random.random_bool(0.7) {
        revoke(world, random)?;
    }
    // If its registration were lost, the first kind would log in by its subject, the second not at all.
    let holder = match random.random_bool(0.7) {
        true => world.authority.issue("stranger")?,
        false => world.authority.self_signed("stranger")?,
    };
    let request = json!({ "user": TENANT_ADMIN, "pem": holder.pem });
    let since = past_now();
    let mut answer = persist(|| world.operator()?.expect(201, "POST /v1/certificates", &request))?;
    let id = serde_json::from_value(answer["id"].take())?;
    world.note(format_args!("registered the certificate {id}"));
    world.certificates.push(Certificate { id, holder, since, has_ended: false });
    // A restore knows only what has reached the store.
    world.snapshot()?;
    world.cluster.live().try_for_each(|node| world.compare_certificates(node.ports))?;
    Ok(Done::Yes)
}

/// The list names its issuer as the certificates do, in another encoding, or differently.
fn revoke(world: &mut World, random: &mut SmallRng) -> Result<()> {
    let valid = world.certificates.iter().enumerate().filter(|(_, it)| !it.has_ended);
    let issued = valid.filter_map(|(index, it)| Some((index, it.holder.serial?)));
    // The former release applies only the first kind.
    let is_mixed = strandline_harness::tools::mixed_program()?.is_some();
    let Some((index, serial)) = pick(random, issued).filter(|_| !is_mixed) else { return Ok(()) };
    let name = match random.random_range(0..3) {
        0 => DnValue::from("authority"),
        1 => DnValue::PrintableString("authority".try_into()?),
        _ => DnValue::from("renamed"),
    };
    let id = world.certificates[index].id.clone();
    world.note(format_args!("revoked the certificate {id} as {name:?}"));
    world.authority.revoke(serial, name)?;
    world.certificates[index].has_ended = true;
    Ok(())
}
