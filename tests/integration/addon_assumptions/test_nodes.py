"""What add-ons read from a Node and its agent, and what they write to Nodes and to pods that the agent runs."""

import ipaddress
import re

import pytest

from tests.support.pods import pod_manifest
from windlass import ApiError

pytestmark = pytest.mark.windlass(nodes=2, virtual_clock=True)

NODE = "/api/v1/nodes/node1"
SAMPLE_SECONDS = 15
"""By then the agent has measured a new pod."""
PODS = "/api/v1/namespaces/default/pods"


def conditions(obj):
    return {condition["type"]: condition["status"] for condition in obj["status"]["conditions"]}


def taints(node):
    return [taint["key"] for taint in node["spec"].get("taints", ())]


def run(cluster, name, **fields):
    cluster.apply(pod_manifest(name, nodeName="node1", **fields))
    return cluster.wait_for("pods", name, lambda pod: conditions(pod)["Ready"] == "True")


def test_a_node_has_the_usual_labels(cluster):
    """Most charts select `kubernetes.io/os`. local-path-provisioner pins a volume by `kubernetes.io/hostname`."""
    labels = cluster.get("nodes", "node1")["metadata"]["labels"]
    assert labels["kubernetes.io/os"] == "linux"
    assert labels["kubernetes.io/hostname"] == "node1"


def test_a_node_has_an_internal_address(cluster):
    """metrics-server and prometheus-operator scrape it. ingress-nginx and external-dns publish it."""
    status = cluster.get("nodes", "node1")["status"]
    addresses = {address["type"]: address["address"] for address in status["addresses"]}
    assert addresses["Hostname"] == "node1"
    assert addresses["InternalIP"] == run(cluster, "local")["status"]["hostIP"]


def test_each_node_has_a_pod_range_of_its_own(cluster):
    """Calico with `host-local` addresses, and flannel, route by `podCIDR`."""
    nodes = [cluster.wait_for("nodes", name, lambda node: node["spec"].get("podCIDR")) for name in ("node1", "node2")]
    first, second = (ipaddress.ip_network(node["spec"]["podCIDR"]) for node in nodes)
    assert not first.overlaps(second)


def test_an_account_scrapes_a_node_and_verifies_its_certificate(cluster, api):
    """metrics-server has only `nodes/metrics`, trusts the cluster's CA, and ignores a node without these series."""
    run(cluster, "measured")
    token = api.account("scraper", {"apiGroups": [""], "resources": ["nodes/metrics"], "verbs": ["get"]})
    status = cluster.get("nodes", "node1")["status"]
    [address] = [entry["address"] for entry in status["addresses"] if entry["type"] == "InternalIP"]
    url = f"https://{address}:{status['daemonEndpoints']['kubeletEndpoint']['Port']}/metrics/resource"
    labels = '{container="main",namespace="default",pod="measured"}'
    wanted = {"node_cpu_usage_seconds_total", "node_memory_working_set_bytes"}
    for name in ("cpu_usage_seconds_total", "memory_working_set_bytes", "start_time_seconds"):
        wanted.add(f"container_{name}{labels}")
    cluster.advance(SAMPLE_SECONDS)
    _, text = api.request_as(token, url)
    assert wanted <= {line.partition(" ")[0] for line in text.splitlines()}


def test_a_container_s_id_has_64_hexadecimal_digits(cluster):
    """Fluent Bit reads a pod's name from the name of its log file, but only if that ends in such an ID."""
    [status] = run(cluster, "logged")["status"]["containerStatuses"]
    assert re.fullmatch(r"\w+://[0-9a-f]{64}", status["containerID"])


def test_a_network_plugin_s_condition_taints_the_node(cluster, api):
    """Calico sets NetworkUnavailable while its pod is down, to keep new pods off the node. MetalLB reads it too."""
    taint = "node.kubernetes.io/network-unavailable"
    for status in ("True", "False"):
        condition = {"type": "NetworkUnavailable", "status": status, "reason": "Plugin"}
        api.patch("/api/v1/nodes/node2/status", {"status": {"conditions": [condition]}})
        is_expected = status == "True"
        cluster.wait_for("nodes", "node2", lambda node, expected=is_expected: (taint in taints(node)) == expected)


def test_the_agent_keeps_a_network_plugin_s_condition(cluster, api):
    """Calico and flannel write their condition once, when they start."""
    condition = {"type": "NetworkUnavailable", "status": "False", "reason": "Plugin"}
    api.patch("/api/v1/nodes/node2/status", {"status": {"conditions": [condition]}})
    cluster.fail_runtime("node2", "status")  # so that the agent writes its own conditions
    node = cluster.wait_for("nodes", "node2", lambda it: conditions(it)["Ready"] == "False")
    assert conditions(node)["NetworkUnavailable"] == "False"


def test_a_node_is_annotated_through_its_status(api):
    """Calico may write only `nodes/status`, and stores the node's addresses in annotations."""
    api.patch(f"{NODE}/status", {"metadata": {"annotations": {"example.com/address": "192.0.2.1/24"}}})
    assert api.get(NODE)["metadata"]["annotations"]["example.com/address"] == "192.0.2.1/24"


def test_a_pod_is_annotated_through_its_status(cluster, api):
    """Calico records a pod's address in this way, and the agent's next status must not remove it."""
    run(cluster, "attached")
    api.patch(f"{PODS}/attached/status", {"metadata": {"annotations": {"example.com/address": "192.0.2.2/32"}}})
    cluster.fail_readiness("attached")
    pod = cluster.wait_for("pods", "attached", lambda it: conditions(it)["Ready"] == "False")
    assert pod["metadata"]["annotations"]["example.com/address"] == "192.0.2.2/32"


def test_a_node_s_spec_equals_its_form_in_go(cluster, api):
    """kured's JSON patch first tests the whole spec, as Go writes it: without empty and false fields."""
    api.patch(NODE, {"spec": {"unschedulable": True}})
    cluster.wait_for("nodes", "node1", taints)
    api.patch(NODE, {"spec": {"unschedulable": False}})
    spec = cluster.wait_for("nodes", "node1", lambda node: not taints(node))["spec"]
    patch = [
        {"op": "test", "path": "/spec", "value": {key: value for key, value in spec.items() if value}},
        {"op": "add", "path": "/spec/taints", "value": []},
        {"op": "add", "path": "/spec/taints/-", "value": {"key": "example.com/reboot", "effect": "PreferNoSchedule"}},
    ]
    assert taints(api.patch(NODE, patch, "json-patch+json", dryRun="All")) == ["example.com/reboot"]


def test_a_budget_rejects_an_eviction_with_429(cluster, api):
    """kured and the descheduler retry on this code alone. CloudNativePG and Longhorn rely on it to survive a drain."""
    cluster.apply({**pod_manifest("primary", nodeName="node1"), "metadata": {"name": "primary", "labels": {"db": "a"}}})
    spec = {"minAvailable": 1, "selector": {"matchLabels": {"db": "a"}}}
    api.post("/apis/policy/v1/namespaces/default/poddisruptionbudgets", {"metadata": {"name": "db"}, "spec": spec})
    cluster.wait_for("poddisruptionbudgets", "db", lambda budget: budget["status"]["currentHealthy"] == 1)
    with pytest.raises(ApiError) as raised:
        api.post(
            f"{PODS}/primary/eviction", {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "primary"}}
        )
    assert raised.value.code == 429
