"""Who may change the grant of a ReadWriteOnce volume."""

from types import SimpleNamespace

import pytest

from windlass import ForbiddenError
from windlass_admission.node_volumes import check_volume
from windlass_kinds.objects.volumes import GRANTED_TO, MADE_BY_NODE, OUT_OF_SERVICE, needs_grant

TAINTED = {"spec": {"taints": [{"key": OUT_OF_SERVICE}]}}
READY = {"status": {"conditions": [{"type": "Ready", "status": "True"}]}}
NODES = {"me": READY, "live": READY, "lost": {"spec": {}}, "fenced": TAINTED, "back": TAINTED | READY}


def volume(holder, **spec):
    annotations = {GRANTED_TO: holder, MADE_BY_NODE: "me"}
    return {"metadata": {"annotations": annotations}, "spec": {"claimRef": {"namespace": "ns", "name": "data"}, **spec}}


def write(old, new, node="me", **phases):
    volumes = [{"persistentVolumeClaim": {"claimName": "data"}}]
    pods = [{"spec": {"nodeName": at, "volumes": volumes}, "status": {"phase": phase}} for at, phase in phases.items()]
    pods.append({"spec": {"nodeName": node}, "status": {"phase": "Running"}})
    reader = SimpleNamespace(get=lambda _resource, _namespace, name: NODES.get(name), list=lambda *_: pods)
    check_volume(SimpleNamespace(name="pv", obj=new, old=old, reader=reader), node)


@pytest.mark.parametrize("holder", ["", "fenced", "deleted"])
def test_a_free_volume_is_taken_only_for_a_pod(holder):
    write(volume(holder), volume("me"), me="Pending", live="Pending", fenced="Running", deleted="Running")
    with pytest.raises(ForbiddenError, match="no pod on node me"):
        write(volume(holder), volume("me"), live="Pending")


@pytest.mark.parametrize("holder", ["live", "lost", "back"])
def test_a_node_that_may_write_keeps_its_volume(holder):
    with pytest.raises(ForbiddenError, match="has not released"):
        write(volume(holder), volume("me"), me="Running")
    with pytest.raises(ForbiddenError, match="release its own"):
        write(volume(holder), volume(""), me="Running")
    with pytest.raises(ForbiddenError, match="still uses"):
        write(volume(""), volume("me"), me="Pending", **{holder: "Running"})
    write(volume(""), volume("me"), me="Running", **{holder: "Running"})


@pytest.mark.parametrize("node", ["fenced", "back", "deleted"])
def test_a_node_that_is_out_of_service_may_only_release(node):
    write(volume(node), volume(""), node)
    with pytest.raises(ForbiddenError, match="out of service"):
        write(volume(""), volume(node), node, **{node: "Running"})


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (None, volume("me")),
        (volume("me"), volume("live")),
        (volume(""), volume("me", mountOptions=["suid"])),
        (volume(""), volume("me") | {"metadata": {"annotations": {GRANTED_TO: "me"}}}),
        (volume(""), volume("me") | {"metadata": volume("me")["metadata"] | {"labels": {"a": "b"}}}),
        (volume("live"), volume("live", accessModes=["ReadWriteMany"])),
    ],
)
def test_other_changes_are_rejected(old, new):
    with pytest.raises(ForbiddenError):
        write(old, new, me="Pending")


@pytest.mark.parametrize(
    ("key", "values", "expected"),
    [("kubernetes.io/hostname", ["a"], False), ("kubernetes.io/hostname", ["a", "b"], True), ("zone", ["a"], True)],
)
def test_only_a_volume_that_several_nodes_reach_needs_a_grant(key, values, expected):
    term = {"matchExpressions": [{"key": key, "operator": "In", "values": values}]}
    assert needs_grant(volume("", nodeAffinity={"required": {"nodeSelectorTerms": [term]}})) is expected
    assert not needs_grant(volume("", hostPath={"path": "/v"}))
