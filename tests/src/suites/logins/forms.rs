//! A broker that passes a form on reads as much of it as the broker with the session would.

use std::path::Path;

use anyhow::{Result, ensure};
use strandline_harness::cluster::Cluster;
use strandline_harness::http;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;

use super::browser::Browser;
use super::{PASSWORD, SASL, TIMEOUT};

const PAGE: &str = "/console/topics";

pub(super) async fn check(dir: &Path) -> Result<()> {
    let mut cluster = Cluster::start(dir, &SASL)?;
    let home = cluster.admin_address(2)?;
    let other = cluster.admin_address(1)?;
    let browser = Browser::new(home)?;
    let headers = || [format!("Host: {home}"), format!("Cookie: {}", browser.cookie())];
    let value = "a".repeat(20_000);

    browser.open(PAGE).await?.is_login()?;
    let head = headers().join("\r\n");
    let incomplete =
        format!("POST /console/login HTTP/1.0\r\n{head}\r\nContent-Length: 100000\r\n\r\n{value}");
    let mut socket = TcpStream::connect(other).await?;
    socket.write_all(incomplete.as_bytes()).await?;
    let mut lines = BufReader::new(socket).lines();
    let mut answer = String::new();
    // The broker may reset the connection after its answer, because it has not read everything.
    while let Ok(Some(line)) = tokio::time::timeout(TIMEOUT, lines.next_line()).await? {
        answer += &line;
    }
    ensure!(answer.contains("more than 16384 bytes"), "before a login: {answer}");

    let page = browser.log_in(PAGE, "admin", PASSWORD).await?;
    let form = format!("csrf={}&value={value}", page.after("name=\"csrf\" value=\"")?);
    let [host, cookie] = headers();
    let answer = http::send(other, "POST /console/logout", &[&host, &cookie], &form, TIMEOUT)?;
    ensure!(answer.status == 303, "after a login: {answer:?}");
    browser.open(PAGE).await?.is_login()?;
    cluster.stop()
}
