//! A release of the chart, and what an operator sees of it.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::command::{Cmd, Finished};
use strandline_harness::minio::{ACCESS_KEY, SECRET_KEY};
use strandline_harness::wait::wait_until;
use strandline_harness::{tools, workspace};

use super::control_plane::ControlPlane;
use crate::suites::chart;
use crate::suites::containers::engine::{Engine, TIMEOUT};

const HELM_TIMEOUT: Duration = Duration::from_secs(400);

/// The last commit that counts as released.
const RELEASED: &str = "d2a0106b";

const RESOURCES: &str = "
topics:
  orders: {partitions: 12}
users:
  alice:
    password: {file: /secrets/users/alice}
";

pub(super) struct Release<'a> {
    pub(super) engine: &'a Engine,
    pub(super) cluster: &'a ControlPlane,
}

impl<'a> Release<'a> {
    /// Creates what the chart needs, in a namespace that enforces the restricted security profile.
    pub(super) fn prepare(engine: &'a Engine, cluster: &'a ControlPlane) -> Result<Self> {
        let keys = format!(
            "--from-literal=AWS_ACCESS_KEY_ID={ACCESS_KEY} --from-literal=AWS_SECRET_ACCESS_KEY={SECRET_KEY}"
        );
        for words in [
            "label namespace default pod-security.kubernetes.io/enforce=restricted",
            &format!("create secret generic bucket {keys}"),
            "create secret generic users --from-literal=alice=wonderland",
        ] {
            cluster.kubectl(words)?.output()?;
        }
        let values = json!({
            "bucket": { "endpoint": format!("http://{}", cluster.family.address(9000)?), "region": "us-east-1", "existingSecret": "bucket" },
            "config": {
                "journal.prealloc": "32MiB",
                "memory": "256MiB",
                "metadata.initial.level": 9,
                "metadata.reserve": "32MiB",
                "tier.create.bucket": true,
                "tier.seal.max.age": "10s",
            },
            "external": { "type": "LoadBalancer", "allowAnonymous": true },
            "apply": { "file": RESOURCES, "secrets": ["users"] },
        });
        std::fs::write(engine.dir.join("values.json"), values.to_string())?;
        Ok(Self { engine, cluster })
    }

    /// `helm upgrade --install` with these values in addition to the common ones.
    pub(super) fn try_upgrade(&self, values: &str) -> Result<Finished> {
        let values = format!("stopWaitSeconds=30,{values}");
        let upgrade = chart::helm("upgrade --install --timeout 6m strandline", &values)?;
        self.in_cluster(upgrade.arg("--values").arg(self.engine.dir.join("values.json"))).finish()
    }

    /// Installs the chart as it was released.
    pub(super) fn install_released(&self) -> Result<()> {
        let dir = self.engine.dir.join("released");
        std::fs::create_dir(&dir)?;
        let export =
            format!("git archive {RELEASED} packaging/helm docs/operations | tar -xC \"$0\"");
        Cmd::new("sh").args(["-ec", &export]).arg(&dir).dir(workspace::root()).output()?;
        let install = Cmd::new(tools::helm()?).args(["install", "strandline"]);
        let install =
            install.arg(dir.join(chart::DIR)).args(["--set", chart::REQUIRED, "--values"]);
        let installed = self.in_cluster(install.arg(self.engine.dir.join("values.json"))).output();
        installed.map(drop).with_context(|| self.hook_logs())
    }

    pub(super) fn upgrade(&self, values: &str) -> Result<()> {
        self.try_upgrade(values)?.succeeded().map(drop).with_context(|| self.hook_logs())
    }

    pub(super) fn helm(&self, words: &str) -> Result<()> {
        let helm = self.in_cluster(Cmd::new(tools::helm()?).args(words.split(' ')));
        helm.output().map(drop).with_context(|| self.hook_logs())
    }

    fn in_cluster(&self, helm: Cmd) -> Cmd {
        let cache = self.engine.dir.join("helm");
        let helm = helm.env("KUBECONFIG", &self.cluster.kubeconfig).env("KUBECACHEDIR", &cache);
        helm.env("XDG_CACHE_HOME", cache).timeout(HELM_TIMEOUT)
    }

    /// The output of the hook that ran last.
    pub(super) fn hook_logs(&self) -> String {
        let files = std::fs::read_dir(&self.cluster.logs).into_iter().flatten().flatten();
        let is_hook = |name: String| {
            ["credentials", "prepare", "finish"].iter().any(|hook| name.contains(hook))
        };
        let hooks = files.filter(|file| is_hook(file.file_name().to_string_lossy().into_owned()));
        let last = hooks.max_by_key(|file| file.metadata().and_then(|it| it.modified()).ok());
        last.and_then(|file| std::fs::read_to_string(file.path()).ok()).unwrap_or_default()
    }

    /// `strandline` in the first pod, as `kubectl exec` would run it.
    pub(super) fn strandline(&self, words: &str) -> Cmd {
        self.engine.exec("strandline-0", &format!("strandline {words}"))
    }

    pub(super) fn json(&self, words: &str) -> Result<Value> {
        Ok(serde_json::from_str(&self.strandline(words).args(["--output", "json"]).output()?)?)
    }

    /// The addresses of the load balancers of the first three brokers.
    pub(super) fn bootstrap(&self) -> Result<String> {
        let address = |ordinal: u32| {
            let service = self.cluster.get(&format!("service/strandline-{ordinal}-external"))?;
            let ip = service["status"]["loadBalancer"]["ingress"][0]["ip"]
                .as_str()
                .context("no address")?;
            Ok(format!("{ip}:9095"))
        };
        Ok((0..3).map(address).collect::<Result<Vec<_>>>()?.join(","))
    }

    /// The ids of the brokers by slot. Fails unless there are `count`, all are up, and three vote.
    pub(super) fn brokers(&self, count: usize) -> Result<BTreeMap<String, i64>> {
        let status = self.json("cluster status")?;
        let brokers = status["brokers"].as_array().context("no brokers")?;
        let voters = brokers.iter().filter(|it| it["metadata"] != "follows").count();
        let is_up = brokers.iter().all(|it| it["state"] == "up");
        ensure!(brokers.len() == count && is_up && voters >= 3, "the status is {status}");
        let entry = |it: &Value| Some((it["slot"].as_str()?.to_owned(), it["id"].as_i64()?));
        Ok(brokers.iter().filter_map(entry).collect())
    }

    pub(super) fn ready_pods(&self) -> Result<u64> {
        Ok(self.cluster.get("statefulset/strandline")?["status"]["readyReplicas"]
            .as_u64()
            .unwrap_or(0))
    }

    /// Waits until a pod is ready that is not the one with the id `former`.
    pub(super) fn wait_for_new_pod(&self, name: &str, former: &Value) -> Result<()> {
        wait_until(&format!("a new {name} is ready"), TIMEOUT, || {
            std::thread::sleep(Duration::from_millis(500));
            let pod = self.cluster.get(&format!("pod/{name}")).unwrap_or_default();
            Ok(pod["metadata"]["uid"] != *former
                && pod["status"]["containerStatuses"][0]["ready"] == true)
        })
    }
}
