"""The agent renews its certificate, and registers again when a restore has lost its Node."""

import asyncio
import base64
from unittest.mock import AsyncMock, Mock

import pytest

from tests.support.waiting import eventually
from windlass import ForbiddenError, NotFoundError, WindlassError
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.auth.revocation import revoked_message
from windlass.certificates import read_validity
from windlass.errors import UnauthorizedError
from windlass.testing.clock import FakeClock
from windlass_hostagent.node.certificate import NodeCertificate
from windlass_hostagent.node.network import address_problems
from windlass_hostagent.node.peers import previous_pod_cidrs, remember_pod_cidrs
from windlass_hostagent.node.registration import CHECK_SECONDS, RANGE_IN_USE, register_node, until_replaced
from windlass_hostlib.node_claims import CLAIM

NODE = {
    "metadata": {"name": "n1", "uid": "old"},
    "spec": {"podCIDRs": ["10.244.1.0/24"]},
    "status": {"nodeInfo": {"operatingSystem": "linux", "architecture": "amd64"}},
}


async def test_three_renewals_each_come_before_the_expiry(tmp_path):
    clock, left = FakeClock(), []
    authority = CertificateAuthority(tmp_path, clock, lifetime_seconds=60)
    path, _ = authority.issue("node-n1", CertificateRequest("system:node:n1"))
    (kubeconfig := tmp_path / "k").write_bytes(b"client-certificate-data: " + base64.b64encode(path.read_bytes()))

    class Api:
        async def create(self, _resource, body):
            left.append((read_validity(path).expires - clock.now()).total_seconds())
            renewed = authority.renew(base64.b64decode(body["spec"]["certificate"]))
            return {"status": {"certificate": base64.b64encode(renewed).decode()}}

    task = asyncio.create_task(NodeCertificate(Api(), path, kubeconfig, clock).run())
    for count in (1, 2, 3):
        due, previous = read_validity(path).renewal, path.read_bytes()
        await clock.advance((due - clock.now()).total_seconds())
        await eventually(lambda previous=previous: path.read_bytes() != previous)
        assert len(left) == count
        await eventually(clock.sleepers)
    task.cancel()
    assert left == [20, 20, 20]
    assert kubeconfig.read_bytes().endswith(base64.b64encode(path.read_bytes()))


class Restored:
    """An API server without the Node, which rejects the first requests to create it."""

    def __init__(self, *rejections):
        self.rejections, self.specs = list(rejections), []

    async def get(self, *_):
        raise NotFoundError("not found")

    async def create(self, _resource, node):
        self.specs.append(node["spec"].get("podCIDRs"))
        if self.rejections:
            raise ForbiddenError(self.rejections.pop(0))
        return {"metadata": {"uid": "new"}}


@pytest.mark.parametrize(
    ("rejections", "requested"), [((), [["10.244.1.0/24"]]), ((RANGE_IN_USE,), [["10.244.1.0/24"], None])]
)
async def test_a_lost_node_requests_its_range_again_and_restarts(rejections, requested):
    api, clock = Restored(*rejections), FakeClock()
    task = asyncio.create_task(until_replaced(api, lambda: NODE, clock, pytest.fail))
    await eventually(task.done, step=lambda: clock.advance(CHECK_SECONDS))
    with pytest.raises(WindlassError, match="must start again"):
        await task
    assert api.specs == requested


async def test_the_agent_of_a_deleted_node_removes_its_pods_and_keeps_running():
    api = Mock(get=AsyncMock(side_effect=UnauthorizedError(revoked_message("n1"))))
    clock, remove_pods = FakeClock(), Mock()
    task = asyncio.create_task(until_replaced(api, lambda: NODE, clock, remove_pods))
    await eventually(lambda: api.get.call_count >= 5, step=lambda: clock.advance(CHECK_SECONDS))
    remove_pods.assert_called_once()
    assert task.cancel()


async def test_an_agent_stops_only_for_a_later_claim():
    claimed = {**NODE, "metadata": {**NODE["metadata"], "annotations": {CLAIM: "2"}}}
    wanted = {"metadata": {"name": "n1", "labels": {}}, "spec": {}}
    api = Mock(get=AsyncMock(return_value=claimed), patch=AsyncMock(return_value=claimed))
    clock = FakeClock()
    for claim in (None, 2, 3):
        assert await register_node(api, wanted, clock, claim) == claimed
    with pytest.raises(WindlassError, match="has taken over node n1"):
        await register_node(api, wanted, clock, 1)
    task = asyncio.create_task(until_replaced(api, lambda: NODE, clock, pytest.fail, 1))
    await eventually(task.done, step=lambda: clock.advance(CHECK_SECONDS))
    with pytest.raises(WindlassError, match="has taken over node n1"):
        await task


def test_a_previous_range_is_requested_only_inside_the_clusters(tmp_path):
    remember_pod_cidrs(tmp_path, ["10.244.1.0/24"])
    assert previous_pod_cidrs(tmp_path, ["10.244.0.0/16"]) == ["10.244.1.0/24"]
    assert (
        previous_pod_cidrs(tmp_path, ["10.9.0.0/16"])
        == previous_pod_cidrs(tmp_path, ["10.244.0.0/16", "fd00::/48"])
        == []
    )


def test_an_address_that_the_machine_does_not_have_is_a_problem():
    assert address_problems("127.0.0.1") == []
    assert "no longer has the address 203.0.113.77" in address_problems("203.0.113.77")[0]
