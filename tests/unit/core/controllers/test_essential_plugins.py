"""Garbage collection needs only the essential plugins, and released configurations still turn it off."""

import sys
from types import ModuleType

import pytest
from structlog.testing import capture_logs

from windlass import ControllerRegistration, hookimpl
from windlass.apis.resources import LEASES
from windlass.config import PluginsConfig
from windlass.manager.main import warn_about_missing_controllers
from windlass.plugin import hookspecs
from windlass.plugin.loading.manager import PluginManager
from windlass.testing.cluster.parts import chosen_plugins

pytestmark = pytest.mark.windlass(built_in=[], nodes=0, virtual_clock=True)
PLUGIN = "windlass-garbage-collection"
BOTH = ("garbagecollector", "namespace")


def lease(name, namespace="default", **metadata):
    metadata |= {"name": name, "namespace": namespace}
    return {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata}


def create_family(cluster, **metadata):
    cluster.apply(lease("owner"))
    uid = cluster.get("leases", "owner")["metadata"]["uid"]
    owner = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "name": "owner", "uid": uid}
    cluster.apply(lease("dependent", ownerReferences=[owner | {"blockOwnerDeletion": True}], **metadata))


def delete_owner(cluster, policy):
    cluster.run(lambda client: client.delete(LEASES, "owner", "default", propagation_policy=policy))


def wait_deleted(cluster, resource, name):
    cluster.wait_for(resource, name, lambda it: not it)


def test_background_deletion_collects_the_dependent(windlass_cluster):
    create_family(windlass_cluster)
    delete_owner(windlass_cluster, "Background")
    wait_deleted(windlass_cluster, "leases", "dependent")
    assert windlass_cluster.list("leases") == []


def test_foreground_deletion_waits_for_the_dependent(windlass_cluster):
    cluster = windlass_cluster
    create_family(cluster, finalizers=["example.org/hold"])
    delete_owner(cluster, "Foreground")
    cluster.wait_for("leases", "dependent", lambda it: it["metadata"]["deletionTimestamp"])
    assert cluster.get("leases", "owner")["metadata"]["finalizers"] == ["foregroundDeletion"]
    cluster.run(lambda client: client.patch(LEASES, "dependent", {"metadata": {"finalizers": None}}, "default"))
    wait_deleted(cluster, "leases", "owner")


def test_orphan_deletion_keeps_the_dependent(windlass_cluster):
    create_family(windlass_cluster)
    delete_owner(windlass_cluster, "Orphan")
    wait_deleted(windlass_cluster, "leases", "owner")
    assert not windlass_cluster.get("leases", "dependent")["metadata"].get("ownerReferences")


def test_a_namespace_is_deleted_with_its_content(windlass_cluster):
    windlass_cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "team"}})
    windlass_cluster.apply(lease("content", "team"))
    windlass_cluster.delete("namespaces", "team")
    wait_deleted(windlass_cluster, "namespaces", "team")
    assert windlass_cluster.list("leases", "team") == []


@pytest.mark.windlass(controllers=["namespace"])
def test_a_timeout_names_the_collector_that_the_test_left_out(windlass_cluster):
    create_family(windlass_cluster)
    delete_owner(windlass_cluster, "Background")
    with pytest.raises(TimeoutError, match="does not list garbagecollector, so dependents outlive their owners"):
        wait_deleted(windlass_cluster, "leases", "dependent")


@pytest.fixture
def third_party(monkeypatch):
    """Return a function that creates the plugin `mine` with the given controllers."""

    def create(*controllers):
        module = ModuleType("mine")
        module.register_controllers = hookimpl(lambda: controllers)
        monkeypatch.setitem(sys.modules, "mine", module)
        return module

    return create


def loaded(*modules, **config):
    plugins = PluginManager(PluginsConfig(**config), probes_imports=False)
    plugins.load(chosen_plugins(modules))
    plugins.check()
    return plugins


def owners(plugins):
    controllers = plugins.drivers(hookspecs.register_controllers)
    return {name: controllers[name].owner for name in BOTH if name in controllers}


@pytest.mark.parametrize(
    ("config", "running"),
    [
        ({}, BOTH),
        ({"disabled": ("controllers/garbagecollector",)}, ("namespace",)),
        ({"blocked": ("windlass-controllers",)}, ()),
        ({"blocked": (PLUGIN,)}, ()),
    ],
)
def test_the_configuration_turns_them_off_and_the_manager_warns(config, running):
    plugins = loaded(built_in=(), **config)
    assert owners(plugins) == dict.fromkeys(running, PLUGIN)
    assert plugins.mistakes() == []
    plugins.note_in_use(hookspecs.register_controllers, plugins.registrations(hookspecs.register_controllers))
    with capture_logs() as logged:
        warn_about_missing_controllers(plugins)
    assert [one["controller"] for one in logged] == [name for name in BOTH if name not in running]


@pytest.mark.parametrize("blocked", [(), ("windlass-controllers",)])
@pytest.mark.parametrize("replaces", [False, True])
def test_a_third_party_keeps_its_own_controllers(third_party, blocked, replaces):
    mine = third_party(*(ControllerRegistration(name, print, replaces=name if replaces else ()) for name in BOTH))
    plugins = loaded(mine, built_in=(), blocked=blocked)
    assert owners(plugins) == dict.fromkeys(BOTH, "mine")
    assert plugins.mistakes() == []
