//! Client certificates as OpenSSL makes them: pinned, expired, revoked and untrusted.

use std::path::Path;

use anyhow::{Result, ensure};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::command::Cmd;
use strandline_harness::process::Process;
use strandline_harness::tools;

use super::TIMEOUT;

const AUTHORITY: &str = "[ca]\ndefault_ca = own\n[own]\ndatabase = index\nnew_certs_dir = .\nrand_serial = yes\n\
    crlnumber = number\ncertificate = issuer.pem\nprivate_key = issuer.key\ndefault_md = sha256\ndefault_days = 9\n\
    default_crl_days = 9\npolicy = any\nx509_extensions = client\n[any]\ncommonName = supplied\n\
    [client]\nextendedKeyUsage = clientAuth\n";
const KEY: &str = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";

fn openssl(dir: &Path, words: &str) -> Result<Cmd> {
    Ok(Cmd::new(tools::openssl()?).dir(dir).args(words.split_whitespace()))
}

/// Makes `NAME.pem` and `NAME.key`.
fn create(dir: &Path) -> Result<()> {
    let run = |words: &str| openssl(dir, words)?.output().map(drop);
    for (name, content) in [("authority", AUTHORITY), ("index", ""), ("number", "01\n")] {
        std::fs::write(dir.join(name), content)?;
    }
    for name in ["issuer", "pinned", "stranger"] {
        run(&format!("req -x509 {KEY} -subj /CN={name} -keyout {name}.key -out {name}.pem"))?;
    }
    let past = "-startdate 20200101000000Z -enddate 20200102000000Z";
    for (name, words) in [
        ("good", "ca -config authority -batch".to_owned()),
        ("leaked", "ca -config authority -batch".to_owned()),
        ("expired", format!("ca -config authority -batch {past}")),
        ("expired-pin", format!("ca -config authority -batch {past}")),
        ("admin", "ca -config authority -batch -cert pinned.pem -keyfile pinned.key".to_owned()),
        // Before OpenSSL 3.2, this gives version 1.
        ("plain", "x509 -req -CA stranger.pem -CAkey stranger.key".to_owned()),
    ] {
        run(&format!("req {KEY} -subj /CN={name} -keyout {name}.key -out request"))?;
        run(&format!("{words} -in request -out {name}.pem"))?;
    }
    run("ca -config authority -gencrl -out revoked")?;
    pin(dir, &["pinned", "expired-pin", "plain"])
}

fn pin(dir: &Path, names: &[&str]) -> Result<()> {
    let files = names.iter().map(|name| std::fs::read(dir.join(format!("{name}.pem"))));
    std::fs::write(dir.join("next"), files.collect::<Result<Vec<_>, _>>()?.concat())?;
    Ok(std::fs::rename(dir.join("next"), dir.join("pins"))?)
}

pub(super) fn run(dir: &Path) -> Result<()> {
    Broker::command_line()?.args(["security", "create-certs", "--out"]).arg(dir).output()?;
    create(dir)?;
    let path = |name: &str| dir.join(name).display().to_string();
    let mut broker = BrokerOptions::new(dir.join("data"))
        .set("listener.security.protocol.map", "PLAINTEXT:SSL")
        .set("ssl.client.auth", "required")
        .set("ssl.keystore.location", path("broker.pem"))
        .set("ssl.truststore.location", path("issuer.pem"))
        .set("ssl.pinned.certificates.location", path("pins"))
        .set("ssl.crl.location", path("revoked"))
        .allow_warnings()
        .start()?;
    // In TLS 1.2, the handshake shows the client whether it is accepted.
    let connect = |name: &str, options: &str| {
        openssl(
            dir,
            &format!(
                "s_client -brief -tls1_2 -connect {} -cert {name}.pem -key {name}.key {options}",
                broker.bootstrap()
            ),
        )
    };
    let accepts = |names: &[&str], expected: bool| {
        names.iter().try_for_each(|name| {
            let finished = connect(name, "")?.input("").finish()?;
            ensure!(finished.is_success() == expected, "{name}: {}", finished.all());
            Ok(())
        })
    };
    accepts(&["good", "leaked", "pinned", "plain"], true)?;
    accepts(&["expired", "expired-pin", "stranger", "admin"], false)?;

    let open = |name: &str| {
        let process = Process::start(name, connect(name, "-ign_eof")?)?;
        process.wait_for("it is connected", TIMEOUT, |line| {
            line.contains("ESTABLISHED").then_some(())
        })?;
        anyhow::Ok(process)
    };
    let (mut good, mut leaked, mut pinned) = (open("good")?, open("leaked")?, open("pinned")?);
    // That must not hold up the revocation.
    std::fs::write(dir.join("pins"), "damaged")?;
    openssl(dir, "ca -config authority -revoke leaked.pem")?.output()?;
    openssl(dir, "ca -config authority -gencrl -out revoked")?.output()?;
    leaked.wait_end(TIMEOUT)?;
    pin(dir, &["plain"])?;
    pinned.wait_end(TIMEOUT)?;
    ensure!(!good.has_ended()?, "a valid certificate has lost its connection");
    accepts(&["leaked", "pinned"], false)?;
    accepts(&["good", "plain"], true)?;

    // The same key signs a list under another name, and without a key identifier.
    openssl(dir, "req -x509 -key issuer.key -subj /CN=renamed -out renamed.pem")?.output()?;
    openssl(dir, "ca -config authority -revoke good.pem")?.output()?;
    openssl(dir, "ca -config authority -cert renamed.pem -gencrl -out revoked")?.output()?;
    good.wait_end(TIMEOUT)?;
    accepts(&["good", "leaked"], false)?;
    accepts(&["plain"], true)?;
    broker.stop()
}
