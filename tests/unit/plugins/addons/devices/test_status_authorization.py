"""The permissions for the parts of a claim's status."""

from types import SimpleNamespace

import pytest

from windlass import AdmissionRequest, DriverContext
from windlass.errors import InvalidError
from windlass.plugin.interfaces.authn import Decision, UserInfo
from windlass_devices.claims.authorization import POD_NAME
from windlass_devices.claims.plugin import register_admission_plugins
from windlass_devices.claims.references import only_node

DEVICE = {"driver": "d", "pool": "p", "device": "a"}
ALLOCATED = {"allocation": {"devices": {"results": [DEVICE]}, "nodeSelector": {"nodeSelectorTerms": [only_node("n")]}}}
REPORTED = ALLOCATED | {"devices": [DEVICE]}
(REGISTRATION,) = register_admission_plugins()


@pytest.mark.parametrize(
    ("old", "new", "node_name", "sufficient", "insufficient"),
    [
        ({}, ALLOCATED, "n", "update binding/", "arbitrary-node:update driver/d"),
        (REPORTED, {}, "n", "update binding/", "arbitrary-node:update driver/d"),
        (ALLOCATED, REPORTED, "n", "associated-node:patch driver/d", "associated-node:patch driver/other"),
        (REPORTED, ALLOCATED, "far", "arbitrary-node:update driver/d", "associated-node:update driver/d"),
    ],
)
def test_each_part_needs_its_permission(old, new, node_name, sufficient, insufficient):
    plugin = REGISTRATION.build(DriverContext())

    def write(permission):
        request = AdmissionRequest(
            *("UPDATE", "resource.k8s.io", "v1", "ResourceClaim", "resourceclaims", "status", "default", "c"),
            obj={"status": new},
            old={"status": old},
            user=UserInfo("system:serviceaccount:drivers:d", extra={POD_NAME: ["driver"]}),
            dry_run=False,
            reader=SimpleNamespace(get=lambda *_: {"spec": {"nodeName": node_name}}),
            warnings=[],
            authorize=lambda wanted: Decision(f"{wanted.verb} {wanted.subresource}/{wanted.name}" == permission),
        )
        plugin.validate(request)

    assert plugin.validates == ("resourceclaims.resource.k8s.io/status",)
    write(sufficient)
    with pytest.raises(InvalidError, match="needs the verb"):
        write(insufficient)
