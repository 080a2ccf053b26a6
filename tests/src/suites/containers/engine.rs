//! The images, and containers of them in a network of their own: see `tests/containers/engine.py`.

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use serde_json::{Value, json};
use strandline_harness::command::Cmd;
use strandline_harness::machine::Network;
use strandline_harness::process::Process;
use strandline_harness::{tools, workspace};

use crate::suites::deploy::packages::unpack;

/// Longest wait for anything that takes moments.
pub(in crate::suites) const TIMEOUT: Duration = Duration::from_secs(120);

pub(in crate::suites) struct Engine {
    pub(in crate::suites) dir: PathBuf,
    pub(in crate::suites) network: Network,
    runc: PathBuf,
    last_host: Cell<u8>,
}

/// A Python program of `tests/containers`. It deletes its containers when it is dropped.
pub(in crate::suites) struct Script(pub(in crate::suites) Process);

impl Engine {
    /// Builds the images. The calling thread, and whatever it starts, is in the new network afterwards.
    pub(in crate::suites) fn open(dir: &Path) -> Result<Self> {
        let build = Cmd::new(workspace::root().join("packaging/build")).arg("--program");
        build
            .arg(workspace::broker_program()?)
            .args(["--version", "0", "--images-only"])
            .arg(dir)
            .output()?;
        let (runc, network) = (tools::runc()?, Network::new()?);
        network.enter()?;
        Ok(Self { dir: dir.to_owned(), network, runc, last_host: Cell::new(9) })
    }

    /// Unpacks the image called `image` into a new directory.
    pub(in crate::suites) fn unpack(&self, image: &str, name: &str) -> Result<PathBuf> {
        let architecture = Cmd::new("dpkg").arg("--print-architecture").output()?;
        let archive = self.dir.join(format!("{image}_0_{}.oci.tar", architecture.trim()));
        unpack(&archive, &self.dir.join(name))
    }

    pub(in crate::suites) fn next_address(&self) -> String {
        self.last_host.set(self.last_host.get() + 1);
        format!("10.77.0.{}", self.last_host.get())
    }

    /// The fields that every container needs.
    pub(in crate::suites) fn fields(&self, image: &Path) -> Value {
        json!({ "runc": self.runc, "state": self.dir.join("runc"), "image": image })
    }

    /// Starts a container whose host name is its name. `spec` has the other fields.
    pub(in crate::suites) fn start(
        &self,
        name: &str,
        image: &Path,
        mut spec: Value,
    ) -> Result<Script> {
        for (field, value) in self.fields(image).as_object().into_iter().flatten() {
            spec[field] = value.clone();
        }
        (spec["name"], spec["hostname"]) = (json!(name), json!(name));
        if spec["mounts"].is_null() {
            spec["mounts"] = json!([]);
        }
        self.script("engine.py", name, &spec)
    }

    pub(in crate::suites) fn script(
        &self,
        program: &str,
        name: &str,
        spec: &Value,
    ) -> Result<Script> {
        let file = self.dir.join(format!("{name}.json"));
        std::fs::write(&file, spec.to_string())?;
        let program = workspace::root().join("tests/containers").join(program);
        let process =
            Process::start(name, Cmd::new(tools::python()?).arg("-B").arg(program).arg(&file))?;
        process.log_to(&file.with_extension("log"))?;
        Ok(Script(process))
    }

    /// Has runc `pause` or `resume` a container.
    pub(in crate::suites) fn control(&self, verb: &str, container: &str) -> Result<()> {
        let runc = Cmd::new(&self.runc).arg("--root").arg(self.dir.join("runc"));
        runc.args([verb, container]).output().map(drop)
    }

    /// A command in a running container, with words that are separated by spaces.
    pub(in crate::suites) fn exec(&self, container: &str, words: &str) -> Cmd {
        let runc = Cmd::new(&self.runc).arg("--root").arg(self.dir.join("runc"));
        runc.args(["exec", container]).args(words.split(' ')).timeout(TIMEOUT)
    }
}

impl Drop for Script {
    fn drop(&mut self) {
        let _ = self.0.stop(TIMEOUT);
    }
}
