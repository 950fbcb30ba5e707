"""Storage that outlives pods, by kubectl: claims, StatefulSets with claims, what is removed and when."""

from pathlib import Path

import pytest

pytestmark = [pytest.mark.root, pytest.mark.kubectl]

SIZE = {"storage": "16Mi"}
SNAPSHOTS = "snapshot.storage.k8s.io/v1"
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": SIZE}}


def storage(pods, image):
    """Pods and claims with a class of their own; nothing of them stays."""
    pods.asked = {**CLAIM, "storageClassName": pods.namespace}
    applied(pods, "StorageClass", pods.namespace, "storage.k8s.io/v1", provisioner="windlass.dev/hostpath",
            volumeBindingMode="WaitForFirstConsumer")  # fmt: skip
    pods.container = lambda script: {
        "name": "main", "image": image, "imagePullPolicy": "Never", "command": ["sh", "-c", f"trap 'exit 0' TERM; {script}"],
        "volumeMounts": [{"name": "data", "mountPath": "/v"}],
    }  # fmt: skip
    pods.claimed = lambda name: {"name": "data", "persistentVolumeClaim": {"claimName": name}}
    yield pods
    pods.kubectl("delete", "statefulsets,pods,pvc", "--all", "--timeout=120s")
    pods.kubectl("delete", "storageclass", pods.namespace)


@pytest.fixture
def disk(process_cluster, make_pods):
    """On the process runtime."""
    yield from storage(make_pods(process_cluster), "host")


@pytest.fixture
def docker_disk(cluster, make_pods):
    """On Docker."""
    yield from storage(make_pods(cluster), "busybox:local")


def applied(disk, kind, name, api_version="v1", **fields):
    body = {"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, **fields}
    disk.cluster.apply(disk.namespace, body)


def claim_of(disk, name):
    return disk.cluster.get("-n", disk.namespace, "pvc", name)


def volume_of(disk, name):
    """The PersistentVolume of a claim, and its directory."""
    volume = disk.cluster.get("pv", claim_of(disk, name)["spec"]["volumeName"])
    return volume, Path(volume["spec"]["local"]["path"])


def test_data_outlives_pods_and_goes_with_the_claim(disk):
    """C362: it waits for the first pod, is bound, is there for the next pod, stays while used, is removed with the claim."""
    applied(disk, "PersistentVolumeClaim", "data", spec=disk.asked)
    disk.until(lambda: "WaitForFirstConsumer" in {reason for reason, _ in disk.events("data")})
    assert claim_of(disk, "data")["status"]["phase"] == "Pending"
    writer = disk.container("echo kept > /v/file")
    disk.create("writer", writer, volumes=[disk.claimed("data")], restartPolicy="Never")
    disk.until_phase("writer", "Succeeded")
    disk.kubectl("delete", "pod", "writer")
    reader = disk.container("cat /v/file; sleep 600 & wait")
    disk.create(
        "reader", reader, volumes=[disk.claimed("data")], restartPolicy="Never", terminationGracePeriodSeconds=0
    )
    disk.until(lambda: disk.logs("reader").split() == ["kept"])
    volume, directory = volume_of(disk, "data")
    assert volume["status"]["phase"] == claim_of(disk, "data")["status"]["phase"] == "Bound"
    assert (directory / "file").read_text() == "kept\n"
    disk.kubectl("delete", "pvc", "data", "--wait=false")
    assert disk.kubectl("get", "pvc", "data", "--no-headers").split()[1] == "Terminating"
    assert (directory / "file").exists()
    disk.kubectl("delete", "pod", "reader")
    disk.kubectl("wait", "--for=delete", "pvc/data", "--timeout=120s")
    disk.kubectl("wait", "--for=delete", f"pv/{volume['metadata']['name']}", "--timeout=120s")
    assert not directory.exists()


@pytest.mark.docker
def test_a_container_of_docker_finds_what_the_one_before_wrote(docker_disk):
    """With the default class, and read-only the second time."""
    disk = docker_disk
    applied(disk, "PersistentVolumeClaim", "data", spec=CLAIM)
    disk.create("writer", disk.container("echo kept > /v/file"), volumes=[disk.claimed("data")], restartPolicy="Never")
    disk.until_phase("writer", "Succeeded")
    claimed = {"name": "data", "persistentVolumeClaim": {"claimName": "data", "readOnly": True}}
    reader = disk.container("cat /v/file; touch /v/more || echo refused")
    disk.create("reader", reader, volumes=[claimed], restartPolicy="Never")
    disk.until_phase("reader", "Succeeded")
    assert [line for line in disk.logs("reader").splitlines() if "touch" not in line] == ["kept", "refused"]


def test_a_stateful_set_keeps_its_data(disk):
    """The pod of the same number has what the one before wrote, after deletion and after scaling to none."""
    template = {
        "metadata": {"labels": {"app": "db"}},
        "spec": {
            "terminationGracePeriodSeconds": 0,
            "containers": [disk.container("echo start >> /v/starts; wc -l < /v/starts; sleep 600 & wait")],
        },
    }
    spec = {
        "serviceName": "db", "replicas": 1, "selector": {"matchLabels": {"app": "db"}}, "template": template,
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": disk.asked}],
    }  # fmt: skip
    applied(disk, "StatefulSet", "db", "apps/v1", spec=spec)

    def starts(number):
        disk.until(lambda: disk.logs("db-0").split() == [number])

    starts("1")
    disk.kubectl("delete", "pod", "db-0")
    starts("2")
    disk.kubectl("scale", "statefulset", "db", "--replicas=0")
    disk.kubectl("wait", "--for=delete", "pod/db-0", "--timeout=120s")
    assert claim_of(disk, "data-db-0")["status"]["phase"] == "Bound"
    disk.kubectl("scale", "statefulset", "db", "--replicas=1")
    starts("3")


@pytest.mark.loop
def test_a_volume_grows_and_is_copied_while_a_pod_uses_it(disk):
    """On `windlass.dev/loop`: what the next pod sees of its size, and a claim that starts with a snapshot."""
    name = f"{disk.namespace}-loop"
    applied(disk, "StorageClass", name, "storage.k8s.io/v1", provisioner="windlass.dev/loop", allowVolumeExpansion=True)
    applied(disk, "VolumeSnapshotClass", name, SNAPSHOTS, driver="windlass.dev/loop", deletionPolicy="Delete")
    asked = {**CLAIM, "storageClassName": name}
    applied(disk, "PersistentVolumeClaim", "data", spec=asked)
    writer = disk.container(
        "test -e /v/file || echo kept > /v/file; df -k /v | tail -n 1 | awk '{print $2}'; sleep 600 & wait"
    )

    def size():
        """Run the pod, and return how many KiB its volume has."""
        disk.create("writer", writer, volumes=[disk.claimed("data")], terminationGracePeriodSeconds=1)
        disk.until(lambda: disk.logs("writer").split())
        return int(disk.logs("writer").split()[0])

    assert size() < 17_000
    source = {"persistentVolumeClaimName": "data"}
    applied(disk, "VolumeSnapshot", "snap", SNAPSHOTS, spec={"source": source, "volumeSnapshotClassName": name})
    disk.kubectl("wait", "--for=jsonpath={.status.readyToUse}=true", "volumesnapshot/snap", "--timeout=120s")
    larger = {**asked, "resources": {"requests": {"storage": "64Mi"}}}
    applied(disk, "PersistentVolumeClaim", "data", spec=larger)
    disk.until(
        lambda: (
            disk.cluster.get("pv", claim_of(disk, "data")["spec"]["volumeName"])["spec"]["capacity"]
            == {"storage": "64Mi"}
        )
    )
    disk.kubectl("delete", "pod", "writer")
    assert size() > 50_000
    disk.until(lambda: claim_of(disk, "data")["status"]["capacity"] == {"storage": "64Mi"})
    origin = {"apiGroup": "snapshot.storage.k8s.io", "kind": "VolumeSnapshot", "name": "snap"}
    applied(disk, "PersistentVolumeClaim", "restored", spec={**asked, "dataSource": origin})
    disk.create("reader", disk.container("cat /v/file"), volumes=[disk.claimed("restored")], restartPolicy="Never")
    disk.until_phase("reader", "Succeeded")
    assert disk.logs("reader").split() == ["kept"]
    disk.kubectl("delete", "volumesnapshot", "snap")
    disk.kubectl("delete", "storageclass,volumesnapshotclass", name)


def test_a_clone_of_a_busy_directory_shows_one_moment(disk):
    """The writer appends to 200 files in turn, so at any moment their lengths differ by at most one line."""
    applied(disk, "PersistentVolumeClaim", "data", spec=disk.asked)
    writer = disk.container("while true; do for n in $(seq 200); do echo x >> /v/$n; done; echo round; done")
    disk.create("writer", writer, volumes=[disk.claimed("data")], terminationGracePeriodSeconds=0)
    disk.until(lambda: disk.logs("writer"))
    origin = {"kind": "PersistentVolumeClaim", "name": "data"}
    applied(disk, "PersistentVolumeClaim", "clone", spec={**disk.asked, "dataSource": origin})
    disk.create("reader", disk.container("true"), volumes=[disk.claimed("clone")], restartPolicy="Never")
    disk.until_phase("reader", "Succeeded")
    _, directory = volume_of(disk, "clone")
    lines = [(directory / str(number)).read_text().count("x") for number in range(1, 201)]
    assert lines == sorted(lines, reverse=True)
    assert lines[0] - lines[-1] <= 1
