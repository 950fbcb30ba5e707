"""Every part of a plugin takes effect in the test cluster, or the cluster reports that it cannot."""

import sys
import warnings
from types import ModuleType

import pytest

from tests.support.pods import pod_manifest
from windlass import CommandRegistration, DriverRegistration, Published, VolumeDriverError, VolumeUsage, hookimpl
from windlass.apimachinery.meta import is_ready
from windlass.plugin.interfaces.volume import CreatedVolume
from windlass.plugin.introspection import REGISTERING_HOOKS, SPECS
from windlass.plugin.node_workers import holder_pod_spec, is_holder_pod
from windlass.testing.cluster import PluginEffectWarning
from windlass.testing.cluster.effects import NEVER_BUILT, OUTSIDE_CLUSTER

DRIVER = "folders.example.com"
STORAGE = f"""
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {{name: folders}}
provisioner: {DRIVER}
volumeBindingMode: WaitForFirstConsumer
"""


@pytest.fixture
def plugin_with(monkeypatch):
    def build(**hooks):
        module = ModuleType("kit_effects")
        vars(module).update({name: hookimpl(function) for name, function in hooks.items()})
        monkeypatch.setitem(sys.modules, module.__name__, module)
        return module

    return build


class Folders:
    sources = (DRIVER,)
    stages = False
    provisioner = DRIVER

    def __init__(self):
        self.calls = []

    async def create_volume(self, request):
        return CreatedVolume(request.capacity_bytes, {"csi": {"driver": DRIVER, "volumeHandle": request.name}})

    async def delete_volume(self, persistent_volume): ...

    async def get_capacity(self, parameters):
        return 1 << 40

    async def node_stage_volume(self, persistent_volume, staging): ...

    async def node_unstage_volume(self, persistent_volume, staging):
        self.calls.append("unstage")

    async def node_publish_volume(self, request, access):
        if request.volume["name"] == "bad":
            raise VolumeDriverError("no such folder")
        self.calls.append(f"publish {request.volume['name']}")
        return Published(request.target)

    async def node_unpublish_volume(self, target): ...

    async def node_get_volume_stats(self, path):
        return VolumeUsage()


def mounting(name, **volumes):
    mounts = [{"name": volume, "mountPath": f"/{volume}", "subPath": "part"} for volume in volumes]
    container = {"name": "main", "image": "app:1", "volumeMounts": mounts}
    return pod_manifest(name, containers=[container], volumes=[{"name": key, **it} for key, it in volumes.items()])


def claim(**spec):
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, **spec}
    return {"ephemeral": {"volumeClaimTemplate": {"spec": spec}}}


def test_a_volume_driver_serves_its_volumes_and_others_stay_simulated(windlass_cluster_factory, plugin_with):
    driver = Folders()
    plugin = plugin_with(register_volume_drivers=lambda: [DriverRegistration("folders", lambda _config: driver)])
    cluster = windlass_cluster_factory(plugins=[plugin], virtual_clock=True)
    inline = {"csi": {"driver": DRIVER}}
    good = mounting(
        "good",
        inline=inline,
        own=claim(storageClassName="folders"),
        plain=claim(),
        absent={"secret": {"secretName": "a"}},
    )
    cluster.apply(STORAGE, good, mounting("rejected", bad=inline))
    cluster.wait_for("pods", "good", is_ready)
    assert set(driver.calls) == {"publish inline", "publish own"}
    with pytest.raises(TimeoutError, match=r'(?s)phase: Pending.*FailedMount .*volume "bad" : no such folder'):
        cluster.wait_for("pods", "rejected", is_ready, seconds=5)
    cluster.delete("pods", "good")
    cluster.wait_for("pods", "good", lambda it: not it)
    assert driver.calls[-1] == "unstage"


class Locator:
    """A node worker that finds the volume of each holder, and fails at its first run."""

    is_needed = staticmethod(is_holder_pod)

    def __init__(self):
        self.runs, self.found = 0, {}

    async def run(self, node):
        self.runs += 1
        assert self.runs > 1
        while holders := [pod["metadata"]["name"] for pod in node.pods() if is_holder_pod(pod)]:
            for name in holders:
                self.found[name] = [mount.containers for mount in node.claim_mounts("tenant", name)]
            await node.pods_changed()


def test_a_node_worker_starts_for_a_holder_and_finds_its_volume(windlass_cluster_factory, plugin_with):
    worker = Locator()
    plugin = plugin_with(register_node_workers=lambda: [DriverRegistration("locator", lambda _config: worker)])
    cluster = windlass_cluster_factory(plugins=[plugin], virtual_clock=True)
    restricted = {"name": "tenant", "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}
    cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": restricted}, pod_manifest("plain"))
    cluster.wait_for("pods", "plain", is_ready)
    assert worker.runs == 0
    for name, mode in (("files", "Filesystem"), ("device", "Block")):
        spec = claim(volumeMode=mode)["ephemeral"]["volumeClaimTemplate"]["spec"]
        metadata = {"name": name, "namespace": "tenant"}
        cluster.apply({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec})
        holder = holder_pod_spec(name)
        if mode == "Block":
            holder["containers"][0] |= {"volumeMounts": [], "volumeDevices": [{"name": "held", "devicePath": "/held"}]}
        cluster.apply(pod_manifest(metadata=metadata, spec=holder))
        cluster.wait_for("pods", name, is_ready, namespace="tenant")
    cluster.advance(2)
    assert worker.found == {"files": [["holder"]], "device": [["holder"]]}


def test_every_hook_is_called_or_reported(windlass_cluster_factory, plugin_with):
    """A hook counts as used if the cluster calls it before the inventory, which calls all of them."""
    used, processes = set(), []

    def recording(name):
        def hook():
            if not any(frame.f_code.co_name == "inventory" for frame in stack_of_all_threads()):
                used.add(name)

        return hook

    hooks = {name: recording(name) for name in SPECS}
    hooks["on_shutdown"] = lambda process: processes.append(process)  # noqa: PLW0108 - pluggy reads the argument's name
    windlass_cluster_factory(plugins=[plugin_with(**hooks)]).stop()
    reported = {f"register_{group}" for group in (*NEVER_BUILT, *OUTSIDE_CLUSTER)}
    assert reported <= {hook.__name__ for hook in REGISTERING_HOOKS}
    assert SPECS.keys() - used - reported == {"on_shutdown"}
    assert sorted(processes) == ["apiserver", "hostagent", "manager"]


def stack_of_all_threads():
    """Yield every frame of the process: a plugin's hook runs in a thread of its own."""
    for top in sys._current_frames().values():
        frame = top
        while frame is not None:
            yield frame
            frame = frame.f_back


def test_drivers_without_effect_are_reported_without_failing_the_test(windlass_cluster_factory, plugin_with):
    def registering():
        return lambda: [DriverRegistration("mine", lambda _config: 1 / 0)]

    groups = [*NEVER_BUILT, "volume_drivers"]
    plugin = plugin_with(**{f"register_{group}": registering() for group in (*groups, "prerequisites")})
    with warnings.catch_warnings(record=True) as shown:
        warnings.simplefilter("error")
        cluster = windlass_cluster_factory(plugins=[plugin], nodes=2)
    assert [str(warning.message) for warning in shown] == cluster.unused_plugins
    assert sorted(message.split()[2] for message in cluster.unused_plugins) == sorted(f"{it}/mine" for it in groups)


@pytest.mark.parametrize(
    ("hooks", "message"),
    [
        ({}, "implements no hook"),
        ({"register_commands": lambda: [CommandRegistration("mine", "absent:mine", "Mine.")]}, "commands/mine"),
        ({"register_device_drivers": lambda: [DriverRegistration("mine", lambda _config: None)]}, "has no nodes"),
    ],
)
def test_a_plugin_that_can_do_nothing_is_reported(windlass_cluster_factory, plugin_with, hooks, message):
    with pytest.warns(PluginEffectWarning, match=message):
        windlass_cluster_factory(plugins=[plugin_with(**hooks)], nodes=0, controllers=[], scheduler=False)


class Gatekeeper:
    def __init__(self):
        self.objection = RuntimeError("broken")

    def is_needed(self, pod):
        return pod["metadata"]["name"] == "guarded"

    async def run(self, node):
        pass

    async def check_start(self, node, pod, container):
        if isinstance(self.objection, Exception):
            raise self.objection
        return self.objection


def test_a_node_worker_delays_only_the_pods_that_need_it(windlass_cluster_factory, plugin_with):
    worker = Gatekeeper()
    plugin = plugin_with(register_node_workers=lambda: [DriverRegistration("gatekeeper", lambda _config: worker)])
    cluster = windlass_cluster_factory(plugins=[plugin], virtual_clock=True)
    cluster.apply(pod_manifest("guarded"), pod_manifest("plain"))
    cluster.wait_for("pods", "plain", is_ready)
    cluster.wait_for("pods", "guarded", lambda pod: "the check by node_workers/gatekeeper" in str(pod["status"]))
    worker.objection = "not yet"
    waiting = cluster.wait_for("pods", "guarded", lambda pod: "not yet" in str(pod["status"]))
    assert waiting["status"]["containerStatuses"][0]["state"]["waiting"]["reason"] == "StartBlocked"
    worker.objection = ""
    cluster.wait_for("pods", "guarded", is_ready)
