"""The probes of a control plane, against a real API server, manager and scheduler."""

import os
import socket
import sys
from contextlib import ExitStack
from itertools import count
from types import ModuleType, SimpleNamespace
from urllib.parse import urlsplit

import pytest

from tests.support.pods import pod_manifest
from tests.support.waiting import wait_until
from windlass import DriverRegistration, SchedulerPluginRegistration, hookimpl
from windlass.cli.local.datadir import DataDir
from windlass.errors import ForbiddenError, InternalServerError, NotFoundError
from windlass.plugin.node_workers import is_holder_pod
from windlass.testing.cluster.cluster import InProcessCluster
from windlass.testing.cluster.options import ClusterOptions
from windlass_cluster.cluster import Cluster
from windlass_cluster.rollouts.machine import control_plane
from windlass_cluster.rollouts.machine.connection import Connection
from windlass_cluster.rollouts.machine.control_plane import LABEL, ControlPlane, SkippedError, delete_probes
from windlass_cluster.rollouts.machine.step import Host
from windlass_cluster.rollouts.model import RolloutError

SYSTEM = "kube-system"


class Faults:
    """A scheduler plugin and an admission plugin, whose behaviour a test sets."""

    name, row_local = "faults", False

    def __init__(self):
        self.typo, self.rejects, self.created = "", lambda _request: None, []
        self.rejects_status = False

    def filter(self, _pod, _nodes):
        return self.tyop if self.typo == "filter" else []

    def score(self, _pod, _nodes):
        return self.tyop if self.typo == "score" else None

    def admit(self, request):
        pass

    def validate(self, request):
        if request.name.startswith(control_plane.PREFIX) and request.old is None and request.obj:
            self.created.append(request.obj)
        if self.rejects_status and request.subresource == "status" and request.name.startswith(control_plane.PREFIX):
            raise ForbiddenError("no status")
        if request.user.name == "admin" and (error := self.rejects(request)):
            raise error


def start(stack, directory, **options):
    faults, plugin = Faults(), ModuleType("faults")
    plugin.register_scheduler_plugins = hookimpl(lambda: [SchedulerPluginRegistration("faults", lambda _: faults)])
    plugin.register_admission_plugins = hookimpl(lambda: [DriverRegistration("faults", lambda _: faults)])
    stack.enter_context(pytest.MonkeyPatch.context()).setitem(sys.modules, "faults", plugin)
    cluster = stack.enter_context(InProcessCluster(directory, ClusterOptions(plugins=[plugin], **options)))
    data_dir = DataDir(directory)
    data_dir.run.mkdir()
    identity = cluster.wait_for("leases", "windlass-manager", namespace=SYSTEM)["spec"]["holderIdentity"]
    (data_dir.run / "manager.identity").write_text(identity)
    wait_until(lambda: any(report["spec"]["process"] == "manager" for report in cluster.list("pluginreports")))
    machine = Cluster("sqlite", "hollow", urlsplit(cluster.server).port, "node1", "127.0.0.1", "")
    host = Host(machine, data_dir, {"manager": SimpleNamespace(pid=os.getpid())}, None, None)
    return SimpleNamespace(cluster=cluster, faults=faults, host=host, probes=ControlPlane(host), identity=identity)


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    with ExitStack() as stack:
        yield start(stack, tmp_path_factory.mktemp("probes"))


@pytest.fixture
def world(shared):
    yield shared
    shared.faults.__init__()
    shared.cluster.faults.clear()
    shared.cluster.patch("nodes", "node1", {"spec": {"unschedulable": False}})
    (shared.host.data_dir.run / "manager.identity").write_text(shared.identity)
    for plural in ("pods", "replicasets", "priorityclasses"):
        assert not shared.cluster.list(plural, SYSTEM, label_selector=LABEL)


@pytest.fixture
def impatient(monkeypatch):
    """A clock on which every poll takes 20 seconds."""
    monkeypatch.setattr(control_plane, "time", SimpleNamespace(monotonic=count(0, 20).__next__, sleep=lambda _: None))


def test_a_healthy_control_plane_passes_with_a_pod_that_cannot_preempt(world):
    for probe in (world.probes.write, world.probes.lead, world.probes.reconcile, world.probes.schedule):
        probe()
    spec = [obj for obj in world.faults.created if obj["kind"] == "Pod"][-1]["spec"]
    assert (spec["priority"], spec["preemptionPolicy"]) == (control_plane.LOWEST_PRIORITY, "Never")
    assert is_holder_pod({"spec": spec})


@pytest.mark.parametrize("is_cordoned", [False, True])
@pytest.mark.parametrize("method", ["filter", "score"])
def test_a_scheduler_plugin_that_raises_is_named_on_one_node(world, method, is_cordoned):
    world.cluster.patch("nodes", "node1", {"spec": {"unschedulable": is_cordoned}})
    world.probes.schedule()
    world.faults.typo = method
    with pytest.raises(RolloutError, match=f"^scheduler plugin 'faults' failed in {method}: .*tyop"):
        world.probes.schedule()


def test_a_scheduler_error_fails_once_it_persists(world, impatient, monkeypatch):
    condition = {"type": "PodScheduled", "status": "False", "reason": "SchedulerError", "message": "binding rejected"}
    monkeypatch.setattr(world.probes, "_create_pod", lambda _name: "path")
    monkeypatch.setattr(world.probes, "_read", lambda _path: {"spec": {}, "status": {"conditions": [condition]}})
    with pytest.raises(RolloutError, match="binding rejected"):
        world.probes.schedule()


def test_a_plugin_failure_needs_no_particular_reason(world, monkeypatch):
    message = "scheduler plugin 'a' failed in pre_enqueue: KeyError"
    condition = {"type": "PodScheduled", "status": "False", "reason": "SchedulingGated", "message": message}
    monkeypatch.setattr(world.probes, "_read", lambda _path: {"spec": {}, "status": {"conditions": [condition]}})
    with pytest.raises(RolloutError, match="failed in pre_enqueue"):
        world.probes.schedule()


def test_a_cluster_without_nodes_or_controllers_raises_no_alarm(tmp_path):
    with ExitStack() as stack:
        world = start(stack, tmp_path, nodes=0, controllers=["serviceaccount"])
        world.probes.schedule()
        with pytest.raises(SkippedError, match="turned off"):
            world.probes.reconcile()


def test_a_policy_skips_the_probes_that_it_denies(world):
    world.faults.rejects = lambda request: request.old is None and ForbiddenError("a team is required")
    world.probes.write()
    for probe in (world.probes.reconcile, world.probes.schedule):
        with pytest.raises(SkippedError, match="a team is required"):
            probe()


def test_a_denied_pod_leaves_no_priority_class(world):
    world.faults.rejects = lambda request: (request.obj or {}).get("kind") == "Pod" and ForbiddenError("exceeded quota")
    with pytest.raises(SkippedError, match="exceeded quota"):
        world.probes.schedule()


def test_the_pod_waits_until_admission_knows_its_priority_class(world):
    calls = count()

    def unknown_at_first(request):
        name = (request.obj or {}).get("spec", {}).get("priorityClassName")
        return name and not next(calls) and ForbiddenError(f"no PriorityClass with name {name} was found")

    world.faults.rejects = unknown_at_first
    world.probes.schedule()


@pytest.mark.parametrize(
    "rejects",
    [lambda _request: ForbiddenError("broken"), lambda request: request.old is None and InternalServerError("broken")],
    ids=["denies-everything", "crashes-on-pods"],
)
def test_admission_that_does_not_work_fails(world, impatient, rejects):
    world.faults.rejects = rejects
    with pytest.raises(RolloutError, match="broken"):
        world.probes.write()


def test_a_manager_that_writes_nothing_fails(world, impatient):
    world.faults.rejects_status = True
    with pytest.raises(RolloutError, match="wrote no status"):
        world.probes.reconcile()


def test_an_object_that_another_client_deletes_is_no_failure(world):
    world.cluster.faults.fail("GET", "/apis/apps/v1/namespaces/kube-system/replicasets/windlass-*", NotFoundError("no"))
    with pytest.raises(SkippedError, match="was deleted"):
        world.probes.reconcile()


def test_another_managers_work_does_not_count(world, monkeypatch):
    (world.host.data_dir.run / "manager.identity").write_text(f"standby_{os.getpid()}_0")
    monkeypatch.setattr(world.probes, "lead", lambda: None)
    with pytest.raises(RolloutError, match="lost the Lease"):
        world.probes.reconcile()


@pytest.mark.parametrize(("probe", "kind"), [("reconcile", "ReplicaSet"), ("schedule", "Pod")])
def test_a_manager_that_lost_the_lease_once_leads_and_is_probed_again(world, monkeypatch, probe, kind):
    identity = world.host.data_dir.run / "manager.identity"
    identity.write_text(f"standby_{os.getpid()}_0")
    monkeypatch.setattr(world.probes, "lead", lambda: identity.write_text(world.identity))
    getattr(world.probes, probe)()
    assert len({obj["metadata"]["name"] for obj in world.faults.created if obj["kind"] == kind}) >= 2


def test_the_lease_is_not_offered_to_the_previous_manager(world, impatient):
    (world.host.data_dir.run / "manager.identity").write_text("previous_0_0")
    with pytest.raises(RolloutError, match="did not start"):
        world.probes.lead()
    assert world.cluster.get("leases", "windlass-manager", SYSTEM)["spec"]["holderIdentity"] == world.identity


def test_a_standby_is_offered_the_lease_once(world, monkeypatch):
    holders, written = iter(["other", f"next_{world.identity}", world.identity]), []

    def request(_self, _path, method="GET", obj=None):
        return written.append(obj["spec"]) if method == "PUT" else {"spec": {"holderIdentity": next(holders)}}

    monkeypatch.setattr(Connection, "request", request)
    world.probes.lead()
    assert written == [{"holderIdentity": f"next_{world.identity}"}]


def test_only_what_probes_have_left_is_deleted(world):
    def event(name, about):
        metadata, pod = {"name": name, "namespace": SYSTEM}, {"kind": "Pod", "name": about, "namespace": SYSTEM}
        return {"apiVersion": "v1", "kind": "Event", "metadata": metadata, "involvedObject": pod}

    left = control_plane.PREFIX + "0" * 32
    pods = [
        pod_manifest(name, namespace=SYSTEM, labels=labels, schedulerName="none")
        for name, labels in ((left, {LABEL: ""}), ("windlass-probe-users", {}))
    ]
    world.cluster.apply(*pods, event("left", left), event("users", "windlass-probe-users"))
    connection = Connection(world.host.cluster, world.host.data_dir)
    delete_probes(connection)
    connection.close()
    assert [pod["metadata"]["name"] for pod in world.cluster.list("pods", SYSTEM)] == ["windlass-probe-users"]
    assert {"left", "users"} & {one["metadata"]["name"] for one in world.cluster.list("events", SYSTEM)} == {"users"}


def test_loops_that_exit_repeatedly_are_read_from_this_machines_manager(world, monkeypatch):
    instances = [("manager", f"{socket.gethostname()}:1"), ("manager", "192.0.2.9:2"), ("apiserver", "127.0.0.1:3")]
    reports = [{"spec": {"process": process, "instance": instance}} for process, instance in instances]

    def fetch(server, *_):
        restarts = f'windlass_restarts_total{{loop="{server[-1]}"}} 2\nwindlass_restarts_total{{loop="once"}} 1\n'
        return 200, f'{restarts}other{{loop="other"}} 9\n'.encode()

    monkeypatch.setattr(Connection, "items", lambda *_: reports)
    monkeypatch.setattr(control_plane, "fetch", fetch)
    assert world.probes.exiting_loops() == {"1"}
