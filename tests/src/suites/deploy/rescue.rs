//! The manual's ways out of trouble, on machines that Terraform's script has set up.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use strandline_harness::broker::Broker;
use strandline_harness::machine::Machine;
use strandline_harness::wait::wait_until;

use super::cluster::{self, Site, TIMEOUT};
use crate::suites::terraform::Module;

/// Number of the first machine of the secured cluster.
const FIRST_SECURED: u8 = 21;

/// Two instances are stopped, and return with empty drives.
pub(super) fn two_stopped(machines: &[Machine]) -> Result<()> {
    let (survivor, stopped) = machines.split_first().context("there is no machine")?;
    let mut lost = Vec::new();
    for machine in stopped {
        let id = "strandline cluster status | sed -n 's/^broker \\([0-9]*\\) of cluster .*/\\1/p'";
        lost.push(machine.run(id).output()?.trim().to_owned());
    }
    let stop = "systemctl stop strandline strandline-disk; umount /var/lib/strandline
        wipefs --all /dev/disk/by-id/*";
    for script in [stop, "systemctl start --no-block strandline"] {
        stopped.iter().try_for_each(|machine| machine.run(script).output().map(drop))?;
    }
    let recover = format!(
        "systemctl stop strandline; set -a; . /etc/default/strandline
        strandline cluster recover --config /etc/strandline/strandline.toml --yes --lost {}
        systemctl start strandline",
        lost.join(",")
    );
    survivor.run(&recover).output()?;
    wait_until("three brokers are up", TIMEOUT, || {
        Ok(survivor.run("strandline cluster status").output()?.matches(" up ").count() == 3)
    })?;
    for id in lost {
        survivor
            .run(&format!("strandline cluster replace {id} --admin 127.0.0.1:9644"))
            .output()?;
    }
    cluster::check_replicas(&stopped[0], "history")?;
    let read = stopped[1].run("strandline consume history | wc -l").output()?;
    ensure!(read.trim() == "300000", "{} records", read.trim());
    Ok(())
}

/// A broker leaves a cluster that requires TLS, a password and ACLs.
pub(super) fn secured(dir: &Path, site: &Site, module: &Module) -> Result<()> {
    let certificates = dir.join("certificates");
    let create = Broker::command_line()?.args(["security", "create-certs", "--out"]);
    create.arg(&certificates).output()?;
    let read = |name| std::fs::read_to_string(certificates.join(name));
    let (pem, authority) = (read("broker.pem")?, read("ca.pem")?.replace('\n', "\\n"));
    let settings = json!({
        "listeners": "SASL_SSL://:9092",
        "ssl.keystore.key": pem,
        "ssl.keystore.certificate.chain": pem,
        "authorizer.class.name": "acl",
        "super.users": "User:admin",
    });
    let login = json!(format!(
        "security.protocol=SASL_SSL\nssl.truststore.type=PEM\n\
         ssl.truststore.certificates={authority}\nssl.endpoint.identification.algorithm=\n\
         sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=org.apache.kafka.common.security.scram.\
         ScramLoginModule required username=\"admin\" password=\"it's secret\";"
    ));
    let instances =
        site.render(module, "secured", settings, &format!("command_config = {login}"))?;
    let mut machines = site.run_scripts(FIRST_SECURED, &instances)?;
    let topic = "orders --command-config /etc/strandline/leave.properties";
    let write = format!(
        "echo \"it's secret\" |
            strandline cluster set-password admin --config /etc/strandline/strandline.toml
        strandline topic create {topic}; echo hello | strandline produce {topic}"
    );
    machines[0].run(&write).output()?;
    cluster::replace(site, FIRST_SECURED, &mut machines, &instances[0], topic)?;
    let read = machines[2].run(&format!("strandline consume {topic}")).output()?;
    ensure!(read == "hello\n", "read: {read}");
    Ok(())
}
