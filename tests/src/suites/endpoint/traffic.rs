//! What customers do through the one address.

use anyhow::{Context as _, Result, ensure};
use strandline_harness::clients::{Acks, Client, Copier, History, Topic};
use strandline_harness::wait::wait_until;

use super::TIMEOUT;
use super::service::Service;
use crate::suites::eos::by_partition;

const CLIENTS: [Client; 3] = [Client::Java, Client::Confluent, Client::FranzGo];

pub(super) fn registry(service: &Service) -> Result<()> {
    let schema = ["-H", "Content-Type: application/json", "-d", r#"{"schema": "\"string\""}"#];
    service.curl("/registry/subjects/notes-value/versions", &schema)?;
    for _ in 0..3 {
        ensure!(
            service.curl("/registry/subjects", &[])?.contains("notes-value"),
            "a broker lacks the subject"
        );
    }
    Ok(())
}

pub(super) fn run(service: &mut Service) -> Result<()> {
    let topic = |name: &str| Topic { bootstrap: service.bootstrap(), name: name.to_owned() };
    let (input, copies) =
        (topic("input"), CLIENTS.map(|client| topic(&format!("by-{}", client.name()))));
    for Topic { name, .. } in copies.iter().chain([&input]) {
        service.run(&format!("topic create {name} --partitions 4 --set retention.ms=-1"))?;
    }
    let producers: Vec<Acks> = CLIENTS
        .iter()
        .map(|client| service.remote.produce(*client, &input, 100))
        .collect::<Result<_>>()?;
    let copier =
        |service: &Service, at: usize| service.remote.copy(CLIENTS[at], &input, &copies[at].name);
    let mut copiers: Vec<Copier> =
        (0..CLIENTS.len()).map(|at| copier(service, at)).collect::<Result<_>>()?;
    copiers.iter().try_for_each(|copier| copier.wait_for_copy(TIMEOUT))?;
    let make_progress =
        || producers.iter().try_for_each(|acks| acks.wait_for(acks.count() + 100, TIMEOUT));
    for id in 1..=3 {
        service.restart(id)?;
        make_progress()?;
    }
    service.add_fourth(|_, _| make_progress())?;
    service.wait_until_healthy()?;
    wait_until("the new broker leads a partition", TIMEOUT, || {
        Ok(service.status_of(4)?["partitions"] != 0)
    })?;
    make_progress()?;

    let acknowledged: Vec<_> = producers.into_iter().map(Acks::end).collect::<Result<_>>()?;
    let readings = service.remote.read_committed(&input)?;
    let history = History::from_readings(&readings)?;
    for (client, acks) in CLIENTS.iter().zip(acknowledged) {
        for (sequence, partition, offset) in acks {
            let found = history.at(partition, offset).context("an acknowledged record is lost")?;
            ensure!(
                (&*found.producer, found.sequence) == (client.name(), sequence),
                "{found:?} is at {partition}/{offset}"
            );
        }
    }
    let expected = by_partition(&readings)?;
    for (at, copy) in copies.iter().enumerate() {
        wait_until(&format!("{} equals the input", copy.name), TIMEOUT, || {
            // An application starts again after an error that ends its transaction.
            if copiers[at].check_running().is_err() {
                copiers[at] = copier(service, at)?;
            }
            let copied = by_partition(&service.remote.read_committed(copy)?)?;
            ensure!(
                copied.iter().all(|(partition, own)| expected[partition].starts_with(own)),
                "{} has other records",
                copy.name
            );
            Ok(copied == expected)
        })?;
    }
    Ok(())
}
