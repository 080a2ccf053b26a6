//! A broker with logins, ACLs and tenants.

use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};
use strandline_harness::http;
use strandline_protocol::messages::CreateTopicsRequest;
use strandline_protocol::messages::create_topics_request::CreatableTopic;

use crate::address::Address;
use crate::connection::Connection;
use crate::system::{Broker, Strandline, free_port};
use crate::workloads::TOPIC;

/// The password of every user.
pub(super) const PASSWORD: &str = "pw";

/// The user `op` with that password.
const OPERATOR: &str = "Authorization: Basic b3A6cHc=";

const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(super) struct Site {
    broker: Broker,
    admin: String,
    /// The port for records over HTTP.
    pub(super) http: String,
}

impl Site {
    /// Starts a broker at which the administrators of `tenants` can log in.
    pub(super) fn start<'a>(
        strandline: &Strandline,
        dir: &Path,
        tenants: impl Iterator<Item = &'a str>,
    ) -> Result<Self> {
        let users = tenants.map(|tenant| format!("{tenant}/admin")).chain(["op".to_owned()]);
        let users: Vec<_> = users.map(|user| format!("user_{user}=\"{PASSWORD}\"")).collect();
        let [bootstrap, admin, http] =
            [free_port()?, free_port()?, free_port()?].map(|port| format!("127.0.0.1:{port}"));
        let settings = [
            format!("listeners=SASL_PLAINTEXT://{bootstrap}"),
            format!("admin.listener={admin}"),
            format!("http.listener={http}"),
            format!("plain.sasl.jaas.config=PlainLoginModule required {};", users.join(" ")),
            "sasl.enabled.mechanisms=PLAIN".to_owned(),
            "sasl.plain.without.tls=true".to_owned(),
            "tenant.users=true".to_owned(),
            "authorizer.class.name=acl".to_owned(),
            "super.users=User:op".to_owned(),
        ];
        let mut broker = strandline.spawn_with(dir, bootstrap, &settings)?;
        broker.wait_until_listening()?;
        Ok(Self { broker, admin, http })
    }

    pub(super) fn pid(&self) -> u32 {
        self.broker.pid()
    }

    /// Sends a request of the operator to the admin port. `line` is its method and path.
    pub(super) fn administer(&self, line: &str, body: &str) -> Result<()> {
        let answer = http::send(&self.admin, line, &[OPERATOR], body, TIMEOUT)?;
        ensure!(answer.status < 300, "{line}: {} {}", answer.status, answer.body);
        Ok(())
    }

    /// Reads a page of the admin port as the administrator of `tenant`, on a new connection.
    pub(super) fn get(&self, tenant: &str, path: &str) -> Result<()> {
        let answer = self.get_with(tenant, PASSWORD, path)?;
        ensure!(answer.status == 200, "GET {path}: {} {}", answer.status, answer.body);
        Ok(())
    }

    /// The same with any password and any outcome.
    pub(super) fn get_with(
        &self,
        tenant: &str,
        password: &str,
        path: &str,
    ) -> Result<http::Answer> {
        let login = authorization(tenant, password);
        http::send(&self.admin, &format!("GET {path}"), &[&login], "", TIMEOUT)
    }

    /// A connection to the admin port that has sent nothing.
    pub(super) fn connect_to_http(&self) -> Result<TcpStream> {
        Ok(TcpStream::connect(&self.admin)?)
    }

    /// Creates a tenant, with `limits` that replace those of its plan, and its topic.
    pub(super) fn create_tenant(
        &self,
        name: &str,
        plan: &str,
        limits: &Value,
        partitions: i32,
    ) -> Result<()> {
        let tenant = json!({ "name": name, "plan": plan, "limits": limits });
        self.administer("POST /v1/tenants", &tenant.to_string())?;
        create_topic(&mut self.connect(name)?, TOPIC, partitions)
    }

    /// A connection of the tenant's administrator.
    pub(super) fn connect(&self, tenant: &str) -> Result<Connection> {
        Connection::open(self.address(&format!("{tenant}/admin")))
    }

    /// Where and how a user logs in.
    pub(super) fn address<'a>(&'a self, user: &'a str) -> Address<'a> {
        Address { login: Some((user, PASSWORD)), ..Address::from(&self.broker.bootstrap) }
    }
}

/// The header with which the administrator of `tenant` logs in.
pub(super) fn authorization(tenant: &str, password: &str) -> String {
    let login = BASE64_STANDARD.encode(format!("{tenant}/admin:{password}"));
    format!("Authorization: Basic {login}")
}

pub(super) fn create_topic(connection: &mut Connection, name: &str, partitions: i32) -> Result<()> {
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: partitions,
        replication_factor: -1,
        ..Default::default()
    };
    let request =
        CreateTopicsRequest { topics: vec![topic], timeout_ms: 60_000, validate_only: false };
    let answer = connection.call(&request, 5)?;
    ensure!(answer.topics[0].error_code == 0, "create {name}: {:?}", answer.topics[0]);
    Ok(())
}
