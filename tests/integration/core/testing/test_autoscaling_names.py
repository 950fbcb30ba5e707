"""The public names that an autoscaler needs: join tokens, trials with new nodes, drains, and a cluster that grows."""

import asyncio
import sys

import pytest

from tests.support.command_line import run_windlass
from tests.support.pods import pod_manifest
from windlass import ConfigError, WindlassError, hookimpl
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, SECRETS
from windlass.cli.local.datadir import DataDir
from windlass.client import Client, HttpTransport
from windlass.errors import BadRequestError, NotFoundError, UnauthorizedError
from windlass.plugin.interfaces.scheduler import SchedulerPluginRegistration
from windlass.testing.cluster import ClusterOptions, InProcessCluster
from windlass.tls import unverified_context
from windlass_cli.draining import drain_node
from windlass_cluster.cluster import Cluster
from windlass_cluster.join_tokens import create_join_token, delete_join_token
from windlass_kinds.objects.volumes import UNSENT_PREFIX

HANDLES = []


class Asking:
    async def start(self, handle):
        HANDLES.append(handle)


@hookimpl
def register_scheduler_plugins():
    return [SchedulerPluginRegistration("Asking", lambda _options: Asking())]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    options = ClusterOptions(nodes=0, virtual_clock=True, plugins=[sys.modules[__name__]])
    with InProcessCluster(tmp_path_factory.mktemp("cluster"), options) as started:
        started.wait_for("serviceaccounts", "default")
        yield started
    HANDLES.clear()


def run_on(cluster, name):
    """Add a node, and run a Deployment of the same name on it."""
    cluster.add_node({"name": name, "labels": {"for": name}})
    labels = {"app": name}
    template = {"metadata": {"labels": labels}, "spec": pod_manifest(nodeSelector={"for": name})["spec"]}
    spec = {"selector": {"matchLabels": labels}, "template": template}
    cluster.apply({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec})
    cluster.wait_for("deployments", name, lambda found: found["status"].get("readyReplicas"))


def drain(cluster, name, **options):
    """Run the drain beside the virtual clock, and return its outcome."""

    async def start(client):
        return asyncio.ensure_future(drain_node(client, name, clock=HANDLES[0].clock, **options))

    task = cluster.run(start)
    cluster.advance(15)
    return task.result()


def pods_on(cluster, name):
    return [pod for pod in cluster.list("pods") if pod["spec"].get("nodeName") == name]


def test_a_token_authenticates_until_it_is_deleted(cluster):
    token = cluster.run(lambda client: create_join_token(client, ttl_seconds=60, identifier="abc123"))
    assert (token.identifier, token.command[:3]) == ("abc123", ("windlass", "join", cluster.server))

    async def use(_client):
        async with Client(HttpTransport(cluster.server, unverified_context(), token.value)) as client:
            return await client.get(SECRETS, "network-settings-abc123", "kube-system")

    assert cluster.server in cluster.get("configmaps", "cluster-info", "kube-public")["data"]["kubeconfig"]
    with pytest.raises(NotFoundError):
        cluster.run(use)
    for _ in range(2):
        cluster.run(lambda client: delete_join_token(client, token.identifier))
    with pytest.raises(UnauthorizedError):
        cluster.run(use)


@pytest.mark.parametrize("options", [{"ttl_seconds": 0}, {"ttl_seconds": "1h"}, {"ttl_seconds": 1, "identifier": "A"}])
def test_a_bad_request_for_a_token_is_rejected(cluster, options):
    with pytest.raises(BadRequestError, match="must be"):
        cluster.run(lambda client: create_join_token(client, **options))


def test_the_command_prints_the_same_words_with_its_token(windlass_cluster_factory):
    cluster = windlass_cluster_factory(nodes=0)
    data_dir = DataDir(cluster.kubeconfig.parent)
    Cluster("sqlite", "hollow", 6443, "first", "192.0.2.1", "", cluster_cidrs=("10.9.0.0/16",)).save(data_dir)
    data_dir.kubeconfig("admin").parent.mkdir(exist_ok=True)
    data_dir.kubeconfig("admin").write_text(cluster.kubeconfig.read_text())
    program, verb, server, option, _, *rest = run_windlass(
        ["token", "create", f"--data-dir={data_dir.root}"]
    ).output.split()
    token = cluster.run(lambda client: create_join_token(client, ttl_seconds=60))
    assert (option, (program, verb, server, *rest)) == ("--token", token.command)


def test_a_trial_places_gated_pods_on_a_node_that_does_not_exist(cluster):
    gated = pod_manifest(namespace="default", uid="1", nodeSelector={"new": "yes"}, schedulingGates=[{"name": "a/b"}])
    node = {"metadata": {"name": "next", "labels": {"new": "yes"}}, "status": {"allocatable": {"pods": "1"}}}

    async def ask(_client):
        simulation = await HANDLES[0].simulation("Asking")
        pod = simulation.read(gated)
        with simulation.trial():
            simulation.add_node(node)
            with pytest.raises(ValueError, match="already has a node"):
                simulation.add_node(node)
            assert isinstance(simulation.place([pod]), str)
            assert [one.node_name for one in simulation.place([pod], skips_gates=True)] == ["next"]
        assert "next" not in simulation.free("pods")

    cluster.run(ask)


def test_a_drain_cordons_and_evicts(cluster):
    run_on(cluster, "plain")
    drain(cluster, "plain")
    assert (cluster.get("nodes", "plain")["spec"]["unschedulable"], pods_on(cluster, "plain")) == (True, [])


def test_a_drain_waits_for_a_budget_until_its_timeout(cluster):
    run_on(cluster, "guarded")
    spec = {"minAvailable": 1, "selector": {"matchLabels": {"app": "guarded"}}}
    cluster.apply({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "b"}, "spec": spec})
    lines = []
    with pytest.raises(WindlassError, match="it still has default/guarded"):
        drain(cluster, "guarded", timeout_seconds=8, report=lines.append)
    assert (lines[0].startswith("waiting to evict"), lines[-1]) == (True, "timed out after 8s")


def test_a_drain_evicts_nothing_beside_a_pod_without_a_controller(cluster):
    run_on(cluster, "bare")
    cluster.apply(pod_manifest("bare", nodeName="bare"))
    with pytest.raises(WindlassError, match="default/bare: no controller"):
        drain(cluster, "bare")
    assert len(pods_on(cluster, "bare")) == 2
    drain(cluster, "bare", expendable=[cluster.get("pods", "bare")["metadata"]["uid"]])
    assert pods_on(cluster, "bare") == []


def test_a_drain_fails_while_the_node_has_unsent_files(cluster):
    cluster.add_node({"name": "writer"})
    cluster.wait_for("nodes", "writer")
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1"}}}
    cluster.apply({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": spec})
    patch = {"status": {"conditions": [{"type": UNSENT_PREFIX + "writer", "status": "True", "message": "2 files"}]}}
    cluster.run(lambda client: client.patch(PERSISTENTVOLUMECLAIMS, "data", patch, "default", subresource="status"))
    with pytest.raises(WindlassError, match="claim default/data: 2 files"):
        drain(cluster, "writer")


def test_an_added_node_needs_a_new_name(cluster):
    cluster.add_node({"name": "once"})
    with pytest.raises(ConfigError, match="two nodes are named"):
        cluster.add_node({"name": "once"})
    with pytest.raises(ConfigError, match="needs a name"):
        cluster.add_node({})
