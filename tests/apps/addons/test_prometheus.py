"""Prometheus with Kubernetes discovery, node-exporter and Alertmanager. The tests run in order on one installation."""

import json
import time
from pathlib import Path

import pytest

from tests.apps.addons.rig import APPS
from tests.support.pods import pod_manifest
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.docker, pytest.mark.kubectl]
FILES = Path(__file__).with_name("prometheus")
IMAGE = "example.com/monitoring:1"
PACKAGES = APPS / "prometheus-packages"
PROGRAMS = {
    "/usr/local/bin/prometheus": APPS / "prometheus/bin/prometheus",
    "/usr/local/bin/prometheus-node-exporter": PACKAGES / "usr/bin/prometheus-node-exporter",
    "/usr/local/bin/prometheus-alertmanager": PACKAGES / "usr/bin/prometheus-alertmanager",
    "/usr/share/prometheus": PACKAGES / "usr/share/prometheus",
    "/usr/local/bin/inbox.py": FILES / "inbox.py",
}
NODES = ("node1", "node2")
TARGETS = {
    ("apiserver", "", ""),
    *(("node-exporter", node, "") for node in NODES),
    *(("kubelet", node, path) for node in NODES for path in ("/metrics", "/metrics/cadvisor", "/metrics/probes")),
}
WORKLOADS = {
    "prometheus.yaml": ["statefulset/prometheus", "deployment/alertmanager"],
    "node-exporter.yaml": ["daemonset/node-exporter"],
}
"""By file, in the order of installation. node-exporter is last, so that the others' mounts have to be moved."""


class Prometheus:
    def __init__(self, rig):
        self.rig = rig
        self.url = rig.service_url("monitoring", "prometheus", 9090)

    def labels(self, query, *names):
        """Return the values of these labels in each series of a query's result."""
        response = self.rig.fetch(f"{self.url}/api/v1/query", "--data-urlencode", f"query={query}")
        series = json.loads(response)["data"]["result"]
        return {tuple(one["metric"].get(name, "") for name in names) for one in series}

    def wait_for_scrapes(self):
        """Wait until each target has been scraped successfully after this call."""
        query = f'up{{job!="pods"}} == 1 and timestamp(up) > {time.time()}'
        wait_until(
            lambda: self.labels(query, "job", "node", "metrics_path") == TARGETS,
            interval=2,
            details=lambda: self.rig.fetch(f"{self.url}/api/v1/targets?state=active"),
        )

    def alert_on_a_new_pod(self, name, node):
        """Start a pod that must be discovered and scraped, and wait until its alert has passed through Alertmanager."""
        container = {"command": ["python3", "/usr/local/bin/inbox.py"], "ports": [{"containerPort": 8000}]}
        pod = pod_manifest(name, container=container, image=IMAGE, nodeName=node, terminationGracePeriodSeconds=1)
        pod["metadata"]["annotations"] = {"prometheus.io/scrape": "true"}
        self.rig.cluster.create("monitoring", pod)
        self.rig.cluster.wait_said(lambda: self.rig.cluster.logs("monitoring", "inbox"), f"firing PodIsScraped {name}")


def install(rig):
    rig.import_image(IMAGE, PROGRAMS)
    for file, workloads in WORKLOADS.items():
        rig.kubectl("apply", "--filename", FILES / file)
        for workload in workloads:
            rig.kubectl("rollout", "status", "--namespace=monitoring", workload, "--timeout=300s")


@pytest.fixture(scope="module")
def prometheus(rig):
    with rig.leaving_nothing():
        install(rig)
        yield Prometheus(rig)
        for file in reversed(WORKLOADS):
            rig.kubectl("delete", "--filename", FILES / file)


def test_every_target_is_up_and_has_its_series(prometheus):
    prometheus.wait_for_scrapes()
    on_each_node = (
        "kubelet_running_pods > 0",
        'container_cpu_usage_seconds_total{container="node-exporter"} > 0',
        'container_memory_working_set_bytes{container="node-exporter"} > 0',
        'prober_probe_total{container="node-exporter", result="successful"} > 0',
        'node_filesystem_size_bytes{mountpoint="/"} > 0',
        'node_network_up{device="eth0"} == 1',
    )
    for query in on_each_node:
        wait_until(lambda query=query: len(prometheus.labels(query, "node")) == len(NODES), details=query.strip)
    assert ("nodes",) in prometheus.labels('apiserver_request_total{job="apiserver"}', "resource")
    claims = "kubelet_volume_stats_capacity_bytes > 0"
    wait_until(lambda: ("data-prometheus-0",) in prometheus.labels(claims, "persistentvolumeclaim"))


def test_an_alert_arrives_before_and_after_a_restart(prometheus, rig):
    prometheus.alert_on_a_new_pod("before", "node1")
    rig.restart()
    prometheus.wait_for_scrapes()
    prometheus.alert_on_a_new_pod("after", "node2")


def test_node_exporter_reports_no_error_for_the_mounts_of_pods(prometheus, rig):
    for node in rig.nodes:
        assert any(": mount " in trace for trace in node.traces())
    prometheus.wait_for_scrapes()
    assert prometheus.labels('node_filesystem_device_error{mountpoint="/"}', "node") == {(node,) for node in NODES}
    failing = 'node_filesystem_device_error{mountpoint=~"/(var/lib|var/log|run)/.+"} > 0'  # the rest is this computer's
    assert prometheus.labels(failing, "node", "mountpoint") == set()
