"""examples/shop on three hosts: a web front, PostgreSQL with a volume, an Ingress, an autoscaler, reports."""

import json
import subprocess
import urllib.error
import urllib.request
from pathlib import Path

import pytest

from tests.support.clients import Clients
from tests.support.machine_state import REAL_ENVIRONMENT

pytestmark = [
    pytest.mark.long,
    pytest.mark.apt,
    pytest.mark.nginx,
    pytest.mark.parametrize("hosts_cluster", ["process"], indirect=True),
]
UP_OPTIONS = ["--ingress"]
SHOP = Path(__file__).parents[2] / "examples/shop"


class Shop:
    """The shop as its customers see it: through the Ingress."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.address = cluster.get("node", "node1")["status"]["addresses"][0]["address"]

    def kubectl(self, *arguments):
        return self.cluster.kubectl("--namespace=shop", *arguments)

    def get(self, kind, name):
        return self.cluster.get(kind, name, "-n", "shop")

    def visit(self):
        try:
            assert "<h1>Orders" in self.ask("/")
        except urllib.error.HTTPError as error:
            with error:
                raise AssertionError(f"{error.code}: {error.read()[:200]!r}") from error

    def set_autoscaler(self, cpu_percent, stabilization_seconds):
        cpu = {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": cpu_percent}}
        behavior = {"scaleDown": {"stabilizationWindowSeconds": stabilization_seconds}}
        spec = {"metrics": [{"type": "Resource", "resource": cpu}], "behavior": behavior}
        self.kubectl("patch", "hpa", "front", "--type=merge", "-p", json.dumps({"spec": spec}))

    def ask(self, path, order=None):
        headers = {"Host": "shop.example", "Content-Type": "application/json"}
        body = None if order is None else json.dumps(order).encode()
        request = urllib.request.Request(f"http://{self.address}{path}", data=body, headers=headers)
        with urllib.request.urlopen(request, timeout=30) as answer:
            return answer.read().decode()

    def order(self, item):
        """Place an order. The fronts' readiness lags behind the database, so 503 may still follow its return."""

        def is_accepted():
            try:
                return json.loads(self.ask("/orders", {"item": item}))["id"]
            except urllib.error.HTTPError as error:
                error.close()
                if error.code != 503:
                    raise

        self.cluster.wait(is_accepted)

    def has(self, *items):
        """Whether the shop is open and knows exactly these orders, the newest first."""
        try:
            return [one["item"] for one in json.loads(self.ask("/orders"))["orders"]] == list(items)
        except urllib.error.HTTPError as error:
            error.close()
            return False
        except OSError:
            return False

    def database_node(self):
        return self.get("pod", "database-0")["spec"]["nodeName"]

    def wait_open(self):
        self.kubectl("rollout", "status", "statefulset/database", "--timeout=180s")
        self.cluster.wait_rolled_out("shop", "front")


@pytest.fixture(scope="module")
def shop(hosts_cluster, outside, tmp_path_factory):
    archive = tmp_path_factory.mktemp("images") / "shop.tar"
    build = [*outside, SHOP / "build-images.sh", archive]
    subprocess.run(build, check=True, stdout=subprocess.DEVNULL, env=REAL_ENVIRONMENT)
    hosts_cluster.windlass("images", "import", str(archive), "--data-dir", str(hosts_cluster.data_dir))
    archive.unlink()
    hosts_cluster.kubectl("apply", "-k", str(SHOP))
    shop = Shop(hosts_cluster)
    shop.wait_open()
    hosts_cluster.wait(shop.has)
    return shop


def test_orders_outlive_pods_machines_and_the_cluster(shop):
    shop.order("rope")
    shop.kubectl("delete", "pod", "database-0")
    shop.wait_open()
    shop.cluster.wait(lambda: shop.has("rope"))

    node = shop.database_node()
    for command in ("stop", "start"):
        shop.cluster.windlass("host", command, node, "--data-dir", str(shop.cluster.data_dir))
    shop.cluster.wait(lambda: shop.has("rope"))
    shop.order("hook")

    shop.cluster.down()
    shop.cluster.up()
    shop.cluster.wait(lambda: shop.has("hook", "rope"))
    shop.kubectl("create", "job", "now", "--from=cronjob/report")
    shop.kubectl("wait", "job/now", "--for=condition=Complete", "--timeout=120s")
    assert "2 orders" in shop.kubectl("logs", "job/now")


def test_a_new_version_and_a_drained_node_lose_no_customer_and_load_brings_more_pods(shop):
    shop.wait_open()
    drained = next(node for node in ("node2", "node3") if node != shop.database_node())
    shop.set_autoscaler(cpu_percent=20, stabilization_seconds=60)  # so that a light load is enough
    with Clients(shop.visit, count=8, per_second=100) as customers:
        shop.kubectl("set", "env", "deployment/front", "VERSION=2")
        shop.cluster.wait_rolled_out("shop", "front")
        shop.cluster.wait(lambda: shop.get("deployment", "front")["spec"]["replicas"] > 3)
        shop.kubectl("drain", drained, "--ignore-daemonsets", "--delete-emptydir-data", "--force", "--timeout=180s")
        shop.kubectl("uncordon", drained)
    assert customers.requests
    assert customers.failures == []
    assert "version 2" in shop.ask("/")
    shop.set_autoscaler(cpu_percent=80, stabilization_seconds=0)
    shop.kubectl("wait", "hpa/front", "--for=jsonpath={.status.desiredReplicas}=3", "--timeout=240s")
