//! How a command chooses its cluster.

use std::path::Path;

use anyhow::{Result, ensure};

use super::shell::{Shell, broker};

pub(super) fn precedence(dir: &Path) -> Result<()> {
    let (shell, mut main) = Shell::with_broker(dir)?;
    let mut staging = broker(&dir.join("staging")).start()?;
    let (here, there) = (main.bootstrap(), staging.bootstrap());
    shell.run("topic create of-main")?;
    shell.run(&format!("topic create of-staging -b {there}"))?;
    shell.run(&format!("profile set staging -b {there}"))?;
    std::fs::write(dir.join("staging.properties"), format!("bootstrap.servers={there}\n"))?;
    for (exported, options, expected) in [
        (here, "--profile staging", "of-staging"),
        (here, "--command-config staging.properties", "of-staging"),
        (there, &format!("--profile staging -b {here}"), "of-main"),
        (there, "", "of-staging"),
    ] {
        let list = shell.command(&format!("topic ls {options}"))?;
        let listed = list.env("BOOTSTRAP_SERVERS", exported).output()?;
        ensure!(listed.contains(expected), "with `{options}`: {listed}");
    }
    // The admin port of the current profile belongs to another cluster than the one that is named.
    shell.refuses(&format!("topic delete of-main --erase --yes -b {there}"), "--admin")?;
    shell.run("topic describe of-main")?;
    main.stop()?;
    staging.stop()
}

pub(super) fn relative_paths(dir: &Path) -> Result<()> {
    let shell = Shell::new(dir, "127.0.0.1:1", "127.0.0.1:1")?;
    shell.run("security create-certs --out certs")?;
    let mut broker = broker(dir)
        .set("listener.security.protocol.map", "PLAINTEXT:SSL")
        .set("ssl.keystore.location", dir.join("certs/broker.pem").display())
        .start()?;
    let properties =
        "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location=certs/ca.pem\n";
    std::fs::write(dir.join("client.properties"), properties)?;
    let bootstrap = broker.bootstrap();
    shell.run(&format!("profile set tls -b {bootstrap} --command-config client.properties"))?;
    shell.command("topic list --profile tls")?.dir(&dir.join("certs")).output()?;
    broker.stop()
}
