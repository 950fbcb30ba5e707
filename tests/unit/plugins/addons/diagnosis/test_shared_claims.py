"""A pod that matches a node, but cannot get its claim's volume there."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from windlass_diagnosis.checks import scheduling
from windlass_kinds.objects.volumes import SELECTED_NODE

MESSAGE = (
    "0/2 nodes are available: 1 node(s) didn't find available persistent volumes to bind, "
    "1 node(s) didn't match Pod's node affinity/selector."
)
POD = {
    "metadata": {"name": "web", "namespace": "shop"},
    "spec": {"nodeSelector": {"zone": "b"}, "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "c"}}]},
    "status": {"conditions": [{"type": "PodScheduled", "reason": "Unschedulable", "message": MESSAGE}]},
}


@pytest.mark.parametrize(
    ("annotations", "spec", "reasons"),
    [
        ({SELECTED_NODE: "node1"}, {}, []),
        ({}, {"volumeName": "v"}, []),
        ({}, {}, ["Unschedulable"]),
    ],
)
async def test_selector_is_not_blamed(annotations, spec, reasons, monkeypatch):
    monkeypatch.setattr(scheduling, "has_lost_volume", AsyncMock(return_value=False))
    claim = {
        "metadata": {"name": "c", "annotations": annotations},
        "spec": spec,
        "status": {"phase": "Bound" if spec else "Pending"},
    }
    cluster = SimpleNamespace(age=lambda _: 60, get=AsyncMock(return_value=claim))
    assert [problem.reason for problem in await scheduling.unscheduled(POD, [], cluster)] == reasons
