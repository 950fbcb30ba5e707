"""Other servers let the API server check the tokens of their clients."""

from types import SimpleNamespace

import pytest

from windlass.client.delegation import ALLOWED_SECONDS, DelegatedAccess
from windlass.errors import ForbiddenError, UnauthorizedError, UnavailableError
from windlass.testing.clock import FakeClock

METRICS = {"resourceAttributes": {"verb": "get", "resource": "nodes", "subresource": "metrics", "name": "n1"}}
USER = {"username": "prometheus", "uid": "u", "groups": ["monitoring"]}


class Reviews:
    def __init__(self):
        self.allowed, self.specs = True, []
        self.transport = SimpleNamespace(reloader=SimpleNamespace(current="both CAs"))

    async def create(self, _resource, review):
        self.specs.append(spec := review["spec"])
        if spec.get("token") == "outage":
            raise ConnectionRefusedError
        return {"status": {"authenticated": spec.get("token") == "good", "user": USER, "allowed": self.allowed}}


async def test_a_permission_is_reused_for_a_while_and_only_for_the_same_request():
    api, clock = Reviews(), FakeClock()
    access = DelegatedAccess(api, clock)
    await access.check("Bearer good", METRICS)
    assert api.specs == [{"token": "good"}, {"user": "prometheus", "uid": "u", "groups": ["monitoring"], **METRICS}]
    api.allowed = False
    await access.check("Bearer good", METRICS)
    with pytest.raises(ForbiddenError, match='cannot get path "/metrics"'):
        await access.check("Bearer good", {"nonResourceAttributes": {"verb": "get", "path": "/metrics"}})
    await clock.advance(ALLOWED_SECONDS)
    with pytest.raises(ForbiddenError, match='"prometheus" cannot get resource "nodes/metrics"'):
        await access.check("Bearer good", METRICS)


async def test_a_token_is_reviewed_again_once_the_certificates_have_changed():
    api = Reviews()
    access = DelegatedAccess(api, FakeClock())
    await access.check("Bearer good", METRICS)
    api.allowed = False
    api.transport.reloader.current = "only the new CA"
    with pytest.raises(ForbiddenError):
        await access.check("Bearer good", METRICS)


@pytest.mark.parametrize(
    ("header", "error"),
    [
        ("", UnauthorizedError),
        ("Basic good", UnauthorizedError),
        ("Bearer bad", UnauthorizedError),
        ("Bearer outage", UnavailableError),
    ],
)
async def test_everything_else_is_rejected(header, error):
    with pytest.raises(error):
        await DelegatedAccess(Reviews(), FakeClock()).check(header, METRICS)
