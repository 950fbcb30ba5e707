"""An API server in this process: memory store, fake clock, real authentication, authorisation and admission."""

import asyncio
import base64
import json
import ssl
from contextlib import asynccontextmanager
from importlib.metadata import entry_points
from typing import ClassVar
from urllib.parse import unquote

import pytest
from aiohttp import web

from tests.support.pods import pod_manifest
from tests.support.server_parts import built_server, server_entry_points, server_plugins
from windlass import AuthenticatorContext
from windlass.api.config import ApiConfig
from windlass.apiserver.lifespan import prepare_store
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.config import load_config
from windlass.plugin import hookspecs
from windlass.plugin.files import find_files
from windlass.plugin.loading.manager import GROUP, PluginManager
from windlass.serving.websocket import PEER_CERTIFICATE
from windlass.store.cache.watchcache import WatchCache
from windlass.store.memory import MemoryStore
from windlass.testing.clock import FakeClock
from windlass.testing.kinds import builtin_scheme
from windlass_api.crds.controller import CrdController
from windlass_auth.plugin import register_authenticators, register_authorizers

SECONDS = 30


class Answer:
    def __init__(self, status, headers, body):
        self.status = status
        self.headers = [(name.decode(), value.decode()) for name, value in headers]
        self.body = body

    @property
    def json(self):
        return json.loads(self.body)

    def header(self, name):
        return next((value for key, value in self.headers if key.lower() == name), "")

    @property
    def warnings(self):
        joined = ", ".join(value for key, value in self.headers if key.lower() == "warning")
        return [f"299 - {text}" for text in joined.replace(", 299 - ", "299 - ").split("299 - ") if text]

    def __repr__(self):
        return f"{self.status} {self.body[:500]!r}"


class WatchStream:
    """Reads the lines of a running watch."""

    def __init__(self, messages):
        self.messages = messages
        self.buffer = b""
        self.ended = False

    async def next(self):
        while b"\n" not in self.buffer:
            async with asyncio.timeout(SECONDS):
                message = await self.messages.get()
            self.buffer += message.get("body", b"")
            if not message.get("more_body"):
                self.ended = True
                return None
        line, _, self.buffer = self.buffer.partition(b"\n")
        return json.loads(line)

    async def take(self, count):
        return [await self.next() for _ in range(count)]

    @property
    def silent(self):
        return not self.buffer and not any(message.get("body") for message in self.messages._queue)


class Api:
    """Plain ASGI calls, as an administrator unless told otherwise."""

    def __init__(self, app, store, cache, clock, server=None):
        self.app, self.store, self.cache, self.clock, self.server = app, store, cache, clock, server

    def scope(self, method, target, headers=(), user="admin", groups=("system:masters",)):
        path, _, query = target.partition("?")
        subject = (*((("organizationName", group),) for group in groups), (("commonName", user),))
        return {
            "type": "http",
            "asgi": {"version": "3.0", "spec_version": "2.3"},
            "http_version": "1.1",
            "method": method,
            "scheme": "https",
            "path": unquote(path, errors="replace"),
            "raw_path": path.encode(),
            "query_string": query.encode(),
            "root_path": "",
            "headers": [(k.lower().encode(), v.encode()) for k, v in dict(headers).items()],
            "client": ("127.0.0.1", 1),
            "server": ("127.0.0.1", 6443),
            "extensions": {PEER_CERTIFICATE: {"subject": subject}} if user else {},
        }

    async def call(self, method, target, body=None, *, headers=(), chunks=None, stays=False, **who):
        """Make one request. `stays`: the client waits for the answer, as one over a network does."""
        headers = dict(headers)
        raw = body if isinstance(body, bytes) else b"" if body is None else json.dumps(body).encode()
        pieces = chunks if chunks is not None else [raw]
        if raw and chunks is None:
            headers.setdefault("content-length", str(len(raw)))
        if raw:
            headers.setdefault("content-type", "application/json")
        sent = []
        pending = [{"type": "http.request", "body": piece, "more_body": True} for piece in pieces[:-1]]
        pending.append({"type": "http.request", "body": pieces[-1], "more_body": False})
        self.unread = pending

        async def receive():
            if stays and not pending:
                await asyncio.Event().wait()
            return pending.pop(0) if pending else {"type": "http.disconnect"}

        async def send(message):
            sent.append(message)

        async with asyncio.timeout(SECONDS * 4):
            await self.app(self.scope(method, target, headers, **who), receive, send)
        body = b"".join(message.get("body", b"") for message in sent[1:])
        return Answer(sent[0]["status"], sent[0]["headers"], body)

    async def ok(self, method, target, body=None, **options):
        answer = await self.call(method, target, body, **options)
        assert answer.status in (200, 201), answer
        return answer.json

    async def get(self, target, **options):
        return await self.ok("GET", target, **options)

    async def patch(self, target, body, kind="merge-patch", **options):
        return await self.ok("PATCH", target, body, headers={"content-type": f"application/{kind}+json"}, **options)

    async def live(self, where, body):
        """Create, get, list, watch, PUT, patch, delete and deletecollection. Returns the warnings of the first create."""
        labels, selected = {"for": "test"}, "labelSelector=for%3Dtest"
        named = lambda name: {**body, "metadata": {"name": name, "labels": labels}}
        async with self.watch(f"{where}?watch=1&{selected}") as watch:
            made = await self.call("POST", where, named("one"))
            assert made.status == 201, made
            assert await self.get(f"{where}/one") == made.json
            changed = {**made.json, "metadata": {**made.json["metadata"], "labels": {**labels, "put": "yes"}}}
            assert (await self.ok("PUT", f"{where}/one", changed))["metadata"]["labels"]["put"] == "yes"
            patched = await self.patch(f"{where}/one", {"metadata": {"labels": {"patched": "yes"}}})
            assert patched["metadata"]["labels"] == {**labels, "put": "yes", "patched": "yes"}
            await self.ok("DELETE", f"{where}/one")
            assert [event["type"] for event in await watch.take(4)] == ["ADDED", "MODIFIED", "MODIFIED", "DELETED"]
        assert (await self.call("GET", f"{where}/one")).status == 404
        for name in ("one", "two"):
            await self.ok("POST", where, named(name))
        assert len((await self.get(f"{where}?{selected}"))["items"]) == 2
        await self.ok("DELETE", f"{where}/one")
        await self.ok("DELETE", f"{where}?{selected}")
        assert (await self.get(f"{where}?{selected}"))["items"] == []
        return made.warnings

    @asynccontextmanager
    async def watch(self, target, headers=()):
        messages, gone = asyncio.Queue(), asyncio.Event()
        first = [{"type": "http.request", "body": b"", "more_body": False}]

        async def receive():
            if first:
                return first.pop()
            await gone.wait()
            return {"type": "http.disconnect"}

        task = asyncio.create_task(self.app(self.scope("GET", target, headers), receive, messages.put))
        async with asyncio.timeout(SECONDS):
            start = await messages.get()
        assert start["status"] == 200, (start, await messages.get())
        try:
            yield WatchStream(messages)
        finally:
            gone.set()
            async with asyncio.timeout(SECONDS):
                await task


@pytest.fixture
def config():
    return ApiConfig()


@pytest.fixture
def log_backend():
    return None


@pytest.fixture
def stream_backend():
    return None


@pytest.fixture
def store():
    return MemoryStore()


@pytest.fixture
def hooks(switched_on_features):
    if not switched_on_features:
        return None
    manager = PluginManager(load_config(None).plugins, probes_imports=False)
    audit = entry_points(group=GROUP, name="windlass-audit")
    manager.load([*server_entry_points(), *audit, *find_files(manager.config.directories)])
    return manager


@pytest.fixture
async def api(config, log_backend, stream_backend, store, hooks, monkeypatch):
    if log_backend is not None:
        monkeypatch.setattr("windlass_api.connections.endpoints.AgentLogBackend", lambda _agents: log_backend)
    if stream_backend is not None:
        monkeypatch.setattr("windlass_api.connections.endpoints.agents_of", lambda _server: stream_backend)
    clock, scheme = FakeClock(), builtin_scheme()
    cache = WatchCache(store, scheme, clock)

    def built(registrations, **services):
        context = AuthenticatorContext.of(services)
        return [driver for driver in (item.build(context) for item in registrations) if driver is not None]

    server = built_server(
        scheme=scheme,
        store=store,
        cache=cache,
        authenticators=built(register_authenticators(), lookup=cache.lookup),
        authorizers=built(register_authorizers()),
        admission=list(server_plugins().build_all(hookspecs.register_admission_plugins, {}).values()),
        clock=clock,
        hooks=hooks,
        config=config,
    )
    await store.start()
    await prepare_store(server)
    follower = asyncio.create_task(cache.run())
    await cache.wait_synced()
    upkeep = asyncio.create_task(CrdController(server.own_backend, server.registries.sources).run())
    yield Api(server.app, store, cache, clock, server)
    for task in (upkeep, follower):
        task.cancel()
    await asyncio.wait((follower, upkeep))


def config_map(name="one", **more):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, **more}, "data": {"key": "value"}}


def deployment(name="web", replicas=3):
    labels = {"app": name}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name},
        "spec": {
            "replicas": replicas,
            "selector": {"matchLabels": labels},
            "template": {
                "metadata": {"labels": labels},
                "spec": {"containers": [{"name": "main", "image": "busybox:local"}]},
            },
        },
    }


@pytest.fixture
def make():
    class Make:
        pass

    made = Make()
    made.config_map, made.pod, made.deployment = config_map, pod_manifest, deployment
    return made


class Webhook:
    """A server that answers as told: `answers` maps paths to what `response` is, a function of the request, or raw bytes."""

    rule: ClassVar = {
        "apiGroups": [""],
        "apiVersions": ["v1"],
        "operations": ["CREATE", "UPDATE"],
        "resources": ["configmaps"],
    }

    def __init__(self, ca):
        self.port, self.ca = 0, ca
        self.answers, self.asked = {}, []

    @staticmethod
    def refuse(message="no"):
        return {"allowed": False, "status": {"message": message, "code": 403}}

    @staticmethod
    def change(*operations):
        patch = base64.b64encode(json.dumps(operations).encode()).decode()
        return {"allowed": True, "patchType": "JSONPatch", "patch": patch}

    async def declare(self, api, kind, *arguments, **more):
        """Create a configuration, and read it: what a read has shown is obeyed."""
        collection = f"/apis/admissionregistration.k8s.io/v1/{kind.lower()}webhookconfigurations"
        made = await api.ok("POST", collection, self.configuration(kind, *arguments, **more))
        return await api.get(f"{collection}/{made['metadata']['name']}")

    async def handle(self, request):
        assert request.headers["Accept"] == "application/json"
        review = await request.json()
        self.asked.append((request.path, review["request"]))
        answer = self.answers[request.path]
        answer = answer(review["request"]) if callable(answer) else answer
        if asyncio.iscoroutine(answer):
            answer = await answer
        if isinstance(answer, bytes):
            return web.Response(body=answer)
        return web.json_response({**review, "response": {"uid": review["request"]["uid"], **answer}})

    def configuration(self, kind, path="/x", name="hook", **more):
        client = {"url": f"https://127.0.0.1:{self.port}{path}", "caBundle": self.ca}
        hook = {"name": f"{name}.example.org", "clientConfig": client, "rules": [self.rule], "sideEffects": "None",
                "admissionReviewVersions": ["v1"], **more}  # fmt: skip
        return {"apiVersion": "admissionregistration.k8s.io/v1", "kind": f"{kind}WebhookConfiguration",
                "metadata": {"name": name, "labels": {"set": "one"}}, "webhooks": [hook]}  # fmt: skip


@pytest.fixture
async def webhook(tmp_path):
    authority = CertificateAuthority(tmp_path)
    certificate, key = authority.issue("hook", CertificateRequest("hook", hosts=("127.0.0.1", "hook.default.svc")))
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(certificate, key)
    app = web.Application()
    runner = web.AppRunner(app, handler_cancellation=True, shutdown_timeout=1)
    server = Webhook(base64.b64encode(authority.certificate_path.read_bytes()).decode())
    app.router.add_post("/{path:.*}", server.handle)
    await runner.setup()
    site = web.TCPSite(runner, "127.0.0.1", 0, ssl_context=context)
    await site.start()
    server.port = site._server.sockets[0].getsockname()[1]
    yield server
    await runner.cleanup()
