//! What a broker learns about its pod only after the pod is scheduled.

use std::time::Duration;

use anyhow::{Context as _, Result};
use serde_json::Value;

use crate::{Api, Log};

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// The value of a label on a node, if it has the label.
pub async fn node_label(api: &Api, node: &str, label: &str) -> Result<Option<String>> {
    Ok(read_node(api, node).await?["metadata"]["labels"][label].as_str().map(str::to_owned))
}

/// `HOST:PORT` at which clients outside the cluster reach a pod on `node` through `service`. The
/// host is `host`, or else that of the load balancer or the node. Waits for Kubernetes to assign it.
pub async fn external_address(
    api: &Api,
    service: &str,
    node: &str,
    host: Option<&str>,
    log: Log<'_>,
) -> Result<String> {
    let path = api.path("api/v1", &format!("services/{service}"));
    let mut is_first = true;
    loop {
        let found: Value = api.get(&path).await?.unwrap_or_default();
        let needs_node = found["spec"]["type"] == "NodePort" && host.is_none();
        let node = if needs_node { read_node(api, node).await? } else { Value::Null };
        if let Some(address) = address(&found, &node, host) {
            return Ok(address);
        }
        if std::mem::take(&mut is_first) {
            log(&format!(
                "waiting for the external address of service {service}; see: kubectl describe service {service}"
            ));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

async fn read_node(api: &Api, node: &str) -> Result<Value> {
    api.get(&format!("/api/v1/nodes/{node}"))
        .await?
        .with_context(|| format!("there is no node {node}"))
}

fn address(service: &Value, node: &Value, host: Option<&str>) -> Option<String> {
    let ports = &service["spec"]["ports"][0];
    let (assigned, port) = if service["spec"]["type"] == "NodePort" {
        let of_type = |kind: &str| {
            let mut addresses = node["status"]["addresses"].as_array()?.iter();
            addresses.find(|it| it["type"] == kind)?["address"].as_str()
        };
        (of_type("ExternalIP").or_else(|| of_type("InternalIP")), &ports["nodePort"])
    } else {
        let ingress = &service["status"]["loadBalancer"]["ingress"][0];
        (ingress["hostname"].as_str().or_else(|| ingress["ip"].as_str()), &ports["port"])
    };
    let (host, port) = (host.or(assigned)?, port.as_u64()?);
    Some(if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_address_is_that_of_the_load_balancer_or_the_node() {
        let service = |kind: &str, ingress: Value| {
            let spec = json!({ "type": kind, "ports": [{ "port": 9095, "nodePort": 31_000 }] });
            json!({ "spec": spec, "status": { "loadBalancer": { "ingress": ingress } } })
        };
        let internal = json!({ "type": "InternalIP", "address": "10.0.0.1" });
        let external = json!({ "type": "ExternalIP", "address": "2001:db8::1" });
        let node = json!({ "status": { "addresses": [internal, external] } });
        for (service, host, expected) in [
            (service("LoadBalancer", Value::Null), None, None),
            (service("LoadBalancer", json!([{ "ip": "192.0.2.1" }])), None, Some("192.0.2.1:9095")),
            (service("LoadBalancer", json!([{ "hostname": "lb" }])), None, Some("lb:9095")),
            (service("NodePort", Value::Null), None, Some("[2001:db8::1]:31000")),
            (service("NodePort", Value::Null), Some("own"), Some("own:31000")),
            (Value::Null, Some("own"), None),
        ] {
            assert_eq!(address(&service, &node, host).as_deref(), expected, "{service}");
        }
    }
}
