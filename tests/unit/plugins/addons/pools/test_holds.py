"""What keeps a machine."""

import pytest

from tests.support.machine_pools import local_volume
from tests.support.pods import build_pod, ready_condition
from windlass.apimachinery.names import COMPOSE_PROJECT_LABEL
from windlass_kinds.objects.kept_files import (
    DISCARDED_PREFIX,
    KEPT_FILES,
    KEPT_FILES_FEATURE,
    ReportedLayer,
    encode_layers,
)
from windlass_kinds.objects.volumes import UNSENT_PREFIX
from windlass_pools.holds import Contents

CLAIM_VOLUME = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
FETCHED = {"windlass.dev/run-fetched": "{}"}
SAFE = {"cluster-autoscaler.kubernetes.io/safe-to-evict": "true"}
SAFE_VOLUMES = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"
SCRATCH = {"name": "scratch", "emptyDir": {}}
LOGS = {"name": "logs", "hostPath": {"path": "/var/log"}}
LAYER = ReportedLayer("web-1", "default/r1", "id", "uid", "2030-01-01T00:00:00Z")
KEPT = {KEPT_FILES: encode_layers([LAYER])}
COMPOSE = {"labels": {COMPOSE_PROJECT_LABEL: "shop"}, "annotations": {"compose.windlass.dev/revision": "r1", **SAFE}}


def node(*, is_ready=True, labels=None, annotations=None):
    metadata = {"name": "m", "labels": {"zone": "a", "csi/node": "m", **(labels or {})}, "annotations": annotations}
    return {"metadata": metadata, "status": {"conditions": [ready_condition(is_ready)]}}


def pod(owner="ReplicaSet", *, phase="Running", is_deleted=False, namespace="default", **fields):
    metadata = {"ownerReferences": [{"kind": owner, "controller": True}] if owner else []}
    if is_deleted:
        metadata["deletionTimestamp"] = "2030-01-01T00:00:00Z"
    return build_pod("p", namespace=namespace, metadata=metadata, spec={}, status={"phase": phase}, **fields)


def claim(**status):
    metadata = {"name": "data", "namespace": "default", "uid": "1", "labels": {"windlass.dev/run": "train"}}
    return {"metadata": metadata, "status": status}


def tied_to(key, value, source="csi"):
    terms = [{"matchExpressions": [{"key": key, "operator": "In", "values": [value]}]}]
    spec = {source: {}, "nodeAffinity": {"required": {"nodeSelectorTerms": terms}}}
    return {"metadata": {"name": "v"}, "spec": spec, "status": {"phase": "Released"}}


def budget(allowed, app="web", namespace="default"):
    spec = {"selector": {"matchLabels": {"app": app}}}
    return {"metadata": {"name": "b", "namespace": namespace}, "spec": spec, "status": {"disruptionsAllowed": allowed}}


def contents(job=None, **given):
    nothing = {"node": node(), "pods": [], "volumes": [], "claims": [], "budgets": []}
    return Contents(name="m", find_job=lambda _namespace, _name: job, **(nothing | given))


def unsent_on(name):
    return claim(conditions=[{"type": UNSENT_PREFIX + name, "status": "True"}])


@pytest.mark.parametrize(
    ("given", "reason"),
    [
        ({"node": node(annotations={"pools.windlass.dev/keep": "true"})}, "annotation"),
        ({"node": node(labels={"node-role.kubernetes.io/control-plane": ""})}, "control plane"),
        ({"pods": [pod(owner="")]}, "no controller"),
        ({"pods": [pod("Job", restartPolicy="Never")]}, "has not finished"),
        ({"pods": [pod(volumes=[SCRATCH])]}, "emptyDir or hostPath volume scratch"),
        ({"pods": [pod(volumes=[LOGS])]}, "hostPath volume logs"),
        ({"pods": [pod(volumes=[SCRATCH, LOGS], annotations={SAFE_VOLUMES: "scratch"})]}, "volume logs"),
        ({"pods": [pod(namespace="kube-system")], "budgets": [budget(1)]}, "system pod"),
        ({"node": node(annotations={"cluster-autoscaler.kubernetes.io/scale-down-disabled": "true"})}, "annotation"),
        ({"pods": [pod(labels={"app": "web"}, annotations=SAFE)], "budgets": [budget(0)]}, "disruption budget"),
        (
            {"pods": [pod("Job", restartPolicy="Never", labels={"windlass.dev/run": "train"}, annotations=SAFE)]},
            "has not finished",
        ),
        ({"pods": [pod(volumes=[CLAIM_VOLUME], annotations=SAFE)], "volumes": [local_volume("m")]}, "volume data"),
        ({"node": node(annotations=KEPT)}, "Compose service in namespace default"),
        ({"node": node(annotations=KEPT), "pods": [pod(**COMPOSE)]}, "Compose service"),
        ({"pods": [pod(annotations={"cluster-autoscaler.kubernetes.io/safe-to-evict": "false"})]}, "safe-to-evict"),
        ({"pods": [pod(labels={"app": "web"})], "budgets": [budget(0)]}, "disruption budget"),
        ({"pods": [pod(is_deleted=True)]}, "terminating"),
        ({"pods": [pod(is_deleted=True, volumes=[CLAIM_VOLUME])], "node": node(is_ready=False)}, "terminating"),
        ({"pods": [pod()], "node": node(is_ready=False)}, "not ready"),
        ({"claims": [unsent_on("m")]}, "not uploaded"),
        ({"volumes": [local_volume("m")]}, "volume data of claim default/data"),
        ({"volumes": [local_volume("m")], "node": None}, "volume data"),
        ({"volumes": [tied_to("csi/node", "m")]}, "volume v"),
        ({"volumes": [tied_to("zone", "a", "local")]}, "volume v"),
    ],
)
def test_this_keeps_a_machine(given, reason):
    assert reason in contents(**given).hold()


@pytest.mark.parametrize(
    "given",
    [
        {"pods": [pod("DaemonSet", volumes=[{"hostPath": {}}])]},
        {"pods": [pod(owner="", phase="Succeeded")]},
        {"pods": [pod(is_deleted=True)], "node": node(is_ready=False)},
        {"node": node(annotations=KEPT | {f"{DISCARDED_PREFIX}default": LAYER.key})},
        {"node": node(annotations=KEPT), "pods": [pod("DaemonSet", **COMPOSE)]},
        {"claims": [unsent_on("other")]},
        {"volumes": [local_volume("other")]},
        {"volumes": [tied_to("zone", "a")]},
        {"volumes": [tied_to("csi/node", "m") | {"status": {"phase": "Available"}}]},
    ],
)
def test_this_can_be_deleted_with_a_machine(given):
    assert contents(**given).remains() == ""


def test_a_pod_that_can_move_allows_a_drain_but_no_deletion():
    found = contents(pods=[pod(labels={"app": "web"})], budgets=[budget(1), budget(0, "other")])
    assert (found.hold(), found.remains()) == ("", "pod default/p is still on it")


@pytest.mark.parametrize(
    "movable",
    [
        pod(volumes=[{"name": "shm", "emptyDir": {"medium": "Memory"}}]),
        pod(volumes=[SCRATCH, LOGS], annotations={SAFE_VOLUMES: "scratch, logs"}),
        pod(volumes=[SCRATCH, LOGS], annotations=SAFE),
        pod(owner="", annotations=SAFE),
        pod("Job", restartPolicy="Never", annotations=SAFE),
        pod(namespace="kube-system", annotations=SAFE),
        pod(namespace="kube-system", labels={"app": "web"}),
    ],
)
def test_a_pod_that_cluster_autoscaler_would_evict_keeps_no_machine(movable):
    assert contents(pods=[movable], budgets=[budget(1, namespace="kube-system")]).hold() == ""


@pytest.mark.parametrize(("features", "is_kept"), [([KEPT_FILES_FEATURE], True), ([], False)])
def test_files_of_compose_keep_a_machine_before_its_node_reports_them(features, is_kept):
    keeper = node()
    keeper["status"]["declaredFeatures"] = features
    assert bool(contents(node=keeper, pods=[pod(**COMPOSE)]).hold()) == is_kept
    assert contents(node=keeper, pods=[pod()]).hold() == ""


def test_a_finished_pod_that_waits_for_its_uploads_keeps_a_machine(monkeypatch):
    monkeypatch.setattr("windlass_pools.holds.awaited_uploads", lambda _pod: "2 files")
    assert "uploaded" in contents(pods=[pod(phase="Succeeded")]).hold()


@pytest.mark.parametrize(
    ("annotations", "condition", "policy", "is_dispensable"),
    [
        (FETCHED, "Complete", "Delete", True),
        (FETCHED, "Failed", "Delete", True),
        ({}, "Complete", "Delete", False),
        (FETCHED | {"windlass.dev/run-keep": "1"}, "Complete", "Delete", False),
        (FETCHED, "Suspended", "Delete", False),
        (FETCHED, "Complete", "Retain", False),
    ],
)
def test_only_the_volume_of_a_fetched_run_is_given_up(annotations, condition, policy, is_dispensable):
    job = {"metadata": {"annotations": annotations}, "status": {"conditions": [{"type": condition, "status": "True"}]}}
    volume = local_volume("m", claimRef={"uid": "1"}, persistentVolumeReclaimPolicy=policy)
    found = contents(job, volumes=[volume], claims=[claim()])
    assert (not found.hold(), bool(found.fetched_claims())) == (is_dispensable, is_dispensable)


def test_a_fetched_run_does_not_give_up_the_volume_of_another_claim():
    job = {"metadata": {"annotations": FETCHED}, "status": {"conditions": [{"type": "Complete", "status": "True"}]}}
    volume = local_volume("m", claimRef={"uid": "2"}, persistentVolumeReclaimPolicy="Delete")
    assert "volume data" in contents(job, volumes=[volume], claims=[claim()]).hold()
