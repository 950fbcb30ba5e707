"""Blocking or disabling a part of authentication or authorization never lets more requests through."""

import base64
from contextlib import asynccontextmanager

import pytest
from falcon.testing import ASGIConductor

from tests.support.api_server import ApiServer
from windlass.apiserver.composition import compose
from windlass.apiserver.options import ServerOptions
from windlass.auth.pki import signing_request
from windlass.client import Client, InProcessTransport
from windlass.client.delegation import DelegatedAccess
from windlass.clock import SystemClock
from windlass.config import PluginsConfig
from windlass.errors import UnavailableError
from windlass.plugin.loading.manager import PluginManager
from windlass_auth.registrations import AUTHENTICATORS, AUTHORIZERS

RBAC = "/apis/rbac.authorization.k8s.io/v1"
CSRS = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
NAMESPACES = "/api/v1/namespaces"
EVERY_AUTHENTICATOR = [f"authenticators/{registration.name}" for registration in AUTHENTICATORS]
EVERY_AUTHORIZER = [f"authorizers/{registration.name}" for registration in AUTHORIZERS]
ADMIN = {"user": "admin", "groups": ("system:masters",)}
ADMIN_TOKEN = {"headers": {"Authorization": "Bearer admin-token"}}
ANN = {"user": "ann"}
GATE = """
from windlass.plugin.hookspecs import hookimpl
from windlass.plugin.interfaces.authn import Decision, UserInfo
from windlass import DriverRegistration

class Gate:
    def authenticate(self, credentials):
        return UserInfo("ann")

    def authorize(self, attributes, reader):
        return Decision(attributes.verb not in ("escalate", "bind", "approve", "sign"))

@hookimpl
def register_authenticators():
    return [DriverRegistration("gate", lambda config: Gate())]

@hookimpl
def register_authorizers():
    return [DriverRegistration("gate", lambda config: Gate())]
"""


def as_user(app, identity):
    server = ApiServer(app)
    server.transport = InProcessTransport(app, **identity)
    return server


async def status(app, identity, path=NAMESPACES):
    return (await as_user(app, identity).call("GET", path)).status


@pytest.fixture
def started(tmp_path):
    """Start a server with the essential plugins and the named ones."""
    tokens = tmp_path / "tokens.csv"
    tokens.write_text("admin-token,admin,1,system:masters\nann-token,ann,2\nnode-token,system:node:a,3,system:nodes\n")

    @asynccontextmanager
    async def start(*built_in, **config):
        plugins = PluginManager(PluginsConfig(built_in=built_in, **config), probes_imports=False)
        plugins.load()
        plugins.check()
        options = ServerOptions(tmp_path, "memory://", ("127.0.0.1:6443",), token_file=tokens)
        app = compose(options, plugins, SystemClock())
        async with ASGIConductor(app):
            yield app

    return start


@pytest.fixture
def gate(tmp_path):
    """The directories with a plugin that lets everyone write, but not escalate, bind, approve or sign."""
    (tmp_path / "plugins").mkdir()
    (tmp_path / "plugins" / "gate.py").write_text(GATE)
    return (str(tmp_path / "plugins"),)


async def test_the_essential_plugins_allow_only_administrators(started):
    async with started() as app:
        assert await status(app, ADMIN) == 200
        assert await status(app, ADMIN_TOKEN) == 200
        assert await status(app, ADMIN, f"{RBAC}/clusterroles") == 404
        assert await status(app, ANN) == 403
        assert await status(app, {"headers": {"Authorization": "Bearer ann-token"}}) == 403
        assert await status(app, {"user": "system:node:a", "groups": ("system:nodes",)}) == 401
        assert await status(app, {"headers": {"Authorization": "Bearer node-token"}}) == 403
        assert await status(app, {"headers": {"Authorization": "Bearer abcdef.0123456789abcdef"}}) == 401
        assert await status(app, {}) == 401


@pytest.mark.parametrize(
    ("config", "code"),
    [
        ({"blocked": ("windlass-auth",)}, 401),
        ({"disabled": EVERY_AUTHENTICATOR}, 401),
        ({"disabled": EVERY_AUTHORIZER}, 403),
    ],
)
async def test_without_an_authenticator_or_authorizer_everything_is_denied(started, config, code):
    async with started("windlass-auth-rbac", **config) as app:
        assert [await status(app, identity) for identity in (ADMIN, ADMIN_TOKEN)] == [code, code]


@pytest.mark.parametrize("name", [*EVERY_AUTHENTICATOR, *EVERY_AUTHORIZER])
async def test_the_rest_works_without_one_registration(started, name):
    lost = {
        "authenticators/certificate": [401, 200],
        "authenticators/token-file": [200, 401],
        "authorizers/admin": [403, 403],
    }
    async with started(disabled=(name,)) as app:
        assert [await status(app, identity) for identity in (ADMIN, ADMIN_TOKEN)] == lost.get(name, [200, 200])
        assert await status(app, ANN) in (401, 403)


@pytest.mark.parametrize("blocked", ["windlass-auth", "windlass-admission"])
async def test_roles_are_never_served_without_the_escalation_check(started, gate, blocked):
    disabled = [f"server_controllers/{name}-roles" for name in ("default", "component", "retired")]
    role = {"metadata": {"name": "a"}, "rules": [{"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]}]}
    async with started("windlass-auth-rbac", blocked=(blocked,), disabled=disabled, directories=gate) as app:
        ann = as_user(app, ANN)
        for query in ("", "?dryRun=All"):
            response = await ann.call("POST", f"{RBAC}/clusterroles{query}", role)
            assert response.status == 403
            assert b"attempting to grant" in response.body
        assert (await ann.call("POST", f"{RBAC}/clusterroles", {**role, "metadata": {"name": "a/b"}})).status == 422
        assert (await ann.ok("GET", f"{RBAC}/clusterroles"))["items"] == []


async def test_requests_are_never_served_without_the_signer_check(started, gate, tmp_path):
    spec = {
        "request": base64.b64encode(signing_request(tmp_path, "a")).decode(),
        "signerName": "example.org/a",
        "usages": ["client auth"],
    }
    approved = {"conditions": [{"type": "Approved", "status": "True", "reason": "Test"}]}
    async with started("windlass-kinds-certificates", blocked=("windlass-auth",), directories=gate) as app:
        ann = as_user(app, ANN)
        request = await ann.ok("POST", CSRS, {"metadata": {"name": "a"}, "spec": spec})
        response = await ann.call("PUT", f"{CSRS}/a/approval", {**request, "status": approved})
        assert response.status == 403
        assert b"not permitted to approve" in response.body


@pytest.mark.parametrize("missing", ["api_resources/reviews", "api_resources/token-reviews"])
async def test_agents_deny_tokens_if_a_review_is_not_served(started, missing):
    metrics = {"nonResourceAttributes": {"verb": "get", "path": "/metrics"}}

    async def check(app):
        client = Client(InProcessTransport(app, **ADMIN))
        await DelegatedAccess(client, SystemClock()).check("Bearer admin-token", metrics)

    async with started("windlass-auth-reviews") as app:
        await check(app)
    async with started("windlass-auth-reviews", disabled=(missing,)) as app:
        with pytest.raises(UnavailableError, match=r"cannot create a \w+Review"):
            await check(app)


@pytest.mark.parametrize(("blocked", "codes"), [((), (201, 200)), (("windlass-auth-tokens",), (405, 404))])
async def test_tokens_are_issued_only_by_their_plugin(started, blocked, codes):
    accounts = f"{NAMESPACES}/default/serviceaccounts"
    async with started("windlass-kinds-core", "windlass-auth-tokens", blocked=blocked) as app:
        admin = as_user(app, ADMIN)
        await admin.ok("POST", accounts, {"metadata": {"name": "a"}})
        issued = await admin.call("POST", f"{accounts}/a/token", {"spec": {}})
        assert (issued.status, await status(app, ADMIN, "/openid/v1/jwks")) == codes
