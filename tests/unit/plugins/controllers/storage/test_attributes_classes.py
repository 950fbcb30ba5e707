"""VolumeAttributesClasses: a CSI driver's sidecars apply them, and the built-in drivers report that they cannot."""

import pytest

from tests.support.waiting import wait_until
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass.testing.cluster import ClusterOptions, InProcessCluster
from windlass_kinds.rules.volume_matching import find_volume, mismatch

CLAIMS, CLASSES, DRIVER = "persistentvolumeclaims", "volumeattributesclasses", "csi.example.org"
CONTROLLERS = ("persistentvolume-binder", "volumeattributesclass-protection")
DISK = {"accessModes": ["ReadWriteOnce"]}


@pytest.fixture(scope="module")
def running(tmp_path_factory):
    options = ClusterOptions(controllers=CONTROLLERS, scheduler=False)
    with InProcessCluster(tmp_path_factory.mktemp("cluster"), options) as cluster:
        yield cluster


def obj(kind, name, **content):
    version = "v1" if kind.startswith("Persistent") else "storage.k8s.io/v1"
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **content}


def claim(name, **spec):
    return obj("PersistentVolumeClaim", name, spec={**DISK, "resources": {"requests": {"storage": "1Gi"}}, **spec})


def volume(name, **spec):
    return obj("PersistentVolume", name, spec={**DISK, "capacity": {"storage": "1Gi"}, **spec})


def wait_status(cluster, name, condition):
    return cluster.wait_for(CLAIMS, name, lambda it: condition(it["status"]))["status"]


def warning(cluster, name):
    def messages():
        events = cluster.list("events")
        return [one["message"] for one in events if (one["involvedObject"]["name"], one["type"]) == (name, "Warning")]

    return wait_until(messages)[0]


@pytest.mark.parametrize(("wanted", "offered"), [("gold", ""), ("", "gold"), ("gold", "silver")])
def test_a_volume_of_another_class_does_not_match(make, wanted, offered):
    asking = make.claim(volumeAttributesClassName=wanted)
    free, reserved = (make.volume(ref=ref, volumeAttributesClassName=offered) for ref in (None, make.ref()))
    assert mismatch(asking, free) == "volumeAttributesClassName does not match"
    assert find_volume(asking, [free, reserved]) is None


def test_the_life_of_a_csi_volume(running):
    """The test writes what the sidecars external-provisioner and external-resizer write."""

    def report(**status):
        patch = {"status": status}
        running.run(lambda client: client.patch(PERSISTENTVOLUMECLAIMS, "data", patch, "default", subresource="status"))

    running.apply(
        obj("StorageClass", "csi", provisioner=DRIVER),
        *(obj("VolumeAttributesClass", name, driverName=DRIVER, parameters={"a": name}) for name in ("gold", "silver")),
        claim("data", storageClassName="csi", volumeAttributesClassName="gold"),
    )
    asked = running.wait_for(CLAIMS, "data", lambda it: DRIVER in it["metadata"].get("annotations", {}).values())
    reference = {key: asked["metadata"][key] for key in ("namespace", "name", "uid")}
    source = {"driver": DRIVER, "volumeHandle": "1"}
    running.apply(
        volume("data", storageClassName="csi", volumeAttributesClassName="gold", csi=source, claimRef=reference)
    )
    assert wait_status(running, "data", lambda it: it["phase"] == "Bound")["currentVolumeAttributesClassName"] == "gold"

    running.patch(CLAIMS, "data", {"spec": {"volumeAttributesClassName": "silver"}})
    report(modifyVolumeStatus={"targetVolumeAttributesClassName": "silver", "status": "InProgress"})
    for name in ("gold", "silver"):
        running.delete(CLASSES, name)
    running.patch("persistentvolumes", "data", {"spec": {"volumeAttributesClassName": "silver"}})
    assert running.get(CLAIMS, "data")["status"]["modifyVolumeStatus"]["status"] == "InProgress"
    assert len(running.list(CLASSES)) == 2
    report(modifyVolumeStatus=None, currentVolumeAttributesClassName="silver")
    running.wait_for(CLASSES, "gold", lambda it: not it)
    assert running.get(CLASSES, "silver")["metadata"]["finalizers"] == ["kubernetes.io/vac-protection"]


def test_a_built_in_provisioner_creates_no_volume_for_a_class(running):
    running.apply(claim("local", volumeAttributesClassName="fast"))
    assert 'windlass.dev/hostpath cannot apply the VolumeAttributesClass "fast"' in warning(running, "local")
    assert running.get(CLAIMS, "local")["status"] == {"phase": "Pending"}


def test_a_change_of_another_volume_is_infeasible_until_it_is_undone(running):
    running.apply(volume("plain", hostPath={"path": "/srv"}), claim("plain", storageClassName=""))
    wait_status(running, "plain", lambda it: it["phase"] == "Bound")
    running.patch(CLAIMS, "plain", {"spec": {"volumeAttributesClassName": "fast"}})
    assert "does not belong to a CSI driver" in warning(running, "plain")
    infeasible = {"targetVolumeAttributesClassName": "fast", "status": "Infeasible"}
    wait_status(running, "plain", lambda it: it.get("modifyVolumeStatus") == infeasible)
    running.patch(CLAIMS, "plain", {"spec": {"volumeAttributesClassName": None}})
    wait_status(running, "plain", lambda it: "modifyVolumeStatus" not in it)
