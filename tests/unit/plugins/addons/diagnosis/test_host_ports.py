"""A Service whose host port something else has."""

from unittest.mock import AsyncMock, Mock

import pytest

from windlass_diagnosis.checks.services import examine


@pytest.mark.parametrize(
    "service",
    [
        {"metadata": {"annotations": {"windlass.dev/host-address": "127.0.0.1"}}, "spec": {}},
        {"metadata": {}, "spec": {"type": "NodePort"}},
        {
            "metadata": {},
            "spec": {"type": "LoadBalancer"},
            "status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}},
        },
    ],
    ids=["host address", "node port", "load balancer"],
)
@pytest.mark.parametrize(("seconds", "reasons"), [(10, ["HostPortNotServed"]), (1000, [])])
async def test_a_recent_conflict_is_reported(service, seconds, reasons):
    event = {"reason": "PortInUse", "message": "tcp port 80 is not served", "lastTimestamp": "2026-01-01T00:00:00Z"}
    cluster = Mock(
        firewalls=None, warnings=AsyncMock(return_value=[event]), seconds_since=lambda _: seconds, age=lambda _: 0
    )
    assert [problem.reason async for problem in examine(service, cluster)] == reasons
