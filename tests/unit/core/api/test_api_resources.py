"""The hook `register_api_resources`, as third parties use it, and the built-in plugins that use it."""

import asyncio
import json
import re
from importlib.metadata import entry_points
from pathlib import Path
from types import ModuleType

import pytest
from marshmallow import Schema, fields, validate

from tests.support.api_server import serving
from tests.support.repository import ROOT
from tests.support.server_parts import server_entry_points, server_over
from tests.unit.core.api.test_extensions import EVE, grant
from tests.unit.plugins.apiserver.api.custom_kinds.conftest import Custom, certificate, definition
from windlass import PluginError, Resource, hookimpl
from windlass.apis.resources import CONFIGMAPS, NAMESPACES, PODS
from windlass.config import PluginsConfig
from windlass.kinds import ApiObject, KindDefinition
from windlass.plugin.apiserver import ServerRegistration, Subresource, VirtualResource
from windlass.plugin.files import PluginFile
from windlass.plugin.loading.manager import GROUP, PluginManager
from windlass.store.memory import MemoryStore

PAGE = ROOT / "docs/extend/api_server.md"
CORE, OWN = "/api/v1/namespaces/default", "/apis/example.org/v1/namespaces/default"
TABLE = {"accept": "application/json;as=Table;g=meta.k8s.io;v=v1"}
CERTIFICATES = Resource("certs.example.org", "v1", "certificates")


class Note(Schema):
    text = fields.String(load_default="empty", validate=validate.Length(max=10))


NOTES = KindDefinition.of(Resource("example.org", "v1", "notes"), Note)


def source(name, module):
    class Source(PluginFile):
        def load(self):
            return module

    return Source(Path(f"{name}.py"))


def plugin(name, *endpoints, **options):
    module = ModuleType(name)
    module.register_api_resources = hookimpl(lambda: [ServerRegistration(name, lambda _: list(endpoints), **options)])
    return source(name, module)


def load(*plugins, **config):
    manager = PluginManager(PluginsConfig(**config), probes_imports=False)
    manager.load([*server_entry_points(), *plugins])
    return manager


async def echo(request):
    return request.obj or {"text": request.parent["kind"]}


async def served(api, path):
    return {found["name"]: found for found in (await api.get(path))["resources"]}


class Notes:
    def __init__(self):
        self.requests = []
        self.stream_closed = False

    async def write(self, request):
        self.requests.append(request)
        request.warnings.append("noted")
        return request.obj

    async def get(self, request):
        match request.name:
            case "bug":
                raise KeyError("x")
            case "hang":
                await asyncio.Event().wait()
            case "stream":
                return self._chunks()
            case "secrets":
                return await request.client.get(CONFIGMAPS, "one", "default")
        return {"a": {"text": "old"}, "text": request.http.get_param("say"), "odd": 3}.get(request.name)

    async def list(self, _request):
        places = [("default", "a"), ("default", "b"), ("other", "c")]
        return [{"metadata": {"namespace": where, "name": name, "labels": {"is": name}}} for where, name in places]

    async def _chunks(self):
        try:
            yield b"one\n"
            yield b"two\n"
        finally:
            self.stream_closed = True


@pytest.fixture
def notes():
    return Notes()


@pytest.fixture
def hooks(notes, tmp_path):
    writes = dict.fromkeys(("create", "update", "delete"), notes.write)
    endpoints = [
        VirtualResource(NOTES, {"get": notes.get, "list": notes.list, **writes}),
        Subresource(PODS, "note", {"get": echo, **writes}, NOTES),
        Subresource(CERTIFICATES, "note", {"get": echo, "create": echo}, NOTES),
    ]
    others = [entry for entry in entry_points(group=GROUP) if entry.name in ("windlass-audit", "windlass-api-metrics")]
    return load(plugin("demo", *endpoints), *others, config={"windlass-audit": {"path": str(tmp_path / "audit.log")}})


async def test_discovery_and_openapi_have_exactly_the_verbs(api):
    assert (await served(api, "/apis/example.org/v1"))["notes"]["verbs"] == [
        "create",
        "delete",
        "get",
        "list",
        "update",
    ]
    below = (await served(api, "/api/v1"))["pods/note"]
    assert (below["group"], below["kind"], below["verbs"]) == (
        "example.org",
        "Note",
        ["create", "delete", "get", "update"],
    )
    paths = (await api.get("/openapi/v3/apis/example.org/v1"))["paths"]
    item = paths["/apis/example.org/v1/namespaces/{namespace}/notes/{name}"]
    assert item.keys() == {"get", "put", "delete", "parameters"}
    core = await api.get("/openapi/v3/api/v1")
    body = core["paths"]["/api/v1/namespaces/{namespace}/pods/{name}/note"]["post"]["requestBody"]
    name = body["content"]["application/json"]["schema"]["$ref"].rpartition("/")[2]
    assert "text" in core["components"]["schemas"][name]["properties"]


async def test_other_verbs_and_paths_are_rejected(api, notes):
    expected = {
        ("PATCH", f"{OWN}/notes/a"): 405,
        ("POST", f"{OWN}/notes/a"): 405,
        ("PUT", f"{OWN}/notes"): 405,
        ("DELETE", f"{OWN}/notes"): 405,
        ("GET", f"{OWN}/notes?watch=1"): 405,
        ("POST", "/apis/example.org/v1/notes"): 405,
        ("PATCH", f"{CORE}/pods/a/note"): 405,
        ("GET", "/apis/example.org/v1/notes/a"): 404,
        ("GET", f"{OWN}/notes/a/status"): 404,
        ("POST", f"{CORE}/pods/missing/note"): 404,
        ("POST", f"{CORE}/configmaps/a/note"): 404,
    }
    assert {request: (await api.call(*request, {})).status for request in expected} == expected
    assert notes.requests == []


async def test_results_are_rendered(api, notes):
    identity = {"apiVersion": "example.org/v1", "kind": "Note", "metadata": {"name": "a", "namespace": "default"}}
    assert await api.get(f"{OWN}/notes/a") == {**identity, "text": "old"}
    assert (await api.call("GET", f"{OWN}/notes/missing")).json["reason"] == "NotFound"
    assert (await api.call("GET", f"{OWN}/notes/text?say=hi")).body == b"hi"
    assert (await api.call("GET", f"{OWN}/notes/stream", stays=True)).body == b"one\ntwo\n"
    assert notes.stream_closed
    assert (await api.ok("DELETE", f"{OWN}/notes/a"))["status"] == "Success"


async def test_lists_are_filtered(api):
    async def names(path):
        return [row["cells"][0] for row in (await api.get(path, headers=TABLE))["rows"]]

    assert (await api.get(f"{OWN}/notes"))["kind"] == "NoteList"
    assert await names("/apis/example.org/v1/notes") == ["a", "b", "c"]
    assert await names(f"{OWN}/notes") == ["a", "b"]
    assert await names(f"{OWN}/notes?labelSelector=is%3Db") == ["b"]
    assert await names(f"{OWN}/notes?fieldSelector=metadata.name%3Da") == ["a"]
    assert (await api.call("GET", f"{OWN}/notes?fieldSelector=text%3Da")).status == 400


async def test_a_bad_body_never_reaches_the_handler(api, notes):
    bodies = [
        b"{",
        b"",
        [],
        {"kind": "Pod"},
        {"metadata": {"name": "b"}},
        {"metadata": {"namespace": "x"}},
    ]
    assert {(await api.call("PUT", f"{OWN}/notes/a", body)).status for body in bodies} == {400}
    assert (await api.call("POST", f"{OWN}/notes?fieldValidation=Strict", {"txet": "a"})).status == 400
    assert {(await api.call("POST", f"{OWN}/notes", {"text": text})).status for text in (3, "much too long")} == {422}
    assert (await api.call("PUT", f"{OWN}/notes/missing", {})).status == 404
    assert notes.requests == []


async def test_a_write_has_defaults_warnings_and_dry_run(api, notes):
    created = await api.call("POST", f"{OWN}/notes", {"metadata": {"name": "n"}, "txet": "a"})
    assert (created.status, created.json["text"], len(created.warnings)) == (201, "empty", 2)
    await api.ok("PUT", f"{OWN}/notes/a?dryRun=All", {})
    await api.ok("DELETE", f"{OWN}/notes/a", {"dryRun": ["All"]})
    seen = [(request.verb, request.name, request.dry_run) for request in notes.requests]
    assert seen == [("create", "n", False), ("update", "a", True), ("delete", "a", True)]


async def test_requests_are_authorized_audited_and_counted(api, make, notes, tmp_path):
    await api.ok("POST", f"{CORE}/pods", make.pod("a"))
    await api.ok("POST", f"{CORE}/configmaps", make.config_map())
    await grant(api, "pods", {"apiGroups": [""], "resources": ["pods"], "verbs": ["*"]})
    assert (await api.call("POST", f"{CORE}/pods/a/note", {}, **EVE)).status == 403
    rule = {"apiGroups": ["", "example.org"], "resources": ["pods/note", "notes"], "verbs": ["create", "get"]}
    await grant(api, "notes", rule)
    await api.ok("POST", f"{CORE}/pods/a/note", {}, **EVE)
    (request,) = notes.requests
    assert (request.user.name, request.parent["kind"]) == ("eve", "Pod")
    event = json.loads((tmp_path / "audit.log").read_text().splitlines()[-1])
    assert (event["verb"], event["objectRef"]["subresource"], event["user"]["username"]) == ("create", "note", "eve")
    assert (
        b'resource="pods",scope="resource",subresource="note",verb="POST"' in (await api.call("GET", "/metrics")).body
    )
    assert 'resource "configmaps"' in (await api.call("GET", f"{OWN}/notes/secrets", **EVE)).json["message"]


async def test_every_write_passes_admission(api, make, notes, webhook):
    await api.ok("POST", f"{CORE}/pods", make.pod("a"))
    rule = {"apiGroups": ["*"], "apiVersions": ["v1"], "operations": ["*"], "resources": ["notes", "pods/note"]}
    await webhook.declare(api, "Mutating", "/m", rules=[rule])
    await webhook.declare(api, "Validating", "/v", rules=[rule])
    change = webhook.change({"op": "add", "path": "/text", "value": "changed"})
    webhook.answers = {"/m": lambda review: change if review["object"] else {"allowed": True}, "/v": {"allowed": True}}
    writes = [("POST", f"{OWN}/notes"), ("POST", f"{CORE}/pods/a/note")]
    writes += [(method, path) for method in ("PUT", "DELETE") for path in (f"{OWN}/notes/a", f"{CORE}/pods/a/note")]
    for write in writes:
        await api.ok(*write, {})
    assert [request.obj and request.obj["text"] for request in notes.requests] == [*["changed"] * 4, None, None]
    reviews = [review for path, review in webhook.asked if path == "/v"]
    assert [review["operation"] for review in reviews] == ["CREATE", "CREATE", "UPDATE", "UPDATE", "DELETE", "DELETE"]
    assert reviews[2]["oldObject"]["text"] == "old"
    assert [review["kind"] for review in reviews] == [{"group": "example.org", "version": "v1", "kind": "Note"}] * 6
    webhook.answers["/v"] = webhook.refuse()
    assert {(await api.call(*write, {})).status for write in writes} == {403}
    assert len(notes.requests) == len(writes)


async def test_a_subresource_appears_with_its_crd(api):
    path = "/apis/certs.example.org/v1/namespaces/default/certificates"
    assert (await api.call("GET", f"{path}/web/note")).status == 404
    await Custom(api).declare(definition())
    await api.ok("POST", path, certificate("web"))
    assert (await api.get(f"{path}/web/note"))["text"] == "Certificate"
    assert "certificates/note" in await served(api, "/apis/certs.example.org/v1")


@pytest.mark.parametrize(("name", "cause"), [("bug", "raised KeyError"), ("odd", "raised TypeError: the handler must")])
async def test_a_failure_names_the_plugin(api, name, cause):
    response = await api.call("GET", f"{OWN}/notes/{name}")
    assert response.status == 500
    assert f"plugin demo: get notes.example.org {cause}" in response.json["message"]


@pytest.fixture
def short_timeout(monkeypatch):
    monkeypatch.setattr("windlass.apiserver.api_resources.TIME_SHARE", 0)


async def test_a_timeout_names_the_plugin(short_timeout, api):
    response = await api.call("GET", f"{OWN}/notes/hang")
    assert response.status == 504
    assert "plugin demo: get notes.example.org timed out" in response.json["message"]


@pytest.mark.parametrize(
    ("endpoint", "message"),
    [
        (Subresource(PODS, "eviction", {"get": echo}), "already served by plugin windlass-api-eviction"),
        (Subresource(PODS, "note", {"get": echo}), "pods/note of v1 is already served by plugin"),
        (Subresource(PODS, "status", {"get": echo}), "none of approval"),
        (Subresource(Resource("", "v1", "bindings"), "x", {"get": echo}), "is not stored"),
        (Subresource(NAMESPACES, "x", {"get": echo}), "cannot be served"),
        (Subresource(PODS, "x", {"create": echo}), "needs a kind"),
        (Subresource(PODS, "x", {"get": print}), "must be `async def`"),
        (VirtualResource(NOTES, {"watch": echo}), "choose from create, delete, get, list, update"),
        (VirtualResource(NOTES, {"delete": echo}), "needs a handler for get"),
        (VirtualResource(KindDefinition.of(PODS, Note), {"get": echo}), "conflicts with the stored kind pods"),
        (NOTES, "must return a list of VirtualResource and Subresource"),
    ],
)
def test_a_mistake_stops_the_start(endpoint, message):
    hooks = load(plugin("first", Subresource(PODS, "note", {"get": echo})), plugin("second", endpoint))
    with pytest.raises(PluginError, match=re.escape(message)):
        server_over(MemoryStore(), hooks)


def test_a_built_in_subresource_can_be_replaced():
    hooks = load(plugin("mine", Subresource(PODS, "eviction", {"get": echo}), replaces="eviction"))
    assert server_over(MemoryStore(), hooks).endpoints.subresources["", "v1", "pods", "eviction"].keys() == {"get"}


class TestTheManual:
    @pytest.fixture
    def hooks(self):
        module = ModuleType("retirement")
        exec(re.search(r"```python\n(# retirement.py.*?)```", PAGE.read_text(), re.DOTALL)[1], vars(module))
        return load(source("retirement", module))

    async def test_the_last_pod_is_not_retired(self, api, make):
        for name in ("a", "b"):
            await api.ok("POST", f"{CORE}/pods", make.pod(name))
        await api.ok("POST", f"{CORE}/pods/a/retirement?dryRun=All", {})
        assert [app["pods"] for app in (await api.get(f"{OWN}/apps"))["items"]] == [2]
        await api.ok("POST", f"{CORE}/pods/a/retirement", {})
        assert (await api.call("GET", f"{CORE}/pods/a")).status == 404
        assert (await api.call("POST", f"{CORE}/pods/b/retirement", {})).status == 409


class TestBlocked:
    @pytest.fixture
    def hooks(self):
        blocked = [f"windlass-api-{name}" for name in ("binding", "eviction", "resource-metrics")]
        return load(blocked=blocked, disabled=["api_resources/exec"])

    async def test_what_is_blocked_is_neither_listed_nor_served(self, api, make):
        await api.ok("POST", f"{CORE}/pods", make.pod("a"))
        listed, paths = await served(api, "/api/v1"), (await api.get("/openapi/v3/api/v1"))["paths"]
        for name in ("binding", "eviction", "exec"):
            assert f"pods/{name}" not in listed
            assert f"/api/v1/namespaces/{{namespace}}/pods/{{name}}/{name}" not in paths
            assert (await api.call("POST", f"{CORE}/pods/a/{name}", {})).status == 405
        assert {"pods/attach", "pods/status", "bindings"} - listed.keys() == {"bindings"}
        assert (await api.call("GET", "/apis/metrics.k8s.io/v1beta1")).status == 404
        await grant(api, "reader", {"apiGroups": [""], "resources": ["*"], "verbs": ["get"]})
        assert "cannot create" in (await api.call("GET", f"{CORE}/pods/a/exec", **EVE)).json["message"]


class Task(ApiObject):
    pass


async def test_a_kind_that_lists_a_built_in_subresource_gets_it(tmp_path, monkeypatch):
    module = ModuleType("tasks")
    kind = KindDefinition.of(Resource("example.org", "v1", "tasks"), Task, subresources=("eviction", "log"))
    module.register_kinds = hookimpl(lambda: [kind])
    load_sources = PluginManager.load
    monkeypatch.setattr(
        PluginManager, "load", lambda self: load_sources(self, [*server_entry_points(), source("tasks", module)])
    )
    async with serving(tmp_path, "memory://") as server:
        listed = (await server.ok("GET", "/apis/example.org/v1"))["resources"]
        assert [found["name"] for found in listed] == ["tasks", "tasks/eviction", "tasks/log"]
        await server.ok("POST", f"{OWN}/tasks", {"metadata": {"name": "a"}})
        await server.ok("POST", f"{OWN}/tasks/a/eviction", {"metadata": {"name": "a"}})
        assert (await server.call("GET", f"{OWN}/tasks/a")).status == 404
