"""Who may ask, and what an unforeseen error looks like."""

import asyncio

import pytest

from windlass.api.config import ApiConfig
from windlass.errors import StoreUnavailableError, UnknownOutcomeError
from windlass.version import KUBERNETES_MINOR

CMS = "/api/v1/namespaces/default/configmaps"


@pytest.mark.parametrize(
    "path",
    [
        "/",
        "/api",
        "/apis",
        "/metrics",
        "/openapi/v2",
        "/openapi/v3",
        CMS,
        f"{CMS}/x",
        "/api/v1/pods?watch=1",
        "/api/v1/namespaces/default/pods/x/log",
        "/apis/windlass.dev/v1/plugins",
        "/nope",
    ],
)
async def test_anonymous_requests_are_401_save_health(api, path):
    answer = await api.call("GET", path, user="")
    assert (answer.status, answer.json["reason"]) == (401, "Unauthorized")
    assert answer.header("www-authenticate")
    assert (await api.call("GET", path, user="", headers={"authorization": "Bearer wrong"})).status == 401


async def test_the_version_is_public_unless_the_token_is_wrong(api):
    assert (await api.get("/version", user=""))["minor"] == str(KUBERNETES_MINOR)
    assert (await api.call("GET", "/version", user="", headers={"authorization": "Bearer wrong"})).status == 401
    binding = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings"
    await api.ok("DELETE", f"{binding}/system:public-info-viewer")
    await api.get(binding)
    assert (await api.call("GET", "/version", user="")).status == 403


async def test_forbidden_in_kubernetes_wording(api):
    answer = await api.call("GET", f"{CMS}/x", user="eve", groups=())
    assert (answer.status, answer.json["reason"]) == (403, "Forbidden")
    assert answer.json["message"].startswith(
        'configmaps "x" is forbidden: User "eve" cannot get resource "configmaps" in API group "" in the namespace "default"'
    )
    assert (await api.call("GET", "/version", user="eve", groups=())).status == 200
    assert (await api.call("GET", "/metrics", user="eve", groups=())).status == 403


async def test_every_response_has_an_audit_id(api):
    ids = {(await api.call("GET", path)).header("audit-id") for path in ("/version", "/nope", CMS)}
    assert len(ids) == 3
    assert "" not in ids


async def test_unexpected_errors_reveal_no_details(api, make):
    async def broken(*_args, **_kwargs):
        raise RuntimeError("secret detail")

    api.store.create = broken
    answer = await api.call("POST", CMS, make.config_map())
    assert (answer.status, answer.json["reason"]) == (500, "InternalError")
    assert b"secret" not in answer.body
    assert b"Traceback" not in answer.body


@pytest.mark.parametrize(("error", "code"), [(StoreUnavailableError("x"), 503), (UnknownOutcomeError("x"), 504)])
async def test_store_errors(api, make, error, code):
    """503 with Retry-After when nothing was written, a truthful 504 when nobody knows."""

    async def troubled(*_args, **_kwargs):
        raise error

    api.store.create = troubled
    answer = await api.call("POST", CMS, make.config_map())
    assert answer.status == code
    assert answer.header("retry-after") == "1"


class TestLittleTime:
    @pytest.fixture
    def config(self):
        return ApiConfig(request_timeout_seconds=0.2)

    async def test_requests_have_a_deadline(self, api, make):
        async def never(*_args, **_kwargs):
            await asyncio.Event().wait()

        api.store.create = never
        answer = await api.call("POST", CMS, make.config_map())
        assert (answer.status, answer.json["reason"]) == (504, "Timeout")
