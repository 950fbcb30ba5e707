"""Objects that 0.1.0 stored without the normal form stay usable, and their pods keep running."""

import json
from pathlib import Path

import pytest
import yaml

from tests.support import go_client
from windlass.apimachinery.protobuf import decode_object
from windlass.store.memory import MemoryStore
from windlass.testing.cluster import ClusterOptions, InProcessCluster
from windlass.testing.kinds import builtin_scheme
from windlass_hostagent.pods.plan import definition_hash
from windlass_hostagent.static.manifest import read_manifest

HERE = Path(__file__).parent
STORED = dict(map(json.loads, (HERE / "stored.jsonl").read_text().splitlines()))
MANIFESTS = yaml.safe_load((HERE / "manifests.yaml").read_text())
CONTROLLERS = ("deployment", "replicaset", "statefulset", "daemonset", "job")
DEPENDENTS = ("pods", "replicasets", "controllerrevisions")
SCHEME = builtin_scheme()


@pytest.fixture
def upgraded(tmp_path, monkeypatch):
    start = MemoryStore.start

    async def start_with_objects(store):
        await start(store)
        for key, obj in STORED.items():
            if await store.get(key) is None:
                await store.create(key, json.dumps(obj, separators=(",", ":")).encode())

    monkeypatch.setattr(MemoryStore, "start", start_with_objects)
    options = ClusterOptions(nodes=0, virtual_clock=True, controllers=CONTROLLERS, scheduler=False)
    with InProcessCluster(tmp_path, options) as cluster:
        yield cluster


def resource_of(obj):
    return SCHEME.by_kind(obj["apiVersion"], obj["kind"]).resource


def current(cluster, obj):
    return cluster.get(resource_of(obj).plural, obj["metadata"]["name"])


def identities(objects):
    """Return what changes in a rollout."""
    return {
        one["metadata"]["uid"]: (one["metadata"].get("deletionTimestamp"), one.get("spec", {}).get("replicas"))
        for one in objects
    }


def is_undisturbed(cluster):
    cluster.advance(10)
    before = [obj for key, obj in STORED.items() if key.split("/")[1] in DEPENDENTS]
    return identities(one for plural in DEPENDENTS for one in cluster.list(plural)) == identities(before)


def add_label(cluster, obj):
    patch = {"metadata": {"labels": {"new": "yes"}}}
    return cluster.run(lambda client: client.patch(resource_of(obj), obj["metadata"]["name"], patch, "default"))


def update_in_protobuf(cluster, obj):
    typed = decode_object(go_client.as_protobuf(current(cluster, obj)))
    typed["metadata"] |= {"resourceVersion": None, "labels": {**typed["metadata"].get("labels", {}), "new": "yes"}}
    return cluster.run(lambda client: client.update(resource_of(obj), typed))


@pytest.mark.parametrize("write", [add_label, update_in_protobuf])
def test_a_new_label_is_no_new_generation_and_no_rollout(upgraded, write):
    assert is_undisturbed(upgraded)
    for obj in STORED.values():
        if obj["kind"] != "Node":
            written = write(upgraded, obj)
            assert written["metadata"].get("generation") == obj["metadata"].get("generation"), obj["kind"]
            assert is_undisturbed(upgraded), obj["kind"]
    assert upgraded.get("services", "web")["spec"]["type"] == "ClusterIP"


def test_a_pods_spec_keeps_its_old_form_until_a_client_sends_it(upgraded):
    stored = upgraded.get("pods", "alone")
    assert add_label(upgraded, stored)["spec"] == stored["spec"]
    assert update_in_protobuf(upgraded, stored)["spec"]["containers"][0]["livenessProbe"]["periodSeconds"] == 10


def test_the_same_manifests_cause_no_rollout_but_a_new_image_does(upgraded):
    workloads = [one for one in MANIFESTS if one["kind"] != "Pod"]  # a merge patch would drop what admission added
    upgraded.apply(*workloads)
    assert is_undisturbed(upgraded)
    upgraded.apply(*json.loads(json.dumps(workloads[:3]).replace("web:1", "web:2")))
    upgraded.advance(10)
    assert (len(upgraded.list("replicasets")), len(upgraded.list("controllerrevisions"))) == (3, 5)


def test_old_objects_can_be_deleted(upgraded):
    for manifest in MANIFESTS:
        plural, name = resource_of(manifest).plural, manifest["metadata"]["name"]
        upgraded.delete(plural, name)
        upgraded.wait_for(plural, name, lambda it: not it or it["metadata"].get("deletionTimestamp"))


def test_the_agent_recognizes_static_pods_and_containers():
    """The UID and the hash are those that 0.1.0 computes."""
    text = b"{apiVersion: v1, kind: Pod, metadata: {name: web}, spec: {containers: [{name: a, image: b, tty: false}]}}"
    pod = read_manifest("web.yaml", text, "n1")
    assert pod["metadata"]["uid"] == "d0cc8916-90b2-bb12-ccde-84d7c8b65809"
    assert definition_hash(pod["spec"]["containers"][0]) == "3554d2b8a1e34099"
