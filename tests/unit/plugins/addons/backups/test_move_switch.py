"""The last phase of a move, which replaces the claim, and the objects that a move creates."""

import json

import pytest

from tests.support.move_states import NOW, Namespace, outcome, verbs
from tests.support.volume_moves import mounting
from windlass.clock import rfc3339
from windlass.plugin.node_workers import holder_pod_spec
from windlass_backups.moves import objects
from windlass_backups.moves.model import OLD_COPY, claim_names
from windlass_backups.moves.switch import CLAIM_PROTECTION
from windlass_backups.names import MOVED_FROM, TEMPORARY
from windlass_kinds.objects.volumes import BIND_COMPLETED, MADE_BY_NODE, SELECTED_NODE

DELETED = {"deletionTimestamp": rfc3339(NOW)}


@pytest.fixture
def state():
    """A move whose new volume is reserved, and whose old one is retained."""
    state = Namespace("Switching")
    state.entry["newClaim"] = json.dumps(objects.new_claim(state.claims["data"], "new", "target"))
    for name in ("new", "old"):
        (write,) = state.plan()
        assert (write.verb, write.obj["metadata"]["name"]) == ("update", name)
        state.volumes[name] = write.obj
    return state


def test_both_volumes_are_protected_before_the_claim_is_deleted(state):
    new, old = state.volumes["new"], state.volumes["old"]
    assert (new["spec"]["claimRef"]["name"], new["spec"]["claimRef"].get("uid")) == ("data", None)
    assert (old["spec"]["persistentVolumeReclaimPolicy"], old["metadata"]["annotations"]) == (
        "Retain",
        {OLD_COPY: "source"},
    )
    state.move["metadata"] |= DELETED  # it is too late to cancel
    assert [(write.verb, write.obj) for write in state.plan()] == [("delete", state.claims["data"])]


@pytest.mark.parametrize(
    "lose",
    [
        lambda volumes: volumes.pop("new"),
        lambda volumes: volumes["new"]["metadata"].update(DELETED),
        lambda volumes: volumes["new"]["status"].update(phase="Released"),
    ],
)
def test_the_claim_stays_if_the_new_volume_is_lost(state, lose):
    lose(state.volumes)
    assert outcome(state.plan()) == ("Failed", "VolumeDeleted")


def test_the_switch_does_not_need_the_old_volume(state):
    del state.volumes["old"]
    assert verbs(state.plan()) == ["delete persistentvolumeclaims"]


def test_only_the_claims_unfinished_backups_are_deleted_with_it(state):
    state.add_backup("running", "Running")
    state.add_backup("finished", "Succeeded")
    state.add_backup("other", "Running", claim_name="other")
    state.add_backup("terminating", "Running")["metadata"] |= DELETED
    assert [write.obj["metadata"]["name"] for write in state.plan()] == ["running", "data"]


def test_a_terminating_claim_is_released_only_after_its_pods(state):
    claim = state.claims["data"]
    claim["metadata"] |= DELETED | {"finalizers": [CLAIM_PROTECTION, "example.com/other"]}
    state.add_pod("replacement", "data", is_gated=True)
    state.add_pod("late", "data")
    assert [(write.verb, write.obj["metadata"]["name"]) for write in state.plan()] == [("evict", "late")]
    state.pods.pop()
    (write,) = state.plan()
    assert write.obj["metadata"]["finalizers"] == ["example.com/other"]
    state.claims["data"] = write.obj
    assert outcome(state.plan()) == ("Switching", "Finalizers")


def test_a_move_succeeds_only_when_the_new_claim_is_bound_to_the_new_volume(state):
    del state.claims["data"]
    assert [(write.verb, write.obj) for write in state.plan()] == [("delete", state.temporary)]
    state.temporary["metadata"] |= DELETED
    (write,) = state.plan()
    assert (write.verb, write.obj["spec"]["volumeName"]) == ("create", "new")
    claim = state.add_claim("data", "another")
    claim["metadata"]["uid"] = "recreated"
    assert outcome(state.plan()) == ("Switching", "NameTaken")
    claim["spec"]["volumeName"] = "new"
    assert outcome(state.plan()) == ("Succeeded", "")
    claim["metadata"]["annotations"], claim["status"]["phase"] = {}, "Pending"
    assert outcome(state.plan()) == ("Switching", "Binding")
    del state.volumes["new"]
    assert outcome(state.plan()) == ("Failed", "VolumeDeleted")


def test_new_claims_copy_nothing_that_belongs_to_the_old_volume(state):
    claim = state.claims["data"]
    claim["metadata"] |= {"resourceVersion": "7", "labels": {"app": "db"}}
    claim["spec"]["dataSource"] = {"kind": "VolumeSnapshot", "name": "outdated"}
    assert BIND_COMPLETED in claim["metadata"]["annotations"]
    assert not {"volumeName", "dataSource"} & objects.temporary_claim(state.move, claim)["spec"].keys()
    assert objects.new_claim(claim, "new", "target")["metadata"] == {
        "name": "data",
        "namespace": "shop",
        "labels": {"app": "db"},
        "annotations": {SELECTED_NODE: "target", MOVED_FROM: "old"},
    }


def test_the_placement_pod_needs_what_the_remaining_pods_need(state):
    resources = {"requests": {"cpu": "1"}}
    ports = [{"containerPort": 80}, {"containerPort": 81, "hostPort": 8081}]
    for name in ("leaving", "db"):
        state.add_pod(name, "data", containers=[{"name": "main", "resources": resources, "ports": ports}])
    state.pods[0]["metadata"] |= DELETED
    (container,) = objects.placement_pod(state.move, state.inventory)["spec"]["containers"]
    assert container["resources"]["requests"]["cpu"] == "1000m"
    assert [port["hostPort"] for port in container["ports"]] == [8081]


def test_a_volume_without_a_node_does_not_restrict_the_placement():
    state = Namespace("Preparing", backupName="last")
    del state.move["status"]["sourceNode"]
    assert objects.placement_pod(state.move, state.inventory)["spec"]["affinity"] == {"nodeAffinity": {}}


def test_the_node_of_a_volume_is_the_only_one_that_fits_or_else_its_creator():
    state = Namespace("Pending")
    volume = state.volumes["old"]
    volume["metadata"]["annotations"] = {MADE_BY_NODE: "creator"}
    nodes = volume["spec"]["nodeAffinity"]["required"]["nodeSelectorTerms"][0]["matchExpressions"][0]
    for fitting, expected in ((["source"], "source"), (["source", "target"], ""), (["deleted"], "creator")):
        nodes["values"] = fitting
        assert state.inventory.node_of("data") == expected
    assert state.inventory.node_of("absent") == ""


def test_only_lasting_claims_of_the_same_node_and_application_move_together():
    state = Namespace("Pending")
    for name in ("log", "of-holder", "of-stranger"):
        state.add_claim(name)
    state.add_claim("elsewhere", node="target")
    state.add_claim("temporary")["metadata"]["labels"] = {TEMPORARY: "true"}
    state.add_pod("db", "data", "log", "elsewhere", "temporary")
    state.add_pod("holder", "data", "of-holder", containers=holder_pod_spec("data")["containers"])
    state.add_workload("stranger", "of-stranger")
    assert state.inventory.group_of("data") == ["data", "log"]


def test_a_statefulset_without_pods_stands_for_the_replicas_of_the_claims():
    state = Namespace("Pending")
    workload = state.add_workload("db", volumes=[{"name": "scratch", "ephemeral": {}}])
    workload["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": name}} for name in ("data", "log")]
    (pod,) = state.inventory.templates_of(["data-db-1"])
    assert pod["spec"]["volumes"] == [
        {"persistentVolumeClaim": {"claimName": f"{name}-db-1"}} for name in ("data", "log")
    ]
    assert state.inventory.templates_of(["data-db-"]) == []
    workload["spec"]["template"]["spec"]["volumes"] = mounting("2")
    assert [claim_names(pod) for pod in state.inventory.templates_of(["2"])] == [{"2"}]
