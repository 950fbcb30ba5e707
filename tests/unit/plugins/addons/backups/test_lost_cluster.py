"""When the cluster is backed up, and how its backup is edited for a new machine."""

import io
import json
import tomllib
from datetime import UTC, datetime, timedelta

import pytest

from tests.support.move_states import named
from tests.support.pods import build_pod
from tests.support.restores import built_in_rules
from tests.support.stored import RELEASE_0_3_0
from windlass.apis.resources import (
    CRONJOBS,
    ENDPOINTS,
    JOBS,
    LEASES,
    NAMESPACES,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    SERVICES,
    STATEFULSETS,
    STORAGECLASSES,
)
from windlass.clock import parse_rfc3339
from windlass.plugin.interfaces.restore import Restore
from windlass.store.backup.format import DELETE, OBJECT, BackupWriter, Record
from windlass_backups.cluster import drill, preparing
from windlass_backups.cluster.claims import LOST_WRITES, Loss, replace_volumes
from windlass_backups.cluster.drill import avoid_original, detach_storage, localize_classes
from windlass_backups.cluster.snapshots import REPOSITORY
from windlass_backups.cluster.timing import is_due
from windlass_backups.controllers.cluster_backups import expired_ids
from windlass_backups.moves.model import GATE, is_old_copy
from windlass_backups.names import (
    BACKUPS,
    MOVES,
    REPOSITORIES,
    RESTORE_NOW,
    TEMPORARY,
    awaits_backup,
    excludes_free_volumes,
)
from windlass_backups.restic.repository import Snapshot
from windlass_backups.tags import CLUSTER, NAME, STATUS, backup_of, tags_of
from windlass_cluster.backup_contents import Objects, plan_recovery
from windlass_kinds.objects.volumes import GRANTED_TO, MADE_BY_NODE, PROVISIONED_BY, SELECTED_NODE, fits_node

EARLIEST, EARLIER, MADE, LATER = (f"2026-01-01T0{hour}:00:00Z" for hour in range(4))
TOMORROW = "2026-01-02T05:00:00Z"
NODE = {"metadata": {"name": "old", "labels": {"kubernetes.io/hostname": "old"}}}
NOW = datetime(2026, 1, 1, tzinfo=UTC)


@pytest.fixture
def objects():
    file = io.BytesIO()
    writer = BackupWriter(file, MADE)
    writer.write(Record(OBJECT, "core/pods/shop/deleted-meanwhile", b"{}", 1))
    writer.write(Record(DELETE, "core/pods/shop/deleted-meanwhile", b"", 2))
    writer.end(2)
    objects = Objects(io.BytesIO(file.getvalue()))
    objects.put(NAMESPACES, {"metadata": {"name": "shop", "uid": "uid-shop"}})
    objects.put(NODES, NODE)
    return objects


def add_claim(objects, name, source="local", **metadata):
    spec = {"resources": {"requests": {"storage": "1Gi"}}}
    if source:
        spec["volumeName"] = name
        objects.put(PERSISTENTVOLUMES, {"metadata": {"name": name}, "spec": {source: {}, "claimRef": named(name)}})
    objects.put(
        PERSISTENTVOLUMECLAIMS, {"metadata": named(name, annotations={SELECTED_NODE: "old"}, **metadata), "spec": spec}
    )


def backup(claim, taken=EARLIER, **status):
    status = {"namespaceUID": "uid-shop", "repository": "main", "pointInTime": taken, "phase": "Succeeded", **status}
    status |= {"clusterID": "c", "claim": {"uid": claim, "storage": "2Gi", "storageClassName": "local"}}
    return {
        "metadata": {"name": f"{claim}-{taken[11:13]}", "namespace": "shop"},
        "spec": {"claimName": claim},
        "status": status,
    }


def forget_machines(objects):
    built_in_rules().plan(Restore(objects=objects, backup=objects.unedited()), has_machines=False)


def edit(objects, *stored):
    """Return the claims by name, the objects after a round trip, and the warnings."""
    warnings = replace_volumes(objects, stored, parse_rfc3339(LATER))
    forget_machines(objects)
    edited = Objects(io.BytesIO(objects.to_backup()))
    return {claim["metadata"]["name"]: claim for claim in edited.of(PERSISTENTVOLUMECLAIMS)}, edited, warnings


def test_a_claim_on_a_node_waits_for_its_last_good_backup(objects):
    for name in ("used", "idle"):
        add_claim(objects, name)
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "used"}}]
    objects.put(PODS, build_pod(metadata=named("db"), spec={"volumes": volumes}))
    foreign = backup("used", LATER, namespaceUID="another")
    claims, edited, warnings = edit(objects, backup("used"), backup("used", EARLIEST), foreign, backup("idle"))
    assert claims["used"]["spec"]["dataSourceRef"]["name"] == "used-01"
    assert claims["used"]["spec"]["resources"]["requests"]["storage"] == "2Gi"
    assert all(awaits_backup(claim) and excludes_free_volumes(claim["spec"]) for claim in claims.values())
    assert {SELECTED_NODE, RESTORE_NOW}.isdisjoint(claims["used"]["metadata"]["annotations"])
    assert claims["idle"]["metadata"]["annotations"][RESTORE_NOW] == "true"
    assert edited.get(BACKUPS, "used-01", "shop")["status"]["phase"] == "Succeeded"
    assert edited.of(PERSISTENTVOLUMES) == []
    assert "its namespace is newer" in warnings[0]
    assert isinstance(warnings[0], Loss)


def test_the_claim_of_a_finished_pod_does_not_wait_for_that_pod(objects):
    add_claim(objects, "results")
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "results"}}]
    objects.put(PODS, build_pod(metadata=named("run"), spec={"volumes": volumes}, status={"phase": "Succeeded"}))
    claims, _, _ = edit(objects, backup("results"))
    assert claims["results"]["metadata"]["annotations"][RESTORE_NOW] == "true"


def terminating(name, kind):
    owner = {"controller": True, "kind": kind, "name": name.partition("-")[0]}
    return named(name, deletionTimestamp=MADE, ownerReferences=[owner])


@pytest.mark.parametrize(
    ("metadata", "waits"),
    [
        pytest.param(named("backup-1", labels={TEMPORARY: "true"}), False, id="holder of a backup"),
        pytest.param(named("single", deletionTimestamp=MADE), False, id="deleted"),
        pytest.param(terminating("db-1", "ReplicaSet"), False, id="ReplicaSet scaled down"),
        pytest.param(terminating("db-0", "StatefulSet"), True, id="StatefulSet replaces it"),
        pytest.param(terminating("db-2", "StatefulSet"), False, id="StatefulSet scaled down"),
        pytest.param(terminating("shifted-4", "StatefulSet"), False, id="below the first ordinal"),
        pytest.param(terminating("shifted-5", "StatefulSet"), True, id="first ordinal"),
        pytest.param(terminating("gone-0", "StatefulSet"), False, id="StatefulSet deleted"),
        pytest.param(terminating("leaving-0", "StatefulSet"), False, id="StatefulSet being deleted"),
    ],
)
def test_a_claim_waits_only_for_a_pod_that_comes_back(objects, metadata, waits):
    objects.put(STATEFULSETS, {"metadata": named("db"), "spec": {"replicas": 2}})
    objects.put(STATEFULSETS, {"metadata": named("shifted"), "spec": {"replicas": 1, "ordinals": {"start": 5}}})
    objects.put(STATEFULSETS, {"metadata": named("leaving", deletionTimestamp=MADE), "spec": {"replicas": 1}})
    add_claim(objects, "data")
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    objects.put(PODS, build_pod(metadata=metadata, spec={"volumes": volumes}))
    replace_volumes(objects, [backup("data")], parse_rfc3339(LATER))
    (claim,) = objects.of(PERSISTENTVOLUMECLAIMS)
    assert (RESTORE_NOW not in claim["metadata"]["annotations"]) is waits


@pytest.mark.parametrize("is_drill", [True, False])
def test_no_claim_waits_for_a_job_that_a_drill_suspends(objects, is_drill):
    add_claim(objects, "data")
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    metadata = named("train", ownerReferences=[{"controller": True, "kind": "Job"}])
    objects.put(PODS, build_pod(metadata=metadata, spec={"volumes": volumes}))
    restore = Restore(objects=objects, backup=objects.unedited(), is_drill=is_drill)
    preparing._plan_volumes(restore, [backup("data")], parse_rfc3339(LATER))
    (claim,) = objects.of(PERSISTENTVOLUMECLAIMS)
    assert (RESTORE_NOW in claim["metadata"]["annotations"]) is is_drill


def test_no_node_can_use_a_volume_that_has_no_backup(objects):
    add_claim(objects, "unprotected", "hostPath")
    add_claim(objects, "remote", "nfs")
    add_claim(objects, "clone", labels={TEMPORARY: "true"})
    claims, edited, warnings = edit(objects, backup("remote"))
    assert {name: claim["spec"]["volumeName"] for name, claim in claims.items()} == {
        name: name for name in ("remote", "unprotected")
    }
    assert [fits_node(volume, NODE) for volume in edited.of(PERSISTENTVOLUMES)] == [True, False]
    assert warnings == ["claim shop/remote keeps its volume, which was not on a node"]


def test_a_kept_claim_gets_its_backup_and_remembers_what_a_lost_node_had_not_sent(objects):
    add_claim(objects, "remote", "nfs")
    condition = {"type": "unsent.windlass.dev/old", "status": "True", "message": "dump waits"}
    objects.get(PERSISTENTVOLUMECLAIMS, "remote", "shop")["status"] = {"conditions": [condition]}
    claims, edited, warnings = edit(objects, backup("remote"))
    assert [found["metadata"]["name"] for found in edited.of(BACKUPS)] == ["remote-01"]
    assert claims["remote"]["status"]["conditions"] == []
    assert "dump waits" in claims["remote"]["metadata"]["annotations"][LOST_WRITES]
    assert "dump waits" in warnings[-1]


def test_claims_that_the_clusters_backup_has_missed_are_restored_but_not_deleted_ones(objects):
    for name in ("bound-later", "fresh-start"):
        add_claim(objects, name, source=None)
    status = {"phase": "Switching", "volumes": [{"claimName": "moving"}]}
    objects.put(MOVES, {"metadata": named("move"), "status": status})
    stored = [
        backup("created-later", LATER),
        backup("bound-later", LATER),
        *map(backup, ("moving", "deleted", "fresh-start")),
    ]
    claims, edited, _ = edit(objects, *stored)
    waiting = {name: awaits_backup(claim) for name, claim in claims.items()}
    assert waiting == {"created-later": True, "bound-later": True, "moving": True, "fresh-start": False}
    assert claims["fresh-start"]["metadata"]["annotations"] == {}
    assert edited.of(MOVES) == []


def test_only_the_pods_without_a_controller_stay_and_are_scheduled_again(objects):
    spec = {"nodeName": "old", "schedulingGates": [{"name": GATE}]}
    objects.put(PODS, build_pod(metadata=named("bare"), spec=spec, status={"phase": "Running", "podIP": "10.0.0.2"}))
    objects.put(PODS, build_pod(metadata=named("owned", ownerReferences=[{"controller": True}])))
    _, edited, _ = edit(objects)
    (pod,) = edited.of(PODS)
    assert (pod["metadata"]["name"], pod["status"]["phase"]) == ("bare", "Pending")
    assert {"nodeName", "schedulingGates", "podIP"}.isdisjoint({*pod["spec"], *pod["status"]})
    assert edited.of(NODES) == []


@pytest.mark.parametrize(
    ("status", "started", "expected"),
    [
        ({}, [], True),
        ({"lastScheduleTime": LATER, "lastClusterBackupTime": MADE}, [], True),
        ({"lastScheduleTime": EARLIER, "lastClusterBackupTime": MADE}, [], False),
        ({"lastClusterBackupTime": MADE}, [("a", EARLIER), ("a", MADE)], False),
        ({"lastClusterBackupTime": MADE}, [("a", EARLIER), ("a", LATER)], True),
        ({"lastClusterBackupTime": MADE}, [("a", EARLIER), ("b", MADE)], True),
        ({"lastClusterBackupTime": TOMORROW}, [], True),
        ({"lastScheduleTime": TOMORROW, "lastClusterBackupTime": MADE}, [("a", TOMORROW)], False),
    ],
)
def test_the_cluster_is_backed_up_on_schedule_and_with_its_volumes(status, started, expected):
    backups = [backup(claim, startTime=moment) for claim, moment in started]
    assert is_due({"metadata": {"name": "main"}, "status": status}, backups, parse_rfc3339(LATER)) is expected


def test_the_clusters_backups_are_kept_like_scheduled_ones():
    saved = [
        Snapshot(f"a{age}", NOW - timedelta(hours=age), {CLUSTER: "a", REPOSITORY: "main"}) for age in (3, 2, 1, -24)
    ]
    assert expired_ids([Snapshot("volume", NOW, {CLUSTER: "a"}), *saved], {"last": 2, "manual": 1}, NOW) == {"a3"}


def test_the_backups_in_other_repositories_count_and_stale_objects_do_not(objects):
    for name in ("main", "second"):
        objects.put(REPOSITORIES, {"metadata": {"name": name}})
    for name in ("data", "elsewhere"):
        add_claim(objects, name)
    objects.put(BACKUPS, backup("data", MADE))
    objects.put(BACKUPS, backup("elsewhere", repository="second"))
    objects.put(BACKUPS, {**backup("data", LATER), "status": {"phase": "Pending"}})
    objects.put(PERSISTENTVOLUMES, {"metadata": {"name": "free"}, "spec": {"local": {}}})
    claims, edited, _ = edit(objects, backup("data"))
    assert [claim["spec"]["dataSourceRef"]["name"] for claim in claims.values()] == ["data-01", "elsewhere-01"]
    assert edited.of(PERSISTENTVOLUMES) == [{"metadata": {"name": "free"}, "spec": {"local": {}}}]


def test_a_pod_that_has_ended_stays_for_its_job(objects):
    owned = named("done", ownerReferences=[{"controller": True}])
    objects.put(PODS, build_pod(metadata=owned, spec={"nodeName": "old"}, status={"phase": "Succeeded"}))
    assert len(edit(objects)[1].of(PODS)) == 1


def test_a_doubtful_backup_is_not_chosen_silently(objects):
    add_claim(objects, "data")
    add_claim(objects, "emptied")
    of_deleted_claim = backup("deleted", TOMORROW)
    objects.put(BACKUPS, of_deleted_claim)
    stored = [backup("data"), backup("data", TOMORROW), backup("emptied", EARLIEST, sizeBytes=1), backup("emptied")]
    claims, _, warnings = edit(objects, *stored, of_deleted_claim)
    assert claims.keys() == {"data", "emptied"}
    assert claims["data"]["spec"]["dataSourceRef"]["name"] == "data-01"
    assert any(line.startswith("claim shop/data:") and "a wrong clock" in line for line in warnings)
    assert any(line.startswith("claim shop/emptied:") and "is empty" in line for line in warnings)
    assert [line.partition(":")[0] for line in warnings if isinstance(line, Loss)] == ["claim shop/emptied"]


def test_the_addresses_of_the_old_machines_are_forgotten(objects):
    objects.put(ENDPOINTS, {"metadata": {"name": "kubernetes", "namespace": "default"}})
    for namespace in ("kube-public", "shop"):
        objects.put(LEASES, {"metadata": named("ingress", namespace=namespace)})
    _, edited, _ = edit(objects)
    assert edited.of(ENDPOINTS) == []
    assert [lease["metadata"]["namespace"] for lease in edited.of(LEASES)] == ["shop"]


@pytest.fixture
def routes(tmp_path, monkeypatch):
    monkeypatch.setattr(drill, "ROUTES", tmp_path / "route")
    return tmp_path / "route"


def test_a_drill_shares_nothing_with_the_original(objects, routes):
    add_claim(objects, "remote", "nfs")
    add_claim(objects, "unprotected")
    announced = named("web", annotations={"windlass.dev/announced-by": "old", "note": "kept"})
    status = {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}
    objects.put(SERVICES, {"metadata": announced, "spec": {"type": "LoadBalancer"}, "status": status})
    objects.put(CRONJOBS, {"metadata": named("mail"), "spec": {}})
    for name, conditions in (("done", [{"type": "Complete", "status": "True"}]), ("running", [])):
        objects.put(JOBS, {"metadata": named(name), "spec": {}, "status": {"conditions": conditions}})
    config = """[plugins.config]
        windlass-network-acme.directory = "https://ca.test"
        windlass-stores.backup.directory = "/mnt/backups"
        windlass-images.copies = 1"""
    inherited = {"windlass-network-loadbalancer": {"pools": ["192.0.2.0/28"]}}
    files = {"config.toml": config.encode(), "inherited.json": json.dumps(inherited).encode()}
    options = json.loads((RELEASE_0_3_0 / "cluster.json").read_text())
    files["cluster.json"] = json.dumps({**options, "config": "/etc/windlass/config.toml"}).encode()
    _, edited, _ = edit(objects)
    (warning,) = detach_storage(edited)
    plan_recovery(Restore(objects=edited, backup=edited.unedited(), is_drill=True), files, {})

    assert warning.startswith("claim shop/remote is not mounted")
    for volume in edited.of(PERSISTENTVOLUMES):
        assert (fits_node(volume, NODE), volume["spec"]["persistentVolumeReclaimPolicy"]) == (False, "Retain")
    (service,) = edited.of(SERVICES)
    assert (service["metadata"]["annotations"], service["status"]) == ({"note": "kept"}, {"loadBalancer": {}})
    assert [job["spec"].get("suspend") for job in (*edited.of(CRONJOBS), *edited.of(JOBS))] == [True, None, True]
    sections = tomllib.loads(files["config.toml"].decode())["plugins"]["config"]
    assert sections == {"windlass-stores": {}, "windlass-images": {"copies": 1}}
    assert files["inherited.json"] == b"{}"
    assert json.loads(files["cluster.json"])["config"] == ""


def add_remote_claim(objects, name, *, is_bound=True, **metadata):
    objects.put(STORAGECLASSES, {"metadata": {"name": "nas"}, "provisioner": "nas.test", "parameters": {"url": "/nas"}})
    add_claim(objects, name, "csi" if is_bound else None, **metadata)
    objects.get(PERSISTENTVOLUMECLAIMS, name, "shop")["spec"].update(
        storageClassName="nas", accessModes=["ReadWriteMany"]
    )
    if is_bound:
        volume = objects.get(PERSISTENTVOLUMES, name)
        volume["metadata"]["annotations"] = {MADE_BY_NODE: "old", GRANTED_TO: "old", PROVISIONED_BY: "nas.test"}
        volume["spec"].update(storageClassName="nas", persistentVolumeReclaimPolicy="Delete")


def remote_backup(claim, taken, uid):
    found = backup(claim, taken, volumeName=f"pvc-{uid}")
    found["status"]["claim"].update(uid=uid, storageClassName="nas")
    return found


@pytest.mark.parametrize(("taken", "uid"), [(EARLIER, "uid-data"), (LATER, "uid-data"), (EARLIER, "before-a-move")])
def test_a_remote_volume_keeps_its_newer_data_and_loses_its_grant(objects, taken, uid):
    add_remote_claim(objects, "data")
    claims, edited, _ = edit(objects, remote_backup("data", taken, uid))
    (volume,) = edited.of(PERSISTENTVOLUMES)
    assert claims["data"]["spec"]["volumeName"] == "data"
    assert fits_node(volume, NODE)
    assert volume["spec"]["claimRef"]["uid"] == "uid-data"
    assert GRANTED_TO not in volume["metadata"]["annotations"]


def test_no_remote_volume_is_deleted_or_used_that_a_move_has_changed_since(objects):
    add_remote_claim(objects, "data")
    add_remote_claim(objects, "data-move-new", labels={TEMPORARY: "true"})
    claims, edited, warnings = edit(objects, remote_backup("data", LATER, "moved"))
    assert awaits_backup(claims["data"])
    volumes = edited.of(PERSISTENTVOLUMES)
    assert [volume["spec"]["persistentVolumeReclaimPolicy"] for volume in volumes] == ["Retain", "Retain"]
    assert all(map(is_old_copy, volumes))
    assert "uid-data" not in [volume["spec"]["claimRef"]["uid"] for volume in volumes]
    assert warnings[0].endswith("may have newer data in pvc-moved")
    assert sum("its data stays" in warning for warning in warnings) == 2


def test_a_drill_restores_remote_claims_locally_and_cannot_reach_their_server(objects, routes):
    add_remote_claim(objects, "data")
    add_remote_claim(objects, "unprotected")
    add_remote_claim(objects, "pending", is_bound=False)
    stand_ins = localize_classes(objects)
    assert stand_ins == ["nas"]
    replace_volumes(objects, [remote_backup("data", EARLIER, "uid-data")], parse_rfc3339(LATER), stand_ins)
    forget_machines(objects)
    list(detach_storage(objects))

    (storage_class,) = objects.of(STORAGECLASSES)
    assert storage_class["provisioner"] == "windlass.dev/hostpath"
    assert "parameters" not in storage_class
    data, _, pending = objects.of(PERSISTENTVOLUMECLAIMS)
    assert awaits_backup(data)
    assert data["spec"]["accessModes"] == pending["spec"]["accessModes"] == ["ReadWriteOnce"]
    (volume,) = objects.of(PERSISTENTVOLUMES)
    assert not fits_node(volume, NODE)
    assert volume["spec"]["persistentVolumeReclaimPolicy"] == "Retain"
    assert {MADE_BY_NODE, PROVISIONED_BY}.isdisjoint(volume["metadata"]["annotations"])


def test_a_drill_keeps_the_classes_that_are_known_to_be_local(objects):
    add_remote_claim(objects, "data")
    objects.get(PERSISTENTVOLUMES, "data")["spec"]["local"] = {"path": "/disk"}
    for name, provisioner in (
        ("fixed", "windlass.dev/loop"),
        ("static", "kubernetes.io/no-provisioner"),
        ("unused", "x"),
    ):
        objects.put(STORAGECLASSES, {"metadata": {"name": name}, "provisioner": provisioner})
    assert localize_classes(objects) == ["unused"]


@pytest.mark.parametrize(("destination", "nodes"), [("0000F40A", 1), ("000200C0", 0)])
def test_a_drill_on_the_originals_machine_gets_a_network_namespace(routes, destination, nodes):
    routes.write_text(f"Iface Destination\nbridge {destination}\nnodes 0000580A\n")
    options = {"nodes": 0, "port": 6443}
    assert len(list(avoid_original(options))) == nodes
    assert (options["nodes"], options["port"] != 6443) == (nodes, bool(nodes))
    assert options.get("underlay") == ("10.88.1.0/24" if nodes else None)


@pytest.mark.parametrize("damage", [{STATUS: "["}, {STATUS: '{"claim": 1, "pointInTime": "now"}'}, {NAME: "a/b"}])
def test_a_snapshot_with_invalid_tags_is_no_backup(damage):
    tags = tags_of(backup("data"))
    assert backup_of(Snapshot("a" * 64, NOW, tags), "main")["spec"]["claimName"] == "data"
    assert backup_of(Snapshot("a" * 64, NOW, tags | damage), "main") is None
