"""Routes and middleware of plugins: identity, authorization, failures and conflicts."""

import asyncio
import logging
import re
from functools import partial
from pathlib import Path
from types import ModuleType

import falcon
import falcon.asgi
import pytest

from tests.support import go_client
from tests.support.repository import ROOT
from tests.support.server_parts import build_app, server_entry_points
from windlass import DriverRegistration, PluginError, hookimpl
from windlass.api.config import ApiConfig
from windlass.apimachinery.protobuf import MEDIA_TYPE
from windlass.apis.resources import CONFIGMAPS
from windlass.config import PluginsConfig
from windlass.plugin.files import PluginFile, find_files
from windlass.plugin.loading.manager import PluginManager
from windlass.store.cache.watchcache import WatchCache
from windlass.store.memory import MemoryStore
from windlass.testing.clock import FakeClock
from windlass.testing.kinds import builtin_scheme

EXAMPLES = ROOT / "examples/plugins/one-file"
CMS = "/api/v1/namespaces/default/configmaps"
RBAC = "/apis/rbac.authorization.k8s.io/v1"
EVE = {"user": "eve", "groups": ()}


def plugin(plugin_name, *, routes=None, middleware=None):
    """Return a third-party plugin that registers these objects."""
    module = ModuleType(plugin_name)
    module.register_routes = hookimpl(lambda: [DriverRegistration(plugin_name, lambda _: routes)])
    module.register_middleware = hookimpl(lambda: [DriverRegistration(plugin_name, lambda _: middleware)])

    class Source(PluginFile):
        def load(self):
            return module

    return Source(Path(f"{plugin_name}.py"))


def load(*plugins, **config):
    manager = PluginManager(PluginsConfig(**config), probes_imports=False)
    manager.load(plugins)
    manager.check()
    return manager


class Demo:
    def __init__(self):
        self.stream_closed = asyncio.Event()

    async def on_get(self, _req, resp):
        resp.text = "hello"

    async def on_post(self, req, resp):
        resp.media = await req.context.client.create(CONFIGMAPS, await req.get_media(), namespace="default")

    async def on_get_fail(self, _req, resp, how):
        if how == "hang":
            await asyncio.Event().wait()
        if how == "media":
            resp.media = object()
            return
        raise {"bug": KeyError("x"), "exit": SystemExit(1), "http": falcon.HTTPLocked(description="busy")}[how]

    async def on_get_events(self, _req, resp):
        async def events():
            try:
                yield falcon.asgi.SSEvent(text="one")
                await asyncio.Event().wait()
            finally:
                self.stream_closed.set()

        resp.sse = events()

    async def on_get_files(self, req, resp, path):
        await falcon.routing.StaticRouteAsync("/demo/files", EXAMPLES)(req, resp)


class Recorder:
    def __init__(self):
        self.seen = []
        self.contexts = []
        self.bodies = []
        self.finished = asyncio.Queue()

    async def process_request(self, req, _resp):
        if req.get_header("x-fail") == "request":
            raise ValueError("broken")
        if req.get_header("x-read") == "before":
            self.bodies.append(await req.get_media())

    async def process_response(self, req, resp, _resource, _succeeded):
        attributes = req.context.attributes
        self.seen.append((attributes.user.name, attributes.verb, attributes.resource, resp.status_code))
        self.contexts.append(req.context)
        resp.schedule(partial(self.finished.put, attributes.verb))
        if req.get_header("x-fail") == "response":
            raise ValueError("broken")
        if req.get_header("x-read") == "after":
            self.bodies.append(await req.get_media())


@pytest.fixture
def demo():
    return Demo()


@pytest.fixture
def recorder():
    return Recorder()


@pytest.fixture
def hooks(demo, recorder):
    routes = {
        "/demo": demo,
        "/demo/fail/{how}": (demo, "fail"),
        "/demo/events": (demo, "events"),
        "/demo/files/{path:path}": (demo, "files"),
    }
    return load(*server_entry_points(), plugin("demo", routes=routes, middleware=recorder), *find_files([EXAMPLES]))


async def grant(api, name, rule):
    await api.ok("POST", f"{RBAC}/clusterroles", {"metadata": {"name": name}, "rules": [rule]})
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": name}
    binding = {"metadata": {"name": name}, "roleRef": role, "subjects": [{"kind": "User", "name": "eve"}]}
    await api.ok("POST", f"{RBAC}/clusterrolebindings", binding)
    await api.get(f"{RBAC}/clusterrolebindings/{name}")


async def handshake(api, target, **who):
    scope = api.scope("GET", target, **who) | {"type": "websocket", "subprotocols": []}
    scope["extensions"]["websocket.http.response"] = {}
    events, sent = asyncio.Queue(), asyncio.Queue()
    events.put_nowait({"type": "websocket.connect"})
    await api.app(scope, events.get, sent.put)
    return sent.get_nowait()


class TestReadme:
    @pytest.fixture
    def hooks(self, tmp_path):
        source, *_ = re.findall(r"```python\n(.*?)```", (EXAMPLES.parents[2] / "README.md").read_text(), re.DOTALL)
        (tmp_path / "greeting.py").write_text(source)
        return load(*find_files([tmp_path]))

    async def test_its_plugin_greets_the_caller(self, api):
        assert await api.get("/greeting") == {"hello": "admin"}
        assert (await api.call("GET", "/greeting", user="")).status == 401


async def test_example_route_is_authenticated_authorized_and_acts_as_the_caller(api, make):
    path = "/pod-phases/default"
    await api.ok("POST", "/api/v1/namespaces/default/pods", make.pod())
    assert (await api.call("GET", path, user="")).status == 401
    assert f'cannot get path "{path}"' in (await api.call("GET", path, **EVE)).json["message"]
    await grant(api, "route", {"nonResourceURLs": ["/pod-phases/*"], "verbs": ["get"]})
    denied = await api.call("GET", path, **EVE)
    assert denied.status == 403
    assert 'User "eve" cannot list resource "pods"' in denied.json["message"]
    await grant(api, "pods", {"apiGroups": [""], "resources": ["pods"], "verbs": ["list"]})
    assert await api.get(path, **EVE) == {"user": "eve", "phases": {"Pending": 1}}


async def test_example_middleware_logs_every_write(api, make, caplog):
    caplog.set_level(logging.INFO, "writes")
    await api.ok("POST", CMS, make.config_map())
    await api.get(f"{CMS}/one")
    await api.call("DELETE", f"{CMS}/one", **EVE)
    await api.ok("POST", "/apis/windlass.dev/v1/manifests", make.config_map("two"))
    assert [record.message for record in caplog.records if record.name == "writes"] == [
        f"admin create {CMS}: 201",
        f"eve delete {CMS}/one: 403",
        f"admin patch {CMS}/two: 201",  # its dry run
        f"admin patch {CMS}/two: 201",
        "admin create /apis/windlass.dev/v1/manifests: 200",
    ]


async def test_middleware_sees_rejections_watches_and_websockets(api, make, recorder):
    await api.ok("POST", "/api/v1/namespaces/default/pods", make.pod())
    log = "/api/v1/namespaces/default/pods/web/log"
    await api.call("DELETE", f"{CMS}/x", user="")
    await api.call("GET", "/api/../x")
    async with api.watch(f"{CMS}?watch=1"):
        assert (await handshake(api, log))["type"] == "websocket.accept"
        assert (await handshake(api, log, **EVE))["status"] == 403
        assert (await handshake(api, "/demo"))["status"] == 400
    assert recorder.seen[1:] == [
        ("system:anonymous", "delete", "configmaps", 401),
        ("system:anonymous", "", "", 400),
        ("admin", "watch", "configmaps", 200),
        ("admin", "get", "pods", 101),
        ("eve", "get", "pods", 403),
        ("admin", "get", "", 400),
    ]
    assert [await recorder.finished.get() for _ in recorder.seen][-1] == "watch"


async def test_subrequest_keeps_the_impersonation_and_names_its_parent(api, make, recorder):
    headers = {"impersonate-user": "ann", "impersonate-group": "system:masters"}
    await api.ok("POST", "/demo", make.config_map(), headers=headers)
    inner, outer = recorder.contexts
    assert (inner.user.name, inner.impersonator.name, inner.parent, outer.parent) == ("ann", "admin", outer, None)


@pytest.mark.parametrize("when", ["before", "after"])
async def test_middleware_and_responder_can_both_read_the_body(api, make, recorder, when):
    await api.ok("POST", CMS, make.config_map(), headers={"x-read": when}, stays=True)
    assert recorder.bodies == [make.config_map()]


async def test_middleware_reads_the_bodies_of_every_client(api, make, recorder):
    headers = {"x-read": "before", "content-type": MEDIA_TYPE}
    await api.ok("POST", CMS, go_client.as_protobuf(make.config_map()), headers=headers)
    await api.ok(
        "PATCH", f"{CMS}/one", {"data": {}}, headers=headers | {"content-type": "application/merge-patch+json"}
    )
    assert [body["data"] for body in recorder.bodies] == [{"key": "value"}, {}]
    assert (await api.call("POST", CMS, b"junk", headers=headers)).status == 400


async def test_failing_middleware_blocks_a_request_but_does_not_hide_a_committed_write(api, make, hooks):
    blocked = await api.call("POST", CMS, make.config_map(), headers={"x-fail": "request"})
    assert (blocked.status, blocked.json["message"]) == (500, "plugin demo: process_request raised ValueError: broken")
    assert (await api.call("POST", CMS, make.config_map(), headers={"x-fail": "response"})).status == 201
    assert hooks.records["demo"].reason == "process_response raised ValueError: broken"


@pytest.mark.parametrize("config", [ApiConfig(request_timeout_seconds=0.01, max_body_bytes=10)])
async def test_route_failures_become_a_status(api):
    for how, code, message in [
        ("bug", 500, "plugin demo: on_get raised KeyError: 'x'"),
        ("exit", 500, "plugin demo: on_get raised SystemExit: 1"),
        ("media", 500, "plugin demo: on_get raised TypeError"),
        ("hang", 504, "plugin demo: on_get timed out after 0.01 s"),
        ("http", 423, "busy"),
    ]:
        response = await api.call("GET", f"/demo/fail/{how}")
        assert (response.status, response.json["code"], response.json["kind"]) == (code, code, "Status")
        assert response.json["message"].startswith(message)
    assert (await api.call("PUT", "/demo")).status == 405
    assert (await api.call("POST", "/demo", chunks=[b"[1,2,3,4,", b"5,6]"])).status == 413


async def test_head_static_files_and_streams(api, demo):
    head = await api.call("HEAD", "/demo/")
    assert (head.status, head.header("content-length"), head.body) == (200, "5", b"")
    assert (await api.call("GET", "/demo/files/README.md")).body == (EXAMPLES / "README.md").read_bytes()
    async with api.watch("/demo/events") as stream:
        assert [(await stream.messages.get())["body"] for _ in range(2)] == [b"", b"data: one\n\n"]
    assert demo.stream_closed.is_set()


def build(manager):
    store, scheme, clock = MemoryStore(), builtin_scheme(), FakeClock()
    parts = {"authenticators": (), "authorizers": (), "admission": ()}
    return build_app(
        scheme=scheme, store=store, cache=WatchCache(store, scheme, clock), clock=clock, hooks=manager, **parts
    )


class Blocking:
    def on_get(self, req, resp): ...
    def process_request(self, req, resp): ...


class WithWebSocket(Demo):
    async def on_websocket(self, req, ws): ...


@pytest.mark.parametrize(
    ("registers", "reason"),
    [
        ({"routes": {"/version": Demo()}}, "conflicts with the API server, which serves /version"),
        ({"routes": {"/api/v1/secrets": Demo()}}, "conflicts with the API server"),
        ({"routes": {"/healthz/open": Demo()}}, "conflicts with the API server"),
        ({"routes": {"/": Demo()}}, "conflicts with the API server"),
        ({"routes": {"/first/more": Demo()}}, "conflicts with plugin first"),
        ({"routes": {"/{anything}": Demo()}}, "must start with a fixed segment"),
        ({"routes": {"x": Demo()}}, "must start with '/'"),
        ({"routes": {"/x": Demo}}, "needs an instance with a responder"),
        ({"routes": {"/x": Blocking()}}, "async coroutine"),
        ({"routes": {"/x": WithWebSocket()}}, "on_websocket is not supported"),
        ({"routes": Demo()}, "must return a mapping"),
        ({"middleware": Blocking()}, "process_request must be `async def`"),
        ({"middleware": Demo()}, "has none of the methods"),
    ],
)
def test_invalid_registration_stops_the_start_and_names_the_plugin(registers, reason):
    with pytest.raises(PluginError, match=f"plugin second.*{reason}"):
        build(load(plugin("first", routes={"/first": Demo()}), plugin("second", **registers)))


def test_skipped_plugin_adds_none_of_its_routes():
    manager = load(plugin("odd", routes={"/odd": Demo(), "/version": Demo()}), on_contract_error="skip")
    assert "odd" not in build(manager).prefixes
    assert manager.records["odd"].state == "failed"
