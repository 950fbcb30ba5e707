"""The API server starts and serves without any one of its built-in plugins or registrations."""

import logging
import re
from contextlib import aclosing, asynccontextmanager

import pytest
from falcon.testing import ASGIConductor

from tests.support.api_server import ApiServer
from tests.support.waiting import eventually
from windlass import ForbiddenError, PluginError, UnauthorizedError
from windlass.apis.resources import LEASES, PRIORITYCLASSES
from windlass.apiserver.composition import compose
from windlass.apiserver.options import ServerOptions
from windlass.auth.pki import CertificateAuthority
from windlass.client import Client, InProcessTransport
from windlass.clock import SystemClock
from windlass.config import PluginsConfig
from windlass.logs import silenced
from windlass.plugin import hookspecs
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.loading.selection import HOOKS

SERVER_HOOKS = {group for group, hook in HOOKS.items() if "API server" in hook.__doc__.splitlines()[0]}
NO_STORE = ("windlass-stores", "stores/memory")
NO_ACCESS = ("windlass-auth", "authenticators/certificate")
NOT_IN_DISCOVERY = ("api_resources/sockets",)
SAMPLES = {LEASES: {"spec": {}}, PRIORITYCLASSES: {"value": 1}}
REMAINING = {"windlass-kinds": None, "kinds/Lease": PRIORITYCLASSES, "kinds/Namespace": PRIORITYCLASSES}
"""The kind to write if Leases cannot be written."""


def loaded(**config):
    plugins = PluginManager(PluginsConfig(**config), probes_imports=False)
    plugins.load()
    return plugins


def server_registrations():
    """Return what each built-in plugin registers with the API server's hooks, if it registers anything."""
    with silenced():
        plugins = loaded(allowed=())
        for group in SERVER_HOOKS:
            plugins.registrations(HOOKS[group])
    return {record.name: record.drivers for record in plugins.records.values() if record.drivers}


REGISTERED = server_registrations()


@pytest.fixture(scope="module")
def data_dir(tmp_path_factory):
    directory = tmp_path_factory.mktemp("data")
    CertificateAuthority(directory / "pki")
    return directory


@asynccontextmanager
async def running(data_dir, **config):
    plugins = loaded(**config)
    plugins.check()
    app = compose(ServerOptions(data_dir, "memory://", ("127.0.0.1:6443",)), plugins, SystemClock())

    async def is_ready():
        """Without any authorizer, even the health checks are denied."""
        status = (await ApiServer(app).call("GET", "/readyz")).status
        return status == 200 or (status in (401, 403) and "windlass-auth" in plugins.config.blocked)

    async with ASGIConductor(app):
        await eventually(is_ready, timeout=30)
        yield app


async def discovered(server):
    """Return (apiVersion, name) of each resource and subresource."""
    groups = (await server.ok("GET", "/apis"))["groups"]
    paths = ["/api/v1", *(f"/apis/{version['groupVersion']}" for group in groups for version in group["versions"])]
    lists = [await server.ok("GET", path) for path in paths]
    return {(listed["groupVersion"], resource["name"]) for listed in lists for resource in listed["resources"]}


async def check_verbs(client, resource):
    version = (await client.list(resource, "default"))["metadata"]["resourceVersion"]
    created = await client.create(resource, {"metadata": {"name": "probe"}, **SAMPLES[resource]}, "default")
    assert await client.get(resource, "probe", "default") == created
    assert created in (await client.list(resource, "default"))["items"]
    async with aclosing(client.watch(resource, "default", resource_version=version)) as events:
        assert (await anext(events)).type == "ADDED"


@pytest.fixture(scope="module")
def complete():
    """The kinds of a server with every plugin, and a place for what it has in discovery."""
    return {"kinds": loaded().registrations(hookspecs.register_kinds)}


async def check_without(name, registrations, data_dir, complete, caplog, **config):
    if name in NO_STORE:
        with pytest.raises(PluginError, match=r"\A[^\n]*(windlass-stores|stores/memory)[^\n]*\Z"):
            async with running(data_dir, **config):
                pass
        return
    if "discovered" not in complete:
        async with running(data_dir) as app:
            complete["discovered"] = await discovered(ApiServer(app))
    async with running(data_dir, **config) as app:
        for stranger in ({}, {"user": "ann"}):
            with pytest.raises((UnauthorizedError, ForbiddenError)):
                await Client(InProcessTransport(app, **stranger)).create(LEASES, {"metadata": {"name": "a"}}, "default")
        admin = ApiServer(app)
        if name in NO_ACCESS:
            assert (await admin.call("GET", "/apis")).status == 401
            return
        served = await discovered(admin)
        assert served <= complete["discovered"]
        for owned in complete["kinds"]:
            if name in (owned.owner, f"kinds/{owned.value.kind}"):
                assert (owned.value.api_version, owned.value.plural) not in served
        if any(registration.startswith("api_resources/") for registration in registrations):
            assert served != complete["discovered"] or name in NOT_IN_DISCOVERY
        assert "paths" in await admin.ok("GET", "/openapi/v3")
        if resource := REMAINING.get(name, LEASES):
            await check_verbs(Client(admin.transport), resource)
    for record in caplog.records:
        is_dependency = record.levelno == logging.WARNING and re.search(r"needs (the plugin |\w+/)", record.message)
        assert record.levelno < logging.WARNING or is_dependency, record.message


@pytest.mark.parametrize("name", REGISTERED)
async def test_a_plugin_can_be_blocked(name, data_dir, complete, caplog):
    await check_without(name, REGISTERED[name], data_dir, complete, caplog, blocked=(name,))


@pytest.mark.long
@pytest.mark.parametrize("name", sorted({name for names in REGISTERED.values() for name in names}))
async def test_a_registration_can_be_disabled(name, data_dir, complete, caplog):
    await check_without(name, [name], data_dir, complete, caplog, disabled=(name,))
