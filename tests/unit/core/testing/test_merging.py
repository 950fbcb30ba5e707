"""What the test cluster's second `apply` does to an object."""

from windlass.apimachinery.patches.patch import apply_merge_patch
from windlass.testing.cluster.merging import patch_for

MAIN = {"name": "main", "image": "web:1", "ports": [{"containerPort": 53}, {"containerPort": 53, "protocol": "UDP"}]}
PORTS = [{"containerPort": 53, "protocol": "TCP"}, {"containerPort": 53, "protocol": "UDP"}]
ADMITTED = {**MAIN, "ports": PORTS, "volumeMounts": [{"name": "token", "mountPath": "/token"}]}
INJECTED = {"name": "proxy", "image": "proxy:1"}


def pod(*containers):
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"}, "spec": {"containers": [*containers]}}


def applied(previous, wanted, current):
    return apply_merge_patch(current, patch_for(previous, wanted, current))


def test_the_same_manifest_changes_nothing():
    current = pod(INJECTED, ADMITTED)
    assert applied(pod(MAIN), pod(MAIN), current) == current
    assert applied({}, pod(MAIN), current) == current


def test_only_what_the_manifest_had_is_changed_or_removed():
    previous = pod({**MAIN, "args": ["a"]}, {"name": "old"})
    current = pod({**ADMITTED, "args": ["a"]}, {"name": "old"}, INJECTED)
    assert applied(previous, pod({**MAIN, "image": "web:2"}), current) == pod({**ADMITTED, "image": "web:2"}, INJECTED)
