"""The plugins of `examples/plugins/on-the-node`, each a second user of a hook that has one built-in user."""

import asyncio
import json
import os
import sys
from importlib import import_module, metadata
from pathlib import Path

import pytest

from tests.support.agent import extension
from tests.support.pods import pod_manifest
from tests.support.privileges import simulate_root
from tests.support.repository import ROOT
from tests.support.saved_images import Saved, docker_archive, entry, layer
from tests.support.waiting import eventually, wait_until
from windlass.apimachinery.meta import is_ready
from windlass.apis.resources import ENDPOINTSLICES, NAMESPACES, NETWORKPOLICIES, PODS, SERVICES
from windlass.client import Informer
from windlass.clock import SystemClock
from windlass.plugin.interfaces.dns import NodeDnsConfig
from windlass.plugin.loading.manager import PluginManager
from windlass_hostagent import main
from windlass_hostagent.dns_server.view import InformerView
from windlass_hostagent.pods.providers import ImageProviders
from windlass_hostagent.policies.enforcer import PolicyEnforcer, PolicySources

EXAMPLES = ROOT / "examples/plugins/on-the-node"


@pytest.fixture
def example(monkeypatch):
    monkeypatch.syspath_prepend(EXAMPLES)
    yield import_module
    for path in EXAMPLES.glob("*.py"):
        sys.modules.pop(path.stem, None)


def plugins_with(module, *built_in):
    plugins = PluginManager(probes_imports=False)
    own = [one for one in metadata.entry_points(group="windlass") if one.name in built_in]
    plugins.load([*own, metadata.EntryPoint("mine", module.__name__, "windlass")])
    return plugins


async def text_while(path, expected, *work):
    """Run the coroutines until a file contains `expected`, and return its text."""
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(one) for one in work]
        await eventually(lambda: path.exists() and expected in path.read_text())
        for task in tasks:
            task.cancel()
    return path.read_text()


def test_an_image_provider_serves_each_namespace_its_archives(windlass_cluster_factory, example, tmp_path):
    image = "archives.example/default/app:1"
    (tmp_path / "default").mkdir()
    (tmp_path / "default/app:1.tar").write_bytes(docker_archive(Saved([layer(entry("app"))], names=[image])))
    config = {"image-archives": {"directory": str(tmp_path)}}
    cluster = windlass_cluster_factory(plugins=[example("image_archives")], config=config)
    cluster.apply(pod_manifest("own", image=image), pod_manifest("other", image=image, namespace="kube-system"))
    cluster.wait_for("pods", "own", is_ready)
    denied = "namespace kube-system has no such archive"
    cluster.wait_for("pods", "other", lambda pod: denied in str(pod["status"]), namespace="kube-system")


def test_an_image_provider_that_cannot_be_used_is_reported():
    class Provider:
        registry = "archives.example"

    failures = []
    providers = [extension(name, driver) for name, driver in (("a", Provider()), ("b", Provider()), ("c", object()))]
    for provider in providers:
        provider.calls.failure = lambda _method, why: failures.append(why)
    assert ImageProviders(providers).handles("archives.example/app")
    assert failures == [
        "a is not used: b of plugin toy also has archives.example",
        "c is not used: set its attribute `registry`",
    ]


def test_a_node_worker_runs_a_command_and_reports_on_the_pod(windlass_cluster_factory, example):
    cluster = windlass_cluster_factory(plugins=[example("periodic_command")], virtual_clock=True)
    outcomes = {"good": ("vacuumdb --all", "exited with code 0"), "bad": ("'", "failed: No closing quotation")}
    for name, (command, outcome) in outcomes.items():
        cluster.apply(pod_manifest(name, annotations={"example.com/hourly": command}))
        cluster.wait_for("pods", name, lambda pod, outcome=outcome: outcome in str(pod["status"]), seconds=4000)
    cluster.fail_pod("good")
    restarted = cluster.wait_for(
        "pods", "good", lambda pod: pod["status"]["containerStatuses"][0]["restartCount"], seconds=60
    )
    assert "exited with code 0" in str(restarted["status"]["conditions"])


def test_a_listener_saves_its_counts_at_shutdown(windlass_cluster_factory, example, tmp_path):
    module = example("exit_counts")
    cluster = windlass_cluster_factory(plugins=[module])
    (listener,) = module.LISTENERS
    listener._file = tmp_path / "exits.json"  # the cluster removes its own directory
    cluster.apply(pod_manifest(restartPolicy="Never"))
    cluster.wait_for("pods", "web", is_ready)
    cluster.oom_kill_pod("web")
    wait_until(lambda: listener._reasons)
    cluster.stop()
    assert json.loads(listener._file.read_text()) == {"OOMKilled": 1}


def test_a_dns_driver_can_export_the_services_that_existed_before_it(windlass_cluster, example, tmp_path):
    """The test cluster's nodes have no DNS, so the test gives the driver the agent's view of the cluster."""
    plugins = plugins_with(example("hosts_dns"), "windlass-hostagent")
    driver = main.build_dns(main.AgentConfig(None, tmp_path), "node1", plugins).driver
    spec = {"clusterIP": "10.96.0.77", "ports": [{"port": 80}]}
    windlass_cluster.apply({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": spec})

    async def serve(client):
        informers = [Informer(client, one, clock=SystemClock()) for one in (SERVICES, ENDPOINTSLICES, NAMESPACES)]
        view = InformerView(*informers)

        async def start_late():
            await view.wait_ready()
            await driver.serve(NodeDnsConfig(["10.244.0.1"], "cluster.local", [], [], Path(os.devnull)), view, print)

        hosts = tmp_path / "dns_drivers/hosts-dns/hosts"
        return await text_while(hosts, "web", start_late(), *(informer.run() for informer in informers))

    assert "10.96.0.77 web.default.svc.cluster.local\n" in windlass_cluster.run(serve)


def test_a_policy_driver_that_replaces_the_built_in_one_is_used(windlass_cluster, example, tmp_path, monkeypatch):
    """The test cluster's nodes enforce no policies, so the test runs the agent's enforcer beside it."""
    plugins = plugins_with(example("policy_file"), "windlass-network-policy")
    with monkeypatch.context() as patch:
        simulate_root(patch)
        config = main.with_replacements(main.AgentConfig(None, tmp_path, runtime="process"), plugins)
    assert (config.network_policies, config.proxy) == ("policy-file", "auto")
    driver = main.build_policies(config, "node1", plugins)
    spec = {"podSelector": {}, "ingress": [{"from": [{"ipBlock": {"cidr": "192.0.2.0/24"}}], "ports": [{"port": 80}]}]}
    policy = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "web"}, "spec": spec}
    windlass_cluster.apply(policy, pod_manifest())
    address = windlass_cluster.wait_for("pods", "web", is_ready)["status"]["podIP"]

    async def enforce(client):
        informers = [Informer(client, one, clock=SystemClock()) for one in (NETWORKPOLICIES, ENDPOINTSLICES, PODS)]
        enforcer = PolicyEnforcer(driver, PolicySources(*informers), SystemClock())
        file = tmp_path / "policy_drivers/policy-file/policies.json"
        return await text_while(file, address, enforcer.run(), *(informer.run() for informer in informers))

    state = json.loads(windlass_cluster.run(enforce))["default/web"]
    assert (state["pods"], state["ingress"][0]["blocks"]) == ([address], ["192.0.2.0/24"])
