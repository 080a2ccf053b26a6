//! Long requests to one broker: large bodies of the REST Proxy's version 3, and readers.

use std::io::{BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::batch::{batch, bomb};
use strandline_harness::broker::Broker;
use strandline_harness::command::Cmd;
use strandline_harness::http::{get_ok, metric_sum, read_status};
use strandline_harness::ports::free_port;
use strandline_harness::process::Process;
use strandline_harness::wire::Wire;
use strandline_harness::{tools, workspace};
use strandline_protocol::compression::Codec;

use super::client::ends_with;
use super::{ensure_same, fields};
use crate::suite::Run;
use crate::suites::admin::Api;
use crate::suites::tenants::{TIMEOUT, eventually};

/// Their reports are more than the buffers of two sockets hold.
const RECORDS: usize = 50_000;

const WRITTEN: &str = r#""error_code":200"#;

pub(super) fn run(run: &mut Run, broker: &Broker) {
    let dir = run.dir().to_owned();
    run.check("version 3 reports to a client that sends before it reads", chunked(broker));
    run.check("version 3 works behind nginx", behind_nginx(broker, &dir.join("nginx")));
    run.check("version 3 reports all that it wrote before it stops", too_many_reports(broker));
    run.check("version 3 ends at a malformed line", malformed(broker));
    run.check("an unreadable batch stops only its partition", unreadable(broker));
    run.check("streams leave room for writes and probes", crowded(&dir.join("crowded")));
}

fn v3_record() -> String {
    json!({ "value": { "type": "STRING", "data": "x".repeat(100) } }).to_string()
}

/// Creates a topic with one partition, and returns its path in version 3.
fn v3_topic(broker: &Broker, topic: &str) -> Result<String> {
    Wire::connect(broker.bootstrap())?.create_topic(topic, 1, &[])?;
    Api::new(&broker.http()?).v3_path(topic)
}

/// The number of records that are both stored and reported.
fn written(broker: &Broker, topic: &str, response: &str) -> Result<usize> {
    let reported = response.matches(WRITTEN).count();
    let stored = Wire::connect(broker.bootstrap())?.list_offset(topic, 0, -1)?;
    ensure!(usize::try_from(stored)? == reported, "{stored} are stored, {reported} reported");
    Ok(reported)
}

fn chunked(broker: &Broker) -> Result<()> {
    let path = v3_topic(broker, "chunked")?;
    let mut socket = TcpStream::connect(broker.http()?)?;
    socket.set_read_timeout(Some(TIMEOUT))?;
    socket.set_write_timeout(Some(TIMEOUT))?;
    let chunk = |text: &str| format!("{:x}\r\n{text}\r\n", text.len());
    let head = format!(
        "POST {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\
         Content-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n"
    );
    // At first the client waits for a report, as one that streams may.
    socket.write_all(format!("{head}{}", chunk(&v3_record())).as_bytes())?;
    let mut response = String::new();
    while !response.contains(WRITTEN) {
        let mut piece = [0; 1_024];
        let length = socket.read(&mut piece)?;
        ensure!(length > 0, "the response ends with {response}");
        response += str::from_utf8(&piece[..length])?;
    }
    socket.write_all(format!("{}{}", chunk(&v3_record().repeat(RECORDS)), chunk("")).as_bytes())?;
    socket.read_to_string(&mut response)?;
    ensure!(written(broker, "chunked", &response)? == 1 + RECORDS);
    Ok(())
}

fn behind_nginx(broker: &Broker, dir: &Path) -> Result<()> {
    let path = v3_topic(broker, "proxied")?;
    let address = format!("127.0.0.1:{}", free_port()?);
    let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        .map(|name| format!("{name}_temp_path {name};\n"))
        .concat();
    let config = format!(
        "daemon off; master_process off; pid nginx.pid; error_log stderr; events {{}}
        http {{
            {temporary} access_log off; client_max_body_size 0;
            server {{ listen {address}; location / {{ proxy_pass http://{}; }} }}
        }}",
        broker.http()?
    );
    std::fs::create_dir_all(dir)?;
    std::fs::write(dir.join("nginx.conf"), config)?;
    let command = Cmd::new(tools::nginx()?).args(["-e", "stderr", "-c", "nginx.conf", "-p"]);
    let nginx = Process::start("nginx", command.arg(dir))?;
    eventually(|| get_ok(&address, "/readyz")).with_context(|| nginx.lines().join("\n"))?;
    let answer =
        Api::new(&address).post(&path, "application/json", &v3_record().repeat(RECORDS))?;
    ensure!(written(broker, "proxied", &answer.body)? == RECORDS, "{:?}", nginx.lines());
    Ok(())
}

/// The reports of invalid records fill the memory soonest, because they quote the unknown field.
fn too_many_reports(broker: &Broker) -> Result<()> {
    const GROUPS: usize = 1_500;
    let path = v3_topic(broker, "stopped")?;
    let invalid = format!(r#"{{"{}":1}}"#, "x".repeat(400));
    let body = format!("{}{}", v3_record(), invalid.repeat(99)).repeat(GROUPS);
    let answer = Api::new(&broker.http()?).post(&path, "application/json", &body)?;
    let last: Value = serde_json::from_str(answer.body.lines().last().context("no report")?)?;
    ensure!(last["error_code"] == 503, "the last line is {last}");
    ensure!((1..GROUPS).contains(&written(broker, "stopped", &answer.body)?));
    Ok(())
}

fn malformed(broker: &Broker) -> Result<()> {
    let path = v3_topic(broker, "malformed")?;
    let body = format!("\u{feff}{0}\noops\n{0}\n{0}\n", v3_record());
    let answer = Api::new(&broker.http()?).post(&path, "application/json", &body)?;
    let reports: Vec<Value> =
        answer.body.lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
    ensure_same(&fields(&reports, &["error_code"]), &[json!([200]), json!([400])])?;
    written(broker, "malformed", &answer.body).map(drop)
}

fn unreadable(broker: &Broker) -> Result<()> {
    let mut wire = Wire::connect(broker.bootstrap())?;
    wire.create_topic("mixed-sizes", 2, &[("retention.ms", "-1")])?;
    let mut produce = |partition, batch: &[u8]| -> Result<()> {
        let (error, _) = wire.produce("mixed-sizes", partition, batch)?;
        ensure!(error == 0, "produce: error {error}");
        Ok(())
    };
    // Twice what the broker decompresses for a reader.
    produce(0, &bomb(Codec::Zstd, 64, 256 << 10))?;
    produce(0, &batch(1, 10, 1))?;
    produce(1, &batch(1, 10, 2))?;
    let api = Api::new(&broker.http()?);
    let read = |status, cursor: &Value| {
        let cursor = cursor.as_str().map(|text| format!("&cursor={text}")).unwrap_or_default();
        let line = format!("GET /v1/topics/mixed-sizes/records?wait=60s{cursor}");
        api.expect(status, &line, &Value::Null)
    };
    let has_only = |page: &Value, place: Value| {
        let records = page["records"].as_array().context("no records")?;
        ensure_same(&fields(records, &["partition", "offset"]), &[place])
    };
    let first = read(200, &Value::Null)?;
    has_only(&first, json!([1, 0]))?;
    ensure!(first["at_end"] == false && first["unreadable"]["code"] == "unreadable", "{first}");
    let problem = read(500, &first["cursor"])?;
    let skipped = read(200, &problem["skip_cursor"])?;
    has_only(&skipped, json!([0, 64]))?;
    ensure!(skipped["at_end"] == true, "{skipped}");
    produce(1, &batch(1, 10, 3))?;
    has_only(&read(200, &first["cursor"])?, json!([1, 1]))?;
    let mut events = api.events("/v1/topics/mixed-sizes/events")?;
    for offset in 0..2 {
        let event = events.receive()?.context("the stream has ended")?;
        ensure!(event.data["partition"] == 1 && event.data["offset"] == offset, "{event:?}");
    }
    ends_with(events, &["unreadable"])
}

/// With 2,048 open files, each of the two ports has 256 connections.
fn crowded(dir: &Path) -> Result<()> {
    const STREAMS_MAX: usize = 192;
    let [kafka, admin, http] =
        [free_port()?, free_port()?, free_port()?].map(|port| format!("127.0.0.1:{port}"));
    let settings = format!(
        "--set listeners=PLAINTEXT://{kafka} --set admin.listener={admin} --set http.listener={http} \
         --set journal.prealloc=16MiB --set metadata.reserve=16MiB --set memory=128MiB --data"
    );
    let command = Broker::command_of(Path::new("prlimit"))
        .arg("--nofile=2048:2048")
        .arg(workspace::broker_program()?)
        .arg("server")
        .args(settings.split(' '));
    let server = Process::start("the server", command.arg(dir))?;
    server.wait_for("it was ready", TIMEOUT, |line| line.starts_with("ready ").then_some(()))?;
    let api = Api::new(&http);
    api.write("notes", &[json!({ "value": "creates the topic" })])?;
    let path = "/v1/topics/notes/events?offset=latest";
    let mut streams = (0..STREAMS_MAX).map(|_| api.events(path)).collect::<Result<Vec<_>>>()?;
    for refused in [path, "/v1/topics/notes/records?offset=latest&wait=60s"] {
        ensure!(api.status_of(refused)? == 503, "{refused} is not refused");
    }
    get_ok(&http, "/readyz")?;
    api.write("notes", &[json!({ "value": "beside the streams" })])?;
    let metrics = get_ok(&admin, "/metrics")?;
    ensure!(metric_sum(&metrics, "strandline_http_readers_refused_total", &[]) == 2.0);
    let v3 = api.v3_path("notes")?;
    let open_v3 = |expected: u16| -> Result<TcpStream> {
        let mut socket = TcpStream::connect(&http)?;
        socket.set_read_timeout(Some(TIMEOUT))?;
        let request = format!(
            "POST {v3} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n\
             Transfer-Encoding: chunked\r\n\r\n2\r\n{{}}\r\n"
        );
        socket.write_all(request.as_bytes())?;
        let status = read_status(BufReader::new(&socket))?;
        ensure!(status == expected, "a chunked request of version 3 gets {status}");
        Ok(socket)
    };
    open_v3(503)?;
    streams.pop();
    let writer = eventually(|| open_v3(200))?;
    ensure!(api.status_of(path)? == 503, "the stream of version 3 does not count");
    drop(writer);
    eventually(|| api.events(path)).map(drop)
}
