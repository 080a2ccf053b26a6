//! A customer who has nothing but the file from `tenant create`.

use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use strandline_harness::command::Cmd;
use strandline_harness::{apache_kafka, tools};

use super::service::Service;

const FILE: &str = "client.properties";

/// Each gets the line `hello` as its input.
const COMMANDS: &str = "
    topic create orders
    produce orders
    consume orders --group shop --max-records 1
    topic describe orders
    group describe shop
    group explain shop
    status --check --check-routes
    client list
    top -n 1 --interval 100ms
    tenant describe bolt
    tenant usage bolt
    schema register notes-value note.avsc
    schema list
    topic create events --set table.mode=raw
    table describe events --wait
    table list
    table connect --for pyiceberg
    user create shop <<< first
    user rotate shop --overlap 1h
    acl allow shop --producer --topic orders
    quota list
    topic clone orders copy
    topic delete copy
    topic undelete copy
    operation list
    export
    apply --file topics.yaml";

pub(super) struct Customer {
    home: PathBuf,
    file: String,
}

impl Customer {
    pub(super) fn create(service: &Service) -> Result<Self> {
        let home = service.dir.join("customer");
        let file = service.run("tenant create bolt --plan small --ca ca.pem")?;
        check_public(&file)?;
        std::fs::create_dir(&home)?;
        std::fs::write(home.join(FILE), &file)?;
        Ok(Self { home, file })
    }

    pub(super) fn command(&self, service: &Service, words: &str) -> Cmd {
        service.shell_in(&self.home, &format!("strandline {words} --command-config {FILE}"))
    }

    pub(super) fn commands(&self, service: &Service) -> Result<()> {
        std::fs::write(self.home.join("note.avsc"), r#""string""#)?;
        std::fs::write(self.home.join("topics.yaml"), "topics:\n  declared:\n    partitions: 1\n")?;
        for words in COMMANDS.trim().lines() {
            check_public(
                &self.command(service, words).input("hello\n").finish()?.succeeded()?.all(),
            )?;
        }
        for words in ["topic list", "schema list"] {
            self.command(service, &format!("{words} -b SASL_SSL://{}", service.bootstrap()))
                .output()?;
        }
        service
            .shell_in(&self.home, &format!("strandline link status --admin-config {FILE}"))
            .output()?;
        self.reads_its_record(service)
    }

    pub(super) fn reads_its_record(&self, service: &Service) -> Result<()> {
        let read = self.command(service, "consume orders --max-records 1").output()?;
        ensure!(read.trim() == "hello", "the topic has `{read}`");
        Ok(())
    }

    pub(super) fn applications(&self, service: &Service) -> Result<()> {
        let java = apache_kafka::tool_at(self.property("bootstrap.servers")?, "TopicCommand")?;
        let java = java.args(["--list", "--command-config"]).arg(self.home.join(FILE));
        let topics = service.remote.wrap(java).output()?;
        ensure!(topics.contains("orders"), "Java lists {topics}");
        for (property, path, expected) in [
            ("schema.registry.url", "/subjects", "notes-value"),
            ("iceberg.catalog.uri", "/v1/namespaces", "namespaces"),
        ] {
            let url = format!("{}{path}", self.property(property)?);
            let body = self.curl(service, &["-u", self.property("basic.auth.user.info")?, &url])?;
            ensure!(body.contains(expected), "{url}: {body}");
        }
        Ok(())
    }

    pub(super) fn console(&self, service: &Service) -> Result<()> {
        let origin = format!("https://{}", self.property("strandline.admin")?);
        let browse = |path: &str, options: &[&str]| {
            let url = format!("{origin}/console/{path}");
            self.curl(service, &[&["-b", "cookies", "-c", "cookies", &url], options].concat())
        };
        let form = browse("login", &[])?;
        let token =
            form.split_once(r#"name="csrf" value=""#).and_then(|(_, it)| it.split_once('"'));
        let token = token.context("the form has no token")?.0;
        let login = self.property("basic.auth.user.info")?.replace(':', "&password=");
        browse(
            "login",
            &["-H", &format!("Origin: {origin}"), "-d", &format!("csrf={token}&user={login}")],
        )?;
        let page = browse("topics", &[])?;
        ensure!(page.contains(&service.bootstrap()), "no command has the address: {page}");
        check_public(&page)
    }

    fn curl(&self, service: &Service, arguments: &[&str]) -> Result<String> {
        let pem = self.property("schema.registry.ssl.truststore.certificates")?;
        std::fs::write(self.home.join("trusted.pem"), pem.replace(r"\n", "\n"))?;
        let options = "-sS --fail-with-body --noproxy * --cacert trusted.pem".split(' ');
        service
            .remote
            .wrap(Cmd::new(tools::curl()?).args(options).args(arguments))
            .dir(&self.home)
            .output()
    }

    fn property(&self, name: &str) -> Result<&str> {
        let value = self.file.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='));
        value.with_context(|| format!("the file has no {name}"))
    }
}

fn check_public(text: &str) -> Result<()> {
    ensure!(!text.contains("127.0."), "the customer is shown an inner address: {text}");
    Ok(())
}
