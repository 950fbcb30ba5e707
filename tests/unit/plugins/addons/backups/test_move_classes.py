"""Moves between a local and a remote StorageClass."""

import json

import pytest

from tests.support.move_states import Namespace, outcome
from windlass_backups.moves.objects import REQUIRED, placement_pod
from windlass_kinds.objects.local_storage import NEEDS_LOCAL


def moving(phase, class_name, **spec):
    """The claim is remote if it moves to `standard`, and otherwise local."""
    state = Namespace(phase, storageClassName=class_name, **spec)
    for name, provisioner in (("standard", "windlass.dev/hostpath"), ("nas", "windlass.dev/remote")):
        state.classes[name] = {"metadata": {"name": name}, "provisioner": provisioner}
    state.claims["data"]["spec"]["accessModes"] = ["ReadWriteMany"]
    if class_name == "standard":
        del state.volumes["old"]["spec"]["nodeAffinity"]
        state.move.get("status", {}).pop("sourceNode", None)
    return state


def begun(state):
    """Return the node that is known at the start, and the claims that move."""
    (write,) = state.plan()
    status = write.obj["status"]
    return status.get("node"), [entry["claimName"] for entry in status["volumes"]]


@pytest.mark.parametrize(
    ("class_name", "spec", "expected"),
    [
        ("nas", {}, ("source", ["data"])),
        ("nas", {"nodeName": "source"}, ("source", ["data"])),
        ("nas", {"nodeName": "target"}, (None, ["data", "log"])),
        ("nas", {"fromBackup": True}, (None, ["data", "log"])),
        ("standard", {}, ("source", ["data"])),
        ("standard", {"fromBackup": True}, ("source", ["data"])),
    ],
)
def test_other_claims_move_only_if_the_pods_leave_their_node(class_name, spec, expected):
    state = moving("Pending", class_name, **spec)
    state.add_claim("log")
    state.add_workload("db", "data", "log")
    for name in ("data", "log"):
        state.add_backup(name, "Succeeded", claim_name=name)
    assert begun(state) == expected


@pytest.mark.parametrize(("nodes", "chosen"), [(["target"], "target"), (["source", "target"], None), ([], None)])
def test_a_remote_claim_becomes_local_where_its_pods_run(nodes, chosen):
    state = moving("Pending", "standard")
    for node in nodes:
        state.add_pod(node, "data", nodeName=node)
    assert begun(state) == (chosen, ["data"])


def test_a_pod_does_not_get_volumes_on_two_nodes():
    state = moving("Pending", "standard", nodeName="target")
    state.add_claim("log")
    state.add_pod("db", "data", "log")
    assert outcome(state.plan()) == ("Failed", "PodIsPinned")


@pytest.mark.parametrize("phase", ["Pending", "Copying"])
def test_the_class_must_exist(phase):
    assert outcome(moving(phase, "other").plan()) == ("Failed", "NoStorageClass")


def test_the_class_must_differ_from_the_volumes():
    state = moving("Pending", "nas")
    state.claims["data"]["spec"]["storageClassName"] = "nas"
    assert outcome(state.plan()) == ("Preparing", "")
    state.volumes["old"]["spec"]["storageClassName"] = "nas"
    assert outcome(state.plan()) == ("Failed", "SameClass")


def test_a_claim_that_pins_its_pods_stays_local():
    state = moving("Pending", "nas")
    state.claims["data"]["metadata"]["annotations"][NEEDS_LOCAL] = "true"
    assert outcome(state.plan()) == ("Failed", "ClaimNotMovable")


def test_a_remote_volume_is_read_only_after_its_pods_have_stopped():
    assert outcome(moving("Preparing", "standard").plan()) == ("Stopping", "")


@pytest.mark.parametrize(("class_name", "mode"), [("nas", "ReadWriteMany"), ("standard", "ReadWriteOnce")])
def test_the_claim_is_replaced_once_the_new_volume_is_released(class_name, mode):
    state = moving("Copying", class_name)
    del state.volumes["new"]["spec"]["nodeAffinity"]
    state.add_backup("last", "Succeeded")
    state.add_restore("Succeeded")
    state.add_pod("holder", state.temporary["metadata"]["name"])
    assert outcome(state.plan()) == ("Copying", "Releasing")
    state.pods.clear()
    spec = json.loads(state.plan()[0].obj["status"]["volumes"][0]["newClaim"])["spec"]
    assert (spec["storageClassName"], spec["accessModes"]) == (class_name, [mode])


def test_a_single_writer_does_not_repel_its_own_placement_pod():
    state = moving("Preparing", "standard")
    term = {"labelSelector": {"matchLabels": {"app": "db"}}, "topologyKey": "kubernetes.io/os"}
    pod = state.add_pod("db", "data", affinity={"podAntiAffinity": {REQUIRED: [term]}})
    pod["metadata"]["labels"] = {"app": "db"}
    assert placement_pod(state.move, state.inventory)["spec"]["affinity"]["podAntiAffinity"] == {REQUIRED: []}
