"""The rows of the hooks that run in the API server."""

from contextlib import asynccontextmanager, suppress
from types import SimpleNamespace

import pytest
from marshmallow import Schema, fields

from tests.support.containment.cells import PLUGIN, row
from tests.support.containment.servers import serving
from windlass import Decision, DriverRegistration, Resource
from windlass.apis.resources import CONFIGMAPS, SECRETS
from windlass.client.manifests import PATH as MANIFESTS
from windlass.errors import ApiError, NotFoundError
from windlass.kinds import ApiObject, KindDefinition, Strategy
from windlass.plugin.apiserver import ServerRegistration, Subresource
from windlass.store.memory import MemoryStore

WIDGETS = Resource("example.org", "v1", "widgets")
WIDGET = {"apiVersion": "example.org/v1", "kind": "Widget", "metadata": {"name": "bad", "namespace": "default"}}
NO_RESULT = ("wrong-type",)
REQUEST_SECONDS = 3.0


def driver(built):
    return lambda: [DriverRegistration("bad", lambda _context: built)]


def extension(built):
    return lambda: [ServerRegistration("bad", lambda _context: built)]


async def assert_rejected(cell, request, unless=()):
    """Assert that a request gets a server error that names the plugin, and that the report names it too."""
    if cell.misbehaviour in unless:
        await request
    else:
        with pytest.raises(ApiError, match=f"plugin {PLUGIN}") as raised:
            await request
        assert raised.value.code >= 500
    await cell.expect_named(unless=unless)


async def assert_write_fails_closed(cell, server, unless=()):
    await assert_rejected(cell, server.create_map("bad"), unless)
    if cell.misbehaviour not in unless:
        with pytest.raises(NotFoundError):
            await server.client.get(CONFIGMAPS, "bad", "default")


def widgets(schema, strategy):
    return lambda: [KindDefinition("example.org", "v1", "Widget", "widgets", "widget", True, schema, strategy)]


@row("register_kinds")
async def strategy(cell):
    class Widget(ApiObject):
        """A widget."""

    class Checks(Strategy):
        def validate(self, _obj):
            return cell.misbehave()

    async with serving(cell, register_kinds=widgets(Widget, Checks())) as server:
        await assert_rejected(cell, server.client.create(WIDGETS, WIDGET))
        await server.assert_serves()


@row("register_kinds")
async def schema(cell):
    class Widget(Schema):
        size = fields.Int(validate=lambda _size: cell.misbehave())

    async with serving(cell, register_kinds=widgets(Widget, Strategy())) as server:
        with suppress(ApiError):
            await server.client.create(WIDGETS, WIDGET | {"size": 1})
        stored = (await server.client.list(WIDGETS))["items"]
        assert bool(stored) == (cell.misbehaviour in NO_RESULT)
        await cell.expect_named(unless=NO_RESULT)
        await server.assert_serves()


@row("register_stores")
async def store(cell):
    class Store(MemoryStore):
        async def create(self, key, value, **options):
            if key.endswith("/bad"):
                return await cell.misbehave_async()
            return await super().create(key, value, **options)

    async with serving(
        cell, store="bad://", request_seconds=REQUEST_SECONDS, register_stores=driver(Store())
    ) as server:
        with pytest.raises(ApiError) as raised:
            await server.create_map("bad")
        assert raised.value.code >= 500
        await cell.expect_named()
        await server.assert_serves()


@row("register_authenticators")
async def authenticator(cell):
    built = SimpleNamespace(authenticate=lambda _credentials: cell.misbehave())
    async with serving(cell, register_authenticators=driver(built)) as server:
        response = await server.http.get("/api/v1/secrets", headers={"Authorization": "Bearer unknown"})
        assert response.status_code == 500
        assert f"plugin {PLUGIN}" in response.text
        await cell.expect_named()
        await server.assert_serves()


@row("register_authorizers")
async def authorizer(cell):
    def authorize(attributes, _reader):
        return cell.misbehave() if attributes.user.name == "stranger" else Decision(None)

    async with serving(cell, register_authorizers=driver(SimpleNamespace(authorize=authorize))) as server:
        await assert_rejected(cell, server.client_of("stranger").list(SECRETS))
        await server.assert_serves()


@row("register_admission_plugins")
async def admission(cell):
    def validate(request):
        return cell.misbehave() if request.name == "bad" else None

    built = SimpleNamespace(name="bad", admit=lambda _request: None, validate=validate)
    async with serving(cell, register_admission_plugins=driver(built)) as server:
        await assert_write_fails_closed(cell, server, NO_RESULT)


@row("register_admission_plugins")
async def async_admission(cell):
    async def validate(request):
        return await cell.misbehave_async() if request.name == "bad" else None

    built = SimpleNamespace(name="bad", admit=lambda _request: None, validate=validate)
    async with serving(cell, register_admission_plugins=driver(built)) as server:
        await assert_write_fails_closed(cell, server, NO_RESULT)
        await server.assert_serves()


@row("register_routes")
async def route(cell):
    class Route:
        async def on_get(self, _req, resp):
            resp.media = await cell.misbehave_async()

    async with serving(cell, request_seconds=REQUEST_SECONDS, register_routes=driver({"/bad": Route()})) as server:
        await assert_rejected(cell, server.client.raw("GET", "/bad"))
        await server.assert_serves()


@row("register_middleware")
async def middleware(cell):
    class Middleware:
        async def process_request(self, req, _resp):
            return await cell.misbehave_async() if req.path.endswith("/secrets") else None

    async with serving(cell, register_middleware=driver(Middleware())) as server:
        await assert_rejected(cell, server.client.list(SECRETS), NO_RESULT)
        await server.assert_serves()


@row("register_api_resources")
async def subresource(cell):
    async def get(_request):
        return await cell.misbehave_async()

    built = [Subresource(CONFIGMAPS, "bad", {"get": get})]
    async with serving(cell, request_seconds=REQUEST_SECONDS, register_api_resources=extension(built)) as server:
        await server.create_map("parent")
        await assert_rejected(cell, server.client.raw("GET", "/api/v1/namespaces/default/configmaps/parent/bad"))
        await server.assert_serves()


@row("register_kind_sources")
async def kind_source(cell):
    async def sync(_table):
        return await cell.misbehave_async()

    async with serving(cell, register_kind_sources=extension(SimpleNamespace(sync=sync))) as server:
        assert b'"apps"' in (await server.client.raw("GET", "/apis")).body
        await cell.expect_named(unless=NO_RESULT)
        await server.assert_serves()


@row("register_kind_sources")
async def remote_versions(cell):
    built = SimpleNamespace(remote_versions=cell.misbehave)
    async with serving(cell, register_kind_sources=extension(built)) as server:
        assert b'"apps"' in (await server.client.raw("GET", "/apis")).body
        await cell.expect_named()
        await server.assert_serves()


@row("register_commit_wrappers")
async def commit_wrapper(cell):
    @asynccontextmanager
    async def wrap(write):
        if write.name == "bad":
            write.new = await cell.misbehave_async()
        yield

    built = SimpleNamespace(applies_to=lambda _kind: True, wrap=wrap)
    async with serving(cell, register_commit_wrappers=extension(built)) as server:
        await assert_write_fails_closed(cell, server)
        await server.assert_serves()


@row("register_commit_wrappers")
async def after_the_commit(cell):
    @asynccontextmanager
    async def wrap(write):
        yield
        if write.name == "bad":
            await cell.misbehave_async()

    built = SimpleNamespace(applies_to=lambda _kind: True, wrap=wrap)
    async with serving(cell, register_commit_wrappers=extension(built)) as server:
        assert (await server.create_map("bad"))["metadata"]["name"] == "bad"
        await cell.expect_named(unless=NO_RESULT)
        await server.assert_serves()


@row("register_server_controllers")
async def server_controller(cell):
    async def run():
        return cell.misbehave()  # waiting is a controller's job, so "never returns" means that it blocks

    async with serving(cell, register_server_controllers=extension(SimpleNamespace(run=run))) as server:
        await cell.expect_named(unless=NO_RESULT)
        await server.assert_serves()


@row("register_manifest_formats")
async def manifest_format(cell):
    async def convert(_request):
        return await cell.misbehave_async()

    built = SimpleNamespace(options={}, claims=lambda _name, content: content == b"bad: true", convert=convert)
    async with serving(cell, request_seconds=REQUEST_SECONDS, register_manifest_formats=driver(built)) as server:
        with pytest.raises(ApiError):
            await server.client.raw("POST", MANIFESTS, body=b"bad: true", headers={"Content-Type": "application/yaml"})
        await cell.expect_named()
        await server.assert_serves()


@row("on_startup")
async def startup_task(cell):
    async def on_startup(process):
        return (
            cell.misbehave() if process == "apiserver" else None
        )  # it may wait, so "never returns" means that it blocks

    async with serving(cell, on_startup=on_startup) as server:
        await cell.expect_named(unless=NO_RESULT)
        await server.assert_serves()
