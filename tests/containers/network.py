"""Services and network policies as rules of nftables, as kube-proxy and a network plugin make them."""

import subprocess

SELECTOR_KEYS = {"podSelector", "namespaceSelector"}


def family(address):
    return "ip6" if ":" in address else "ip"


def with_port(address, port):
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


def services(frontends):
    """Rules for whoever connects. `frontends` are triples of an address, a port, and its backends."""
    translations, refusals = [], []
    for address, port, backends in frontends:
        match = f"{family(address)} daddr {address} tcp dport {port}"
        for at, backend in enumerate(backends):
            chance = f"numgen random mod {len(backends) - at} == 0"
            translations.append(f"{match} {chance} dnat {family(address)} to {with_port(*backend)}")
        if not backends:
            refusals.append(f"{match} ct state new reject with tcp reset")
    return chain("services", "nat hook output priority -100", translations) + chain(
        "refusals", "filter hook output priority 0", refusals
    )


def policies(items, pod, pods, node):
    """Rules for `pod`. A pod that no policy selects admits everyone, and its node is always admitted."""
    items = [it["spec"] for it in items if selects(it["spec"]["podSelector"], pod.meta.get("labels", {}))]
    if not items:
        return ""
    rules = ["iif lo accept", "ct state established,related accept", "meta l4proto icmpv6 accept"]
    rules.append(f"{family(node)} saddr {node} accept")
    for rule in (rule for spec in items for rule in spec.get("ingress", [])):
        admitted = [it.sandbox.address for it in pods if any(is_peer(peer, it, pod) for peer in rule.get("from", []))]
        sources = [f"{family(it)} saddr {it} " for it in admitted] if rule.get("from") else [""]
        ports = [f"{it['protocol'].lower()} dport {it['port']}" for it in rule["ports"]]
        rules += [f"{source}{port} accept" for source in sources for port in ports]
    return chain("policies", "filter hook input priority 0", [*rules, "drop"])


def is_peer(peer, other, pod):
    assert peer.keys() <= SELECTOR_KEYS, peer
    namespace = other.meta["namespace"]
    if "namespaceSelector" in peer:
        is_in_reach = selects(peer["namespaceSelector"], {"kubernetes.io/metadata.name": namespace})
    else:
        is_in_reach = namespace == pod.meta["namespace"]
    return is_in_reach and selects(peer.get("podSelector", {}), other.meta.get("labels", {}))


def selects(selector, labels):
    assert "matchExpressions" not in selector, selector
    return selector.get("matchLabels", {}).items() <= labels.items()


def chain(name, kind, rules):
    return f"chain {name} {{\ntype {kind};\n" + "".join(f"{rule}\n" for rule in rules) + "}\n"


def apply(namespace, chains):
    """Replaces the rules of a network namespace in one step. Open connections keep their backends."""
    text = f"table inet cluster\ndelete table inet cluster\ntable inet cluster {{\n{chains}}}\n"
    subprocess.run(["nsenter", f"--net={namespace}", "nft", "--file", "-"], input=text, text=True, check=True)
