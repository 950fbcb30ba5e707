"""After an upgrade, applying unchanged files replaces no container. If this fails, tie the change to an `Edition`."""

import json
import lzma
from copy import deepcopy

import pytest

from tests.unit.plugins.addons.compose.upgrade.recording import HERE, apply_all, manifests_of
from windlass.store.memory import MemoryStore
from windlass.testing.cluster import ClusterOptions, InProcessCluster
from windlass_compose.markers import REVISION, SERVICE_LABEL
from windlass_compose.status import WORKLOADS
from windlass_compose.translation.inputs import Deployed
from windlass_compose.translation.storage.record import parse_record

RECORDINGS = {
    path.name.removesuffix(".json.xz"): json.loads(lzma.decompress(path.read_bytes()))
    for path in sorted(HERE.glob("*.json.xz"))
}


class Recorded:
    """A project as a release has left it."""

    def __init__(self, release, name, root):
        recording = RECORDINGS[release]
        project = deepcopy(recording["projects"][name])
        self.services = project["compose"]["services"]
        self._arguments = (name, project, root, recording["node"])
        objects = [obj for obj in recording["stored"].values() if obj["metadata"].get("namespace") == name]
        self._workloads = [obj for obj in objects if obj["kind"] in WORKLOADS]
        self._claims = {obj["metadata"]["name"]: obj for obj in objects if obj["kind"] == "PersistentVolumeClaim"}
        self._storage = next(
            (parse_record(obj) for obj in objects if obj["metadata"]["name"] == f"{name}--storage"), {}
        )

    def apply(self, *, is_posted=False, **facts):
        """Return the services that get another revision."""
        before = self._revisions()
        deployed = Deployed() if is_posted else Deployed(self._workloads, self._claims, self._storage)
        self._workloads = [obj for obj in manifests_of(*self._arguments, deployed, **facts) if obj["kind"] in WORKLOADS]
        return {service for service, _ in before.items() ^ self._revisions().items()}

    def labelled(self):
        """Return the services that have what 0.4.0 ignored."""
        return {obj["metadata"]["name"] for obj in self._workloads if "seLinuxOptions" in json.dumps(obj["spec"])}

    def _revisions(self):
        metadata = [obj["spec"]["template"]["metadata"] for obj in self._workloads]
        return {one["labels"][SERVICE_LABEL]: one["annotations"][REVISION] for one in metadata}


@pytest.mark.parametrize(
    ("release", "name"), [(release, name) for release, one in RECORDINGS.items() for name in one["projects"]]
)
def test_no_service_gets_another_revision(release, name, tmp_path):
    project = Recorded(release, name, tmp_path)
    assert project.apply(wants_spares=True) == set()
    assert project.apply() == set()


def test_only_new_and_edited_services_get_the_latest_edition_and_keep_it(tmp_path):
    project = Recorded("0.4.0", "process", tmp_path)
    project.services["new"] = dict(project.services["labelled"])
    project.services["follower"]["command"] = "edited"
    assert project.apply() == {"new", "follower"}
    assert project.labelled() == {"new", "follower"}
    assert project.apply() == set()


@pytest.mark.parametrize(
    ("name", "requested", "labelled"),
    [
        ("process", "follower", {"follower"}),
        ("process", "labelled", {"labelled", "follower"}),
        ("process", "*", {"labelled", "follower"}),
        ("networks", "guest", {"db"}),
    ],
)
def test_the_latest_edition_can_be_requested(name, requested, labelled, tmp_path):
    project = Recorded("0.4.0", name, tmp_path)
    project.apply(retranslated=[requested])
    assert project.labelled() == labelled
    assert project.apply() == set()


def test_a_posted_file_gets_the_latest_edition_which_replaces_only_labelled_services_once(tmp_path):
    project = Recorded("0.4.0", "process", tmp_path)
    assert project.apply(is_posted=True) == {"labelled", "follower"}
    assert project.labelled() == {"labelled", "follower"}
    assert project.apply(is_posted=True) == set()


@pytest.mark.long
@pytest.mark.parametrize("release", RECORDINGS)
def test_a_cluster_keeps_its_pods_and_templates(release, tmp_path, monkeypatch):
    stored = RECORDINGS[release]["stored"]
    start = MemoryStore.start
    stores = []

    async def start_with_objects(store):
        await start(store)
        stores.append(store)
        for key, obj in stored.items():
            if await store.get(key) is None:
                await store.create(key, json.dumps(obj, separators=(",", ":")).encode())

    def identities(objects):
        return {
            key: (obj["metadata"]["uid"], obj["metadata"].get("deletionTimestamp"), obj["spec"].get("template"))
            for key, obj in objects.items()
            if obj["kind"] in ("Pod", "ReplicaSet", "StatefulSet", "PersistentVolumeClaim", *WORKLOADS)
        }

    monkeypatch.setattr(MemoryStore, "start", start_with_objects)
    # A new simulated node would lack the recorded containers, as after a reboot.
    with InProcessCluster(tmp_path, ClusterOptions(nodes=0, virtual_clock=True)) as cluster:
        apply_all(cluster, RECORDINGS[release], tmp_path)
        cluster.advance(10)
        items = cluster.run(lambda _: stores[0].list("")).items
    after = {item.key: json.loads(item.value) for item in items if item.key.startswith(("core/", "apps/", "batch/"))}
    assert identities(after) == identities(stored)
