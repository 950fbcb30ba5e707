"""Each entry of a long list is compared a few times, and not with every other."""

import pytest

from windlass.apimachinery.field_errors import forbidden
from windlass.apimachinery.patches.strategic import apply_strategic_patch
from windlass.registry.generic import ratcheting
from windlass_kinds.apps.v1.deployment import DeploymentBehaviour
from windlass_kinds.core.v1.placement.validation import validate_affinity
from windlass_kinds.core.v1.pods.pod import Pod
from windlass_kinds.core.v1.pods.portability.spec import validate_portability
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


def names(text, prefix="key"):
    return [text(f"{prefix}-{number}") for number in range(SIZE)]


def fields(errors):
    return [error.field for error in errors]


def test_allowed_topologies(counted, served):
    terms = [{"matchLabelExpressions": [{"key": counted("zone"), "values": [zone]}]} for zone in names(counted)]
    all_racks = {"matchLabelExpressions": [{"key": "rack", "values": [*names(counted), "key-0"]}]}
    storage_class = {"provisioner": "example.com/disk", "allowedTopologies": [all_racks, *terms, terms[0], {}]}
    errors = served("storage.k8s.io/v1", "StorageClass").strategy.validate(storage_class)
    assert counted.comparisons < 5 * SIZE
    assert fields(errors) == [
        f"allowedTopologies[0].matchLabelExpressions[0].values[{SIZE}]",
        f"allowedTopologies[{SIZE + 1}]",
        f"allowedTopologies[{SIZE + 2}]",
    ]


def test_topology_keys_of_a_csi_node(counted, served):
    driver = {"name": "disk.example.com", "nodeID": "a", "topologyKeys": [*names(counted), "key-0"]}
    errors = served("storage.k8s.io/v1", "CSINode").strategy.validate({"spec": {"drivers": [driver]}})
    assert counted.comparisons < 5 * SIZE
    assert fields(errors) == [f"spec.drivers[0].topologyKeys[{SIZE}]"]


def test_mismatch_label_keys(counted):
    keys = {"matchLabelKeys": names(counted), "mismatchLabelKeys": [*names(counted, "other"), "key-7"]}
    term = {"topologyKey": "zone", "labelSelector": {}, **keys}
    errors = validate_affinity({"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}, "affinity")
    assert counted.comparisons < 5 * SIZE
    assert [field.rpartition(".")[2] for field in fields(errors)] == ["matchLabelKeys[7]"]


def test_match_label_keys_in_the_selector(counted):
    expressions = [{"key": key, "operator": "Exists"} for key in names(counted)]
    selector = {"matchLabels": {"key-7": "a"}, "matchExpressions": expressions}
    spec = {"topologySpreadConstraints": [{"labelSelector": selector, "matchLabelKeys": names(counted)}]}
    assert fields(validate_portability(spec, "spec")) == ["spec.topologySpreadConstraints[0].matchLabelKeys[7]"]
    assert counted.comparisons < 5 * SIZE


def test_volume_devices(counted):
    spec = {"containers": [{"volumeDevices": [{"name": name} for name in (*names(counted), "key-0")]}]}
    assert fields(validate_portability(spec, "spec")) == [f"spec.containers[0].volumeDevices[{SIZE}].name"]
    assert counted.comparisons < 5 * SIZE


def test_inherited_errors(counted, served, monkeypatch):
    """The errors differ only in the values that they forbid."""

    def with_errors(items):
        errors = [forbidden(f"items[{index}]", "") for index in range(len(items))]
        return {"items": [{"names": [name]} for name in items]}, errors

    old, stored_errors = with_errors(names(counted))
    new, errors = with_errors([*reversed(names(counted)), "added"])
    monkeypatch.setattr(ratcheting, "_stored_errors", lambda _kind, stored: (stored, stored_errors))
    assert ratcheting.new_errors(None, served("v1", "Pod").kind, new, old, errors) == errors[-1:]
    assert counted.comparisons < 5 * SIZE
