//! Key stores as Java's `keytool` writes them, on both sides of a connection.

use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use strandline_harness::broker::{Broker, BrokerOptions, refuses};
use strandline_harness::command::Cmd;
use strandline_harness::ports::free_port;
use strandline_harness::tools;
use strandline_harness::wait::wait_until;

const PASSWORD: &str = "changeit";

/// The usual steps of Kafka's documentation, with one key for both sides.
const STEPS: [&str; 8] = [
    "-genkeypair -keystore ca.jks -alias ca -dname CN=ca -keyalg EC -ext bc:c",
    "-exportcert -keystore ca.jks -alias ca -file ca.crt",
    "-importcert -keystore trust.jks -alias ca -file ca.crt",
    "-genkeypair -keystore own.jks -alias own -dname CN=own -keyalg RSA -keysize 2048",
    "-certreq -keystore own.jks -alias own -file own.csr",
    "-gencert -keystore ca.jks -alias ca -infile own.csr -outfile own.crt -ext san=ip:127.0.0.1",
    "-importcert -keystore own.jks -alias ca -file ca.crt",
    "-importcert -keystore own.jks -alias own -file own.crt",
];

pub(super) fn run(dir: &Path) -> Result<()> {
    std::fs::create_dir_all(dir)?;
    let old = "-importcert -keystore old.jks -storetype jks -alias ca -file ca.crt";
    for words in STEPS.into_iter().chain([old]) {
        let keytool = Cmd::new(std::fs::canonicalize(tools::java()?)?.with_file_name("keytool"));
        let keytool = keytool.args(words.split(' ')).args(["-noprompt", "-storepass", PASSWORD]);
        keytool.dir(dir).output()?;
    }
    let path = |name: &str| dir.join(name).display().to_string();
    let stores = [
        ("ssl.keystore.location", path("own.jks")),
        ("ssl.keystore.type", "JKS".to_owned()),
        ("ssl.keystore.password", PASSWORD.to_owned()),
        ("ssl.key.password", PASSWORD.to_owned()),
        ("ssl.truststore.location", path("trust.jks")),
        ("ssl.truststore.password", PASSWORD.to_owned()),
    ];
    let address = format!("127.0.0.1:{}", free_port()?);
    let options = BrokerOptions::new(dir.join("data")).listeners(format!("SSL://{address}"));
    let options = stores.iter().fold(options, |all, (name, value)| all.set(name, value));
    let mut broker = options.set("ssl.client.auth", "required").start()?;
    let properties: String = stores.map(|(name, value)| format!("{name}={value}\n")).concat();
    let with = |change: &str, words: &str| {
        let text = format!("security.protocol=SSL\n{properties}{change}\n");
        std::fs::write(path("client.properties"), text)?;
        let command = Broker::command_line()?.args(words.split(' '));
        anyhow::Ok(command.args(["--command-config", &path("client.properties")]))
    };
    let list = format!("topic list -b {address}");
    with("", &format!("topic create orders -b {address}"))?.output()?;
    for store in ["key", "trust"] {
        let setting = format!("ssl.{store}store.password");
        let reason = format!(".jks: {setting} is missing or wrong");
        refuses(with(&format!("{setting}=wrong"), &list)?, &reason)?;
    }
    let old = format!("ssl.truststore.location={}", path("old.jks"));
    refuses(with(&old, &list)?, "keytool -importkeystore")?;

    let mut copy = BrokerOptions::new(dir.join("copy")).start()?;
    let link = format!("link create old --from {address} --topics orders --admin {}", copy.admin());
    with("", &link)?.output()?;
    let describe = ["topic", "describe", "orders", "-b", copy.bootstrap()];
    wait_until("the link has created the topic", Duration::from_secs(60), || {
        Ok(Broker::command_line()?.args(describe).finish()?.is_success())
    })?;
    copy.stop()?;
    broker.stop()
}
