"""What a plugin would leave behind is named before it is removed, from one machine or from the cluster."""

import sys
from functools import partial
from unittest.mock import AsyncMock

import pytest

from tests.support.command_line import run_windlass
from tests.support.workloads import core, workload
from windlass.apis.resources import CONFIGMAPS, PLUGINREPORTS
from windlass.cli import plugin_uses
from windlass.cli.plugin_uses import Provided, find_unhandled_finalizers, find_uses
from windlass.client.discovery import DiscoveredResource, Discovery
from windlass.errors import ForbiddenError, PluginError
from windlass_cluster.rollouts.model import Plugin
from windlass_cluster.rollouts.plugins.removal import find_obstacles

pytestmark = pytest.mark.long
FINALIZER = "operators.windlass.dev/records"
SOURCE = """
from windlass import DriverRegistration, hookimpl
from windlass.apis.resources import CONFIGMAPS
from windlass.operators import Operator

operator = Operator("records", CONFIGMAPS, label_selector="recorded")

@operator.on_delete
async def remove(it): ...

class Disks:
    sources = ("disks.example.org",)
    provisioner = "example.org/disks"
    stages = False

@hookimpl
def register_controllers():
    return [operator.registration()]

@hookimpl
def register_volume_drivers():
    return [DriverRegistration("disks", lambda _context: Disks())]
"""


@pytest.fixture
def installed(tmp_path, monkeypatch):
    info = tmp_path / "site" / "records-1.dist-info"
    info.mkdir(parents=True)
    (info / "METADATA").write_text("Name: records\nVersion: 1\n")
    (info / "entry_points.txt").write_text("[windlass]\nrecords = records_plugin\n")
    (info.parent / "records_plugin.py").write_text(SOURCE)
    monkeypatch.syspath_prepend(info.parent)
    monkeypatch.setenv("PYTHONPATH", str(info.parent))
    monkeypatch.setattr("windlass.cli.installing.uninstall", lambda _name: print("removed", file=sys.stderr))
    yield partial(uninstall, tmp_path / "data")
    sys.modules.pop("records_plugin", None)


def uninstall(data_dir, *options):
    return run_windlass(["plugins", "uninstall", "--data-dir", data_dir, "records", *options], raises=True).stderr


def uses(cluster, *registrations, kept=()):
    removed = Provided.of([], registrations)
    return cluster.run(lambda client: find_uses(client, removed, Provided.of([], kept)))


def volume(name, annotations=None, **source):
    spec = {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], **source}
    return core("PersistentVolume", name, {"annotations": annotations or {}}, spec=spec)


def test_both_commands_name_finalizers_and_volumes(installed, windlass_cluster_factory):
    cluster = windlass_cluster_factory(plugins=["records"], controllers=["records"], scheduler=False)
    cluster.wait_for("pluginreports", cluster.list("nodes")[0]["metadata"]["name"])
    plugin = Plugin("records", "1", entry_points=("records",))
    assert cluster.run(partial(find_obstacles, plugin=plugin)) == []
    inline = {"volumes": [{"name": "data", "csi": {"driver": "disks.example.org"}}]}
    cluster.apply(
        core("ConfigMap", "shop", {"labels": {"recorded": "yes"}}),
        core("ConfigMap", "untracked"),
        core("StorageClass", "fast", apiVersion="storage.k8s.io/v1", provisioner="example.org/disks"),
        core("StorageClass", "other", apiVersion="storage.k8s.io/v1", provisioner="example.org/other"),
        volume("mounted", csi={"driver": "disks.example.org", "volumeHandle": "1"}),
        volume("provisioned", {plugin_uses.PROVISIONED_BY: "example.org/disks"}, hostPath={"path": "/one"}),
        volume("other", hostPath={"path": "/two"}),
        workload(pod_spec=inline),
    )
    cluster.wait_for("configmaps", "shop", lambda obj: obj["metadata"].get("finalizers"))
    cluster.patch("configmaps", "untracked", {"metadata": {"finalizers": ["example.org/own"]}})
    obstacles = cluster.run(partial(find_obstacles, plugin=plugin))
    assert [obstacle.partition(" (")[0] for obstacle in obstacles] == [
        f"its finalizer {FINALIZER} would block the deletion of configmaps default/shop",
        "its finalizer example.org/own would block the deletion of configmaps default/untracked",
        "persistentvolumes mounted, provisioned could be neither mounted nor deleted without its volume driver",
        "storageclasses fast name its provisioner",
        "deployments.apps default/web use its volume driver",
    ]
    with pytest.raises(PluginError) as raised:
        installed("--kubeconfig", cluster.kubeconfig)
    assert "; ".join(obstacles) in str(raised.value)
    forced = installed("--kubeconfig", cluster.kubeconfig, "--force")
    assert forced.splitlines() == [*(f"warning: {obstacle}" for obstacle in obstacles), "removed"]
    assert cluster.run(find_unhandled_finalizers) == []


def test_a_copy_that_the_cluster_does_not_load_is_removed(installed, windlass_cluster_factory):
    cluster = windlass_cluster_factory(nodes=0, controllers=[])
    cluster.apply(core("ConfigMap", "shop", {"finalizers": [FINALIZER]}))
    entry = {"name": "records", "state": "loaded", "distribution": "records", "fromCluster": True}
    spec = {"process": "hostagent", "instance": "far", "version": "1", "plugins": [entry]}
    cluster.apply(core("PluginReport", "far", apiVersion=PLUGINREPORTS.api_version, spec=spec))
    assert installed("--kubeconfig", cluster.kubeconfig) == "removed\n"


def test_without_the_api_the_command_warns_first(installed):
    assert installed().startswith("warning: cannot check for objects that have its finalizers")


def test_a_plugin_that_no_object_can_need_is_removed_without_the_api(installed, tmp_path):
    (tmp_path / "site" / "records_plugin.py").write_text("")
    assert installed() == "removed\n"


def test_a_setting_that_names_a_registration_is_an_obstacle(installed, tmp_path):
    config = tmp_path / "windlass.toml"
    config.write_text(
        '[manager]\ncontrollers = "job, records"\n[hostagent]\nruntime = "records"\n[plugins.config.other]\ncontrollers = ["records"]\n'
    )
    with pytest.raises(
        PluginError, match=r": the configuration selects controllers/records in \[manager\] controllers\."
    ):
        installed("--config", config)


def test_another_finalizer_is_the_plugins_if_no_other_can_have_added_it(windlass_cluster_factory, capsys):
    cluster = windlass_cluster_factory(nodes=0, controllers=[])
    added = core(
        "ConfigMap", "added", {"namespace": "default", "finalizers": ["example.org/added", "kubernetes.io/own"]}
    )
    cluster.run(lambda client: client.apply(CONFIGMAPS, added, field_manager=plugin_uses.MANAGER))
    cluster.apply(core("ConfigMap", "theirs", {"finalizers": ["example.org/theirs", FINALIZER]}))
    cluster.run(lambda client: client.create(CONFIGMAPS, core("ConfigMap", "untracked", {"namespace": "default"})))
    cluster.patch("configmaps", "untracked", {"metadata": {"finalizers": ["example.org/untracked"]}})
    obstacle, untracked = uses(cluster, "controllers/mine")
    assert "default/untracked" in untracked
    assert obstacle.startswith("its finalizer example.org/added would block the deletion of configmaps default/added")
    (warning,) = capsys.readouterr().err.splitlines()
    assert "example.org/theirs, configmaps default/theirs" in warning
    assert uses(cluster, "controllers/mine", kept=["controllers/other"]) == []
    assert "example.org/added" in capsys.readouterr().err
    assert uses(cluster, "commands/mine") == []
    assert capsys.readouterr().err == ""


def test_pods_of_its_runtime_or_scheduler_are_named(windlass_cluster_factory):
    cluster = windlass_cluster_factory(nodes=0, controllers=[])
    cluster.apply(
        core("RuntimeClass", "safe", apiVersion="node.k8s.io/v1", handler="mine"),
        core("RuntimeClass", "other", apiVersion="node.k8s.io/v1", handler="other"),
        workload("CronJob", "nightly", spec={"schedule": "@daily"}, pod_spec={"schedulerName": "mine"}),
        workload(),
    )
    for name in ("waiting", "done"):
        spec = {"runtimeClassName": "safe", "automountServiceAccountToken": False}
        cluster.apply(core("Pod", name, spec={**spec, "containers": [{"name": "main", "image": "app"}]}))
    done = {"status": {"phase": "Succeeded"}}
    cluster.run(lambda client: client.patch(plugin_uses.resources.PODS, "done", done, "default", subresource="status"))
    found = uses(cluster, "runtimes/mine", "schedulers/mine", "schedulers/default-scheduler")
    assert [obstacle.partition(" (")[0] for obstacle in found] == [
        "runtimeclasses safe name its runtime",
        "pods default/waiting use its runtime",
        "cronjobs.batch default/nightly use its scheduler",
    ]


def test_a_finalizer_without_its_operator_is_reported_once_a_manager_runs(windlass_cluster_factory, monkeypatch):
    cluster = windlass_cluster_factory(nodes=0, controllers=[])
    cluster.apply(core("ConfigMap", "shop", {"finalizers": [FINALIZER, "example.org/theirs"]}))
    (warning,) = cluster.run(find_unhandled_finalizers)
    assert warning.startswith(f"no plugin handles the finalizer {FINALIZER}, which blocks the deletion of configmaps")
    monkeypatch.setattr(plugin_uses, "read_reports", AsyncMock(return_value=[]))
    assert cluster.run(find_unhandled_finalizers) == []


async def test_what_cannot_be_checked_is_named(monkeypatch, capsys):
    served = [
        DiscoveredResource(CONFIGMAPS, "ConfigMap", frozenset({"list", "delete"})),
        DiscoveredResource(PLUGINREPORTS, "PluginReport", frozenset({"list"})),
    ]
    monkeypatch.setattr(plugin_uses, "discover", AsyncMock(return_value=Discovery(served, {"example.org/v1": "down"})))
    client = AsyncMock()
    client.list.side_effect = ForbiddenError("denied")
    assert await find_uses(client, Provided.of([], ["controllers/mine", "volume_drivers/mine"]), Provided()) == []
    assert capsys.readouterr().err.splitlines() == [
        "warning: cannot check for finalizers on example.org/v1, configmaps",
        "warning: cannot check for its volumes and StorageClasses, because no node runs its volume driver",
    ]
