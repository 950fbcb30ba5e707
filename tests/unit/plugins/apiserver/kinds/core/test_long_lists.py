"""An update that reorders a long list compares each entry a few times, and not with every other."""

import pytest

from windlass.apimachinery.patches.strategic import apply_strategic_patch
from windlass_kinds.apps.v1.deployment import DeploymentBehaviour
from windlass_kinds.core.v1.pods.pod import Pod
from windlass_kinds.core.v1.pods.update_validation import validate_pod_spec_update

SIZE = 300


@pytest.fixture
def counted():
    class Counted(str):
        __slots__ = ()
        __hash__ = str.__hash__
        comparisons = 0

        def __eq__(self, other):
            Counted.comparisons += 1
            return str.__eq__(self, other)

    return Counted


def entries(text, key, **others):
    return [{key: text(number), **others} for number in range(SIZE)]


def test_strategic_merge(counted):
    live = {"spec": {"volumes": entries(counted, "name")}}
    order = entries(counted, "name")[::-1]
    patch = {"spec": {"$setElementOrder/volumes": order, "volumes": entries(counted, "name")[::-1]}}
    merged = apply_strategic_patch(Pod, live, patch)
    assert counted.comparisons < 20 * SIZE
    assert merged["spec"]["volumes"] == order


def test_tolerations(counted):
    old = {"tolerations": entries(counted, "key")}
    new = {"tolerations": entries(counted, "key", tolerationSeconds=5)[::-1]}
    assert validate_pod_spec_update(new, old, "spec") == []
    assert counted.comparisons < 5 * SIZE
    new["tolerations"][0]["value"] = "changed"
    assert [error.field for error in validate_pod_spec_update(new, old, "spec")] == ["spec.tolerations"]


def on_host_network(**ports):
    containers = [{"name": name, "ports": listed} for name, listed in ports.items()]
    return {"spec": {"template": {"spec": {"hostNetwork": True, "containers": containers}}}}


def test_stored_host_ports(counted):
    stored = entries(counted, "name", containerPort=80, hostPort=80)
    kept = entries(counted, "name", containerPort=80)[::-1]
    moved = [{"name": "0", "containerPort": 80}]
    DeploymentBehaviour().drop_disabled_fields(on_host_network(main=kept, other=moved), on_host_network(main=stored))
    assert counted.comparisons < 5 * SIZE
    assert kept == stored[::-1]
    assert "hostPort" not in moved[0]
