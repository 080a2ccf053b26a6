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
    shell.refuses(&format!("topic delete of-main --erase --yes -b {there}"), "of-main")?;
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

pub(super) fn logins(dir: &Path) -> Result<()> {
    let shell = Shell::new(dir, "127.0.0.1:1", "127.0.0.1:1")?;
    shell.run("security create-certs --out certs")?;
    let marked = |text: &str| format!("\u{feff}{}", text.replace('\n', "\r\n"));
    std::fs::write(
        dir.join("ca.pem"),
        marked(&std::fs::read_to_string(dir.join("certs/ca.pem"))?),
    )?;
    let login = "security.protocol=sasl_ssl\nssl.ca.location=ca.pem\nsasl.mechanisms=SCRAM-SHA-256\n\
                 sasl.username=app\nsasl.password=secret\n";
    std::fs::write(dir.join("client"), marked(login))?;
    for (admin, refusal) in [("", Some("the login was not sent")), (",ADMIN:SASL_SSL", None)] {
        let mut broker = broker(dir)
            .set("listener.security.protocol.map", format!("PLAINTEXT:SASL_SSL{admin}"))
            .set("ssl.keystore.location", dir.join("certs/broker.pem").display())
            .env("STRANDLINE_KAFKA_VARIABLES", "true")
            .env("KAFKA_AUTHORIZER_CLASS_NAME", "kafka.security.authorizer.AclAuthorizer")
            .env("KAFKA_SUPER_USERS", "User:app")
            .env("KAFKA_CLIENT_USERS", "app")
            .env("KAFKA_CLIENT_PASSWORDS", "secret")
            .start()?;
        let options = format!("-b {} --command-config client", broker.bootstrap());
        shell.command(&format!("user create app {options}"))?.input(marked("secret\n")).output()?;
        shell.run(&format!("acl list {options}"))?;
        shell.run("profile clear")?;
        match refusal {
            Some(cause) => shell.refuses(&format!("status {options}"), cause)?,
            None => drop(shell.run(&format!("status {options}"))?),
        }
        broker.stop()?;
    }
    Ok(())
}
