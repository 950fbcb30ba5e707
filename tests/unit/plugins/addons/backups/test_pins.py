"""What a restore does with the workloads that were tied to a lost machine."""

import json
from copy import deepcopy

import pytest

from windlass.errors import BackupError
from windlass.plugin.interfaces.restore import Restore
from windlass.plugin.interfaces.stored_objects import StoredObjects
from windlass_backups.cluster.pins import LOST_PATHS, keep_nodes, keep_nodes_apart, move_workloads
from windlass_backups.cluster.templates import HOSTNAME
from windlass_backups.host_paths import SAVED_PATHS, template_of
from windlass_backups.names import GROUP, RESTORE_NOW
from windlass_hostagent.pod_fields import is_lost_path, spare_volumes

GROUPS = dict.fromkeys(["Deployment", "StatefulSet", "DaemonSet", "ControllerRevision"], "apps")
GROUPS |= {"Job": "batch", "CronJob": "batch"}


def stored(kind, name, metadata=None, **fields):
    return {"kind": kind, "metadata": {"name": name, "namespace": "shop", "uid": name, **(metadata or {})}, **fields}


def on(node):
    return {"nodeSelector": {HOSTNAME: node}}


def among(*nodes, part="matchExpressions", key=HOSTNAME, operator="In"):
    terms = {"nodeSelectorTerms": [{part: [{"key": key, "operator": operator, "values": list(nodes)}]}]}
    return {"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}}


def mounting(path, path_type="", **mount):
    volumes = [{"name": "v", "hostPath": {"path": path, "type": path_type}}]
    volumes.append({"name": "c", "persistentVolumeClaim": {"claimName": "data"}})
    return {"volumes": volumes, "containers": [{"volumeMounts": [{"name": "v", **mount}]}]}


def workload(spec, kind="Deployment", name="web", **metadata):
    spec = spec if kind == "Pod" else {"template": {"spec": spec}}
    return stored(kind, name, metadata, spec={"jobTemplate": {"spec": spec}} if kind == "CronJob" else spec)


def claim(name="data"):
    return stored("PersistentVolumeClaim", name, spec={"dataSourceRef": {"apiGroup": GROUP}})


def restored(*objects, node_name="new", kept_nodes=(), **options):
    """Return the plan, and the objects by name."""
    nodes = [stored("Node", name, {"labels": {HOSTNAME: name, "disk": "ssd"}}) for name in ("old", "other")]
    values = {}
    for obj in (*nodes, *objects):
        key = f"{GROUPS.get(obj['kind'], 'core')}/{obj['kind'].lower()}s/shop/{obj['metadata']['name']}"
        values[key] = json.dumps(obj).encode()
    plan = Restore(objects=StoredObjects(values, ""), backup=StoredObjects(values, ""), node_name=node_name, **options)
    keep_nodes(plan, kept_nodes)
    keep_nodes_apart(plan)
    move_workloads(plan)
    return plan, {key.rpartition("/")[2]: json.loads(value) for key, value in plan.objects.encoded().items()}


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob", "Pod"])
def test_every_kind_moves(kind):
    plan, after = restored(workload(on("old"), kind))
    assert after["web"] == workload(on("new"), kind)
    assert (plan.notes, plan.warnings) == ([f"{kind.lower()} shop/web moves from node old to new"], [])


@pytest.mark.parametrize(
    ("before", "expected"),
    [
        ({"nodeName": "old"}, {"nodeName": "new"}),
        (among("old", "other"), among("old", "other", "new")),
        (among("old", part="matchFields", key="metadata.name"), among("new", part="matchFields", key="metadata.name")),
        (among("old", operator="NotIn"), among("old", operator="NotIn")),
        (on("never-joined"), on("never-joined")),
    ],
)
def test_every_way_to_name_a_node_moves_with_its_revisions(before, expected):
    owned = {"ownerReferences": [{"uid": "web", "controller": True}]}
    revision = stored("ControllerRevision", "web-1", owned, data={"spec": workload(before)["spec"]})
    odd = stored("ControllerRevision", "odd", owned, data={"spec": {"template": {"spec": 1}}})
    plan, after = restored(workload(before, "StatefulSet"), revision, odd)
    assert after["web"]["spec"] == after["web-1"]["data"]["spec"] == workload(expected)["spec"]
    assert len(plan.notes) == (0 if before == expected else 1)


def test_the_claims_of_pods_that_are_never_scheduled_are_filled():
    database = workload({"nodeName": "old"}, "StatefulSet")
    database["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}}]
    _, after = restored(database, claim("data-web-0"), claim())
    assert (after["data-web-0"]["metadata"]["annotations"], after["data"]) == ({RESTORE_NOW: "true"}, claim())


@pytest.mark.parametrize(
    ("kind", "spec", "outcome"),
    [
        ("Deployment", on("old") | mounting("/srv"), "waits"),
        ("DaemonSet", on("old") | mounting("/srv", readOnly=True), "waits"),
        ("Deployment", mounting("/srv", "Directory"), "waits"),
        ("Deployment", on("old") | mounting("/srv", "DirectoryOrCreate"), "waits"),
        ("Deployment", mounting("/srv"), "waits"),
        ("DaemonSet", mounting("/srv"), ""),
        ("Deployment", on("old") | mounting("/run/lock"), ""),
    ],
)
@pytest.mark.parametrize("node_name", ["old", "new"])
def test_files_that_are_in_no_backup_are_named_and_awaited(kind, spec, outcome, node_name):
    plan, after = restored(workload(spec, kind), node_name=node_name)
    assert [line.partition("in no backup. It ")[2].split()[0] for line in plan.warnings] == outcome.split()
    assert is_lost_path(template_of(after["web"]), "/srv") == (outcome == "waits")


@pytest.mark.parametrize(
    ("mount", "data", "is_used"),
    [
        ({"readOnly": True}, {"part": "YQ=="}, True),
        ({"readOnly": True}, {}, False),
        ({"readOnly": True, "subPath": "a"}, {"part": "YQ=="}, False),
        ({}, {"part": "YQ=="}, False),
    ],
)
def test_a_saved_copy_is_mounted_if_it_can_be_also_in_a_second_restore(mount, data, is_used):
    web = workload(on("old") | mounting("/srv", **mount), annotations={SAVED_PATHS: '{"/srv": "copy"}'})
    _, after = restored(web, stored("Secret", "copy", data=data), node_name="old")
    template = template_of(after["web"])
    assert ("v" in spare_volumes(template), LOST_PATHS in template["metadata"]["annotations"]) == (is_used, not is_used)
    assert restored(deepcopy(after["web"]), after["copy"], node_name="old")[1] == after


@pytest.mark.parametrize(
    ("mounts", "node"),
    [
        (mounting("/srv"), "old"),
        (mounting("/run/dbus", readOnly=True), "old"),
        (mounting("/srv/app.sock", readOnly=True), "old"),
        (mounting("/srv", "Socket", readOnly=True), "old"),
        (mounting("/srv", readOnly=True), "new"),
    ],
)
def test_a_drill_moves_nothing_that_could_change_the_original_s_files(mounts, node):
    plan, after = restored(workload(on("old") | mounts), claim(), is_drill=True)
    assert template_of(after["web"])["spec"]["nodeSelector"] == {HOSTNAME: node}
    assert ("does not run in this drill" in plan.warnings[0]) == (after["data"] != claim()) == (node == "old")
    assert len(plan.warnings) == 1


@pytest.mark.parametrize(
    ("path", "options", "nodes"),
    [
        ("/opt", {}, ["new", "new"]),
        ("/opt", {"kept_nodes": {"other"}}, ["new", "other"]),
        ("/srv/db", {}, ["new", "other"]),
        ("/srv/db", {"kept_nodes": {"old"}}, ["old", "new"]),
        ("/srv/db", {"node_name": "other"}, ["old", "other"]),
    ],
)
def test_a_node_is_kept_on_request_or_if_its_data_would_meet_another_s(path, options, nodes):
    second = workload(on("other") | mounting(path, readOnly=True), name="db")
    _, after = restored(workload(on("old") | mounting("/srv")), second, **options)
    assert [template_of(after[name])["spec"]["nodeSelector"][HOSTNAME] for name in ("web", "db")] == nodes


def test_a_mistyped_node_is_rejected_and_a_lost_label_is_named():
    with pytest.raises(BackupError, match="Use one of old, other"):
        restored(kept_nodes={"odl"})
    (warning,) = restored(workload({"nodeSelector": {"disk": "ssd", "unknown": "1"}}))[0].warnings
    assert "by the label disk" in warning


@pytest.mark.parametrize(("path", "node_name"), [("/run/lock", "new"), ("/srv", "")])
def test_no_node_is_kept_for_a_system_path_or_in_a_restore_in_place(path, node_name):
    workloads = [workload(on(node) | mounting(path), name=f"on-{node}") for node in ("old", "other")]
    assert restored(*workloads, node_name=node_name)[0].kept_nodes == set()


def test_a_workload_that_cannot_be_edited_is_not_skipped():
    web = workload(on("old") | mounting("/srv"))
    web["spec"]["template"]["metadata"] = None
    with pytest.raises(AttributeError):
        restored(web)
