//! Sets a password twice through the files of a broker, whatever faults last meanwhile.

use anyhow::{Result, ensure};
use rand::rngs::SmallRng;

use super::{Done, Needs, Operation, Role};
use crate::suites::model::world::{Session, World, is_refused_login, persist, pick};

pub(super) const OPERATION: Operation = Operation {
    name: "lost-password",
    role: Role::Optional,
    needs: Needs::Nothing,
    after: None,
    run,
};

/// The reference has one password for all its users, so this user is not part of it.
const USER: &str = "operator";

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let [lost, new] = [(); 2].map(|()| format!("password {}", world.next_number()));
    for password in [&lost, &new] {
        let current = world.cluster.live().filter(|node| matches!(node.former_program(), Ok(None)));
        let Some(node) = pick(random, current) else { return Ok(Done::NotApplicable) };
        world.note(format_args!("set the password of {USER} on broker {}", node.id));
        let command =
            node.command(&format!("cluster set-password {USER}"), &world.cluster.store)?;
        command.input(password.as_str()).output()?;
        persist(|| Session::connect(&node.ports.address().sasl, Some((USER, password))))?;
    }
    for node in world.cluster.live() {
        let log_in =
            |password| Session::connect(&node.ports.address().sasl, Some((USER, password)));
        persist(|| {
            log_in(&new)?;
            let is_refused = log_in(&lost).is_err_and(|error| is_refused_login(&error));
            ensure!(is_refused, "broker {} accepts the lost password", node.id);
            Ok(())
        })?;
    }
    Ok(Done::Yes)
}
