"""Container output and watches over a WebSocket."""

import asyncio
import json
from contextlib import asynccontextmanager

import pytest

PODS = "/api/v1/namespaces/default/pods"


class Backend:
    closed = 0

    @asynccontextmanager
    async def open(self, _target):
        async def chunks():
            yield b"one\n"
            yield b"two\n"

        try:
            yield chunks()
        finally:
            self.closed += 1


@pytest.fixture
def log_backend():
    return Backend()


async def connect(api, target, subprotocols=("binary.k8s.io",), **who):
    scope = api.scope("GET", target, **who)
    del scope["method"]
    scope |= {"type": "websocket", "scheme": "wss", "subprotocols": list(subprotocols)}
    sent, opened = [], [{"type": "websocket.connect"}]

    async def receive():
        if opened:
            return opened.pop()
        return await asyncio.Event().wait()

    async def send(message):
        sent.append(message)

    async with asyncio.timeout(60):
        await api.app(scope, receive, send)
    return sent


async def ready(api, make):
    await api.ok("POST", "/api/v1/nodes", {"metadata": {"name": "n1"}})
    await api.ok("POST", PODS, make.pod(nodeName="n1"))


@pytest.mark.parametrize("subprotocols", [("binary.k8s.io",), (), ("other", "binary.k8s.io")])
async def test_exact_output(api, make, log_backend, subprotocols):
    """C271."""
    await ready(api, make)
    sent = await connect(api, f"{PODS}/web/log?container=main", subprotocols)
    assert sent[0]["type"] == "websocket.accept"
    assert (sent[0].get("subprotocol") or "") == ("binary.k8s.io" if subprotocols else "")
    assert b"".join(message["bytes"] for message in sent if message["type"] == "websocket.send") == b"one\ntwo\n"
    assert sent[-1]["type"] == "websocket.close"
    assert log_backend.closed == 1


async def test_rejections_leave_nothing_open(api, make, log_backend):
    """Nobody gets a socket whom a GET would refuse."""
    await ready(api, make)
    for target, who in (
        (f"{PODS}/web/log", {"user": ""}),
        (f"{PODS}/web/log", {"user": "eve", "groups": ()}),
        (f"{PODS}/none/log", {}),
    ):
        sent = await connect(api, target, **who)
        assert [message["type"] for message in sent] == ["websocket.close"], sent
    sent = await connect(api, f"{PODS}/web/log", ("v9.unknown",))
    assert [message["type"] for message in sent] == ["websocket.close"]
    assert log_backend.closed == 1


@pytest.mark.parametrize("subprotocols", [(), ("base64.binary.k8s.io",)])
async def test_a_watch_sends_each_event_as_a_text_message(api, subprotocols):
    scope = api.scope("GET", "/api/v1/namespaces?watch=1") | {"type": "websocket", "subprotocols": list(subprotocols)}
    inbox, outbox = asyncio.Queue(), asyncio.Queue()
    inbox.put_nowait({"type": "websocket.connect"})
    async with asyncio.timeout(60), asyncio.TaskGroup() as group:
        group.create_task(api.app(scope, inbox.get, outbox.put))
        assert await outbox.get() == {"type": "websocket.accept", "subprotocol": next(iter(subprotocols), None)}
        await api.ok("POST", "/api/v1/namespaces", {"metadata": {"name": "new"}})
        events = [json.loads((await outbox.get())["text"]) for _ in range(5)]
        assert {event["type"] for event in events} == {"ADDED"}
        assert events[-1]["object"]["metadata"]["name"] == "new"
        inbox.put_nowait({"type": "websocket.disconnect"})


@pytest.mark.parametrize(
    ("path", "first"),
    [
        ("configmaps", "a"),
        ("namespaces/default/configmaps", "a"),
        ("namespaces/default/configmaps/watch", "watch"),
        ("namespaces/kube-system", "kube-system"),
    ],
)
async def test_legacy_watch_paths(api, path, first):
    for name in ("a", "watch"):
        await api.ok("POST", "/api/v1/namespaces/default/configmaps", {"metadata": {"name": name}})
    assert (await api.get("/api/v1/namespaces/default/configmaps/watch"))["kind"] == "ConfigMap"
    async with api.watch(f"/api/v1/watch/{path}") as watch:
        assert (await watch.next())["object"]["metadata"]["name"] == first
    assert (await api.call("DELETE", f"/api/v1/watch/{path}")).status == 405
    assert "cannot watch" in (await api.call("GET", f"/api/v1/watch/{path}", user="eve", groups=())).json["message"]
