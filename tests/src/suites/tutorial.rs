//! `tutorial`: follows docs/tutorial.md from top to bottom against a development broker.
//!
//! The `sh` blocks run as written, the last one only in `quickstart`. Each program is saved under the
//! name in its first line and run with the pinned client libraries. The `console` blocks, which install
//! those libraries and start the programs, do not run; the suite only checks that they name the pinned
//! versions. The `bash` blocks have the `curl` commands, and run with the port of the suite's broker.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use strandline_harness::broker::BrokerOptions;
use strandline_harness::command::Cmd;
use strandline_harness::process::Process;
use strandline_harness::wait::wait_until;
use strandline_harness::{tools, workspace};

use crate::suite::{Class, Need, Run, Suite, When};

pub(super) const PAGE: &str = "docs/tutorial.md";

pub(crate) const SUITE: Suite = Suite {
    name: "tutorial",
    about: "the commands and the Java, Python, Go and Node.js programs of docs/tutorial.md",
    when: When::Changed,
    class: Class::Waiting,
    budget_seconds: 40,
    needs: &[Need::Java, Need::Python, Need::Go, Need::Node],
    inputs: &[PAGE],
    run,
};

const TIMEOUT: Duration = Duration::from_secs(60);

/// The record that the first `sh` block writes, as the consumers print it.
const SHELL_GREETING: &str = "shell: Hello from the shell";

const CURL_GREETING: &str = "curl: Hello from curl";

/// Each language's tag on a code block, and the record that its producer writes.
const LANGUAGES: [(&str, &str); 4] = [
    ("java", "java: Hello from Java"),
    ("python", "python: Hello from Python"),
    ("go", "go: Hello from Go"),
    ("js", "node: Hello from Node.js"),
];

/// Section and name of each library in versions.toml, and the text before its version on the page.
const LIBRARIES: [(&str, &str, &str); 4] = [
    ("java", "kafka-clients", "kafka-clients:"),
    ("python", "confluent-kafka", "confluent-kafka=="),
    ("go", "github.com/twmb/franz-go", "franz-go/pkg/kgo@"),
    ("node", "kafkajs", "kafkajs@"),
];

fn run(run: &mut Run) -> Result<()> {
    let page = std::fs::read_to_string(workspace::root().join(PAGE))?;
    run.check("library versions", check_versions(&page));
    let [first, last, _store] = blocks(&page, "sh")[..] else {
        bail!("{PAGE} must have three `sh` blocks");
    };
    let mut broker = BrokerOptions::new(run.dir().join("broker")).start()?;
    let terminal = Terminal::open(run.dir().join("tutorial"), broker.bootstrap())?;
    let mut greetings = vec![SHELL_GREETING];
    run.check("create a topic", terminal.run_commands(first, &greetings));
    for (language, greeting) in LANGUAGES {
        let [producer, consumer] = blocks(&page, language)[..] else {
            bail!("{PAGE} must have a producer and a consumer in `{language}` blocks");
        };
        if run.check(format!("{language} producer"), terminal.produce(language, producer)) {
            greetings.push(greeting);
        }
        run.check(format!("{language} consumer"), terminal.consume(language, consumer, &greetings));
    }
    run.check("curl", terminal.curl(&page, &broker.http()?, &greetings));
    run.check("see what happened", terminal.run_commands(last, &greetings));
    run.check("diagnostics", broker.check_diagnostics());
    run.check("clean stop", broker.stop());
    Ok(())
}

/// The contents of the code blocks that are tagged with `language`, in order.
pub(super) fn blocks<'a>(page: &'a str, language: &str) -> Vec<&'a str> {
    let fenced = page.split("```").skip(1).step_by(2);
    fenced.filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n')).collect()
}

fn check_versions(page: &str) -> Result<()> {
    for (section, name, prefix) in LIBRARIES {
        let pinned = format!("{prefix}{}", tools::versions()?.of(section, name)?);
        ensure!(page.contains(&pinned), "{PAGE} does not install `{pinned}`");
    }
    Ok(())
}

/// Runs all `sh` blocks in `dir`, against a broker on the default ports.
pub(super) fn follow_commands(dir: PathBuf) -> Result<()> {
    let page = std::fs::read_to_string(workspace::root().join(PAGE))?;
    let terminal = Terminal::open(dir, "127.0.0.1:9092")?;
    terminal.run_commands(&blocks(&page, "sh").concat(), &[SHELL_GREETING, "cmp: The same lines"])
}

/// The reader's second terminal: a working directory and the address of the broker.
struct Terminal {
    dir: PathBuf,
    bootstrap: String,
}

impl Terminal {
    fn open(dir: PathBuf, bootstrap: &str) -> Result<Self> {
        std::fs::create_dir_all(dir.join("bin"))?;
        std::os::unix::fs::symlink(workspace::broker_program()?, dir.join("bin/strandline"))?;
        Ok(Self { dir, bootstrap: bootstrap.to_owned() })
    }

    /// Runs a block of shell commands, which must print the value of every greeting.
    fn run_commands(&self, commands: &str, greetings: &[&str]) -> Result<()> {
        let path = std::env::var("PATH").unwrap_or_default();
        let path = format!("{}:{path}", self.dir.join("bin").display());
        let shell = Cmd::new("bash").args(["-e", "-o", "pipefail", "-c", commands]);
        let printed = self.prepare(shell.env("PATH", path)).output()?;
        for greeting in greetings {
            let (_, value) = greeting.split_once(": ").context("a greeting has a key")?;
            ensure!(printed.contains(value), "`{value}` is missing from: {printed}");
        }
        Ok(())
    }

    fn produce(&self, language: &str, source: &str) -> Result<()> {
        let printed = self.program(language, source)?.output()?;
        ensure!(printed.contains(", offset "), "the producer printed no offset: {printed}");
        Ok(())
    }

    /// Runs a consumer until it has printed every greeting.
    fn consume(&self, language: &str, source: &str, greetings: &[&str]) -> Result<()> {
        let mut consumer = Process::start("the consumer", self.program(language, source)?)?;
        for greeting in greetings {
            let what = format!("it printed `{greeting}`");
            consumer.wait_for(&what, TIMEOUT, |line| (line == *greeting).then_some(()))?;
        }
        consumer.kill()
    }

    /// Writes and reads, follows the topic, and writes again while it follows.
    fn curl(&self, page: &str, address: &str, earlier: &[&str]) -> Result<()> {
        tools::curl()?;
        let page = page.replace("127.0.0.1:8082", address);
        let [write, follow] = blocks(&page, "bash")[..] else {
            bail!("{PAGE} must have two `bash` blocks");
        };
        let mut expected = [earlier, &[CURL_GREETING]].concat();
        self.run_commands(write, &expected)?;
        let shell = Cmd::new("bash").args(["-c", &format!("exec {} 2>/dev/null", follow.trim())]);
        let mut follower = Process::start("curl", self.prepare(shell))?;
        let wait_for = |expected: &mut [&str]| {
            expected.sort_unstable();
            wait_until(&format!("curl prints {expected:?}"), TIMEOUT, || {
                let mut printed: Vec<_> =
                    follower.lines().iter().filter_map(|line| greeting_in(line)).collect();
                printed.sort_unstable();
                Ok(printed == expected)
            })
        };
        wait_for(&mut expected)?;
        self.run_commands(write, &expected)?;
        expected.push(CURL_GREETING);
        wait_for(&mut expected)?;
        follower.kill()
    }

    /// The command that runs a program.
    fn program(&self, language: &str, source: &str) -> Result<Cmd> {
        let command = match language {
            "java" => {
                let class_path = tools::java_client_classes()?;
                Cmd::new(tools::java()?).args(["-cp", &class_path]).arg(save(&self.dir, source)?)
            }
            "python" => Cmd::new(tools::python()?).arg("-B").arg(save(&self.dir, source)?),
            "go" => Cmd::new(tools::franz_go_program(source)?),
            "js" => node()?.arg(save(&self.dir, source)?),
            _ => bail!("unknown language `{language}`"),
        };
        Ok(self.prepare(command))
    }

    fn prepare(&self, command: Cmd) -> Cmd {
        command.dir(&self.dir).env("BOOTSTRAP_SERVERS", &self.bootstrap).timeout(TIMEOUT)
    }
}

/// The record in a line of a stream of events.
fn greeting_in(line: &str) -> Option<String> {
    let record: serde_json::Value = serde_json::from_str(line.strip_prefix("data:")?).ok()?;
    Some(format!("{}: {}", record["key"].as_str()?, record["value"].as_str()?))
}

/// Writes a program to the file that the comment in its first line names.
pub(super) fn save(dir: &Path, source: &str) -> Result<PathBuf> {
    let comment = source.lines().next().and_then(|line| line.split_once(' '));
    let (_, name) = comment.context("the first line of the program does not name its file")?;
    let path = dir.join(name);
    std::fs::write(&path, source)?;
    Ok(path)
}

/// `node` with the environment in which the Node.js test client finds the pinned libraries.
pub(super) fn node() -> Result<Cmd> {
    let client = tools::node_client()?.into_std();
    let modules = client.get_envs().find_map(|(name, value)| value.filter(|_| name == "NODE_PATH"));
    let modules = modules.context("the Node.js client has no NODE_PATH")?;
    Ok(Cmd::new(client.get_program()).env("NODE_PATH", modules))
}
