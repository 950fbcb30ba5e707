"""The identity of a service's files, when they are discarded, and the node that a pod returns to."""

import json
from collections import defaultdict
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from tests.support.compose import model_of, of_kind
from tests.support.restores import planned
from tests.support.scheduler_cluster import FakeCluster, running, settle
from tests.unit.plugins.scheduler.conftest import build_node, build_pod
from windlass.apis.resources import DEPLOYMENTS, NODES
from windlass.testing.clock import FakeClock
from windlass_compose.commands.unkept_files import warn_of_unkept_files, warn_of_unkept_services
from windlass_compose.kept_files.controller import DISCARD_SECONDS, SPARE_SECONDS, KeptFilesController
from windlass_compose.kept_files.identity import files_id, instance_of
from windlass_compose.markers import ATTEMPT, INSTANCE, PROJECT_LABEL, REVISION, SERVICE_LABEL
from windlass_compose.plugin import register_scheduler_plugins
from windlass_compose.switches import RESTARTED_AT
from windlass_compose.translation import translate
from windlass_compose.translation.inputs import Deployed, Facts
from windlass_kinds.objects.kept_files import (
    FILES_ID,
    KEPT_FILES,
    KEPT_FILES_FEATURE,
    ReportedLayer,
    discarded_on,
    encode_layers,
    layers_on,
)
from windlass_scheduler.registrations import REGISTRATIONS

LABELS = {PROJECT_LABEL: "shop", SERVICE_LABEL: "web"}


def stored(kind, name, owner=None, annotations=None, **fields):
    metadata = {"name": name, "uid": name, "namespace": "shop", "labels": LABELS, "annotations": annotations or {}}
    if owner:
        metadata["ownerReferences"] = [{"kind": owner["kind"], "controller": True, **owner["metadata"]}]
    return {"kind": kind, "metadata": metadata, **fields}


class Project:
    """A Deployment, and the controller with the objects that it sees."""

    def __init__(self):
        self.objects = defaultdict(dict)
        self.template = {REVISION: "1"}
        spec = {"replicas": 1, "template": {"metadata": {"annotations": self.template}}}
        self.deployment = self.objects["deployments"]["web"] = stored("Deployment", "web", spec=spec)
        self.informers = defaultdict(lambda: Mock(lacks_objects=False))
        self.context = Mock(clock=FakeClock(), client=self, informers=self)
        self.controller = KeptFilesController(self.context)

    def informer(self, resource):
        self.informers[resource.plural].list = lambda _namespace="": list(self.objects[resource.plural].values())
        return self.informers[resource.plural]

    async def patch(self, resource, name, patch, _namespace=""):
        found = self.objects[resource.plural][name]
        found.setdefault("spec", {}).update(patch.get("spec", {}))
        annotations = found["metadata"]["annotations"] | patch.get("metadata", {}).get("annotations", {})
        found["metadata"]["annotations"] = {key: value for key, value in annotations.items() if value}

    async def add_pod(self, name, node="n1", *, has_layer=True):
        """Add a pod with a ReplicaSet of the same name, and report its layer as the node would."""
        owner = self.objects["replicasets"][name] = stored("ReplicaSet", name, self.deployment, spec={})
        pod = self.objects["pods"][name] = stored("Pod", name, owner, dict(self.template), spec={"nodeName": node})
        if has_layer:
            found = self.objects["nodes"].setdefault(node, stored("Node", node, spec={}))
            found["metadata"].pop("namespace", None)
            layer = ReportedLayer(f"{name}-web", f"shop/{self.template[REVISION]}", self.id(), name, "")
            found["metadata"]["annotations"][KEPT_FILES] = encode_layers([*layers_on(found), layer])
        await self.controller.reconcile("shop")
        return pod

    def id(self):
        return files_id(self.deployment, self.deployment["spec"]["template"])

    async def discarded(self, seconds=DISCARD_SECONDS):
        await self.controller.reconcile("shop")
        await self.context.clock.advance(seconds)
        await self.controller.reconcile("shop")
        return [key for node in self.objects["nodes"].values() for key in discarded_on(node, "shop")]


@pytest.fixture
async def project():
    project = Project()
    await project.add_pod("a")
    return project


async def test_a_stopped_service_keeps_its_files(project):
    assert project.objects["pods"].pop("a")["metadata"]["annotations"][FILES_ID] == project.id()
    project.deployment["spec"]["replicas"] = 0
    assert await project.discarded() == []


@pytest.mark.parametrize(
    "change",
    [
        lambda project: project.objects["deployments"].clear(),
        lambda project: project.deployment["metadata"].update(deletionTimestamp="now"),
        lambda project: project.template.update({REVISION: "2"}),
        lambda project: project.deployment["metadata"].update(uid="deployed-again"),
        lambda project: project.deployment["metadata"]["annotations"].update({INSTANCE: "new"}),
    ],
    ids=["removed", "being removed", "changed", "down and up", "recreated"],
)
async def test_the_files_go_with_the_container_but_not_before(project, change):
    change(project)
    assert await project.discarded() == []
    project.objects["pods"].clear()
    assert await project.discarded(DISCARD_SECONDS - 1) == []
    assert await project.discarded(1) == ["a-web@a"]
    del project.objects["nodes"]["n1"]["metadata"]["annotations"][KEPT_FILES]
    await project.discarded()
    assert project.objects["nodes"]["n1"]["metadata"]["annotations"] == {}


def restore(project, deployments):
    """Restore a backup that has these Deployments, and no pods."""
    now = [
        (NODES, project.objects["nodes"]["n1"]),
        *((DEPLOYMENTS, one) for one in project.objects["deployments"].values()),
    ]
    objects = planned([(DEPLOYMENTS, one) for one in deployments], now).objects
    project.objects["pods"].clear()
    for resource in (NODES, DEPLOYMENTS):
        project.objects[resource.plural] = {one["metadata"]["name"]: one for one in objects.of(resource)}


async def test_the_files_of_a_service_that_a_restore_removes_stay_for_a_week(project):
    restore(project, [])
    restore(project, [])
    assert await project.controller.reconcile("shop") == SPARE_SECONDS
    assert await project.discarded(SPARE_SECONDS - 1) == []
    assert await project.discarded(1) == []
    assert await project.discarded() == ["a-web@a"]


async def test_a_restore_of_a_lost_store_has_no_undo_to_spare_files_for(project):
    (node,) = planned([(NODES, project.objects["nodes"]["n1"])], None).objects.of(NODES)
    assert node["metadata"]["annotations"].keys() == {KEPT_FILES}


async def test_after_an_undo_the_files_go_with_their_service_again(project):
    restore(project, [])
    restore(project, [project.deployment])
    assert await project.discarded() == []
    project.objects["deployments"].clear()
    assert await project.discarded() == ["a-web@a"]


async def test_the_layers_of_another_namespace_are_left_to_it(project):
    node = project.objects["nodes"]["n1"]
    other = ReportedLayer("x-web", "blog/1", "other", "x", "")
    node["metadata"]["annotations"][KEPT_FILES] = encode_layers([*layers_on(node), other])
    assert await project.discarded() == []


async def test_a_pod_of_another_instance_keeps_its_id_and_replaces_no_replica(project):
    earlier = project.id()
    project.deployment["metadata"]["annotations"][INSTANCE] = "new"
    await project.add_pod("b")
    del project.objects["pods"]["b"]
    assert await project.discarded() == []
    assert project.objects["pods"]["a"]["metadata"]["annotations"][FILES_ID] == earlier


async def test_nothing_is_discarded_while_the_workloads_are_unknown(project):
    project.objects["pods"].clear()
    project.objects["deployments"].clear()
    project.informers["deployments"].lacks_objects = True
    assert await project.discarded() == []


@pytest.mark.parametrize(("replicas", "discarded"), [(2, []), (1, ["b-web@b"]), (0, [])])
async def test_scaling_down_discards_the_files_of_the_replicas_that_end(project, replicas, discarded):
    await project.add_pod("b")
    del project.objects["pods"]["b"]
    project.deployment["spec"]["replicas"] = replicas
    assert await project.discarded() == discarded


async def test_files_on_a_node_that_the_service_has_left_stay_and_are_reported(project):
    project.objects["pods"]["a"]["status"] = {"phase": "Failed"}
    await project.add_pod("b", "n2")
    assert await project.discarded() == []
    ((pod, _, reason, message),) = (call.args for call in project.context.recorder.event.call_args_list)
    assert (pod["metadata"]["name"], reason, "node n1" in message) == ("b", "FilesOnOtherNode", True)


@pytest.mark.parametrize(("key", "old"), [(RESTARTED_AT, {"replicas": 0}), (ATTEMPT, {"replicas": 0}), (REVISION, {})])
async def test_a_restart_stops_the_old_pod_once_the_new_one_exists_and_an_update_does_not(project, key, old):
    project.template[key] = "2"
    await project.controller.reconcile("shop")
    assert project.objects["replicasets"]["a"]["spec"] == {}
    await project.add_pod("b", has_layer=False)
    await project.controller.reconcile("shop")
    assert [replica_set["spec"] for replica_set in project.objects["replicasets"].values()] == [old, {}]


@pytest.mark.parametrize(("taint", "old"), [("node.kubernetes.io/disk-pressure", {}), ("gpu", {"replicas": 0})])
async def test_the_old_pod_keeps_serving_while_its_node_takes_no_new_pods(project, taint, old):
    project.objects["nodes"]["n1"]["spec"]["taints"] = [{"key": taint, "effect": "NoSchedule"}]
    project.template[RESTARTED_AT] = "2"
    await project.add_pod("b", has_layer=False)
    await project.controller.reconcile("shop")
    assert project.objects["replicasets"]["a"]["spec"] == old


def test_the_next_run_of_a_task_has_the_files_of_the_last():
    model = model_of({"services": {"web": {"image": "a", "deploy": {"mode": "replicated-job"}}}})

    def apply(deployed, uid, **options):
        (job,) = of_kind(translate(model, facts=Facts(Deployed(workloads=deployed), **options)), "Job").values()
        job["metadata"]["uid"] = uid
        return job

    first = apply([], "first")
    assert apply([first], "first") == first
    second = apply([first], "second", rerun={"web"})
    assert second["metadata"]["name"] != first["metadata"]["name"]
    assert instance_of(second) == instance_of(apply([second], "second")) == "first"


@pytest.mark.parametrize("text", ["{", "[1]", '[{"name": "a"}]', "null", "[" * 100_000], ids=range(5))
def test_a_damaged_report_has_no_layers(text):
    assert layers_on({"metadata": {"annotations": {KEPT_FILES: text}}}) == []


async def test_up_names_the_nodes_that_cannot_keep_files(capsys):
    def node(name, runtime, *features):
        status = {"nodeInfo": {"containerRuntimeVersion": f"{runtime}://1"}, "declaredFeatures": features}
        return {"metadata": {"name": name}, "status": status}

    nodes = [node("a", "docker", KEPT_FILES_FEATURE), node("b", "hollow")]
    client = Mock(list=AsyncMock(return_value={"items": nodes}))
    await warn_of_unkept_files(client)
    assert capsys.readouterr().err == ""
    nodes.append(node("c", "containerd"))
    await warn_of_unkept_files(client)
    assert "on node c (containerd), a service loses its files" in capsys.readouterr().err


def test_up_names_the_services_that_cannot_keep_files(capsys):
    def workload(name, image, **pod):
        return {"spec": {"template": {"spec": {"containers": [{"name": name, "image": image}], **pod}}}}

    services = [workload("web", "shop/host"), workload("job", "host"), workload("vm", "app", runtimeClassName="mine")]
    warn_of_unkept_services(services)
    of_image, of_runtime = capsys.readouterr().err.splitlines()
    assert "with the image `host`, service job loses its files" in of_image
    assert "if mine is an extra runtime of the node, service vm loses its files" in of_runtime


def nodes_with(**pods):
    """Return a cluster whose small nodes have the layers of pods that were created at these times."""
    cluster = FakeCluster(SimpleNamespace(node=build_node, pod=build_pod))
    cluster.node("large", cpu="64")
    for name, times in pods.items():
        node = build_node(name, cpu="2")
        layers = [ReportedLayer(since, "default/1", "id", since, since)._asdict() for since in times]
        node["metadata"]["annotations"] = {KEPT_FILES: json.dumps(layers)}
        cluster.nodes.put(node)
    return cluster


def add_pod(cluster, name, template="new", cpu="500m", **facts):
    labels = LABELS | {"pod-template-hash": template}
    metadata = {"annotations": {REVISION: "1"}}
    cluster.pod(name, owner=template, labels=labels, requests={"cpu": cpu}, metadata=metadata, **facts)


def scheduling(cluster):
    return running(cluster, [*REGISTRATIONS, *register_scheduler_plugins()])


async def test_each_replica_returns_to_a_layer_and_the_most_recent_comes_first():
    cluster = nodes_with(n1=["2", "3"], n2=["4"], n3=["1"])
    async with scheduling(cluster) as scheduler:
        for name in "abc":
            add_pod(cluster, name)
        await settle(scheduler)
    assert sorted(cluster.bound.values()) == ["n1", "n1", "n2"]


async def test_a_pod_waits_for_the_capacity_that_its_predecessor_has():
    cluster = nodes_with(n1=["1"])
    add_pod(cluster, "old", "old", cpu="2", node_name="n1")
    async with scheduling(cluster) as scheduler:
        add_pod(cluster, "new", cpu="2")
        await settle(scheduler)
        assert cluster.where("new") is None
        cluster.pods.remove("old", "default")
        await settle(scheduler, 10)
    assert cluster.where("new") == "n1"


@pytest.mark.parametrize(
    "spec", [{"unschedulable": True}, {"taints": [{"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}]}]
)
async def test_a_service_leaves_a_node_that_is_drained_or_down(spec):
    cluster = nodes_with(n1=["1"])
    cluster.nodes.put(cluster.nodes.objects["", "n1"] | {"spec": spec})
    add_pod(cluster, "old", "old", node_name="n1")
    async with scheduling(cluster) as scheduler:
        add_pod(cluster, "new")
        await settle(scheduler)
    assert cluster.where("new") == "large"
